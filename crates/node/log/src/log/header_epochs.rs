//! Takes the leader epochs of a log from its batch headers.
//!
//! No checksum covers that field, and an epoch that is too high would hide all later ones. Epochs never fall along a log, so
//! two lower headers in a row overrule a single one before them. The scrub then finds that batch, and has it repaired.

use crate::epochs::Epochs;
use ottla_wire::ids::{LeaderEpoch, Offset};

/// How well the headers that were read so far support the latest epoch.
#[derive(Clone, Copy, Default)]
pub(super) enum HeaderEpochs {
    /// Several headers have it, or it was known before.
    #[default]
    Confirmed,
    /// Only the last header has it.
    Unconfirmed,
    /// The only header that has it is followed by one with this lower epoch. Either of the two may be damaged.
    Contested(LeaderEpoch),
}

impl HeaderEpochs {
    /// Takes the header of the next batch. Returns whether `epochs` has changed.
    pub(super) fn note(&mut self, epochs: &mut Epochs, epoch: LeaderEpoch, base: Offset) -> bool {
        if epoch.0 < 0 {
            return false;
        }
        let Some(latest) = epochs.latest().filter(|latest| epoch <= latest.epoch) else {
            *self = HeaderEpochs::Unconfirmed;
            return epochs.assign(epoch, base);
        };
        match std::mem::take(self) {
            HeaderEpochs::Unconfirmed if epoch < latest.epoch => *self = HeaderEpochs::Contested(epoch),
            HeaderEpochs::Contested(lower) if epoch < latest.epoch => {
                // The damaged batch gets the epoch of its successor. If that is wrong, a follower truncates too much and not too little.
                epochs.truncate_end(latest.start);
                self.note(epochs, lower, latest.start);
                self.note(epochs, epoch, base);
                return true;
            }
            HeaderEpochs::Confirmed | HeaderEpochs::Unconfirmed | HeaderEpochs::Contested(_) => {}
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::HeaderEpochs;
    use crate::epochs::Epochs;
    use ottla_wire::ids::{LeaderEpoch, Offset};

    /// Returns the epoch that each batch gets. Each has one record.
    fn taken(headers: &[i32]) -> Vec<Option<i32>> {
        let (mut epochs, mut reader) = (Epochs::default(), HeaderEpochs::default());
        for (offset, epoch) in (0..).zip(headers) {
            let before = epochs.clone();
            let has_changed = reader.note(&mut epochs, LeaderEpoch(*epoch), Offset(offset));
            assert_eq!(has_changed, epochs != before, "{headers:?}");
        }
        (0..headers.len() as i64).map(|offset| epochs.of_offset(Offset(offset)).map(|epoch| epoch.0)).collect()
    }

    #[test]
    fn one_impossible_header_before_the_last_two_changes_the_epoch_of_no_other_batch() {
        const BATCHES: usize = 7;
        for rises in 0_u32..1 << BATCHES {
            let right = Vec::from_iter((1..=BATCHES).map(|count| (rises % (1 << count)).count_ones() as i32 + 1));
            assert_eq!(taken(&right), Vec::from_iter(right.iter().copied().map(Some)));
            for (at, wrong) in (0..BATCHES - 2).flat_map(|at| [-256, 0, 256].map(|wrong| (at, wrong))) {
                let mut headers = right.clone();
                headers[at] = wrong;
                let found = taken(&headers);
                let is_right = |other: usize| other == at || found[other] == Some(right[other]);
                assert!((0..BATCHES).all(is_right) && found[at] <= Some(right[at + 1]), "{headers:?}: {found:?}");
            }
        }
    }

    #[test]
    fn epoch_of_two_headers_is_never_overruled() {
        assert_eq!(taken(&[5, 5, 0, 0, 0]), [Some(5); 5]);
    }
}
