//! Puts compacted or repaired segments in the place of their originals.

use super::Storage;
use super::threads::on_thread;
use ottla_log::compact::Group;
use ottla_log::log::Swapped;
use ottla_replica::Partition;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Interval between checks whether the journal has recorded a segment swap.
const ANNOUNCED_INTERVAL: Duration = Duration::from_millis(1);

impl Storage {
    /// Swaps on `thread`, if `is_allowed` holds under the partition's writer. Returns false if the originals stay.
    pub(crate) async fn swap_in(
        &self,
        partition: &Arc<Partition>,
        mut group: Group,
        thread: &str,
        is_allowed: fn(&Partition) -> bool,
    ) -> io::Result<bool> {
        if !partition.when_free(|log| log.announce(&mut group)).await {
            return Ok(false);
        }
        while !group.is_announced() {
            if partition.view().log_dir().is_offline() {
                return Ok(false);
            }
            self.host.sleep(ANNOUNCED_INTERVAL).await;
        }
        let dir = partition.view().log_dir().clone();
        let now = self.host.clock.wall();
        let (own, partition) = (dir.clone(), partition.clone());
        let work = move || -> io::Result<_> {
            let swapped =
                partition.on_thread(|log| if is_allowed(&partition) { log.swap_in(&group, now) } else { Ok(None) })?;
            let Some(Swapped { flush, doomed }) = swapped else { return Ok(None) };
            own.sync_now(&flush).map_err(io::Error::other)?;
            Ok(Some(doomed))
        };
        let Some(doomed) = on_thread(&self.host, thread, work).await? else { return Ok(false) };
        self.doom(&dir, doomed);
        Ok(true)
    }
}
