//! Work on single partitions of a fetcher: appends and truncations that may have to wait for a disk or for the journal.

use ottla_host::{BoxFuture, Host, Monotonic};
use std::task::{Context, Poll};
use std::time::Duration;

/// Time that a fetcher waits for its partitions before it continues without the slow ones. It covers a journal write,
/// so that such partitions need not leave and rejoin the session.
const PATIENCE: Duration = Duration::from_millis(100);

struct Work<T> {
    future: BoxFuture<'static, T>,
    /// The fetcher no longer waits for this operation.
    is_late: bool,
}

/// Operations in progress. They run independently, so a stalled disk blocks only its own partitions.
pub(crate) struct Works<T>(Vec<Work<T>>);

impl<T> Works<T> {
    pub(crate) fn new() -> Works<T> {
        Works(Vec::new())
    }

    pub(crate) fn begin(&mut self, future: BoxFuture<'static, T>) {
        self.0.push(Work { future, is_late: false });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn poll(&mut self, task: &mut Context<'_>) -> Poll<T> {
        for at in 0..self.0.len() {
            if let Poll::Ready(done) = self.0[at].future.as_mut().poll(task) {
                self.0.swap_remove(at);
                return Poll::Ready(done);
            }
        }
        Poll::Pending
    }

    /// Waits for the next operation to finish. Never returns if there is none.
    pub(crate) async fn next(&mut self) -> T {
        std::future::poll_fn(|task| self.poll(task)).await
    }

    /// Waits a limited time for the next operation to finish. Returns None once all remaining operations are late.
    pub(crate) async fn next_in_time(&mut self, host: &Host, since: Monotonic) -> Option<T> {
        let mut late = None;
        std::future::poll_fn(|task| {
            if self.0.iter().all(|work| work.is_late) {
                return Poll::Ready(None);
            }
            if let Poll::Ready(done) = self.poll(task) {
                return Poll::Ready(Some(done));
            }
            let late = late.get_or_insert_with(|| host.tasks.sleep_until(since + PATIENCE));
            if late.as_mut().poll(task).is_pending() {
                return Poll::Pending;
            }
            self.0.iter_mut().for_each(|work| work.is_late = true);
            Poll::Ready(None)
        })
        .await
    }
}
