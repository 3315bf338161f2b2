//! Takes the leader epochs of a log from its batch headers.
//!
//! No checksum covers that field, and an epoch that is too high would hide all later ones. So two lower headers in a row overrule
//! a single one before them, but only if no epoch begins or ends there. A guess at that border could make followers truncate wrongly.
//! The exception is a header without an earlier epoch. It gets the epoch of the next one, so that the scrub can find its damage.

use crate::epochs::Epochs;
use crate::producers::changes_cluster;
use ottla_wire::ids::{LeaderEpoch, Offset};

/// What the headers that were read so far say about the leader epochs.
#[derive(Default)]
pub(super) struct HeaderEpochs {
    support: Support,
    /// The epoch in the last header, whether or not it is damaged.
    previous: Option<LeaderEpoch>,
}

/// How well the headers support the latest epoch.
#[derive(Clone, Copy, Default)]
enum Support {
    /// No header can overrule it, or there is none.
    #[default]
    Confirmed,
    /// Only the last header has it.
    Unconfirmed,
    /// The only header that has it is followed by one with this lower epoch. Either of the two may be damaged.
    Contested(LeaderEpoch),
}

impl HeaderEpochs {
    /// Starts behind a batch with this epoch.
    pub(super) fn after(previous: Option<LeaderEpoch>) -> HeaderEpochs {
        HeaderEpochs { support: Support::Confirmed, previous }
    }

    /// Returns whether the next batch is from another cluster than the last one, if it has this epoch.
    pub(super) fn changes_cluster(&self, epoch: LeaderEpoch) -> bool {
        changes_cluster(epoch, || self.previous)
    }

    /// Takes the header of the next batch. Returns whether `epochs` has changed.
    pub(super) fn note(&mut self, epochs: &mut Epochs, epoch: LeaderEpoch, base: Offset) -> bool {
        self.previous = Some(epoch);
        if epoch.0 < 0 {
            return false;
        }
        let Some(latest) = epochs.latest().filter(|latest| epoch <= latest.epoch) else {
            self.support = Support::Unconfirmed;
            return epochs.assign(epoch, base);
        };
        match std::mem::take(&mut self.support) {
            Support::Unconfirmed if epoch < latest.epoch => self.support = Support::Contested(epoch),
            Support::Contested(lower)
                if epoch < latest.epoch
                    && epochs.of_offset(latest.start.plus(-1)).is_none_or(|before| before == lower) =>
            {
                epochs.truncate_end(latest.start);
                epochs.assign(lower, latest.start);
                self.note(epochs, epoch, base);
                return true;
            }
            Support::Confirmed | Support::Unconfirmed | Support::Contested(_) => {}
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
    fn one_impossible_header_within_an_epoch_changes_the_epoch_of_no_batch() {
        const BATCHES: usize = 7;
        for rises in 0_u32..1 << BATCHES {
            let right = Vec::from_iter((1..=BATCHES).map(|count| (rises % (1 << count)).count_ones() as i32 + 1));
            assert_eq!(taken(&right), Vec::from_iter(right.iter().copied().map(Some)));
            let inner = (1..BATCHES - 2).filter(|at| right[at - 1] == right[at + 1]);
            for (at, wrong) in inner.flat_map(|at| [-256, 0, 256].map(|wrong| (at, wrong))) {
                let mut headers = right.clone();
                headers[at] = wrong;
                assert_eq!(taken(&headers), taken(&right), "{headers:?}");
            }
        }
    }

    #[test]
    fn first_header_is_overruled_by_the_two_after_it() {
        assert_eq!(taken(&[256, 1, 2]), [1, 1, 2].map(Some));
    }

    #[test]
    fn two_headers_and_one_between_two_epochs_are_never_overruled() {
        assert_eq!(taken(&[5, 5, 0, 0, 0]), [Some(5); 5]);
        assert_eq!(taken(&[1, 256, 2, 2]), [1, 256, 256, 256].map(Some));
    }
}
