//! Throttles of moves: setting them and taking them back.

use super::Ended;
use super::plan::{Assignment, list};
use crate::output;
use ottla_balance::{FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS, Ways};
use ottla_client::admin::{Brokers, Configs};
use ottla_client::{Admin, RequestError, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;

const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Limits the bytes per second between brokers.
pub(super) fn limit_brokers(admin: &Admin, ways: &Ways, rate: i64) -> Result<(), RequestError> {
    let limited = ways.replicas("").into_iter().map(|(topic, [leaders, followers])| {
        Configs::topic(topic).set(LEADER_REPLICAS, leaders).set(FOLLOWER_REPLICAS, followers)
    });
    change_topics(admin, limited)?;
    change_brokers(admin, &ways.brokers(), |broker| broker.set(LEADER_RATE, rate).set(FOLLOWER_RATE, rate))?;
    output::line(format_args!("The inter-broker throttle limit was set to {rate} B/s"));
    Ok(())
}

/// Limits the bytes per second between the log directories of each broker.
pub(super) fn limit_directories(admin: &Admin, brokers: &BTreeSet<i32>, rate: i64) -> Result<(), RequestError> {
    change_brokers(admin, brokers, |broker| broker.set(DIRECTORY_RATE, rate))?;
    output::line(format_args!("The replica-alter-dir throttle limit was set to {rate} B/s"));
    Ok(())
}

/// Removes every throttle of these partitions and of all brokers: nobody knows which had sent.
pub(super) fn clear(admin: &Admin, partitions: &Assignment) -> Result<(), Ended> {
    let mut brokers: BTreeSet<i32> = admin.list(Brokers::all()).wait()?.iter().map(|node| node.id.0).collect_tree();
    brokers.extend(partitions.values().flatten());
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    output::line(format_args!("Clearing broker-level throttles on broker{} {}", plural(brokers.len()), list(&brokers)));
    change_brokers(admin, &brokers, |broker| broker.unset(LEADER_RATE).unset(FOLLOWER_RATE).unset(DIRECTORY_RATE))?;
    let topics: BTreeSet<&str> = partitions.keys().map(|place| place.topic.as_str()).collect_tree();
    let names = topics.iter().copied().collect::<Vec<_>>().join(",");
    output::line(format_args!("Clearing topic-level throttles on topic{} {names}", plural(topics.len())));
    let cleared = topics.into_iter().map(|topic| Configs::topic(topic).unset(LEADER_REPLICAS).unset(FOLLOWER_REPLICAS));
    Ok(change_topics(admin, cleared)?)
}

fn change_topics(admin: &Admin, changes: impl Iterator<Item = Configs>) -> Result<(), RequestError> {
    pipelined(changes.map(|configs| admin.alter(configs))).wait().into_iter().collect()
}

fn change_brokers(
    admin: &Admin,
    brokers: &BTreeSet<i32>,
    change: impl Fn(Configs) -> Configs,
) -> Result<(), RequestError> {
    let running = admin.list(Brokers::all()).wait()?;
    for broker in brokers {
        if running.iter().any(|node| node.id.0 == *broker) {
            admin.alter(change(Configs::broker(BrokerId(*broker)))).wait()?;
        } else {
            output::note(format_args!("Broker {broker} is not running, so its throttle stays as it is."));
        }
    }
    Ok(())
}
