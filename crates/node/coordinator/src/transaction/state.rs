//! The state of one transactional id, and its transitions.

use super::command::{Producer, TopicPartition};
use ottla_host::CollectTree;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeSet;

/// Level of `transaction.version` from which each end of a transaction bumps the producer epoch (KIP-890).
pub const EPOCH_BUMP: i16 = 2;
/// Timeout of a transaction that a two-phase commit ends (KIP-939). The coordinator never aborts it.
const NO_TIMEOUT_MS: i32 = i32::MAX;
/// The highest epoch. Only the coordinator uses it, so that it can fence a producer that has the epoch below.
const EPOCH_MAX: ProducerEpoch = ProducerEpoch(i16::MAX);

/// State of a transactional id.
///
/// ```text
///            Add            End, timeout             all markers written
///   Empty ───────▶ Ongoing ─────────────▶ Prepare… ─────────────────────▶ Complete…
///     ▲               ▲                                                    │    │
///     │               └────────────────────────────────────────── Add ─────┘    │
///     └────────────────────────────────────────────────────────── Init ─────────┘
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum State {
    /// A producer has been initialized and has not begun a transaction.
    Empty,
    /// The transaction has partitions, and the client has not ended it.
    Ongoing,
    /// The transaction is committed. Some partitions lack their marker.
    PrepareCommit,
    /// The transaction is aborted. Some partitions lack their marker.
    PrepareAbort,
    /// The transaction is committed, and all markers are written.
    CompleteCommit,
    /// The transaction is aborted, and all markers are written.
    CompleteAbort,
}

/// States that Kafka knows beside those of [`State`]. Kafka's coordinator has them in memory only.
const TRANSIENT: [&str; 2] = ["Dead", "PrepareEpochFence"];

impl State {
    /// All states, in the order of their ids in the log.
    const ALL: [State; 6] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
    ];

    /// The name in DescribeTransactions and ListTransactions.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether Kafka has a state of this name. ListTransactions returns the names that it does not have.
    #[must_use]
    pub fn is_known(name: &str) -> bool {
        TRANSIENT.contains(&name) || State::ALL.iter().any(|state| state.name() == name)
    }

    pub(super) fn id(self) -> i8 {
        match self {
            State::Empty => 0,
            State::Ongoing => 1,
            State::PrepareCommit => 2,
            State::PrepareAbort => 3,
            State::CompleteCommit => 4,
            State::CompleteAbort => 5,
        }
    }

    pub(super) fn of_id(id: i8) -> Option<State> {
        State::ALL.into_iter().find(|state| state.id() == id)
    }
}

/// The state of one transactional id.
#[derive(Clone, PartialEq, Debug)]
pub struct Transaction {
    /// The state.
    pub state: State,
    /// The producer. While the state is `Prepare…`, its epoch is that of the markers.
    pub producer: Producer,
    /// The producer id before the last transition. It differs from the present one right after a change of the id.
    pub previous_id: ProducerId,
    /// The producer id that replaces the present one, whose epochs are used up, once all markers are written.
    pub next_id: Option<ProducerId>,
    /// The producer's epoch before the last bump, if a repeated request with it must succeed. The log does not have it.
    pub last_epoch: Option<ProducerEpoch>,
    /// Timeout of the transactions.
    pub timeout_ms: i32,
    /// Partitions of the transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// When the transaction began, ms since 1970; -1 if there was none since the producer was initialized.
    pub start_ms: i64,
    /// When the state was last written, ms since 1970.
    pub updated_ms: i64,
    /// Level of `transaction.version` that the transaction was made with.
    pub level: i16,
}

impl Transaction {
    /// A transactional id that is used for the first time.
    pub(super) fn first(id: ProducerId, timeout_ms: i32, now_ms: i64) -> Transaction {
        Transaction {
            state: State::Empty,
            producer: Producer { id, epoch: ProducerEpoch(0) },
            previous_id: id,
            next_id: None,
            last_epoch: None,
            timeout_ms,
            partitions: BTreeSet::new(),
            start_ms: -1,
            updated_ms: now_ms,
            level: 0,
        }
    }

    /// Whether the transaction has ended and waits for its markers.
    #[must_use]
    pub fn is_prepared(&self) -> bool {
        matches!(self.state, State::PrepareCommit | State::PrepareAbort)
    }

    /// Whether there is no transaction: the transactional id may be forgotten.
    pub(super) fn has_ended(&self) -> bool {
        matches!(self.state, State::Empty | State::CompleteCommit | State::CompleteAbort)
    }

    /// Whether the producer needs another id before the next bump of its epoch.
    pub(super) fn is_exhausted(&self) -> bool {
        is_exhausted(self.producer.epoch)
    }

    /// Whether the epoch is one that no client may have.
    pub(super) fn is_at_last_epoch(&self) -> bool {
        self.producer.epoch == EPOCH_MAX
    }

    /// When the transaction exceeds its timeout, ms since 1970.
    pub(super) fn times_out_ms(&self) -> Option<i64> {
        let has_timeout = self.state == State::Ongoing && self.timeout_ms != NO_TIMEOUT_MS;
        has_timeout.then(|| self.start_ms.saturating_add(i64::from(self.timeout_ms)))
    }

    /// The id as it is after one more transition.
    fn next(&self, state: State, now_ms: i64) -> Transaction {
        Transaction { state, previous_id: self.producer.id, updated_ms: now_ms, ..self.clone() }
    }

    /// The producer is initialized again, with the next epoch or with another id.
    pub(super) fn initialized(&self, fresh: Option<ProducerId>, timeout_ms: i32, now_ms: i64) -> Transaction {
        let producer = match fresh {
            Some(id) => Producer { id, epoch: ProducerEpoch(0) },
            None => Producer { id: self.producer.id, epoch: next_epoch(self.producer.epoch) },
        };
        let partitions = BTreeSet::new();
        Transaction { producer, timeout_ms, partitions, start_ms: -1, ..self.next(State::Empty, now_ms) }
    }

    /// Partitions are added to the transaction, which begins if there is none.
    pub(super) fn with(&self, added: &BTreeSet<TopicPartition>, level: i16, now_ms: i64) -> Transaction {
        let start_ms = if self.state == State::Ongoing { self.start_ms } else { now_ms };
        let partitions = self.partitions.union(added).cloned().collect_tree();
        Transaction { partitions, start_ms, level, ..self.next(State::Ongoing, now_ms) }
    }

    /// The transaction is ended by a client that does not know of epoch bumps.
    pub(super) fn ended(&self, commit: bool, now_ms: i64) -> Transaction {
        Transaction { level: 0, next_id: None, ..self.next(prepare(commit), now_ms) }.completed_if_unused()
    }

    /// The transaction is ended, and the producer goes on with the next epoch or, once all markers are written, with the
    /// id `next_id`.
    pub(super) fn ended_with_bump(&self, commit: bool, next_id: Option<ProducerId>, now_ms: i64) -> Transaction {
        let start_ms = if self.state == State::Ongoing { self.start_ms } else { now_ms };
        let producer = Producer { id: self.producer.id, epoch: next_epoch(self.producer.epoch) };
        let last_epoch = Some(self.producer.epoch);
        let next = self.next(prepare(commit), now_ms);
        Transaction { producer, last_epoch, next_id, start_ms, level: EPOCH_BUMP, ..next }.completed_if_unused()
    }

    /// The coordinator aborts the transaction and fences its producer with a higher epoch.
    ///
    /// The epoch may be the last one: the id is replaced when the producer is next initialized.
    pub(super) fn fenced(&self, level: i16, now_ms: i64) -> Transaction {
        if level >= EPOCH_BUMP {
            return self.ended_with_bump(false, None, now_ms);
        }
        let producer = Producer { id: self.producer.id, epoch: next_epoch(self.producer.epoch) };
        Transaction { producer, last_epoch: None, ..self.clone() }.ended(false, now_ms)
    }

    /// All markers are written.
    pub(super) fn completed(&self, now_ms: i64) -> Transaction {
        let state = if self.state == State::PrepareCommit { State::CompleteCommit } else { State::CompleteAbort };
        let producer = self.producer_after();
        Transaction { producer, next_id: None, partitions: BTreeSet::new(), ..self.next(state, now_ms) }
    }

    /// A transaction without partitions needs no marker.
    pub(super) fn completed_if_unused(self) -> Transaction {
        if self.is_prepared() && self.partitions.is_empty() { self.completed(self.updated_ms) } else { self }
    }

    /// The producer that the client goes on with after the transaction.
    pub(super) fn producer_after(&self) -> Producer {
        self.next_id.map_or(self.producer, |id| Producer { id, epoch: ProducerEpoch(0) })
    }
}

/// Whether a producer with this epoch needs another id before the next bump.
pub(super) fn is_exhausted(epoch: ProducerEpoch) -> bool {
    epoch.0 >= EPOCH_MAX.0 - 1
}

fn next_epoch(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.0.saturating_add(1))
}

fn prepare(commit: bool) -> State {
    if commit { State::PrepareCommit } else { State::PrepareAbort }
}
