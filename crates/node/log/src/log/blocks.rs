//! Frees the blocks of a segment that lie beyond its batches.

use super::Log;

impl Log {
    /// Frees the blocks that the active segment has not filled: those of `preallocate`, or of an earlier process.
    pub(super) fn free_unused_blocks(&self) {
        let Some(active) = &self.active else { return };
        if let Err(error) = active.segment.log_file(self.home()).and_then(|file| file.free_unused()) {
            tracing::warn!(partition = %self.view.name(), %error, "unused blocks of a closed segment not freed");
        }
    }
}
