//! A thread that wakes another runner when a turn takes long, and spreads a high load over more shards. It sleeps while all
//! crews do.

use super::load::{Load, WINDOW};
use super::pace::{LOOK, LookPace};
use super::{Crew, Crews};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// The watch sleeps until the next turn when the crews have rested for so long.
const RESTING_MAX: Duration = Duration::from_millis(100);

/// The crews' side of the thread.
#[derive(Debug, Default)]
pub(super) struct Watch {
    thread: OnceLock<Option<Thread>>,
    sleeps: AtomicBool,
}

/// What the watch sees of one crew.
#[derive(Debug, Default)]
pub(super) struct Turns {
    begun: AtomicU64,
    under_way: AtomicUsize,
    /// The time of the turns that have ended in this window.
    worked_ns: AtomicU64,
    /// Whether a turn has taken longer than a look, since the last look.
    was_long: AtomicBool,
    /// Members that runners have taken off the queue.
    pub(super) taken: AtomicU64,
}

/// The counts of a crew at the last look.
#[derive(Clone, Copy, Default)]
struct Seen {
    begun: u64,
    taken: u64,
}

impl Watch {
    /// Starts the thread if there is none. Without one, long turns hold up the others, and all shards are in use.
    pub(super) fn start(crews: &Arc<Crews>) {
        crews.watch.thread.get_or_init(|| {
            let watched = Arc::downgrade(crews);
            let shards = crews.shards.len();
            let started = thread::Builder::new().name("ottla-watch".to_owned()).spawn(move || look(&watched, shards));
            started.inspect_err(|_| crews.use_shards(shards)).ok().map(|handle| handle.thread().clone())
        });
    }

    /// Call it after [`Turns::begin`].
    pub(super) fn wake(&self) {
        if self.sleeps.load(Ordering::SeqCst)
            && self.sleeps.swap(false, Ordering::SeqCst)
            && let Some(thread) = self.thread.get().and_then(Option::as_ref)
        {
            thread.unpark();
        }
    }
}

impl Turns {
    pub(super) fn begin(&self) {
        self.begun.fetch_add(1, Ordering::SeqCst);
        self.under_way.fetch_add(1, Ordering::SeqCst);
    }

    pub(super) fn end(&self, took: Duration) {
        self.worked_ns.fetch_add(took.as_nanos() as u64, Ordering::Relaxed);
        if took > LOOK {
            self.was_long.store(true, Ordering::Relaxed);
        }
        self.under_way.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Seen {
    /// Wakes another runner if the crew is held up. Returns whether it has rested since the last look.
    fn check(&mut self, crew: &Crew) -> bool {
        let begun = crew.turns.begun.load(Ordering::SeqCst);
        let is_idle = crew.turns.under_way.load(Ordering::SeqCst) == 0;
        let taken = crew.turns.taken.load(Ordering::SeqCst);
        let last = std::mem::replace(self, Seen { begun, taken });
        // No thread looks at the sockets, or no runner at the queue.
        if (begun == last.begun && !is_idle) || (taken == last.taken && crew.has_ready()) {
            crew.call_another(crew.runners.len());
        }
        begun == last.begun && is_idle
    }
}

/// Looks until the crews are gone.
fn look(watched: &Weak<Crews>, shards: usize) {
    let mut seen = vec![Seen::default(); shards + 1];
    let mut active_at = Instant::now();
    let mut load = Load::new(shards);
    let mut pace = LookPace::default();
    let mut window = active_at;
    while let Some(crews) = watched.upgrade() {
        let now = Instant::now();
        if !crews.all().zip(&mut seen).fold(true, |all_rest, (crew, seen)| seen.check(crew) & all_rest) {
            active_at = now;
        }
        if now - window >= WINDOW {
            let length = now - std::mem::replace(&mut window, now);
            let worked = |crew: &Crew| Duration::from_nanos(crew.turns.worked_ns.swap(0, Ordering::Relaxed));
            let busiest = crews.shards.iter().map(|crew| worked(crew)).max();
            busiest.into_iter().for_each(|busiest| crews.use_shards(load.step(length, busiest)));
            pace.note_window(length, crews.all().map(worked).chain(busiest).sum());
        }
        if crews.all().fold(false, |was_long, crew| crew.turns.was_long.swap(false, Ordering::Relaxed) | was_long) {
            pace.note_long_turn();
        }
        let pause = pace.pause(crews.all().any(|crew| crew.turns.under_way.load(Ordering::SeqCst) > 0));
        let sleeps = now - active_at >= RESTING_MAX;
        crews.watch.sleeps.store(sleeps, Ordering::SeqCst);
        // A turn that began before the mark was set has not woken this thread.
        let sleeps =
            sleeps && crews.all().zip(&seen).all(|(crew, seen)| crew.turns.begun.load(Ordering::SeqCst) == seen.begun);
        drop(crews);
        if sleeps { thread::park_timeout(Duration::from_secs(1)) } else { thread::sleep(pause) }
    }
}
