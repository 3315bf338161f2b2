//! Work on several records at once, with their locks renewed meanwhile.

use super::consumer::ShareConsumer;
use super::record::{Acknowledgement, OwnedShareRecord};
use super::session::Kind;
use super::shared::Shared;
use crate::consume::RunError;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// Work in progress. If it is dropped, its records are released.
struct Running<W> {
    shared: Arc<Shared>,
    work: Vec<(OwnedShareRecord, Pin<Box<W>>)>,
}

impl ShareConsumer {
    /// Has `work` done on up to `parallel` records at once, and acknowledges each as its future says. Locks are renewed at half
    /// time, for up to `max.poll.interval.ms`. Ends with the future given to `until`, after the work in hand.
    ///
    /// ```no_run
    /// # async fn doc(mut queue: ottla_client::ShareConsumer) -> Result<(), Box<dyn std::error::Error>> {
    /// use ottla_client::{Acknowledgement, DataError};
    ///
    /// queue.run(32, |record| async move {
    ///     println!("{}", record.value::<&str>()?);
    ///     Ok::<_, DataError>(Acknowledgement::Accept)
    /// }).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Records cannot be read, or `work` has failed. The records in hand are released.
    pub async fn run<W, E>(
        &mut self,
        parallel: usize,
        mut work: impl FnMut(OwnedShareRecord) -> W,
    ) -> Result<(), RunError<E>>
    where
        W: Future<Output = Result<Acknowledgement, E>>,
    {
        let parallel = parallel.max(1);
        let mut running = Running::new(self.shared.clone(), parallel);
        let mut is_over = false;
        while !is_over || !running.work.is_empty() {
            let has_room = !is_over && running.work.len() < parallel;
            tokio::select! {
                biased;
                done = poll_fn(|cx| running.poll(cx)) => done.map_err(RunError::Work)?,
                record = self.acquire(), if has_room => match record? {
                    Some(record) => running.work.push((record.clone(), Box::pin(work(record)))),
                    None => is_over = true,
                },
            }
        }
        Ok(())
    }
}

impl<W: Future<Output = Result<Acknowledgement, E>>, E> Running<W> {
    fn new(shared: Arc<Shared>, parallel: usize) -> Running<W> {
        let mut state = shared.state.lock();
        state.demand.patience = Some(shared.options.poll_interval);
        state.appetite = shared.options.appetite(Some(parallel));
        drop(state);
        Running { shared, work: Vec::new() }
    }

    /// Acknowledges the records of all work that has ended.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), E>> {
        let before = self.work.len();
        for index in (0..before).rev() {
            if let Poll::Ready(done) = self.work[index].1.as_mut().poll(cx) {
                let kind = done?.into();
                let (record, _) = self.work.swap_remove(index);
                self.shared.state.lock().decide(self.shared.cluster.now(), &record, kind);
            }
        }
        if self.work.len() < before { Poll::Ready(Ok(())) } else { Poll::Pending }
    }
}

impl<W> Drop for Running<W> {
    fn drop(&mut self) {
        let now = self.shared.cluster.now();
        let mut state = self.shared.state.lock();
        self.work.iter().for_each(|(record, _)| state.decide(now, record, Kind::Release));
        state.demand.patience = None;
        state.appetite = self.shared.options.appetite(None);
    }
}
