//! The requests of a round about groups.

use super::topics::find;
use crate::cluster::facts::{Facts, GroupFacts, GroupKind, Position, TopicFacts};
use ottla_client::admin::{Group, GroupDescription, GroupListing, ShareGroup, ShareOffsets, StreamsGroup};
use ottla_client::{Admin, Groups, Offsets, RequestError, TopicPartition};
use std::sync::Arc;

/// Groups whose responses are in memory at one time.
const GROUPS_MAX: usize = 500;

/// Returns all groups with their members and offsets. A group whose offsets cannot be read keeps those of the round before.
pub(super) async fn list(
    admin: &Admin,
    topics: &[TopicFacts],
    before: &Facts,
) -> Result<Vec<Arc<GroupFacts>>, RequestError> {
    let listed = admin.list(Groups::all()).await?;
    let mut all = Vec::with_capacity(listed.len());
    for some in listed.chunks(GROUPS_MAX) {
        let mut groups: Vec<GroupFacts> = some.iter().map(|listing| new(listing, before)).collect();
        Box::pin(offsets(admin, &mut groups, topics)).await?;
        Box::pin(members(admin, &mut groups)).await?;
        all.extend(groups.into_iter().map(Arc::new));
    }
    Ok(all)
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
        kind: GroupKind::of(&listing.kind),
        protocol: listing.protocol.clone(),
        members: (state == "empty").then_some(0),
        state,
        idle_members: 0,
        is_unknown: false,
        positions: known.map(|known| known.positions.clone()).unwrap_or_default(),
    }
}

async fn offsets(admin: &Admin, groups: &mut [GroupFacts], topics: &[TopicFacts]) -> Result<(), RequestError> {
    let position = |place: &TopicPartition, next: i64| {
        let topic = topics[find(topics, &place.topic)?].name.clone();
        Some(Position { topic, partition: place.partition, next: next.max(0), ..Position::default() })
    };
    let (shares, others): (Vec<_>, Vec<_>) = groups.iter_mut().partition(|group| group.kind == GroupKind::Share);
    let asked: Vec<Offsets> = others.iter().map(|group| Offsets::of(&*group.name)).collect();
    for (group, offsets) in others.into_iter().zip(admin.describe(asked).await?) {
        group.is_unknown = offsets.is_err();
        if let Ok(offsets) = offsets {
            group.positions =
                offsets.iter().filter_map(|(place, committed)| position(place, committed.offset)).collect();
            group.positions.shrink_to_fit();
        }
    }
    for group in shares {
        let offsets = admin.describe(ShareOffsets::of(&*group.name)).await;
        group.is_unknown = offsets.is_err();
        if let Ok(offsets) = offsets {
            let starts =
                offsets.iter().filter_map(|(place, it)| Some(Position { lag: it.lag, ..position(place, it.start?)? }));
            group.positions = starts.collect();
        }
    }
    Ok(())
}

async fn members(admin: &Admin, groups: &mut [GroupFacts]) -> Result<(), RequestError> {
    let mut consumers = Vec::new();
    for group in groups.iter_mut().filter(|group| group.members.is_none()) {
        match group.kind {
            GroupKind::Classic | GroupKind::Consumer => consumers.push(group),
            GroupKind::Share => {
                group.members = admin.describe(ShareGroup::named(&*group.name)).await.ok().map(|it| it.members.len());
            }
            GroupKind::Streams => {
                group.members = admin.describe(StreamsGroup::named(&*group.name)).await.ok().map(|it| it.members.len());
            }
        }
    }
    let asked: Vec<Group> = consumers.iter().map(|group| Group::named(&*group.name)).collect();
    for (group, described) in consumers.into_iter().zip(admin.describe(asked).await?) {
        if let Ok(described) = described {
            (group.members, group.idle_members) = (Some(described.members.len()), idle(&described));
            mark_left(group, &described);
        }
    }
    Ok(())
}

fn mark_left(group: &mut GroupFacts, described: &GroupDescription) {
    let mut read: Vec<&str> =
        described.members.iter().flat_map(|member| &member.assigned).map(|it| &*it.topic).collect();
    read.dedup();
    for position in &mut group.positions {
        position.is_left = described.state == "Stable" && !read.is_empty() && !read.contains(&&*position.topic);
    }
}

/// Counts the members without a partition. Kafka Streams on the classic protocol keeps such members as standbys.
fn idle(group: &GroupDescription) -> usize {
    let is_settled = group.state == "Stable" && group.protocol == "consumer" && group.assignor != "stream";
    group.members.iter().filter(|member| is_settled && member.assigned.is_empty()).count()
}
