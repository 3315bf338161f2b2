//! Makes long waits visible.

use ottla_host::{BoxFuture, Host};
use std::time::Duration;

/// A wait that is longer than this is announced. A group needs less to replace a lost worker.
pub(crate) const PATIENCE: Duration = Duration::from_secs(15);
/// Further announcements of one wait are this many times as far apart.
const REMINDER_FACTOR: u32 = 4;

/// Awaits `work`. While it takes long, calls `announce` with the time since its start.
pub(crate) async fn announced<T>(host: &Host, work: BoxFuture<'_, T>, announce: impl Fn(Duration) + Send) -> T {
    announced_after(host, PATIENCE, work, announce).await
}

/// Awaits `work`, and logs a warning while it takes long. `subject` completes "still waiting for".
pub(crate) async fn logged<T>(host: &Host, subject: &str, work: BoxFuture<'_, T>) -> T {
    announced(host, work, |waited| tracing::warn!(?waited, "still waiting for {subject}")).await
}

async fn announced_after<T>(
    host: &Host,
    patience: Duration,
    mut work: BoxFuture<'_, T>,
    announce: impl Fn(Duration) + Send,
) -> T {
    let mut waited = Duration::ZERO;
    loop {
        let interval = if waited.is_zero() { patience } else { patience * REMINDER_FACTOR };
        if let Some(result) = host.within(interval, &mut work).await {
            return result;
        }
        waited += interval;
        announce(waited);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::watch;

    #[tokio::test]
    async fn long_wait_is_announced_again_and_again_and_its_work_goes_on() {
        let host = ottla_host::real::host_of_caller().unwrap();
        let (sender, mut heard) = watch::channel(Vec::new());
        let work = Box::pin(async { heard.wait_for(|times| times.len() == 3).await.unwrap().clone() });
        let announce = |waited: Duration| sender.send_modify(|times| times.push(waited.as_millis()));
        assert_eq!(announced_after(&host, Duration::from_millis(1), work, announce).await, [1, 5, 9]);
    }
}
