//! Work on several partitions at once, each in its order.

use crate::consume::consumer::Consumer;
use crate::consume::consumer::event::{Event, Held, Revocation};
use crate::consume::error::ConsumeError;
use crate::consume::fetch::batch::Batch;
use crate::group::Partitions;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

/// Why [`Consumer::run`] has ended early.
#[derive(Debug, thiserror::Error)]
pub enum RunError<E> {
    /// Records cannot be read.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// The application's work has failed. Its records are not finished.
    #[error("{0}")]
    Work(E),
}

/// Work in progress, on at most one batch of a partition.
struct Running<W> {
    work: Vec<(Held, Pin<Box<W>>)>,
    /// Partitions that go when the work on them is done.
    revoked: Vec<Revocation>,
}

impl<W: Future<Output = Result<(), E>>, E> Running<W> {
    /// Returns the first work that has ended.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<(Held, Result<(), E>)> {
        for index in 0..self.work.len() {
            if let Poll::Ready(done) = self.work[index].1.as_mut().poll(cx) {
                return Poll::Ready((self.work.swap_remove(index).0, done));
            }
        }
        Poll::Pending
    }

    /// Lets revoked partitions go that nobody works on.
    fn release(&mut self) {
        let work = &self.work;
        self.revoked.retain(|revoked| work.iter().any(|(held, _)| revoked.partitions().contains(held.place())));
    }
}

impl Consumer {
    /// Has `work` done on the records of up to `parallel` partitions at once, those of one partition in their order. A batch is
    /// finished when its future returns `Ok`. Ends with the future given to `until`, after the work in hand.
    ///
    /// # Errors
    /// Records cannot be read, or `work` has failed. What was in hand comes again with the next call.
    pub async fn run<W, E>(&mut self, parallel: usize, mut work: impl FnMut(Batch) -> W) -> Result<(), RunError<E>>
    where
        W: Future<Output = Result<(), E>>,
    {
        let mut running = Running { work: Vec::new(), revoked: Vec::new() };
        let ended = self.keep_running(&mut running, parallel.max(1), &mut work).await;
        running.work.drain(..).for_each(|(held, _)| self.rewind(held));
        ended
    }

    async fn keep_running<W, E>(
        &mut self,
        running: &mut Running<W>,
        parallel: usize,
        work: &mut impl FnMut(Batch) -> W,
    ) -> Result<(), RunError<E>>
    where
        W: Future<Output = Result<(), E>>,
    {
        let mut is_over = false;
        while !is_over || !running.work.is_empty() {
            let has_room = !is_over && running.work.len() < parallel;
            tokio::select! {
                biased;
                (held, done) = poll_fn(|cx| running.poll(cx)) => match done {
                    Ok(()) => {
                        self.resume(&Partitions::from([held.place().clone()]));
                        held.done();
                    }
                    Err(error) => {
                        self.rewind(held);
                        return Err(RunError::Work(error));
                    }
                },
                event = self.next_event(), if has_room => match event? {
                    None => is_over = true,
                    Some(Event::Records(held)) => {
                        // The next batch of the partition waits until this one is finished.
                        self.pause(&Partitions::from([held.place().clone()]));
                        let begun = Box::pin(work(Batch::clone(&held)));
                        running.work.push((held, begun));
                    }
                    Some(Event::Revoked(revoked)) => running.revoked.push(revoked),
                    Some(Event::Assigned(_) | Event::Lost(_)) => {}
                },
            }
            running.release();
        }
        Ok(())
    }

    /// Has unfinished records come again.
    fn rewind(&mut self, held: Held) {
        let place = held.place().clone();
        let first = held.records().next().map(|record| record.offset);
        held.done_before(0);
        if let Some(first) = first {
            self.seek_to(&place, self.position_at(&place, first));
        }
        self.resume(&Partitions::from([place]));
    }
}
