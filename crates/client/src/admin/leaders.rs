//! Requests about partitions, each sent to the broker that leads them, also while another broker takes over.

use super::topics::metadata_request;
use super::{Admin, ByPartition, item, missing, read};
use crate::cluster::{CheckGoal, CheckedLeader, RequestError, Route};
use crate::partition::TopicPartition;
use crate::pipeline::pipelined;
use ottla_host::{BoxFuture, CollectTree};
use ottla_messages::api::{Api, Request};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// A question about partitions. It must not matter if a leader is asked twice.
pub(super) trait Question {
    /// The request for the partitions of one leader.
    type Request: Request + Send + Sync;
    /// What the leader knows of a partition.
    type Found;

    /// Returns the broker that is asked who the leaders are.
    fn guide(&self) -> &Route {
        &Route::Any
    }

    /// Returns whether the first request goes to the leaders that the client knows, which saves a round trip.
    fn takes_known_leaders(&self) -> bool {
        false
    }

    /// Makes the request. The leader may take `timeout_ms` for it.
    fn request(&self, partitions: &[TopicPartition], timeout_ms: i32) -> Self::Request;

    /// Reads what the leader says of each partition.
    fn results(response: &ResponseTo<'_, Self::Request>) -> Vec<(TopicPartition, Result<Self::Found, RequestError>)>;
}

/// The response to a request.
pub(super) type ResponseTo<'a, R> = <<R as Request>::Api as Api>::Response<'a>;

/// The leaders that were checked with their other replicas.
pub(super) type CheckedLeaders = BTreeMap<TopicPartition, CheckedLeader>;

/// Asks the leader of each partition. If one is gone or leads no more, its successor is asked.
pub(super) async fn ask<Q: Question>(
    admin: &Admin,
    question: &Q,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<ByPartition<Q::Found>, RequestError> {
    Ok(ask_checked(admin, question, partitions, None).await?.0)
}

/// Like [`ask`]. With a goal, each leader is checked before it is asked, so that it has all that was committed before the call.
pub(super) async fn ask_checked<Q: Question>(
    admin: &Admin,
    question: &Q,
    partitions: &BTreeSet<TopicPartition>,
    goal: Option<CheckGoal>,
) -> Result<(ByPartition<Q::Found>, CheckedLeaders), RequestError> {
    let mut checked = CheckedLeaders::new();
    let cluster = admin.cluster();
    let deadline = cluster.deadline();
    let mut results = ByPartition::new();
    let mut left = partitions.clone();
    let mut failures = 0;
    while !left.is_empty() {
        let mut by_leader: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
        let may_guess = failures == 0 && goal.is_none() && question.takes_known_leaders();
        let named = match if may_guess { known_leaders(admin, &left).await } else { None } {
            Some(known) => known,
            None => leaders(admin, question.guide(), &left, goal, &mut checked).await?,
        };
        for (place, leader) in named {
            match leader {
                Ok(leader) => by_leader.entry(leader).or_default().push(place),
                Err(error) => drop(results.insert(place, Err(error))),
            }
        }
        let asked: BTreeSet<TopicPartition> = by_leader.values().flatten().cloned().collect_tree();
        let mut requests = Vec::new();
        for (leader, places) in &by_leader {
            requests.push((Route::Broker(*leader), question.request(places, admin.timeout_ms())));
        }
        let replies = pipelined(requests.iter().map(|(route, request)| admin.once(None, route, request))).await;
        for (places, reply) in by_leader.into_values().zip(replies) {
            match reply {
                Ok(reply) => results.extend(Q::results(&read(&reply)?)),
                Err(error) => results.extend(places.into_iter().map(|place| (place, Err(error.clone())))),
            }
        }
        left.retain(|place| {
            let error = results.get(place).and_then(|result| result.as_ref().err());
            // A leader can learn of a new partition later than the broker that has named it.
            let is_unknown = error.and_then(RequestError::code) == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
            (is_unknown && asked.contains(place)) || has_moved(error, failures > 0)
        });
        failures += 1;
        let pause = cluster.pause_after(failures);
        if left.is_empty() || cluster.now() + pause >= deadline {
            break;
        }
        cluster.refresh();
        cluster.sleep(pause).await;
    }
    for place in partitions {
        if !results.contains_key(place) {
            results.insert(place.clone(), Err(missing(format_args!("partition {place}"))));
        }
    }
    Ok((results, checked))
}

/// Whether another broker may lead in a moment. A partition that has no leader at first is not waited for.
fn has_moved(error: Option<&RequestError>, had_leader: bool) -> bool {
    let Some(error) = error else { return false };
    match error.code() {
        Some(ErrorCode::LEADER_NOT_AVAILABLE) => had_leader,
        Some(code) => [
            ErrorCode::NOT_LEADER_OR_FOLLOWER,
            ErrorCode::FENCED_LEADER_EPOCH,
            ErrorCode::OFFSET_NOT_AVAILABLE,
            ErrorCode::BROKER_NOT_AVAILABLE,
            // The leader is still loading the metadata of its remote segments.
            ErrorCode::REPLICA_NOT_AVAILABLE,
        ]
        .contains(&code),
        None => error.may_pass(),
    }
}

/// Returns None unless the client's own metadata has a leader for each partition.
async fn known_leaders(admin: &Admin, partitions: &BTreeSet<TopicPartition>) -> Option<ByPartition<BrokerId>> {
    let mut names = Vec::from_iter(partitions.iter().map(|place| place.topic.as_str()));
    names.dedup();
    let mut image = admin.cluster().metadata();
    if names.iter().any(|name| image.topic(name).is_none()) {
        image = admin.cluster().look_up(&names).await;
    }
    let mut known = ByPartition::new();
    for place in partitions {
        known.insert(place.clone(), Ok(image.leader(&place.topic, place.partition)?.0));
    }
    Some(known)
}

/// Returns the leader of each partition, or why there is none.
fn leaders<'a>(
    admin: &'a Admin,
    guide: &'a Route,
    partitions: &'a BTreeSet<TopicPartition>,
    goal: Option<CheckGoal>,
    checked: &'a mut CheckedLeaders,
) -> BoxFuture<'a, Result<ByPartition<BrokerId>, RequestError>> {
    Box::pin(async move {
        let names: BTreeSet<&str> = partitions.iter().map(|place| place.topic.as_str()).collect_tree();
        let names: Vec<&str> = names.into_iter().collect();
        let reply = admin.ask(guide, &metadata_request(Some(&names))).await?;
        if let Some(goal) = goal {
            checked.extend(admin.cluster().check_named_leaders(&reply, partitions, goal).await);
        }
        let response = read(&reply)?;
        let mut by_name = BTreeMap::new();
        for topic in &response.topics {
            by_name.insert(topic.name.as_deref().unwrap_or_default(), topic);
        }
        let leader = |place: &TopicPartition| {
            let subject = || format!("partition {place}");
            let topic = by_name.get(place.topic.as_str()).ok_or_else(|| missing(subject()))?;
            item(format_args!("partition {place}"), topic.error_code, None)?;
            // Partitions mostly come in their order.
            let in_order = usize::try_from(place.partition).ok().and_then(|index| topic.partitions.get(index));
            let mut candidates = in_order.into_iter().chain(&topic.partitions);
            let partition = candidates.find(|partition| partition.partition_index == place.partition);
            let refused = |code: ErrorCode| RequestError::Refused { subject: subject(), code, message: None };
            let partition = partition.ok_or_else(|| refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
            let leader = Some(BrokerId(partition.leader_id)).filter(|id| id.0 >= 0);
            checked
                .get(place)
                .map_or(leader, |checked| checked.id)
                .ok_or_else(|| refused(ErrorCode::LEADER_NOT_AVAILABLE))
        };
        Ok(partitions.iter().map(|place| (place.clone(), leader(place))).collect_tree())
    })
}
