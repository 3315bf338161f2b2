//! The share coordinator as a machine: it validates each operation and decides its record.

use super::command::{Answer, Command, Operation, ShareKey, StateError, StateWrite, StoredState, Summary, UNRESOLVED};
use super::states::{Change, Progress, Snapshot, State, States, UNKNOWN};
use super::{checkpoint, combine, record};
use crate::machine::{Decision, Machine, Now, Origin, Refused, Stored, Ticket};
use crate::memory::{Footprint, ID_BYTES};
use ottla_host::planted::{self, Bug};
use ottla_host::{Monotonic, WallClock};
use ottla_metadata::Image;
use ottla_wire::ids::{PartitionIndex, ProducerId};
use ottla_wire::{DecodeError, ErrorCode};
use std::cmp::Ordering;
use std::sync::Arc;

/// With more state batches, a snapshot would not fit into a record batch. Writes then go on as updates.
const SNAPSHOT_BATCHES_MAX: usize = 40_000;

/// The changes of an operation, and its answer.
type Applied = Result<(Vec<Change>, Answer), StateError>;

/// The share coordinator of one partition of `__share_group_state`.
pub struct ShareStates {
    pub(super) states: States,
    updates_per_snapshot: usize,
}

impl Footprint for ShareStates {
    fn memory_bytes(&self) -> usize {
        let states = self.states.all.iter();
        states.map(|(key, state)| ID_BYTES + key.group.len() + size_of_val(&*state.current.progress.batches)).sum()
    }
}

impl ShareStates {
    /// Returns an empty coordinator. `updates_per_snapshot` is `share.coordinator.snapshot.update.records.per.snapshot`.
    #[must_use]
    pub fn new(updates_per_snapshot: usize, image: Arc<Image>) -> ShareStates {
        ShareStates { states: States::new(image), updates_per_snapshot }
    }

    fn apply(&self, key: ShareKey, operation: Operation, now: WallClock) -> Applied {
        require(key.partition >= 0, "The partition id cannot be a negative number.")?;
        match operation {
            Operation::Initialize { state_epoch, start } => self.initialize(key, state_epoch, start, now),
            Operation::Read { leader_epoch } => self.read(key, leader_epoch, now),
            Operation::Write(write) => self.write(key, &write, now),
            Operation::Delete => {
                self.check_partition(&key)?;
                let tombstone = self.states.all.contains_key(&key).then_some(Change::Snapshot(key, None));
                Ok((Vec::from_iter(tombstone), Answer::Done))
            }
            Operation::Summarize => {
                self.check_partition(&key)?;
                Ok((Vec::new(), Answer::Summary(summary(self.states.all.get(&key)))))
            }
        }
    }

    fn initialize(&self, key: ShareKey, state_epoch: i32, start: i64, now: WallClock) -> Applied {
        require(state_epoch >= 0, NEGATIVE_STATE_EPOCH)?;
        require(start >= UNRESOLVED, NEGATIVE_START)?;
        let former = self.states.all.get(&key);
        if former.is_some_and(|former| former.current.state_epoch > state_epoch) {
            return Err(ErrorCode::FENCED_STATE_EPOCH.into());
        }
        self.check_partition(&key)?;
        // A late copy of the request must not erase what the group has finished since the first copy.
        let is_repeated =
            |former: &State| former.current.progress.start == start || former.initial_start == Some(start);
        if former.is_some_and(|former| former.current.state_epoch == state_epoch && is_repeated(former)) {
            return Ok((Vec::new(), Answer::Done));
        }
        let progress = Progress {
            snapshot_epoch: former.map_or(0, |former| former.current.progress.snapshot_epoch.wrapping_add(1)),
            leader_epoch: 0,
            start,
            complete_count: if start == UNRESOLVED { UNKNOWN } else { 0 },
            batches: Vec::new(),
        };
        let snapshot = Snapshot { progress, state_epoch, created_ms: now.0, written_ms: now.0 };
        Ok((vec![Change::Snapshot(key.clone(), Some(snapshot)), Change::Initialized(key, start)], Answer::Done))
    }

    /// A newer leader's epoch is committed before the leader gets the state. From then on no older leader can write, so
    /// the new leader has every acknowledgement that an older leader has confirmed.
    fn read(&self, key: ShareKey, leader_epoch: i32, now: WallClock) -> Applied {
        require(leader_epoch >= 0, NEGATIVE_LEADER_EPOCH)?;
        let state =
            self.state_for(&key, leader_epoch, "Read operation on uninitialized share partition not allowed.")?;
        self.check_partition(&key)?;
        let Snapshot { progress, state_epoch, .. } = &state.current;
        let stored =
            StoredState { state_epoch: *state_epoch, start: progress.start, batches: progress.batches.clone() };
        let fencing = Progress { leader_epoch, batches: Vec::new(), ..*progress };
        let first_read = state.is_unread.then(|| Change::Read(key.clone()));
        let record = (leader_epoch > state.fence).then(|| self.record(key, state, fencing, now));
        Ok((record.into_iter().chain(first_read).collect(), Answer::State(stored)))
    }

    /// A group that is deleted and created again starts with low state epochs. So a leader with the former group's state
    /// may have a higher epoch, or the same one. It has not read the new state then, and a leader that reads it has dropped
    /// the old one.
    fn write(&self, key: ShareKey, write: &StateWrite, now: WallClock) -> Applied {
        require(write.leader_epoch >= 0, NEGATIVE_LEADER_EPOCH)?;
        require(write.state_epoch >= 0, NEGATIVE_STATE_EPOCH)?;
        let absent = "Write operation on uninitialized share partition not allowed.";
        let state = self.state_for(&key, write.leader_epoch, absent)?;
        if state.current.state_epoch != write.state_epoch || state.is_unread {
            return Err(ErrorCode::FENCED_STATE_EPOCH.into());
        }
        self.check_partition(&key)?;
        let stored = &state.current.progress;
        let start = write.start.max(stored.start);
        // The count belongs to a start offset, and writes may arrive out of order.
        let complete_count = match write.start.cmp(&stored.start) {
            Ordering::Less => stored.complete_count,
            Ordering::Equal => write.complete_count.max(stored.complete_count),
            Ordering::Greater => write.complete_count,
        };
        // An initialization has reset the stored leader epoch. The next leader needs it to find records that its log has lost.
        let leader_epoch = stored.leader_epoch.max(state.fence);
        let batches = combine(&[], &write.batches, start);
        let update = Progress { leader_epoch, start, complete_count, batches, ..*stored };
        Ok((vec![self.record(key, state, update, now)], Answer::Done))
    }

    /// Returns `update` as an update record, or as a snapshot if enough updates have accumulated.
    fn record(&self, key: ShareKey, state: &State, update: Progress, now: WallClock) -> Change {
        let stored = &state.current.progress.batches;
        if state.updates < self.updates_per_snapshot || stored.len() > SNAPSHOT_BATCHES_MAX {
            return Change::Update(key, update);
        }
        let stored = if planted::active(Bug::BareSnapshot) { &[] } else { stored.as_slice() };
        let batches = combine(stored, &update.batches, update.start);
        let progress = Progress { snapshot_epoch: update.snapshot_epoch.wrapping_add(1), batches, ..update };
        let state_epoch = state.current.state_epoch;
        Change::Snapshot(key, Some(Snapshot { progress, state_epoch, created_ms: now.0, written_ms: now.0 }))
    }

    /// Returns the state for a leader that is not fenced. `absent` is the error text if there is no state.
    fn state_for(&self, key: &ShareKey, leader_epoch: i32, absent: &'static str) -> Result<&State, StateError> {
        let state = self.states.all.get(key).ok_or_else(|| invalid(absent))?;
        if state.fence > leader_epoch && !planted::active(Bug::DeposedWriter) {
            return Err(ErrorCode::FENCED_LEADER_EPOCH.into());
        }
        Ok(state)
    }

    fn check_partition(&self, key: &ShareKey) -> Result<(), StateError> {
        let topic = self.states.image.topic_by_id(&key.topic);
        let exists = topic.is_some_and(|topic| topic.partitions.contains_key(&PartitionIndex(key.partition)));
        if exists { Ok(()) } else { Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into()) }
    }

    fn sweep(&self) -> Vec<Change> {
        let deleted = self.states.all.keys().filter(|key| self.states.deleted.contains(&key.topic));
        deleted.map(|key| Change::Snapshot(key.clone(), None)).chain([Change::Swept]).collect()
    }
}

const NEGATIVE_LEADER_EPOCH: &str = "The leader epoch cannot be a negative number.";
const NEGATIVE_START: &str = "The start offset cannot be below -1.";
const NEGATIVE_STATE_EPOCH: &str = "The state epoch cannot be a negative number.";

fn invalid(message: &'static str) -> StateError {
    StateError { code: ErrorCode::INVALID_REQUEST, message: message.into() }
}

fn require(holds: bool, message: &'static str) -> Result<(), StateError> {
    if holds { Ok(()) } else { Err(invalid(message)) }
}

fn summary(state: Option<&State>) -> Summary {
    let Some(State { current: Snapshot { progress, state_epoch, .. }, .. }) = state else {
        return Summary::ABSENT;
    };
    let Progress { leader_epoch, start, complete_count, .. } = *progress;
    Summary { state_epoch: *state_epoch, leader_epoch, start, complete_count }
}

impl Machine for ShareStates {
    type Command = Command;
    type Answer = Answer;
    type Refusal = StateError;
    type Change = Change;
    type Fault = DecodeError;

    fn is_light(&self, command: &Command) -> bool {
        matches!(command, Command::Apply(_, Operation::Summarize))
    }

    fn decide(&self, command: Command, ticket: Ticket, now: Now) -> Decision<ShareStates> {
        let (changes, answer) = match command {
            Command::Apply(key, operation) => match self.apply(key, operation, now.wall) {
                Ok(applied) => applied,
                Err(error) => return Decision::answer(ticket, Err(error)),
            },
            Command::Checkpoint(after) => {
                let (changes, next) = checkpoint::page(&self.states, after.as_ref(), now.wall);
                (changes, Answer::Checkpointed(next))
            }
            // The tombstones follow by a timer, because the image must be applied even while no record can be written.
            Command::Image(image) => (vec![Change::Image(image, now.monotonic)], Answer::Done),
            Command::Sweep => (self.sweep(), Answer::Done),
        };
        Decision { changes, answers: vec![(ticket, Ok(answer))] }
    }

    fn done() -> Answer {
        Answer::Done
    }

    fn replay(&mut self, change: Change) {
        self.states.replay(change);
    }

    fn load(&mut self, key: &[u8], value: Option<&[u8]>, _: Origin) -> Result<(), DecodeError> {
        if let Some(change) = record::decode(key, value)? {
            self.states.replay(change);
        }
        Ok(())
    }

    /// The topic has no transactions.
    fn end_transaction(&mut self, _: ProducerId, _: bool) {}

    fn begin(&self, _: Now) -> Decision<ShareStates> {
        Decision::default()
    }

    fn encode(&self, change: &Change) -> Result<Option<Stored>, Refused> {
        record::encode(change).map_err(|_| Refused::TooLarge)
    }

    fn due(&self, now: Now) -> Option<Command> {
        self.states.sweep_at.filter(|at| *at <= now.monotonic).map(|_| Command::Sweep)
    }

    fn put_off(&mut self, until: Monotonic) {
        self.states.sweep_at = self.states.sweep_at.map(|_| until);
    }

    fn deadline(&self) -> Option<Monotonic> {
        self.states.sweep_at
    }
}
