//! The leader epochs of the records that a consumer has read from a partition (KIP-320).

use crate::consume::Position;

/// The most epochs that are kept. A truncation below the oldest one is still noticed, by its offset.
const EPOCHS_MAX: usize = 64;

/// Where each epoch begins in what was read. Entries from the fetch position on are void, and the next fetch replaces them.
#[derive(Clone, Debug)]
pub(super) struct EpochTrail {
    /// Where reading has begun. ListOffsets gives it the leader's epoch, which may have no record.
    origin: Position,
    /// The first offset of each epoch, ascending.
    starts: Vec<Position>,
}

/// The leader's log reaches beyond the position, but has no record of the last epochs that were read. Either it has diverged,
/// or compaction has removed those records before this replica copied the log. A batch of an older epoch in their place shows a divergence.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LackedEpoch {
    /// That batch is being fetched from `from`. `before` is the leader's newest epoch before the lacked ones.
    Probing { from: i64, before: Option<i32> },
    /// The leader has other records there, or cannot show that it has none.
    Diverged,
}

impl EpochTrail {
    pub(super) fn new(origin: Position) -> EpochTrail {
        EpochTrail { origin, starts: Vec::new() }
    }

    /// Takes in the first offsets of the epochs in a fetch from `from`.
    pub(super) fn extend(&mut self, from: i64, starts: &[Position]) {
        self.starts.retain(|start| start.offset < from);
        self.starts.extend(starts);
        self.starts.dedup_by_key(|start| start.leader_epoch);
        self.starts.drain(..self.starts.len().saturating_sub(EPOCHS_MAX));
    }

    /// Returns the epoch of the last batch that was read before an offset.
    pub(super) fn last_read(&self, offset: i64) -> Option<i32> {
        self.starts.iter().rfind(|start| start.offset < offset)?.leader_epoch
    }

    pub(super) fn position(&self, offset: i64) -> Position {
        if offset == self.origin.offset {
            self.origin
        } else {
            Position { offset, leader_epoch: self.last_read(offset) }
        }
    }

    /// Returns up to where a log can agree with what was read before `next`. `end` is the end of the last epoch that was read
    /// in that log, or of the newest earlier epoch that it has.
    pub(super) fn common_end(&self, next: i64, end: Position) -> Position {
        let read = self.starts.iter().rev().filter(|start| start.offset < next);
        let first_lacked = read.take_while(|start| start.leader_epoch > end.leader_epoch).last();
        let offset = first_lacked.map_or(end.offset, |start| start.offset.min(end.offset));
        Position { offset, leader_epoch: self.last_read(offset).or(end.leader_epoch) }
    }

    /// Returns the trail of a reader that goes back to `position`.
    pub(super) fn back_to(&self, position: Position) -> EpochTrail {
        if position.offset > self.origin.offset { self.clone() } else { EpochTrail::new(position) }
    }
}
