//! Work on single partitions of a fetcher: appends and truncations that may have to wait for a disk or for the journal.

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ottla_host::{BoxFuture, Host, Monotonic};
use std::collections::VecDeque;
use std::task::{Context, Poll};
use std::time::Duration;

/// Time that a fetcher waits for its partitions before it continues without the slow ones. It covers a journal write,
/// so that such partitions need not leave and rejoin the session.
const PATIENCE: Duration = Duration::from_millis(100);

/// Operations in progress. They run independently, so a stalled disk blocks only its own partitions.
pub(crate) struct Works<T> {
    /// Operations that have not been polled. Most of them end at their first poll.
    fresh: VecDeque<BoxFuture<'static, T>>,
    /// Operations that wait, each with its round. Only those that were woken are polled again.
    waiting: FuturesUnordered<BoxFuture<'static, (u64, T)>>,
    /// Rises whenever the fetcher stops waiting. The operations of earlier rounds are late.
    round: u64,
    /// The number of waiting operations that are not late.
    in_time: usize,
}

impl<T: 'static> Works<T> {
    pub(crate) fn new() -> Works<T> {
        Works { fresh: VecDeque::new(), waiting: FuturesUnordered::new(), round: 0, in_time: 0 }
    }

    pub(crate) fn begin(&mut self, future: BoxFuture<'static, T>) {
        self.fresh.push_back(future);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.fresh.is_empty() && self.waiting.is_empty()
    }

    fn poll(&mut self, task: &mut Context<'_>) -> Poll<T> {
        while let Some(mut future) = self.fresh.pop_front() {
            if let Poll::Ready(done) = future.as_mut().poll(task) {
                return Poll::Ready(done);
            }
            let round = self.round;
            self.waiting.push(Box::pin(future.map(move |done| (round, done))));
            self.in_time += 1;
        }
        let Poll::Ready(Some((round, done))) = self.waiting.poll_next_unpin(task) else { return Poll::Pending };
        self.in_time -= usize::from(round == self.round);
        Poll::Ready(done)
    }

    /// Waits for the next operation to finish. Never returns if there is none.
    pub(crate) async fn next(&mut self) -> T {
        std::future::poll_fn(|task| self.poll(task)).await
    }

    /// Waits a limited time for the next operation to finish. Returns None once all remaining operations are late.
    pub(crate) async fn next_in_time(&mut self, host: &Host, since: Monotonic) -> Option<T> {
        let mut late = None;
        std::future::poll_fn(|task| {
            if self.fresh.is_empty() && self.in_time == 0 {
                return Poll::Ready(None);
            }
            if let Poll::Ready(done) = self.poll(task) {
                return Poll::Ready(Some(done));
            }
            let late = late.get_or_insert_with(|| host.tasks.sleep_until(since + PATIENCE));
            if late.as_mut().poll(task).is_pending() {
                return Poll::Pending;
            }
            self.round += 1;
            self.in_time = 0;
            Poll::Ready(None)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::Works;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Poll, Waker};
    use tokio::sync::oneshot;

    #[test]
    fn end_of_one_operation_polls_no_other() {
        let polls = Arc::new(AtomicUsize::new(0));
        let mut works = Works::new();
        let mut senders = Vec::new();
        for _ in 0..100 {
            let (sender, mut receiver) = oneshot::channel::<()>();
            let polls = polls.clone();
            senders.push(sender);
            works.begin(Box::pin(std::future::poll_fn(move |task| {
                polls.fetch_add(1, Ordering::Relaxed);
                std::pin::Pin::new(&mut receiver).poll(task)
            })));
        }
        let mut task = Context::from_waker(Waker::noop());
        assert!(works.poll(&mut task).is_pending());
        while let Some(sender) = senders.pop() {
            sender.send(()).unwrap();
            assert_eq!(works.poll(&mut task), Poll::Ready(Ok(())));
        }
        assert!(works.is_empty());
        assert!(polls.load(Ordering::Relaxed) <= 300);
    }
}
