//! The planned switch in five steps, and its abort. Each step can be repeated, and stores how to undo it before it acts.

use super::fence::{self, Values};
use super::job::{Job, of_source};
use super::sample::{self, Names};
use super::{announce, copy, waits};
use crate::clients::Stop;
use crate::failure::Failure;
use crate::mirrors::target::{Changes, rules};
use crate::mirrors::{stopping, words};
use ottla_client::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_metadata::mirror::{Mirror, State};
use ottla_mirror::overview::{MirrorView, TopicView};
use ottla_mirror::plan::switch::{End, FENCE_BYTES, Watch};
use ottla_mirror::settings::{ENDS, FENCE, Filter, NO_ENDS};
use std::collections::BTreeMap;
use std::time::Duration;

/// What a user has to know after any failure between the first step and the last.
const UNFINISHED: &str = "The switch has not ended: writes to this cluster wait, and the source may be closed. Repeat the \
    command to go on, or use --abort in place of --switch to undo it.";
/// The record of a topic that had no value of its own before the fence.
const DEFAULT: &str = "default";

/// How often the last round is repeated if it leaves something behind.
const REPEATS_MAX: u32 = 3;

/// The options of a switch.
#[derive(Clone, Copy)]
pub(super) struct Options {
    pub(super) is_forced: bool,
    pub(super) has_fence: bool,
    pub(super) is_confirmed: bool,
}

/// Switches the selected topics, or goes on with a switch that was interrupted.
pub(super) fn run(job: &mut Job, options: Options) -> Result<(), Failure> {
    let mut view = existing(job)?;
    view.topics.retain(|topic| topic.settings.state.is_copy());
    if view.topics.is_empty() {
        return finish(job);
    }
    let groups = rules(&view.mirror)?.groups;
    // The time of the check counts towards the quiet of the source.
    let sampled = names(&view);
    let begun = job.elapsed();
    let first = sample::take(&job.source, &sampled, &groups).ok().map(|first| Watch::new(job.elapsed(), first));
    let sample_time = job.elapsed().saturating_sub(begun);
    let has_begun = view.topics.iter().any(|topic| topic.settings.state == State::Draining);
    let explained =
        |failure| Failure::new(format!("{failure} {}", if has_begun { UNFINISHED } else { "Nothing was changed." }));
    let view = copy::check(job, &Changes::new()).map_err(explained)?;
    let former = options.has_fence.then(|| former_values(job, &view)).transpose().map_err(explained)?;
    announce::wait(job, sample_time);
    announce::switch(job, &view, former.as_ref());
    if !options.is_confirmed {
        let asked = job.elapsed();
        announce::confirm().map_err(explained)?;
        if job.elapsed() > asked + copy::ROUND_AGE_MAX {
            job.compared = None;
        }
    }
    job.stop = Some(Stop::listen_with_last_words(UNFINISHED)?);
    let switch = Switch { topics: names(&view), view, groups, former, is_forced: options.is_forced };
    // The topics that the check has added would look as if they had got records.
    let first = first.filter(|_| sampled == switch.topics);
    switch.prepare(job, first).map_err(|failure| Failure::new(format!("{failure} {UNFINISHED}")))?;
    finish(job)
}

fn existing(job: &mut Job) -> Result<MirrorView, Failure> {
    let remedy = "run this command without --switch and --abort first";
    if !job.has_mirror {
        return Err(Failure::new(format!("no mirror copies {}: {remedy}", job.from)));
    }
    let view = job.view()?;
    if view.topics.is_empty() {
        return Err(Failure::new(format!("mirror {} has no topic that matches: {remedy}", job.name)));
    }
    Ok(view)
}

fn names(view: &MirrorView) -> Names {
    view.topics.iter().map(|topic| topic.name.clone()).collect_tree()
}

/// Returns what a switch has stored as the value before its fence.
fn recorded(mirror: &Mirror, topic: &str) -> Option<Option<String>> {
    mirror.get(&format!("{FENCE}{topic}")).map(|value| Some(value.to_owned()).filter(|value| value != DEFAULT))
}

/// Returns the values that an abort has to restore, and checks that the source lets them be changed.
fn former_values(job: &Job, view: &MirrorView) -> Result<Values, Failure> {
    let names: Vec<&str> = view.topics.iter().map(|topic| topic.name.as_str()).collect();
    fence::probe(&job.source, &names).map_err(|failure| {
        Failure::new(format!(
            "{failure} Give a login with AlterConfigs on the topics in --from-config, or use --no-fence."
        ))
    })?;
    let mut values = fence::read(&job.source, &names)?;
    for (topic, value) in values.iter_mut().filter(|(_, value)| value.as_deref() == Some(FENCE_BYTES)) {
        *value = recorded(&view.mirror, topic).unwrap_or(value.take());
    }
    Ok(values)
}

/// A switch that the user has agreed to.
struct Switch {
    view: MirrorView,
    topics: Names,
    groups: Filter,
    /// The values before the fence, None with `--no-fence`.
    former: Option<Values>,
    is_forced: bool,
}

impl Switch {
    /// Runs all that can be undone.
    fn prepare(&self, job: &mut Job, first: Option<Watch>) -> Result<(), Failure> {
        let watched = waits::Watched { topics: &self.topics, groups: &self.groups };
        job.target.set_state(&self.view.topics.iter().collect::<Vec<_>>(), State::Draining)?;
        watched.until_draining(job)?;
        job.say(
            "Step 1 of 5: Applications can restart against this cluster now. They wait until the switch has ended.",
        );
        announce::limits(job);
        if self.is_forced {
            job.say("Step 2 of 5: Not waiting for the source's clients, because of --force.");
        } else {
            job.say("Step 2 of 5: Waiting until the source's producers and consumers have stopped.");
            watched.until_quiet(job, first)?;
        }
        // A refusal after the fence would leave both clusters closed.
        self.refuse_newcomers(job)?;
        self.close(job)?;
        job.say("Step 4 of 5: Waiting for the last records.");
        let ends = self.until_equal(job, &watched)?;
        self.refuse_newcomers(job)?;
        job.pause(Duration::ZERO)?;
        job.target.request(&job.name, ends_record(&ends)).map(drop)
    }

    /// Copies and compares until a round finds nothing behind, while the source stands still. Returns the source's ends.
    fn until_equal(
        &self,
        job: &mut Job,
        watched: &waits::Watched<'_>,
    ) -> Result<BTreeMap<TopicPartition, End>, Failure> {
        let mut watch = watched.begin(job)?;
        let mut repeats = 0;
        loop {
            // The source settles during the round, and the wait behind it checks that.
            watched.until_copied(job, &mut watch)?;
            let before = watch.last().clone();
            let report = copy::round(job, &Changes::new())?;
            // The round has copied the offsets. They are final only if nothing has moved since before it.
            watched.until_settled(job, &mut watch)?;
            if watch.last().ends != before.ends || !(self.is_forced || watch.last().readers == before.readers) {
                job.say("The source has changed during the last copy of the offsets, which is repeated.");
                continue;
            }
            let own =
                report.lagging.iter().filter(|it| it.topic.as_ref().is_none_or(|topic| self.topics.contains(topic)));
            let lagging: Vec<String> = own.map(|it| it.trouble.cause.clone()).collect();
            if lagging.is_empty() || repeats == REPEATS_MAX {
                job.note_once(report.all_notes());
                return job.refuse(&lagging).map(|()| before.ends);
            }
            repeats += 1;
        }
    }

    fn close(&self, job: &Job) -> Result<(), Failure> {
        let Some(former) = &self.former else {
            job.say("Step 3 of 5: Not closing the source's topics, because of --no-fence.");
            return Ok(());
        };
        job.say("Step 3 of 5: Closing the source's topics.");
        let record = |(topic, value): (&String, &Option<String>)| {
            (format!("{FENCE}{topic}"), Some(value.as_deref().unwrap_or(DEFAULT).to_owned()))
        };
        job.target.change(&job.name, &former.iter().map(record).collect_tree())?;
        let closed = fence::closed(&self.topics.iter().map(String::as_str).collect::<Vec<_>>());
        fence::write(&job.source, &closed)?;
        waits::until_spread(job, &closed)
    }

    fn refuse_newcomers(&self, job: &mut Job) -> Result<(), Failure> {
        let view = job.view()?;
        let is_new = |topic: &&TopicView| topic.settings.state.is_copy() && topic.settings.state != State::Draining;
        let new: Vec<&TopicView> = view.topics.iter().filter(is_new).collect();
        let mut obstacles = copy::missing(job, &view)?;
        if !new.is_empty() {
            obstacles.push(format!(
                "The source has got {} since the switch began, which a new attempt includes.",
                words::topics(new)
            ));
        }
        job.refuse(&obstacles)
    }
}

fn ends_record(ends: &BTreeMap<TopicPartition, End>) -> Changes {
    let record = |(topic, ends): (&str, Vec<(i32, &End)>)| {
        let ends: Vec<String> = ends.iter().map(|(_, end)| end.high_watermark.to_string()).collect();
        (format!("{ENDS}{topic}"), Some(ends.join(",")))
    };
    by_topic(ends).into_iter().map(record).collect_tree()
}

/// The last step, after which there is no abort.
fn finish(job: &mut Job) -> Result<(), Failure> {
    let mut view = job.view()?;
    let mirror = view.mirror.clone();
    let ends_of = |topic: &str| mirror.get(&format!("{ENDS}{topic}")).filter(|ends| *ends != NO_ENDS);
    view.topics.retain(|topic| ends_of(&topic.name).is_some() && topic.settings.state >= State::Draining);
    if view.topics.is_empty() {
        return Err(Failure::new("these topics were stopped without a switch, and are writable already"));
    }
    job.say("Step 5 of 5: Making the topics writable here.");
    stopping::stop(&mut job.target, &view, &job.selected)?;
    stopping::retire_patterns(&mut job.target, &job.name, &job.selected)?;
    stopping::release_registry(&mut job.target, &job.name)?.into_iter().for_each(|sentence| job.say(sentence));
    let unchecked =
        |error| Failure::new(format!("the topics are writable here, but {} Repeat the command.", of_source(&error)));
    let mut grown = Vec::new();
    for (place, end) in sample::ends(&job.source, &names(&view)).map_err(unchecked)? {
        let recorded = ends_of(&place.topic).and_then(|ends| ends.split(',').nth(place.partition.try_into().ok()?));
        let before: i64 = recorded.and_then(|end| end.parse().ok()).unwrap_or(0);
        if end.high_watermark > before {
            job.say(format_args!(
                "Offsets {before} to {} of {place} exist only on the source.",
                end.high_watermark - 1
            ));
            grown.push(place);
        }
    }
    if !grown.is_empty() {
        return Err(Failure::new("the topics are writable here, but the source has taken records since the switch"));
    }
    job.say(format_args!("Switched {}. Producers can write here now.", words::topics(&view.topics)));
    Ok(())
}

/// Opens the source's topics again, and returns the draining topics to `mirroring`.
pub(super) fn abort(job: &mut Job) -> Result<(), Failure> {
    let view = existing(job)?;
    let in_state = |is_meant: fn(State) -> bool| view.topics.iter().filter(move |topic| is_meant(topic.settings.state));
    let draining: Vec<&TopicView> = in_state(|state| state == State::Draining).collect();
    let switched: Vec<&TopicView> = in_state(|state| !state.is_copy()).collect();
    if draining.is_empty() && !switched.is_empty() && switched.len() == view.topics.len() {
        return Err(Failure::new(
            "the switch has ended, and cannot be aborted: this cluster may have records that the source lacks",
        ));
    }
    let names: Vec<&str> = draining.iter().map(|topic| topic.name.as_str()).collect();
    let mut values = fence::read(&job.source, &names)?;
    values.retain(|_, value| value.as_deref() == Some(FENCE_BYTES));
    let former: Values =
        values.into_keys().filter_map(|topic| Some((topic.clone(), recorded(&view.mirror, &topic)?))).collect_tree();
    if !former.is_empty() {
        fence::write(&job.source, &former)?;
        waits::until_spread(job, &former)?;
        job.say(format_args!("Opened {} on the source again.", words::count(former.len(), "topic")));
    }
    job.target.set_state(&draining, State::Mirroring)?;
    let keys =
        in_state(State::is_copy).flat_map(|topic| [FENCE, ENDS].map(|key| (format!("{key}{}", topic.name), None)));
    job.target.request(&job.name, keys.collect_tree())?;
    if !switched.is_empty() {
        job.say(format_args!("Switched before, and still writable here: {}.", words::topics(switched)));
    }
    if draining.is_empty() {
        job.say("No switch is under way. The source is as it was.");
    } else {
        job.say(format_args!(
            "Aborted. The source is as it was, and the brokers go on to copy {}.",
            words::topics(draining)
        ));
    }
    Ok(())
}
