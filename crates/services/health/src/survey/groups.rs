//! The requests of a round about groups.

use super::RESPONSE_MAX;
use super::topics::find;
use crate::facts::{BrokerFacts, Facts, Gap, GroupFacts, GroupKind, Position, TopicFacts, UNKNOWN};
use ottla_client::admin::{Group, GroupDescription, GroupListing, ShareGroup, ShareOffsets, StreamsGroup};
use ottla_client::{Admin, Client, Groups, Offsets, Route, TopicPartition, pipelined};
use ottla_host::Host;
use ottla_messages::list_groups::ListGroupsRequest;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;

/// Groups whose responses are in memory at one time.
const GROUPS_MAX: usize = 500;
const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The groups that the brokers list to one login.
pub struct Listing {
    /// Sorted by name.
    pub groups: Vec<GroupListing>,
    /// Whether each broker that is not fenced has responded.
    is_whole: bool,
}

/// Lists the groups. If a broker is silent, the others are asked one by one, so that their groups stay current.
pub async fn listing(host: &Host, client: &Client, brokers: &[BrokerFacts]) -> Listing {
    if brokers.iter().all(|broker| broker.is_down || broker.response_ms.is_some())
        && let Some(Ok(groups)) = host.within(RESPONSE_MAX, client.admin().list(Groups::all())).await
    {
        return Listing { groups, is_whole: true };
    }
    let mut groups = Vec::new();
    for broker in brokers.iter().filter(|broker| broker.response_ms.is_some()) {
        let route = Route::Broker(BrokerId(broker.id));
        let Ok(reply) = client.call(&route, &ListGroupsRequest::default()).await else { continue };
        groups.extend(reply.body().iter().flat_map(|response| &response.groups).map(|group| GroupListing {
            name: group.group_id.to_string(),
            protocol: group.protocol_type.to_string(),
            state: group.group_state.to_string(),
            kind: group.group_type.to_string(),
        }));
    }
    groups.sort_by(|left, right| left.name.cmp(&right.name));
    groups.dedup_by(|left, right| left.name == right.name);
    Listing { groups, is_whole: false }
}

/// Fills in all groups with their members and offsets. While a coordinator is missing, groups that are not listed stay as unknown.
pub(super) async fn fill(host: &Host, client: &Client, topics: &[TopicFacts], before: &Facts, facts: &mut Facts) {
    let admin = client.admin();
    let listed = Box::pin(listing(host, client, &facts.brokers)).await;
    for some in listed.groups.chunks(GROUPS_MAX) {
        let mut groups: Vec<GroupFacts> = some.iter().map(|listing| new(listing, before)).collect();
        Box::pin(offsets(host, &admin, &mut groups, topics)).await;
        Box::pin(members(&admin, &mut groups)).await;
        facts.groups.extend(groups.into_iter().map(Arc::new));
    }
    let mut coordinators = find(topics, OFFSETS_TOPIC).into_iter().flat_map(|index| &topics[index].partitions);
    if !listed.is_whole || coordinators.any(|partition| partition.leader.is_none()) {
        let missing = before.groups.iter().filter(|group| facts.group(&group.name).is_none());
        let missing: Vec<_> = missing.map(|group| Arc::new(unknown(group))).collect();
        facts.groups.extend(missing);
        facts.groups.sort_by(|left, right| left.name.cmp(&right.name));
        facts.lacks(Gap::Groups, true);
    }
}

fn unknown(known: &GroupFacts) -> GroupFacts {
    GroupFacts { state: UNKNOWN.to_owned(), members: None, idle_members: 0, is_unknown: true, ..known.clone() }
}

fn new(listing: &GroupListing, before: &Facts) -> GroupFacts {
    let known = before.group(&listing.name);
    let state = match listing.state.as_str() {
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => "rebalancing".to_owned(),
        "NotReady" => "not ready".to_owned(),
        state => state.to_ascii_lowercase(),
    };
    GroupFacts {
        name: known.map_or_else(|| listing.name.as_str().into(), |known| known.name.clone()),
        query_title: None,
        kind: GroupKind::of(&listing.kind),
        protocol: listing.protocol.clone(),
        members: (state == "empty").then_some(0),
        state,
        idle_members: 0,
        is_unknown: false,
        positions: known.map(|known| known.positions.clone()).unwrap_or_default(),
        uncommitted: Vec::new(),
        letters_fault: known.and_then(|known| known.letters_fault.clone()),
        history: known.and_then(|known| known.history.clone()),
        delay_max_ms: known.and_then(|known| known.delay_max_ms),
        pattern_delay_ms: known.and_then(|known| known.pattern_delay_ms),
    }
}

/// A group whose offsets cannot be read keeps those of the round before.
async fn offsets(host: &Host, admin: &Admin, groups: &mut [GroupFacts], topics: &[TopicFacts]) {
    let position = |place: &TopicPartition, next: i64| {
        let topic = topics[find(topics, &place.topic)?].name.clone();
        Some(Position { topic, partition: place.partition, next: next.max(0), ..Position::default() })
    };
    let (shares, others): (Vec<_>, Vec<_>) = groups.iter_mut().partition(|group| group.kind == GroupKind::Share);
    let asked: Vec<Offsets> = others.iter().map(|group| Offsets::of(&*group.name)).collect();
    let mut described = admin.describe(asked).await.unwrap_or_default().into_iter();
    for group in others {
        let offsets = described.next().and_then(Result::ok);
        group.is_unknown = offsets.is_none();
        if let Some(offsets) = offsets {
            group.positions =
                offsets.iter().filter_map(|(place, committed)| position(place, committed.offset)).collect();
            group.positions.shrink_to_fit();
        }
    }
    let starts = pipelined(shares.into_iter().map(|group| async move {
        if let Some(Ok(fault)) =
            host.within(RESPONSE_MAX, Box::pin(super::letters::fault_of_group(admin, &group.name))).await
        {
            group.letters_fault = fault;
        }
        let offsets =
            host.within(RESPONSE_MAX, admin.describe(ShareOffsets::of(&*group.name))).await.and_then(Result::ok);
        group.is_unknown = offsets.is_none();
        if let Some(offsets) = offsets {
            let starts =
                offsets.iter().filter_map(|(place, it)| Some(Position { lag: it.lag, ..position(place, it.start?)? }));
            group.positions = starts.collect();
        }
    }));
    starts.await;
}

async fn members(admin: &Admin, groups: &mut [GroupFacts]) {
    let uncounted = groups.iter_mut().filter(|group| group.members.is_none());
    let (consumers, others): (Vec<_>, Vec<_>) =
        uncounted.partition(|group| matches!(group.kind, GroupKind::Classic | GroupKind::Consumer));
    let counts = pipelined(others.into_iter().map(|group| async move {
        group.members = match group.kind == GroupKind::Share {
            true => admin.describe(ShareGroup::named(&*group.name)).await.ok().map(|it| it.members.len()),
            false => admin.describe(StreamsGroup::named(&*group.name)).await.ok().map(|it| it.members.len()),
        };
    }));
    counts.await;
    let asked: Vec<Group> = consumers.iter().map(|group| Group::named(&*group.name)).collect();
    for (group, described) in consumers.into_iter().zip(admin.describe(asked).await.unwrap_or_default()) {
        if let Ok(described) = described {
            (group.members, group.idle_members) = (Some(described.members.len()), idle(&described));
            mark_left(group, &described);
        }
    }
}

/// Notes the topics that the members read, and marks the offsets in other topics.
fn mark_left(group: &mut GroupFacts, described: &GroupDescription) {
    let mut read: Vec<&str> =
        described.members.iter().flat_map(|member| &member.assigned).map(|it| &*it.topic).collect();
    read.sort_unstable();
    read.dedup();
    group.uncommitted = read.iter().map(|topic| (Arc::from(*topic), 0)).collect();
    for position in &mut group.positions {
        position.is_left = described.state == "Stable" && !read.is_empty() && !read.contains(&&*position.topic);
    }
}

/// Counts the members without a partition. Kafka Streams on the classic protocol keeps such members as standbys.
fn idle(group: &GroupDescription) -> usize {
    let is_settled = group.state == "Stable" && group.protocol == "consumer" && group.assignor != "stream";
    group.members.iter().filter(|member| is_settled && member.assigned.is_empty()).count()
}
