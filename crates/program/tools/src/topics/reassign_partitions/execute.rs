//! Beginning and cancelling moves.

use super::plan::{Assignment, Directories, Plan, format};
use super::state::replicas;
use super::{Arguments, Ended, moves, throttle};
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output;
use ottla_balance::{Moving, Ways};
use ottla_client::admin::{Brokers, Reassignments, Replicas};
use ottla_client::{Admin, RequestError, TopicPartition, Wait};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Begins to move replicas, after it has printed where they are.
pub(super) fn run(admin: &Admin, plan: &Plan, arguments: &Arguments) -> Result<(), Ended> {
    let proposed = plan.assignment();
    let moving = admin.list(Reassignments::all()).wait()?;
    if !arguments.additional && !moving.is_empty() {
        return Err(Ended::Terse(
            "Cannot execute because there is an existing partition assignment.  Use --additional to override this and \
             create a new partition assignment in addition to the existing one. The --additional flag can also be \
             used to change the throttle by resubmitting the current reassignment."
                .to_owned(),
        ));
    }
    let present: BTreeSet<i32> = admin.list(Brokers::all()).wait()?.iter().map(|node| node.id.0).collect_tree();
    if let Some(unknown) = proposed.values().flatten().find(|broker| !present.contains(broker)) {
        return Err(Failure::new(format!("Unknown broker id {unknown}")).into());
    }
    let current = current(admin, &proposed)?;
    let directories = moves::current(admin, &current)?;
    output::line(format_args!(
        "Current partition replica assignment\n\n{}\n\nSave this to use as the --reassignment-json-file option during \
         rollback",
        format(&current, &directories)
    ));
    limit(admin, plan, arguments, &Ways::new(&moving, &proposed, &current))?;
    let replicas = proposed.iter().fold(Replicas::default(), |all, (place, replicas)| {
        all.and_of(place.clone(), replicas.iter().copied().map(BrokerId))
    });
    let replicas = if arguments.disallow_replication_factor_change { replicas.keep_count() } else { replicas };
    let errors = alter(admin, replicas)?;
    if !errors.is_empty() {
        return Err(Ended::Terse(format!("Error reassigning partition(s):\n{}", errors.join("\n"))));
    }
    let plural = if proposed.len() == 1 { "" } else { "s" };
    let started = names(proposed.keys());
    output::line(format_args!("Successfully started partition reassignment{plural} for {started}"));
    if plan.directories.is_empty() {
        return Ok(());
    }
    moves::begin(admin, &plan.directories, Duration::from_millis(arguments.timeout))
}

/// The replicas of the partitions that are to move; an error if one of the partitions does not exist.
fn current(admin: &Admin, proposed: &Assignment) -> Result<Assignment, Trouble> {
    let topics: BTreeSet<&str> = proposed.keys().map(|place| place.topic.as_str()).collect_tree();
    let mut current = replicas(admin, &topics)?;
    let unknown = |text: String| Trouble::refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, Some(&text));
    if let Some(topic) = topics.iter().find(|topic| !current.keys().any(|place| place.topic == **topic)) {
        return Err(unknown(format!("Topic {topic} not found.")));
    }
    current.retain(|place, _| proposed.contains_key(place));
    let missing: Vec<String> =
        proposed.keys().filter(|place| !current.contains_key(place)).map(ToString::to_string).collect();
    if missing.is_empty() {
        Ok(current)
    } else {
        Err(unknown(format!("Unable to find partition: {}", missing.join(", "))))
    }
}

fn limit(admin: &Admin, plan: &Plan, arguments: &Arguments, ways: &Ways) -> Result<(), Trouble> {
    let (between_brokers, between_directories) = (arguments.throttle, arguments.replica_alter_log_dirs_throttle);
    if between_brokers < 0 && between_directories < 0 {
        return Ok(());
    }
    output::line(
        "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is \
         removed.",
    );
    if between_brokers >= 0 {
        throttle::limit_brokers(admin, ways, between_brokers)?;
    }
    if between_directories >= 0 {
        let brokers = plan.directories.keys().map(|replica| replica.broker).collect_tree();
        throttle::limit_directories(admin, &brokers, between_directories)?;
    }
    Ok(())
}

/// Sends the new replicas; returns a line for each partition that was refused.
fn alter(admin: &Admin, replicas: Replicas) -> Result<Vec<String>, RequestError> {
    let results = admin.alter(replicas).wait()?.into_iter();
    let errors = results.filter_map(|(place, result)| Some((place, Trouble::from(result.err()?))));
    Ok(errors.map(|(place, trouble)| format!("{place}: {}", trouble.text())).collect())
}

fn names<'a>(partitions: impl Iterator<Item = &'a TopicPartition>) -> String {
    partitions.map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Cancels the moves of the plan that have begun, and leaves the replicas where they were.
pub(super) fn cancel(admin: &Admin, plan: &Plan, arguments: &Arguments) -> Result<(), Ended> {
    let planned = plan.assignment();
    let mut moving = Moving::new();
    if !planned.is_empty() {
        moving = admin.list(Reassignments::of(planned.keys().cloned())).wait()?;
    }
    moving.retain(|_, partition| !partition.adding.is_empty() || !partition.removing.is_empty());
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    if moving.is_empty() {
        output::line("None of the specified partition reassignments are active.");
    } else {
        let errors = alter(admin, moving.keys().cloned().fold(Replicas::default(), Replicas::stay))?;
        if !errors.is_empty() {
            let (plural, lines) = (plural(errors.len()), errors.join("\n"));
            return Err(Ended::Terse(format!("Error cancelling partition reassignment{plural} for:\n{lines}")));
        }
        let (plural, cancelled) = (plural(moving.len()), names(moving.keys()));
        output::line(format_args!("Successfully cancelled partition reassignment{plural} for: {cancelled}"));
    }
    let located = moves::locate(admin, plan.directories.keys())?.into_iter();
    let back = located.filter(|(_, location)| location.future.is_some());
    let back = back.filter_map(|(replica, location)| Some((replica, location.current?))).collect_tree::<Directories>();
    if back.is_empty() {
        // Kafka's tool ends this line nowhere, so that the next begins on it.
        output::text("None of the specified partition moves are active.");
    } else {
        moves::begin(admin, &back, Duration::from_millis(arguments.timeout))?;
    }
    if arguments.preserve_throttles { Ok(()) } else { throttle::clear(admin, &planned) }
}
