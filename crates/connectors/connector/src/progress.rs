//! Tells a long call into a connector from one that hangs.

use ottla_host::Host;
use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;

tokio::task_local! {
    /// Each call has its own flag, so a busy partition does not hide another one that hangs.
    static HAS_PROGRESSED: Cell<bool>;
}

/// Reports that the running call has finished one of a finite number of steps, which extends its `task.progress.timeout.ms`.
pub fn report_progress() {
    // In an author's test, there is no worker that watches.
    _ = HAS_PROGRESSED.try_with(|flag| flag.set(true));
}

/// Awaits `call` for one `period` after another. Returns None after a period in which it has reported no progress.
pub async fn while_progressing<T>(host: &Host, period: Duration, call: impl Future<Output = T>) -> Option<T> {
    let mut call = pin!(call);
    let watch = async {
        loop {
            let result = host.within(period, &mut call).await;
            if result.is_some() || !HAS_PROGRESSED.with(Cell::take) {
                return result;
            }
        }
    };
    HAS_PROGRESSED.scope(Cell::new(false), watch).await
}

#[cfg(test)]
mod tests {
    use super::{report_progress, while_progressing};
    use crate::host;
    use std::future::{pending, poll_fn};
    use std::task::Poll;
    use std::time::Duration;

    #[tokio::test]
    async fn only_the_call_that_keeps_reporting_outlasts_the_period() {
        let (host, period) = (host(), Duration::from_millis(1));
        let end = host.clock.monotonic() + 50 * period;
        // The end of each period polls the call, so no period is without a report, however slow the machine is.
        let busy = poll_fn(|_| {
            report_progress();
            if host.clock.monotonic() < end { Poll::Pending } else { Poll::Ready(()) }
        });
        let hanging = async {
            report_progress();
            pending::<()>().await;
        };
        let results = tokio::join!(while_progressing(&host, period, busy), while_progressing(&host, period, hanging));
        assert_eq!(results, (Some(()), None));
    }
}
