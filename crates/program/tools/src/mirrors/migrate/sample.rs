//! Reads what still happens on the source: the ends of its partitions, and the groups that read them.

use ottla_client::admin::{
    self, At, GroupDescription, LogOffsets, MemberDescription, PendingOffsets, ShareGroup, StreamsGroup, TrueEnds,
};
use ottla_client::{Admin, RequestError, Topic, TopicPartition, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_mirror::plan::switch::{End, Reader, Sample};
use ottla_mirror::query::{self, Group};
use ottla_mirror::settings::Filter;
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The names of the topics of a switch.
pub(super) type Names = BTreeSet<String>;

/// Returns the source's state in these topics.
pub(super) fn take(source: &Admin, topics: &Names, groups: &Filter) -> Result<Sample, RequestError> {
    Ok(Sample { readers: readers(source, topics, groups)?, ends: ends(source, topics)? })
}

/// Returns the end of each partition that the topics have now. It fails unless the other replicas confirm each leader.
pub(super) fn ends(source: &Admin, topics: &Names) -> Result<BTreeMap<TopicPartition, End>, RequestError> {
    let mut places = Vec::new();
    for topic in source.describe(topics.iter().map(Topic::named).collect::<Vec<_>>()).wait()? {
        let topic = topic?;
        places.extend(topic.partitions.iter().map(|found| TopicPartition::new(&topic.name, found.partition)));
    }
    // In this order, a record that arrives between the two requests does not look like an open transaction.
    let high_watermarks = source.describe(TrueEnds::of(places.clone())).wait()?;
    let stable = query::offsets(source, LogOffsets::of(places, At::Latest).committed()).wait()?;
    let mut ends = BTreeMap::new();
    for ((place, high_watermark), stable) in high_watermarks.into_iter().zip(stable.into_values()) {
        let stable = stable?;
        let end = high_watermark?;
        if let Some(doubt) = end.doubt {
            let (subject, message) = (format!("partition {place}"), Some(doubt.to_string()));
            return Err(RequestError::Refused { subject, code: ErrorCode::OFFSET_NOT_AVAILABLE, message });
        }
        ends.insert(place, End { high_watermark: end.offset.max(stable), stable });
    }
    Ok(ends)
}

fn readers(source: &Admin, topics: &Names, filter: &Filter) -> Result<BTreeMap<String, Reader>, RequestError> {
    let groups = query::groups(source, filter).wait()?;
    let is_consumer = |group: &&Group| !group.is_share() && group.kind != "streams";
    let wanted: Vec<admin::Group> = groups.iter().filter(is_consumer).map(|it| admin::Group::named(&it.name)).collect();
    let mut described = source.describe(wanted).wait()?.into_iter();
    let calls = groups.iter().map(|group| {
        let description = if is_consumer(&group) { described.next() } else { None };
        reader(source, group, description, topics)
    });
    let mut readers: Vec<Reader> = pipelined(calls).wait().into_iter().collect::<Result<_, _>>()?;
    let is_resting = |(group, reader): &(&Group, &mut Reader)| {
        reader.members.is_empty() && !reader.offsets.is_empty() && !group.is_share()
    };
    let resting: Vec<_> = groups.iter().zip(&mut readers).filter(is_resting).collect();
    let pending =
        source.describe(Vec::from_iter(resting.iter().map(|(group, _)| PendingOffsets::of(&group.name)))).wait()?;
    for ((_, reader), pending) in resting.into_iter().zip(pending) {
        reader.has_pending_offsets = match pending {
            Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => false,
            pending => pending?.iter().any(|place| topics.contains(&place.topic)),
        };
    }
    let names = groups.into_iter().map(|group| group.name);
    Ok(names.zip(readers).filter(|(_, reader)| *reader != Reader::default()).collect_tree())
}

async fn reader(
    source: &Admin,
    group: &Group,
    description: Option<Result<GroupDescription, RequestError>>,
    topics: &Names,
) -> Result<Reader, RequestError> {
    let offsets = group.offsets.clone()?.into_iter().filter(|(place, _)| topics.contains(&place.topic));
    let reader = Reader { offsets: offsets.map(|(place, it)| (place, it.offset)).collect_tree(), ..Reader::default() };
    match members(source, group, description, topics, &reader).await {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(reader),
        members => Ok(Reader { members: members?, ..reader }),
    }
}

/// Returns the members that read the topics, or that may get them in a rebalance which is under way.
async fn members(
    source: &Admin,
    group: &Group,
    description: Option<Result<GroupDescription, RequestError>>,
    topics: &Names,
    reader: &Reader,
) -> Result<Vec<String>, RequestError> {
    let description = match description {
        Some(description) => description?,
        None if group.is_share() => source.describe(ShareGroup::named(&group.name)).await?,
        None if reader.offsets.is_empty() => return Ok(Vec::new()),
        None => {
            let members = source.describe(StreamsGroup::named(&group.name)).await?.members;
            return Ok(members.iter().map(|member| named(&member.client, &member.host)).collect());
        }
    };
    let may_get_any = description.state != "Stable" && !reader.offsets.is_empty();
    let reads =
        |member: &&MemberDescription| may_get_any || member.assigned.iter().any(|it| topics.contains(&it.topic));
    Ok(description.members.iter().filter(reads).map(|member| named(&member.client, &member.host)).collect())
}

fn named(client: &str, host: &str) -> String {
    format!("{client} at {}", host.trim_start_matches('/'))
}
