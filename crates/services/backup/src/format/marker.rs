//! The markers that end transactions, as a point withdraws them.

use bytes::Bytes;
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, Producer, StoredBatches, ValidBatch};
use std::collections::BTreeSet;

/// The most bytes of a marker's record.
const RECORD_BYTES_MAX: usize = 1 << 10;

/// Returns whether a batch commits a transaction.
pub(crate) fn is_commit(bytes: &[u8]) -> bool {
    abort_for(bytes).is_some()
}

/// Returns the batches with an abort marker in the place of each commit marker at one of the offsets.
pub(crate) fn withdraw(batches: Bytes, offsets: &BTreeSet<i64>) -> Bytes {
    let all = || StoredBatches::new(&batches).map_while(Result::ok);
    if offsets.is_empty() || !all().any(|(header, _)| offsets.contains(&header.offset().0)) {
        return batches;
    }
    let mut changed = Vec::with_capacity(batches.len());
    for (header, bytes) in all() {
        let abort = offsets.contains(&header.offset().0).then(|| abort_for(bytes)).flatten();
        changed.extend_from_slice(abort.as_deref().unwrap_or(bytes));
    }
    changed.into()
}

/// Returns None unless the batch is a commit marker.
fn abort_for(bytes: &[u8]) -> Option<Vec<u8>> {
    let batch = ValidBatch::trusted(bytes).ok().filter(|batch| batch.header().is_control())?;
    let mut inflated = Vec::new();
    let record = batch.records(&mut inflated, RECORD_BYTES_MAX).ok()?.next()?.ok()?;
    let end = EndTxn::parse(record.value).ok().filter(|_| ControlKind::parse(record.key) == Ok(ControlKind::Commit))?;
    let header = batch.header();
    let producer = Producer { id: header.producer_id(), epoch: header.producer_epoch(), base_sequence: -1 };
    let mut abort = BatchBuilder::new(header.base_offset())
        .leader_epoch(header.leader_epoch())
        .producer(producer)
        .transactional()
        .control();
    abort.append_control(header.max_timestamp(), ControlKind::Abort, &end.value()).ok()?;
    Some(abort.finish())
}
