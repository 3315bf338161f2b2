//! Joins of streams and tables.

mod closing;
mod foreign;
mod global;
mod streams;
mod table;
mod tables;
mod waiting;

pub(crate) use foreign::{
    Response, Subscription, copy_sink, meet_foreign, receive, register, resolve, resolve_copied, response_sink,
    update_foreign,
};
pub(crate) use global::join_global;
pub(crate) use streams::{Meeting, Side, keep, meet_records, meet_self};
pub(crate) use table::join_table;
pub(crate) use tables::{Pairing, joined, meet_row, merge_rows};
