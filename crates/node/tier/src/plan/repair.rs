//! What a log has lost of its knowledge about remote records.

use crate::lineage::Lineage;
use crate::remote_log::RemoteLog;
use ottla_log::epochs::EpochStart;

/// Returns whether no known segment has one of the log's remote records.
#[must_use]
pub fn has_gap(lineage: &Lineage, remote: &RemoteLog) -> bool {
    let mut from = lineage.start.max(remote.deleted_end());
    while from < lineage.local_start {
        let Some(held) = remote.find(lineage, from) else { return true };
        from = held.end;
    }
    false
}

/// Returns the leader epochs of the remote records, if the log knows only those of its local batches.
///
/// It walks back from the local start. Of several histories it takes the latest that can precede the records after it.
#[must_use]
pub fn lost_epochs(lineage: &Lineage, remote: &RemoteLog) -> Vec<EpochStart> {
    let first = lineage.epochs.entries().first();
    let mut known = first.map_or(lineage.end, |first| first.start);
    let mut found: Vec<EpochStart> = Vec::new();
    if known != lineage.local_start {
        return found;
    }
    while known > lineage.start {
        let last = known.plus(-1);
        let next = found.last().or(first);
        let can_precede = |epoch| next.is_none_or(|next| epoch <= next.epoch);
        let fitting = remote.around(last).filter(|segment| segment.epoch_of(last).is_some_and(can_precede));
        let Some(segment) = fitting.max_by_key(|segment| (segment.event_time, segment.epoch_of(last))) else { break };
        let earlier = segment.epochs.iter().rev().filter(|entry| entry.start <= last);
        found.extend(earlier.map(|entry| EpochStart { start: entry.start.max(segment.start), ..*entry }));
        known = segment.first();
    }
    found.reverse();
    found
}
