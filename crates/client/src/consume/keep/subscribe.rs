//! The task that follows a subscription: topics come and go, and get more partitions.

use crate::cluster::{Metadata, Watch};
use crate::consume::error::ConsumeError;
use crate::consume::shared::Shared;
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The topics to read.
#[derive(Clone, Default)]
pub(in crate::consume) enum Subscription {
    /// None: partitions are assigned by hand.
    #[default]
    Nothing,
    /// These.
    Topics(BTreeSet<String>),
    /// All whose name this function accepts.
    Pattern(Arc<dyn Fn(&str) -> bool + Send + Sync>),
}

impl Subscription {
    fn watch(&self, shared: &Shared) -> Option<Watch> {
        match self {
            Subscription::Nothing => None,
            Subscription::Topics(names) => {
                let names = names.iter().map(String::as_str);
                Some(shared.cluster.watch_topics(names, shared.options.creates_topics))
            }
            Subscription::Pattern(_) => Some(shared.cluster.watch_all()),
        }
    }

    /// Returns the topics with the number of their partitions, or None if metadata does not know yet.
    fn find(&self, metadata: &Metadata, excludes_internal: bool) -> Option<BTreeMap<String, usize>> {
        match self {
            Subscription::Nothing => None,
            Subscription::Topics(names) => {
                let count = |name: &String| match metadata.topic(name) {
                    Some(topic) => Some((name.clone(), topic.partitions.len())),
                    // A topic that was just created has no leader for a moment.
                    None => match metadata.errors.get(name.as_str())? {
                        &ErrorCode::LEADER_NOT_AVAILABLE => None,
                        _ => Some((name.clone(), 0)),
                    },
                };
                names.iter().map(count).collect()
            }
            Subscription::Pattern(accepts) => {
                let topics = metadata.topics.values().filter(|topic| !(topic.is_internal && excludes_internal));
                let matching = topics.filter(|topic| accepts(&topic.name));
                Some(matching.map(|topic| (topic.name.to_string(), topic.partitions.len())).collect_tree())
            }
        }
    }
}

/// Tells the group what to read, or reads all partitions if there is no group, whenever that changes.
pub(in crate::consume) fn follow(shared: Arc<Shared>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut followed = None;
        let mut told: Option<BTreeMap<String, usize>> = None;
        let mut reported = BTreeSet::new();
        let (mut version, mut misses) = (0, 0);
        loop {
            let (subscription, change) = shared.subscription.lock().clone();
            if followed.as_ref().is_none_or(|(known, _)| *known != change) {
                // An older image may lack topics that were not asked for.
                version = shared.cluster.metadata().version;
                followed = Some((change, subscription.watch(&shared)));
                let is_known = matches!(subscription, Subscription::Topics(_));
                if !is_known {
                    tokio::select! {
                        biased;
                        _ = shared.cluster.newer_than(version) => {}
                        () = shared.subscribed.notified() => continue,
                    }
                }
            }
            let metadata = shared.cluster.metadata();
            version = version.max(metadata.version);
            if let Some(found) = subscription.find(&metadata, shared.options.excludes_internal)
                && told.as_ref() != Some(&found)
            {
                announce(&shared, &found);
                told = Some(found);
            }
            let is_complete = report(&shared, &subscription, &metadata, &mut reported);
            misses = if is_complete { 0 } else { misses + 1 };
            let again = if is_complete { Duration::MAX } else { shared.cluster.pause_after(misses) };
            tokio::select! {
                biased;
                _ = shared.cluster.newer_than(version) => {}
                () = shared.subscribed.notified() => {}
                () = shared.cluster.host().tasks.sleep_until(later(shared.cluster.now(), again)) => shared.cluster.refresh(),
            }
        }
    })
}

fn later(now: Monotonic, pause: Duration) -> Monotonic {
    if pause == Duration::MAX { Monotonic(u64::MAX) } else { now + pause }
}

fn announce(shared: &Shared, found: &BTreeMap<String, usize>) {
    if let Some(desk) = &shared.desk {
        return desk.subscribe(found.keys().cloned().collect());
    }
    let of_topic = |(topic, count): (&String, &usize)| {
        let numbers = 0..i32::try_from(*count).unwrap_or(i32::MAX);
        let topic = topic.clone();
        numbers.map(move |number| TopicPartition::new(topic.as_str(), number))
    };
    let all: Partitions = found.iter().flat_map(of_topic).collect_tree();
    let known = shared.state.lock().positions.assigned();
    let gone: Partitions = known.difference(&all).cloned().collect_tree();
    shared.state.lock().positions.vanish(&gone);
    shared.remove(&gone);
    let news: Partitions = all.difference(&known).cloned().collect_tree();
    if !news.is_empty() {
        shared.assign_and_tell(news);
    }
}

/// Tells why a topic that is subscribed to cannot be read, once. Returns whether all topics are known.
fn report(shared: &Shared, subscription: &Subscription, metadata: &Metadata, reported: &mut BTreeSet<String>) -> bool {
    let Subscription::Topics(names) = subscription else { return true };
    reported.retain(|name| metadata.topic(name).is_none());
    for name in names.iter().filter(|name| metadata.topic(name).is_none()) {
        match metadata.errors.get(name.as_str()) {
            Some(code) if !code.retriable() && reported.insert(name.clone()) => {
                shared.fail(ConsumeError::Topic { topic: name.clone(), code: *code });
            }
            Some(&ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) if reported.insert(name.clone()) => {
                tracing::warn!(topic = name, "the topic does not exist: waiting until somebody creates it");
            }
            Some(_) | None => {}
        }
    }
    names.iter().all(|name| metadata.topic(name).is_some())
}
