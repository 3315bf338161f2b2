//! Total retention: how far a leader raises its log start, and which remote segments it deletes afterwards.

use super::TierRules;
use crate::lineage::Lineage;
use crate::remote_log::{Held, RemoteLog};
use crate::segment::{RemoteSegment, SegmentState};
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_log::SegmentSize;
use ottla_log::log::SegmentFacts;
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::time::Duration;

/// A leader at one moment.
#[derive(Clone, Debug)]
pub struct Leader {
    /// Its log.
    pub lineage: Lineage,
    /// Its leader epoch.
    pub epoch: LeaderEpoch,
    /// Its local segments.
    pub segments: Vec<SegmentSize>,
    /// Its closed and stable segments that wait for their copy.
    pub uncopied: Vec<SegmentFacts>,
    /// The copy that it is making.
    pub copying: Option<Uuid>,
    /// The settings of its topic.
    pub rules: TierRules,
    /// `ottla.tier.leftover.delay.ms`.
    pub leftover_delay: Duration,
    /// The moment.
    pub now: WallClock,
}

impl Leader {
    /// Returns whether a later leader has copied records. This one then knows too little to delete anything.
    fn is_deposed(&self, remote: &RemoteLog) -> bool {
        remote.segments().any(|segment| segment.last_epoch() > self.epoch)
    }

    fn is_too_old(&self, timestamp: i64) -> bool {
        self.rules.retention_ms.is_some_and(|limit| timestamp < self.now.0.saturating_sub(limit))
    }
}

/// Returns the log start that the retention calls for. It is never below the present one.
#[must_use]
pub fn expired_start(leader: &Leader, remote: &RemoteLog) -> Offset {
    let lineage = &leader.lineage;
    if leader.rules.tiering.is_none() || leader.is_deposed(remote) {
        return lineage.start;
    }
    let mut start = past_deletions(lineage, remote);
    let mut excess = leader.rules.retention_bytes.and_then(|limit| total_bytes(leader, remote).checked_sub(limit));
    for held in remote.walk(lineage, lineage.start) {
        excess = excess.and_then(|excess| excess.checked_sub(held_bytes(&held)));
        if excess.is_none() && !leader.is_too_old(held.segment.max_timestamp) {
            return start;
        }
        start = held.end;
    }
    // Records expire without a copy too, so that a store that is away fills the disk only with wanted ones.
    let remote_end = start;
    for segment in leader.uncopied.iter().filter(|segment| segment.end > remote_end) {
        excess = excess.and_then(|excess| excess.checked_sub(segment.size));
        if segment.base > start || excess.is_none() && !leader.is_too_old(segment.largest_timestamp) {
            break;
        }
        start = segment.end;
    }
    start
}

/// Returns the log start after the deletions of former leaders, of which a follower or a checkpoint may not have heard.
/// Records that are missing without such a deletion stay part of the log, so that reading them fails.
fn past_deletions(lineage: &Lineage, remote: &RemoteLog) -> Offset {
    let first_held = remote.walk(lineage, lineage.start).next().map_or(lineage.local_start, |held| held.from);
    first_held.min(lineage.local_start).min(remote.deleted_end()).max(lineage.start)
}

/// Returns the bytes of the log in both tiers, with each record counted once.
fn total_bytes(leader: &Leader, remote: &RemoteLog) -> u64 {
    let mut bytes = 0;
    let mut end = leader.lineage.start;
    for held in remote.walk(&leader.lineage, leader.lineage.start) {
        bytes += held_bytes(&held);
        end = held.end;
    }
    let counted_end = if planted::active(Bug::DoubleCount) { Offset(0) } else { end };
    let local = leader.segments.iter().filter(|segment| segment.end > counted_end);
    let uncounted =
        |one: &SegmentSize| share(one.size, one.end.0 - one.base.max(counted_end).0, one.end.0 - one.base.0);
    bytes + local.map(uncounted).sum::<u64>()
}

fn held_bytes(held: &Held<'_>) -> u64 {
    share(held.segment.size.into(), held.end.0 - held.from.0, held.segment.end.0 - held.segment.start.0)
}

/// Estimates the bytes of `part` offsets of a segment that spans `whole`.
fn share(size: u64, part: i64, whole: i64) -> u64 {
    let bytes = (u128::from(size) * u128::from(part.unsigned_abs())).checked_div(whole.unsigned_abs().into());
    bytes.and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(0)
}

/// Returns the segments to delete, the oldest first. It goes by the log start that the log has, so the start rises first.
pub fn garbage<'a>(leader: &'a Leader, remote: &'a RemoteLog) -> impl Iterator<Item = &'a RemoteSegment> {
    let is_deposed = leader.is_deposed(remote);
    remote.segments().filter(move |segment| !is_deposed && is_garbage(leader, remote, segment))
}

fn is_garbage(leader: &Leader, remote: &RemoteLog, segment: &RemoteSegment) -> bool {
    let lineage = &leader.lineage;
    let is_unwanted = leader.rules.tiering.is_none() || segment.end <= lineage.start;
    match segment.state {
        SegmentState::DeleteStarted | SegmentState::DeleteFinished => true,
        // Records of another lineage may be the only ones left of a lost disk, so they stay until they expire.
        SegmentState::CopyFinished => {
            is_unwanted || (leader.is_too_old(segment.max_timestamp) && !lineage.shares(segment))
        }
        SegmentState::CopyStarted => {
            let age = leader.now.0.saturating_sub(segment.event_time.0);
            let is_left = leader.copying != Some(segment.id)
                && i128::from(age) >= leader.leftover_delay.as_millis().cast_signed();
            is_left && (is_unwanted || is_replaced(lineage, remote, segment))
        }
    }
}

/// Returns whether finished segments hold all records that an unfinished copy shares with the log.
///
/// Its writer may still finish it just before the deletion is recorded. Replicas would then rely on the copy and delete
/// their local segments. That loses nothing only if other segments have the records.
fn is_replaced(lineage: &Lineage, remote: &RemoteLog, copy: &RemoteSegment) -> bool {
    let from = copy.first().max(lineage.start);
    let Some(end) = lineage.shared_end(copy, from) else { return true };
    std::iter::successors(remote.find(lineage, from), |held| remote.find(lineage, held.end)).any(|held| held.end >= end)
}
