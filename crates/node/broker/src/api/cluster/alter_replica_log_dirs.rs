//! AlterReplicaLogDirs: moves replicas between this broker's log directories (KIP-113).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Records the target directories. Replicas move after the response, and DescribeLogDirs reports the progress.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AlterReplicaLogDirsRequest<'a>>,
) -> AlterReplicaLogDirsResponse<'a> {
    // If a partition is listed under several directories, the last one wins.
    let mut asked: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &call.request.dirs {
        for topic in &dir.topics {
            let partitions = asked.entry(&topic.name).or_default();
            partitions.extend(topic.partitions.iter().map(|index| (*index, &*dir.path)));
        }
    }
    let (may, image) = (call.may(cx, Resource::Cluster), cx.cluster.image());
    let place = |topic: &str, index: i32, path: &str| match may {
        true => cx.partitions.storage.place_in(&image, (topic, index), path).err().unwrap_or(ErrorCode::NONE),
        false => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    };
    let results = asked.into_iter().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(index, path)| AlterReplicaLogDirPartitionResult {
            partition_index: index,
            error_code: place(topic, index, path).code(),
        });
        AlterReplicaLogDirTopicResult { topic_name: topic.to_owned().into(), partitions: partitions.collect() }
    });
    AlterReplicaLogDirsResponse { results: results.collect(), ..AlterReplicaLogDirsResponse::default() }
}
