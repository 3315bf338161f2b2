//! Writes what tasks have produced, and commits it together with the positions.

mod ends;
mod limits;
mod support;
mod transactions;

use super::engine::{Chosen, Outbox, Produced};
use super::error::StreamsError;
use super::progress::ProgressRecord;
use super::settings::Role;
use super::worker::Shared;
pub(super) use ends::Ends;
pub(super) use limits::Limits;
use ottla_client::{
    CommitError, Committed, Consumer, NewRecord, PartitionChoice, Producer, RecordAppender, SendError, TopicPartition,
};
use ottla_host::CollectTree;
use ottla_wire::batch;
use std::collections::BTreeMap;
pub(super) use support::check;
use transactions::Transactions;

/// Offsets of partitions.
pub(super) type Offsets = BTreeMap<TopicPartition, i64>;
/// Positions of partitions, as the group keeps them.
pub(super) type Positions = BTreeMap<TopicPartition, Committed>;

/// What has become of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    /// The results and the positions count.
    Done,
    /// The results count, but not the positions: other members have the tasks by now. An event with the loss follows.
    Moved,
    /// Nothing since the last commit counts. Tasks must not go on with what they have in memory.
    Void,
}

/// The producer of a worker.
pub(super) enum Writer {
    /// Positions are committed once every record before them is written: a crash in between repeats work, and loses none.
    AtLeastOnce(Producer),
    ExactlyOnce(Transactions),
}

impl Writer {
    /// Starts the producer of a worker. `number` tells the workers of a process apart.
    pub(super) async fn start(shared: &Shared, number: usize) -> Result<Writer, StreamsError> {
        let client = shared.clients.of(Role::Producer);
        if shared.options.is_exactly_once {
            // A static member has its name on any machine, so its next run aborts the open transaction of a killed one at once.
            let name = shared.given.member_name(number).unwrap_or_else(|| format!("{}-{number}", shared.process));
            let id = format!("{}-{name}", shared.common.application);
            return Ok(Writer::ExactlyOnce(Transactions::start(client, id).await?));
        }
        Ok(Writer::AtLeastOnce(client.producer().start().await?))
    }

    /// Ends all earlier writes after a failure, so that none of them reaches a changelog after its store was restored.
    pub(super) async fn reset(&mut self) -> Result<(), StreamsError> {
        match self {
            Writer::AtLeastOnce(producer) => {
                // The tasks compute the failed records again.
                drop(producer.flush().await);
                Ok(())
            }
            Writer::ExactlyOnce(transactions) => transactions.renew().await,
        }
    }

    /// Hands records to the producer, in their order.
    pub(super) async fn write(&mut self, produced: &Outbox, ends: &mut Ends) -> Result<(), StreamsError> {
        match self {
            _ if produced.len() == 0 => Ok(()),
            Writer::AtLeastOnce(producer) => Ok(append_all(producer.appender(), produced, ends).await?),
            Writer::ExactlyOnce(transactions) => transactions.write(produced, ends).await,
        }
    }

    /// Commits everything that was written, and positions. `offsets` returns those that have changed, or all. `is_run` returns
    /// whether the task of a partition runs.
    pub(super) async fn commit(
        &mut self,
        consumer: &Consumer,
        ends: &mut Ends,
        offsets: impl Fn(bool) -> Positions,
        is_run: impl Fn(&TopicPartition) -> bool,
    ) -> Result<Ending, StreamsError> {
        let offsets = |all| {
            let mut offsets = offsets(all);
            for (place, committed) in &mut offsets {
                committed.leader_epoch = consumer.position_at(place, committed.offset).leader_epoch;
            }
            offsets
        };
        let starts = || starts(consumer, &is_run);
        let mut named = offsets(false);
        match self {
            Writer::AtLeastOnce(producer) => producer.flush().await?,
            Writer::ExactlyOnce(transactions) => {
                transactions.flush(ends).await;
                // Results that no record has caused are committed with positions too, as the coordinator checks the member by them.
                if named.is_empty() && transactions.is_open() {
                    named = offsets(true);
                }
                if named.is_empty() && transactions.is_open() {
                    named = starts();
                }
            }
        }
        if let Some(ledger) = ends.account() {
            ledger.add_due(&mut named, || offsets(true), starts);
            let records = ledger.seal(&mut named);
            self.write_progress(&ledger.progress_topic(), &records).await?;
        }
        match self {
            Writer::AtLeastOnce(_) => match consumer.commit_offsets(&named).await {
                Ok(()) => Ok(Ending::Done),
                Err(CommitError::Moved) => Ok(Ending::Moved),
                Err(error) => Err(error.into()),
            },
            Writer::ExactlyOnce(transactions) => transactions.commit(consumer, named).await,
        }
    }

    /// With at least once, all results before these offsets are written already, so a task that goes on from them loses nothing.
    async fn write_progress(&mut self, topic: &str, records: &[ProgressRecord]) -> Result<(), StreamsError> {
        for record in records {
            let record = NewRecord::to(topic).partition(0).key(record.key()).value(record.value());
            match self {
                Writer::AtLeastOnce(producer) => drop(producer.enqueue(record).await?),
                Writer::ExactlyOnce(transactions) => transactions.enqueue(record).await?,
            }
        }
        match self {
            Writer::AtLeastOnce(producer) => Ok(producer.flush().await?),
            Writer::ExactlyOnce(_) => Ok(()),
        }
    }

    /// Makes void what was written since the last commit, if that is possible.
    pub(super) async fn abort(&mut self) -> Result<Ending, StreamsError> {
        match self {
            Writer::AtLeastOnce(_) => Ok(Ending::Done),
            Writer::ExactlyOnce(transactions) => transactions.abort().await.map(|()| Ending::Void),
        }
    }

    /// Whether the next commit is known to fail, so that there is no use in waiting for it.
    pub(super) fn has_failed(&self) -> bool {
        match self {
            Writer::AtLeastOnce(_) => false,
            Writer::ExactlyOnce(transactions) => transactions.has_failed(),
        }
    }
}

/// Returns where the partitions of running tasks begin, of which no record was read yet. The consumer may have passed records of a
/// task that does not run: they have to come again, so that its position must not be committed.
fn starts(consumer: &Consumer, is_run: impl Fn(&TopicPartition) -> bool) -> Positions {
    let start = |place: TopicPartition| {
        let next = consumer.position(&place)?;
        Some((place, Committed { offset: next.offset, leader_epoch: next.leader_epoch, metadata: String::new() }))
    };
    consumer.assignment().into_iter().filter(is_run).filter_map(start).collect_tree()
}

async fn append_all(mut appender: RecordAppender, produced: &Outbox, ends: &mut Ends) -> Result<(), SendError> {
    let mut all_headers = Vec::new();
    for Produced { topic, chosen, key, value, timestamp, headers, stamp } in produced.iter() {
        let choice = match chosen {
            Chosen::Partition(partition) => PartitionChoice::Given(partition),
            Chosen::ByKey => PartitionChoice::ByKey(key),
            Chosen::ByPart(length) => PartitionChoice::ByKey(key.and_then(|key| key.get(..length))),
        };
        all_headers.clear();
        all_headers.extend(limits::headers(headers, stamp));
        let record = batch::NewRecord { timestamp, key, value, headers: &all_headers };
        ends.note(topic, appender.append(topic, choice, record).await?);
    }
    Ok(())
}
