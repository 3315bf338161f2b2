//! The state of a view: one sorted map of bytes, in which each operator has its own prefixes. Keys and values are a stored format.

mod bag;
mod deferred;
mod keys;
mod rows;

pub(super) use bag::{BagEntry, RowBag, WeightedRow};
pub(super) use deferred::DeferredMap;
pub(super) use keys::{StateMap, digest, grouped, grouped_by_time, sorted};
pub(crate) use rows::{StateChanges, StateRow, ViewStore};
pub(super) use rows::{StateCursor, ViewState, damaged};
