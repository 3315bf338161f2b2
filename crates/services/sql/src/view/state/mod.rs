//! The state of a view: one sorted map of bytes, in which each operator has its own prefixes. Keys and values are a stored format.

mod bag;
mod cache;
mod cursor;
mod deferred;
mod keys;
mod rows;
mod sorting;
mod store;

pub(super) use bag::{BagEntry, RowBag, WeightedRow};
pub(crate) use cache::{RowChange, UnwrittenRows};
pub(super) use cursor::StateCursor;
pub(super) use deferred::DeferredMap;
pub(super) use keys::{StateMap, digest, grouped, grouped_by_time, sorted, write_grouped};
pub(super) use rows::{ViewState, damaged};
pub(crate) use store::{StateRow, ViewStore};
