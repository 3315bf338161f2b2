//! The reads from remote storage within one fetch. A look never waits for them: it takes what has arrived.

use super::local::LocalReads;
use super::look::{Look, Tiered, listed};
use crate::api::context::{Partition, ReadLimit, ReadOptions};
use crate::tier::fetch::{Remote, RemoteFault, RemoteReader};
use futures_util::FutureExt;
use ottla_host::BoxFuture;
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Most reads that one fetch waits for. Its other partitions have their turn in later fetches.
const AWAITED_MAX: usize = 16;

type Outcome = Result<Remote, RemoteFault>;

/// A read that a fetch has begun.
struct Begun {
    partition: Arc<Partition>,
    from: Offset,
    state: State,
}

enum State {
    Running(BoxFuture<'static, Outcome>),
    Done(Outcome),
}

/// The remote reads of one fetch. It is empty, and costs nothing, while all records are local.
pub(super) struct RemoteReads<'a> {
    reader: Option<&'a Arc<RemoteReader>>,
    begun: Vec<Begun>,
}

impl<'a> RemoteReads<'a> {
    pub(super) fn new(reader: Option<&'a Arc<RemoteReader>>) -> RemoteReads<'a> {
        RemoteReads { reader, begun: Vec::new() }
    }

    /// Returns `remote.fetch.max.wait.ms` if the fetch has needed remote records.
    pub(super) fn wait_max(&self) -> Option<Duration> {
        self.reader.filter(|_| !self.begun.is_empty()).map(|reader| reader.settings().fetch_wait_max)
    }

    /// Completes a look whose records are remote, if they have arrived and fit. Otherwise it stays empty.
    pub(super) fn complete(
        &mut self,
        partition: &Arc<Partition>,
        reading: ReadOptions,
        look: &mut Look,
        local: &mut LocalReads<'_>,
    ) -> Result<(), ErrorCode> {
        match self.outcome(partition, reading) {
            Some(Ok(Remote::Records(records))) => {
                if records.bytes.len() > reading.max_bytes as usize && !reading.at_least_one {
                    return Ok(());
                }
                look.aborted = (reading.upto == ReadLimit::Stable).then(|| listed(&records.aborted));
                look.tiered = Tiered::Read(records.bytes.clone());
                Ok(())
            }
            Some(Ok(Remote::Passed(from))) => local.read(partition, ReadOptions { from: *from, ..reading }, look),
            None | Some(Err(RemoteFault::Later)) => Ok(()),
            Some(Err(fault)) => Err(fault.code()),
        }
    }

    /// Returns the outcome of the partition's read, and begins that read if there is room for it.
    fn outcome(&mut self, partition: &Arc<Partition>, reading: ReadOptions) -> Option<&Outcome> {
        let is_same = |begun: &Begun| Arc::ptr_eq(&begun.partition, partition) && begun.from == reading.from;
        let at = self.begun.iter().position(is_same).or_else(|| self.begin(partition, reading))?;
        let state = &mut self.begun[at].state;
        if let State::Running(read) = state {
            *state = State::Done(read.now_or_never()?);
        }
        if let State::Done(outcome) = state { Some(outcome) } else { None }
    }

    fn begin(&mut self, partition: &Arc<Partition>, reading: ReadOptions) -> Option<usize> {
        let running = self.begun.iter().filter(|begun| matches!(begun.state, State::Running(_))).count();
        if running >= AWAITED_MAX || (reading.max_bytes == 0 && !reading.at_least_one) {
            return None;
        }
        let reader = self.reader?.clone();
        let own = partition.clone();
        let read = async move {
            match reading.upto {
                ReadLimit::Stable => reader.read_with_aborted(&own, reading).await,
                ReadLimit::Watermark | ReadLimit::End => reader.read(&own, reading).await,
            }
        };
        self.begun.push(Begun {
            partition: partition.clone(),
            from: reading.from,
            state: State::Running(Box::pin(read)),
        });
        Some(self.begun.len() - 1)
    }

    /// Waits until one more read has ended. Never returns if none is running.
    pub(super) async fn ended(&mut self) {
        std::future::poll_fn(|task| {
            for begun in &mut self.begun {
                if let State::Running(read) = &mut begun.state
                    && let Poll::Ready(outcome) = read.as_mut().poll(task)
                {
                    begun.state = State::Done(outcome);
                    return Poll::Ready(());
                }
            }
            Poll::Pending
        })
        .await;
    }
}
