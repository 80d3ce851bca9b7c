//! Several brokers: one becomes three, all are restarted, a fourth joins, a volume is lost. The end is the same when the
//! operator's process dies after any write, and at no moment does a broker go that is missed.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::api::State;
use crate::process::Process;
use crate::world::World;
use crate::{Change, compare, key, live_through, portrait, ready, with_cluster_and_topics};

fn edit(state: &mut State, change: impl FnOnce(&mut Value)) {
    state.update(&key("clusters", "events"), |cluster| change(&mut cluster["spec"]));
}

const STORY: [(&str, Change); 5] = [
    ("create", with_cluster_and_topics),
    ("grow to three", |state| edit(state, |spec| spec["pools"][0]["replicas"] = json!(3))),
    ("restart all", |state| edit(state, |spec| spec["image"] = json!("logspine:2"))),
    ("grow to four", |state| {
        edit(state, |spec| spec["pools"][0]["replicas"] = json!(4));
        state.update(&key("topics", "kept"), |topic| topic["spec"]["replicationFactor"] = json!(4));
    }),
    ("lose a volume", |state| {
        state.delete(&key("persistentvolumeclaims", "data-events-main-1"));
        state.delete(&key("pods", "events-main-1"));
    }),
];

/// Rounds that a change may need and nobody writes in: a replica catches up, and the brokers' own topics are looked at.
async fn settled(world: &World, process: &mut Process, what: &str) {
    process.converge().await;
    let state = world.api.0.lock().unwrap();
    let cluster = &state.objects[&key("clusters", "events")];
    assert_eq!(ready(cluster).0, "True", "{what}: {}", cluster["status"]["conditions"]);
    let broken = &world.kafka.lock().unwrap().broken_promises;
    assert!(broken.is_empty(), "{what}: {broken:?}");
}

/// Bookmarks exist once a group has committed one.
fn with_bookmarks(world: &World) {
    let mut kafka = world.kafka.lock().unwrap();
    if kafka.members().next().is_some() && !kafka.topics.contains_key("__consumer_offsets") {
        kafka.create("__consumer_offsets", 2, None, Default::default());
    }
}

#[tokio::test(start_paused = true)]
async fn one_broker_becomes_three_and_everything_is_kept_three_times() {
    let (world, mut process, _) = live_through(&STORY[..1], |_| {}).await;
    with_bookmarks(&world);
    STORY[1].1(&mut world.api.0.lock().unwrap());
    settled(&world, &mut process, "three").await;
    for (name, topic) in world.topics() {
        for partition in &topic.partitions {
            assert_eq!((partition.replicas.len(), partition.in_sync.len()), (3, 3), "{name}");
        }
        let leaders: BTreeSet<_> = topic.partitions.iter().map(|partition| partition.replicas[0]).collect();
        assert!(leaders.len() > 1, "{name} is led by one broker for ever");
    }
    assert_eq!(world.kafka.lock().unwrap().started, 4, "only the first one had to restart, once");
    let cluster = world.api.0.lock().unwrap().objects[&key("clusters", "events")].clone();
    assert_eq!(
        (&cluster["status"]["voters"], &cluster["status"]["readyBrokers"]),
        (&json!([0, 1, 2]), &json!("3/3"))
    );
}

#[tokio::test(start_paused = true)]
async fn all_restart_one_by_one_and_lead_again_what_they_led() {
    let (world, mut process, _) = live_through(&STORY[..2], |_| {}).await;
    let started = world.kafka.lock().unwrap().started;
    STORY[2].1(&mut world.api.0.lock().unwrap());
    settled(&world, &mut process, "rolled").await;
    assert_eq!(world.kafka.lock().unwrap().started, started + 3);
    for (name, topic) in world.topics() {
        let led = |partition: &&logspine_operator::brokers::ActualPartition| {
            partition.leader == partition.replicas.first().copied()
        };
        assert_eq!(topic.partitions.iter().filter(led).count(), topic.partitions.len(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_is_the_same_when_the_process_dies_after_any_write() {
    let mut points = 0;
    for chapter in 1..STORY.len() {
        let (name, change) = STORY[chapter];
        let (undisturbed, _, writes) = live_through(&STORY[..=chapter], |_| {}).await;
        let expected = portrait(&undisturbed);
        let (before, _, _) = live_through(&STORY[..chapter], |_| {}).await;
        for point in 1..=writes[chapter] {
            let world = before.fork();
            let mut process = Process::start(&world);
            {
                let mut state = world.api.0.lock().unwrap();
                change(&mut state);
                state.crash_after = Some(state.writes + point);
            }
            let what = format!("{name}, death after write {point}");
            settled(&world, &mut process, &what).await;
            assert_eq!(process.lives, 2, "{what}: it never happened");
            compare(&portrait(&world), &expected, &what);
            points += 1;
        }
    }
    println!("{points} crash points visited");
}

#[tokio::test(start_paused = true)]
async fn stale_views_delay_and_never_mislead() {
    let (world, mut process, _) = live_through(&STORY, |process| process.lag = true).await;
    settled(&world, &mut process, "with stale views").await;
}

#[tokio::test(start_paused = true)]
async fn fewer_brokers_are_refused_and_nothing_changes() {
    let (world, mut process, _) = live_through(&STORY[..2], |_| {}).await;
    edit(&mut world.api.0.lock().unwrap(), |spec| spec["pools"][0]["replicas"] = json!(1));
    process.converge().await;
    let state = world.api.0.lock().unwrap();
    assert_eq!(ready(&state.objects[&key("clusters", "events")]).1, "ScaleDownRefused");
    assert_eq!(state.objects[&key("statefulsets", "events-main")]["spec"]["replicas"], 3);
}

#[tokio::test(start_paused = true)]
async fn a_topic_that_cannot_be_protected_holds_the_roll_up_until_that_is_accepted() {
    let (world, mut process, _) = live_through(&STORY[..2], |_| {}).await;
    world.kafka.lock().unwrap().create("elsewhere", 1, Some(1), Default::default());
    STORY[2].1(&mut world.api.0.lock().unwrap());
    process.converge().await;
    let cluster = world.api.0.lock().unwrap().objects[&key("clusters", "events")].clone();
    assert_eq!(ready(&cluster).1, "RolloutBlocked");
    assert!(
        cluster["status"]["conditions"].to_string().contains("partition elsewhere-0 would be unavailable")
    );
    edit(&mut world.api.0.lock().unwrap(), |spec| spec["rollout"] = json!({ "acceptUnavailable": true }));
    process.converge().await;
    assert_eq!(ready(&world.api.0.lock().unwrap().objects[&key("clusters", "events")]).0, "True");
}

/// The checks have teeth: a broker that is taken while another is away is noticed.
#[tokio::test(start_paused = true)]
async fn a_broker_that_is_missed_is_noticed() {
    let (world, _, _) = live_through(&STORY[..2], |_| {}).await;
    {
        let mut state = world.api.0.lock().unwrap();
        state.remove(&key("pods", "events-main-0"));
        state.remove(&key("pods", "events-main-1"));
    }
    world.tick();
    assert!(!world.kafka.lock().unwrap().broken_promises.is_empty());
}

/// What the operator asks of the API server in these stories.
pub async fn calls() -> BTreeSet<(String, String)> {
    let (world, _, _) = live_through(&STORY[..2], |_| {}).await;
    let state = world.api.0.lock().unwrap();
    state.calls.clone()
}
