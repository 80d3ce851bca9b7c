//! Conversations with a shard (`testdata/group_*.txt`) and random operations against its invariants.

mod harness;
mod property;
mod script;

use harness::Harness;

macro_rules! conversations {
    ($($name:ident)*) => { $(#[test] fn $name() {
        let mut harness = Harness::new();
        crate::conversation::play(concat!("group_", stringify!($name), ".txt"), |line| harness.run(line));
    })* };
}

conversations! {
    first_join
    third_member
    static_member
    leader_dies
    late_and_early
    commit
    leave
    expiry
    delete
    reload
    lost_records
    bad_requests
}
