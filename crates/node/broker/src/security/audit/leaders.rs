//! Reaches the leaders of the audit topic with this node's own login. A broker creates the topic if that is missing.

use crate::cluster::Cluster;
use ottla_client::audit::{Leader, Leaders};
use ottla_host::BoxFuture;
use ottla_metadata::internal::AUDIT;
use ottla_wire::ids::PartitionIndex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const CONNECT_MAX: Duration = Duration::from_secs(7);

pub(super) struct AsNode {
    pub(super) cluster: Arc<Cluster>,
    /// Counts the connections of a node without the broker role, which tries the leader's listeners in turn.
    pub(super) attempts: AtomicUsize,
}

impl Leaders for AsNode {
    fn connect(&self, index: i32) -> BoxFuture<'_, Result<Leader, String>> {
        Box::pin(async move {
            let cluster = &self.cluster;
            let is_broker = cluster.config.roles.broker;
            if is_broker {
                cluster.make_internal_topic(&AUDIT).await;
            }
            let image = cluster.image_cell.load_full();
            let topic = image.topic(AUDIT.name).ok_or("it cannot be created; the log of a broker has the reason")?;
            let leader =
                topic.partitions.get(&PartitionIndex(index)).and_then(|partition| image.broker(partition.leader));
            let leader = leader.ok_or_else(|| format!("its partition {index} has no leader"))?;
            let attempt = if is_broker { 0 } else { self.attempts.fetch_add(1, Ordering::Relaxed) };
            let opened =
                cluster.control.inquiry.connect(leader, attempt, cluster.host.clock.monotonic() + CONNECT_MAX).await;
            let connection = opened.map_err(|error| format!("its leader {} cannot be reached: {error}", leader.id))?;
            Ok(Leader { connection, topic_id: topic.id })
        })
    }
}
