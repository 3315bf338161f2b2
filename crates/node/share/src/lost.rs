//! Finds stored state that describes records which the log has lost, by a power loss or an unclean election. Other
//! records have their offsets now or later, and the group would skip them.
//!
//! ```text
//!  state, written in leader epoch 3    finished ─────────────────▶│
//!  log                                 epoch 3 ──────▶│ epoch 4 ───────────▶│
//!                                                     ▲ the state is cut back to here
//! ```

use crate::stored::{Provenance, StoredRange, StoredState};
use ottla_wire::ids::{LeaderEpoch, Offset};

impl StoredState {
    /// Returns the newest leader epoch whose records the state can describe; None if that is not known.
    ///
    /// `reader` is the leader epoch that is stored with the state, and no later leader has read it. `current` is the epoch
    /// of the leader that loads it.
    ///
    /// A start without ranges proves nothing, because an operator may have set it in any later epoch. That also resets the
    /// stored epoch to 0, which Kafka's share coordinator keeps while the same leader writes. So 0 proves only that some
    /// earlier leader has written.
    #[must_use]
    pub fn newest_epoch(&self, reader: LeaderEpoch, current: LeaderEpoch) -> Option<LeaderEpoch> {
        let has_ranges = matches!(self, StoredState::Written { ranges, .. } if !ranges.is_empty());
        (has_ranges && reader < current).then(|| if reader.0 > 0 { reader } else { LeaderEpoch(current.0 - 1) })
    }

    /// Returns the offset after the last record that the state describes.
    #[must_use]
    pub fn reach(&self) -> Offset {
        match self {
            StoredState::Fresh(_) => Offset(0),
            StoredState::Written { start, ranges, .. } => {
                ranges.last().map_or(*start, |range| Offset(range.last.0.saturating_add(1)))
            }
        }
    }

    /// Returns the state without the records from `end` on; None if it has none of them.
    ///
    /// No write lowers a start or sets a record back. So the driver initializes the stored state with the new start, and
    /// the share partition writes the remaining ranges again.
    #[must_use]
    pub fn cut_back(&self, end: Offset) -> Option<StoredState> {
        let StoredState::Written { start, ranges, .. } = self else { return None };
        let kept = ranges.iter().filter(|range| range.first < end);
        let ranges = kept.map(|range| StoredRange { last: range.last.min(end.plus(-1)), ..*range }).collect();
        let cut = StoredState::Written { start: end.min(*start), ranges, provenance: Provenance::CutBack };
        (self.reach() > end).then_some(cut)
    }

    /// Returns the offset below which all records are finished.
    #[must_use]
    pub fn start(&self) -> Offset {
        match self {
            StoredState::Fresh(start) | StoredState::Written { start, .. } => *start,
        }
    }
}
