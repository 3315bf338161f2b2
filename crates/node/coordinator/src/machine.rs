//! The interface between a coordinator's state machine and the runtime.

use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::{ProducerEpoch, ProducerId};

/// The time at which something is decided.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// For deadlines.
    pub monotonic: Monotonic,
    /// For timestamps in records.
    pub wall: WallClock,
    /// How far the wall clock is ahead of its reference, if it has jumped or differs from the cluster's.
    pub doubted_ms: i64,
}

impl Now {
    /// Returns the time that decides what has expired.
    pub(crate) fn expiry_time(self) -> WallClock {
        WallClock(self.wall.0.saturating_sub(self.doubted_ms))
    }
}

/// Identifies a caller that waits for an answer. Numbers are not reused while the shard is loaded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Ticket(pub u64);

impl Ticket {
    /// For commands without a waiting caller, such as timers.
    pub const NOBODY: Ticket = Ticket(0);
    /// For a caller that bypasses the queue. The machine must not store this ticket.
    pub const AT_ONCE: Ticket = Ticket(u64::MAX);
}

/// Where a record that is replayed comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// A batch outside a transaction. It takes effect at once.
    Plain,
    /// A transactional batch. It takes effect with the commit marker.
    Transaction(ProducerId, ProducerEpoch),
}

/// The records that must be committed before the answer to a command is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaits<'a> {
    /// All records decided so far. Every command that changes the state needs this.
    Everything,
    /// The records with this [`Machine::subject`].
    Subject(&'a str),
    /// No records: the answer describes the state to an operator and acknowledges nothing.
    Nothing,
}

/// Key and value of a record. A record without a value is a tombstone.
pub type Stored = (Vec<u8>, Option<Vec<u8>>);

/// Answers with the tickets of their callers.
pub type Answers<M> = Vec<(Ticket, Result<<M as Machine>::Answer, <M as Machine>::Refusal>)>;

/// The result of a command to a machine `M`.
pub struct Decision<M: Machine + ?Sized> {
    /// Changes of the state, in order. Those that are records are written in one batch: all or none.
    pub changes: Vec<M::Change>,
    /// Answers to the caller and to earlier callers that were waiting. They are sent once the records that the command
    /// awaits are committed: see [`Machine::awaits`].
    pub answers: Answers<M>,
}

impl<M: Machine> Default for Decision<M> {
    fn default() -> Decision<M> {
        Decision { changes: Vec::new(), answers: Vec::new() }
    }
}

impl<M: Machine> Decision<M> {
    /// Nothing changes; `ticket` gets `answer`.
    #[must_use]
    pub fn answer(ticket: Ticket, answer: Result<M::Answer, M::Refusal>) -> Decision<M> {
        Decision { changes: Vec::new(), answers: vec![(ticket, answer)] }
    }
}

/// A coordinator's state. Only `replay`, `load` and `end_transaction` change it, so the state always matches the log.
pub trait Machine {
    /// An input from a client, a timer or the cluster's metadata.
    type Command;
    /// The result for a client.
    type Answer;
    /// The error of a whole request.
    type Refusal: From<Refused>;
    /// A change of the state: a record, or a volatile change.
    type Change;
    /// The error for a record that cannot be decoded.
    type Fault: std::error::Error;

    /// Returns whether a command, such as a heartbeat, most likely writes no record. The caller's task may then decide
    /// it.
    fn is_light(&self, command: &Self::Command) -> bool;

    /// Returns which records must be committed before the answer to `command` is sent.
    fn awaits<'a>(&self, _command: &'a Self::Command) -> Awaits<'a> {
        Awaits::Everything
    }

    /// Returns the name of the object that `change` affects, if commands wait for it with [`Awaits::Subject`].
    fn subject<'a>(&self, _change: &'a Self::Change) -> Option<&'a str> {
        None
    }

    /// Decides `command`. The caller, identified by `ticket`, gets its answer from this decision or a later one.
    fn decide(&self, command: Self::Command, ticket: Ticket, now: Now) -> Decision<Self>;

    /// Returns the answer for success without a result.
    fn done() -> Self::Answer;

    /// Returns the transaction that a change belongs to; none by default. All records of a decision have the same
    /// origin.
    fn origin(&self, _change: &Self::Change) -> Origin {
        Origin::Plain
    }

    /// Applies a change that was decided.
    fn replay(&mut self, change: Self::Change);

    /// Applies a record of the log. Records of an unknown kind are left out, as Kafka leaves them.
    fn load(&mut self, key: &[u8], value: Option<&[u8]>, origin: Origin) -> Result<(), Self::Fault>;

    /// Applies a marker that is in the log: the transaction of this producer is committed or aborted.
    fn end_transaction(&mut self, producer: ProducerId, committed: bool);

    /// Returns the first decision after loading, which restarts sessions and timers.
    fn begin(&self, now: Now) -> Decision<Self>;

    /// Encodes a change as a record. Returns None for a volatile change.
    ///
    /// # Errors
    /// `Refused::TooLarge` if a value does not fit the record format, such as a string that exceeds its length field.
    fn encode(&self, change: &Self::Change) -> Result<Option<Stored>, Refused>;

    /// Returns the command of the earliest expired timer, if any. Deciding the command postpones or cancels the timer.
    fn due(&self, now: Now) -> Option<Self::Command>;

    /// Postpones the earliest timer, whose records cannot be written, so that it does not block other timers.
    fn put_off(&mut self, until: Monotonic);

    /// The time of the next deadline.
    fn deadline(&self) -> Option<Monotonic>;
}

/// Why the runtime refuses a command or withholds its answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refused {
    /// NOT_COORDINATOR: another broker leads the partition.
    #[error("this broker does not coordinate it")]
    NotCoordinator,
    /// COORDINATOR_LOAD_IN_PROGRESS: the records are being read.
    #[error("the coordinator is being loaded")]
    Loading,
    /// COORDINATOR_NOT_AVAILABLE: the records could not be written or not committed in time.
    #[error("the coordinator cannot write")]
    Unavailable,
    /// RECORD_LIST_TOO_LARGE or the operation's own code: what would be written exceeds what a record or a batch may hold.
    #[error("what follows from the request does not fit a batch")]
    TooLarge,
    /// INVALID_PRODUCER_EPOCH: the partition knows a newer epoch of the producer.
    #[error("a newer epoch of the producer is known")]
    ProducerFenced,
    /// TRANSACTION_COORDINATOR_FENCED: the partition has a marker of a newer transaction coordinator.
    #[error("a newer transaction coordinator is known")]
    CoordinatorFenced,
}
