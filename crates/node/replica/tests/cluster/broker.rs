//! A broker with its replica: the log, what it knows of the metadata, whom it copies, and who copies from it.

use super::log::{Entry, Log};
use ottla_host::Monotonic;
use ottla_metadata::survey::LogEnd;
use ottla_replica::fetch::{Effect, Fetcher, Found, Request, Want, kept_epoch_end, leader_finds};
use ottla_replica::state::{Eligible, Moment, Replica};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// `replica.fetch.backoff.ms`.
const BACKOFF: Duration = Duration::from_millis(100);

/// What a leader has answered about the partition.
#[derive(Clone, Debug)]
pub(super) struct Answer {
    pub(super) found: Found,
    pub(super) entries: Vec<Entry>,
    pub(super) watermark: Offset,
    pub(super) log_start: Offset,
}

/// What a follower has to do next.
pub(super) enum Work {
    Effect(Effect, Answer),
    /// Keep what the log has by now, and go on.
    RequiredAcks(LeaderEpoch),
}

/// A connection to another broker, over which partitions are copied that it leads.
pub(super) struct Source {
    pub(super) fetcher: Fetcher,
    /// Number of the request that is under way.
    pub(super) waits_for: Option<u64>,
    pub(super) work: Option<Work>,
}

impl Source {
    pub(super) fn new() -> Source {
        Source { fetcher: Fetcher::new(BACKOFF), waits_for: None, work: None }
    }
}

/// A record for which a producer waits.
pub(super) struct Write {
    pub(super) offset: Offset,
    pub(super) entry: Entry,
}

pub(super) struct Broker {
    pub(super) is_running: bool,
    /// Broker epoch of this process.
    pub(super) epoch: i64,
    /// Its machine has lost power since this process registered.
    pub(super) has_rebooted: bool,
    /// It may lack records that it had acknowledged, until it is in sync again.
    pub(super) is_damaged: bool,
    pub(super) log: Log,
    /// Everything before it survives a power loss.
    pub(super) kept: Offset,
    /// The high watermark as the checkpoint has it.
    pub(super) checkpoint: Offset,
    pub(super) replica: Option<Replica>,
    /// The image that it has applied.
    pub(super) seen: usize,
    pub(super) eligible: Arc<Eligible>,
    pub(super) sources: BTreeMap<BrokerId, Source>,
    /// Fetch sessions of followers, with what each wants.
    pub(super) sessions: BTreeMap<BrokerId, Option<Want>>,
    pub(super) writes: Vec<Write>,
    /// Offsets of DeleteRecords requests that wait for the followers.
    pub(super) deletions: Vec<Offset>,
}

impl Broker {
    pub(super) fn new() -> Broker {
        Broker {
            is_running: false,
            epoch: -1,
            has_rebooted: false,
            is_damaged: false,
            log: Log::default(),
            kept: Offset(0),
            checkpoint: Offset(0),
            replica: None,
            seen: 0,
            eligible: Arc::default(),
            sources: BTreeMap::new(),
            sessions: BTreeMap::new(),
            writes: Vec::new(),
            deletions: Vec::new(),
        }
    }

    /// The process dies. What is only in memory is gone.
    pub(super) fn die(&mut self) {
        self.is_running = false;
        self.replica = None;
        self.sources.clear();
        self.sessions.clear();
        self.writes.clear();
        self.deletions.clear();
    }

    /// Epoch in which it leads.
    pub(super) fn led_epoch(&self) -> Option<LeaderEpoch> {
        self.replica.as_ref()?.leader().map(|leader| leader.epoch())
    }

    /// Responds to a question of a survey, as `Partition::surveyed_epoch_end` does.
    pub(super) fn end_of(
        &self,
        kept: Offset,
        current: LeaderEpoch,
        epoch: LeaderEpoch,
    ) -> Result<Option<LogEnd>, ErrorCode> {
        self.replica
            .as_ref()
            .filter(|replica| replica.leader_epoch() == current)
            .ok_or(ErrorCode::UNKNOWN_LEADER_EPOCH)?;
        let found = kept_epoch_end(self.log.epochs(), (kept, self.log.end()), epoch);
        Ok(found.map(|found| LogEnd { epoch: found.epoch, end: found.end }))
    }

    pub(super) fn moment(&self, now: Monotonic) -> Moment {
        Moment { now, has_room: true, eligible: self.eligible.clone(), log_start: self.log.start() }
    }

    /// Takes in what a follower wants by now; None if the session is not known.
    pub(super) fn session(&mut self, follower: BrokerId, request: &Request) -> Result<Option<Want>, ErrorCode> {
        if request.session_epoch == 0 {
            self.sessions.insert(follower, None);
        }
        let session = self.sessions.get_mut(&follower).ok_or(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)?;
        if !request.forgotten.is_empty() {
            *session = None;
        }
        *session = request.wants.first().copied().or(*session);
        Ok(*session)
    }

    /// What is found for a follower, without a look at who it is.
    pub(super) fn find(&self, want: &Want, count: usize) -> Answer {
        let own = self.replica.as_ref().map(|replica| replica.leader_epoch());
        let found = match (own, self.led_epoch()) {
            (None, _) => Found::Error(ErrorCode::UNKNOWN_TOPIC_ID),
            (Some(own), _) if own > want.epoch => Found::Error(ErrorCode::FENCED_LEADER_EPOCH),
            (Some(own), _) if own < want.epoch => Found::Error(ErrorCode::UNKNOWN_LEADER_EPOCH),
            (Some(_), None) => Found::Error(ErrorCode::NOT_LEADER_OR_FOLLOWER),
            (Some(_), Some(_)) => leader_finds(self.log.epochs(), (self.log.start(), self.log.end()), want.at),
        };
        let entries = if found == Found::Records { self.log.read(want.at.end, count) } else { Vec::new() };
        let watermark = self.replica.as_ref().map_or(Offset(-1), |replica| replica.watermark());
        Answer { found, entries, watermark, log_start: self.log.start() }
    }
}
