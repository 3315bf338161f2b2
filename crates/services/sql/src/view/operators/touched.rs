//! The groups that a step has changed. Their names and accumulators lie side by side, because each record reads those of one group.

use super::aggregates::Accumulator;
use crate::view::state::RowHandle;
use foldhash::fast::RandomState;
use hashbrown::HashTable;
use ottla_connector::Value;
use std::hash::BuildHasher;
use std::ops::Range;

#[derive(Default)]
pub(super) struct TouchedGroups {
    /// The positions of the groups in the other fields.
    positions: HashTable<u32>,
    hasher: RandomState,
    /// The bytes of the keys of all groups.
    names: Vec<u8>,
    counted: Vec<CountedGroup>,
    /// As many for each group.
    accumulators: Vec<Accumulator>,
    described: Vec<LocatedGroup>,
}

struct CountedGroup {
    name: Range<usize>,
    hash: u64,
    rows: i64,
}

pub(super) struct GroupDescription {
    /// A subtotal has its level behind the keys. A partial group of failed rows has their reason there.
    pub(super) key: Vec<Value>,
    /// A struct with the results that were passed on, or the reason for which they failed. It is null for a new group.
    pub(super) shown: Value,
}

pub(super) struct LocatedGroup {
    pub(super) group: GroupDescription,
    pub(super) handle: RowHandle,
}

/// What the rows of a group change.
pub(super) struct GroupTotals<'a> {
    pub(super) name: &'a [u8],
    pub(super) rows: &'a mut i64,
    pub(super) accumulators: &'a mut [Accumulator],
}

impl TouchedGroups {
    pub(super) fn find(&self, name: &[u8]) -> Option<usize> {
        let has_name = |at: &u32| self.names[self.counted[*at as usize].name.clone()] == *name;
        self.positions.find(self.hasher.hash_one(name), has_name).map(|at| *at as usize)
    }

    /// Adds a group that it lacks, takes its accumulators, and returns its position.
    pub(super) fn insert(
        &mut self,
        name: &[u8],
        rows: i64,
        group: LocatedGroup,
        accumulators: &mut Vec<Accumulator>,
    ) -> usize {
        let position = self.counted.len();
        let hash = self.hasher.hash_one(name);
        let counted = &self.counted;
        self.positions.insert_unique(hash, position as u32, |at| counted[*at as usize].hash);
        self.counted.push(CountedGroup { name: self.names.len()..self.names.len() + name.len(), hash, rows });
        self.names.extend(name);
        self.accumulators.append(accumulators);
        self.described.push(group);
        position
    }

    /// Each group has `width` accumulators.
    pub(super) fn totals(&mut self, position: usize, width: usize) -> GroupTotals<'_> {
        let CountedGroup { name, rows, .. } = &mut self.counted[position];
        GroupTotals {
            name: &self.names[name.clone()],
            rows,
            accumulators: &mut self.accumulators[position * width..][..width],
        }
    }

    /// Removes all groups, and keeps the memory for the next ones.
    pub(super) fn drain<E>(
        &mut self,
        width: usize,
        mut take: impl FnMut(LocatedGroup, GroupTotals<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut described = std::mem::take(&mut self.described);
        let taken = described.drain(..).enumerate().try_for_each(|(at, group)| take(group, self.totals(at, width)));
        self.described = described;
        self.positions.clear();
        self.names.clear();
        self.counted.clear();
        self.accumulators.clear();
        taken
    }
}
