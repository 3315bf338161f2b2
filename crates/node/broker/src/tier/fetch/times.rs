//! Offsets by time, and times by offset, among remote records.

use super::{Miss, RemoteFault, RemoteReader};
use crate::tier::{name_of, segment_ref};
use ottla_log::TimestampOffset;
use ottla_replica::Partition;
use ottla_tier::{Lineage, RemoteLog};
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;

/// Pause before a search is repeated that the store has not served.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Segments that are searched in vain for the largest timestamp.
const CUT_SEGMENTS_MAX: usize = 3;

impl RemoteReader {
    /// Returns the first remote record whose timestamp is at least `timestamp`. Search the local log first, so that a
    /// segment which leaves the disk meanwhile is not missed. If the store is away for `timeout`, the fault is `Later`.
    pub(crate) async fn find_time(
        &self,
        partition: &Partition,
        timestamp: i64,
        timeout: Duration,
    ) -> Result<Option<TimestampOffset>, RemoteFault> {
        let host = &self.tier.host;
        let attempt = |log: Arc<RemoteLog>| async move { self.find_time_in(partition, &log, timestamp).await };
        let search = async {
            loop {
                match self.looked_up(partition, partition.view().start(), &attempt).await {
                    Err(RemoteFault::Later | RemoteFault::OutOfRange) => host.sleep(RETRY_PAUSE).await,
                    found => return found,
                }
            }
        };
        tokio::select! {
            biased;
            found = search => found,
            () = host.sleep(timeout) => Err(RemoteFault::Later),
        }
    }

    /// Returns the first remote record with the largest timestamp, if that is at least `floor`.
    pub(crate) async fn find_latest(
        &self,
        partition: &Partition,
        floor: i64,
        timeout: Duration,
    ) -> Result<Option<TimestampOffset>, RemoteFault> {
        let log = self.tier.remote_log(partition).ok_or(RemoteFault::NotLoaded)?;
        let lineage = Lineage::of(partition.view());
        let remote = log.walk(&lineage, lineage.start).take_while(|held| held.from < lineage.local_start);
        let mut times: Vec<_> = remote.map(|held| held.segment.max_timestamp).filter(|time| *time >= floor).collect();
        times.sort_unstable();
        // The log may start or diverge within a segment, and then lack its latest record.
        for timestamp in times.into_iter().rev().take(CUT_SEGMENTS_MAX + 1) {
            if let Some(found) = self.find_time(partition, timestamp, timeout).await? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    async fn find_time_in(
        &self,
        partition: &Partition,
        log: &RemoteLog,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, Miss> {
        let lineage = Lineage::of(partition.view());
        let mut from = lineage.start;
        while from < lineage.local_start {
            let held = log.find(&lineage, from).ok_or(Miss::NotHeld(from))?;
            if held.segment.max_timestamp >= timestamp {
                let found = self
                    .tier
                    .objects
                    .find_time(&segment_ref(&name_of(partition), held.segment), timestamp, from)
                    .await?;
                if let Some(found) = found.filter(|found| found.offset < held.end) {
                    return Ok(Some(found));
                }
            }
            from = held.end;
        }
        Ok(None)
    }
}

/// Estimates the timestamp of a remote record from the metadata alone: between the largest timestamps of its segment and
/// of the segment before it. In the first segment it is that segment's largest timestamp.
pub(crate) fn estimate_time(log: &RemoteLog, offset: Offset) -> Option<i64> {
    let holding = |offset| log.segments().find(|one| one.is_finished() && (one.start..one.end).contains(&offset));
    let segment = holding(offset)?;
    let latest = segment.max_timestamp;
    let earliest = holding(segment.start.plus(-1)).map_or(latest, |before| before.max_timestamp.min(latest));
    let share = (offset.0 - segment.start.0 + 1) as f64 / (segment.end.0 - segment.start.0) as f64;
    Some(earliest.saturating_add((latest.saturating_sub(earliest) as f64 * share) as i64))
}
