//! The values that the copier exchanges with its driver.

use super::Kind;
use crate::changes::database::{Origin, Row};
use crate::changes::table::{Table, TableId};
use std::sync::Arc;

#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) initial_rows: usize,
    pub(crate) incremental_rows: usize,
    pub(crate) touched_bytes: usize,
}

/// What the driver does next.
#[derive(PartialEq, Debug)]
pub(crate) enum Step {
    /// Only stream, because nothing is to be copied.
    Idle,
    /// Stream, because the copier waits for a position.
    CatchUp,
    /// Call `Copier::listed` before anything is streamed.
    List,
    /// Call `Copier::settled`. Between such calls, stream unless `Copier::holds_stream`.
    Settle,
    /// Call `Copier::described`.
    Describe(TableId),
    /// Run `Copier::query`, and call `Copier::read`.
    Read,
    /// Write `Copier::take_rows` together with the progress.
    Write,
}

/// Rows to write.
pub(crate) struct Reads {
    pub(crate) table: Arc<Table>,
    pub(crate) rows: Vec<Row>,
    pub(crate) origin: Origin,
    pub(crate) kind: Kind,
    /// The greatest thing that begins with the first row.
    pub(crate) begins: Edge,
    /// The greatest thing that ends with the last row.
    pub(crate) ends: Edge,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edge {
    Chunk,
    Table,
    Snapshot,
}

/// A step of a request that an operator wants to know.
pub(crate) struct Notice {
    pub(crate) id: String,
    pub(crate) kind: Kind,
    /// Debezium's type of the notification.
    pub(crate) event: &'static str,
    /// A finished table with the number of its rows and Debezium's status.
    pub(crate) table: Option<(TableId, u64, &'static str)>,
}
