//! Rows in the state, each with the number of its copies.
//!
//! The key of a row has the prefix of its bag, a sort key, its order and its values. The value has the count, the partners and the
//! lengths of those parts. For a long row, the key ends with a digest, and the parts stand in the value.

use super::cursor::StateCursor;
use super::keys::{INLINE_BYTES_MAX, digest};
use super::rows::{ViewState, damaged};
use super::store::StateRow;
use crate::topology::{read_integers, read_values, write_values};
use crate::types::row_bytes;
use ottla_connector::{Done, Value};

/// Rows whose sort keys and orders agree in so many bytes have the order of their digests.
const SORTED_BYTES_MAX: usize = 32 << 10;

/// The encoded length of a number with its tag.
const VALUE_BYTES: usize = 12;

/// A change: so many copies of a row come, or leave if the weight is negative.
#[derive(Clone, PartialEq, Default, Debug)]
pub(in crate::view) struct WeightedRow {
    pub(in crate::view) values: Vec<Value>,
    /// Bytes that sort the rows as a `SELECT` would pass them on. They are empty unless a later operator depends on that order.
    pub(in crate::view) order: Vec<u8>,
    pub(in crate::view) weight: i64,
}

/// The rows with one prefix, by their sort keys and then by their orders.
pub(in crate::view) struct RowBag(pub(in crate::view) Vec<u8>);

pub(in crate::view) struct BagEntry {
    pub(in crate::view) key: Vec<u8>,
    /// Its weight is the number of its copies.
    pub(in crate::view) row: WeightedRow,
    /// For a row of an outer join, the rows of the other side that it meets.
    pub(in crate::view) partners: i64,
    sort_bytes: usize,
    /// The sort key, the order and the values, if the key has only their digest.
    long_parts: Vec<u8>,
}

pub(in crate::view) struct BagCursor {
    rows: StateCursor,
    prefix_bytes: usize,
}

impl WeightedRow {
    pub(in crate::view) fn with_weight(&self, weight: i64) -> WeightedRow {
        WeightedRow { values: self.values.clone(), order: self.order.clone(), weight }
    }

    /// Returns the same change with a further value.
    pub(in crate::view) fn with_value(mut self, value: Value) -> WeightedRow {
        self.values.push(value);
        self
    }

    /// Returns bytes that are equal only for the same row.
    pub(in crate::view) fn identity(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.encoded_bytes());
        bytes.extend(&self.order);
        write_values(&self.values, &mut bytes);
        bytes
    }

    /// Returns a length that the bytes of most rows stay below.
    fn encoded_bytes(&self) -> usize {
        self.order.len()
            + self.values.iter().map(|value| VALUE_BYTES + value.as_str().map_or(0, str::len)).sum::<usize>()
    }

    pub(in crate::view) fn bytes(&self) -> usize {
        row_bytes(&self.values) + self.order.len()
    }
}

impl RowBag {
    /// Returns the entry for a change, which the state does not have yet.
    pub(in crate::view) fn entry(&self, sort: &[u8], row: WeightedRow) -> BagEntry {
        let mut key = Vec::with_capacity(self.0.len() + sort.len() + row.encoded_bytes());
        [&self.0, sort, &row.order].iter().for_each(|part| key.extend_from_slice(part));
        let sorted_end = key.len().min(self.0.len() + SORTED_BYTES_MAX);
        write_values(&row.values, &mut key);
        let mut long_parts = Vec::new();
        if key.len() - self.0.len() > INLINE_BYTES_MAX {
            long_parts.extend(&key[self.0.len()..]);
            key.truncate(sorted_end);
            key.extend(digest(&long_parts));
        }
        BagEntry { key, row, partners: 0, sort_bytes: sort.len(), long_parts }
    }

    /// Returns a cursor over the rows whose sort keys begin with some bytes.
    pub(in crate::view) fn within(&self, sort: &[u8]) -> BagCursor {
        let start = [&self.0, &sort[..sort.len().min(SORTED_BYTES_MAX)]].concat();
        BagCursor { rows: StateCursor::within(&start), prefix_bytes: self.0.len() }
    }

    /// Returns a cursor over the rows from a sort key on.
    pub(in crate::view) fn from(&self, sort: &[u8]) -> BagCursor {
        BagCursor { rows: StateCursor::within(&self.0).skip_to([&self.0, sort].concat()), prefix_bytes: self.0.len() }
    }

    pub(in crate::view) fn rows(&self) -> BagCursor {
        self.within(&[])
    }
}

impl BagEntry {
    /// Adds to the copies that the state has of this row, and writes its partners.
    pub(in crate::view) fn add(&self, weight: i64, state: &mut ViewState) -> Done {
        let before = state.get(&self.key)?.map_or(Some(0), |value| Some(header(value)?.0[0])).ok_or_else(damaged)?;
        let count = before.checked_add(weight).filter(|count| *count >= 0).ok_or_else(damaged)?;
        let value = (count > 0).then(|| {
            let mut value = Vec::with_capacity(2 * VALUE_BYTES + self.long_parts.len());
            value.push(0);
            let numbers = [count, self.partners, self.sort_bytes as i64, self.row.order.len() as i64];
            write_values(&numbers.map(Value::Int64), &mut value);
            value[0] = value.len() as u8;
            value.extend(&self.long_parts);
            value
        });
        state.set(&self.key, value.as_deref())
    }

    /// Returns its sort key, if that is short.
    pub(in crate::view) fn sort_key(&self, bag: &RowBag) -> &[u8] {
        self.key.get(bag.0.len()..bag.0.len() + self.sort_bytes).unwrap_or_default()
    }

    fn read((key, value): StateRow, prefix_bytes: usize) -> Option<BagEntry> {
        let ([weight, partners, sort_bytes, order_bytes], long_parts) = header(&value)?;
        let sort_bytes = usize::try_from(sort_bytes).ok()?;
        let parts = if long_parts.is_empty() { key.get(prefix_bytes..)? } else { long_parts };
        let (order, values) = parts.get(sort_bytes..)?.split_at_checked(order_bytes.try_into().ok()?)?;
        let row = WeightedRow { values: read_values(values)?, order: order.to_vec(), weight };
        Some(BagEntry { row, partners, sort_bytes, long_parts: long_parts.to_vec(), key })
    }
}

/// Returns the numbers at the start of a value, and the rest. The first byte is their length.
fn header(value: &[u8]) -> Option<([i64; 4], &[u8])> {
    let (numbers, rest) = value.split_at_checked((*value.first()?).into())?;
    Some((read_integers(numbers.get(1..)?)?, rest))
}

impl BagCursor {
    pub(in crate::view) fn next(&mut self, state: &mut ViewState) -> Done<Option<BagEntry>> {
        self.rows.next(state)?.map(|row| BagEntry::read(row, self.prefix_bytes).ok_or_else(damaged)).transpose()
    }
}
