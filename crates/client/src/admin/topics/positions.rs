//! Offsets from which a group can read: the plan of a reset.

use super::log_offsets::{At, LogOffsets};
use crate::admin::{Admin, Describe, missing};
use crate::cluster::RequestError;
use crate::partition::TopicPartition;
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// A wanted place in each of some partitions.
#[derive(Clone, Debug)]
pub struct Positions {
    wanted: BTreeMap<TopicPartition, At>,
}

/// The offset at a wanted place. It is between `start` and `end`, inclusive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlannedOffset {
    /// The offset.
    pub offset: i64,
    /// The first offset that the partition holds.
    pub start: i64,
    /// The offset behind its last record.
    pub end: i64,
    /// Why the offset is not the wanted place.
    pub correction: Option<Correction>,
}

/// Why a partition does not have a wanted place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Correction {
    /// This offset was wanted, and is lower than the start.
    BeforeStart(i64),
    /// This offset was wanted, and is higher than the end.
    BehindEnd(i64),
    /// No record is at or after the wanted time, so the end stands for it.
    NoRecordThatLate,
}

impl Positions {
    /// The places in these partitions.
    pub fn of(wanted: impl IntoIterator<Item = (TopicPartition, At)>) -> Positions {
        Positions { wanted: wanted.into_iter().collect_tree() }
    }
}

impl PlannedOffset {
    /// Moves an offset to the nearer end of a log that does not hold it.
    fn within(wanted: Option<i64>, start: i64, end: i64) -> PlannedOffset {
        let (offset, correction) = match wanted {
            None => (end, Some(Correction::NoRecordThatLate)),
            Some(offset) if offset > end => (end, Some(Correction::BehindEnd(offset))),
            Some(offset) if offset < start => (start, Some(Correction::BeforeStart(offset))),
            Some(offset) => (offset, None),
        };
        PlannedOffset { offset, start, end, correction }
    }
}

impl Describe for Positions {
    type Description = BTreeMap<TopicPartition, PlannedOffset>;

    /// Fails with the first partition that is refused.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let mut searched = Vec::new();
        for at in self.wanted.values() {
            if !matches!(at, At::Earliest | At::Latest | At::Offset(_)) && !searched.contains(at) {
                searched.push(*at);
            }
        }
        let mut found = BTreeMap::new();
        for at in searched {
            let places = self.wanted.iter().filter(|(_, other)| **other == at).map(|(place, _)| place.clone());
            found.append(&mut offsets(admin, LogOffsets::of(places, at)).await?);
        }
        // The ends are read last, so that no record that was found is behind them.
        let starts = offsets(admin, LogOffsets::of(self.wanted.keys().cloned(), At::Earliest)).await?;
        let ends = offsets(admin, LogOffsets::of(self.wanted.keys().cloned(), At::Latest)).await?;
        let mut plan = BTreeMap::new();
        for (place, at) in self.wanted {
            let (Some(start), Some(end)) = (starts.get(&place).copied(), ends.get(&place).copied()) else {
                return Err(missing(format_args!("end of partition {place}")));
            };
            let wanted = match at {
                At::Earliest => Some(start),
                At::Latest => Some(end),
                At::Offset(offset) => Some(offset),
                At::Time(_)
                | At::Ago(_)
                | At::Newest
                | At::EarliestLocal
                | At::LatestTiered
                | At::EarliestPendingUpload => found.get(&place).copied(),
            };
            plan.insert(place, PlannedOffset::within(wanted, start, end));
        }
        Ok(plan)
    }
}

/// Returns the offsets of those partitions that have one at the place.
async fn offsets(admin: &Admin, asked: LogOffsets) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let mut offsets = BTreeMap::new();
    for (place, found) in admin.describe(asked).await? {
        offsets.extend(found?.map(|found| (place, found.offset)));
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::{Correction, PlannedOffset};

    #[test]
    fn an_offset_outside_of_a_log_moves_to_its_nearer_end() {
        let planned = |wanted| {
            let planned = PlannedOffset::within(wanted, 3, 8);
            (planned.offset, planned.correction)
        };
        assert_eq!(planned(Some(9)), (8, Some(Correction::BehindEnd(9))));
        assert_eq!(planned(Some(2)), (3, Some(Correction::BeforeStart(2))));
        assert_eq!(planned(None), (8, Some(Correction::NoRecordThatLate)));
        assert!([3, 8].iter().all(|offset| planned(Some(*offset)) == (*offset, None)));
    }
}
