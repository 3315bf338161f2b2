//! Checks of a batch against the state of its producer: duplicates, sequence gaps and fencing.

use super::{Batch, Guard, NO_EPOCH, NO_SEQUENCE, Producers};
use ottla_wire::batch::{BatchError, BatchHeader, ControlKind, EndTxn, ValidBatch};

/// Who appends. This determines what is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// A producer: everything is checked. A batch that would open a transaction is refused as [`Refusal::Unverified`].
    Client,
    /// A producer whose coordinator has confirmed under this guard that the batch may open a transaction. Everything else
    /// is checked as for [`Origin::Client`].
    Verified(Guard),
    /// A coordinator of this broker. The producer's epoch is checked, but no sequence number.
    Coordinator,
    /// The marker of a transaction; `strict` when transactions bump the epoch each time (`transaction.version` 2).
    Marker {
        /// Whether the marker's epoch must be above the producer's.
        strict: bool,
    },
    /// Replication from the partition's leader or from the quorum, which has already checked the batch.
    Replication,
}

/// Why a batch was not appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refusal {
    /// Larger than `max.message.bytes` (MESSAGE_TOO_LARGE).
    #[error("the batch is larger than max.message.bytes")]
    MessageTooLarge,
    /// Larger than `segment.bytes` (RECORD_LIST_TOO_LARGE).
    #[error("the batch is larger than segment.bytes")]
    LargerThanSegment,
    /// OUT_OF_ORDER_SEQUENCE_NUMBER: `found` does not follow `last`.
    #[error("sequence number {found} follows {last}")]
    OutOfOrderSequence {
        /// Last sequence number of the producer.
        last: i32,
        /// First sequence number of the batch.
        found: i32,
    },
    /// INVALID_PRODUCER_EPOCH.
    #[error("producer epoch {found} is fenced by {current}")]
    InvalidProducerEpoch {
        /// Epoch of the producer as the log knows it.
        current: i16,
        /// Epoch of the batch.
        found: i16,
    },
    /// INVALID_TXN_STATE: the batch would open a transaction here that its coordinator has not confirmed, or not since the
    /// last marker (KIP-890).
    #[error("Record was not part of an ongoing transaction")]
    Unverified,
    /// INVALID_TXN_STATE: the batch is not transactional, but its producer has an open transaction.
    #[error("the producer has an open transaction and the batch is not part of it")]
    InvalidTransactionState,
    /// TRANSACTION_COORDINATOR_FENCED: the marker is of an older coordinator.
    #[error("coordinator epoch {found} is fenced by {current}")]
    CoordinatorFenced {
        /// Coordinator epoch as the log knows it.
        current: i32,
        /// Coordinator epoch of the marker.
        found: i32,
    },
    /// The offsets are exhausted or do not follow the log end (UNKNOWN_SERVER_ERROR; the leader is faulty).
    #[error("the offsets of the batch do not follow the log's end")]
    OffsetOutOfOrder,
    /// CORRUPT_MESSAGE: a control batch whose marker cannot be read.
    #[error("the marker cannot be read")]
    Damaged,
    /// The producer is new to the log, and the memory for producers is used up (NOT_ENOUGH_REPLICAS, which clients retry).
    #[error("the broker has no memory for further producers; see ottla health")]
    TooManyProducers,
    /// Disk space or descriptors have run out; the log stays readable (KAFKA_STORAGE_ERROR).
    #[error("the disk is full, or the broker has too many open files")]
    DiskFull,
    /// The directory is offline (KAFKA_STORAGE_ERROR).
    #[error("the log directory is offline")]
    Offline,
}

impl Origin {
    /// Returns whether the batch comes from a client.
    #[must_use]
    pub fn is_client(self) -> bool {
        matches!(self, Origin::Client | Origin::Verified(_))
    }
}

/// The end of a transaction, from its control record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Marker {
    pub(crate) aborted: bool,
    pub(crate) coordinator_epoch: i32,
}

/// Data of a batch that the producer state needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Facts {
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) first_sequence: i32,
    pub(crate) last_sequence: i32,
    pub(crate) offset_delta: i32,
    pub(crate) timestamp: i64,
    pub(crate) is_transactional: bool,
    pub(crate) is_control: bool,
    pub(crate) marker: Option<Marker>,
}

impl Facts {
    /// Reads the data from a header. For control batches, the caller still has to set `marker`.
    pub(crate) fn of_header(header: &BatchHeader<'_>, timestamp: i64) -> Facts {
        Facts {
            producer_id: header.producer_id().0,
            epoch: header.producer_epoch().0,
            first_sequence: header.base_sequence(),
            last_sequence: header.last_sequence(),
            offset_delta: header.last_offset_delta(),
            timestamp,
            is_transactional: header.is_transactional(),
            is_control: header.is_control(),
            marker: None,
        }
    }

    /// Reads the data from a complete batch, including the marker of a control batch.
    pub(crate) fn of_batch(batch: &ValidBatch<'_>, timestamp: i64) -> Result<Facts, BatchError> {
        let mut facts = Facts::of_header(batch, timestamp);
        if facts.is_control && facts.producer_id >= 0 {
            facts.marker = read_marker(batch)?;
        }
        Ok(facts)
    }
}

/// The marker in a control batch; None for other control records and for a batch that compaction has emptied.
fn read_marker(batch: &ValidBatch<'_>) -> Result<Option<Marker>, BatchError> {
    let mut scratch = Vec::new();
    let Some(record) = batch.records(&mut scratch, batch.size())?.next().transpose()? else { return Ok(None) };
    let aborted = match ControlKind::parse(record.key)? {
        ControlKind::Abort => true,
        ControlKind::Commit => false,
        _ => return Ok(None),
    };
    let EndTxn { coordinator_epoch } = EndTxn::parse(record.value)?;
    Ok(Some(Marker { aborted, coordinator_epoch }))
}

/// What to do with a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    Accept,
    /// The log already contains the batch.
    Duplicate(Batch),
    Refuse(Refusal),
}

/// State of a producer after all accepted batches, whether or not they are written yet.
struct Current {
    epoch: i16,
    last_sequence: i32,
    coordinator_epoch: i32,
    open_transaction: bool,
}

impl Producers {
    /// Checks whether a batch may be written after `pending`. These are the batches, with their base offsets, that were
    /// accepted before it and are not applied to the state yet.
    pub(crate) fn check(&self, facts: &Facts, origin: Origin, pending: &[(Facts, i64)]) -> Verdict {
        if facts.producer_id < 0 || origin == Origin::Replication {
            return Verdict::Accept;
        }
        if origin.is_client()
            && let Some(batch) = self.duplicate_of(facts, pending)
        {
            return Verdict::Duplicate(batch);
        }
        let current = self.current(facts.producer_id, pending);
        let checked = match facts.marker {
            Some(marker) => check_marker(&current, facts, marker, origin),
            None if facts.is_control => Ok(()),
            None => self.check_data(&current, facts, origin, pending),
        };
        checked.map_or_else(Verdict::Refuse, |()| Verdict::Accept)
    }

    /// Returns the batch that `facts` duplicates. Duplicates have the same epoch and the same first and last sequence
    /// number.
    fn duplicate_of(&self, facts: &Facts, pending: &[(Facts, i64)]) -> Option<Batch> {
        let same = |batch: &Batch| {
            batch.first_sequence() == facts.first_sequence && batch.last_sequence == facts.last_sequence
        };
        let unwritten = pending.iter().rev().find(|(other, _)| {
            let of_producer = other.producer_id == facts.producer_id && other.epoch == facts.epoch;
            of_producer && (other.first_sequence, other.last_sequence) == (facts.first_sequence, facts.last_sequence)
        });
        if let Some((other, base)) = unwritten {
            let last_offset = base + i64::from(other.offset_delta);
            let Facts { last_sequence, offset_delta, timestamp, .. } = *other;
            return Some(Batch { last_sequence, last_offset, offset_delta, timestamp });
        }
        let producer = self.get(facts.producer_id).filter(|producer| producer.epoch == facts.epoch)?;
        producer.batches.iter().find(|batch| same(batch)).copied()
    }

    fn check_data(
        &self,
        current: &Current,
        facts: &Facts,
        origin: Origin,
        pending: &[(Facts, i64)],
    ) -> Result<(), Refusal> {
        if facts.epoch < current.epoch {
            return Err(Refusal::InvalidProducerEpoch { current: current.epoch, found: facts.epoch });
        }
        let is_open = current.open_transaction && facts.epoch == current.epoch;
        if facts.is_transactional && !is_open {
            self.check_opening(facts, origin, pending)?;
        }
        if origin.is_client() {
            check_sequence(current, facts)?;
        }
        match current.open_transaction && !facts.is_transactional {
            true => Err(Refusal::InvalidTransactionState),
            false => Ok(()),
        }
    }

    fn current(&self, producer_id: i64, pending: &[(Facts, i64)]) -> Current {
        let mut current = match self.get(producer_id) {
            Some(producer) => Current {
                epoch: producer.epoch,
                last_sequence: producer.last().map_or(NO_SEQUENCE, |batch| batch.last_sequence),
                coordinator_epoch: producer.coordinator_epoch,
                open_transaction: producer.open_transaction.is_some(),
            },
            None => {
                Current { epoch: NO_EPOCH, last_sequence: NO_SEQUENCE, coordinator_epoch: -1, open_transaction: false }
            }
        };
        for (facts, _) in pending.iter().filter(|(facts, _)| facts.producer_id == producer_id) {
            current.take(facts);
        }
        current
    }
}

impl Current {
    fn take(&mut self, facts: &Facts) {
        if self.epoch != facts.epoch {
            self.epoch = facts.epoch;
            self.last_sequence = NO_SEQUENCE;
        }
        match facts.marker {
            Some(marker) => {
                self.coordinator_epoch = marker.coordinator_epoch;
                self.open_transaction = false;
            }
            None if facts.is_control => {}
            None => {
                self.last_sequence = facts.last_sequence;
                self.open_transaction |= facts.is_transactional;
            }
        }
    }
}

/// Checks the sequence number. A new epoch must begin at 0, and there must be no gap within an epoch. An unknown
/// producer may begin anywhere, because all its records may have been deleted.
fn check_sequence(current: &Current, facts: &Facts) -> Result<(), Refusal> {
    let first = facts.first_sequence;
    let follows = if current.epoch == NO_EPOCH {
        true
    } else if facts.epoch != current.epoch {
        first == 0
    } else {
        i64::from(first) == i64::from(current.last_sequence) + 1 || (first == 0 && current.last_sequence == i32::MAX)
    };
    match follows {
        true => Ok(()),
        false => Err(Refusal::OutOfOrderSequence { last: current.last_sequence, found: first }),
    }
}

fn check_marker(current: &Current, facts: &Facts, marker: Marker, origin: Origin) -> Result<(), Refusal> {
    let strict = matches!(origin, Origin::Marker { strict: true });
    let fenced = if strict {
        // A repeated marker of an ended transaction is accepted (KAFKA-19999).
        let repeated = facts.epoch == current.epoch && (!current.open_transaction || facts.epoch == i16::MAX);
        facts.epoch <= current.epoch && !repeated
    } else {
        facts.epoch < current.epoch
    };
    if fenced {
        return Err(Refusal::InvalidProducerEpoch { current: current.epoch, found: facts.epoch });
    }
    if current.coordinator_epoch > marker.coordinator_epoch {
        let found = marker.coordinator_epoch;
        return Err(Refusal::CoordinatorFenced { current: current.coordinator_epoch, found });
    }
    Ok(())
}
