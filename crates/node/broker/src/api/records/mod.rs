//! APIs that read and write records.

pub(crate) mod delete_records;
pub(crate) mod fetch;
pub(crate) mod init_producer_id;
pub(crate) mod leaders;
pub(crate) mod list_offsets;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod open_transaction;
pub(crate) mod outcome;
pub(crate) mod produce;

use crate::api::context::{Partition, RequestContext};
use crate::partitions::TopicReplicas;
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;

/// Returns the requested topic if `may` authorizes the caller. An unauthorized caller cannot learn whether a name
/// exists. A topic may exist without a replica on this broker.
pub(crate) fn topic(
    cx: &RequestContext,
    name: &str,
    id: Uuid,
    may: impl Fn(&str) -> bool,
) -> Result<Arc<TopicReplicas>, ErrorCode> {
    if id.is_zero() {
        if !may(name) {
            return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        }
        let absent = || match cx.cluster.image().topic(name) {
            Some(_) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        };
        return cx.partitions.topic(name).ok_or_else(absent);
    }
    if let Some(hosted) = cx.partitions.topic_by_id(id) {
        return if may(&hosted.name) { Ok(hosted) } else { Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED) };
    }
    Err(match cx.cluster.image().topic_by_id(&id) {
        Some(topic) if may(&topic.name) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Some(_) => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        None => ErrorCode::UNKNOWN_TOPIC_ID,
    })
}

/// Returns partition `index` of an authorized topic, if this broker leads it in leader epoch `epoch` (-1 for any).
pub(crate) fn led(
    cx: &RequestContext,
    hosted: Option<&TopicReplicas>,
    name: &str,
    index: i32,
    epoch: i32,
) -> Result<Arc<Partition>, ErrorCode> {
    let partition = replica(cx, hosted, name, index)?;
    partition.leads().map_err(outcome::unavailable)?;
    fetch::check_epoch(partition, epoch)?;
    Ok(partition.clone())
}

/// Returns whether the log may yet skip ahead or be truncated in its present leader epoch. Its end must move no consumer.
fn is_end_provisional(cx: &RequestContext, partition: &Partition) -> bool {
    cx.partitions.remote.as_ref().is_some_and(|reader| reader.tier.may_skip_ahead(partition))
        || cx.partitions.storage.copies.may_recover(partition)
}

/// Returns this broker's replica of the partition `index`, whether it leads or follows.
pub(crate) fn replica<'a>(
    cx: &RequestContext,
    hosted: Option<&'a TopicReplicas>,
    name: &str,
    index: i32,
) -> Result<&'a Arc<Partition>, ErrorCode> {
    let found = hosted.map_or(Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION), |hosted| hosted.find(index));
    found.map_err(|code| match cx.cluster.leader_of(name, Uuid::ZERO, index) {
        Some(_) if code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Some(_) | None => code,
    })
}
