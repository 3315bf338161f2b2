//! Finds the hopping windows in which the value of a row is new.
//!
//! The store has blocks of four times the size of a window, which overlap by half. One of the two blocks of a row has it in its middle,
//! and so includes all its windows. The row of a block has the times at which the value was new in some window, and the last arguments.
//!
//! ```text
//! block    |-------|=======|=======|-------|
//! windows       |-----t-|
//!                  |--t----|
//! ```

use super::{by_member, group_of, split_time, with_time};
use crate::topology::builder::QueryBuilder;
use crate::topology::joins::duration;
use crate::topology::row::SqlRow;
use crate::topology::steps::{RowSink, RowStream};
use ottla_connector::Value;
use ottla_streams::{Record, TimeWindows, Windowed};

#[derive(Clone, Copy)]
pub(super) struct HoppingShape {
    pub(super) size_ms: i64,
    pub(super) advance_ms: i64,
}

impl HoppingShape {
    /// Returns the start of the block that includes all windows of a time. No block and no window starts before 1970.
    fn block_of(self, time: i64) -> i64 {
        let from = (time - self.size_ms).max(0);
        from - from % self.size_ms.saturating_mul(2)
    }

    /// Returns the argument of `MEMBER_COUNT` for the windows that include `time` and none of the sorted `known` times, to which it is added.
    fn new_windows(self, known: &mut Vec<Value>, time: i64) -> Value {
        let at = known.partition_point(|other| other.as_i64() <= Some(time));
        let before = known[..at].last().and_then(Value::as_i64).unwrap_or(i64::MIN);
        let behind = known.get(at).and_then(Value::as_i64).unwrap_or(i64::MAX);
        let next_start = |after: i64| (after - after.rem_euclid(self.advance_ms)).saturating_add(self.advance_ms);
        let first = next_start(before.max(time - self.size_ms));
        let end = next_start(time.min(behind - self.size_ms));
        if first >= end {
            return Value::Null;
        }
        known.insert(at, Value::Int64(time));
        Value::Map(vec![(Value::Int64(first), Value::Int64(1)), (Value::Int64(end), Value::Int64(-1))])
    }

    /// The row of a block has its known times, and behind them the marked arguments and the time of its last record.
    fn mark(self, position: usize, timed: &[Value], block: &mut Option<SqlRow>) {
        let mut known = match block.as_ref().map(SqlRow::values) {
            Some([Value::Array(known), ..]) => known.clone(),
            _ => Vec::new(),
        };
        let mut marked = timed.to_vec();
        if let Some(value) = marked.get_mut(position).filter(|value| **value != Value::Null) {
            *value = self.new_windows(&mut known, split_time(timed).1);
        }
        marked.insert(0, Value::Array(known));
        *block = Some(SqlRow::Values(marked));
    }
}

impl QueryBuilder {
    pub(super) fn marked_with_windows(&self, rows: &RowStream, position: usize, shape: HoppingShape) -> RowStream {
        let name = format!("members-{position}");
        let [size, half, whole] = [1, 2, 4].map(|sizes| duration(shape.size_ms.saturating_mul(sizes)));
        // With this grace, a block drops only rows whose windows have all closed.
        let blocks = TimeWindows::hopping(whole, half).grace(self.grace() + size);
        let members = by_member(&with_time(rows, &name), position, &name).group_by_key().windowed_by(blocks);
        let members = members.update(move |_, timed: &SqlRow, block| shape.mark(position, timed.values(), block));
        let regroup = move |record: Record<'_, Windowed<SqlRow>, SqlRow>, (), out: &mut RowSink| {
            let (arguments, time) = split_time(record.value.values().get(1..).unwrap_or_default());
            if record.key.start == shape.block_of(time) {
                out.forward_at(group_of(&record.key.key), SqlRow::Values(arguments.to_vec()), time);
            }
        };
        members.named(&name).cached(false).updates().process(&(), regroup).mark_as_partitioned()
    }
}
