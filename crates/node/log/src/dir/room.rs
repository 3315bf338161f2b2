//! Whether a log directory has room for more records.

use super::LogDir;
use ottla_host::disk::Space;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

/// A disk lacks room when less than this part of it is free.
const RESERVE_PART: u64 = 100;
/// Most bytes that have to be free. They last until other brokers have taken over, also for the metadata log, which may be
/// in the same directory.
const RESERVE_MAX: u64 = 64 << 20;

/// What was found at the last look.
#[derive(Debug, Default)]
pub(super) struct Room {
    is_scarce: AtomicBool,
}

/// Whether a directory with this much space lacks room. Once it does, twice as much has to be free again, so that a disk at the
/// limit does not change its state all the time.
fn is_scarce(space: Space, was_scarce: bool) -> bool {
    let reserve = (space.total / RESERVE_PART).min(RESERVE_MAX);
    space.free < if was_scarce { 2 * reserve } else { reserve }
}

impl LogDir {
    /// Returns whether the disk was nearly full at the last look, or has refused an append since.
    #[must_use]
    pub fn lacks_room(&self) -> bool {
        self.room.is_scarce.load(Ordering::Relaxed)
    }

    /// Looks at the free space. This may wait for the disk.
    ///
    /// # Errors
    /// Why nothing is known of it.
    pub fn look_for_room(&self) -> io::Result<()> {
        let space = self.disk().space(&self.path)?;
        let was_scarce = self.lacks_room();
        let is_scarce = is_scarce(space, was_scarce);
        self.room.is_scarce.store(is_scarce, Ordering::Relaxed);
        let (dir, free) = (self.path.display(), space.free);
        match (was_scarce, is_scarce) {
            (false, true) => {
                tracing::warn!(%dir, free, "the disk is nearly full: replicas in sync on other brokers take over, and tiered topics refuse records; free some space");
            }
            (true, false) => tracing::info!(%dir, free, "the disk has room again"),
            (false, false) | (true, true) => {}
        }
        Ok(())
    }

    /// The disk has refused an append.
    pub(crate) fn has_no_room(&self) {
        self.room.is_scarce.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::{RESERVE_MAX, Space, is_scarce};

    #[test]
    fn a_full_disk_has_room_again_once_twice_the_reserve_is_free() {
        let large = |free| Space { free, total: 1 << 40 };
        assert!(!is_scarce(large(RESERVE_MAX), false) && is_scarce(large(RESERVE_MAX - 1), false));
        assert!(is_scarce(large(2 * RESERVE_MAX - 1), true) && !is_scarce(large(2 * RESERVE_MAX), true));
        let small = |free| Space { free, total: 1_000 };
        assert!(!is_scarce(small(10), false) && is_scarce(small(9), false));
    }
}
