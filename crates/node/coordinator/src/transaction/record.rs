//! Records of `__transaction_state`.

use super::command::{Producer, TopicPartition};
use super::state::{State, Transaction};
use ottla_messages::records::transaction::{PartitionsSchema, TransactionLogKey, TransactionLogValue};
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Ids of states that Kafka's coordinator has in memory only. A log has none of them, unless another program wrote it.
const DEAD: i8 = 6;
const PREPARE_EPOCH_FENCE: i8 = 7;

/// Level of `transaction.version` from which values have tagged fields.
const FLEXIBLE_VALUES: i16 = 1;

/// A value of a producer id or epoch that is not set.
const NONE: i64 = -1;

/// Why a record of `__transaction_state` cannot be decoded.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum RecordError {
    /// The layout is broken.
    #[error(transparent)]
    Layout(#[from] DecodeError),
    /// No state has this id.
    #[error("transactional id {transactional_id:?} has the unknown transaction status {status}")]
    Status {
        /// The transactional id.
        transactional_id: String,
        /// The status.
        status: i8,
    },
}

/// A transactional id and its state; None for a tombstone.
pub(super) type Entry = (Arc<str>, Option<Transaction>);

/// Reads a record; None for a kind or a version of a later release, which Kafka skips too.
pub(super) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Entry>, RecordError> {
    let mut key = Cursor::new(key);
    if key.i16()? != TransactionLogKey::KEY {
        return Ok(None);
    }
    let key = TransactionLogKey::decode(&mut key, ApiVersion(0))?;
    let id = Arc::from(&*key.transactional_id);
    let Some(value) = value else { return Ok(Some((id, None))) };
    let mut value = Cursor::new(value);
    let version = ApiVersion(value.i16()?);
    if !TransactionLogValue::VERSIONS.contains(version) {
        tracing::warn!(
            transactional_id = &*id,
            version = version.0,
            "a transaction record of a later release is skipped"
        );
        return Ok(None);
    }
    let value = TransactionLogValue::decode(&mut value, version)?;
    let state = match value.transaction_status {
        DEAD => return Ok(Some((id, None))),
        PREPARE_EPOCH_FENCE => State::PrepareAbort,
        status => State::of_id(status)
            .ok_or_else(|| RecordError::Status { transactional_id: id.as_ref().to_owned(), status })?,
    };
    Ok(Some((id, Some(transaction(state, &value)))))
}

fn transaction(state: State, value: &TransactionLogValue<'_>) -> Transaction {
    let mut partitions = BTreeSet::new();
    for topic in value.transaction_partitions.iter().flatten() {
        let name: Arc<str> = Arc::from(&*topic.topic);
        partitions.extend(topic.partition_ids.iter().map(|partition| (Arc::clone(&name), *partition)));
    }
    let read = Transaction {
        state,
        producer: Producer { id: ProducerId(value.producer_id), epoch: ProducerEpoch(value.producer_epoch) },
        previous_id: ProducerId(value.previous_producer_id),
        next_id: (value.next_producer_id != NONE).then_some(ProducerId(value.next_producer_id)),
        last_epoch: None,
        timeout_ms: value.transaction_timeout_ms,
        partitions,
        start_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        level: value.client_transaction_version,
    };
    read.completed_if_unused()
}

/// Writes a record, the value in the version that the level of `transaction.version` dictates.
///
/// # Errors
/// A text or a list is longer than its length field allows.
pub(super) fn encode(
    id: &str,
    transaction: Option<&Transaction>,
    level: i16,
) -> Result<(Vec<u8>, Option<Vec<u8>>), EncodeError> {
    let mut key = Encoder::new();
    key.i16(TransactionLogKey::KEY);
    TransactionLogKey { transactional_id: Cow::Borrowed(id) }.encode(&mut key, ApiVersion(0))?;
    let value = transaction.map(|transaction| encode_value(transaction, level)).transpose()?;
    Ok((key.into_parts().0, value))
}

fn encode_value(transaction: &Transaction, level: i16) -> Result<Vec<u8>, EncodeError> {
    let is_flexible = level >= FLEXIBLE_VALUES;
    let mut value = TransactionLogValue {
        producer_id: transaction.producer.id.0,
        producer_epoch: transaction.producer.epoch.0,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state.id(),
        // Kafka writes null for a transactional id without a transaction.
        transaction_partitions: (transaction.state != State::Empty).then(|| topics(&transaction.partitions)),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.start_ms,
        ..TransactionLogValue::default()
    };
    if is_flexible {
        value.previous_producer_id = transaction.previous_id.0;
        value.next_producer_id = transaction.next_id.map_or(NONE, |id| id.0);
        value.client_transaction_version = transaction.level;
    }
    let version = i16::from(is_flexible);
    let mut out = Encoder::new();
    out.i16(version);
    value.encode(&mut out, ApiVersion(version))?;
    Ok(out.into_parts().0)
}

fn topics(partitions: &BTreeSet<TopicPartition>) -> Vec<PartitionsSchema<'_>> {
    let mut topics: Vec<PartitionsSchema<'_>> = Vec::new();
    for (topic, partition) in partitions {
        match topics.last_mut().filter(|last| last.topic == **topic) {
            Some(last) => last.partition_ids.push(*partition),
            None => topics.push(PartitionsSchema { topic: Cow::Borrowed(topic), partition_ids: vec![*partition] }),
        }
    }
    topics
}
