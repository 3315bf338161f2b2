//! The state of a view: one sorted map of bytes, in which each operator has its own prefixes. Keys and values are a stored format.

mod bag;
mod cache;
mod chunked;
mod cursor;
mod deferred;
mod keys;
mod row_bytes;
mod rows;
mod sorting;
mod store;

pub(super) use bag::{BagEntry, RowBag, WeightedRow};
pub(crate) use cache::{RowChange, UnwrittenRows};
pub(super) use cursor::StateCursor;
pub(super) use deferred::DeferredMap;
pub(super) use keys::{INLINE_BYTES_MAX, StateMap, digest, grouped, grouped_by_time, sorted, write_grouped};
pub(super) use rows::{RowHandle, ViewState, damaged};
pub(crate) use store::{StateRow, ViewStore};
