//! Who waits for one partition: acks=all for the watermark to pass an end, fetches for enough new bytes.
//!
//! Register first, then look: nothing that happens in between is lost, because whoever moves the watermark
//! looks at the list after moving it. A fetch over many partitions is one `FetchWaiter` in many lists, with
//! one count of bytes still needed; it is woken once. Bytes count when the watermark passes them, not when
//! they are appended. Fetch sessions are told of every move, whether a fetch of theirs waits or not (`watch.rs`); those of
//! followers are told what was appended, and who follows this partition's leader here is told what became durable.
//! Called by `handle.rs` (which moves things), by `api/` and by `replication/` (which wait).

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use futures::task::AtomicWaker;
use logspine_protocol::types::Offset;
use parking_lot::Mutex;

use super::watch::Watch;

/// Appends whose bytes are not visible yet are remembered one by one up to this many, then together.
const APPENDS_REMEMBERED: usize = 1024;

/// A fetch that waits, shared by the lists of all its partitions.
#[derive(Debug, Default)]
pub struct FetchWaiter {
    bytes_needed: AtomicI64,
    is_due: AtomicBool,
    waker: AtomicWaker,
}

impl FetchWaiter {
    pub fn new(bytes_needed: i64) -> Arc<FetchWaiter> {
        Arc::new(FetchWaiter { bytes_needed: AtomicI64::new(bytes_needed), ..FetchWaiter::default() })
    }

    /// So many bytes were read after registering: they need not arrive any more.
    pub fn found(&self, bytes: i64) {
        self.arrived(bytes);
    }

    /// Resolves once enough bytes arrived or something else made looking worth while.
    pub async fn due(&self) {
        std::future::poll_fn(|context| {
            if self.is_due() {
                return Poll::Ready(());
            }
            self.waker.register(context.waker());
            if self.is_due() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    pub(super) fn is_due(&self) -> bool {
        self.is_due.load(Ordering::Acquire)
    }

    pub(super) fn arrived(&self, bytes: i64) {
        if self.bytes_needed.fetch_sub(bytes, Ordering::AcqRel) <= bytes {
            self.wake();
        }
    }

    pub(super) fn wake(&self) {
        if !self.is_due.swap(true, Ordering::AcqRel) {
            self.waker.wake();
        }
    }
}

/// What a watch waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sees {
    /// A consumer's session: what the watermark passed.
    Committed,
    /// A follower's session: what was appended.
    Appended,
    /// Whoever copies this partition from its leader: that it is on disk, or that it has another role.
    Durable,
}

/// A watch in a partition's list.
struct Watcher {
    watch: Weak<Watch>,
    /// The partition's place there.
    slot: u32,
    sees: Sees,
}

struct CommitWaiter {
    id: u64,
    end_offset: Offset,
    waker: Waker,
}

#[derive(Default)]
struct Lists {
    commits: Vec<CommitWaiter>,
    next_id: u64,
    fetches: Vec<Arc<FetchWaiter>>,
    watchers: Vec<Watcher>,
    /// Ends of appends that the watermark has not passed, with the bytes of each.
    unseen: VecDeque<(Offset, u64)>,
}

impl Lists {
    /// Tells the watches, each as many bytes as it sees, or nothing; forgets those that are gone.
    fn tell(&mut self, wakes: bool, bytes: impl Fn(Sees) -> Option<u64>) {
        self.watchers.retain(|watcher| {
            let Some(watch) = watcher.watch.upgrade() else { return false };
            if let Some(bytes) = bytes(watcher.sees) {
                watch.tell(watcher.slot, bytes as i64, wakes);
            }
            true
        });
    }
}

/// The waiters of one partition.
#[derive(Default)]
pub struct Waiters {
    lists: Mutex<Lists>,
}

impl Waiters {
    /// An append ended at `end_offset`; called under the partition's lock, in offset order. Whether followers want to
    /// know: `tell_followers`, without that lock.
    pub fn appended(&self, end_offset: Offset, bytes: u64) -> bool {
        let mut lists = self.lists.lock();
        let is_full = lists.unseen.len() >= APPENDS_REMEMBERED;
        match lists.unseen.back_mut().filter(|_| is_full) {
            Some(last) => *last = (end_offset, last.1 + bytes),
            None => lists.unseen.push_back((end_offset, bytes)),
        }
        lists.watchers.iter().any(|watcher| watcher.sees == Sees::Appended)
    }

    /// So many bytes were appended.
    pub fn tell_followers(&self, bytes: u64) {
        self.lists.lock().tell(false, |sees| (sees == Sees::Appended).then_some(bytes));
    }

    /// What was appended here is on disk, or the replica has another role.
    pub fn tell_fetcher(&self) {
        self.lists.lock().tell(true, |sees| (sees == Sees::Durable).then_some(0));
    }

    /// The log was cut here: what was above will never be visible.
    pub fn truncated(&self, log_end: Offset) {
        self.lists.lock().unseen.retain(|(end, _)| *end <= log_end);
    }

    /// The watermark moved: wakes everybody that it lets go on.
    pub fn advanced(&self, high_watermark: Offset) {
        let mut lists = self.lists.lock();
        let mut bytes = 0;
        while let Some((_, size)) = lists.unseen.pop_front_if(|(end, _)| *end <= high_watermark) {
            bytes += size;
        }
        let is_passed = |waiter: &mut CommitWaiter| waiter.end_offset <= high_watermark;
        let mut passed = lists.commits.extract_if(.., is_passed).map(|waiter| waiter.waker);
        // The usual one waiter costs no allocation.
        let (first, more) = (passed.next(), passed.collect::<Vec<_>>());
        if bytes > 0 {
            lists.fetches.retain(|waiter| {
                waiter.arrived(bytes as i64);
                !waiter.is_due()
            });
        }
        // A follower learns the new watermark with its next answer.
        lists.tell(false, |sees| match sees {
            Sees::Committed => Some(bytes),
            Sees::Appended => Some(0),
            Sees::Durable => None,
        });
        // Whoever is woken comes for this lock.
        drop(lists);
        first.into_iter().chain(more).for_each(Waker::wake);
    }

    /// Nothing will come any more (the log failed, was closed, or lost its leadership): all look again.
    pub fn wake_all(&self) {
        let mut lists = self.lists.lock();
        lists.commits.drain(..).for_each(|waiter| waiter.waker.wake());
        lists.fetches.drain(..).for_each(|waiter| waiter.wake());
        lists.tell(true, |_| Some(0));
    }

    /// Something changed that a fetch answers with, and no records came.
    pub fn changed(&self) {
        self.lists.lock().tell(false, |sees| (sees != Sees::Durable).then_some(0));
    }

    /// From here on a watch is told of every move that it sees, as long as it lives.
    pub fn watch(&self, watch: &Arc<Watch>, slot: u32, sees: Sees) {
        let mut lists = self.lists.lock();
        lists
            .watchers
            .retain(|known| known.watch.strong_count() > 0 && !std::ptr::eq(known.watch.as_ptr(), &**watch));
        lists.watchers.push(Watcher { watch: Arc::downgrade(watch), slot, sees });
    }

    pub fn register_fetch(&self, waiter: &Arc<FetchWaiter>) {
        self.lists.lock().fetches.push(Arc::clone(waiter));
    }

    pub fn unregister_fetch(&self, waiter: &Arc<FetchWaiter>) {
        self.lists.lock().fetches.retain(|other| !Arc::ptr_eq(other, waiter));
    }

    /// A future that is ready when `is_over` says so, asked at first and whenever the list is woken.
    pub fn wait<'a, T>(
        &'a self,
        end_offset: Offset,
        is_over: impl Fn() -> Option<T> + 'a + Unpin,
    ) -> impl Future<Output = T> + 'a {
        WaitCommitted { waiters: self, end_offset, is_over, registered: None }
    }

    fn register_commit(&self, end_offset: Offset, registered: &mut Option<u64>, waker: &Waker) {
        let mut lists = self.lists.lock();
        if let Some(id) = *registered
            && let Some(waiter) = lists.commits.iter_mut().find(|waiter| waiter.id == id)
        {
            waiter.waker.clone_from(waker);
            return;
        }
        let id = lists.next_id;
        lists.next_id += 1;
        lists.commits.push(CommitWaiter { id, end_offset, waker: waker.clone() });
        *registered = Some(id);
    }
}

/// One acks=all request, or one part of it, that waits for the watermark.
pub struct WaitCommitted<'a, F> {
    waiters: &'a Waiters,
    end_offset: Offset,
    is_over: F,
    registered: Option<u64>,
}

impl<T, F: Fn() -> Option<T> + Unpin> Future for WaitCommitted<'_, F> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        if let Some(over) = (self.is_over)() {
            return Poll::Ready(over);
        }
        let this = &mut *self;
        this.waiters.register_commit(this.end_offset, &mut this.registered, context.waker());
        // Looks again: the watermark may have moved between the first look and the registration.
        match (this.is_over)() {
            Some(over) => Poll::Ready(over),
            None => Poll::Pending,
        }
    }
}

impl<F> Drop for WaitCommitted<'_, F> {
    fn drop(&mut self) {
        if let Some(id) = self.registered {
            self.waiters.lists.lock().commits.retain(|waiter| waiter.id != id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_ready(waiter: &FetchWaiter) -> bool {
        let mut due = std::pin::pin!(waiter.due());
        due.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn a_fetch_is_due_when_enough_bytes_are_visible_on_all_its_partitions_together() {
        let (left, right) = (Waiters::default(), Waiters::default());
        let fetch = FetchWaiter::new(100);
        left.register_fetch(&fetch);
        right.register_fetch(&fetch);
        left.appended(Offset(5), 60);
        assert!(!is_ready(&fetch), "appended is not visible");
        left.advanced(Offset(5));
        assert!(!is_ready(&fetch), "60 of 100 bytes");
        right.appended(Offset(9), 40);
        right.advanced(Offset(9));
        assert!(is_ready(&fetch));
    }

    #[test]
    fn bytes_count_only_as_far_as_the_watermark_passes_their_end() {
        let waiters = Waiters::default();
        let fetch = FetchWaiter::new(10);
        waiters.register_fetch(&fetch);
        waiters.appended(Offset(1), 8);
        waiters.appended(Offset(2), 8);
        waiters.advanced(Offset(1));
        assert!(!is_ready(&fetch));
        waiters.advanced(Offset(2));
        assert!(is_ready(&fetch));
    }

    #[test]
    fn what_a_read_found_after_registering_counts_as_arrived() {
        let waiters = Waiters::default();
        let fetch = FetchWaiter::new(10);
        waiters.register_fetch(&fetch);
        fetch.found(4);
        waiters.appended(Offset(1), 6);
        waiters.advanced(Offset(1));
        assert!(is_ready(&fetch));
    }

    #[test]
    fn a_commit_waiter_leaves_the_list_when_it_is_dropped_or_woken() {
        let waiters = Waiters::default();
        let watermark = AtomicI64::new(0);
        let passed = || (watermark.load(Ordering::Acquire) >= 3).then_some(());
        let mut context = Context::from_waker(Waker::noop());
        {
            let mut wait = std::pin::pin!(waiters.wait(Offset(3), passed));
            assert!(wait.as_mut().poll(&mut context).is_pending());
            assert_eq!(waiters.lists.lock().commits.len(), 1);
            waiters.advanced(Offset(2));
            assert_eq!(waiters.lists.lock().commits.len(), 1);
            watermark.store(3, Ordering::Release);
            waiters.advanced(Offset(3));
            assert!(wait.as_mut().poll(&mut context).is_ready());
        }
        {
            watermark.store(0, Ordering::Release);
            let mut wait = std::pin::pin!(waiters.wait(Offset(3), passed));
            assert!(wait.as_mut().poll(&mut context).is_pending());
        }
        assert!(waiters.lists.lock().commits.is_empty());
    }

    #[test]
    fn a_closed_partition_wakes_everybody() {
        let waiters = Waiters::default();
        let fetch = FetchWaiter::new(i64::MAX);
        waiters.register_fetch(&fetch);
        waiters.wake_all();
        assert!(is_ready(&fetch));
    }
}
