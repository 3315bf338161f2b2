//! Hands over the partitions of a leader that reaches the controller, but none of their in-sync followers. Where the
//! leader stays, absent followers leave the ISR.
//!
//! Both requests are Kafka's, so its controllers take part too. DescribeQuorum shows when each broker last fetched
//! metadata. AssignReplicasToDirs with `DirectoryId.LOST` makes the controller elect another member of the ISR, as for a
//! full disk. The broker reports its real directory again as soon as its image shows the lost one.

use super::Around;
use super::directories::{REPLICAS_MAX, by_directory};
use crate::cluster::{ActiveController, QuorumView, Unconfirmed};
use crate::storage::{Placement, Storage};
use futures_util::future::join_all;
use ottla_host::{CollectTree, Monotonic};
use ottla_messages::assign_replicas_to_dirs::AssignReplicasToDirsRequest;
use ottla_metadata::BrokerConfig;
use ottla_metadata::image::partition::DIRECTORY_LOST;
use ottla_replica::Partition;
use ottla_replica::fetch::PartitionId;
use ottla_replica::state::{Cut, Patience, Signs, Stays};
use ottla_wire::ids::BrokerId;
use ottla_wire::{DecodeError, ErrorCode};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Interval between looks at the followers. It also limits the wait for a connection to another broker.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Longest time for which a silent follower has to reach the controller before it counts as cut off.
const CONFIRMATION_MAX: Duration = Duration::from_secs(3);
/// Time that a controller may need to notice an ended session.
const FENCING_DELAY: Duration = Duration::from_secs(2);
/// Time limit of a request. After it, what is known of the followers is too old to act on.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Most other brokers that are tried to tell whether this broker or its follower is at fault.
const WITNESSES_MAX: usize = 3;

/// Returns the times for these settings: 5 s from the last fetch to the verdict by default. The verdict has to come
/// before `replica.lag.time.max.ms` takes the followers out of the ISR.
pub(super) fn patience(config: &BrokerConfig) -> Patience {
    let time = |name| Duration::from_millis(u64::try_from(config.number(name)).unwrap_or(0));
    Patience {
        silence: time("replica.fetch.wait.max.ms") + time("replica.fetch.backoff.ms") + LOOK_INTERVAL,
        confirmation: (time("replica.lag.time.max.ms") / 5).clamp(LOOK_INTERVAL, CONFIRMATION_MAX),
        session: Duration::from_millis(config.quorum.session_timeout_ms) + FENCING_DELAY,
        lag: time("replica.lag.time.max.ms"),
    }
}

/// Why the controller was of no help.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    NoAnswer(String),
    #[error("its response cannot be read: {0}")]
    Unreadable(#[from] DecodeError),
    #[error(transparent)]
    Undescribed(#[from] Unconfirmed),
    #[error("it refuses AssignReplicasToDirs: {0}")]
    Unassigned(ErrorCode),
    #[error("a hand-over needs metadata.version 3.7-IV2 or later")]
    Unsupported,
}

/// The outcome of an attempt to connect to another broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Reach {
    Accepts,
    Refuses,
    Unreachable,
}

/// The task that watches whether this broker is cut off from its followers.
pub(super) struct Isolation {
    around: Arc<Around>,
    storage: Arc<Storage>,
    controller: ActiveController,
    /// Kinds of warnings that were logged since the followers fell silent.
    told: BTreeSet<Option<Stays>>,
}

impl Isolation {
    pub(super) fn new(around: Arc<Around>, storage: Arc<Storage>, controller: ActiveController) -> Isolation {
        Isolation { around, storage, controller, told: BTreeSet::new() }
    }

    /// Watches for as long as the broker runs.
    pub(super) async fn run(mut self) {
        loop {
            let began = self.now();
            let suspects = self.around.contacts.lock().suspects(began);
            if suspects.is_empty() {
                self.told.clear();
            } else if let Err(reason) = self.look(&suspects).await
                && self.told.insert(None)
            {
                tracing::warn!(
                    followers = ?suspects, %reason,
                    "followers do not fetch, and the controller does not help: this broker keeps their partitions; check \
                     the network"
                );
            }
            self.drop_absent().await;
            self.around.host.tasks.sleep_until(began + LOOK_INTERVAL).await;
        }
    }

    fn now(&self) -> Monotonic {
        self.around.host.clock.monotonic()
    }

    /// A partition does not notice that its follower is gone while it is idle. Without this, each would wait for
    /// `replica.lag.time.max.ms` from its own next write, and a transaction for several of them in turn.
    async fn drop_absent(&self) {
        let absent = self.around.contacts.lock().absent(self.now());
        for (follower, ids) in absent {
            for partition in ids.into_iter().filter_map(|id| self.partition(id)) {
                if partition.watermark() < partition.view().end() {
                    partition.drop_absent(follower).await;
                }
            }
        }
    }

    fn partition(&self, id: PartitionId) -> Option<Arc<Partition>> {
        self.storage.registry().by_id(id.topic)?.partition(id.index.0).cloned()
    }

    async fn look(&mut self, suspects: &BTreeSet<BrokerId>) -> Result<(), Failure> {
        let witnesses = self.witnesses(suspects);
        let reached = join_all(suspects.iter().chain(&witnesses).map(|id| async { (*id, self.reach(*id).await) }));
        let reached: BTreeMap<BrokerId, Reach> = reached.await.into_iter().collect_tree();
        let refusing = suspects.iter().copied().filter(|id| reached[id] == Reach::Refuses).collect_tree();
        let signs = Signs { at_controller: self.at_controller().await?, refusing };
        let now = self.now();
        let followers = self.around.contacts.lock().judge(now, suspects, &signs);
        if followers.is_empty() {
            return Ok(());
        }
        if !self.around.image.load().metadata_version().has_directories() {
            return Err(Failure::Unsupported);
        }
        let lost = witnesses.iter().filter(|id| signs.at_controller.contains(id) && reached[id] == Reach::Unreachable);
        let lacks_witnesses = lost.count() > 0 && witnesses.iter().all(|id| reached[id] != Reach::Accepts);
        let is_isolated = !self.around.contacts.lock().is_heard(now) && (followers.len() > 1 || lacks_witnesses);
        self.hand_over(&Cut { followers, is_isolated }, now + TIMEOUT).await
    }

    /// Returns other brokers that serve. None are needed while any broker fetches from this one.
    fn witnesses(&self, suspects: &BTreeSet<BrokerId>) -> Vec<BrokerId> {
        if self.around.contacts.lock().is_heard(self.now()) {
            return Vec::new();
        }
        let image = self.around.image.load();
        let serving = image.brokers().filter(|broker| broker.is_active()).map(|broker| broker.id);
        serving.filter(|id| *id != self.around.node && !suspects.contains(id)).take(WITNESSES_MAX).collect()
    }

    async fn reach(&self, broker: BrokerId) -> Reach {
        let Some((name, port)) = self.around.address(broker) else { return Reach::Unreachable };
        let host = &self.around.host;
        match host.within(LOOK_INTERVAL, host.net.connect(&name, port)).await {
            Some(Ok(_)) => Reach::Accepts,
            Some(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Reach::Refuses,
            Some(Err(_)) | None => Reach::Unreachable,
        }
    }

    /// Returns the nodes that the active controller has just heard from.
    async fn at_controller(&self) -> Result<BTreeSet<BrokerId>, Failure> {
        Ok(QuorumView::ask(&self.controller, self.now() + TIMEOUT).await?.fresh)
    }

    /// Asks for other leaders of the partitions that may go. Nothing is sent after `deadline`.
    async fn hand_over(&mut self, cut: &Cut, deadline: Monotonic) -> Result<(), Failure> {
        let yielded = self.yield_partitions(cut).await;
        for replicas in yielded.chunks(REPLICAS_MAX) {
            if self.now() >= deadline {
                break;
            }
            let request = AssignReplicasToDirsRequest {
                broker_id: self.around.node.0,
                broker_epoch: self.around.epoch(),
                directories: by_directory(replicas),
            };
            let answer = self.controller.call(&request, deadline).await;
            let reply = answer.map_err(|error| Failure::NoAnswer(error.to_string()))?;
            // A partition that is refused stays, which a later look reports.
            match ErrorCode::from_code(reply.body()?.error_code) {
                ErrorCode::NONE => tracing::warn!(
                    followers = ?cut.followers, partitions = replicas.len(),
                    "followers reach the controller but not this broker, so they take over its partitions; check the \
                     network"
                ),
                code => return Err(Failure::Unassigned(code)),
            }
        }
        Ok(())
    }

    /// Returns the partitions that may go, and logs why others stay.
    async fn yield_partitions(&mut self, cut: &Cut) -> Vec<Placement> {
        let stranded: Vec<_> = self.around.contacts.lock().followed_only_by(&cut.followers).collect();
        let mut yielded = Vec::new();
        for id in stranded {
            let Some(partition) = self.partition(id) else { continue };
            match partition.yield_to(cut).await {
                Ok(()) => yielded.push((id.topic, id.index, DIRECTORY_LOST)),
                Err(reason) if reason != Stays::Changing && self.told.insert(Some(reason)) => tracing::warn!(
                    followers = ?cut.followers, partition = %partition.view().name(), %reason,
                    "followers reach the controller but not this broker, which keeps this partition and others like it; \
                     check the network"
                ),
                Err(_) => {}
            }
        }
        yielded
    }
}
