//! Streams groups.

use ottla_host::setting::Fault;

use super::Given;
use super::groups::{millis, ranged};
use crate::settings::config::groups::StreamsGroupsConfig;

pub(super) fn streams_groups(read: &Given<'_>) -> Result<StreamsGroupsConfig, Fault> {
    let (session, session_range) = ranged(
        read,
        "group.streams.session.timeout.ms",
        ("group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"),
    )?;
    let (heartbeat, heartbeat_range) = ranged(
        read,
        "group.streams.heartbeat.interval.ms",
        ("group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"),
    )?;
    let (assignment_interval, assignment_interval_range) = ranged(
        read,
        "group.streams.assignment.interval.ms",
        ("group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms"),
    )?;
    check(read)?;
    Ok(StreamsGroupsConfig {
        session,
        session_range,
        heartbeat,
        heartbeat_range,
        size_max: read.size("group.streams.max.size"),
        initial_delay: millis(read, "group.streams.initial.rebalance.delay.ms"),
        assignment_interval,
        assignment_interval_range,
        task_offset_interval: millis(read, "group.streams.task.offset.interval.ms"),
        task_offset_interval_min: millis(read, "group.streams.min.task.offset.interval.ms"),
        standbys: read.size("group.streams.num.standby.replicas"),
        standbys_max: read.size("group.streams.max.standby.replicas"),
        warmups: read.size("group.streams.num.warmup.replicas"),
        warmups_max: read.size("group.streams.max.warmup.replicas"),
        acceptable_lag: read.number("group.streams.acceptable.recovery.lag"),
        tags: read.list("group.streams.rack.aware.assignment.tags"),
    })
}

fn check(read: &Given<'_>) -> Result<(), Fault> {
    let (heartbeat, session) = ("group.streams.heartbeat.interval.ms", "group.streams.session.timeout.ms");
    if read.number(heartbeat) >= read.number(session) {
        return Err(Fault(format!("{heartbeat} must be less than {session}")));
    }
    let ordered = [
        ("group.streams.num.standby.replicas", "group.streams.max.standby.replicas"),
        ("group.streams.num.warmup.replicas", "group.streams.max.warmup.replicas"),
        ("group.streams.min.task.offset.interval.ms", "group.streams.task.offset.interval.ms"),
    ];
    if let Some((low, high)) = ordered.into_iter().find(|(low, high)| read.number(low) > read.number(high)) {
        return Err(Fault(format!("{low} must be less than or equal to {high}")));
    }
    Ok(())
}
