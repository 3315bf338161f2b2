//! Takes shortened logs out of their ISRs in a cluster without eligible leader replicas.
//!
//! There, the last member of an ISR stays in it however its broker has stopped. So the broker reports the replica in a directory
//! that it does not have. It reports the real one once the log is open, and the controller treats that like a replaced disk.

use super::directories::{REPLICAS_MAX, by_directory};
use crate::cluster::Cluster;
use crate::storage::Placement;
use ottla_log::PartitionName;
use ottla_messages::assign_replicas_to_dirs::AssignReplicasToDirsRequest;
use ottla_wire::Uuid;
use std::time::Duration;

/// The id of a log directory that no broker has.
const NO_DIRECTORY: Uuid = Uuid([0x7f; 16]);
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// Waits until the image shows that none of these replicas can be elected. The caller limits the time.
pub(crate) async fn disqualify(cluster: &Cluster, broker_epoch: i64, shortened: &[PartitionName]) {
    for name in shortened.iter().filter(|name| electable(cluster, name).is_some()) {
        tracing::error!(
            partition = %name,
            "the last in-sync replica has lost records, so the partition has no leader until all its replicas \
             run. Start them, or accept a loss with `ottla leader-election --election-type unclean`"
        );
    }
    loop {
        let replicas: Vec<_> =
            shortened.iter().filter_map(|name| electable(cluster, name)).take(REPLICAS_MAX).collect();
        if replicas.is_empty() {
            return;
        }
        let directories = by_directory(&replicas);
        let request = AssignReplicasToDirsRequest { broker_id: cluster.config.node_id.0, broker_epoch, directories };
        if let Err(error) = cluster.controller.call(&request, cluster.host.clock.monotonic() + TIMEOUT).await {
            tracing::warn!(%error, "shortened logs are not reported to the controller yet, so this broker does not serve");
        }
        cluster.host.sleep(PAUSE).await;
    }
}

/// Returns what to report if this broker could be elected over other replicas of the partition.
fn electable(cluster: &Cluster, name: &PartitionName) -> Option<Placement> {
    let node = cluster.config.node_id;
    let image = cluster.image();
    let topic = image.topic(&name.topic).filter(|_| image.metadata_version().has_directories())?;
    let fact = topic.partitions.get(&name.partition)?;
    let is_electable = fact.isr.contains(node) && fact.directory_of(node) != Some(NO_DIRECTORY);
    (is_electable && fact.replicas.as_slice().len() > 1).then_some((topic.id, name.partition, NO_DIRECTORY))
}
