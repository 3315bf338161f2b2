//! The leader of one mirror partition as numbers: where it fetches, whether the logs agree, and when it gives up.
//!
//! ```text
//! released ── surveyed ──► aligning ── aligned ──► comparing ── fetched ──► fetching ⇄ appending
//!    ▲                        │ ▲ Truncate
//!    └── Release: another leader, an error of any kind, or a failure
//! ```
//!
//! Nothing is appended under a leader of the source before two checks have passed. The epochs must show that it has all our
//! records (KIP-320), and its batch at our end must be our last one. Only the epochs can lead to a truncation.

mod batches;
mod facts;
mod failure;
mod markers;
#[cfg(test)]
mod tests;

pub use facts::{Fetched, LastBatch, Log, Parting, Route, Rules, Sighting, SourceLog};
pub use failure::Failure;

use crate::lag::Lag;
use crate::status::Trouble;
use markers::MarkerWatch;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_metadata::mirror::EPOCH_JUMP;
use ottla_wire::batch::{BatchHeader, HEADER_SIZE, StoredBatches};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::ops::Range;

/// Times that a damaged batch is fetched again before it is a failure.
const DAMAGE_RETRIES: u32 = 3;
/// Looks without a batch after which a partition is fetched alone.
const SILENT_LOOKS: u32 = 3;

/// What the driver does next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// Fetch from this offset.
    Fetch(Offset),
    /// Append the batches, and fetch from the new end.
    Append {
        /// Bytes at their beginning that the log already has.
        skip: usize,
        /// The log start to follow.
        start: Option<Offset>,
    },
    /// Truncate the log to this end, and align again.
    Truncate(Offset),
    /// Remove all records, and fetch from this offset.
    Restart(Offset),
    /// Give the partition up until the next survey.
    Release,
}

/// How many looks in a row have found a partition waiting for a batch at the same offset.
#[derive(Clone, Copy, Debug)]
struct Silence {
    at: Option<Offset>,
    looks: u32,
}

impl Silence {
    const NONE: Silence = Silence { at: None, looks: 0 };
}

/// One mirror partition in one of our leader epochs.
#[derive(Clone, Debug)]
pub struct Follower {
    /// They may change at any time.
    pub rules: Rules,
    /// It may be taken over from the epoch before.
    pub lag: Lag,
    /// Offsets that the source has deleted before they were copied.
    pub lost_offsets: u64,
    /// None while it is released.
    route: Option<Route>,
    /// Counts routes. Whoever works for an earlier one must stop.
    turn: u64,
    /// Attempts since the last good response.
    attempts: u32,
    trouble: Option<Trouble>,
    failure: Option<Failure>,
    /// The route under which the failure would come again.
    failed_on: Option<Route>,
    /// Our last batch, until the source has shown the same.
    comparing: Option<[u8; HEADER_SIZE]>,
    /// The offsets at which the source must have no batch. A compacted source lacks our last epochs if they were superseded there.
    superseded: Option<Range<Offset>>,
    /// The last response under this route, once the logs agree.
    source: Option<SourceLog>,
    /// The logs have agreed in this epoch, which uses up a recovery.
    has_agreed: bool,
    /// Nothing was appended for longer than tombstones are kept, and the log has not been current since.
    is_stale: bool,
    began_at: Monotonic,
    damaged: u32,
    silence: Silence,
    markers: MarkerWatch,
}

impl Follower {
    /// Returns a released partition.
    #[must_use]
    pub fn new(now: Monotonic, rules: Rules) -> Follower {
        Follower {
            rules,
            lag: Lag::default(),
            lost_offsets: 0,
            route: None,
            turn: 0,
            attempts: 0,
            trouble: None,
            failure: None,
            failed_on: None,
            comparing: None,
            superseded: None,
            source: None,
            has_agreed: false,
            is_stale: false,
            began_at: now,
            damaged: 0,
            silence: Silence::NONE,
            markers: MarkerWatch::Idle,
        }
    }

    /// Returns the number of the present route, or None while the partition is released.
    #[must_use]
    pub fn turn(&self) -> Option<u64> {
        self.route.map(|_| self.turn)
    }

    /// Returns how often a released partition has been tried in vain.
    #[must_use]
    pub fn attempts(&self) -> Option<u32> {
        self.route.is_none().then_some(self.attempts)
    }

    /// Returns why the partition has failed.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    /// Returns whether a recovery has neither ended nor failed.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.rules.recovers && !self.has_agreed && self.failure.is_none()
    }

    /// Returns why the partition does not advance.
    #[must_use]
    pub fn trouble(&self) -> Option<Trouble> {
        self.failure.as_ref().map(Failure::trouble).or_else(|| self.trouble.clone())
    }

    /// Returns whether a first copy of a compacted topic has taken so long that it may have missed tombstones.
    #[must_use]
    pub fn is_slower_than_tombstones(&self, now: Monotonic, watermark: Offset) -> bool {
        let is_first_copy = self.source.is_some() && self.lag.age(now, watermark).is_none();
        is_first_copy && self.rules.tombstone_time.is_some_and(|kept| now.since(self.began_at) > kept)
    }

    /// Takes in the source's metadata. Returns a route on which the partition is to be aligned.
    pub fn surveyed(&mut self, sighting: Sighting) -> Option<Route> {
        let route = match sighting {
            Sighting::Led(route)
                if route.topic_id.is_zero() || self.rules.topic_id.is_none_or(|id| id == route.topic_id) =>
            {
                route
            }
            Sighting::Led(_) => return self.fail_outside(Failure::Recreated),
            Sighting::OtherCluster(id) => return self.fail_outside(Failure::OtherCluster(id)),
            // The broker that was asked may be behind. The leader's responses decide.
            Sighting::Missing | Sighting::Unknown(_) if self.route.is_some() => return None,
            Sighting::Missing => return self.fail_outside(Failure::Deleted),
            Sighting::Unknown(trouble) => {
                self.release(Some(trouble));
                return None;
            }
        };
        if self.route.is_some_and(|held| held == route || held.epoch > route.epoch) {
            return None;
        }
        if self.failed_on == Some(route) || self.failure.as_ref().is_some_and(|failure| !failure.depends_on_leader()) {
            self.release(None);
            return None;
        }
        self.route = Some(route);
        self.turn += 1;
        self.source = None;
        self.failed_on = None;
        self.silence = Silence::NONE;
        self.markers = MarkerWatch::Idle;
        Some(route)
    }

    /// Gives the route up, so that the next survey finds one.
    pub fn release(&mut self, trouble: Option<Trouble>) -> Step {
        self.route = None;
        self.attempts = self.attempts.saturating_add(1);
        self.trouble = trouble.or(self.trouble.take());
        Step::Release
    }

    /// Fails until the source has another leader.
    pub fn fail(&mut self, failure: Failure) -> Step {
        self.failed_on = self.route;
        self.failure = Some(failure);
        self.lag.forget_source();
        self.damaged = 0;
        self.release(None)
    }

    /// Fails until the metadata says otherwise.
    fn fail_outside(&mut self, failure: Failure) -> Option<Route> {
        self.route = None;
        self.fail(failure);
        None
    }

    /// Returns the epoch whose end the source is asked for; None if our log has nothing to compare.
    #[must_use]
    pub fn question(&self, log: &Log) -> Option<LeaderEpoch> {
        let last = log.last_epoch.filter(|_| log.end > Offset(0) && !self.skips_checks())?;
        // The source knows no epoch above its own. Ours is above it if producers have written here.
        Some(self.route.map(|route| route.epoch).filter(|epoch| epoch.0 >= 0).map_or(last, |epoch| epoch.min(last)))
    }

    fn skips_checks(&self) -> bool {
        self.has_agreed && (planted::active(Bug::UncheckedSource) || planted::active(Bug::ListedTruncation))
    }

    /// Takes in the response to [`Follower::question`]. `parting` is None if there was no question, or the source has no epochs.
    pub fn aligned(&mut self, log: &Log, last: Option<LastBatch>, parting: Option<Parting>) -> Step {
        let Some(route) = self.route else { return Step::Release };
        let has_records = log.start < log.end;
        let ahead =
            log.last_epoch.filter(|_| has_records && route.epoch.0 >= 0).map_or(0, |last| last.0 - route.epoch.0);
        if (1..EPOCH_JUMP / 2).contains(&ahead) {
            return self.source_went_back();
        }
        let parting = parting.filter(|parting| parting.common_end < log.end);
        // Only an earlier epoch of the source's own cluster can have ended there.
        let is_earlier = (-EPOCH_JUMP / 2..0).contains(&ahead);
        let may_be_superseded =
            |parting: &Parting| self.rules.tombstone_time.is_some() && is_earlier && parting.source_end >= log.end;
        self.superseded = parting.filter(may_be_superseded).map(|it| it.common_end.max(log.start)..it.source_end);
        if let Some(parting) = parting.filter(|_| self.superseded.is_none()) {
            // No leader loses records within its own epoch.
            let has_shrunk = parting.epoch == route.epoch && log.last_epoch == Some(route.epoch);
            if has_shrunk && self.rules.topic_id.is_none() {
                return self.fail(Failure::Recreated);
            }
            return self.diverged(log, parting.common_end);
        }
        let is_old = |kept| last.is_some_and(|last| last.age > kept);
        self.is_stale |=
            self.lag.age(self.began_at, log.watermark).is_none() && self.rules.tombstone_time.is_some_and(is_old);
        let header = last.map(|last| last.header).filter(|header| BatchHeader::read(header).is_ok());
        self.comparing = header.filter(|_| has_records && self.superseded.is_none() && !self.skips_checks());
        Step::Fetch(self.position(log))
    }

    /// The source has never had our records from `from` on.
    fn diverged(&mut self, log: &Log, from: Offset) -> Step {
        if log.start == log.end || self.rules.always_truncates || (self.rules.recovers && !self.has_agreed) {
            return Step::Truncate(from);
        }
        self.fail(Failure::Diverged { from: from.max(log.start), end: log.end })
    }

    /// Returns the epoch that a fetch names, so that the source checks its log against ours.
    #[must_use]
    pub fn fetch_epoch(&self, log: &Log) -> Option<LeaderEpoch> {
        log.last_epoch.filter(|_| log.start < log.end && self.superseded.is_none())
    }

    /// The source's epoch is below that of our last batch.
    fn source_went_back(&mut self) -> Step {
        if self.rules.topic_id.is_none() {
            return self.fail(Failure::Recreated);
        }
        self.release(Some(Trouble::new(
            "The source's leader has an older epoch than the last batch here.",
            "This passes if that broker is behind its cluster. Otherwise this topic is not a copy of the source's.",
        )))
    }

    fn position(&self, log: &Log) -> Offset {
        match &self.superseded {
            Some(offsets) => offsets.start,
            None if self.comparing.is_some() => log.end.plus(-1),
            None => log.end,
        }
    }

    /// Returns whether the next batch of the source has to show that the logs agree.
    fn awaits_proof(&self) -> bool {
        self.comparing.is_some() || self.superseded.is_some()
    }

    /// Takes in a fetch response without an error.
    pub fn fetched(&mut self, now: Monotonic, log: &Log, fetched: &Fetched<'_>) -> Step {
        if planted::active(Bug::ListedTruncation) && self.source.is_none() && fetched.source.watermark < log.end {
            return Step::Truncate(fetched.source.watermark);
        }
        let skip = match self.compare(log, fetched) {
            Ok(skip) => skip,
            Err(step) => return step,
        };
        let batches = &fetched.batches[skip..];
        if let Some(Ok((first, _))) = StoredBatches::new(batches).next()
            && first.leader_epoch() > self.rules.epoch
        {
            return self.release(Some(Trouble::new(
                "The source's leader epoch is above the one here, so its batches wait.",
                "The mirror raises the epoch here within seconds, unless it reports another trouble.",
            )));
        }
        if self.may_lack_tombstones(now, log) && batches::has_gap(batches, log.end) {
            return self.fail(Failure::Tombstones);
        }
        self.has_agreed = true;
        if let Some(first) = self.hear(now, log, fetched.source) {
            return self.fail(Failure::MissingMarker(first));
        }
        Step::Append { skip, start: self.rules.follows_start.then_some(fetched.source.start) }
    }

    /// Checks the beginning of a response. Returns the number of its bytes that the log already has.
    fn compare(&mut self, log: &Log, fetched: &Fetched<'_>) -> Result<usize, Step> {
        let (first, bytes) = match StoredBatches::new(fetched.batches).next() {
            Some(Ok(first)) => first,
            Some(Err(_)) => return Err(self.damaged(log)),
            None if fetched.is_first && !fetched.batches.is_empty() => return Err(self.damaged(log)),
            // A new leader's high watermark may be below our end for a moment.
            None if self.superseded.is_some() => return Err(Step::Fetch(self.position(log))),
            None if self.comparing.is_some() && (!fetched.is_first || fetched.source.watermark < log.end) => {
                return Err(Step::Fetch(self.position(log)));
            }
            None => {
                self.comparing = None;
                return Ok(0);
            }
        };
        if let Some(offsets) = self.superseded.take().filter(|offsets| first.offset() < offsets.end) {
            return Err(self.diverged(log, offsets.start));
        }
        // Compaction may have removed our last batch from the source.
        let Some(ours) = self.comparing.take().filter(|_| first.offset() < log.end) else { return Ok(0) };
        if first.verify(bytes).is_err() {
            return Err(self.damaged(log));
        }
        if !BatchHeader::read(&ours).is_ok_and(|ours| batches::is_same(&ours, &first)) {
            return Err(self.fail(Failure::Unrelated(log.end.plus(-1))));
        }
        Ok(bytes.len())
    }

    fn may_lack_tombstones(&self, now: Monotonic, log: &Log) -> bool {
        let Some(kept) = self.rules.tombstone_time.filter(|_| log.start < log.end) else { return false };
        let age = self.lag.age(now, log.watermark);
        let is_accepted = self.rules.recovers && age.is_none_or(|age| age > now.since(self.began_at));
        !is_accepted && age.map_or(self.is_stale, |age| age > kept)
    }

    fn hear(&mut self, now: Monotonic, log: &Log, source: SourceLog) -> Option<Offset> {
        self.source = Some(source);
        self.lag.heard(now, source.watermark, log.watermark);
        self.markers.heard(&source, log)
    }

    /// Takes in a response that leaves the partition out, because nothing has changed on the source (KIP-227).
    pub fn unchanged(&mut self, now: Monotonic, log: &Log) {
        if let Some(first) = self.source.and_then(|source| self.hear(now, log, source)) {
            self.fail(Failure::MissingMarker(first));
        }
    }

    /// Returns the fetch offset of a compacted partition that was behind at several calls in a row, and got no batch.
    /// Other partitions have no gaps, and their empty responses come from slow remote storage.
    pub fn silent_at(&mut self, log: &Log) -> Option<Offset> {
        let is_behind = self.awaits_proof() || self.source.is_some_and(|source| source.watermark > log.end);
        let at = (is_behind && self.rules.tombstone_time.is_some()).then_some(self.position(log));
        let looks = if at == self.silence.at { self.silence.looks % SILENT_LOOKS + 1 } else { 1 };
        self.silence = Silence { at, looks };
        at.filter(|_| looks == SILENT_LOOKS)
    }

    /// Returns what stands for the source's response if it has no batch from the fetch offset to `watermark`: a batch without
    /// records over those offsets. It ends at a high watermark that was known before that fetch, so it covers no later record.
    ///
    /// `last` is where the source ends the epoch of our last batch. Offsets before that keep their epoch, or a mirror in the other
    /// direction would find that the logs part there.
    #[must_use]
    pub fn filler(&self, log: &Log, watermark: Offset, last: Option<(LeaderEpoch, Offset)>) -> Vec<u8> {
        let Some((source, route)) = self.source.zip(self.route).filter(|_| !self.awaits_proof()) else {
            return Vec::new();
        };
        let last = last.filter(|(epoch, end)| log.last_epoch == Some(*epoch) && *end > log.end);
        let (epoch, end) = last.unwrap_or((route.epoch, watermark));
        let end = end.min(watermark).min(source.watermark);
        if end > log.end { batches::filler(log.end..end, epoch) } else { Vec::new() }
    }

    /// Takes in that the batches of a response are in the log. Returns whether that ends a trouble or a failure.
    pub fn appended(&mut self) -> bool {
        self.attempts = 0;
        self.damaged = 0;
        self.trouble.take().is_some() | self.failure.take().is_some()
    }

    /// Takes in that the batch at the end of the log has arrived damaged. The fetches go on, because they make the source repair it.
    pub fn damaged(&mut self, log: &Log) -> Step {
        self.damaged += 1;
        if self.damaged <= DAMAGE_RETRIES {
            return self.release(None);
        }
        let step = self.fail(Failure::Damaged(log.end));
        self.failed_on = None;
        step
    }

    /// Takes in the source's log start, after it has refused the fetch offset. Its end is not asked for: a new leader may not
    /// know it yet, so it is never a reason to truncate.
    pub fn out_of_range(&mut self, log: &Log, start: Offset) -> Step {
        if start <= self.position(log) {
            return self.release(Some(Trouble::new(
                format!("The source's log ends before offset {}, where this one ends.", log.end),
                "This passes if the source has just elected a leader. Otherwise it has lost records: stop the topic, or delete it.",
            )));
        }
        if let Some(offsets) = self.superseded.as_mut().filter(|_| start <= log.end) {
            offsets.start = start;
            return Step::Fetch(start);
        }
        self.comparing = None;
        self.superseded = None;
        if start == log.end {
            return Step::Fetch(log.end);
        }
        if log.start < log.end && !self.rules.follows_start {
            return self.fail(Failure::Gap { end: log.end, start });
        }
        if log.end > Offset(0) {
            self.lost_offsets += start.0.abs_diff(log.end.0);
        }
        Step::Restart(start)
    }
}
