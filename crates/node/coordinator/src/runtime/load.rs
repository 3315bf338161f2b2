//! Replays stored batches into a machine: records, transactional records and markers.

use crate::machine::{Machine, Origin};
use ottla_wire::batch::{BatchError, ControlKind, StoredBatches, ValidBatch};
use ottla_wire::ids::Offset;

/// Most bytes that a stored batch may decompress to.
const INFLATED_BYTES_MAX: usize = 256 << 20;

/// Why the log cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// A batch is broken.
    #[error("the batch at offset {offset} cannot be read: {error}")]
    Batch {
        /// Where.
        offset: Offset,
        /// What is wrong.
        error: BatchError,
    },
    /// The machine cannot decode a record.
    #[error("the record at offset {offset} cannot be read: {error}")]
    Record {
        /// Where.
        offset: Offset,
        /// What is wrong.
        error: String,
    },
}

/// Replays whole batches into `machine`. Returns the offset after them, or None if there was no batch.
///
/// # Errors
/// The first unreadable batch or record. Skipping it would lose acknowledged state.
pub fn replay<M: Machine>(machine: &mut M, bytes: &[u8], scratch: &mut Vec<u8>) -> Result<Option<Offset>, LoadError> {
    let mut next = None;
    for found in StoredBatches::new(bytes) {
        let at = next.unwrap_or(Offset(-1));
        let (stored, batch) = found.map_err(|error| LoadError::Batch { offset: at, error })?;
        let of_batch = |error| LoadError::Batch { offset: stored.offset(), error };
        let batch = stored.to_current(batch).map_err(of_batch)?;
        let valid = ValidBatch::trusted(&batch).map_err(of_batch)?;
        let header = valid.header();
        let origin = if header.is_transactional() {
            Origin::Transaction(header.producer_id(), header.producer_epoch())
        } else {
            Origin::Plain
        };
        for record in valid.records(scratch, INFLATED_BYTES_MAX).map_err(of_batch)? {
            let record = record.map_err(of_batch)?;
            if header.is_control() {
                end_transaction(machine, &header, record.key).map_err(of_batch)?;
                continue;
            }
            let of_record = |error: String| LoadError::Record { offset: record.offset, error };
            let key = record.key.ok_or_else(|| of_record("it has no key".to_owned()))?;
            machine.load(key, record.value, origin).map_err(|error| of_record(error.to_string()))?;
        }
        next = Some(header.next_offset());
    }
    Ok(next)
}

fn end_transaction<M: Machine>(
    machine: &mut M,
    header: &ottla_wire::batch::BatchHeader<'_>,
    key: Option<&[u8]>,
) -> Result<(), BatchError> {
    match ControlKind::parse(key)? {
        ControlKind::Commit => machine.end_transaction(header.producer_id(), true),
        ControlKind::Abort => machine.end_transaction(header.producer_id(), false),
        // Other control records occur only in the metadata log.
        _ => {}
    }
    Ok(())
}
