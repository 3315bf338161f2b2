//! Reports replicas whose log directory differs from the controller's record (AssignReplicasToDirs,
//! `AssignmentsManager`). Also reports replicas that other brokers must take over because the disk is full. At most one
//! request is in flight.

use super::Around;
use crate::cluster::ActiveController;
use crate::storage::{Placement, Storage};
use ottla_host::Backoff;
use ottla_messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, RequestDirectoryData, RequestPartitionData, RequestTopicData,
};
use ottla_wire::Uuid;
use ottla_wire::ids::PartitionIndex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum replicas of one request, as in Kafka.
pub(super) const REPLICAS_MAX: usize = 2_250;
/// How long a response may take.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Initial and maximum backoff while the image lacks a reported assignment.
const PAUSES: Backoff = Backoff::up_to(Duration::from_millis(100), Duration::from_secs(10));

/// Interval between checks whether a log directory has filled.
const ROOM_LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Reports assignments while the broker runs. Each is resent until the image contains it.
pub(super) async fn report(around: Arc<Around>, storage: Arc<Storage>, controller: ActiveController) {
    let mut pauses = PAUSES.pauses();
    loop {
        storage.follow_room(&around.image.load());
        let misplaced = storage.misplaced(REPLICAS_MAX);
        if misplaced.is_empty() {
            let next_look = around.host.clock.monotonic() + ROOM_LOOK_INTERVAL;
            tokio::select! {
                biased;
                () = storage.more_misplaced() => {}
                () = around.host.tasks.sleep_until(next_look) => {}
            }
            pauses = PAUSES.pauses();
            continue;
        }
        let directories = by_directory(&misplaced);
        let request =
            AssignReplicasToDirsRequest { broker_id: around.node.0, broker_epoch: around.epoch(), directories };
        let clock = &around.host.clock;
        if let Err(error) = controller.call(&request, clock.monotonic() + TIMEOUT).await {
            tracing::debug!(%error, "the controller was not told of log directories");
        }
        around.host.tasks.sleep_until(clock.monotonic() + pauses.next_pause()).await;
    }
}

pub(super) fn by_directory(misplaced: &[Placement]) -> Vec<RequestDirectoryData> {
    let mut directories: BTreeMap<Uuid, BTreeMap<Uuid, Vec<PartitionIndex>>> = BTreeMap::new();
    for (topic, index, directory) in misplaced {
        directories.entry(*directory).or_default().entry(*topic).or_default().push(*index);
    }
    let partition = |index: PartitionIndex| RequestPartitionData { partition_index: index.0 };
    let topic = |(topic_id, indexes): (Uuid, Vec<PartitionIndex>)| RequestTopicData {
        topic_id,
        partitions: indexes.into_iter().map(partition).collect(),
    };
    let directory = |(id, topics): (Uuid, BTreeMap<Uuid, Vec<PartitionIndex>>)| RequestDirectoryData {
        id,
        topics: topics.into_iter().map(topic).collect(),
    };
    directories.into_iter().map(directory).collect()
}

#[cfg(test)]
mod tests {
    use super::by_directory;
    use ottla_wire::Uuid;
    use ottla_wire::ids::PartitionIndex;

    #[test]
    fn replicas_are_grouped_by_directory_and_topic() {
        let id = |number| Uuid([number; 16]);
        let misplaced = [(1, 0, 8), (1, 1, 9), (1, 2, 8), (2, 0, 8)];
        let misplaced = misplaced.map(|(topic, index, dir)| (id(topic), PartitionIndex(index), id(dir)));
        let directories = by_directory(&misplaced);
        let indexes = |at: usize, topic: usize| -> Vec<i32> {
            directories[at].topics[topic].partitions.iter().map(|one| one.partition_index).collect()
        };
        assert_eq!((directories.len(), directories[0].id, directories[0].topics.len()), (2, id(8), 2));
        assert_eq!((indexes(0, 0), indexes(0, 1), indexes(1, 0)), (vec![0, 2], vec![0], vec![1]));
    }
}
