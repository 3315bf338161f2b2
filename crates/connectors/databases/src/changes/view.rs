//! One transaction that reads many tables as they were at one moment. The first snapshot is copied from it.

use super::database::{Offset, Origin, Position, Query, Row};
use super::snapshot::Seen;
use super::table::{Table, TableId};
use ottla_connector::Done;
use std::sync::Arc;

/// A REPEATABLE READ transaction on a connection of its own. No call is cancelled, unless the view is dropped.
pub(crate) trait View: Send + 'static {
    fn moment(&self) -> &Moment;

    /// Lists the tables that the view was opened for.
    fn tables(&mut self) -> impl Future<Output = Done<Vec<TableId>>> + Send;

    /// Describes tables, and locks them against changes of their definitions. It fails if a table would not be read whole.
    fn hold(&mut self, tables: &[TableId]) -> impl Future<Output = Done<Vec<Held>>> + Send;

    /// Reads the first held table to its end: in the order of the query, or else in that of its storage.
    fn scan(&mut self, query: &Query<'_>, taker: &mut impl Taker) -> impl Future<Output = Done> + Send;

    /// Unlocks the first held table.
    fn release(&mut self) -> impl Future<Output = Done> + Send;

    /// Makes sure that a stream can reach [`Moment::end`] soon.
    fn flush_log(&mut self) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }

    /// Returns the origin of a table's rows. Its position is that of `start`, so that it precedes those of the changes.
    fn origin(&self, table: &TableId, start: &Offset, micros: i64) -> Origin;
}

/// What a view sees.
#[derive(Clone)]
pub(crate) struct Moment {
    /// Exactly the transactions that the view sees, if the server can name them.
    pub(crate) seen: Option<Seen>,
    /// The fields of an offset behind exactly those transactions, if they are a prefix of the log.
    pub(crate) start: Option<Offset>,
    /// Every transaction that the view sees ends at or before it.
    pub(crate) end: Position,
    /// The time in microseconds since 1970.
    pub(crate) micros: i64,
}

/// A table that a view has locked.
#[derive(Clone)]
pub(crate) struct Held {
    pub(crate) table: Arc<Table>,
    /// For each column, whether a scan reads it. The others are null.
    pub(crate) selected: Vec<bool>,
    pub(crate) has_rows: bool,
    /// The SELECT of the user that stands in for the table. It may leave rows out, and order them.
    pub(crate) select: Option<String>,
    /// Whether the log has the whole old row of each update and delete.
    pub(crate) logs_old_rows: bool,
}

/// The next rows of a scan.
pub(crate) struct Batch {
    pub(crate) rows: Vec<Row>,
    /// The key of the last row, as [`Query::after`] takes it.
    pub(crate) last: Vec<String>,
    pub(crate) is_last: bool,
}

/// Takes the rows of a scan.
pub(crate) trait Taker: Send {
    /// Returns the size of the next batch.
    fn rows_max(&self) -> usize;

    fn take(&mut self, batch: Batch) -> impl Future<Output = Done> + Send;
}
