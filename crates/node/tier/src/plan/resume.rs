//! Where a leader with an empty log continues, because its disk may have been replaced.

use crate::lineage::Lineage;
use crate::remote_log::RemoteLog;
use crate::segment::RemoteSegment;
use ottla_host::planted::{self, Bug};
use ottla_log::epochs::Epochs;
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// Returns the segment behind which a log that is empty at `end` continues: the last one of the latest history.
#[must_use]
pub fn resume_behind(remote: &RemoteLog, end: Offset) -> Option<&RemoteSegment> {
    let finished = remote.segments().filter(|segment| segment.is_finished());
    let newest = finished.max_by_key(|segment| (segment.last_epoch(), segment.end))?;
    (newest.end > end && !planted::active(Bug::EmptyLeader)).then_some(newest)
}

/// Returns the log start of a log that continues behind `newest`, whose leader epoch index has `epochs`. Records below
/// `start`, the start of the empty log, stay deleted.
#[must_use]
pub fn resumed_start(remote: &RemoteLog, newest: &RemoteSegment, epochs: Epochs, start: Offset) -> Offset {
    // The epochs begin at the log start of the leader that copied the segment.
    let start = epochs.entries().first().map_or(newest.first(), |first| first.start).max(start);
    let lineage = Lineage { epochs: Arc::new(epochs), start, local_start: newest.end, end: newest.end };
    remote.walk(&lineage, start).next().map_or(newest.end, |held| held.from)
}
