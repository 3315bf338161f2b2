//! DescribeShareGroupOffsets: the start offset and the lag of share partitions (KIP-932, KIP-1226).

use super::refusal::{Refusal, admit};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::share::{Answer, Command};
use crate::api::context::share_states::{StateError, Summary};
use crate::coordinators::end_offsets::End;
use ottla_host::CollectTree;
use ottla_messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestTopic as AskedTopic,
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition, DescribeShareGroupOffsetsResponseTopic as Topic,
};
use ottla_metadata::acl::Resource;
use ottla_wire::{ErrorCode, Uuid};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

/// The time that the leader of a partition has for its end offset.
const LEADER_TIME_MAX: Duration = Duration::from_secs(10);

type Describing<'a> = Call<'a, DescribeShareGroupOffsetsRequest<'a>>;

/// A topic that exists and that the caller may describe, with the partitions to look up.
type Known<'a> = (Cow<'a, str>, Uuid, Vec<i32>);

/// Returns one result per group. A partition without state has the start offset -1.
pub(crate) async fn handle<'a>(cx: &RequestContext, mut call: Describing<'a>) -> DescribeShareGroupOffsetsResponse<'a> {
    let mut groups = Vec::new();
    for asked in std::mem::take(&mut call.request.groups) {
        let id: Arc<str> = (*asked.group_id).into();
        let described = match (admit(cx, &call, &id), asked.topics) {
            (Err(code), _) => Err(Refusal { error_code: code.code(), error_message: None }),
            (Ok(()), Some(topics)) => Ok(describe_named(cx, &call, &id, topics).await),
            (Ok(()), None) => describe_all(cx, &call, &id).await,
        };
        let (topics, Refusal { error_code, error_message }) =
            described.map_or_else(|refusal| (Vec::new(), refusal), |topics| (topics, Refusal::NONE));
        groups.push(Group { group_id: asked.group_id, topics, error_code, error_message });
    }
    DescribeShareGroupOffsetsResponse { groups, ..DescribeShareGroupOffsetsResponse::default() }
}

async fn describe_all<'a>(
    cx: &RequestContext,
    call: &Describing<'_>,
    group: &Arc<str>,
) -> Result<Vec<Topic<'a>>, Refusal> {
    let Answer::Partitions(partitions) = cx.shares.ask_group(group, Command::ListPartitions).await? else {
        return Err(ErrorCode::UNKNOWN_SERVER_ERROR.into());
    };
    let image = cx.cluster.image().clone();
    let mut known = Vec::new();
    for (id, list) in partitions.iter() {
        if let Some(topic) = image.topic_by_id(id).filter(|topic| call.sees(cx, Resource::Topic(&topic.name))) {
            known.push((topic.name.to_string().into(), *id, list.to_vec()));
        }
    }
    Ok(look_up(cx, group, known).await)
}

/// Returns the topics that exist, then the unknown ones, then the unauthorized ones.
async fn describe_named<'a>(
    cx: &RequestContext,
    call: &Describing<'_>,
    group: &Arc<str>,
    topics: Vec<AskedTopic<'a>>,
) -> Vec<Topic<'a>> {
    let (mut known, mut unknown, mut denied) = (Vec::new(), Vec::new(), Vec::new());
    for topic in topics {
        let id = cx.cluster.image().topic(&topic.topic_name).map(|topic| topic.id);
        match id {
            _ if !call.may(cx, Resource::Topic(&topic.topic_name)) => {
                denied.push(without_state(topic, || ErrorCode::TOPIC_AUTHORIZATION_FAILED.into()));
            }
            None => unknown.push(without_state(topic, || Refusal::NONE)),
            Some(id) => known.push((topic.topic_name, id, topic.partitions)),
        }
    }
    look_up(cx, group, known).await.into_iter().chain(unknown).chain(denied).collect()
}

fn without_state(topic: AskedTopic<'_>, refusal: fn() -> Refusal) -> Topic<'_> {
    let partitions = topic.partitions.iter().map(|index| Partition { start_offset: -1, ..refused(*index, refusal()) });
    Topic { topic_id: Uuid::ZERO, partitions: partitions.collect(), topic_name: topic.topic_name }
}

fn refused<'a>(partition_index: i32, Refusal { error_code, error_message }: Refusal) -> Partition<'a> {
    Partition { partition_index, error_code, error_message, ..Partition::default() }
}

/// Reads the summaries first and the end offsets afterwards, so that no lag is negative.
async fn look_up<'a>(cx: &RequestContext, group: &Arc<str>, topics: Vec<Known<'a>>) -> Vec<Topic<'a>> {
    let partitions: Vec<(Uuid, i32)> =
        topics.iter().flat_map(|(_, id, list)| list.iter().map(|index| (*id, *index))).collect();
    let summaries = cx.shares.summaries(group, &partitions).await;
    // The count stops at its maximum, which therefore does not say how many records are finished.
    let has_lag = |summary: &Summary| summary.start >= 0 && (0..i32::MAX).contains(&summary.complete_count);
    let lagging = partitions.iter().zip(&summaries).filter(|(_, summary)| summary.as_ref().is_ok_and(has_lag));
    let lagging = lagging.map(|(partition, _)| *partition).collect_tree();
    let ends =
        cx.coordinators.end_offsets(&lagging, End::HighWatermark, cx.host.clock.monotonic() + LEADER_TIME_MAX).await;
    let mut shown =
        partitions.iter().zip(summaries).map(|(one, summary)| shown(one.1, summary, ends.get(one).copied()));
    let topic = |(topic_name, topic_id, list): Known<'a>| Topic {
        topic_name,
        topic_id,
        partitions: shown.by_ref().take(list.len()).collect(),
    };
    topics.into_iter().map(topic).collect()
}

/// `end` is None if the lag cannot be known.
fn shown<'a>(index: i32, summary: Result<Summary, StateError>, end: Option<Result<i64, ErrorCode>>) -> Partition<'a> {
    let summary = match summary {
        Ok(summary) => summary,
        // A partition that does not exist has no state.
        Err(StateError { code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::INVALID_REQUEST, .. }) => {
            Summary::ABSENT
        }
        Err(error) => return Partition { start_offset: -1, ..refused(index, Refusal::new(error.code, error.message)) },
    };
    let lag = match end {
        None => -1,
        Some(Ok(end)) => end.saturating_sub(summary.start).saturating_sub(summary.complete_count.into()),
        Some(Err(code)) => return refused(index, code.into()),
    };
    Partition { start_offset: summary.start, leader_epoch: summary.leader_epoch, lag, ..refused(index, Refusal::NONE) }
}
