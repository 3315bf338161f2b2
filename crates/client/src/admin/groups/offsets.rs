//! Offsets that groups have committed: read, set from outside, and forgotten.

use super::several::{self, ByGroup, Question};
use crate::admin::boxed;
use crate::admin::topics::Topic;
use crate::admin::topics::log_offsets::{At, LogOffsets};
use crate::admin::{Admin, Alter, ByPartition, Delete, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::group::{Committed, OffsetFetch};
use crate::partition::{TopicPartition, by_topic};
use crate::pipeline::pipelined;
use ottla_host::CollectTree;
use ottla_messages::offset_commit::{
    self, OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use ottla_messages::offset_fetch::{
    self, OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchResponseGroup, OffsetFetchResponsePartitions,
};
use ottla_wire::ApiVersion;
use ottla_wire::ids::LeaderEpoch;
use std::collections::{BTreeMap, BTreeSet};

/// OffsetCommit's generation of a client that is not in the group.
const OUTSIDE: i32 = -1;
/// OffsetFetch's answer for a partition without an offset.
const NONE: i64 = -1;
/// Later versions of OffsetFetch name topics by id only.
pub(super) const WITH_NAMES: ApiVersion = ApiVersion(offset_fetch::TOPIC_IDS.since - 1);

/// The offsets of a group.
#[derive(Clone, Debug)]
pub struct Offsets {
    pub(super) group: String,
    pub(super) topics: Vec<(String, At)>,
    pub(super) partitions: Vec<(TopicPartition, At)>,
}

impl Offsets {
    /// The offsets of this group.
    pub fn of(group: impl Into<String>) -> Offsets {
        Offsets { group: group.into(), topics: Vec::new(), partitions: Vec::new() }
    }

    /// Sets the offsets of all partitions of a topic. If no record is at or after a time, the group begins behind the last.
    #[must_use]
    pub fn topic(mut self, name: impl Into<String>, at: At) -> Offsets {
        self.topics.push((name.into(), at));
        self
    }

    /// Sets the offset of a partition.
    #[must_use]
    pub fn partition(mut self, place: TopicPartition, at: At) -> Offsets {
        self.partitions.push((place, at));
        self
    }

    /// Mentions partitions without an offset, to delete what the group has committed for them.
    #[must_use]
    pub fn partitions(self, places: impl IntoIterator<Item = TopicPartition>) -> Offsets {
        places.into_iter().fold(self, |offsets, place| offsets.partition(place, At::Latest))
    }

    /// Returns every partition that is mentioned with its place. A partition goes before its topic.
    pub(super) async fn mentioned(&self, admin: &Admin) -> Result<BTreeMap<TopicPartition, At>, RequestError> {
        let mut places = BTreeMap::new();
        let described = pipelined(self.topics.iter().map(|(topic, _)| admin.describe(Topic::named(topic)))).await;
        for ((topic, at), description) in self.topics.iter().zip(described) {
            let partitions = description?.partitions.into_iter();
            places.extend(partitions.map(|found| (TopicPartition::new(topic, found.partition), *at)));
        }
        places.extend(self.partitions.iter().cloned());
        Ok(places)
    }
}

impl Describe for Offsets {
    type Description = BTreeMap<TopicPartition, Committed>;

    /// Returns all offsets of the group, whatever is mentioned.
    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Self::Description, RequestError>> + Send {
        boxed(async move {
            let route = Route::Group(self.group.clone());
            let request = fetch_request(&[&self.group]);
            let reply = admin.ask_in(Some(WITH_NAMES), &route, &request).await?;
            let groups = request.groups(read(&reply)?, reply.version());
            let group = groups.iter().find(|found| found.group_id == self.group);
            fetched(group.ok_or_else(|| missing(format_args!("group {}", self.group)))?)
        })
    }
}

impl Describe for Vec<Offsets> {
    type Description = Vec<Result<BTreeMap<TopicPartition, Committed>, RequestError>>;

    /// Sends one request for hundreds of groups to each coordinator.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let groups: Vec<&str> = self.iter().map(|offsets| offsets.group.as_str()).collect();
        several::ask::<Offsets>(admin, &groups).await
    }
}

impl Question for Offsets {
    type Found = BTreeMap<TopicPartition, Committed>;

    async fn ask(admin: &Admin, route: &Route, groups: &[&str]) -> Result<ByGroup<Self::Found>, RequestError> {
        let request = fetch_request(groups);
        let reply = admin.once(Some(WITH_NAMES), route, &request).await?;
        let groups = request.groups(read(&reply)?, reply.version());
        Ok(groups.iter().map(|group| (group.group_id.to_string(), fetched(group))).collect())
    }
}

pub(super) fn fetch_request<'a>(groups: &[&'a str]) -> OffsetFetch<'a> {
    let asked = |&group: &&'a str| OffsetFetchRequestGroup {
        group_id: group.into(),
        topics: None,
        ..OffsetFetchRequestGroup::default()
    };
    OffsetFetch(OffsetFetchRequest { groups: groups.iter().map(asked).collect(), ..OffsetFetchRequest::default() })
}

fn fetched(group: &OffsetFetchResponseGroup<'_>) -> Result<BTreeMap<TopicPartition, Committed>, RequestError> {
    let name = &group.group_id;
    item(format_args!("group {name}"), group.error_code, None)?;
    let mut offsets = BTreeMap::new();
    for topic in &group.topics {
        for partition in &topic.partitions {
            let place = TopicPartition::new(topic.name.as_ref(), partition.partition_index);
            item(format_args!("offset of {place} in group {name}"), partition.error_code, None)?;
            offsets.extend(committed(partition).map(|committed| (place, committed)));
        }
    }
    Ok(offsets)
}

impl Alter for Offsets {
    type Altered = ();

    /// Fails with the first partition that is refused. A group takes no offsets from outside while it has members.
    fn alter(self, admin: &Admin) -> impl Future<Output = Result<(), RequestError>> + Send {
        boxed(async move {
            let offsets = resolve(admin, self.mentioned(admin).await?).await?;
            let partition = |(partition_index, committed_offset)| OffsetCommitRequestPartition {
                partition_index,
                committed_offset,
                committed_leader_epoch: LeaderEpoch::UNKNOWN.0,
                committed_metadata: Some("".into()),
            };
            let topics = by_topic(offsets.iter().map(|(place, offset)| (place, *offset)));
            let topics = topics.into_iter().map(|(name, partitions)| OffsetCommitRequestTopic {
                name: name.into(),
                partitions: partitions.into_iter().map(partition).collect(),
                ..OffsetCommitRequestTopic::default()
            });
            let request = OffsetCommitRequest {
                group_id: self.group.as_str().into(),
                generation_id_or_member_epoch: OUTSIDE,
                topics: topics.collect(),
                ..OffsetCommitRequest::default()
            };
            let at_most = Some(ApiVersion(offset_commit::TOPIC_IDS.since - 1));
            let reply = admin.ask_in(at_most, &Route::Group(self.group.clone()), &request).await?;
            for topic in &read(&reply)?.topics {
                for result in &topic.partitions {
                    let subject =
                        format!("offset of {}-{} in group {}", topic.name, result.partition_index, self.group);
                    item(subject, result.error_code, None)?;
                }
            }
            Ok(())
        })
    }
}

impl Delete for Offsets {
    type Deleted = ByPartition<()>;

    /// Forgets the offsets of the partitions that are mentioned.
    fn delete(self, admin: &Admin) -> impl Future<Output = Result<ByPartition<()>, RequestError>> + Send {
        boxed(async move {
            let places: BTreeSet<TopicPartition> = self.mentioned(admin).await?.into_keys().collect_tree();
            let partition = |(partition_index, ())| OffsetDeleteRequestPartition { partition_index };
            let topics = by_topic(places.iter().map(|place| (place, ())));
            let topics = topics.into_iter().map(|(name, partitions)| OffsetDeleteRequestTopic {
                name: name.into(),
                partitions: partitions.into_iter().map(partition).collect(),
            });
            let request = OffsetDeleteRequest { group_id: self.group.as_str().into(), topics: topics.collect() };
            let reply = admin.ask(&Route::Group(self.group.clone()), &request).await?;
            let response = read(&reply)?;
            item(format_args!("group {}", self.group), response.error_code, None)?;
            let mut results = ByPartition::new();
            for topic in &response.topics {
                for result in &topic.partitions {
                    let place = TopicPartition::new(topic.name.as_ref(), result.partition_index);
                    let answer =
                        item(format_args!("offset of {place} in group {}", self.group), result.error_code, None);
                    results.insert(place, answer);
                }
            }
            Ok(results)
        })
    }
}

/// Finds the offset at each place.
pub(super) async fn resolve(
    admin: &Admin,
    places: BTreeMap<TopicPartition, At>,
) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let mut offsets = BTreeMap::new();
    let mut left = Vec::new();
    for (place, at) in places {
        match at {
            At::Offset(offset) => drop(offsets.insert(place, offset)),
            at => left.push((place, at)),
        }
    }
    // Partitions with the same place are asked for at once.
    while let Some((_, at)) = left.first().cloned() {
        let (same, others): (Vec<_>, Vec<_>) = left.into_iter().partition(|(_, other)| *other == at);
        left = others;
        for (place, position) in admin.describe(LogOffsets::of(same.into_iter().map(|(place, _)| place), at)).await? {
            match position? {
                Some(position) => drop(offsets.insert(place, position.offset)),
                // Every partition has an end.
                None if at == At::Latest => return Err(missing(format_args!("end of partition {place}"))),
                None => left.push((place, At::Latest)),
            }
        }
    }
    Ok(offsets)
}

fn committed(partition: &OffsetFetchResponsePartitions<'_>) -> Option<Committed> {
    if partition.committed_offset == NONE {
        return None;
    }
    Some(Committed {
        offset: partition.committed_offset,
        leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
        metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
    })
}
