//! A follower's fetcher as numbers: which partitions it copies from one leader, what it asks for next, and what an answer
//! means. Events in, effects out; nothing else (`AbstractFetcherThread`, `FetchSessionHandler`).
//!
//! ```text
//! Follow ─► Fetching ── answer ──► Working ── Moved ──► Fetching
//!              │                     └─ Failed ─► Resting ─► Fetching
//!              └── fenced ─► Fenced, until a newer epoch is followed
//! ```
//!
//! The leader keeps a session (KIP-227): it remembers what it was asked for, so that a request names only what has changed.
//! The fetcher remembers it, too. An answer counts only if the partition still wants exactly that: after a truncation, or in
//! another leader epoch, the records of an older answer would not belong at the end of the log.

mod divergence;
mod session;

#[cfg(test)]
mod tests;

pub use divergence::{common_end, kept_epoch_end, leader_finds, mirror_finds};
pub use session::SessionError;

use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_log::epochs::EpochEnd;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use session::Session;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// Shortest rest of a partition whose leader does not know yet that it leads.
const REST_MIN: Duration = Duration::from_millis(10);

/// A partition as requests name it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PartitionId {
    /// Id of its topic.
    pub topic: Uuid,
    /// Index in its topic.
    pub index: PartitionIndex,
}

/// Values by partition. The hash has a fixed seed, so that simulations repeat. Clients cannot choose the ids.
pub type PartitionMap<T> = HashMap<PartitionId, T, foldhash::fast::FixedState>;

/// Where a log starts and ends, as a follower reports it to its leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    /// Offset of its first record. DeleteRecords waits until the leader has heard of it.
    pub start: Offset,
    /// Offset after its last record.
    pub end: Offset,
    /// Newest leader epoch in it.
    pub last_epoch: Option<LeaderEpoch>,
}

/// What happens to a partition of a fetcher.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Event {
    /// It is copied from this leader in `epoch`. Metadata that leaves the leader epoch as it is changes nothing.
    Follow {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
        /// The own log, since the partition follows in this epoch.
        at: Position,
        /// Own high watermark.
        watermark: Offset,
    },
    /// It is not copied any more.
    Leave,
    /// The leader has answered the last request.
    Answered(Found),
    /// An effect was carried out in `epoch`, and the log ends here now.
    Moved {
        /// Epoch of the effect.
        epoch: LeaderEpoch,
        /// The own log.
        at: Position,
    },
    /// The leader's log, as [`Effect::AskBounds`] asked for it.
    Bounds {
        /// Epoch of the effect.
        epoch: LeaderEpoch,
        /// Log start of the leader.
        start: Offset,
        /// Log end of the leader.
        end: Offset,
    },
    /// An effect could not be carried out. The log ends at `at`.
    Failed {
        /// Epoch of the effect.
        epoch: LeaderEpoch,
        /// The own log.
        at: Position,
        /// The leader's error, where it is one.
        code: ErrorCode,
    },
}

/// What a leader has answered about a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Found {
    /// Records, or none.
    Records,
    /// The logs part before the fetch offset: this is where the leader's log has the end of the last fetched epoch, or of the
    /// one before it.
    Diverging(EpochEnd),
    /// An error.
    Error(ErrorCode),
}

/// What has to be done for a partition. All but `Stop` end with [`Event::Moved`], [`Event::Bounds`] or [`Event::Failed`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Append the records of the answer, if any, at `from`, and take over high watermark and log start.
    Append {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
        /// Own end.
        from: Offset,
    },
    /// Truncate the log to where it parts from the leader's: see [`common_end`].
    TruncateFor {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
        /// What the leader has answered.
        leader: EpochEnd,
    },
    /// Truncate the log.
    Truncate {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
        /// The new end.
        to: Offset,
    },
    /// Remove all records; the log goes on at this offset.
    Restart {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
        /// The new start.
        at: Offset,
    },
    /// Ask the leader for start and end of its log (ListOffsets with the leader epoch).
    AskBounds {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
    },
    /// The leader has the next records only in remote storage: go on behind a remote segment (KIP-405).
    StartBehindTier {
        /// Epoch of the leader.
        epoch: LeaderEpoch,
    },
    /// The leader is in a newer epoch: nothing is fetched until metadata has it, too.
    Stop,
}

/// What a request asks of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Want {
    /// The partition.
    pub partition: PartitionId,
    /// Epoch of the leader, as this broker knows it.
    pub epoch: LeaderEpoch,
    /// Where its log starts and ends: a promise that everything between is there.
    pub at: Position,
}

/// A fetch request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request {
    /// Id of the session; 0 for none yet.
    pub session_id: i32,
    /// Which request of the session it is; 0 begins one.
    pub session_epoch: i32,
    /// Partitions to add to the session, or to change in it.
    pub wants: Vec<Want>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Fetching,
    /// An effect is being carried out.
    Working,
    /// After a failure, until then.
    Resting(Monotonic),
    Fenced,
}

/// A partition that is copied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Copied {
    epoch: LeaderEpoch,
    at: Position,
    phase: Phase,
    /// When it began to follow in this epoch.
    since: Monotonic,
    /// What the leader's session has of it.
    asked: Option<(LeaderEpoch, Position)>,
    /// Whether it is known to be among the changed partitions.
    is_listed: bool,
}

/// All partitions that are copied over one connection to one leader.
#[derive(Clone, Debug)]
pub struct Fetcher {
    /// How long a partition rests after an error (`replica.fetch.backoff.ms`).
    backoff: Duration,
    session: Session,
    partitions: PartitionMap<Copied>,
    /// Partitions that the session may have otherwise than they want to be. One can be listed several times.
    changed: Vec<PartitionId>,
    /// Resting partitions by the end of their rest. One that has gone on since is skipped.
    resting: BTreeSet<(Monotonic, PartitionId)>,
    /// Requests that named all partitions.
    full_requests: usize,
}

impl Fetcher {
    /// A fetcher without partitions.
    #[must_use]
    pub fn new(backoff: Duration) -> Fetcher {
        Fetcher {
            backoff,
            session: Session::default(),
            partitions: PartitionMap::default(),
            changed: Vec::new(),
            resting: BTreeSet::new(),
            full_requests: 0,
        }
    }

    /// Whether it has no partitions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// When the next partition has rested, if one does.
    #[must_use]
    pub fn rested_at(&self) -> Option<Monotonic> {
        self.resting.first().map(|(at, _)| *at)
    }

    /// Returns whether the leader's session has the partition at its present end, and has reported no error for it.
    #[must_use]
    pub fn is_up_to_date(&self, id: PartitionId) -> bool {
        let copied = self.partitions.get(&id);
        copied.is_some_and(|copied| copied.phase == Phase::Fetching && copied.asked == Some((copied.epoch, copied.at)))
    }

    /// The next request; None while nothing can be fetched.
    pub fn request(&mut self, now: Monotonic) -> Option<Request> {
        self.wake(now);
        if self.session.is_new() {
            self.forget_session();
        }
        let (mut wants, forgotten) = self.take_changes();
        if self.session.is_empty() && forgotten.is_empty() {
            return None;
        }
        if self.session.is_new() && !wants.is_empty() {
            // Where a leader keeps no session, an answer that is full would have the same partitions each time.
            let first = self.full_requests % wants.len();
            wants.rotate_left(first);
            self.full_requests += 1;
        }
        let (session_id, session_epoch) = self.session.next();
        Some(Request { session_id, session_epoch, wants, forgotten })
    }

    /// Returns the partitions to add to the session or to change in it, and those to remove from it.
    fn take_changes(&mut self) -> (Vec<Want>, Vec<PartitionId>) {
        self.changed.sort_unstable();
        let (mut wants, mut forgotten) = (Vec::with_capacity(self.changed.len()), Vec::new());
        for id in self.changed.drain(..) {
            if let Some(copied) = self.partitions.get_mut(&id) {
                copied.is_listed = false;
                let (asked, Copied { epoch, at, phase, .. }) = (copied.asked.take(), *copied);
                if phase == Phase::Fetching {
                    copied.asked = Some((epoch, at));
                    if asked != copied.asked {
                        wants.push(Want { partition: id, epoch, at });
                    }
                    if asked.is_none() {
                        self.session.holds(id);
                    }
                    continue;
                }
            }
            if self.session.loses(id) {
                forgotten.push(id);
            }
        }
        (wants, forgotten)
    }

    /// The leader has answered the last request as a whole, with the session that it keeps; 0 for none. The answers for the
    /// partitions are told one by one, before the next request.
    pub fn answered(&mut self, session_id: i32) {
        self.session.answered(session_id);
    }

    /// The last request has failed as a whole, or nothing came back. The next one names all partitions again.
    pub fn failed(&mut self, error: SessionError) {
        self.session.failed(error);
    }

    /// Takes in what happens to a partition, and returns what has to be done for it.
    pub fn step(&mut self, now: Monotonic, id: PartitionId, event: Event) -> Option<Effect> {
        if let Event::Follow { epoch, at, watermark } = event {
            return self.follow(now, id, epoch, at, watermark);
        }
        let copied = self.partitions.get_mut(&id)?;
        let backoff = self.backoff;
        let effect = match event {
            Event::Follow { .. } => None,
            Event::Leave => {
                self.partitions.remove(&id);
                self.changed.push(id);
                return None;
            }
            // A leader may learn of its epoch, its partition or its topic a moment after its followers, and producers wait
            // meanwhile. So the rest is short at first, and doubles.
            Event::Answered(
                found @ Found::Error(
                    ErrorCode::NOT_LEADER_OR_FOLLOWER
                    | ErrorCode::UNKNOWN_LEADER_EPOCH
                    | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                    | ErrorCode::UNKNOWN_TOPIC_ID,
                ),
            ) => copied.answered(found, now + now.since(copied.since).max(REST_MIN).min(backoff)),
            Event::Answered(found) => copied.answered(found, now + backoff),
            Event::Moved { epoch, at } => copied.moved(epoch, at),
            Event::Bounds { epoch, start, end } => copied.bounded(epoch, start, end, now + backoff),
            Event::Failed { epoch, at, code } => copied.failed(epoch, at, code, now + backoff),
        };
        if let Phase::Resting(until) = copied.phase {
            self.resting.insert((until, id));
        }
        if !std::mem::replace(&mut copied.is_listed, true) {
            self.changed.push(id);
        }
        effect
    }

    /// A partition starts anew with every leader epoch, also under the same leader. A log without epochs has nothing that the
    /// leader could compare, and is believed up to its high watermark.
    fn follow(
        &mut self,
        now: Monotonic,
        id: PartitionId,
        epoch: LeaderEpoch,
        at: Position,
        watermark: Offset,
    ) -> Option<Effect> {
        let known = self.partitions.get(&id);
        if known.is_some_and(|copied| copied.epoch >= epoch) {
            return None;
        }
        let asked = known.and_then(|copied| copied.asked);
        let must_truncate = at.last_epoch.is_none() && watermark < at.end;
        let phase = if must_truncate { Phase::Working } else { Phase::Fetching };
        self.partitions.insert(id, Copied { epoch, at, phase, since: now, asked, is_listed: true });
        self.changed.push(id);
        must_truncate.then_some(Effect::Truncate { epoch, to: watermark })
    }

    fn wake(&mut self, now: Monotonic) {
        while let Some((until, id)) = self.resting.first().copied().filter(|(until, _)| *until <= now) {
            self.resting.pop_first();
            if let Some(copied) = self.partitions.get_mut(&id).filter(|copied| copied.phase == Phase::Resting(until)) {
                copied.phase = Phase::Fetching;
                self.changed.push(id);
            }
        }
    }

    /// The leader remembers nothing: the next request names every partition.
    fn forget_session(&mut self) {
        self.session.clear();
        for (id, copied) in &mut self.partitions {
            copied.asked = None;
            self.changed.push(*id);
        }
    }
}

impl Copied {
    fn answered(&mut self, found: Found, rested_at: Monotonic) -> Option<Effect> {
        let epoch = self.epoch;
        let is_late = self.asked != Some((epoch, self.at)) && !planted::active(Bug::LateRecords);
        if self.phase != Phase::Fetching || is_late {
            return None;
        }
        self.phase = Phase::Working;
        match found {
            Found::Records => Some(Effect::Append { epoch, from: self.at.end }),
            // Nothing else of this answer is used: its high watermark may lie beyond where the logs part.
            Found::Diverging(leader) => Some(Effect::TruncateFor { epoch, leader }),
            Found::Error(ErrorCode::OFFSET_OUT_OF_RANGE) => Some(Effect::AskBounds { epoch }),
            Found::Error(ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE) => Some(Effect::StartBehindTier { epoch }),
            Found::Error(code) => self.fail(code, rested_at),
        }
    }

    fn moved(&mut self, epoch: LeaderEpoch, at: Position) -> Option<Effect> {
        if self.is_work_of(epoch) {
            self.phase = Phase::Fetching;
            self.at = at;
        }
        None
    }

    /// What to do where the leader does not have the own end. If it has, its log has grown meanwhile, or the epochs differ
    /// in a way that no truncation mends: the partition rests before it asks again.
    fn bounded(&mut self, epoch: LeaderEpoch, start: Offset, end: Offset, rested_at: Monotonic) -> Option<Effect> {
        if !self.is_work_of(epoch) {
            return None;
        }
        if self.at.end > end {
            Some(Effect::Truncate { epoch, to: end })
        } else if self.at.end < start {
            Some(Effect::Restart { epoch, at: start })
        } else {
            self.phase = Phase::Resting(rested_at);
            None
        }
    }

    fn failed(&mut self, epoch: LeaderEpoch, at: Position, code: ErrorCode, rested_at: Monotonic) -> Option<Effect> {
        if !self.is_work_of(epoch) {
            return None;
        }
        self.at = at;
        self.fail(code, rested_at)
    }

    /// Either side's metadata may be behind, so that most errors pass. A leader in a newer epoch does not come back.
    fn fail(&mut self, code: ErrorCode, rested_at: Monotonic) -> Option<Effect> {
        let is_fenced = code == ErrorCode::FENCED_LEADER_EPOCH;
        self.phase = if is_fenced { Phase::Fenced } else { Phase::Resting(rested_at) };
        is_fenced.then_some(Effect::Stop)
    }

    fn is_work_of(&self, epoch: LeaderEpoch) -> bool {
        self.phase == Phase::Working && self.epoch == epoch
    }
}
