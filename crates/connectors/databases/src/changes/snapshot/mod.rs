//! Copies tables in chunks while the stream goes on, without locks and without writes to the database. This is the way
//! of signals, and of snapshots into topics that the stream has written to. [`first`] has the way of the first snapshot.
//!
//! A chunk comes with the set S of transactions that its snapshot sees, and with the end H of the log. It is written when
//! the stream has reached H, without the rows that a streamed transaction outside of S has changed.
//!
//! Why no key ends with an older version than its row:
//! - All that the snapshot sees lies before H. So no change behind a written row is older than that row.
//! - A change before the row is either in S, and the row is as new. Or it is not, and it has removed the row. Positions
//!   cannot decide this, because a commit is in the log before it is visible.
//! - The copier does not know the changes that were streamed before it began, or that exceeded its memory. It then waits
//!   until all of those are visible, which [`Step::Settle`] asks.
//! - Rows and progress are committed together, so a new copier goes on behind the last written chunk.
//!
//! A table without a key is read in one snapshot while the stream waits. In a request of [`Kind::First`], the changes
//! that this snapshot contains get no records, so that each row appears once.

mod first;
mod progress;
mod seen;
mod steps;
#[cfg(test)]
mod tests;
mod touches;

pub(crate) use first::{Cut, FirstCopier, FirstProgress, Piece, Rewind, Turn};
pub(crate) use progress::{Kind, Progress, Request};
pub(crate) use seen::{Seen, Transaction};
pub(crate) use steps::{Edge, Limits, Notice, Reads, Step};

use super::database::{Change, Chunk, Position, Query, Row};
use super::table::{Table, TableId};
use ottla_connector::Value;
use progress::{Cover, Place};
use std::collections::VecDeque;
use std::sync::Arc;
use touches::Touches;

/// The rows of a table's first chunk. Their size decides about the next one.
const FIRST_ROWS: usize = 61;
const CHUNK_BYTES: usize = 1 << 20;
/// A table is described again after this many chunks, so that new columns appear.
const CHUNKS_PER_DESCRIPTION: u32 = 64;

pub(crate) struct Copier {
    progress: Progress,
    limits: Limits,
    /// The remaining tables of the first request, if they are listed. It is never empty.
    tables: Option<VecDeque<TableId>>,
    /// The last of them that had rows when they were listed.
    last_table: Option<TableId>,
    scan: Option<Scan>,
    touches: Touches,
    /// The number of times that the database must still report that it has settled.
    unsettled: u8,
    /// Whether the database is in the middle of a wait, which does not cover the transactions streamed since its start.
    is_settling: bool,
    notices: Vec<Notice>,
}

/// The reading of one table.
struct Scan {
    table: Arc<Table>,
    condition: Option<String>,
    rows_max: usize,
    chunks: u32,
    chunk: Option<Chunk>,
    /// Whether changes without a key get no records if the rows contain them.
    covers: bool,
}

impl Copier {
    pub(crate) fn new(progress: Progress, limits: Limits) -> Copier {
        let (touches, notices) = (Touches::default(), Vec::new());
        let (tables, last_table, scan) = (None, None, None);
        Copier { progress, limits, tables, last_table, scan, touches, unsettled: 1, is_settling: false, notices }
    }

    pub(crate) fn progress(&self) -> &Progress {
        &self.progress
    }

    pub(crate) fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    /// Returns the request that is being copied.
    pub(crate) fn request(&self) -> Option<&Request> {
        self.progress.requests.front().filter(|request| request.kind.is_initial() || !self.progress.is_paused)
    }

    /// Returns whether the stream must wait, because a table without a key is being copied.
    pub(crate) fn holds_stream(&self) -> bool {
        self.scan.as_ref().is_some_and(|scan| scan.table.key.is_empty())
    }

    /// Returns the next step if the stream has reached `position`.
    pub(crate) fn step(&mut self, position: Position) -> Step {
        self.progress.cover.take_if(|cover| cover.end <= position);
        if self.request().is_none() {
            return Step::Idle;
        }
        let Some(tables) = &self.tables else { return Step::List };
        match &self.scan {
            _ if self.progress.cover.is_some() => Step::CatchUp,
            _ if self.unsettled > 0 => Step::Settle,
            None => Step::Describe(tables[0].clone()),
            Some(Scan { chunk: None, .. }) => Step::Read,
            Some(Scan { chunk: Some(chunk), .. }) if self.holds_stream() || chunk.end <= position => Step::Write,
            Some(_) => Step::CatchUp,
        }
    }

    /// Takes the result of [`Request::select`], and the last of those tables that has rows.
    pub(crate) fn listed(&mut self, tables: Vec<TableId>, last_table: Option<TableId>) {
        if self.request().is_some_and(|request| request.place.is_none()) {
            self.notify("STARTED", None);
        }
        (self.tables, self.last_table) = (Some(tables.into()), last_table);
        self.enter_table();
    }

    pub(crate) fn settled(&mut self, is_settled: bool) {
        self.is_settling = !is_settled;
        self.unsettled -= u8::from(is_settled);
    }

    /// Takes the table, or None if it is gone.
    pub(crate) fn described(&mut self, table: Option<Arc<Table>>) {
        let Some(table) = table else { return self.leave_table("UNKNOWN_SCHEMA") };
        let key: Vec<_> = table.key.iter().map(|at| table.columns[*at].name.clone()).collect();
        let (covers, limit) = (self.awaits_rows(&table), self.rows_limit());
        let condition = self.request().and_then(|request| request.condition(&table.id));
        let place = self.place();
        if key.is_empty() || key != place.key {
            (place.key, place.after) = (key, None);
        }
        if table.key.is_empty() && self.touches.has(&table.id) {
            self.forget_touches();
        }
        self.scan = Some(Scan { table, condition, rows_max: FIRST_ROWS.min(limit), chunks: 0, chunk: None, covers });
    }

    /// Returns the query for the next chunk.
    pub(crate) fn query(&self) -> Query<'_> {
        let scan = self.scan.as_ref().expect("the step Read has a scan");
        let after = self.request().and_then(|request| request.place.as_ref()?.after.as_deref());
        Query {
            table: &scan.table,
            after,
            rows_max: scan.rows_max,
            select: None,
            keeps_order: false,
            condition: scan.condition.as_deref(),
        }
    }

    pub(crate) fn read(&mut self, chunk: Chunk) {
        self.touches.see(&chunk.seen);
        self.scan.as_mut().expect("the step Read has a scan").chunk = Some(chunk);
    }

    /// Gives up the current table, because the database refuses its query.
    pub(crate) fn refused(&mut self) {
        self.leave_table("SQL_EXCEPTION");
    }

    /// Returns the rows of the chunk that are still the newest, and moves the progress behind the chunk.
    pub(crate) fn take_rows(&mut self) -> Reads {
        let limit = self.rows_limit();
        let scan = self.scan.as_mut().expect("the step Write has a scan");
        let Chunk { rows, last, seen, end, origin } = scan.chunk.take().expect("the step Write has a chunk");
        let (table, is_end) = (scan.table.clone(), rows.len() < scan.rows_max);
        scan.rows_max = next_rows_max(&rows, limit);
        scan.chunks = scan.chunks.saturating_add(1);
        if is_end && scan.covers {
            self.progress.cover = Some(Cover { table: table.id.clone(), seen, end });
        }
        if !table.key.is_empty() && scan.chunks == CHUNKS_PER_DESCRIPTION {
            self.scan = None;
        }
        let rows = self.touches.correct(&table, rows);
        let (kind, begins) = self.advance(last, rows.len() as u64);
        let is_last = self.last_table.as_ref() == Some(&table.id);
        let ends = if !is_end {
            Edge::Chunk
        } else if is_last {
            Edge::Snapshot
        } else {
            Edge::Table
        };
        if is_end {
            self.leave_table("SUCCEEDED");
        }
        Reads { table, rows, origin, kind, begins, ends }
    }

    /// Notes a streamed change. Returns false if it must have no record, because rows of the snapshot stand for it.
    pub(crate) fn admit_change(&mut self, transaction: Transaction, change: &Change) -> bool {
        if self.is_pending(&change.table.id) {
            self.touches.add_change(transaction, change);
        }
        self.admit(transaction, &change.table)
    }

    /// Like [`Copier::admit_change`], for a truncate.
    pub(crate) fn admit_truncate(&mut self, transaction: Transaction, table: &Arc<Table>) -> bool {
        if self.is_pending(&table.id) {
            self.touches.add_table(transaction, table);
        }
        self.admit(transaction, table)
    }

    /// Queues a request. An initial snapshot goes before those of signals.
    pub(crate) fn add(&mut self, request: Request) {
        if request.kind.is_initial() {
            self.progress.requests.push_front(request);
            self.unlist();
        } else {
            self.progress.requests.push_back(request);
        }
    }

    /// Takes the tables that match these expressions out of the requests of signals. Without expressions, those end.
    pub(crate) fn stop(&mut self, tables: &[String]) {
        if self.progress.requests.front().is_some_and(|request| !request.kind.is_initial()) {
            self.notify("ABORTED", None);
            self.unlist();
        }
        self.progress.requests.retain(|request| request.kind.is_initial() || !tables.is_empty());
        for request in self.progress.requests.iter_mut().filter(|request| !request.kind.is_initial()) {
            request.stopped.extend_from_slice(tables);
        }
        self.progress.is_paused &= !self.progress.requests.is_empty();
    }

    /// Pauses the requests of signals, if there are any.
    pub(crate) fn pause(&mut self) {
        self.progress.is_paused = self.progress.requests.iter().any(|request| !request.kind.is_initial());
        if self.request().is_none() {
            self.notify("PAUSED", None);
            self.unlist();
        }
    }

    pub(crate) fn resume(&mut self) {
        if std::mem::take(&mut self.progress.is_paused) && !self.progress.is_initial() {
            self.notify("RESUMED", None);
        }
    }

    fn admit(&mut self, transaction: Transaction, table: &Table) -> bool {
        if self.touches.bytes() > self.limits.touched_bytes {
            self.forget_touches();
        }
        let is_covered = |cover: &Cover| cover.table == table.id && cover.seen.holds(transaction);
        !self.awaits_rows(table) && !self.progress.cover.as_ref().is_some_and(is_covered)
    }

    fn is_pending(&self, table: &TableId) -> bool {
        self.tables.as_ref().is_some_and(|tables| tables.binary_search(table).is_ok())
    }

    /// Returns whether a table has no key, and its topic is empty and will get all its rows.
    fn awaits_rows(&self, table: &Table) -> bool {
        let is_begun = |place: &Place| place.table == table.id && place.rows > 0;
        let is_first = |request: &Request| request.kind == Kind::First && !request.place.as_ref().is_some_and(is_begun);
        table.key.is_empty() && self.request().is_some_and(is_first) && self.is_pending(&table.id)
    }

    /// Drops the touches, and the chunk that needs them. The next chunk is read when their transactions are visible.
    fn forget_touches(&mut self) {
        self.touches = Touches::default();
        self.unsettled = 1 + u8::from(self.is_settling);
        self.scan.iter_mut().for_each(|scan| scan.chunk = None);
    }

    fn unlist(&mut self) {
        (self.tables, self.scan) = (None, None);
        self.forget_touches();
    }

    fn rows_limit(&self) -> usize {
        let is_incremental = self.request().is_some_and(|request| request.kind == Kind::Incremental);
        if is_incremental { self.limits.incremental_rows } else { self.limits.initial_rows }
    }

    fn place(&mut self) -> &mut Place {
        self.progress.requests[0].place.as_mut().expect("a listed request has a place")
    }

    /// Counts written rows. Returns the kind of their request, and what they begin.
    fn advance(&mut self, last: Vec<String>, rows: u64) -> (Kind, Edge) {
        let place = self.place();
        let begins = if place.rows == 0 { Edge::Table } else { Edge::Chunk };
        (place.after, place.rows) = (Some(last), place.rows + rows);
        let request = &mut self.progress.requests[0];
        let begins = if request.rows == 0 { Edge::Snapshot } else { begins };
        request.rows += rows;
        (request.kind, begins)
    }

    fn leave_table(&mut self, status: &'static str) {
        let rows = self.place().rows;
        let table = self.tables.as_mut().and_then(VecDeque::pop_front);
        self.notify("TABLE_SCAN_COMPLETED", table.map(|table| (table, rows, status)));
        self.scan = None;
        self.enter_table();
    }

    /// Moves the place to the first remaining table, or completes the request.
    fn enter_table(&mut self) {
        let Some(table) = self.tables.as_ref().and_then(VecDeque::front) else {
            self.notify("COMPLETED", None);
            self.progress.requests.pop_front();
            return self.unlist();
        };
        let place = &mut self.progress.requests[0].place;
        if place.as_ref().is_none_or(|place| place.table != *table) {
            *place = Some(Place::start_of(table.clone()));
        }
    }

    fn notify(&mut self, event: &'static str, table: Option<(TableId, u64, &'static str)>) {
        let request = self.progress.requests.front();
        self.notices.extend(request.map(|request| Notice { id: request.id.clone(), kind: request.kind, event, table }));
    }
}

/// Chooses the size of the next chunk by the rows of this one.
fn next_rows_max(rows: &[Row], limit: usize) -> usize {
    let sample = rows.iter().step_by(rows.len() / FIRST_ROWS + 1);
    let count = sample.len();
    let bytes: usize = sample.flatten().map(Value::size).sum();
    (CHUNK_BYTES * count / bytes.max(1)).clamp(1, limit)
}
