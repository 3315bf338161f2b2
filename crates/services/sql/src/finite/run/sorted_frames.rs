//! A percentile or the mode over a frame that moves through the rows of a partition, and never back.
//!
//! The values of the partition are sorted once. A Fenwick tree over their ranks counts those that the frame has.

use crate::functions::{CallSite, OrderStatistic};
use ottla_connector::Value;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

/// The memory for each row of the partition.
pub(super) const SORTED_ROW_BYTES: usize = 96;

pub(super) struct SortedFrame<'a> {
    site: &'a CallSite,
    statistic: OrderStatistic,
    /// The values that are not null by their ranks, each with the lowest rank of an equal value.
    sorted: Vec<(&'a Value, usize)>,
    /// That of each row.
    ranks: Vec<Option<usize>>,
    rows: Range<usize>,
    /// The entry `n` counts the frame's values within the `n & -n` ranks below `n`.
    tree: Vec<usize>,
    /// How often the frame has each value, by its lowest rank.
    counts: Vec<usize>,
    /// For the mode, those counts with their ranks.
    frequent: BTreeSet<(Reverse<usize>, usize)>,
}

impl<'a> SortedFrame<'a> {
    pub(super) fn new(site: &'a CallSite, statistic: OrderStatistic, values: &[&'a Value]) -> SortedFrame<'a> {
        let mut order = Vec::from_iter((0..values.len()).filter(|at| *values[*at] != Value::Null));
        order.sort_by(|left, right| site.compare(values[*left], values[*right]));
        let mut ranks = vec![None; values.len()];
        let mut sorted: Vec<(&Value, usize)> = Vec::with_capacity(order.len());
        for (rank, at) in order.into_iter().enumerate() {
            let equal = sorted.last().filter(|(last, _)| site.compare(last, values[at]).is_eq());
            sorted.push((values[at], equal.map_or(rank, |(_, lowest)| *lowest)));
            ranks[at] = Some(rank);
        }
        let (tree, counts) = (vec![0; sorted.len() + 1], vec![0; sorted.len()]);
        SortedFrame { site, statistic, sorted, ranks, rows: 0..0, tree, counts, frequent: BTreeSet::new() }
    }

    pub(super) fn result(&mut self, wanted: Range<usize>) -> Value {
        (self.rows.end..wanted.end).for_each(|at| self.count(at, 1));
        (self.rows.start..wanted.start).for_each(|at| self.count(at, -1));
        self.rows = wanted;
        match self.statistic {
            OrderStatistic::Percentile(code) => {
                code(self.site, self.count_below(self.sorted.len()), &|at| self.value_at(at))
            }
            OrderStatistic::Mode => {
                let lowest = self.frequent.first().map(|(_, rank)| self.count_below(*rank));
                lowest.and_then(|at| self.value_at(at)).cloned().unwrap_or_default()
            }
        }
    }

    /// Lets a row enter or leave the frame.
    fn count(&mut self, row: usize, change: isize) {
        let Some(rank) = self.ranks[row] else { return };
        let mut entry = rank + 1;
        while let Some(count) = self.tree.get_mut(entry) {
            *count = count.strict_add_signed(change);
            entry += 1 << entry.trailing_zeros();
        }
        if matches!(self.statistic, OrderStatistic::Mode) {
            let lowest = self.sorted[rank].1;
            let count = &mut self.counts[lowest];
            self.frequent.remove(&(Reverse(*count), lowest));
            *count = count.strict_add_signed(change);
            self.frequent.extend((*count > 0).then_some((Reverse(*count), lowest)));
        }
    }

    fn count_below(&self, rank: usize) -> usize {
        let entries = std::iter::successors(Some(rank), |entry| Some(entry & entry.checked_sub(1)?));
        entries.map(|entry| self.tree[entry]).sum()
    }

    /// Returns the value at a position among the sorted ones of the frame.
    fn value_at(&self, mut position: usize) -> Option<&'a Value> {
        let mut rank = 0;
        for step in (0..=self.tree.len().ilog2()).rev().map(|bit| 1 << bit) {
            if let Some(count) = self.tree.get(rank + step).filter(|count| **count <= position) {
                position -= count;
                rank += step;
            }
        }
        self.sorted.get(rank).map(|(value, _)| *value)
    }
}
