//! Starts, stops, pauses and resumes the topics of a mirror.

use crate::failure::Failure;
use crate::mirrors::target::{Changes, Target, extended, including, rules};
use crate::mirrors::{stopping, words};
use crate::output;
use ottla_backup::status::time_text;
use ottla_host::CollectTree;
use ottla_metadata::mirror::State;
use ottla_mirror::overview::{Lag, MirrorView, PartitionView, TopicView};
use ottla_mirror::settings::{ADOPT_EMPTY, ADOPT_RELATED, ENDS, NO_ENDS, Patterns, TOPICS_EXCLUDE, TOPICS_INCLUDE};
use ottla_mirror::status::{SyncReport, listed};
use std::time::Duration;

/// How long leaders may take to report after a change.
pub(super) const REPORTED_WITHIN: Duration = Duration::from_secs(15);

/// Returns whether the leader has compared its log with the source's, or has failed to.
pub(super) fn has_outcome(partition: &PartitionView) -> bool {
    let report = partition.report();
    !partition.state.fetches() || report.is_some_and(|it| it.trouble.is_some() || it.source_high_watermark.is_some())
}

pub(super) fn start(
    target: &mut Target,
    name: &str,
    selected: &Patterns,
    exclude: Option<&str>,
) -> Result<(), Failure> {
    let before = target.view(name, selected)?;
    let rules = rules(&before.mirror)?;
    let mut changes = including(&rules, selected);
    if let Some(exclude) = exclude {
        let more = Patterns::parse("--exclude", exclude).map_err(Failure::of)?;
        changes.insert(TOPICS_EXCLUDE.to_owned(), Some(extended(&rules.topics.exclude, &more)));
    }
    changes.extend([ADOPT_EMPTY, ADOPT_RELATED].map(|key| (key.to_owned(), Some(selected.texts().join(",")))));
    let again = rules.switched.iter().filter(|topic| selected.matches(topic));
    changes.extend(again.map(|topic| (format!("{ENDS}{topic}"), None)));
    let report = target.round(name, changes)?;
    let is_reported = |view: &MirrorView| view.partitions().all(|(_, partition)| has_outcome(partition));
    let view = target.view_until(name, selected, REPORTED_WITHIN, &is_reported)?;
    let is_copy = |topic: &&TopicView| topic.settings.state.is_copy();
    let was_copy = |topic: &&TopicView| before.topics.iter().filter(is_copy).any(|old| old.name == topic.name);
    let (former, new): (Vec<_>, Vec<_>) = view.topics.iter().filter(is_copy).partition(was_copy);
    let obstacles = words::obstacles(&report, &|topic| selected.matches(topic));
    if !new.is_empty() {
        output::line(format_args!("Started {}.", words::topics(new)));
    } else if former.is_empty() && obstacles.is_empty() {
        output::line(
            "No topic of the source matches, or those that do are excluded. Later ones are copied as they appear.",
        );
    }
    if !former.is_empty() {
        output::line(format_args!("Started before: {}.", words::topics(former)));
    }
    report.all_notes().iter().for_each(|note| output::line(format_args!("Note: {note}")));
    words::partition_troubles(&view).iter().chain(&obstacles).for_each(output::line);
    if obstacles.is_empty() {
        Ok(())
    } else {
        Err(Failure::new("not everything is copied; repeat --start when that is mended"))
    }
}

/// Returns the view of a mirror in which at least one topic is selected.
pub(super) fn matching(target: &mut Target, name: &str, selected: &Patterns) -> Result<MirrorView, Failure> {
    let view = target.view(name, selected)?;
    if view.topics.is_empty() {
        return Err(Failure::new(format!("no topic of mirror {name} matches {}", selected.texts().join(","))));
    }
    Ok(view)
}

pub(super) fn stop(target: &mut Target, name: &str, selected: &Patterns) -> Result<(), Failure> {
    let was_included =
        rules(&target.mirror(name)?)?.topics.include.texts().iter().any(|it| selected.texts().contains(it));
    if !was_included {
        matching(target, name, selected)?;
    }
    let before = target.snapshot().unwrap_or_default();
    stopping::retire_patterns(target, name, selected)?;
    let mut view = target.view(name, selected)?;
    view.topics.retain(|topic| topic.settings.state != State::Stopped);
    if view.topics.is_empty() {
        output::line("No topic that matches is a copy any more.");
    } else {
        // The ends of an earlier or unfinished switch say nothing about this stop. While patterns are left, the key
        // keeps them from copying a topic again that is deleted here.
        let value = view.mirror.get(TOPICS_INCLUDE).map(|_| NO_ENDS.to_owned());
        let ends = view.topics.iter().filter(|topic| topic.settings.state.is_copy());
        let ends: Changes = ends.map(|topic| (format!("{ENDS}{}", topic.name), value.clone())).collect_tree();
        target.change(name, &ends)?;
        stopping::stop(target, &view, selected)?;
        output::line(format_args!("Stopped {}. Producers can write now.", words::topics(&view.topics)));
        // A stop cannot be undone, and the line above names only the first topics.
        view.topics.iter().for_each(|topic| output::note(format_args!("Topic {} is no longer a copy.", topic.name)));
        print_losses(&view);
        print_differences(before.sync(name).as_ref(), selected);
        let names: Vec<String> = view.topics.iter().map(|topic| ottla_java::pattern::quote(&topic.name)).collect();
        let stopped = Patterns::parse("--topics", &names.join(",")).map_err(Failure::of)?;
        stopping::aborted(target, name, &stopped)?.iter().for_each(output::line);
    }
    // The sync task may have released the registry already.
    let released = before.holds_registry(name).then(|| stopping::RELEASED.to_owned());
    stopping::release_registry(target, name)?.or(released).into_iter().for_each(output::line);
    if before.holds_registry(name) {
        output::line(stopping::SCHEMAS_MAY_BE_MISSING);
    }
    Ok(())
}

/// Prints what the stop may have lost. The last response of the source says nothing about a topic that did not fetch.
fn print_losses(view: &MirrorView) {
    let is_known = |topic: &&TopicView| {
        let lag = Lag::of(&topic.partitions);
        topic.settings.state.fetches() && lag.unknown == 0 && !topic.partitions.iter().any(PartitionView::has_failed)
    };
    let (known, unknown): (Vec<_>, Vec<_>) = view.topics.iter().partition(is_known);
    if !known.is_empty() {
        let lag = Lag::of(known.iter().flat_map(|topic| &topic.partitions));
        let records = output::counted(lag.records, "record");
        output::line(format_args!(
            "When the source last responded, {} lacked {records}.",
            words::count(known.len(), "topic")
        ));
        match lag.copied_until_ms.filter(|_| lag.untimed == 0) {
            Some(ms) => output::line(format_args!("What the source took after {} may be missing.", time_text(ms))),
            None => output::line("It is unknown from which time on the source's records are missing."),
        }
    }
    let why = |topic: &TopicView| {
        let mut states = topic.partitions.iter().map(PartitionView::state_name);
        let state = states.find(|state| ["failed", "paused"].contains(state)).unwrap_or("no report");
        format!("{} ({state})", topic.name)
    };
    if !unknown.is_empty() {
        output::line(format_args!(
            "It is unknown how many records are missing in {}.",
            listed(unknown.into_iter().map(why))
        ));
    }
    for topic in view.topics.iter().filter(|topic| topic.name.contains("connect") && topic.name.contains("offset")) {
        output::line(format_args!(
            "The positions of source connectors in {} may be ahead of their output. Rewind them to before the loss.",
            topic.name
        ));
    }
}

/// Prints what differed from the source when it last responded.
fn print_differences(report: Option<&SyncReport>, selected: &Patterns) {
    let Some(report) = report else {
        return output::line("The sync task has not reported, so it is unknown which offsets and rights are missing.");
    };
    report.positions.notes(|names| Vec::from_iter(names.clone()).join(", ")).iter().for_each(output::line);
    let report = SyncReport { failure: None, ..report.clone() };
    let obstacles = words::obstacles(&report, &|topic| selected.matches(topic));
    obstacles.iter().chain(&report.notes).for_each(|line| output::line(format_args!("Note: {line}")));
}

/// Moves the selected topics between `mirroring` and `paused`, and names those that are in neither state.
pub(super) fn change_state(target: &mut Target, name: &str, selected: &Patterns, state: State) -> Result<(), Failure> {
    let former = if state == State::Paused { State::Mirroring } else { State::Paused };
    let view = matching(target, name, selected)?;
    let is_meant = |topic: &&TopicView| [former, state].contains(&topic.settings.state);
    let (meant, others): (Vec<_>, Vec<_>) = view.topics.iter().partition(is_meant);
    for topic in others {
        output::line(format_args!("Topic {} stays {}.", topic.name, topic.settings.state));
    }
    if meant.is_empty() {
        return Err(Failure::new(format!("no topic that matches is {}", former)));
    }
    target.set_state(&meant, state)?;
    target
        .view_until(name, selected, REPORTED_WITHIN, &|now| now.topics.iter().all(|it| it.settings.state != former))?;
    output::line(format_args!("Now {}: {}.", state, words::topics(meant)));
    Ok(())
}
