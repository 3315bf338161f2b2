//! Measures the appends to a log directory. If they take long, a thread that also serves other requests need not start
//! one. The append rate determines whether writeback starts early.

use ottla_host::Monotonic;
use ottla_host::striped::{Padded, Striped};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// An append normally takes microseconds. If one takes longer than this, the device does not respond, or the kernel
/// throttles writers until dirty pages are written back.
const LONG: Duration = Duration::from_millis(3);
/// An append that takes longer than this has waited for the disk, and not only for a processor.
const STALLED: Duration = Duration::from_millis(20);
/// The time of the last progress is stored at most this often, so that all threads keep it in their caches.
const PRECISION: Duration = Duration::from_micros(100);
/// Append rate of a burst, in bytes per second.
const BURST: u64 = 192 << 20;
/// Minimum interval over which the rate is measured, in milliseconds.
const LOOK: u64 = 250;

/// The appends of all partitions of a directory.
#[derive(Debug, Default)]
pub struct Appends {
    stripes: Striped<Stripe>,
    /// Monotonic time when the first of them began or another ended, whichever was later, in nanoseconds. It may be
    /// `PRECISION` too early.
    since: Padded<AtomicU64>,
    /// Monotonic time of the last rate measurement, in milliseconds.
    counted: AtomicU64,
    is_burst: AtomicBool,
    stalled_ns: AtomicU64,
}

/// The appends of some threads.
#[derive(Debug, Default)]
struct Stripe {
    under_way: AtomicUsize,
    /// Bytes appended since `counted`.
    bytes: AtomicU64,
}

impl Appends {
    /// Runs `append` and counts it as in progress until it returns. The measured time restarts when an append ends,
    /// because that shows that the device responds. It does not restart when an append begins beside others.
    pub fn note<R>(&self, now: impl Fn() -> Monotonic, append: impl FnOnce() -> R) -> R {
        let begun = now();
        if self.waited(begun) > PRECISION && !self.are_under_way() {
            self.since.store(begun.0, Ordering::SeqCst);
        }
        let under_way = &self.stripes.local().under_way;
        under_way.fetch_add(1, Ordering::SeqCst);
        let done = append();
        let ended = now();
        if self.waited(ended) > PRECISION {
            let waited = ended.since(Monotonic(self.since.swap(ended.0, Ordering::SeqCst)));
            if waited > STALLED {
                self.stalled_ns.fetch_add(waited.as_nanos() as u64, Ordering::Relaxed);
            }
        }
        under_way.fetch_sub(1, Ordering::SeqCst);
        done
    }

    /// Returns whether an append has been in progress for so long that the next one would probably take long too.
    pub fn take_long(&self, now: impl FnOnce() -> Monotonic) -> bool {
        let now = now();
        // The first check spares a busy directory the look at all stripes. The last one excludes an append that has just begun.
        self.waited(now) > LONG && self.are_under_way() && self.waited(now) > LONG
    }

    /// Returns for how long appends have waited for the disk since the start. Appends that wait together count once.
    #[must_use]
    pub fn stalled_time(&self) -> Duration {
        Duration::from_nanos(self.stalled_ns.load(Ordering::Relaxed))
    }

    fn waited(&self, now: Monotonic) -> Duration {
        now.since(self.progressed_at())
    }

    pub(super) fn progressed_at(&self) -> Monotonic {
        Monotonic(self.since.load(Ordering::SeqCst))
    }

    pub(super) fn are_under_way(&self) -> bool {
        self.stripes.all().any(|stripe| stripe.under_way.load(Ordering::SeqCst) > 0)
    }

    /// Counts appended bytes.
    pub(crate) fn add(&self, bytes: u64) {
        self.stripes.local().bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Returns whether the append rate is too high for early writeback. Early and even writeback normally keeps the
    /// kernel from throttling writers, and leaves little work for the sync of a closed segment. But writeback also uses
    /// processor time. A burst that fits into memory finishes sooner if the kernel writes it back later.
    pub(crate) fn are_burst(&self, now: Monotonic) -> bool {
        let now = now.0 / 1_000_000;
        let counted = self.counted.load(Ordering::Relaxed);
        let passed = now.saturating_sub(counted);
        let is_due = passed >= LOOK;
        if is_due && self.counted.compare_exchange(counted, now, Ordering::Relaxed, Ordering::Relaxed).is_ok() {
            let bytes: u64 = self.stripes.all().map(|stripe| stripe.bytes.swap(0, Ordering::Relaxed)).sum();
            self.is_burst.store(bytes / passed > BURST / 1000, Ordering::Relaxed);
        }
        self.is_burst.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::Appends;
    use ottla_host::Monotonic;

    #[test]
    fn appends_take_long_while_one_is_under_way_for_longer_than_any_should() {
        let appends = Appends::default();
        let ms = |ms: u64| move || Monotonic(ms * 1_000_000);
        assert!(!appends.take_long(ms(100)));
        appends.note(ms(100), || {
            assert!(!appends.take_long(ms(102)));
            assert!(appends.take_long(ms(104)));
            appends.note(ms(105), || assert!(appends.take_long(ms(106)), "another that begins changes nothing"));
            assert!(!appends.take_long(ms(107)), "one that ends shows that the device answers");
        });
        assert!(!appends.take_long(ms(104)));
    }

    #[test]
    fn only_long_appends_count_as_stalls() {
        let appends = Appends::default();
        for (begun, ended) in [(1_000, 1_005), (2_000, 2_200), (9_000, 9_000)] {
            let ms = std::cell::Cell::new(begun);
            appends.note(|| Monotonic(ms.get() * 1_000_000), || ms.set(ended));
        }
        assert_eq!(appends.stalled_time().as_millis(), 200);
    }

    #[test]
    fn every_thread_sees_a_long_append_of_another() {
        let appends = Appends::default();
        let is_seen = || appends.take_long(|| Monotonic(104_000_000));
        let seen_by_threads =
            || std::thread::scope(|scope| [(); 32].map(|()| scope.spawn(is_seen)).map(|one| one.join().unwrap()));
        assert_eq!(appends.note(|| Monotonic(100_000_000), seen_by_threads), [true; 32]);
        assert_eq!(seen_by_threads(), [false; 32]);
    }

    #[test]
    fn a_burst_is_one_while_it_lasts() {
        let appends = Appends::default();
        let mut now = 1_000_000_000_000;
        let mut second_of = |megabytes: u64| {
            for _ in 0..10 {
                appends.add(megabytes << 20 >> 3);
                now += 125_000_000;
            }
            appends.are_burst(Monotonic(now))
        };
        assert!(!second_of(800), "what came before the first look is no rate yet");
        assert!(!second_of(50));
        assert!(second_of(800) && second_of(800));
        assert!(!second_of(50));
    }
}
