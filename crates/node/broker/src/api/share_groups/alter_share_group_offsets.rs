//! AlterShareGroupOffsets: sets the start offsets of an empty share group, and forgets what it has finished (KIP-932).

use super::refusal::{Refusal, admit};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::share::Command;
use ottla_messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition as AskedPartition,
    AlterShareGroupOffsetsRequestTopic as AskedTopic, AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition as Partition, AlterShareGroupOffsetsResponseTopic as Topic,
};
use ottla_metadata::acl::Resource;
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::BTreeMap;

type Altering<'a> = Call<'a, AlterShareGroupOffsetsRequest<'a>>;

/// Returns one result per partition, with unauthorized and unknown topics first.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Altering<'a>) -> AlterShareGroupOffsetsResponse<'a> {
    let (responses, Refusal { error_code, error_message }) = match alter(cx, &call).await {
        Ok(responses) => (responses, Refusal::NONE),
        Err(refusal) => (Vec::new(), refusal),
    };
    AlterShareGroupOffsetsResponse { responses, error_code, error_message, ..AlterShareGroupOffsetsResponse::default() }
}

async fn alter<'a>(cx: &RequestContext, call: &Altering<'a>) -> Result<Vec<Topic<'a>>, Refusal> {
    admit(cx, call, &call.request.group_id)?;
    if call.request.group_id.is_empty() {
        return Err(ErrorCode::INVALID_GROUP_ID.into());
    }
    cx.coordinators.admit_commit(call.creator(), &call.request.group_id, &[], call.frame.len()).await?;
    let image = cx.cluster.image().clone();
    let (mut responses, mut known, mut starts) = (Vec::new(), Vec::new(), BTreeMap::new());
    for asked in &call.request.topics {
        let may = call.may(cx, Resource::Topic(&asked.topic_name));
        let Some(topic) = image.topic(&asked.topic_name).filter(|_| may) else {
            let code = if may { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION } else { ErrorCode::TOPIC_AUTHORIZATION_FAILED };
            responses.push(result(asked, Uuid::ZERO, |_| code.into()));
            continue;
        };
        let existing =
            asked.partitions.iter().filter(|one| topic.partitions.contains_key(&PartitionIndex(one.partition_index)));
        starts.extend(
            existing.filter(|one| one.start_offset >= 0).map(|one| ((topic.id, one.partition_index), one.start_offset)),
        );
        known.push((asked, topic.id));
    }
    let group = (*call.request.group_id).into();
    let summaries = cx.shares.summaries(&group, &starts.keys().copied().collect::<Vec<_>>()).await;
    let stored_epoch = summaries.iter().flatten().map(|summary| summary.state_epoch).max().unwrap_or(0);
    let (planned, failures) = cx.shares.change_state(&group, Command::Alter { starts, stored_epoch }).await?;
    for (asked, id) in known {
        responses.push(result(asked, id, |one| match failures.get(&(id, one.partition_index)) {
            _ if one.start_offset < 0 => {
                Refusal::new(ErrorCode::INVALID_REQUEST, "The start offset cannot be negative.")
            }
            Some(error) => Refusal::new(error.code, error.message.clone()),
            None if planned.of(&id).binary_search(&one.partition_index).is_ok() => Refusal::NONE,
            None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into(),
        }));
    }
    Ok(responses)
}

fn result<'a>(asked: &AskedTopic<'a>, topic_id: Uuid, outcome: impl Fn(&AskedPartition) -> Refusal) -> Topic<'a> {
    let partitions = asked.partitions.iter().map(|one| {
        let Refusal { error_code, error_message } = outcome(one);
        Partition { partition_index: one.partition_index, error_code, error_message }
    });
    Topic { topic_name: asked.topic_name.clone(), topic_id, partitions: partitions.collect() }
}
