//! Runs the first snapshot against writers, late visibility and kills, in an order that a seed chooses.

use super::server::{Dice, Edit, Rows, Server, Sight, TABLES, has_key, row};
use super::{Consumer, Written};
use crate::changes::snapshot::{FirstCopier, FirstProgress, Piece, Rewind, Seen};
use crate::changes::{Batch, Change, Held, Operation, Row, Table};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

const SEEDS: u64 = 100;
const TURNS: usize = 200;
/// Its key is an integer, so the copier knows the order of its rows.
const ORDERED: usize = 0;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Kind {
    Postgres,
    /// With `REPLICA IDENTITY FULL`.
    PostgresWithOldRows,
    MariaDb,
    /// It cannot name the transactions that a view sees.
    BusyMySql,
}

/// A way to break one of the rules.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Bug {
    DoesNotRewind,
    ForgetsTheCut,
    MovesTheStart,
    CommitsRowsAlone,
    CommitsProgressAlone,
}

/// What a kill leaves.
#[derive(Clone, Default)]
struct Stored {
    reads: Vec<Written>,
    /// None if no offset is stored, and `null` if the snapshot is complete.
    progress: Option<String>,
    cut: Option<Seen>,
}

struct Task {
    copier: FirstCopier,
    view: Rows,
    /// The rest of the scan.
    scan: Option<VecDeque<Row>>,
}

struct World {
    dice: Dice,
    kind: Kind,
    bug: Option<Bug>,
    server: Server,
    /// The rows before the log.
    initial: Rows,
    rows_limit: usize,
    task: Option<Task>,
    written: Stored,
    committed: Stored,
}

impl World {
    fn new(seed: u64, kind: Kind, bug: Option<Bug>) -> World {
        let mut dice = Dice(seed);
        let is_postgres = matches!(kind, Kind::Postgres | Kind::PostgresWithOldRows);
        let mut server = Server::new(if is_postgres { Sight::Xids } else { Sight::Positions }, &mut dice);
        Arc::make_mut(&mut server.tables[ORDERED]).columns[0].type_name = "INT8".into();
        let rows_limit = 1 + dice.below(4) as usize;
        let initial = server.visible.clone();
        let written = Stored::default();
        World { dice, kind, bug, server, initial, rows_limit, task: None, committed: written.clone(), written }
    }

    fn run(mut self) -> Result<(), String> {
        for _ in 0..TURNS {
            match self.dice.below(100) {
                0..20 => self.server.commit(&mut self.dice),
                20..45 => self.server.reveal(&mut self.dice),
                45..75 => self.copy(),
                75..92 => self.commit(),
                _ => self.kill(),
            }
        }
        for _ in 0..2 * TURNS {
            self.server.reveal(&mut self.dice);
            self.copy();
        }
        if self.is_complete() { self.judge() } else { Err("the snapshot does not end".into()) }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn is_complete(&self) -> bool {
        self.written.progress.as_deref() == Some("null")
    }

    /// An offset may be stored before the first view.
    fn commit(&mut self) {
        self.written.progress.get_or_insert_with(|| "{}".into());
        self.committed = self.written.clone();
    }

    fn kill(&mut self) {
        self.written = self.committed.clone();
        self.task = None;
    }

    fn copy(&mut self) {
        let pieces = match &mut self.task {
            _ if self.written.progress.as_deref() == Some("null") => return,
            Some(task) => task.read(),
            None => vec![self.open()],
        };
        pieces.iter().for_each(|piece| self.write(piece));
    }

    fn open(&mut self) -> Piece {
        let stored = self.written.progress.as_deref();
        let progress: FirstProgress = serde_json::from_str(stored.unwrap_or("{}")).unwrap();
        let seen = (self.kind != Kind::BusyMySql).then(|| self.server.seen(0));
        if stored.is_none() || self.has(Bug::MovesTheStart) {
            self.written.cut = seen.clone();
        }
        let mut copier = FirstCopier::new(progress, self.rows_limit);
        let tables = copier.choose(self.server.tables.iter().map(|table| table.id.clone()).collect());
        let held = tables.iter().map(|id| self.held(self.server.tables.iter().find(|table| table.id == *id).unwrap()));
        let mut rewind = Rewind::new(held.collect(), self.written.cut.clone(), seen);
        let mut rows = self.initial.clone();
        for commit in self.server.log.iter().filter(|_| !self.has(Bug::DoesNotRewind)) {
            for edit in &commit.edits {
                if edit.is_truncate() {
                    rewind.add_truncate(commit.id, &self.server.tables[edit.table].id);
                } else {
                    rewind.add_change(commit.id, &self.change(*edit, &rows));
                }
                edit.apply(&mut rows);
            }
        }
        let piece = copier.begin(rewind, 1);
        self.task = Some(Task { copier, view: self.server.visible.clone(), scan: None });
        piece
    }

    fn held(&self, table: &Arc<Table>) -> Held {
        let logs_old_rows = self.kind != Kind::Postgres;
        Held { table: table.clone(), selected: vec![true; 3], has_rows: true, select: None, logs_old_rows }
    }

    fn change(&self, edit: Edit, rows: &Rows) -> Change {
        let is_whole = self.kind != Kind::Postgres;
        let is_partial = edit.is_partial && !is_whole;
        let before = edit.old.filter(|_| is_whole || edit.old != edit.new).map(|key| {
            let (version, large) = if is_whole { rows[&(edit.table, key)] } else { (-1, -1) };
            row(key, version, large)
        });
        let operation = match (edit.old, edit.new) {
            (None, _) => Operation::Create,
            (_, None) => Operation::Delete,
            _ => Operation::Update,
        };
        let after = edit.new.map(|key| row(key, edit.version, if is_partial { -1 } else { edit.large }));
        let unavailable = if is_partial { vec![2] } else { vec![] };
        Change { table: self.server.tables[edit.table].clone(), operation, before, after, unavailable }
    }

    fn write(&mut self, piece: &Piece) {
        for reads in piece.reads.iter() {
            let table = TABLES.iter().position(|name| *name == reads.table.id.name).unwrap();
            self.written.reads.extend(reads.rows.iter().map(|row| {
                let [key, version, large] = [0, 1, 2].map(|at| row[at].as_i64().unwrap());
                Written::Read { table, key, version, large, is_first: true }
            }));
        }
        self.written.progress = Some(serde_json::to_string(&piece.progress).unwrap());
        if self.has(Bug::CommitsRowsAlone) {
            self.committed.reads.clone_from(&self.written.reads);
        } else if self.has(Bug::CommitsProgressAlone) {
            self.committed = Stored { reads: std::mem::take(&mut self.committed.reads), ..self.written.clone() };
        }
    }

    /// The topics are the reads, and then the changes outside of the cut.
    fn judge(&self) -> Result<(), String> {
        let cut = self.written.cut.as_ref().filter(|_| !self.has(Bug::ForgetsTheCut));
        let mut start = self.initial.clone();
        let mut later = Vec::new();
        for commit in &self.server.log {
            if cut.is_some_and(|cut| cut.holds(commit.id)) {
                commit.edits.iter().for_each(|edit| edit.apply(&mut start));
            } else {
                later.extend(&commit.edits);
            }
        }
        let mut consumer = Consumer::default();
        for written in &self.written.reads {
            consumer.take(*written).map_err(|why| format!("{written:?} {why}"))?;
        }
        self.compare(&start, &consumer.rows, &later)?;
        for edit in later {
            consumer.take(Written::Change(edit)).map_err(|why| format!("{edit:?} {why}"))?;
        }
        if consumer.rows == self.server.visible { Ok(()) } else { Err("the topics do not end as the tables".into()) }
    }

    /// The copy equals the start, except where the log lacks what a row was.
    fn compare(&self, start: &Rows, copy: &Rows, later: &[Edit]) -> Result<(), String> {
        if let Some(key) = copy.keys().find(|key| !start.contains_key(key)) {
            return Err(format!("{key:?} is copied, but was inserted later"));
        }
        let has_old_rows = self.kind != Kind::Postgres;
        for (&(table, key), first) in start {
            let edits =
                later.iter().filter(|edit| edit.table == table && (edit.old == Some(key) || edit.is_truncate()));
            let edits: Vec<_> = edits.collect();
            let is_restorable = has_old_rows && table == ORDERED && !edits.iter().any(|edit| edit.is_truncate());
            let is_right = match copy.get(&(table, key)) {
                None => !is_restorable && edits.iter().any(|edit| edit.new != Some(key)),
                Some(row) => row == first || (!has_old_rows && edits.first().is_some_and(|edit| edit.version == row.0)),
            };
            if !is_right {
                return Err(format!("{:?} was {first:?}, but its copy is {:?}", (table, key), copy.get(&(table, key))));
            }
        }
        self.check_order()
    }

    fn check_order(&self) -> Result<(), String> {
        let mut last = BTreeMap::new();
        for written in &self.written.reads {
            if let Written::Read { table, key, .. } = *written
                && (table == ORDERED || !has_key(table))
                && last.insert(table, key) > Some(key)
            {
                return Err(format!("{written:?} is out of order"));
            }
        }
        Ok(())
    }
}

impl Task {
    fn read(&mut self) -> Vec<Piece> {
        let scan = self.scan.get_or_insert_with(|| {
            let turn = self.copier.turn().unwrap();
            let table = TABLES.iter().position(|name| *name == turn.table.id.name).unwrap();
            let after = turn.after.map_or(-1, |key| key[0].parse().unwrap());
            let rows = self.view.range((table, after + 1)..(table + 1, 0));
            rows.map(|((_, key), (version, large))| row(*key, *version, *large)).collect()
        });
        let rows: Vec<Row> = scan.drain(..self.copier.rows_max().min(scan.len())).collect();
        let last = rows.last().map(|row| row[0].as_i64().unwrap().to_string()).into_iter().collect();
        let is_last = rows.len() < self.copier.rows_max();
        self.scan.take_if(|_| is_last);
        self.copier.take(Batch { rows, last, is_last })
    }
}

#[test]
fn copy_equals_the_start_of_the_stream_wherever_kills_fall() {
    for kind in [Kind::Postgres, Kind::PostgresWithOldRows, Kind::MariaDb, Kind::BusyMySql] {
        for seed in 0..SEEDS {
            assert_eq!(World::new(seed, kind, None).run(), Ok(()), "{kind:?} with seed {seed}");
        }
    }
}

#[test]
fn planted_bugs_of_the_first_snapshot_are_found() {
    let bugs =
        [Bug::DoesNotRewind, Bug::ForgetsTheCut, Bug::MovesTheStart, Bug::CommitsRowsAlone, Bug::CommitsProgressAlone];
    for (kind, bug) in [Kind::Postgres, Kind::MariaDb].into_iter().flat_map(|kind| bugs.map(|bug| (kind, bug))) {
        assert!(
            (0..SEEDS).any(|seed| World::new(seed, kind, Some(bug)).run().is_err()),
            "{bug:?} passes with {kind:?}"
        );
    }
}
