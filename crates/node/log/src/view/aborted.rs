//! Finding the aborted transactions among records, for read_committed consumers.

use super::{ReadError, View};
use crate::segment::Segment;
use crate::segment::aborted::AbortedTransaction;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The aborted transactions whose markers are on this disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LocalAborted {
    /// The transactions, sorted by their markers.
    pub transactions: Vec<AbortedTransaction>,
    /// Markers below this offset are in remote storage, and their transactions may be missing.
    pub remote_end: Offset,
}

impl View {
    /// Returns the aborted transactions in the range, sorted by their markers. If the range has left this disk, even
    /// after its records were read, the error is [`ReadError::Tiered`].
    pub fn aborted_transactions(&self, from: Offset, upto: Offset) -> Result<Vec<AbortedTransaction>, ReadError> {
        let LocalAborted { mut transactions, remote_end } = self.local_aborted(from, upto)?;
        if from < remote_end {
            return Err(ReadError::Tiered { offset: from, local_start: remote_end });
        }
        if planted::active(Bug::ForgottenAbort) {
            transactions.pop();
        }
        Ok(transactions)
    }

    /// Returns the aborted transactions in the range whose markers are on this disk. The range may be remote.
    pub fn local_aborted(&self, from: Offset, upto: Offset) -> Result<LocalAborted, ReadError> {
        loop {
            let before = self.tiered_end.load(Ordering::Acquire);
            let found = self.search_aborted(&self.segments.load(), before, from..upto);
            // It rises before files are renamed. So if it stands, no index was missed. Retention bounds the repetitions.
            if self.tiered_end.load(Ordering::Acquire) == before {
                return Ok(LocalAborted { transactions: found?, remote_end: Offset(before) });
            }
        }
    }

    fn search_aborted(
        &self,
        segments: &[Arc<Segment>],
        local_start: i64,
        range: std::ops::Range<Offset>,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let first = segments.partition_point(|segment| segment.base() <= range.start.0.max(local_start));
        let mut found = Vec::new();
        for (at, segment) in segments.iter().enumerate().skip(first.saturating_sub(1)) {
            let entries = match self.aborted_in(&segments[..=at], range.start.0) {
                Err(ReadError::Damaged { .. }) if self.has_ended_before(segment, range.end)? => break,
                entries => entries?,
            };
            for entry in entries {
                if entry.last_offset >= range.start && entry.first_offset < range.end {
                    found.push(entry);
                }
                if entry.last_stable_offset >= range.end {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }

    /// Returns whether a snapshot proves that all transactions from before `end` have ended before a segment.
    fn has_ended_before(&self, segment: &Segment, end: Offset) -> Result<bool, ReadError> {
        let snapshot = if segment.base() >= end.0 { self.stored_snapshot(segment.base())? } else { None };
        Ok(snapshot.is_some_and(|producers| producers.first_unstable().is_none_or(|first| first >= end.0)))
    }
}
