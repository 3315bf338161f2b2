//! Tells a long call into a connector from one that hangs.

use ottla_host::Host;
use std::cell::Cell;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// A call is checked so often within its timeout.
const CHECKS: u32 = 4;

tokio::task_local! {
    static HAS_PROGRESSED: Cell<bool>;
}

/// Reports that the running call has finished one of a finite number of steps, which extends its `task.progress.timeout.ms`.
pub fn report_progress() {
    // In an author's test, there is no worker that watches.
    _ = HAS_PROGRESSED.try_with(|flag| flag.set(true));
}

/// Watches the calls of one task. The progress of a long call counts for all, because they may wait for its connection or its locks.
/// A short call ends before its first check, so a busy partition does not hide another one that hangs.
#[derive(Default)]
pub struct ProgressWatch {
    /// The number of checks that have found progress.
    advances: AtomicU64,
}

impl ProgressWatch {
    /// Awaits `call`. Returns None if no long call has progressed for the time of `timeout`.
    pub async fn watch<T>(&self, host: &Host, timeout: Duration, call: impl Future<Output = T>) -> Option<T> {
        let mut call = pin!(call);
        let checks = async {
            let (mut seen, mut quiet_checks) = (self.advances.load(Relaxed), 0);
            let mut result = host.within(timeout / CHECKS, &mut call).await;
            // A long call publishes its progress at each check and at its end.
            while result.is_none() {
                let advances = self.publish();
                quiet_checks = if advances == seen { quiet_checks + 1 } else { 0 };
                if quiet_checks == CHECKS {
                    break;
                }
                result = host.within(timeout / CHECKS, &mut call).await;
                seen = advances;
                if result.is_some() {
                    self.publish();
                }
            }
            result
        };
        HAS_PROGRESSED.scope(Cell::new(false), checks).await
    }

    /// Counts the progress of the running call since its last check. Returns the new count.
    fn publish(&self) -> u64 {
        self.advances.fetch_add(HAS_PROGRESSED.with(Cell::take).into(), Relaxed);
        self.advances.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::{ProgressWatch, report_progress};
    use ottla_host::Host;
    use ottla_sim::Sim;
    use std::future::pending;
    use std::time::Duration;

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// Takes so many steps of 10 s.
    async fn work(host: &Host, steps: u32) {
        for _ in 0..steps {
            host.sleep(Duration::from_secs(10)).await;
            report_progress();
        }
    }

    /// Returns the seconds after which a call that hangs is given up, while `other` runs in the same task.
    fn seconds_until_given_up(other: impl AsyncFnOnce(&ProgressWatch, &Host)) -> u64 {
        let run = Sim::run(0, async |sim: Sim| {
            let (host, watch, start) = (sim.node("worker").host(), ProgressWatch::default(), sim.now());
            let hanging = async {
                assert_eq!(watch.watch(&host, TIMEOUT, pending::<()>()).await, None);
                (sim.now() - start).as_secs()
            };
            tokio::join!(hanging, other(&watch, &host)).0
        });
        run.answer
    }

    #[test]
    fn short_calls_do_not_hide_one_that_hangs() {
        let seconds = seconds_until_given_up(async |watch, host| {
            for _ in 0..30 {
                assert_eq!(watch.watch(host, TIMEOUT, work(host, 1)).await, Some(()));
            }
        });
        assert_eq!(seconds, 60);
    }

    #[test]
    fn long_call_that_progresses_only_at_its_end_extends_the_others() {
        let seconds = seconds_until_given_up(async |watch, host| {
            let call = async {
                host.sleep(Duration::from_secs(30)).await;
                work(host, 1).await;
            };
            assert_eq!(watch.watch(host, TIMEOUT, call).await, Some(()));
        });
        assert_eq!(seconds, 105);
    }

    #[test]
    fn long_call_that_progresses_goes_on_and_the_others_wait_for_it() {
        let seconds = seconds_until_given_up(async |watch, host| {
            assert_eq!(watch.watch(host, TIMEOUT, work(host, 61)).await, Some(()));
        });
        assert_eq!(seconds, 675);
    }
}
