//! The reads of local logs within one fetch. A look never waits for a disk: it takes what is in the page cache, and has the
//! rest loaded.

use super::look::Look;
use crate::api::context::{Partition, ReadOptions};
use crate::api::session::{ClientSession, ColdLoad};
use crate::partitions::reads::{try_locate, try_read};
use ottla_host::Monotonic;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The local reads of one fetch. It allocates nothing while all records are in the page cache.
pub(super) struct LocalReads<'a> {
    peer: &'a ClientSession,
    /// Whether all records were appended or committed while the request waited, so that they are in the page cache.
    pub(super) is_fresh: bool,
    /// The partitions that were cold, each with the loads that the fetch has begun or joined.
    loads: BTreeMap<PartitionId, Vec<Arc<ColdLoad>>>,
    /// The number of the connection's ended loads when the latest look first left a partition out.
    missed_at: Option<u64>,
    /// Since when the looks have been waiting for a disk.
    pub(super) cold_since: Option<Monotonic>,
}

impl<'a> LocalReads<'a> {
    pub(super) fn new(peer: &'a ClientSession) -> LocalReads<'a> {
        LocalReads { peer, is_fresh: false, loads: BTreeMap::new(), missed_at: None, cold_since: None }
    }

    /// Forgets the partitions that the former look has left out.
    pub(super) fn begin_look(&mut self) {
        if self.missed_at.take().is_none() {
            self.cold_since = None;
        }
    }

    /// Returns whether the latest look has left out a partition whose records are on a disk.
    pub(super) fn has_missed(&self) -> bool {
        self.missed_at.is_some()
    }

    /// Adds the local records to `look`. If they are cold, the look stays without a slice, so its partition is not idle.
    pub(super) fn read(
        &mut self,
        partition: &Arc<Partition>,
        reading: ReadOptions,
        look: &mut Look,
    ) -> Result<(), ErrorCode> {
        // Each load that ends causes a look, which must not ask the kernel about all other cold partitions again.
        if !self.loads.is_empty()
            && let Some(loads) = self.loads.get(&partition.id())
            && (loads.is_empty() || loads.iter().any(|load| load.is_of(partition, reading)))
        {
            return self.read_cold(partition, reading, look);
        }
        match if self.is_fresh { try_locate(partition, reading) } else { try_read(partition, reading) } {
            Some(Ok(records)) => look.take_records(records),
            Some(Err(error)) => look.take_error(&error, reading)?,
            None => self.read_cold(partition, reading, look)?,
        }
        Ok(())
    }

    /// Uses the result of a load if there is one. So a fetch advances even if the kernel has already evicted a part of it.
    #[cold]
    fn read_cold(
        &mut self,
        partition: &Arc<Partition>,
        reading: ReadOptions,
        look: &mut Look,
    ) -> Result<(), ErrorCode> {
        let ended = self.peer.loads.ended.get();
        let loads = self.loads.entry(partition.id()).or_default();
        match loads.iter().find_map(|load| load.result.get().filter(|_| load.is_of(partition, reading))) {
            Some(Ok(records)) => look.take_records(records.clone()),
            Some(Err(error)) => look.take_error(error, reading)?,
            None if reading.max_bytes == 0 && !reading.at_least_one => {}
            None => {
                if !loads.iter().any(|load| load.is_of(partition, reading)) {
                    loads.extend(self.peer.loads.begin(partition, reading, &self.peer.presence));
                }
                self.is_fresh = false;
                self.missed_at.get_or_insert(ended);
                self.cold_since.get_or_insert_with(|| self.peer.cx.host.clock.monotonic());
            }
        }
        Ok(())
    }

    /// Waits until a load has ended since the latest look. Never returns if that look has left nothing out.
    pub(super) async fn loaded(&self) {
        let Some(before) = self.missed_at else { return std::future::pending().await };
        Box::pin(self.peer.loads.ended.until(|ended| ended != before)).await;
    }
}
