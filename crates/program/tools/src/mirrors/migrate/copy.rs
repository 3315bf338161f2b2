//! The first command, and the check with which a switch begins.

use super::fence;
use super::job::{Job, of_source};
use crate::connection::Properties;
use crate::failure::Failure;
use crate::mirrors::target::{Changes, including, replacing, rules, setting};
use crate::mirrors::words;
use crate::output::progress::Amount;
use ottla_client::admin::{At, ByPartition, LogOffsets, TopicDescription, Topics};
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_metadata::mirror::{Mirror, SOURCE_CLUSTER_ID, State};
use ottla_mirror::overview::{MirrorView, PartitionView};
use ottla_mirror::plan::switch::LAG_MAX;
use ottla_mirror::query;
use ottla_mirror::settings::{ADOPT_EMPTY, FILE_TOPICS, Rules, TOPICS_INCLUDE};
use ottla_mirror::status::{SyncReport, listed};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The pause between two looks at the copy.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// How long partitions may have troubles that can pass.
const TROUBLE_PATIENCE: Duration = Duration::from_secs(30);
/// How often a round that has ended early is repeated.
const REPEATS_MAX: u32 = 2;
/// The age from which the report of a round is renewed before the verdict.
pub(super) const ROUND_AGE_MAX: Duration = Duration::from_secs(10);

/// The settings of the source on the command line.
pub(super) enum Given {
    /// Only `--from`. An existing mirror keeps its other settings.
    Address(Properties),
    /// Also `--from-config`, which replaces the settings of an existing mirror.
    File(Properties),
}

/// Creates or updates the mirror, and waits until it is safe to switch.
pub(super) fn run(job: &mut Job, given: Given) -> Result<(), Failure> {
    let before = if job.has_mirror { Some(job.view()?) } else { None };
    let new = Mirror { name: job.name.clone(), settings: Properties::new() };
    let mirror = before.as_ref().map_or(&new, |view| &view.mirror);
    let mut changes = match given {
        Given::Address(settings) => setting(settings),
        Given::File(settings) => replacing(mirror, settings),
    };
    changes.insert(SOURCE_CLUSTER_ID.to_owned(), Some(job.source_id.clone()));
    match changes.get(TOPICS_INCLUDE).cloned() {
        Some(of_file) => drop(changes.insert(FILE_TOPICS.to_owned(), of_file)),
        None => changes.extend(including(&rules(&changed(mirror, &changes))?, &job.selected)),
    }
    let rules = rules(&changed(mirror, &changes))?;
    changes.insert(ADOPT_EMPTY.to_owned(), Some(job.selected.texts().join(",")));
    let wanted = wanted(job, &rules)?;
    if before.is_some_and(|view| wanted.iter().all(|topic| is_switched(&view, &rules, topic))) {
        job.say("These topics are writable here already, and nothing is copied.");
        return Ok(());
    }
    let topics = words::count(wanted.len(), "topic");
    job.say(format_args!(
        "Copying {topics} from {} as mirror {}. An interrupt does not stop the brokers.",
        job.from, job.name
    ));
    let view = check(job, &changes).map_err(|failure| {
        Failure::new(format!("{failure} The brokers go on to copy what they can. Repeat this command to check again."))
    })?;
    let names: Vec<&str> = view.topics.iter().map(|topic| topic.name.as_str()).collect();
    if let Err(failure) = fence::probe(&job.source, &names) {
        job.say(format_args!("Note: --switch will need another login in --from-config, or --no-fence: {failure}"));
    }
    if view.topics.iter().any(|topic| topic.settings.state == State::Draining) {
        job.say("Note: A switch has begun and not ended. Go on with --switch, or undo it with --abort.");
    }
    job.say("Safe to switch.");
    Ok(())
}

fn changed(mirror: &Mirror, changes: &Changes) -> Mirror {
    let mut settings = mirror.settings.clone();
    settings.retain(|key, _| !changes.contains_key(key));
    settings.extend(changes.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
    Mirror { name: mirror.name.clone(), settings }
}

/// Returns the source's topics that are to move.
fn wanted(job: &Job, rules: &Rules) -> Result<Vec<TopicDescription>, Failure> {
    let mut topics = job.source.list(Topics::all().without_internal()).wait().map_err(|error| of_source(&error))?;
    topics.retain(|topic| job.selected.matches(&topic.name) && rules.copies_topic(&topic.name));
    if topics.is_empty() {
        let patterns = job.selected.texts().join(",");
        return Err(Failure::new(format!(
            "the source shows no topic that matches {patterns} and the mirror's topics.include and topics.exclude. Its login needs Describe on the topics."
        )));
    }
    Ok(topics)
}

/// Returns whether a topic is writable here, or was so until it was deleted.
fn is_switched(view: &MirrorView, rules: &Rules, source: &TopicDescription) -> bool {
    let own = view.topics.iter().find(|topic| topic.name == source.name);
    own.map_or(rules.switched.contains(&source.name), |topic| {
        topic.settings.source_topic_id.is_none_or(|id| id == source.id) && topic.settings.state == State::Stopped
    })
}

/// Runs a round with these changes, and waits until it is safe to switch. Returns the topics that are still copies.
pub(super) fn check(job: &mut Job, changes: &Changes) -> Result<MirrorView, Failure> {
    let mut report = round(job, changes)?;
    let reported = Instant::now();
    let view = until_caught_up(job)?;
    if reported.elapsed() > ROUND_AGE_MAX || !report.positions.unplaced.is_empty() {
        report = round(job, &Changes::new())?;
    }
    job.refuse(&missing(job, &view)?)?;
    let lag = view.lag();
    let topics = words::count(view.topics.iter().filter(|topic| topic.settings.state.is_copy()).count(), "topic");
    job.say(format_args!("Copied {topics} with {}, {}.", words::count(lag.known, "partition"), words::copied(&report)));
    job.say(format_args!("The lag is {} and {}.", crate::output::counted(lag.records, "record"), lag.seconds_text()));
    job.note_once(report.all_notes());
    let mut copies = view;
    copies.topics.retain(|topic| topic.settings.state.is_copy());
    Ok(copies)
}

/// Runs a round, and fails with its obstacles. A round that ends early is repeated, because an election may be the cause.
pub(super) fn round(job: &mut Job, changes: &Changes) -> Result<SyncReport, Failure> {
    let begun = Instant::now();
    let mut report = job.target.round(&job.name, changes.clone())?;
    for _ in 0..REPEATS_MAX {
        if report.failure.is_some() {
            job.pause(LOOK_AGAIN)?;
            report = job.target.round(&job.name, changes.clone())?;
        }
    }
    let obstacles = words::obstacles(&report, &|topic| job.selected.matches(topic));
    if !obstacles.is_empty() && report.failure.is_none() {
        job.note_once(report.all_notes());
    }
    job.refuse(&obstacles)?;
    job.compared = Some(begun..Instant::now());
    Ok(report)
}

/// Runs a round, and returns whether it has found no obstacle. It prints none, because they may pass.
pub(super) fn is_clear(job: &mut Job) -> Result<bool, Failure> {
    let report = job.target.round(&job.name, Changes::new())?;
    Ok(words::obstacles(&report, &|topic| job.selected.matches(topic)).is_empty())
}

/// Returns an obstacle if this command sees topics on the source that are to move, but that the mirror does not have.
pub(super) fn missing(job: &Job, view: &MirrorView) -> Result<Vec<String>, Failure> {
    let rules = rules(&view.mirror)?;
    let topics = job.source.list(Topics::all().without_internal()).wait().map_err(|error| of_source(&error))?;
    let mut names: Vec<String> = topics.into_iter().map(|topic| topic.name).collect();
    names.retain(|name| job.selected.matches(name) && rules.copies_topic(name) && !rules.switched.contains(name));
    let copied = BTreeSet::from_iter(view.topics.iter().map(|topic| &topic.name));
    names.retain(|name| !copied.contains(name));
    let why = "They are new, or the mirror's login may not see them, or they are mirrors of this cluster's topics.";
    Ok(Vec::from_iter(
        (!names.is_empty()).then(|| format!("These topics of the source are not copied: {}. {why}", listed(names))),
    ))
}

/// Returns the obstacles that do not pass by themselves.
pub(super) fn lasting(view: &MirrorView) -> Vec<String> {
    let paused: Vec<_> = view.topics.iter().filter(|topic| topic.settings.state == State::Paused).collect();
    let remedy = "`ottla cluster-mirrors --resume` goes on to copy them.";
    let paused = (!paused.is_empty()).then(|| format!("The mirror has paused {}. {remedy}", words::topics(paused)));
    let mut failed = view.clone();
    failed.topics.iter_mut().for_each(|topic| topic.partitions.retain(PartitionView::has_failed));
    paused.into_iter().chain(words::partition_troubles(&failed)).collect()
}

fn until_caught_up(job: &mut Job) -> Result<MirrorView, Failure> {
    let mut untroubled = Instant::now();
    loop {
        let view = job.view()?;
        job.refuse(&lasting(&view))?;
        let lag = view.lag();
        let troubles = words::partition_troubles(&view);
        if troubles.is_empty() && lag.untimed == 0 && u128::from(lag.ms) < LAG_MAX.as_millis() {
            job.progress.show(Amount { done: 1, total: 1 });
            return Ok(view);
        }
        if troubles.is_empty() {
            untroubled = Instant::now();
        } else if untroubled.elapsed() > TROUBLE_PATIENCE {
            job.refuse(&troubles)?;
        }
        amount(job, &view).into_iter().for_each(|amount| job.progress.show(amount));
        job.pause(LOOK_AGAIN).or_else(|failure| job.refuse(&troubles).and(Err(failure)))?;
    }
}

fn offsets(admin: &Admin, view: &MirrorView, at: At) -> Option<ByPartition<i64>> {
    let places = view.partitions().filter(|(_, partition)| partition.state.is_copy()).map(|(place, _)| place);
    query::offsets(admin, LogOffsets::of(places, at)).wait().ok()
}

/// Returns how many of the source's offsets are copied. It is None while a leader does not tell.
fn amount(job: &Job, view: &MirrorView) -> Option<Amount> {
    let starts = offsets(&job.source, view, At::Earliest)?;
    let ours = offsets(&job.target.admin, view, At::Latest)?;
    let mut amount = Amount { done: 0, total: 0 };
    for (place, end) in offsets(&job.source, view, At::Latest)? {
        let of = |offsets: &ByPartition<i64>, place: &TopicPartition| offsets.get(place)?.as_ref().ok().copied();
        let start = of(&starts, &place)?;
        let end = end.ok()?.max(start);
        amount.total += end.abs_diff(start);
        amount.done += of(&ours, &place)?.clamp(start, end).abs_diff(start);
    }
    Some(amount)
}
