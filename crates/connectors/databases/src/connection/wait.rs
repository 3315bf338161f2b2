//! Reports a wait that lasts, in the log and in the status of its task.

use ottla_connector::{begin_wait, host};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

/// A shorter wait is part of the usual work.
const QUIET: Duration = Duration::from_secs(10);
const REPETITION: Duration = Duration::from_secs(60);

/// Awaits `work`. After 10 s and then each minute, it reports what the task waits for.
pub(crate) async fn awaiting<T>(reason: impl Fn() -> String, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    // Most rows have arrived already, and need neither the host nor a timer.
    if let Poll::Ready(result) = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await {
        return result;
    }
    let host = host();
    let mut result = host.within(QUIET, &mut work).await;
    loop {
        if let Some(result) = result {
            return result;
        }
        let _shown = begin_wait(&reason());
        result = host.within(REPETITION, &mut work).await;
    }
}
