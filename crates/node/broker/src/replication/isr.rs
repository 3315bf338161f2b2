//! Sends proposed ISR changes to the controller (AlterPartition, `AlterPartitionManager`).
//!
//! One request is in flight. A partition repeats its proposal until the controller or newer metadata has settled it, so
//! nothing is kept here once a response was passed on.

use super::Around;
use crate::cluster::ActiveController;
use ottla_messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, BrokerState, RequestPartitionData, RequestTopicData,
};
use ottla_metadata::Image;
use ottla_replica::Partition;
use ottla_replica::fetch::PartitionId;
use ottla_replica::state::{IsrOutcome, Proposal};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// Pause after a request that the controller did not settle, as in Kafka.
const PAUSE: Duration = Duration::from_millis(50);
/// Pause after a request that the controller has not authorized.
const DENIED_PAUSE: Duration = Duration::from_secs(1);
/// Maximum time that one request may take.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Partitions in one request.
const PARTITIONS_MAX: usize = 10_000;

type Proposed = (Arc<Partition>, Proposal);

/// The proposals of a broker's partitions.
#[derive(Default)]
pub(super) struct IsrChanges {
    /// The newest proposal of each partition that was not sent. Lock order: a leaf; it is taken while a partition is written.
    waiting: Mutex<BTreeMap<PartitionId, Proposed>>,
    arrived: Notify,
    shrinks: AtomicU64,
    expansions: AtomicU64,
}

impl IsrChanges {
    /// Queues a proposal, replacing any unsent proposal of the same partition.
    pub(super) fn put(&self, partition: &Arc<Partition>, proposal: Proposal) {
        self.waiting.lock().insert(partition.id(), (partition.clone(), proposal));
        self.arrived.notify_one();
    }

    /// Returns the numbers of ISR shrinks and expansions.
    pub(super) fn counts(&self) -> (u64, u64) {
        (self.shrinks.load(Ordering::Relaxed), self.expansions.load(Ordering::Relaxed))
    }

    /// Sends proposals for as long as the broker runs.
    pub(super) async fn run(self: Arc<Self>, around: Arc<Around>, controller: ActiveController) {
        loop {
            let proposed = self.take();
            if proposed.is_empty() {
                self.arrived.notified().await;
                continue;
            }
            let request = request(&around, &proposed);
            let deadline = around.host.clock.monotonic() + TIMEOUT;
            let answer = controller.call(&request, deadline).await;
            let response = answer.as_ref().ok().and_then(|reply| reply.body().ok());
            let denial = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code();
            let pause =
                if response.as_ref().is_some_and(|body| body.error_code == denial) { DENIED_PAUSE } else { PAUSE };
            let outcomes = response.filter(|body| body.error_code == 0).map(|body| outcomes(&body)).unwrap_or_default();
            let mut is_settled = true;
            for (id, (partition, proposal)) in proposed {
                let outcome = outcomes.get(&id).cloned().unwrap_or(IsrOutcome::Failed);
                is_settled &= outcome != IsrOutcome::Failed;
                self.count(&around.image.load(), &partition, &outcome);
                partition.isr_answered(&proposal, outcome);
            }
            if !is_settled {
                around.host.tasks.sleep_until(around.host.clock.monotonic() + pause).await;
            }
        }
    }

    fn take(&self) -> BTreeMap<PartitionId, Proposed> {
        let mut waiting = self.waiting.lock();
        match waiting.keys().nth(PARTITIONS_MAX).copied() {
            Some(first) => {
                let rest = waiting.split_off(&first);
                std::mem::replace(&mut *waiting, rest)
            }
            None => std::mem::take(&mut *waiting),
        }
    }

    fn count(&self, image: &Image, partition: &Partition, outcome: &IsrOutcome) {
        let IsrOutcome::Accepted { isr, .. } = outcome else { return };
        let Some(fact) = image.partition(partition.topic(), partition.index()) else { return };
        let before = fact.isr.as_slice().len();
        self.shrinks.fetch_add(u64::from(isr.len() < before), Ordering::Relaxed);
        self.expansions.fetch_add(u64::from(isr.len() > before), Ordering::Relaxed);
    }
}

fn request(around: &Around, proposed: &BTreeMap<PartitionId, Proposed>) -> AlterPartitionRequest {
    let mut topics: Vec<RequestTopicData> = Vec::new();
    for (id, (_, proposal)) in proposed {
        let member = |(id, epoch): &(BrokerId, i64)| BrokerState { broker_id: id.0, broker_epoch: *epoch };
        let partition = RequestPartitionData {
            partition_index: id.index.0,
            leader_epoch: proposal.leader_epoch.0,
            new_isr_with_epochs: proposal.isr.iter().map(member).collect(),
            partition_epoch: proposal.partition_epoch,
            ..RequestPartitionData::default()
        };
        match topics.last_mut().filter(|topic| topic.topic_id == id.topic) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(RequestTopicData { topic_id: id.topic, partitions: vec![partition] }),
        }
    }
    AlterPartitionRequest { broker_id: around.node.0, broker_epoch: around.epoch(), topics }
}

/// Returns the controller's result for each partition.
fn outcomes(response: &AlterPartitionResponse) -> BTreeMap<PartitionId, IsrOutcome> {
    let mut outcomes = BTreeMap::new();
    for topic in &response.topics {
        for data in &topic.partitions {
            let outcome = match data.error_code {
                0 => IsrOutcome::Accepted {
                    leader_epoch: LeaderEpoch(data.leader_epoch),
                    partition_epoch: data.partition_epoch,
                    isr: data.isr.iter().map(|id| BrokerId(*id)).collect(),
                },
                code => IsrOutcome::of_error(ErrorCode::from_code(code)),
            };
            outcomes
                .insert(PartitionId { topic: topic.topic_id, index: PartitionIndex(data.partition_index) }, outcome);
        }
    }
    outcomes
}
