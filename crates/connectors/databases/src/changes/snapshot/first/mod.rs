//! The first snapshot: all tables as they were at the start of the stream, which waits until they are written.
//!
//! ```text
//!  log   ──────────── start ───────────────────────── end of a later view ─────────▶
//!  rows            first view: a, half of b     later view, rewound to start: rest of b, c
//!  topic           a, b, c                      then every change behind start, in its order
//! ```
//!
//! Why each row is written once, and before all of its changes:
//! - The start is fixed before the first row is written, and never moves. No change is written before the last row.
//! - Rows and progress are committed together, so a new copier goes on behind the last written row.
//! - The first view is gone after a crash. A later view sees newer rows, so the log from the start to that view is read
//!   first, without records. [`Rewind`] then takes those changes back in each row.
//! - A table that is not read in the order of a key has no place to go on at. Its rewound rows are counted, and a checksum
//!   proves that the skipped ones are the written ones. If they are not, the table begins again, so that no row is lost.

mod digest;
mod order;
mod progress;
mod rewind;

pub(crate) use progress::{Cut, FirstProgress};
pub(crate) use rewind::Rewind;

use super::progress::Place;
use super::{Edge, FIRST_ROWS, Kind, Notice, Reads, Request, next_rows_max};
use crate::changes::database::{Origin, Row};
use crate::changes::table::{Table, TableId};
use crate::changes::view::{Batch, Held};
use rewind::Undo;
use std::collections::VecDeque;
use std::sync::Arc;

/// The most tables of one view, because a server has room for a limited number of locks.
const HELD_MAX: usize = 1000;

pub(crate) struct FirstCopier {
    progress: FirstProgress,
    rows_limit: usize,
    /// The tables that the view holds, in their order.
    tables: VecDeque<Undo>,
    /// Whether other tables need another view.
    has_more: bool,
    /// The table that has the snapshot's last row.
    last_table: Option<TableId>,
    scan: Scan,
    /// The newest rows. They wait for the next ones, because the last row of a table has a mark.
    waiting: Option<Piece>,
}

/// Records and the progress behind them, which are committed together.
pub(crate) struct Piece {
    pub(crate) reads: Option<Reads>,
    pub(crate) notices: Vec<Notice>,
    /// None if the snapshot is complete.
    pub(crate) progress: Option<FirstProgress>,
}

/// The next reading of a table.
pub(crate) struct Turn {
    pub(crate) table: Arc<Table>,
    pub(crate) after: Option<Vec<String>>,
    /// Whether the rows come in the order of an override or of the storage, and not in that of a key.
    pub(crate) keeps_order: bool,
}

#[derive(Default)]
struct Scan {
    pass: Pass,
    rows_max: usize,
    origin: Origin,
}

/// What happens to the rows of a scan.
#[derive(Default, Clone, Copy)]
enum Pass {
    #[default]
    Write,
    /// A first reading of the whole table. It counts equal rows without a key, or finds the rows that have left their keys.
    Survey,
    /// This many written rows are still to come. `sum` is the checksum of those before them.
    Skip { rows: u64, sum: u64 },
    /// The skipped rows were not the written ones, so the next scan writes all.
    Discard,
}

impl FirstCopier {
    pub(crate) fn new(progress: FirstProgress, rows_limit: usize) -> FirstCopier {
        let tables = VecDeque::new();
        FirstCopier {
            progress,
            rows_limit,
            tables,
            has_more: true,
            last_table: None,
            scan: Scan::default(),
            waiting: None,
        }
    }

    /// Returns whether tables are left for another view.
    pub(crate) fn has_more(&self) -> bool {
        self.has_more
    }

    /// Returns the tables that the view must hold, in their order.
    pub(crate) fn choose(&mut self, listed: Vec<TableId>) -> Vec<TableId> {
        let mut tables = self.progress.remaining(listed);
        if let Some(place) = self.progress.place.take_if(|place| tables.first() != Some(&place.table)) {
            let table = place.table;
            tracing::warn!(%table, "a table was dropped, renamed or excluded during its snapshot; its topic lacks rows");
        }
        self.has_more = tables.len() > HELD_MAX;
        tables.truncate(HELD_MAX);
        tables
    }

    /// Takes the held tables with their changes since the start. `micros` is the time of the view.
    pub(crate) fn begin(&mut self, rewind: Rewind, micros: i64) -> Piece {
        self.tables = rewind.into_tables();
        let last = self.tables.iter().rev().map(Undo::held).find(|held| held.has_rows && !self.has_more);
        self.last_table = last.map(|held| held.table.id.clone());
        let mut piece = Piece { reads: None, notices: Vec::new(), progress: None };
        if self.progress.micros.is_none() {
            self.progress.micros = Some(micros);
            piece.notices.push(self.notice("STARTED", None));
        }
        self.enter_table(piece)
    }

    /// Returns the scan that comes next, or None if the view has no table left.
    pub(crate) fn turn(&self) -> Option<Turn> {
        let table = self.tables.front()?.held().table.clone();
        let place = self.progress.place.as_ref()?;
        let after = place.after.clone().filter(|_| !matches!(self.scan.pass, Pass::Survey));
        Some(Turn { table, after, keeps_order: place.key.is_empty() })
    }

    /// Returns the time of the first view.
    pub(crate) fn micros(&self) -> i64 {
        self.progress.micros.unwrap_or_default()
    }

    pub(crate) fn set_origin(&mut self, origin: Origin) {
        self.scan.origin = origin;
    }

    pub(crate) fn rows_max(&self) -> usize {
        self.scan.rows_max
    }

    /// Takes the next rows of the scan, and returns what is to be written.
    pub(crate) fn take(&mut self, batch: Batch) -> Vec<Piece> {
        let Batch { rows, last, is_last } = batch;
        self.scan.rows_max = next_rows_max(&rows, self.rows_limit);
        let undo = self.tables.front_mut().expect("a scan has a table");
        let rows = match self.scan.pass {
            Pass::Write => Some(undo.apply(rows)),
            Pass::Skip { rows: count, sum } => {
                let rows = undo.apply(rows);
                self.skip(rows, count, sum)
            }
            Pass::Survey => {
                undo.survey(&rows);
                None
            }
            Pass::Discard => None,
        };
        match rows {
            Some(rows) if is_last => self.leave_table(rows),
            Some(rows) => self.write(rows, last).into_iter().collect(),
            None if is_last => {
                self.next_pass();
                Vec::new()
            }
            None => Vec::new(),
        }
    }

    /// Returns a request that copies the remaining tables in chunks beside the stream.
    pub(crate) fn into_request(self, expressions: Vec<String>, remaining: &[TableId]) -> Request {
        let FirstProgress { id, place, rows, .. } = self.progress;
        let first = remaining.iter().min();
        let place = place.filter(|place| Some(&place.table) == first).or_else(|| first.cloned().map(Place::start_of));
        Request { id, kind: Kind::Initial, tables: expressions, place, rows, ..Request::default() }
    }

    /// Drops written rows. Returns the rest once the dropped ones are known to be the written ones.
    fn skip(&mut self, mut rows: Vec<Row>, count: u64, sum: u64) -> Option<Vec<Row>> {
        let skipped = rows.len().min(usize::try_from(count).unwrap_or(usize::MAX));
        let sum = sum.wrapping_add(digest::checksum(&self.tables[0].held().table, &rows[..skipped]));
        self.scan.pass = match count - skipped as u64 {
            0 if sum == self.progress.sum => Pass::Write,
            0 => Pass::Discard,
            rows => Pass::Skip { rows, sum },
        };
        matches!(self.scan.pass, Pass::Write).then(|| rows.split_off(skipped))
    }

    /// Chooses the pass behind one that has ended without writing.
    fn next_pass(&mut self) {
        let place = self.progress.place.as_mut().expect("a scan has a place");
        if !matches!(self.scan.pass, Pass::Survey) {
            tracing::warn!(
                table = %place.table,
                rows = place.rows,
                "a table that is not copied by its key has changed since the interruption, so its first rows are written again"
            );
            place.rows = 0;
            self.progress.sum = 0;
        }
        self.scan.pass = Pass::behind(place);
        self.tables[0].start(place.after.as_deref());
    }

    /// Counts rows as written. Returns the rows before them.
    fn write(&mut self, rows: Vec<Row>, last: Vec<String>) -> Option<Piece> {
        let table = self.tables[0].held().table.clone();
        let place = self.progress.place.as_mut().expect("a scan has a place");
        let begins = match (self.progress.rows, place.rows) {
            (0, _) => Edge::Snapshot,
            (_, 0) => Edge::Table,
            _ => Edge::Chunk,
        };
        place.rows += rows.len() as u64;
        self.progress.rows += rows.len() as u64;
        if place.key.is_empty() {
            self.progress.sum = self.progress.sum.wrapping_add(digest::checksum(&table, &rows));
        } else {
            place.after = Some(last);
        }
        if rows.is_empty() {
            return None;
        }
        let reads =
            Reads { table, rows, origin: self.scan.origin.clone(), kind: Kind::First, begins, ends: Edge::Chunk };
        self.waiting.replace(Piece { reads: Some(reads), notices: Vec::new(), progress: Some(self.progress.clone()) })
    }

    /// Writes the last rows of a table, together with those that only the log still has.
    fn leave_table(&mut self, mut rows: Vec<Row>) -> Vec<Piece> {
        rows.extend(self.tables[0].rest());
        let earlier = self.write(rows, Vec::new());
        let mut piece = self.waiting.take().unwrap_or(Piece { reads: None, notices: Vec::new(), progress: None });
        let Place { table, rows, .. } = self.progress.complete_table();
        if let Some(reads) = &mut piece.reads {
            reads.ends = if self.last_table.as_ref() == Some(&table) { Edge::Snapshot } else { Edge::Table };
        }
        piece.notices.push(self.notice("TABLE_SCAN_COMPLETED", Some((table, rows, "SUCCEEDED"))));
        self.tables.pop_front();
        earlier.into_iter().chain([self.enter_table(piece)]).collect()
    }

    /// Moves to the next table, and gives the piece the progress.
    fn enter_table(&mut self, mut piece: Piece) -> Piece {
        if let Some(undo) = self.tables.front_mut() {
            let Held { table, select, .. } = undo.held();
            let has_own_order = select.as_ref().is_some_and(|select| order::has_own_order(select, table));
            let place = self.progress.enter(table, if has_own_order { &[] } else { &table.key });
            undo.start(place.after.as_deref());
            self.scan.pass = if undo.needs_survey() { Pass::Survey } else { Pass::behind(place) };
            if undo.is_truncated() {
                tracing::info!(table = %place.table, "a table was truncated before its snapshot had ended");
                self.scan.pass = Pass::Write;
            }
            self.scan.rows_max = FIRST_ROWS.min(self.rows_limit);
        }
        piece.progress = (self.has_more || !self.tables.is_empty()).then(|| self.progress.clone());
        if piece.progress.is_none() {
            piece.notices.push(self.notice("COMPLETED", None));
        }
        piece
    }

    fn notice(&self, event: &'static str, table: Option<(TableId, u64, &'static str)>) -> Notice {
        Notice { id: self.progress.id.clone(), kind: Kind::First, event, table }
    }
}

impl Pass {
    /// Returns the pass that writes the rows behind a place.
    fn behind(place: &Place) -> Pass {
        if place.key.is_empty() && place.rows > 0 { Pass::Skip { rows: place.rows, sum: 0 } } else { Pass::Write }
    }
}
