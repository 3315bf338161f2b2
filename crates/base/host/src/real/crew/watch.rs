//! A thread that looks whether a turn takes long, and then wakes another runner; it sleeps while the crew does.

use super::Crew;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

/// Time between two looks. When a turn is under way and none has begun since the last one, it takes long.
const LOOK: Duration = Duration::from_millis(4);
/// Looks at a resting crew, after which the watch sleeps until the next turn.
const RESTING_LOOKS_MAX: u32 = 25;

/// The crew's side of the thread.
#[derive(Debug, Default)]
pub(super) struct Watch {
    thread: OnceLock<Option<Thread>>,
    sleeps: AtomicBool,
    /// Turns that have begun.
    begun: AtomicU64,
    /// Turns that are under way.
    under_way: AtomicUsize,
    /// Members that runners have taken off the queue.
    pub(super) taken: AtomicU64,
}

impl Watch {
    /// Starts the thread of `crew` if it has none. Without one, long turns hold up the others, and nothing else changes.
    pub(super) fn start(crew: &Arc<Crew>) {
        crew.watch.thread.get_or_init(|| {
            let watched = Arc::downgrade(crew);
            let started = thread::Builder::new().name("ottla-watch".to_owned()).spawn(move || look(&watched));
            started.ok().map(|handle| handle.thread().clone())
        });
    }

    /// A turn begins.
    pub(super) fn begin(&self) {
        self.begun.fetch_add(1, Ordering::SeqCst);
        self.under_way.fetch_add(1, Ordering::SeqCst);
        if self.sleeps.load(Ordering::SeqCst)
            && self.sleeps.swap(false, Ordering::SeqCst)
            && let Some(thread) = self.thread.get().and_then(Option::as_ref)
        {
            thread.unpark();
        }
    }

    /// A turn is over.
    pub(super) fn end(&self) {
        self.under_way.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Looks until the crew is gone.
fn look(watched: &Weak<Crew>) {
    let (mut seen, mut seen_taken) = (0, 0);
    let mut resting = 0;
    while let Some(crew) = watched.upgrade() {
        let begun = crew.watch.begun.load(Ordering::SeqCst);
        let is_idle = crew.watch.under_way.load(Ordering::SeqCst) == 0;
        let taken = crew.watch.taken.load(Ordering::SeqCst);
        // Nobody looks at the sockets, or no runner at the queue.
        if (begun == seen && !is_idle) || (taken == seen_taken && crew.has_ready()) {
            crew.call_another(crew.runners.len());
        }
        resting = if begun == seen && is_idle { resting + 1 } else { 0 };
        (seen, seen_taken) = (begun, taken);
        let sleeps = resting > RESTING_LOOKS_MAX;
        crew.watch.sleeps.store(sleeps, Ordering::SeqCst);
        // A turn that began before the mark was set has not woken this thread.
        let sleeps = sleeps && crew.watch.begun.load(Ordering::SeqCst) == seen;
        drop(crew);
        if sleeps { thread::park_timeout(Duration::from_secs(1)) } else { thread::sleep(LOOK) }
    }
}
