//! Ends transactions: writes the markers that the transaction coordinators of this broker have decided, and reports them.
//!
//! The markers of a transaction go to all leaders concurrently, and each leader has retries of its own. Requests queue on one
//! pipelined connection per broker, so a broker that does not respond delays only the partitions that it leads.

mod elsewhere;

use super::shards::Shards;
use crate::partitions::Registry;
use crate::partitions::markers::{self, TransactionEnd, Unmarked};
use crate::peers::brokers::Brokers;
use crate::peers::outgoing::Outgoing;
use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use futures_util::stream::FuturesUnordered;
use ottla_coordinator::group::{Fault as GroupFault, Groups};
use ottla_coordinator::machine::Refused;
use ottla_coordinator::runtime::{Marker, Shard};
use ottla_coordinator::transaction::command::{Answer, Command, Marked, Markers, TopicPartition};
use ottla_coordinator::transaction::{Fault, Transactions};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Backoff, CollectTree, Host, Pauses};
use ottla_log::Refusal;
use ottla_metadata::BrokerConfig;
use ottla_metadata::internal::OFFSETS;
use ottla_replica::AppendError;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// Initial and maximum backoff before a marker is written again to a partition that is not available.
const BACKOFF: Backoff = Backoff::up_to(Duration::from_millis(10), Duration::from_secs(1));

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

    /// Ends a producer's transaction in partitions that this broker leads. The outcomes are in the order of
    /// `partitions`.
    pub(super) async fn write_here(
        &self,
        end: &TransactionEnd,
        partitions: &[TopicPartition],
    ) -> Vec<Result<(), Unmarked>> {
        let is_of_groups = |(topic, _): &TopicPartition| **topic == *OFFSETS.name;
        let plain: Vec<_> = partitions.iter().filter(|partition| !is_of_groups(partition)).cloned().collect();
        let indexes = partitions.iter().filter(|partition| is_of_groups(partition)).map(|(_, index)| *index);
        let shards: BTreeMap<_, _> =
            indexes.filter_map(|index| Some((index, self.groups.shard(index)?))).collect_tree();
        let of_groups = join_all(shards.values().map(|shard| Self::end_in_groups(shard, end)));
        let (plain, of_groups) = join(markers::write(&self.host, &self.registry, end, &plain), of_groups).await;
        let of_groups: BTreeMap<_, _> = shards.into_keys().zip(of_groups).collect_tree();
        let mut plain = plain.into_iter();
        let mut outcomes = Vec::with_capacity(partitions.len());
        for partition in partitions {
            if is_of_groups(partition) {
                let elsewhere = Err(Unmarked::Group(ErrorCode::NOT_LEADER_OR_FOLLOWER));
                outcomes.push(of_groups.get(&partition.1).copied().unwrap_or(elsewhere));
            } else {
                outcomes.extend(plain.next());
            }
        }
        outcomes
    }

    /// Writes the marker through the group coordinator's queue, so that its state matches its log.
    async fn end_in_groups(shard: &Shard<Groups>, end: &TransactionEnd) -> Result<(), Unmarked> {
        let marker = Marker {
            producer_id: end.producer_id,
            producer_epoch: end.producer_epoch,
            commit: end.commit,
            coordinator_epoch: end.coordinator_epoch,
            is_strict: end.is_strict(),
        };
        shard.end_transaction(marker).await.map_err(|fault| match fault {
            // Transaction coordinators know only the codes of partitions.
            GroupFault::Refused(Refused::NotCoordinator | Refused::Loading | Refused::Unavailable) => {
                Unmarked::Group(ErrorCode::NOT_LEADER_OR_FOLLOWER)
            }
            other => Unmarked::Group(other.code()),
        })
    }

    /// Ends a producer's transaction in partitions that `leader` leads. Deleted partitions (None) need no marker.
    async fn write_at(
        &self,
        leader: Option<BrokerId>,
        end: &TransactionEnd,
        partitions: &[TopicPartition],
    ) -> Vec<Result<(), Unmarked>> {
        match leader {
            None => vec![Ok(()); partitions.len()],
            Some(broker) if broker == self.node => self.write_here(end, partitions).await,
            Some(broker) => elsewhere::write(&self.host, &self.brokers, (broker, end), partitions).await,
        }
    }

    /// Groups partitions by their leader; deleted partitions are listed under None.
    fn by_leader(&self, partitions: Vec<TopicPartition>) -> BTreeMap<Option<BrokerId>, Vec<TopicPartition>> {
        let image = self.brokers.image();
        let mut led = BTreeMap::<_, Vec<_>>::new();
        for partition in partitions {
            let leader = image.partition(&partition.0, PartitionIndex(partition.1)).map(|fact| fact.leader);
            led.entry(leader).or_default().push(partition);
        }
        led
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
                    // Each transaction gets its own task, so an unavailable partition blocks only its own transactions.
                    let task = replace(former, writer.clone(), shard.clone(), one);
                    writing.insert(id, writer.host.tasks.spawn("transaction markers", Box::pin(task)));
                }
            }
            Ok(_) | Err(Fault::Refused(Refused::NotCoordinator)) => return,
            Err(_) => writer.pause(BACKOFF.first).await,
        }
    }
}

/// Writes markers once the former task of the transactional id has ended. The coordinator gives out markers again after
/// it was loaded again. If two tasks wrote them, the second copy might come late, and end the next transaction of a
/// producer whose epoch stays the same.
async fn replace(
    former: Option<Arc<dyn TaskHandle>>,
    writer: Arc<MarkerWriter>,
    shard: Shard<Transactions>,
    markers: Markers,
) {
    if let Some(former) = former {
        former.abort();
        while !former.is_finished() {
            writer.pause(BACKOFF.first).await;
        }
    }
    end_transaction(writer, shard, markers).await;
}

/// Partitions that lack their marker.
struct Missing {
    partitions: Vec<TopicPartition>,
    pauses: Pauses,
}

/// Writes the markers of one transaction, as often as it takes, and reports them.
///
/// A partition belongs to one attempt at a time, and is reported only when its marker is committed. The coordinator completes
/// the transaction with the last report, so the producer's next transaction cannot overtake an attempt that still runs.
async fn end_transaction(writer: Arc<MarkerWriter>, shard: Shard<Transactions>, markers: Markers) {
    let mut attempts = FuturesUnordered::new();
    let mut missing = Missing { partitions: markers.partitions.iter().cloned().collect(), pauses: BACKOFF.pauses() };
    while !shard.is_closed() {
        for (leader, partitions) in writer.by_leader(missing.partitions) {
            attempts.push(attempt(&writer, &shard, &markers, leader, Missing { partitions, pauses: missing.pauses }));
        }
        match attempts.next().await {
            Some(ControlFlow::Continue(rest)) => missing = rest,
            Some(ControlFlow::Break(())) | None => return,
        }
    }
}

/// Sends markers to one leader and reports those that are committed. Returns the other partitions after the backoff.
/// Breaks if another coordinator has taken over the transaction.
async fn attempt(
    writer: &MarkerWriter,
    shard: &Shard<Transactions>,
    markers: &Markers,
    leader: Option<BrokerId>,
    Missing { partitions, mut pauses }: Missing,
) -> ControlFlow<(), Missing> {
    let end = TransactionEnd {
        producer_id: markers.producer.id,
        producer_epoch: markers.producer.epoch,
        commit: markers.commit,
        coordinator_epoch: markers.coordinator_epoch,
        transaction_version: markers.transaction_version,
    };
    let outcomes = writer.write_at(leader, &end, &partitions).await;
    let (mut done, mut rest) = (Vec::new(), Vec::new());
    for (partition, outcome) in partitions.into_iter().zip(outcomes) {
        match found(outcome) {
            Found::Ended => done.push(partition),
            Found::Superseded => return ControlFlow::Break(()),
            Found::Missing(why) => {
                let (id, topic) = (&markers.transactional_id, &partition.0);
                tracing::debug!(%id, %topic, partition = partition.1, ?why, "marker not written; it is repeated");
                rest.push(partition);
            }
        }
    }
    if !done.is_empty() && !report(writer, shard, markers, done).await {
        return ControlFlow::Break(());
    }
    if !rest.is_empty() {
        writer.pause(pauses.next_pause()).await;
    }
    ControlFlow::Continue(Missing { partitions: rest, pauses })
}

/// Outcome of a marker write.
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

/// Reports partitions that have their marker. Returns whether the transaction coordinator received the report.
async fn report(
    writer: &MarkerWriter,
    shard: &Shard<Transactions>,
    markers: &Markers,
    partitions: Vec<TopicPartition>,
) -> bool {
    let marked = Marked {
        transactional_id: markers.transactional_id.clone(),
        producer: markers.producer,
        partitions: partitions.into_iter().collect_tree(),
        ticket: markers.ticket,
    };
    loop {
        match shard.ask(Command::Marked(marked.clone())).await {
            Ok(_) => return true,
            Err(Fault::Refused(Refused::NotCoordinator)) => return false,
            Err(_) => writer.pause(BACKOFF.longest).await,
        }
    }
}

impl MarkerWriter {
    async fn pause(&self, time: Duration) {
        self.host.tasks.sleep_until(self.host.clock.monotonic() + time).await;
    }
}
