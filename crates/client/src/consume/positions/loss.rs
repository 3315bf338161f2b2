//! Reports of a log that does not continue what the application has read.

use crate::partition::TopicPartition;
use std::collections::BTreeMap;
use std::fmt;

/// A partition whose next record does not follow the last one that the application got.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct DataLoss {
    /// The partition.
    pub place: TopicPartition,
    /// What has happened to its log.
    pub kind: LossKind,
    /// The offset behind the last record that the application got before.
    pub consumed_to: i64,
    /// The offset at which the consumer goes on. With `auto.offset.reset=none`, a truncated partition waits for a seek instead.
    pub reset_to: i64,
}

/// What has happened to a log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum LossKind {
    /// The log has lost records that the application got, as in an unclean election. Other records may have their offsets.
    Truncated,
    /// The topic was deleted and created again.
    Recreated,
    /// The log lacks the position, usually because of its retention, and `auto.offset.reset` has chosen a later one.
    Skipped,
}

impl fmt::Display for DataLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DataLoss { place, kind, consumed_to, reset_to } = self;
        match kind {
            LossKind::Truncated => write!(f, "{place} was truncated from offset {consumed_to} to {reset_to}"),
            LossKind::Recreated => write!(f, "{place} was deleted and created again after offset {consumed_to}"),
            LossKind::Skipped => write!(f, "{place} lacks offset {consumed_to}, so it is read on from {reset_to}"),
        }
    }
}

/// The losses that the application has not taken. Those of one partition and kind become one, which bounds their number.
#[derive(Default, Debug)]
pub(in crate::consume) struct LossReports {
    /// These have happened after the application has last asked for records.
    pending: Vec<DataLoss>,
    published: BTreeMap<(TopicPartition, LossKind), DataLoss>,
    /// The number of all losses so far.
    pub(in crate::consume) count: u64,
}

impl LossReports {
    pub(super) fn report(&mut self, place: &TopicPartition, kind: LossKind, consumed_to: i64, reset_to: i64) {
        let loss = DataLoss { place: place.clone(), kind, consumed_to, reset_to };
        tracing::warn!("{loss}");
        self.count += 1;
        match self.pending.iter_mut().find(|earlier| earlier.place == *place && earlier.kind == kind) {
            Some(earlier) => earlier.include(&loss),
            None => self.pending.push(loss),
        }
    }

    pub(super) fn is_pending(&self, place: &TopicPartition) -> bool {
        self.pending.iter().any(|loss| loss.place == *place)
    }

    /// Lets the application take the losses so far. All records that it gets from now on follow them.
    pub(in crate::consume) fn publish(&mut self) {
        for loss in self.pending.drain(..) {
            let key = (loss.place.clone(), loss.kind);
            self.published.entry(key).and_modify(|earlier| earlier.include(&loss)).or_insert(loss);
        }
    }

    pub(in crate::consume) fn take(&mut self) -> Vec<DataLoss> {
        std::mem::take(&mut self.published).into_values().collect()
    }
}

impl DataLoss {
    /// Widens the offsets by those of a later loss.
    fn include(&mut self, later: &DataLoss) {
        match self.kind {
            LossKind::Truncated | LossKind::Recreated => {
                self.consumed_to = self.consumed_to.max(later.consumed_to);
                self.reset_to = self.reset_to.min(later.reset_to);
            }
            LossKind::Skipped => self.reset_to = later.reset_to,
        }
    }
}
