//! Allocates the blocks of the active segment ahead of its appends, which makes appends and their writeback cheaper.
//!
//! The length of the file stays that of its batches, so readers, recovery and Apache Kafka see no difference.

use super::Log;
use ottla_host::File;
use std::ops::Range;

/// The blocks ahead are at most this part of what the segment holds.
const PART: u64 = 16;
/// Fewest bytes that are worth a system call.
const AHEAD_MIN: u64 = 256 << 10;
/// Most bytes ahead.
const AHEAD_MAX: u64 = 8 << 20;

/// Returns the range to allocate before a write, if the blocks up to `allocated` are not enough for it.
fn range_ahead(write: &Range<u64>, allocated: u64, segment_bytes: u64) -> Option<Range<u64>> {
    let ahead = (write.start / PART).min(AHEAD_MAX);
    let range = allocated.max(write.start)..(write.end + ahead).min(segment_bytes);
    (ahead >= AHEAD_MIN && write.end > allocated && !range.is_empty()).then_some(range)
}

impl Log {
    /// Allocates blocks for a write to `file`, the active segment's, and for the next ones. Only speed depends on it.
    pub(super) fn allocate_ahead(&mut self, file: &dyn File, write: &Range<u64>) {
        let Some(active) = &mut self.active else { return };
        let Some(range) = range_ahead(write, active.allocated, u64::from(self.config.segment_bytes)) else { return };
        active.allocated = range.end;
        // The last free blocks are left to whichever partition needs them.
        if !self.view.log_dir().lacks_room()
            && let Err(error) = file.allocate_ahead(range)
        {
            tracing::debug!(partition = %self.view.name(), %error, "cannot allocate blocks ahead");
        }
    }

    /// Frees the blocks that the active segment has not filled, also those of `preallocate` or of an earlier process.
    pub(super) fn free_unused_blocks(&self) {
        let Some(active) = &self.active else { return };
        if let Err(error) = active.segment.log_file(self.home()).and_then(|file| file.free_unused()) {
            tracing::warn!(partition = %self.view.name(), %error, "unused blocks of a closed segment not freed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{AHEAD_MAX, AHEAD_MIN, PART, range_ahead};

    #[test]
    fn a_small_segment_takes_no_more_than_it_holds() {
        let start = PART * AHEAD_MIN - 1;
        assert_eq!(range_ahead(&(start..start + 1000), 0, 1 << 30), None);
    }

    #[test]
    fn ranges_follow_each_other_and_stay_near_the_end_and_within_the_segment() {
        let segment_bytes = 300 << 20;
        for size in [1_000, 16_500, 3 << 20] {
            let mut allocated = 0;
            let mut calls = 0;
            for write in (0..segment_bytes / size).map(|index| index * size..(index + 1) * size) {
                if let Some(range) = range_ahead(&write, allocated, segment_bytes) {
                    assert_eq!(range.start, if calls == 0 { write.start } else { allocated });
                    allocated = range.end;
                    calls += 1;
                }
                assert!(allocated >= write.end || calls == 0);
                assert!(allocated <= segment_bytes.min(write.end + (write.end / PART).min(AHEAD_MAX)));
            }
            assert!((30..100).contains(&calls), "{calls} calls for writes of {size} bytes");
        }
    }
}
