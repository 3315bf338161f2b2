//! Ends transactions: writes the markers that the transaction coordinators of this broker have decided, and reports them.

mod elsewhere;

use super::shards::Shards;
use crate::brokers::Brokers;
use crate::markers::{self, TransactionEnd, Unmarked};
use crate::outgoing::Outgoing;
use crate::partitions::Registry;
use ottla_coordinator::group::{Fault as GroupFault, Groups};
use ottla_coordinator::machine::Refused;
use ottla_coordinator::runtime::{Marker, Shard};
use ottla_coordinator::transaction::command::{Answer, Command, Marked, Markers, TopicPartition};
use ottla_coordinator::transaction::{Fault, Transactions};
use ottla_host::Host;
use ottla_host::tasks::TaskHandle;
use ottla_log::Refusal;
use ottla_metadata::BrokerConfig;
use ottla_metadata::internal::OFFSETS;
use ottla_replica::AppendError;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Shortest and longest pause before a marker is written again to a partition that is not available.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

/// Writes markers to partitions.
pub(super) struct MarkerWriter {
    host: Host,
    node: BrokerId,
    registry: Arc<Registry>,
    groups: Arc<Shards<Groups>>,
    pub(super) brokers: Brokers,
}

impl MarkerWriter {
    pub(super) fn new(
        host: &Host,
        config: &BrokerConfig,
        outgoing: &Outgoing,
        registry: Arc<Registry>,
        groups: Arc<Shards<Groups>>,
    ) -> MarkerWriter {
        let brokers = Brokers::new(host, config, outgoing, "markers");
        MarkerWriter { host: host.clone(), node: config.node_id, registry, groups, brokers }
    }

    /// Ends a producer's transaction in partitions that this broker leads. The outcomes stand in the order of `partitions`.
    pub(super) async fn write_here(
        &self,
        end: &TransactionEnd,
        partitions: &[TopicPartition],
    ) -> Vec<Result<(), Unmarked>> {
        let is_of_groups = |(topic, _): &TopicPartition| **topic == *OFFSETS.name;
        let plain: Vec<_> = partitions.iter().filter(|partition| !is_of_groups(partition)).cloned().collect();
        let mut plain = markers::write(&self.host, &self.registry, end, &plain).await.into_iter();
        let mut outcomes = Vec::with_capacity(partitions.len());
        for partition in partitions {
            if is_of_groups(partition) {
                outcomes.push(self.end_in_groups(end, partition.1).await);
            } else {
                outcomes.extend(plain.next());
            }
        }
        outcomes
    }

    /// Has the coordinator of groups write the marker in its turn, so that its state is that of its log.
    async fn end_in_groups(&self, end: &TransactionEnd, index: i32) -> Result<(), Unmarked> {
        let marker = Marker {
            producer_id: end.producer_id,
            producer_epoch: end.producer_epoch,
            commit: end.commit,
            coordinator_epoch: end.coordinator_epoch,
            is_strict: end.is_strict(),
        };
        let shard = self.groups.shard(index).ok_or(Unmarked::Group(ErrorCode::NOT_LEADER_OR_FOLLOWER))?;
        shard.end_transaction(marker).await.map_err(|fault| match fault {
            // Transaction coordinators know only the codes of partitions.
            GroupFault::Refused(Refused::NotCoordinator | Refused::Loading | Refused::Unavailable) => {
                Unmarked::Group(ErrorCode::NOT_LEADER_OR_FOLLOWER)
            }
            other => Unmarked::Group(other.code()),
        })
    }

    /// Ends a producer's transaction in partitions that `broker` leads.
    async fn write_at(
        &self,
        broker: BrokerId,
        end: &TransactionEnd,
        partitions: &[TopicPartition],
    ) -> Vec<Result<(), Unmarked>> {
        if broker == self.node {
            return self.write_here(end, partitions).await;
        }
        elsewhere::write(&self.host, &self.brokers, (broker, end), partitions).await
    }

    /// Sorts partitions by their leader; those that do not exist any more need no marker.
    fn by_leader(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> (BTreeMap<BrokerId, Vec<TopicPartition>>, Vec<TopicPartition>) {
        let image = self.brokers.image();
        let (mut led, mut gone) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for partition in partitions {
            match image.partition(&partition.0, PartitionIndex(partition.1)) {
                Some(fact) => led.entry(fact.leader).or_default().push(partition.clone()),
                None => gone.push(partition.clone()),
            }
        }
        (led, gone)
    }
}

/// Drives the markers of one transaction coordinator until it is gone.
pub(super) async fn drive(writer: Arc<MarkerWriter>, shard: Shard<Transactions>) {
    let mut received = None;
    // By transactional id, the task that writes the markers.
    let mut writing = BTreeMap::<Arc<str>, Arc<dyn TaskHandle>>::new();
    loop {
        writing.retain(|_, task| !task.is_finished());
        match shard.ask(Command::NextMarkers(received)).await {
            Ok(Answer::Markers(markers)) => {
                received = markers.last().map(|last| last.ticket).or(received);
                for one in markers {
                    let id = one.transactional_id.clone();
                    let former = writing.remove(&id);
                    // Each in a task of its own: a partition that is not available holds up its own transactions only.
                    let task = replace(former, writer.clone(), shard.clone(), one);
                    writing.insert(id, writer.host.tasks.spawn("transaction markers", Box::pin(task)));
                }
            }
            Ok(_) | Err(Fault::Refused(Refused::NotCoordinator)) => return,
            Err(_) => writer.pause(BACKOFF.0).await,
        }
    }
}

/// Writes markers once the former task of the transactional id has ended. The coordinator gives out markers again after it
/// was loaded anew. If two tasks wrote them, the second copy might come late, and end the next transaction of a producer
/// whose epoch stays the same.
async fn replace(
    former: Option<Arc<dyn TaskHandle>>,
    writer: Arc<MarkerWriter>,
    shard: Shard<Transactions>,
    markers: Markers,
) {
    if let Some(former) = former {
        former.abort();
        while !former.is_finished() {
            writer.pause(BACKOFF.0).await;
        }
    }
    end_transaction(writer, shard, markers).await;
}

/// Writes the markers of one transaction, as often as it takes, and reports them.
async fn end_transaction(writer: Arc<MarkerWriter>, shard: Shard<Transactions>, markers: Markers) {
    let end = TransactionEnd {
        producer_id: markers.producer.id,
        producer_epoch: markers.producer.epoch,
        commit: markers.commit,
        coordinator_epoch: markers.coordinator_epoch,
        transaction_version: markers.transaction_version,
    };
    let mut missing = markers.partitions.clone();
    let mut pause = BACKOFF.0;
    while !shard.is_closed() {
        let (led, mut done) = writer.by_leader(&missing);
        for (leader, partitions) in led {
            let outcomes = writer.write_at(leader, &end, &partitions).await;
            for (partition, outcome) in partitions.into_iter().zip(outcomes) {
                match found(outcome) {
                    Found::Ended => done.push(partition),
                    Found::Superseded => return,
                    Found::Missing(why) => {
                        let (id, topic) = (&markers.transactional_id, &partition.0);
                        tracing::debug!(%id, %topic, partition = partition.1, ?why, "marker not written; it is repeated");
                    }
                }
            }
        }
        missing.retain(|partition| !done.contains(partition));
        if !done.is_empty() && !report(&writer, &shard, &markers, done).await {
            return;
        }
        if missing.is_empty() {
            return;
        }
        writer.pause(pause).await;
        pause = (pause * 2).min(BACKOFF.1);
    }
}

/// What has become of a marker.
enum Found {
    /// The transaction has ended in the partition.
    Ended,
    /// A newer transaction coordinator has written there: it ends this transaction, too.
    Superseded,
    /// There may be no marker.
    Missing(Unmarked),
}

fn found(outcome: Result<(), Unmarked>) -> Found {
    match outcome {
        Ok(()) => Found::Ended,
        // The producer gets a newer epoch only after each partition has the marker of the older one.
        Err(
            Unmarked::Refused(AppendError::Refused(Refusal::InvalidProducerEpoch { .. }))
            | Unmarked::Group(ErrorCode::INVALID_PRODUCER_EPOCH)
            | Unmarked::Elsewhere(ErrorCode::INVALID_PRODUCER_EPOCH),
        ) => Found::Ended,
        Err(
            Unmarked::Refused(AppendError::Refused(Refusal::CoordinatorFenced { .. }))
            | Unmarked::Group(ErrorCode::TRANSACTION_COORDINATOR_FENCED)
            | Unmarked::Elsewhere(ErrorCode::TRANSACTION_COORDINATOR_FENCED),
        ) => Found::Superseded,
        Err(other) => Found::Missing(other),
    }
}

/// Reports partitions that have their marker. Returns whether the transaction coordinator has heard it.
async fn report(
    writer: &MarkerWriter,
    shard: &Shard<Transactions>,
    markers: &Markers,
    partitions: Vec<TopicPartition>,
) -> bool {
    let marked = Marked {
        transactional_id: markers.transactional_id.clone(),
        producer: markers.producer,
        partitions: partitions.into_iter().collect(),
        ticket: markers.ticket,
    };
    loop {
        match shard.ask(Command::Marked(marked.clone())).await {
            Ok(_) => return true,
            Err(Fault::Refused(Refused::NotCoordinator)) => return false,
            Err(_) => writer.pause(BACKOFF.1).await,
        }
    }
}

impl MarkerWriter {
    async fn pause(&self, time: Duration) {
        self.host.tasks.sleep_until(self.host.clock.monotonic() + time).await;
    }
}
