//! Sets and lifts the throttles of moves, beside those that the operator has set.
//!
//! Our numbers begin with two zeros: the rate `0052428800`, the replica `7:003`. Brokers read them as usual and show them as
//! written. So each throttle carries its owner, and any later command finds ours after a kill -9.

use super::observe::{TOPICS_AT_ONCE, items, settings};
use super::ways::{Assignment, FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS, Moving, Ways};
use crate::cluster::{Cluster, Edit, Owner};
use crate::facts::{Facts, Partition};
use crate::plan::Move;
use ottla_client::RequestError;
use ottla_client::admin::{Setting, SettingSource};
use ottla_wire::ids::BrokerId;

const MARK: &str = "00";
const RATES: [&str; 2] = [LEADER_RATE, FOLLOWER_RATE];
const LISTS: [&str; 2] = [LEADER_REPLICAS, FOLLOWER_REPLICAS];

/// Our throttles in a cluster.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Marks {
    /// Topics with our entries for leaders and for followers.
    topics: Vec<(String, [Vec<String>; 2])>,
    /// Topics whose replicas the operator throttles all. Only our rates on the new brokers mark our moves there.
    starred: Vec<String>,
    brokers: Vec<BrokerId>,
}

/// Throttles the moves. Returns the brokers on which a rate of the operator holds in place of `rate`.
pub(super) fn limit(cluster: &dyn Cluster, group: &[Move], rate: u64) -> Result<Vec<BrokerId>, RequestError> {
    let ways = ways(group);
    let mut kept = Vec::new();
    for id in ways.brokers().into_iter().map(BrokerId) {
        let settings = settings(cluster, Owner::Broker(id))?;
        let mut edits = Vec::new();
        for (name, live) in RATES.into_iter().zip(live_traffic(group, id)) {
            let rate = rate.saturating_add(live).min(i64::MAX.unsigned_abs());
            let for_all = given(&settings, name, SettingSource::AllBrokers).and_then(|text| text.parse::<u64>().ok());
            if !has_own_rate(&settings, name) && for_all.is_none_or(|for_all| for_all > rate) {
                edits.push(Edit::Set(name, format!("{MARK}{rate}")));
            }
        }
        kept.extend((edits.len() < RATES.len()).then_some(id));
        edit(cluster, &Owner::Broker(id), &edits)?;
    }
    for (topic, entries) in ways.replicas(MARK) {
        let owner = Owner::Topic(topic.to_owned());
        let settings = settings(cluster, owner.clone())?;
        let add = |(name, entries)| match items(&settings, name).as_slice() {
            ["*"] => None,
            ["none"] => Some(Edit::Set(name, entries)),
            _ => Some(Edit::Append(name, entries)),
        };
        edit(cluster, &owner, &LISTS.into_iter().zip(entries).filter_map(add).collect::<Vec<_>>())?;
    }
    Ok(kept)
}

/// Removes our entries for these moves. The rates stay for the next group.
pub(super) fn release(cluster: &dyn Cluster, group: &[Move]) -> Result<(), RequestError> {
    for (topic, [leaders, followers]) in ways(group).replicas(MARK) {
        subtract(cluster, topic, [leaders.split(',').collect(), followers.split(',').collect()])?;
    }
    Ok(())
}

impl Marks {
    pub(super) fn find(cluster: &dyn Cluster, facts: &Facts) -> Result<Marks, RequestError> {
        let mut marks = Marks::default();
        let mut names: Vec<&str> = facts.partitions.iter().map(|partition| partition.place.topic.as_str()).collect();
        names.dedup();
        for names in names.chunks(TOPICS_AT_ONCE) {
            let owners: Vec<Owner> = names.iter().map(|name| Owner::Topic((*name).to_owned())).collect();
            for (name, settings) in names.iter().zip(cluster.settings(&owners)?) {
                if LISTS.into_iter().all(|list| items(&settings, list) == ["*"]) {
                    marks.starred.push((*name).to_owned());
                }
                let ours = |list| items(&settings, list).into_iter().filter(|it| partition_of(it).is_some());
                let lists: [Vec<String>; 2] = LISTS.map(|list| ours(list).map(str::to_owned).collect());
                if lists.iter().any(|list| !list.is_empty()) {
                    marks.topics.push(((*name).to_owned(), lists));
                }
            }
        }
        for id in facts.serving() {
            let settings = settings(cluster, Owner::Broker(id))?;
            let is_ours = |name| given(&settings, name, SettingSource::Broker).is_some_and(|it| it.starts_with(MARK));
            marks.brokers.extend(RATES.into_iter().any(is_ours).then_some(id));
        }
        Ok(marks)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.topics.is_empty() && self.brokers.is_empty()
    }

    /// Whether a balance or a drain has begun the reassignment of this partition.
    pub(super) fn owns(&self, partition: &Partition) -> bool {
        let Some(moving) = &partition.moving else { return false };
        if self.starred.contains(&partition.place.topic) {
            return !moving.adding.is_empty() && moving.adding.iter().all(|id| self.brokers.contains(id));
        }
        let Some((_, [leaders, followers])) = self.topics.iter().find(|(name, _)| *name == partition.place.topic)
        else {
            return false;
        };
        let number = partition.place.partition;
        if followers.is_empty() {
            // The operator throttles all followers of the topic with `*`.
            return leaders.iter().any(|entry| partition_of(entry) == Some(number));
        }
        !moving.adding.is_empty() && moving.adding.iter().all(|id| followers.contains(&format!("{number}:{MARK}{id}")))
    }

    /// Lifts our throttles, except for those that a move under way still needs.
    pub(super) fn lift(&self, cluster: &dyn Cluster, facts: &Facts) -> Result<(), RequestError> {
        let running: Vec<&Partition> = facts.moving().filter(|partition| self.owns(partition)).collect();
        for (topic, lists) in &self.topics {
            let is_over = |entry: &&str| {
                !running.iter().any(|it| it.place.topic == *topic && partition_of(entry) == Some(it.place.partition))
            };
            subtract(cluster, topic, [0, 1].map(|at| lists[at].iter().map(String::as_str).filter(is_over).collect()))?;
        }
        for id in self.brokers.iter().filter(|_| running.is_empty()) {
            let settings = settings(cluster, Owner::Broker(*id))?;
            let ours = RATES.into_iter().filter(|name| !has_own_rate(&settings, name));
            edit(cluster, &Owner::Broker(*id), &ours.map(Edit::Unset).collect::<Vec<_>>())?;
        }
        Ok(())
    }
}

fn ways(group: &[Move]) -> Ways {
    let (mut from, mut to) = (Assignment::new(), Assignment::new());
    for one in group.iter().filter(|one| one.added().next().is_some()) {
        from.insert(one.place.clone(), one.from.iter().map(|id| id.0).collect());
        to.insert(one.place.clone(), one.to.iter().map(|id| id.0).collect());
    }
    Ways::new(&Moving::new(), &to, &from)
}

/// Returns the bytes a second of new records that a broker may have to send, and to receive, for the moves.
///
/// Brokers count them against the throttle, also those for replicas in sync. Without this allowance, the move of a busy
/// partition would never end.
fn live_traffic(group: &[Move], id: BrokerId) -> [u64; 2] {
    let [mut sent, mut received] = [0, 0];
    for one in group {
        let added = one.added().count();
        if added > 0 && one.from.contains(&id) {
            sent += one.traffic * (one.from.len() - 1 + added) as u64;
        } else if one.added().any(|other| other == id) {
            received += one.traffic;
        }
    }
    [sent, received]
}

/// Removes entries from the lists of a topic, and a list that has no others.
fn subtract(cluster: &dyn Cluster, topic: &str, entries: [Vec<&str>; 2]) -> Result<(), RequestError> {
    let owner = Owner::Topic(topic.to_owned());
    let settings = settings(cluster, owner.clone())?;
    let remove = |(name, entries): (&'static str, Vec<&str>)| match items(&settings, name).as_slice() {
        _ if entries.is_empty() => None,
        ["*"] => None,
        listed if listed.iter().all(|entry| entries.contains(entry)) => Some(Edit::Unset(name)),
        _ => Some(Edit::Subtract(name, entries.join(","))),
    };
    edit(cluster, &owner, &LISTS.into_iter().zip(entries).filter_map(remove).collect::<Vec<_>>())
}

fn edit(cluster: &dyn Cluster, owner: &Owner, edits: &[Edit]) -> Result<(), RequestError> {
    if edits.is_empty() { Ok(()) } else { cluster.edit(owner, edits) }
}

/// Returns the partition that an entry of ours names; None for an entry of the operator.
fn partition_of(entry: &str) -> Option<i32> {
    let (partition, broker) = entry.split_once(':')?;
    partition.parse().ok().filter(|_| broker.len() > MARK.len() && broker.starts_with(MARK))
}

/// Whether the operator has given this broker a rate.
fn has_own_rate(settings: &[Setting], name: &str) -> bool {
    given(settings, name, SettingSource::Broker).is_some_and(|text| !text.starts_with(MARK))
}

/// Returns the text of a setting in one place, as it was written.
fn given<'a>(settings: &'a [Setting], name: &str, source: SettingSource) -> Option<&'a str> {
    let synonyms = &settings.iter().find(|setting| setting.name == name)?.synonyms;
    synonyms.iter().find(|(_, _, from)| *from == source)?.1.as_deref()
}
