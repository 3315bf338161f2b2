//! An aggregate over a frame that moves through the rows of a partition, and never back.
//!
//! The frame is a queue of two stacks, so each row is merged a constant number of times:
//! ```text
//! start                middle            end
//!   ├── front ───────────┤── back ────────┤     front has the state from each of its rows up to middle, back has one state
//! ```

use super::executor::{EarlyEnd, Flow, HeldMemory, RowRules};
use crate::error::SqlError;
use crate::functions::{Aggregator, CallSite, FunctionBody};
use crate::types::{RowKey, row_bytes};
use ottla_connector::Value;
use std::collections::BTreeMap;
use std::ops::Range;

/// A frame of at most so many rows is computed anew, so that a sum of doubles is rounded in the order of its rows.
const SHORT_ROWS_MAX: usize = 64;
/// A state that is so much larger than that of a row collects values. A copy for each row of the front would be quadratic.
const GROWTH_BYTES_MAX: usize = 1 << 10;

pub(super) struct MovingFrame<'a> {
    rules: RowRules<'a>,
    site: &'a CallSite,
    arguments: &'a dyn Fn(usize) -> &'a [Value],
    rows: Range<usize>,
    /// The state for the first row is the last one.
    front: Vec<Value>,
    back: Value,
    /// For `COUNT_DISTINCT`, how often the frame has each value.
    members: BTreeMap<RowKey, usize>,
    collects_values: bool,
    /// That of `rows`.
    result: Option<Value>,
    held: HeldMemory<'a>,
}

impl<'a> MovingFrame<'a> {
    pub(super) fn new(rules: RowRules<'a>, site: &'a CallSite, arguments: &'a dyn Fn(usize) -> &'a [Value]) -> Self {
        let (front, members) = Default::default();
        let held = rules.memory();
        MovingFrame {
            rules,
            site,
            arguments,
            rows: 0..0,
            front,
            back: Value::Null,
            members,
            collects_values: false,
            result: None,
            held,
        }
    }

    /// A failure ends the query, because other rows depend on this one.
    pub(super) fn result(&mut self, wanted: Range<usize>) -> Result<Value, EarlyEnd> {
        if let Some(known) = self.result.as_ref().filter(|_| wanted == self.rows) {
            return Ok(known.clone());
        }
        let result = if self.site.counts_members() { self.count_members(&wanted)? } else { self.aggregate(&wanted)? };
        self.rows = wanted;
        Ok(self.result.insert(result).clone())
    }

    fn count_members(&mut self, wanted: &Range<usize>) -> Result<Value, EarlyEnd> {
        let key = |at| Some(RowKey((self.arguments)(at).to_vec())).filter(|key| key.0 != [Value::Null]);
        for key in (self.rows.end..wanted.end).filter_map(key) {
            self.held.add(if self.members.contains_key(&key) { 0 } else { row_bytes(&key.0) })?;
            *self.members.entry(key).or_default() += 1;
        }
        for key in (self.rows.start..wanted.start).filter_map(key) {
            match self.members.get_mut(&key) {
                Some(count @ 2..) => *count -= 1,
                _ => self.held.remove(self.members.remove(&key).map_or(0, |_| row_bytes(&key.0))),
            }
        }
        Ok(Value::Int64(self.members.len() as i64))
    }

    fn aggregate(&mut self, wanted: &Range<usize>) -> Result<Value, EarlyEnd> {
        let FunctionBody::Aggregate(aggregator) = self.site.function.body else {
            unreachable!("the binder admits no other function")
        };
        let left = wanted.start - self.rows.start;
        if left <= self.front.len() {
            self.front.truncate(self.front.len() - left);
        } else {
            self.refill_front(aggregator, wanted)?;
        }
        for at in self.rows.end..wanted.end {
            self.rules.budget.admit(0)?;
            let more = self.of_row(aggregator, at);
            aggregator.add(self.site, &mut self.back, more);
        }
        let mut whole = self.front.last().cloned();
        whole.iter_mut().for_each(|whole| aggregator.add(self.site, whole, self.back.clone()));
        let state = whole.as_ref().unwrap_or(&self.back);
        self.rules.budget.admit(state.size())?;
        let result = self.rules.tolerated(self.site.function.name, (aggregator.result)(self.site, state));
        result.map_err(|why| SqlError::new(why).into())
    }

    /// Moves all wanted rows to the front, or leaves them to be added to the back.
    fn refill_front(&mut self, aggregator: &Aggregator, wanted: &Range<usize>) -> Flow {
        self.front.clear();
        self.back = Value::Null;
        self.held = self.rules.memory();
        let mut row_bytes_max = 0;
        for at in wanted.clone().rev().take_while(|_| wanted.len() > SHORT_ROWS_MAX) {
            let mut state = self.of_row(aggregator, at);
            row_bytes_max = state.size().max(row_bytes_max);
            aggregator.add(self.site, &mut state, self.front.last().cloned().unwrap_or_default());
            self.collects_values |= state.size() > row_bytes_max + GROWTH_BYTES_MAX;
            if self.collects_values {
                self.front.clear();
                break;
            }
            self.held.add(state.size())?;
            self.front.push(state);
        }
        self.rows.end = wanted.start + self.front.len();
        Ok(())
    }

    fn of_row(&self, aggregator: &Aggregator, at: usize) -> Value {
        (aggregator.of_row)(self.site, (self.arguments)(at), &Value::Null)
    }
}
