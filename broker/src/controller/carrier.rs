//! Carries committed metadata out on this broker, and only then shows it and releases the answers that rest on it.
//!
//! A thread of its own: the driver hands over the newest image and goes on with the quorum, however long it takes to
//! open a thousand partitions. What piles up meanwhile is carried as one step. Until this broker is registered the images
//! are only shown; with `Begin` its partitions are opened, from then on each change is carried out before it is seen.

use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use arc_swap::ArcSwap;
use logspine_cluster::metadata::{MetadataImage, Outcome};
use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use tracing::error;

use super::driver::Answer;
use super::handle::ProposeError;
use super::publisher::Publisher;
use crate::lifecycle::Lifecycle;
use crate::partition::Recovery;

/// An answer that may leave once everything before it is carried out.
type Held = (Answer, Result<Outcome, ProposeError>);

/// What the thread is to do next, all of it in one step.
#[derive(Default)]
struct Load {
    /// The newest image, and the index up to which the log made it.
    image: Option<(MetadataImage, u64)>,
    /// Bounded by the requests that the driver takes.
    held: Vec<Held>,
    begin: Option<Begin>,
    stops: bool,
}

struct Begin {
    publisher: Publisher,
    lifecycle: Arc<Lifecycle>,
    started: mpsc::Sender<std::io::Result<Recovery>>,
}

#[derive(Default)]
struct Slot {
    load: Mutex<Load>,
    loaded: Condvar,
}

/// The driver's end.
pub struct Carrier {
    slot: Arc<Slot>,
    thread: JoinHandle<()>,
}

/// What readers of the metadata see.
pub struct Shown {
    pub image: Arc<ArcSwap<MetadataImage>>,
    /// Up to which index the log is carried out here.
    pub index: watch::Sender<u64>,
}

impl Carrier {
    pub fn start(shown: Shown) -> std::io::Result<Carrier> {
        let slot = Arc::new(Slot::default());
        let worker = Worker { slot: Arc::clone(&slot), shown, publisher: None };
        let thread = std::thread::Builder::new().name("metadata".to_owned()).spawn(move || worker.run())?;
        Ok(Carrier { slot, thread })
    }

    /// Takes an image, if it is new, and answers that were decided before it.
    pub fn carry(&self, image: Option<(MetadataImage, u64)>, held: impl IntoIterator<Item = Held>) {
        let mut load = self.slot.load.lock();
        if image.is_some() {
            load.image = image;
        }
        load.held.extend(held);
        drop(load);
        self.slot.loaded.notify_one();
    }

    /// A way to let the thread begin with the partitions of this broker.
    pub fn starter(&self) -> Starter {
        Starter(Arc::clone(&self.slot))
    }

    /// Carries out what was handed over, and waits for the thread.
    pub fn stop(self) {
        self.slot.load.lock().stops = true;
        self.slot.loaded.notify_one();
        if self.thread.join().is_err() {
            error!("the thread that carries metadata out panicked");
        }
    }
}

/// Outlives the hand-over of the carrier to the driver.
pub struct Starter(Arc<Slot>);

impl Starter {
    /// From the image that is shown now on the partitions of this broker are opened, changed and deleted. Blocks until
    /// the first are being opened.
    pub fn begin(&self, publisher: Publisher, lifecycle: &Arc<Lifecycle>) -> std::io::Result<Recovery> {
        let (started, recovery) = mpsc::channel();
        self.0.load.lock().begin = Some(Begin { publisher, lifecycle: Arc::clone(lifecycle), started });
        self.0.loaded.notify_one();
        let gone = |_| std::io::Error::other("the thread that carries metadata out has ended");
        recovery.recv().map_err(gone)?
    }
}

struct Worker {
    slot: Arc<Slot>,
    shown: Shown,
    publisher: Option<Publisher>,
}

impl Worker {
    fn run(mut self) {
        loop {
            let load = {
                let mut load = self.slot.load.lock();
                self.slot.loaded.wait_while(&mut load, |load| {
                    load.image.is_none() && load.held.is_empty() && load.begin.is_none() && !load.stops
                });
                std::mem::take(&mut *load)
            };
            if let Some((image, index)) = load.image {
                self.show(image, index);
            }
            for (answer, result) in load.held {
                // Nobody listens when the client's connection is gone.
                let _ = answer.send(result);
            }
            if let Some(begin) = load.begin {
                self.begin(begin);
            }
            if load.stops {
                return;
            }
        }
    }

    fn show(&self, after: MetadataImage, index: u64) {
        let before = self.shown.image.load_full();
        match &self.publisher {
            Some(publisher) => {
                let delta = after.topics_since(&before);
                publisher.before_image(&before, &after, &delta);
                self.shown.image.store(Arc::new(after));
                publisher.after_image(&before, &delta);
            }
            None => self.shown.image.store(Arc::new(after)),
        }
        self.shown.index.send_replace(index);
    }

    fn begin(&mut self, Begin { publisher, lifecycle, started }: Begin) {
        let recovery = publisher.publish_first(&self.shown.image.load(), &lifecycle);
        self.publisher = Some(publisher);
        // Whoever asked waits for this.
        let _ = started.send(recovery);
    }
}
