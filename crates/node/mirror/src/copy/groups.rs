//! Writes the offsets and settings of groups.

use crate::inventory::Group;
use crate::plan::settings::{Changes, is_group_setting};
use crate::query::GroupOffsets;
use ottla_client::admin::{At, Configs, ShareOffsets};
use ottla_client::{Admin, RequestError, Route, TopicPartition, by_topic};
use ottla_messages::api::ApiKey;
use ottla_messages::offset_commit::{
    self, OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_wire::{ApiVersion, ErrorCode};

/// Changes the settings of a group in one request, because some are checked against others. Unknown ones are left out.
///
/// # Errors
/// The cluster refuses a value, or does not respond.
pub async fn group_settings(admin: &Admin, name: &str, changes: &Changes) -> Result<(), RequestError> {
    let known = changes.set.iter().filter(|(key, _)| is_group_setting(key));
    let configs = known.fold(Configs::group(name), |configs, (key, value)| configs.set(key, value));
    admin.alter(changes.unset.iter().fold(configs, |configs, key| configs.unset(key))).await
}

/// Commits the offsets of a group with their leader epochs and metadata. `member` is empty, or
/// [`MEMBER_ID`](ottla_metadata::mirror::MEMBER_ID), which coordinators accept only while the topics are copies.
///
/// # Errors
/// The group has members, or the coordinator refuses a partition.
pub async fn offsets(admin: &Admin, name: &str, group: &Group, member: &str) -> Result<(), RequestError> {
    let due = &group.offsets;
    if due.is_empty() {
        return Ok(());
    }
    if group.is_share() {
        let mut starts = ShareOffsets::of(name);
        for (place, start) in due {
            starts = starts.partition(place.clone(), At::Offset(start.offset));
        }
        return admin.alter(starts).await;
    }
    let with_names = Some(ApiVersion(offset_commit::TOPIC_IDS.since - 1));
    let reply = admin.ask_in(with_names, &Route::Group(name.to_owned()), &request(name, member, due)).await?;
    let unreadable =
        |error| RequestError::Unreadable { peer: "the coordinator".into(), api: ApiKey::OffsetCommit, error };
    for topic in &reply.body().map_err(unreadable)?.topics {
        if let Some(refused) = topic.partitions.iter().find(|partition| partition.error_code != 0) {
            let subject = TopicPartition::new(topic.name.as_ref(), refused.partition_index).to_string();
            return Err(RequestError::Refused {
                subject,
                code: ErrorCode::from_code(refused.error_code),
                message: None,
            });
        }
    }
    Ok(())
}

fn request<'a>(group: &'a str, member: &'a str, due: &'a GroupOffsets) -> OffsetCommitRequest<'a> {
    let mut topics = Vec::new();
    for (name, offsets) in by_topic(due) {
        let partitions = offsets.into_iter().map(|(partition_index, committed)| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch.unwrap_or(-1),
            committed_metadata: Some(committed.metadata.as_str().into()),
        });
        let partitions = partitions.collect();
        topics.push(OffsetCommitRequestTopic { name: name.into(), partitions, ..OffsetCommitRequestTopic::default() });
    }
    OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        member_id: member.into(),
        topics,
        ..OffsetCommitRequest::default()
    }
}
