//! Keeps the records that a follower has to remove, and tells the operator how to read them.

use super::Partition;
use ottla_log::removed::{DAYS_KEPT, Kept, Standing, keep};
use ottla_wire::ids::Offset;

impl Partition {
    /// Copies the records from `from` on to a file before they are truncated. The caller holds the writer, and truncates
    /// also if there is no copy: otherwise the replica could never follow its leader.
    pub(super) fn keep_removed(&self, from: Offset) {
        let watermark = self.watermark();
        let first_offset = from.max(self.view.start());
        let standing = if first_offset < watermark { Standing::Committed } else { Standing::Unconfirmed };
        let copy = match keep(&self.view, first_offset, standing, self.clock.wall()) {
            Ok(None) => return,
            Ok(Some(kept)) => advice(&kept, self.view.end()),
            Err(error) => format!("No copy is kept: {error}"),
        };
        let what = match standing {
            Standing::Committed => "committed records are removed: an unclean leader lacks them",
            Standing::Unconfirmed => "records that may have been acknowledged are removed: the leader lacks them",
        };
        let last_offset = self.view.end().0 - 1;
        tracing::warn!(partition = %self.view.name(), %first_offset, last_offset, %watermark, "{what}. {copy}");
    }
}

/// Returns the sentences that say what a copy has, and how to read it.
fn advice(kept: &Kept, log_end: Offset) -> String {
    let which = if kept.end < log_end {
        format!("Only those before offset {} fit into a copy, which", kept.end)
    } else {
        "A copy".to_owned()
    };
    let path = kept.path.display().to_string().replace('\'', "'\\''");
    format!(
        "{which} is kept for up to {DAYS_KEPT} days; read it with `ottla dump-log --print-data-log --files '{path}'`"
    )
}
