//! The waits of a switch. Each names what it waits for, and outlasts an election on either side.

use super::copy;
use super::fence::{self, Values};
use super::job::{Job, of_source};
use super::sample::{self, Names};
use crate::failure::Failure;
use crate::mirrors::target::Changes;
use crate::mirrors::words;
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{RequestError, Wait};
use ottla_host::CollectTree;
use ottla_metadata::mirror::State;
use ottla_mirror::overview::PartitionView;
use ottla_mirror::plan::switch::{Activity, Watch};
use ottla_mirror::query;
use ottla_mirror::settings::Filter;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The pause between two samples.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// How long the source may fail requests that can pass.
const FAILURE_PATIENCE: Duration = Duration::from_secs(60);
/// The time after which a wait names again what it waits for.
const REMINDER: Duration = Duration::from_secs(30);
/// The most lines that name it.
const LINES_MAX: usize = 20;
/// The least time between two rounds before the source is quiet. A slow producer makes it stand still again and again.
const EARLY_ROUND_PAUSE: Duration = Duration::from_secs(10);
/// The time before which the troubles of partitions are not named, because their leaders are about to report.
const REPORT_PATIENCE: Duration = Duration::from_secs(7);

/// What a switch watches on the source.
pub(super) struct Watched<'a> {
    pub(super) topics: &'a Names,
    pub(super) groups: &'a Filter,
}

/// Prints what a wait is waiting for: each line when it is new, and all of them now and then.
#[derive(Default)]
struct Waiting {
    told: BTreeSet<String>,
    since: Option<Instant>,
}

impl Waiting {
    fn tell(&mut self, job: &Job, lines: &[String]) {
        if self.since.is_none_or(|since| since.elapsed() > REMINDER) {
            *self = Waiting { told: BTreeSet::new(), since: Some(Instant::now()) };
        }
        for line in lines {
            if self.told.len() <= LINES_MAX && self.told.insert(line.clone()) {
                let is_last = self.told.len() > LINES_MAX;
                job.say(if is_last {
                    format!("  In all, {} things are awaited.", lines.len())
                } else {
                    format!("  {line}")
                });
            }
        }
    }
}

fn lines(active: &BTreeSet<Activity>) -> Vec<String> {
    active.iter().map(ToString::to_string).collect()
}

/// Repeats a request to the source while its errors are retriable. The time counts from the first failure, because that request may
/// have taken long, or the command may have been suspended.
fn patiently<T>(job: &Job, ask: impl Fn() -> Result<T, RequestError>) -> Result<T, Failure> {
    let mut failed_at = None;
    let mut waiting = Waiting::default();
    loop {
        match ask() {
            Err(error)
                if error.may_pass() && failed_at.get_or_insert_with(Instant::now).elapsed() < FAILURE_PATIENCE =>
            {
                waiting.tell(job, &[format!("The source fails a request, which is repeated: {error}.")]);
            }
            answer => return answer.map_err(|error| of_source(&error)),
        }
        job.pause(LOOK_AGAIN)?;
    }
}

impl Watched<'_> {
    pub(super) fn begin(&self, job: &Job) -> Result<Watch, Failure> {
        let first = patiently(job, || sample::take(&job.source, self.topics, self.groups))?;
        Ok(Watch::new(job.elapsed(), first))
    }

    /// Takes a sample, and returns when it was begun.
    fn observe(&self, job: &Job, watch: &mut Watch) -> Result<Duration, Failure> {
        let begun = job.elapsed();
        let sample = patiently(job, || sample::take(&job.source, self.topics, self.groups))?;
        watch.observe(job.elapsed(), sample);
        Ok(begun)
    }

    /// Waits until every leader here turns newcomers away, so that none is invited too early.
    pub(super) fn until_draining(&self, job: &mut Job) -> Result<(), Failure> {
        let begun = Instant::now();
        loop {
            let mut view = job.view()?;
            view.topics.retain(|topic| self.topics.contains(&topic.name));
            if view.partitions().all(|(_, partition)| partition.state == State::Draining && partition.is_current) {
                return Ok(());
            }
            if begun.elapsed() > FAILURE_PATIENCE {
                job.refuse(&words::partition_troubles(&view))?;
                return Err(Failure::new("another command has changed the state of these topics."));
            }
            job.pause(LOOK_AGAIN)?;
        }
    }

    /// Waits until the source has no new records, open transactions or readers, and a round has found no obstacle since.
    ///
    /// That round runs as soon as the source stands still, so that its time counts towards the quiet. The round of the check
    /// serves if the source has stood still since before it.
    pub(super) fn until_quiet(&self, job: &mut Job, earlier: Option<Watch>) -> Result<(), Failure> {
        let mut is_compared = job.compared.is_some() && earlier.as_ref().is_some_and(Watch::is_idle);
        let mut next_round = Instant::now();
        let mut watch = earlier.map_or_else(|| self.begin(job), Ok)?;
        let mut waiting = Waiting::default();
        loop {
            let before = watch.last().clone();
            let now = self.observe(job, &mut watch)?;
            let stands_still = watch.is_idle() && *watch.last() == before;
            is_compared &= stands_still;
            match watch.quiet(now) {
                Ok(()) if is_compared => return Ok(()),
                Ok(()) => return copy::round(job, &Changes::new()).map(drop),
                Err(active) => waiting.tell(job, &lines(&active)),
            }
            if stands_still && !is_compared && Instant::now() >= next_round {
                is_compared = copy::is_clear(job)?;
                next_round = Instant::now() + EARLY_ROUND_PAUSE;
            }
            job.pause(LOOK_AGAIN)?;
        }
    }

    /// Waits until each partition ends where the source's ends, and its leader has compared both logs in its present epoch.
    /// It begins with the last sample of `watch`.
    pub(super) fn until_copied(&self, job: &mut Job, watch: &mut Watch) -> Result<(), Failure> {
        self.until_whole(job, watch, None)
    }

    /// Like [`Watched::until_copied`], and until the source's ends have stood still for a while.
    pub(super) fn until_settled(&self, job: &mut Job, watch: &mut Watch) -> Result<(), Failure> {
        let sampled = self.observe(job, watch)?;
        self.until_whole(job, watch, Some(sampled))
    }

    /// `sampled` is when the last sample was begun. Without it, the source need not have stood still.
    fn until_whole(&self, job: &mut Job, watch: &mut Watch, mut sampled: Option<Duration>) -> Result<(), Failure> {
        let begun = Instant::now();
        let mut waiting = Waiting::default();
        loop {
            let places = watch.last().ends.keys().cloned();
            let ours = query::offsets(&job.target.admin, LogOffsets::of(places, At::Latest)).wait().unwrap_or_default();
            let ours: BTreeMap<_, _> =
                ours.into_iter().filter_map(|(place, end)| Some((place, end.ok()?))).collect_tree();
            let mut view = job.view()?;
            view.topics.retain(|topic| self.topics.contains(&topic.name));
            job.refuse(&copy::lasting(&view))?;
            if view.topics.iter().any(|topic| topic.settings.state != State::Draining) {
                return Err(Failure::new("another command has changed the state of these topics."));
            }
            let is_aligned = view.partitions().all(|(_, partition)| is_aligned(partition));
            match watch.settled(sampled.unwrap_or(Duration::MAX), &ours) {
                Ok(()) if is_aligned => return Ok(()),
                Ok(()) => {}
                Err(active) => waiting.tell(job, &lines(&active)),
            }
            if begun.elapsed() > REPORT_PATIENCE {
                waiting.tell(job, &words::partition_troubles(&view));
            }
            job.pause(LOOK_AGAIN)?;
            let now = self.observe(job, watch)?;
            sampled = sampled.map(|_| now);
        }
    }
}

fn is_aligned(partition: &PartitionView) -> bool {
    partition.report().is_some_and(|report| report.trouble.is_none() && report.source_high_watermark.is_some())
}

/// Waits until every broker of the source has these values.
pub(super) fn until_spread(job: &Job, values: &Values) -> Result<(), Failure> {
    let begun = Instant::now();
    while !patiently(job, || fence::has_spread(&job.source, values))? {
        if begun.elapsed() > FAILURE_PATIENCE {
            return Err(Failure::new("not every broker of the source shows the new max.message.bytes."));
        }
        job.pause(LOOK_AGAIN / 5)?;
    }
    Ok(())
}
