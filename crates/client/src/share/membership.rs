//! The tasks that keep the member in its group, and that give each assigned partition to the session of its leader.

use super::exchange::Exchange;
use super::member::{Member, Step};
use super::session::Place;
use super::shared::Shared;
use crate::cluster::{Metadata, RequestError, Route, Verdict, within};
use crate::consume::ConsumeError;
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use ottla_messages::share_group_heartbeat::{Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Errors after which the member joins again.
const FENCED: [ErrorCode; 2] = [ErrorCode::UNKNOWN_MEMBER_ID, ErrorCode::FENCED_MEMBER_EPOCH];

/// The epoch, the interval and the assignment in a response.
type Beaten = (i32, Duration, Option<BTreeSet<Place>>);

/// Sends heartbeats until the consumer closes or the group refuses the member.
pub(super) fn keep(shared: Arc<Shared>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut member = Member::default();
        loop {
            let now = shared.cluster.now();
            let (is_wanted, is_closing) = standing(&shared, now);
            match member.step(now, is_wanted) {
                Step::Wait(_) if is_closing => break,
                Step::Wait(until) => drop(within(shared.cluster.host(), until, shared.member_bell.notified()).await),
                // If this fails, the member's session ends by itself.
                Step::Leave(epoch) => drop(beat(&shared, epoch, None).await),
                Step::Beat(epoch) => match beat(&shared, epoch, Some(&shared.options.topics)).await {
                    Ok((epoch, interval, assigned)) => member.answered(shared.cluster.now(), epoch, interval, assigned),
                    Err(error) if epoch != 0 && error.code().is_some_and(|code| FENCED.contains(&code)) => {
                        member.fenced()
                    }
                    Err(error) if error.may_pass() => {
                        tracing::warn!(%error, "no heartbeat has reached the share group")
                    }
                    Err(error) => {
                        shared.state.lock().failure = Some(ConsumeError::Group(error.into()));
                        shared.begin_closing();
                    }
                },
            }
            assign(&shared, member.assigned());
        }
        shared.state.lock().has_left = true;
        shared.news.notify_waiters();
    })
}

/// Returns whether the application wants to be a member, and whether the consumer closes. An application without progress for
/// `max.poll.interval.ms` leaves, because it may be the only member that reads a partition.
fn standing(shared: &Shared, now: Monotonic) -> (bool, bool) {
    let mut state = shared.state.lock();
    let is_away = !state.is_waiting && now >= state.demand.progress_at + shared.options.poll_interval;
    if is_away && !state.is_away {
        let group = &shared.options.group;
        tracing::warn!(
            group,
            "no record was finished within max.poll.interval.ms: the member leaves until its next call"
        );
    }
    state.is_away = is_away;
    (!is_away && !state.demand.is_closing, state.demand.is_closing)
}

fn assign(shared: &Shared, assigned: &BTreeSet<Place>) {
    let mut state = shared.state.lock();
    if state.assigned != *assigned {
        state.assigned.clone_from(assigned);
        shared.routing_bell.notify_one();
    }
}

async fn beat(shared: &Shared, epoch: i32, topics: Option<&[String]>) -> Result<Beaten, RequestError> {
    let options = &shared.options;
    let request = ShareGroupHeartbeatRequest {
        group_id: options.group.as_str().into(),
        member_id: options.member.as_str().into(),
        member_epoch: epoch,
        rack_id: options.rack.as_deref().map(Into::into),
        subscribed_topic_names: topics.map(|topics| topics.iter().map(|topic| topic.as_str().into()).collect()),
    };
    let judge = |response: ShareGroupHeartbeatResponse<'_>, _| {
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        let beaten = || (response.member_epoch, interval, response.assignment.as_ref().map(places));
        Verdict::of(response.error_code, response.error_message.as_deref(), beaten)
    };
    let cluster = &shared.cluster;
    cluster.ask(&Route::Group(options.group.clone()), &request, cluster.answer_until(cluster.deadline()), judge).await
}

fn places(assignment: &Assignment) -> BTreeSet<Place> {
    let topics = assignment.topic_partitions.iter();
    topics.flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_id, *partition))).collect_tree()
}

/// Follows the assignment and the leaders until the consumer closes.
pub(super) async fn route(shared: Arc<Shared>) {
    let cluster = &shared.cluster;
    let _watch = cluster.watch_topics(shared.options.topics.iter().map(String::as_str), shared.options.creates_topics);
    loop {
        let metadata = cluster.metadata();
        if let Some(error) = unreadable_topic(&shared, &metadata) {
            shared.state.lock().failure.get_or_insert(error);
            return shared.begin_closing();
        }
        match distribute(&shared, &metadata) {
            None => return,
            Some(0) => {}
            Some(_) => cluster.refresh(),
        }
        tokio::select! {
            biased;
            () = shared.routing_bell.notified() => {}
            _ = cluster.newer_than(metadata.version) => {}
        }
    }
}

/// Returns the error of a topic that no wait mends, such as an invalid name. The group would only assign nothing.
fn unreadable_topic(shared: &Shared, metadata: &Metadata) -> Option<ConsumeError> {
    shared.options.topics.iter().find_map(|topic| {
        let code = *metadata.errors.get(topic.as_str()).filter(|code| !code.retriable())?;
        Some(ConsumeError::Topic { topic: topic.clone(), code })
    })
}

/// Tells each session its partitions, and starts missing ones. Returns how many partitions have no known leader; None if the
/// consumer closes.
fn distribute(shared: &Arc<Shared>, metadata: &Metadata) -> Option<usize> {
    let mut state = shared.state.lock();
    if state.demand.is_closing {
        return None;
    }
    let (mut led, mut leaderless) = (BTreeMap::<BrokerId, BTreeSet<Place>>::new(), 0);
    for place in &state.assigned {
        match metadata.topic_of(place.0).and_then(|topic| metadata.leader(&topic.name, place.1)) {
            Some((leader, _)) => drop(led.entry(leader).or_default().insert(*place)),
            None => leaderless += 1,
        }
    }
    let new: Vec<BrokerId> = led.keys().filter(|broker| !state.sessions.contains_key(broker)).copied().collect();
    state.exchanges += new.len();
    let new: Vec<_> =
        new.into_iter().map(|broker| (broker, state.sessions.entry(broker).or_default().1.clone())).collect();
    for (broker, (session, _)) in &mut state.sessions {
        session.wanted = led.remove(broker).unwrap_or_default();
    }
    state.ring_sessions();
    drop(state);
    for (broker, bell) in new {
        let exchange = Exchange::new(shared.clone(), broker).run(bell);
        drop(shared.cluster.host().tasks.spawn("share session", exchange));
    }
    Some(leaderless)
}
