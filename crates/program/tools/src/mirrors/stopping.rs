//! Makes mirror topics writable, at a failover and at the end of a switch.

use super::target::{Changes, LOOK_AGAIN, Target, rules, selection};
use super::words;
use crate::failure::Failure;
use ottla_metadata::mirror::State;
use ottla_mirror::overview::{MirrorView, TopicView};
use ottla_mirror::settings::{Patterns, REGISTRY_URL, TOPICS_INCLUDE};
use ottla_mirror::status::{Aborted, PartitionState, listed};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How long partitions may take to stop. One without a leader or with too few replicas takes for ever.
const STOPPED_WITHIN: Duration = Duration::from_secs(60);
/// How long the last reports of stopped partitions are awaited.
const REPORTED_WITHIN: Duration = Duration::from_secs(7);
/// How long the schema registry may take to leave the mode IMPORT.
const RELEASED_WITHIN: Duration = Duration::from_secs(30);

/// What holds for the registry afterwards.
pub(super) const RELEASED: &str = "The schema registry takes new schemas again.";
/// What holds too, unless a planned switch has compared the registries.
pub(super) const SCHEMAS_MAY_BE_MISSING: &str =
    "The schemas that the source got after its registry was last read may be missing, and their ids stay unused here.";

/// Stops the topics of a view, and returns when they are writable.
pub(super) fn stop(target: &mut Target, view: &MirrorView, selected: &Patterns) -> Result<(), Failure> {
    let copies: Vec<&TopicView> = view.topics.iter().filter(|topic| topic.settings.state.is_copy()).collect();
    target.set_state(&copies, State::Stopping)?;
    let meant = BTreeSet::from_iter(view.topics.iter().map(|topic| &topic.name));
    let left = |now: &MirrorView| -> Vec<String> {
        let open = now.partitions().filter(|(place, it)| it.state != State::Stopped && meant.contains(&place.topic));
        open.map(|(place, _)| place.to_string()).collect()
    };
    let left = left(&target.view_until(&view.mirror.name, selected, STOPPED_WITHIN, &|now| left(now).is_empty())?);
    if left.is_empty() {
        return Ok(());
    }
    Err(Failure::new(format!(
        "these partitions are not writable yet: {}. They lack a leader or replicas in sync, and become writable by \
         themselves when they have them. `ottla explain` names the cause. All other partitions are writable.",
        listed(left)
    )))
}

/// Returns a line for each transaction that the stop of the selected topics has aborted.
pub(super) fn aborted(target: &mut Target, name: &str, selected: &Patterns) -> Result<Vec<String>, Failure> {
    let unreported = |view: &MirrorView| -> Vec<String> {
        let is_stopped = |state| state == PartitionState::Stopped;
        let silent = view.partitions().filter(|(_, it)| !it.last.as_ref().is_some_and(|last| is_stopped(last.state)));
        silent.map(|(place, _)| place.to_string()).collect()
    };
    let view = target.view_until(name, selected, REPORTED_WITHIN, &|view| unreported(view).is_empty())?;
    let mut lines = Vec::new();
    for (place, partition) in view.partitions() {
        for aborted in partition.last.iter().flat_map(|last| &last.aborted) {
            let Aborted { producer_id, first_offset } = aborted;
            lines.push(format!(
                "Aborted the open transaction of producer {producer_id} in {place}, from offset {first_offset}."
            ));
        }
    }
    let unreported = unreported(&view);
    if !unreported.is_empty() {
        lines.push(format!("It is unknown whether transactions were aborted in {}.", listed(unreported)));
    }
    Ok(lines)
}

/// Takes the selected patterns out of `topics.include`, and all of them if no other topic is copied. Otherwise a source
/// that comes back would go on to create topics and ACLs here.
pub(super) fn retire_patterns(target: &mut Target, name: &str, selected: &Patterns) -> Result<(), Failure> {
    let all = target.view(name, &selection(None)?)?;
    let goes_on = all.topics.iter().any(|topic| topic.settings.state.is_copy() && !selected.matches(&topic.name));
    let rules = rules(&all.mirror)?;
    let kept = rules.topics.include.texts().iter().filter(|text| goes_on && !selected.texts().contains(text));
    let kept = kept.map(String::as_str).collect::<Vec<_>>().join(",");
    target.request(name, [(TOPICS_INCLUDE.to_owned(), Some(kept).filter(|kept| !kept.is_empty()))].into()).map(drop)
}

/// Waits until the schema registry here takes new schemas, if the mirror has held it. Returns a sentence on that.
pub(super) fn release_registry(target: &mut Target, name: &str) -> Result<Option<String>, Failure> {
    if target.mirror(name)?.get(REGISTRY_URL).is_none() || !target.snapshot()?.holds_registry(name) {
        return Ok(None);
    }
    let all = target.view(name, &selection(None)?)?;
    let copies: Vec<&TopicView> = all.topics.iter().filter(|topic| topic.settings.state.is_copy()).collect();
    if !copies.is_empty() {
        return Ok(Some(format!("The schema registry takes no new schemas until {} stop.", words::topics(copies))));
    }
    target.request(name, Changes::new())?;
    let begun = Instant::now();
    loop {
        let snapshot = target.snapshot()?;
        if !snapshot.holds_registry(name) {
            return Ok(Some(RELEASED.to_owned()));
        }
        if begun.elapsed() > RELEASED_WITHIN {
            let why = snapshot.sync(name).and_then(|report| report.failure).map(|trouble| trouble.to_string());
            return Err(Failure::new(format!(
                "the topics are writable, but the registry is not. {}",
                why.unwrap_or_default()
            )));
        }
        std::thread::sleep(LOOK_AGAIN);
    }
}
