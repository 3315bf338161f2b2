//! OffsetCommit: stores a group's offsets (KIP-211, KIP-320, KIP-345, KIP-848).

use super::admission::identity;
use super::commits::{Codes, Commits, Named};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::Command;
use crate::api::context::groups::offsets::{self, Commit, CommitPartition};
use ottla_messages::offset_commit::{
    self, OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitResponse, OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::mirror;
use ottla_wire::ErrorCode;
use std::sync::Arc;

type Asking<'a> = Call<'a, OffsetCommitRequest<'a>>;

/// Returns one result per partition. A request-level error is repeated for each.
pub(crate) async fn handle<'a>(cx: &RequestContext, mut call: Asking<'a>) -> OffsetCommitResponse<'a> {
    let codes = commit(cx, &call).await;
    let topics = std::mem::take(&mut call.request.topics);
    let shown = topics.into_iter().zip(codes).map(|(topic, codes)| {
        let partitions = topic.partitions.iter().zip(codes);
        let partitions = partitions.map(|(asked, code)| OffsetCommitResponsePartition {
            partition_index: asked.partition_index,
            error_code: code.code(),
        });
        OffsetCommitResponseTopic { partitions: partitions.collect(), name: topic.name, topic_id: topic.topic_id }
    });
    OffsetCommitResponse { topics: shown.collect(), ..OffsetCommitResponse::default() }
}

async fn commit(cx: &RequestContext, call: &Asking<'_>) -> Codes {
    let request = &call.request;
    let may_act = request.member_id != mirror::MEMBER_ID
        || cx.access.allows(call.peer, Operation::ClusterAction, Resource::Cluster);
    if !may_act || !call.may(cx, Resource::Group(&request.group_id)) {
        let denied = |count: usize| vec![ErrorCode::GROUP_AUTHORIZATION_FAILED; count];
        return request.topics.iter().map(|topic| denied(topic.partitions.len())).collect();
    }
    let mut commits = Commits::default();
    {
        let image = cx.cluster.image();
        for topic in &request.topics {
            let by_id = call.version.can(offset_commit::TOPIC_IDS);
            let named = if by_id { Named::Id(topic.topic_id) } else { Named::Name(&topic.name) };
            commits.add((cx, call.peer, &image), &named, topic.partitions.iter().map(partition));
        }
    }
    if commits.topics.is_empty() {
        return commits.refused(ErrorCode::NONE);
    }
    let admitted = cx.coordinators.admit_commit(call.creator(), &request.group_id, &commits.topics, call.frame.len());
    if let Err(code) = admitted.await {
        return commits.refused(code);
    }
    let command = Commit {
        group: Arc::from(&*request.group_id),
        who: identity(&request.member_id, request.group_instance_id.as_deref()),
        epoch: request.generation_id_or_member_epoch,
        knows_epochs: call.version.can(offset_commit::MEMBER_EPOCH),
        retention_ms: Some(request.retention_time_ms).filter(|retention| *retention != -1),
        transaction: None,
        topics: std::mem::take(&mut commits.topics),
    };
    let command = Command::Offsets(offsets::Command::Commit(Box::new(command)));
    commits.codes(cx.coordinators.group(&request.group_id, command).await)
}

fn partition(partition: &OffsetCommitRequestPartition<'_>) -> CommitPartition {
    CommitPartition {
        index: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: partition.committed_metadata.as_deref().unwrap_or_default().to_owned(),
    }
}
