//! Which local segment a leader copies next.

use super::TierRules;
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_log::log::SegmentFacts;
use ottla_wire::ids::Offset;

/// Returns the base of the segment to copy now. `segments` are the local ones, of which the last is active. The records
/// from `from` on are not copied, and those below `stable` belong to no open transaction.
#[must_use]
pub fn copy(
    segments: &[SegmentFacts],
    from: Offset,
    stable: Offset,
    rules: &TierRules,
    now: WallClock,
) -> Option<Offset> {
    let tiering = rules.tiering.filter(|tiering| tiering.copies)?;
    let (segment, newer) = segments[segments.partition_point(|segment| segment.end <= from)..].split_first()?;
    if newer.is_empty() || (segment.end > stable && !planted::active(Bug::UnstableCopy)) {
        return None;
    }
    // A segment with a timestamp from the future would otherwise hold back all later ones (KIP-1241).
    let age = now.0.saturating_sub(segment.largest_timestamp);
    let is_old = tiering.copy_lag_ms >= 0 && (age < 0 || age >= tiering.copy_lag_ms);
    let newer_bytes: u64 = newer.iter().map(|segment| segment.size).sum();
    let is_behind = u64::try_from(tiering.copy_lag_bytes).is_ok_and(|lag| newer_bytes >= lag);
    (is_old || is_behind).then_some(segment.base)
}
