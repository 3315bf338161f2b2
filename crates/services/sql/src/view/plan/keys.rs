//! The sets of columns in which no two rows are equal. Two nulls count as equal.

use crate::expression::{Expression, Operator};
use crate::finite::{HashJoin, RowOperator, RowStep};
use crate::plan::OutputColumn;
use crate::syntax::tree::JoinKind;
use crate::types::SqlType;
use std::collections::BTreeSet;

/// The most keys that are followed through a plan. The shortest ones stay.
const KEYS_MAX: usize = 8;

pub(super) type KeyColumns = BTreeSet<usize>;

/// An empty key says that there is at most one row.
#[derive(Clone, Default)]
pub(super) struct UniqueKeys(pub(super) Vec<KeyColumns>);

/// Returns the column that is equal in two rows only if the expression is.
pub(super) fn column_of(key: &Expression) -> Option<usize> {
    let is_exact = |from: &Expression| {
        [from, key].iter().all(|it| it.of.is_number() && it.of != SqlType::Double) && from.of.widens_to(&key.of)
    };
    match (&key.operator, &key.operands[..]) {
        (Operator::Cast, [inner]) if is_exact(inner) || inner.of.is_text() && key.of.is_text() => column_of(inner),
        _ => key.column(),
    }
}

/// Returns the column whose equal values are also equal for a partition with this key.
pub(super) fn source_of(key: &Expression) -> Option<usize> {
    if matches!(key.operator, Operator::SortableTime(_)) { column_of(&key.operands[0]) } else { column_of(key) }
}

/// Returns the outputs that have the primary key, if they are computed from the `after` of a database's change events.
pub(super) fn primary_key(input: &RowOperator, outputs: &[OutputColumn]) -> Option<KeyColumns> {
    match input {
        RowOperator::Scan(scan) if scan.needs_keys => {
            let position = |field| outputs.iter().position(|output| output.value.operator == Operator::Field(field));
            scan.source.relation.primary_key()?.into_iter().map(position).collect()
        }
        RowOperator::Step(input, RowStep::Filter(_) | RowStep::Prefilter(_)) => primary_key(input, outputs),
        _ => None,
    }
}

impl UniqueKeys {
    pub(super) fn of(keys: impl IntoIterator<Item = KeyColumns>) -> UniqueKeys {
        let mut all = Vec::from_iter(keys);
        all.sort_by_key(BTreeSet::len);
        let mut kept: Vec<KeyColumns> = Vec::new();
        for key in all {
            if kept.len() < KEYS_MAX && !kept.iter().any(|shorter| shorter.is_subset(&key)) {
                kept.push(key);
            }
        }
        UniqueKeys(kept)
    }

    pub(super) fn and(&self, key: Option<KeyColumns>) -> UniqueKeys {
        UniqueKeys::of(key.into_iter().chain(self.0.iter().cloned()))
    }

    /// Returns the keys of rows that have the former column `sources[n]` at the position n.
    pub(super) fn moved(&self, sources: &[Option<usize>]) -> UniqueKeys {
        // A column that is both sorted by and selected stands twice, and only one of its copies stays.
        let first = |former: &usize| sources.iter().position(|source| *source == Some(*former));
        let last = |former: &usize| sources.iter().rposition(|source| *source == Some(*former));
        let moved = |key: &KeyColumns| [key.iter().map(first).collect(), key.iter().map(last).collect::<Option<_>>()];
        UniqueKeys::of(self.0.iter().flat_map(moved).flatten())
    }

    pub(super) fn is_within(&self, columns: &KeyColumns) -> bool {
        self.0.iter().any(|key| key.is_subset(columns))
    }

    pub(super) fn of_join(sides: [&UniqueKeys; 2], join: &HashJoin) -> UniqueKeys {
        let shifted = |side: usize| {
            sides[side].0.iter().map(move |key| key.iter().map(|at| at + side * join.widths[0]).collect())
        };
        let mut keys: Vec<KeyColumns> = Vec::new();
        for side in [0, 1].into_iter().filter(|side| !join.keeps(1 - side)) {
            let has_one_partner =
                sides[1 - side].is_within(&join.keys[1 - side].iter().filter_map(column_of).collect());
            keys.extend(shifted(side).filter(|_| has_one_partner));
        }
        if join.kind != JoinKind::Outer {
            keys.extend(shifted(0).flat_map(|left: KeyColumns| shifted(1).map(move |right| &left | &right)));
        }
        // Either of two equal columns will do.
        let pairs = join.keys[0].iter().zip(&join.keys[1]).filter(|_| join.kind == JoinKind::Inner);
        for (left, right) in
            pairs.filter_map(|(left, right)| Some((column_of(left)?, column_of(right)? + join.widths[0])))
        {
            let swapped = |key: &KeyColumns| {
                [(left, right), (right, left)]
                    .map(|(old, new)| key.iter().map(|at| if *at == old { new } else { *at }).collect())
            };
            keys = UniqueKeys::of(keys.iter().cloned().chain(keys.iter().flat_map(swapped))).0;
        }
        UniqueKeys::of(keys)
    }
}
