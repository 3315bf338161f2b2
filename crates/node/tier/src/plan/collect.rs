//! What becomes of the remote segments of a topic that a broker's image lacks.

use crate::record::DeletionState;
use crate::remote_log::RemoteLog;
use crate::segment::SegmentState;
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_wire::Uuid;
use std::time::Duration;

/// How sure a broker is that a topic is deleted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Absence {
    /// An earlier image had the topic. Its id never returns.
    Witnessed,
    /// No image had the topic. It may be newer than this broker's image.
    Presumed,
}

/// The next step of the collector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CollectStep {
    /// Delete this segment.
    Delete(Uuid),
    /// Write DELETE_PARTITION_MARKED.
    Mark,
    /// Write DELETE_PARTITION_STARTED, if the controller's current metadata lacks the topic, too.
    Start,
    /// Write DELETE_PARTITION_FINISHED.
    Finish,
}

/// Returns the next step for a partition whose topic is absent, or None if the collector has to wait.
/// `is_cleared` names the segments whose objects are gone, and whose deletion finishes later.
#[must_use]
pub fn collect(
    remote: &RemoteLog,
    absence: Absence,
    delay: Duration,
    now: WallClock,
    is_cleared: impl Fn(Uuid) -> bool,
) -> Option<CollectStep> {
    let is_sure = absence == Absence::Witnessed || planted::active(Bug::StaleCollection);
    let left = || remote.segments().filter(|segment| !is_cleared(segment.id));
    // An unfinished copy waits for the delay, because its objects may still be on their way.
    let settled = left().find(|segment| is_sure && segment.state != SegmentState::CopyStarted);
    if let Some(segment) = settled {
        return Some(CollectStep::Delete(segment.id));
    }
    let Some(deletion) = remote.deletion() else { return Some(CollectStep::Mark) };
    match deletion.state {
        DeletionState::Marked => {
            let waited = u128::try_from(now.0.saturating_sub(deletion.event_time.0));
            waited.is_ok_and(|waited| waited >= delay.as_millis()).then_some(CollectStep::Start)
        }
        DeletionState::Started | DeletionState::Finished => {
            let finish = (remote.segments().len() == 0).then_some(CollectStep::Finish);
            left().next().map(|segment| CollectStep::Delete(segment.id)).or(finish)
        }
    }
}
