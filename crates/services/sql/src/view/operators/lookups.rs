//! A subquery within an expression. Each row of the outer query gets a further value, for [`Operator::Outcome`] to read.
//!
//! The state has the rows of the subquery (*members*) by their keys. For each combination of operands that the outer rows have
//! (a *probe*), it has the outcome that those rows were passed on with, and the rows themselves.
//!
//! [`Operator::Outcome`]: crate::expression::Operator::Outcome

use super::flow::{Downstream, StepEnd, ViewOperator};
use crate::expression::{Expression, SubqueryResult, SubqueryRows, SubqueryUse};
use crate::syntax::tree::{Comparison, SortOrder};
use crate::topology::read_values;
use crate::types::{Computed, bad};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, StateCursor, StateMap, WeightedRow, damaged, grouped, sorted};
use ottla_connector::{Done, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

const MEMBERS: u8 = 0;
const PROBES: u8 = 1;
const OUTER_ROWS: u8 = 2;

/// Members and probes with a null stand before the others.
const WITH_NULL: u8 = 0;
const COMPLETE: u8 = 1;

/// The memory of a key in a set, beside its bytes.
const ENTRY_BYTES: usize = 64;

pub(in crate::view) struct LookupOperator {
    subquery: Arc<SubqueryResult>,
    operands: Vec<Expression>,
    map: StateMap,
    /// The prefixes of the probes whose outcome may have changed.
    doubted: BTreeSet<Vec<u8>>,
    bytes: usize,
}

fn outcome_value(outcome: Computed<Value>) -> Value {
    outcome.map_or_else(|why| Value::String(why.0), |value| Value::Struct(vec![value]))
}

fn completeness(values: &[Value]) -> u8 {
    if values.contains(&Value::Null) { WITH_NULL } else { COMPLETE }
}

impl LookupOperator {
    pub(in crate::view) fn new(subquery: Arc<SubqueryResult>, operands: Vec<Expression>, map: StateMap) -> Self {
        LookupOperator { subquery, operands, map, doubted: BTreeSet::new(), bytes: 0 }
    }

    fn is_membership(&self) -> bool {
        self.subquery.usage == SubqueryUse::Any(Comparison::Equal)
    }

    fn probe_key(&self, operands: &[Value]) -> Vec<u8> {
        let (key, wanted) = operands.split_at(self.subquery.keys);
        self.map.part(PROBES).key(&[&grouped(key), &[completeness(wanted)], &grouped(wanted)])
    }

    fn outer_rows(&self, operands: &[Value]) -> RowBag {
        RowBag(self.map.part(OUTER_ROWS).key(&[&grouped(operands)]))
    }

    /// The member that decides a comparison comes first.
    fn sort_key(&self, member: &[Value]) -> Vec<u8> {
        let is_descending = matches!(self.subquery.usage, SubqueryUse::Any(Comparison::Less | Comparison::LessOrEqual));
        let orders = vec![SortOrder { is_descending, has_nulls_first: true }; member.len()];
        [vec![completeness(member)], sorted(member, &orders)].concat()
    }

    fn take_outer(&self, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let operands = match out.values(&self.operands, &change.values) {
            Ok(operands) => operands,
            Err(why) => return out.emit(change.with_value(outcome_value(Err(why)))),
        };
        let key = self.probe_key(&operands);
        let mut probe = match out.state.values(&key)? {
            Some(probe) => probe,
            None => [&[Value::Int64(0), self.outcome(&operands, out)?], &operands[..]].concat(),
        };
        let [Value::Int64(rows), outcome, ..] = &mut probe[..] else { return Err(damaged()) };
        *rows += change.weight;
        let (is_used, outcome) = (*rows > 0, outcome.clone());
        out.state.set_values(&key, is_used.then_some(&probe))?;
        let entry = self.outer_rows(&operands).entry(&[], change);
        entry.add(entry.row.weight, out.state)?;
        out.emit(entry.row.with_value(outcome))
    }

    fn take_member(&mut self, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let (key, member) = change.values.split_at(self.subquery.keys);
        let key = grouped(key);
        let probes = self.map.part(PROBES);
        let is_exact = completeness(member) == COMPLETE || ViewBug::IgnoredNullMember.is_planted();
        let doubted = if self.is_membership() && is_exact {
            vec![self.probe_key(&change.values), probes.key(&[&key, &[WITH_NULL]])]
        } else {
            vec![probes.key(&[&key])]
        };
        for prefix in doubted {
            let bytes = ENTRY_BYTES + prefix.len();
            self.bytes += bytes * usize::from(self.doubted.insert(prefix));
        }
        let entry = RowBag(self.map.part(MEMBERS).key(&[&key])).entry(&self.sort_key(member), change);
        entry.add(entry.row.weight, out.state)
    }

    /// Computes the subquery as a `SELECT` does, from the few members that decide it.
    fn outcome(&self, operands: &[Value], out: &mut Downstream<'_>) -> Done<Value> {
        let (key, wanted) = operands.split_at(self.subquery.keys);
        let members = RowBag(self.map.part(MEMBERS).key(&[&grouped(key)]));
        let is_comparison = matches!(self.subquery.usage, SubqueryUse::Any(_));
        let complete = match completeness(wanted) {
            COMPLETE if self.is_membership() => (members.within(&self.sort_key(wanted)), 1),
            _ if wanted.len() > 1 => (members.within(&[COMPLETE]), usize::MAX),
            _ => (members.within(&[COMPLETE]), 2),
        };
        let ranges = if is_comparison {
            vec![(members.within(&[WITH_NULL]), usize::MAX), complete]
        } else {
            vec![(members.rows(), 2)]
        };
        let mut rows = SubqueryRows::default();
        for (mut cursor, mut missing) in ranges {
            while missing > 0
                && let Some(entry) = cursor.next(out.state)?
            {
                missing -= 1;
                for _ in 0..entry.row.weight.min(2) {
                    match self.subquery.insert(&mut rows, entry.row.values.clone()) {
                        Err(why) if self.subquery.usage != SubqueryUse::Exists => {
                            return Ok(outcome_value(Err(bad(why))));
                        }
                        Ok(_) | Err(_) => {}
                    }
                }
            }
        }
        Ok(outcome_value(self.subquery.value_in(&rows, operands.to_vec())))
    }

    fn check_probe(&self, key: &[u8], probe: &[u8], out: &mut Downstream<'_>) -> Done {
        let mut probe = read_values(probe).ok_or_else(damaged)?;
        let [_, known, operands @ ..] = &mut probe[..] else { return Err(damaged()) };
        let new = self.outcome(operands, out)?;
        if new == *known {
            return Ok(());
        }
        let old = std::mem::replace(known, new.clone());
        let mut rows = self.outer_rows(operands).rows();
        out.state.set_values(key, Some(&probe))?;
        while let Some(entry) = rows.next(out.state)? {
            out.emit(entry.row.with_weight(-entry.row.weight).with_value(old.clone()))?;
            out.emit(entry.row.with_value(new.clone()))?;
        }
        Ok(())
    }
}

impl ViewOperator for LookupOperator {
    fn take(&mut self, input: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        if input == 0 { self.take_outer(change, out) } else { self.take_member(change, out) }
    }

    fn flush(&mut self, _: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        for prefix in std::mem::take(&mut self.doubted) {
            let mut probes = StateCursor::within(&prefix);
            while let Some((key, probe)) = probes.next(out.state)? {
                self.check_probe(&key, &probe, out)?;
            }
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
