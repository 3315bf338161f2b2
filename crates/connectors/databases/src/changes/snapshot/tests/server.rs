//! A database whose commits are in the log before they are visible. A row is its key, its version and a large value.

use crate::changes::{Chunk, Column, Origin, Position, Query, Row, Seen, Table, TableId, Transaction};
use ottla_connector::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) const TABLES: [&str; 4] = ["a", "b_without_key", "c", "d_without_key"];
const KEYS: u64 = 12;

/// The version and the large value of each row, by table and key.
pub(super) type Rows = BTreeMap<(usize, i64), (i64, i64)>;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Sight {
    Xids,
    Gtids,
    SequenceNumbers,
    Positions,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Edit {
    pub(super) table: usize,
    pub(super) version: i64,
    pub(super) old: Option<i64>,
    /// Without an old and a new key, it is a truncate.
    pub(super) new: Option<i64>,
    pub(super) large: i64,
    /// Whether the log omits the large value, because it is unchanged.
    pub(super) is_partial: bool,
}

pub(super) struct Commit {
    pub(super) id: Transaction,
    pub(super) edits: Vec<Edit>,
    /// The number of transactions at the log's start that were visible before this one.
    last_committed: usize,
    pub(super) is_visible: bool,
    /// A GTID is listed some time after its transaction is visible.
    is_listed: bool,
}

pub(super) struct Dice(pub(super) u64);

pub(super) struct Server {
    pub(super) sight: Sight,
    pub(super) tables: Vec<Arc<Table>>,
    pub(super) log: Vec<Commit>,
    pub(super) visible: Rows,
    version: i64,
    /// The xids of open transactions. They commit in any order.
    open: Vec<u64>,
    next_xid: u64,
    /// The rest of the snapshot of a table without a key.
    scan: Option<(Vec<Row>, Seen)>,
}

impl Dice {
    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        ((mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb) >> 16) % bound
    }
}

pub(super) fn has_key(table: usize) -> bool {
    !TABLES[table].ends_with("without_key")
}

pub(super) fn row(key: i64, version: i64, large: i64) -> Row {
    [key, version, large].map(Value::Int64).into()
}

fn table(at: usize) -> Arc<Table> {
    let column = |name: &str| Column {
        name: name.into(),
        schema: None,
        type_name: String::new(),
        length: None,
        scale: None,
        comment: None,
    };
    let (columns, key) = (["key", "version", "large"].map(column).into(), if has_key(at) { vec![0] } else { vec![] });
    Arc::new(Table { id: TableId::new("s", TABLES[at]), columns, key, message_key: Vec::new() })
}

impl Edit {
    pub(super) fn is_truncate(&self) -> bool {
        self.old.is_none() && self.new.is_none()
    }

    fn conflicts(&self, other: &Edit) -> bool {
        let shares = |key: Option<i64>| key.is_some() && (key == other.old || key == other.new);
        self.table == other.table && (self.is_truncate() || other.is_truncate() || shares(self.old) || shares(self.new))
    }

    pub(super) fn apply(&self, rows: &mut Rows) {
        rows.retain(|(table, key), _| *table != self.table || !(self.is_truncate() || Some(*key) == self.old));
        rows.extend(self.new.map(|key| ((self.table, key), (self.version, self.large))));
    }
}

impl Server {
    pub(super) fn new(sight: Sight, dice: &mut Dice) -> Server {
        let keys = (0..TABLES.len()).flat_map(|table| (0..KEYS as i64).map(move |key| (table, key)));
        let visible = keys.filter(|_| dice.below(4) > 0).map(|key| (key, (0, 0))).collect();
        let next_xid = u64::from(u32::MAX) - dice.below(30);
        let tables = (0..TABLES.len()).map(table).collect();
        Server { sight, tables, log: Vec::new(), visible, version: 100, open: Vec::new(), next_xid, scan: None }
    }

    /// Puts a transaction into the log. It cannot change the rows that invisible transactions have locked.
    pub(super) fn commit(&mut self, dice: &mut Dice) {
        let (mut rows, mut edits) = (self.visible.clone(), Vec::new());
        for _ in 0..=dice.below(3) {
            let edit = self.edit(&rows, dice);
            let mut locks = self.log.iter().filter(|commit| !commit.is_visible).flat_map(|commit| &commit.edits);
            if !locks.any(|other| other.conflicts(&edit)) {
                edit.apply(&mut rows);
                edits.push(edit);
            }
        }
        let (id, last_committed) = (self.next_id(dice), self.log.iter().take_while(|commit| commit.is_visible).count());
        self.log.push(Commit { id, edits, last_committed, is_visible: false, is_listed: false });
    }

    fn edit(&mut self, rows: &Rows, dice: &mut Dice) -> Edit {
        self.version += 1;
        let (table, version) = (dice.below(TABLES.len() as u64) as usize, self.version);
        let (key, other) = (dice.below(KEYS) as i64, dice.below(KEYS) as i64);
        let edit = |old, new| Edit { table, version, old, new, large: version, is_partial: false };
        match (rows.get(&(table, key)), dice.below(24)) {
            (_, 0) => edit(None, None),
            _ if !has_key(table) => edit(None, Some(version)),
            (None, _) => edit(None, Some(key)),
            (Some(_), 1..5) => edit(Some(key), None),
            (Some(_), 5..12) if !rows.contains_key(&(table, other)) => edit(Some(key), Some(other)),
            (Some((_, large)), 12..18) if self.sight == Sight::Xids => {
                Edit { large: *large, is_partial: true, ..edit(Some(key), Some(key)) }
            }
            (Some(_), _) => edit(Some(key), Some(key)),
        }
    }

    fn next_id(&mut self, dice: &mut Dice) -> Transaction {
        let count = self.log.len() as u64;
        match self.sight {
            Sight::Xids => {
                while self.open.len() < 3 {
                    self.open.push(self.next_xid);
                    self.next_xid += 1;
                }
                Transaction { origin: 0, number: self.open.swap_remove(dice.below(3) as usize) }
            }
            Sight::Gtids => Transaction { origin: (count % 2).into(), number: count / 2 + 1 },
            Sight::SequenceNumbers | Sight::Positions => place(self.log.len()),
        }
    }

    /// Makes a transaction visible, or lists its GTID. MariaDB keeps the order of the log.
    pub(super) fn reveal(&mut self, dice: &mut Dice) {
        let waiting: Vec<_> = (0..self.log.len()).filter(|at| !self.log[*at].is_listed).collect();
        let choices = if self.sight == Sight::Positions { 1 } else { waiting.len().max(1) };
        let Some(commit) = waiting.get(dice.below(choices as u64) as usize).map(|at| &mut self.log[*at]) else {
            return;
        };
        commit.is_listed = commit.is_visible || self.sight != Sight::Gtids;
        if !std::mem::replace(&mut commit.is_visible, true) {
            commit.edits.iter().for_each(|edit| edit.apply(&mut self.visible));
        }
    }

    /// Returns S. `streamed` is the number of transactions whose begin the stream has seen.
    pub(super) fn seen(&self, streamed: usize) -> Seen {
        let listed = self.log.iter().filter(|commit| commit.is_listed).map(|commit| commit.id);
        let up_to = |count: usize| Seen::UpTo(count.checked_sub(1).map(place).unwrap_or_default());
        match self.sight {
            Sight::Xids => {
                let xmax = listed.map(|id| id.number + 1).max().unwrap_or(u64::from(u32::MAX) - 30);
                let hidden = self.log.iter().filter(|commit| !commit.is_visible).map(|commit| &commit.id.number);
                let running = hidden.chain(&self.open).filter(|xid| **xid < xmax).map(|xid| *xid as u32).collect();
                Seen::Xids { xmax: xmax as u32, running }
            }
            Sight::Gtids => Seen::Gtids(listed.map(|id| (id.origin, id.number, id.number)).collect()),
            Sight::SequenceNumbers => up_to(self.log[..streamed].last().map_or(0, |commit| commit.last_committed)),
            Sight::Positions => up_to(listed.count()),
        }
    }

    pub(super) fn chunk(&mut self, query: &Query<'_>, streamed: usize) -> Chunk {
        let table = self.tables.iter().position(|table| table.id == query.table.id).unwrap();
        let after = query.after.and_then(<[_]>::first).map_or(-1, |key| key.parse().unwrap());
        let (mut rows, seen) =
            self.scan.take().filter(|_| !has_key(table) && query.after.is_some()).unwrap_or_else(|| {
                let rows = self.visible.range((table, after + 1)..(table + 1, 0));
                (rows.map(|((_, key), (version, large))| row(*key, *version, *large)).collect(), self.seen(streamed))
            });
        self.scan = Some((rows.split_off(query.rows_max.min(rows.len())), seen.clone()));
        let last = rows.last().filter(|_| has_key(table)).map(|row| row[0].as_i64().unwrap().to_string());
        let end = Position(self.log.len() as u64);
        Chunk { rows, last: last.into_iter().collect(), seen, end, origin: Origin::default() }
    }
}

/// Returns the binlog file of a transaction, and its place in that file.
fn place(at: usize) -> Transaction {
    Transaction { origin: at as u128 / 7 + 1, number: at as u64 % 7 + 1 }
}
