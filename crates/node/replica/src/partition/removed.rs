//! Keeps the records that a follower has to remove, and tells the operator how to read them.

use super::Partition;
use ottla_log::removed::{DAYS_KEPT, Kept, Standing, keep};
use ottla_wire::batch::StoredBatches;
use ottla_wire::ids::Offset;

/// Where a follower's log parts from its leader's by their leader epochs.
///
/// A leader that has copied a compacted log lacks each epoch whose records were all superseded. So a missing epoch proves no loss.
/// Only another epoch at the same offset does, or the end of the leader's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartingPoint {
    /// The logs are equal before this offset.
    pub(super) at: Offset,
    /// The leader has never had the follower's records from here on. `at ≤ proven_from`
    pub(super) proven_from: Offset,
}

impl PartingPoint {
    /// Returns whether the records before `committed_end` that the leader lacks may all be superseded ones.
    pub(super) fn is_in_doubt(self, committed_end: Offset) -> bool {
        self.at < committed_end && committed_end <= self.proven_from
    }

    /// Takes in batches of the leader. One that lies where the follower has the missing epochs proves that the logs part.
    pub(super) fn compare(&mut self, batches: &[u8]) {
        let mut headers = StoredBatches::new(batches).map_while(Result::ok).map(|(header, _)| header);
        if headers.any(|header| header.last_offset() >= self.at && header.offset() < self.proven_from) {
            self.proven_from = self.at;
        }
    }
}

impl Partition {
    /// Copies the records from the parting point on to a file before they are truncated. The caller holds the writer, and truncates
    /// also if there is no copy: otherwise the replica could never follow its leader.
    pub(super) fn keep_removed(&self, parting: PartingPoint) {
        let watermark = self.watermark();
        let first_offset = parting.at.max(self.view.start());
        let is_loss = first_offset.max(parting.proven_from) < watermark;
        let standing = if is_loss { Standing::Committed } else { Standing::Unconfirmed };
        let copy = match keep(&self.view, first_offset, standing, self.clock.wall()) {
            Ok(None) => return,
            Ok(Some(kept)) => advice(&kept, self.view.end()),
            Err(error) => format!("No copy is kept: {error}"),
        };
        let what = match standing {
            Standing::Committed => "committed records are removed: an unclean leader lacks them",
            Standing::Unconfirmed if first_offset < watermark => {
                "records are removed that the leader's compacted log lacks: they are superseded, unless an election was unclean"
            }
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
