//! The SQL for changes.

use super::change::{Action, Change, ChangeGroups};
use super::literal::Literals;
use super::settings::{Mode, Options};
use super::table::{Access, Column, Shape};
use super::ties::{Tie, TiesVersion};
use crate::connection::Dialect;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// A text ends at the first row behind so many bytes. MySQL's `max_allowed_packet` is at least four times as large by default.
const TEXT_BYTES: usize = 512 << 10;

/// Statements that go to the server together.
pub(super) struct SqlRequest<'a> {
    pub(super) text: String,
    /// One for each row that the statements return.
    pub(super) checks: Vec<ResultCheck<'a>>,
}

/// What a query among the statements must return.
pub(super) enum ResultCheck<'a> {
    /// The count of the rows that patches or a move have met, or that a rekey finds. Such a change cannot create its row.
    Rows { expected: usize, first: &'a Change },
    /// The version of the ties of a table whose statements rely on their absence.
    Ties { table: &'a str, version: &'a str },
}

/// Statements in as few requests as their size allows.
pub(super) struct Script<'a> {
    options: &'a Options,
    dialect: Dialect,
    pub(super) requests: Vec<SqlRequest<'a>>,
    /// The versions of ties that the statements check.
    checked: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Script<'a> {
    pub(super) fn new(Literals { dialect, options }: Literals<'a>) -> Script<'a> {
        Script { options, dialect, requests: Vec::new(), checked: BTreeSet::new() }
    }

    /// Adds the statements that apply changes of one partition.
    pub(super) fn add_changes(&mut self, changes: &'a [Change]) {
        let literals = Literals { dialect: self.dialect, options: self.options };
        let ChangeGroups { groups, untied } = ChangeGroups::new(literals, changes);
        // The source may have deferred its constraints, so they hold only after the last change.
        if changes.iter().any(|change| change.shape.ties.has(Tie::Deferrable)) {
            self.push("SET CONSTRAINTS ALL DEFERRED".to_owned());
        }
        for group in groups {
            let is_whole = self.dialect == Dialect::Postgres && group[0].shape.ties.has(Tie::SelfReference);
            let mut bytes = 0;
            for rows in group.split_inclusive(|change| {
                bytes = if bytes > TEXT_BYTES { 0 } else { bytes } + change.literals.len();
                bytes > TEXT_BYTES && !is_whole
            }) {
                self.add(rows);
            }
        }
        // The statements have locked their tables by now, so no tie can be added between this check and the commit.
        for Shape { table, ties, .. } in untied {
            if let Some(TiesVersion { query, result }) = &ties.version
                && self.checked.insert((table, result))
            {
                self.query(query.clone(), ResultCheck::Ties { table, version: result });
            }
        }
    }

    /// Adds the statements that give a row its new key, and leave its other values.
    pub(super) fn add_key_alone(&mut self, rekey: &Change) {
        self.rekey(rekey, rekey.shape.keys);
    }

    fn add(&mut self, rows: &[&'a Change]) {
        let Some(&first) = rows.first() else { return };
        let shape = &*first.shape;
        match (first.action, self.options.mode, self.dialect) {
            // MySQL's TRUNCATE would commit the transaction.
            (Action::Truncate, ..) => self.push(format!("DELETE FROM {}", shape.table)),
            (Action::Delete, ..) => self.push(self.delete(shape, rows)),
            (Action::Write, Mode::Insert, _) => self.push(self.insert(shape, rows)),
            (Action::Rekey, ..) => {
                first.old.iter().for_each(|old| self.count(&[old]));
                self.rekey(first, shape.columns.len());
            }
            (Action::Write, Mode::Upsert, _) if shape.has_deferrable_key => {
                if changeable(shape).next().is_some() {
                    self.push(update_all(shape, rows));
                }
                self.push(insert_missing(shape, rows));
            }
            (Action::Write, Mode::Upsert, _) => self.push(self.insert(shape, rows) + &self.on_conflict(shape)),
            (Action::Write, Mode::Update, Dialect::Postgres) if changeable(shape).next().is_some() => {
                self.push(update_all(shape, rows))
            }
            (Action::Write | Action::Patch | Action::Move, ..) => {
                rows.iter().for_each(|row| self.patch(row));
                if self.options.mode == Mode::Upsert {
                    self.count(rows);
                }
            }
        }
    }

    /// Adds statements, in a new request if the last one is full.
    pub(super) fn push(&mut self, statement: String) {
        match self.requests.last_mut() {
            Some(SqlRequest { text, .. }) if text.len() + statement.len() < TEXT_BYTES => {
                text.extend([";", &statement])
            }
            _ => self.requests.push(SqlRequest { text: statement, checks: Vec::new() }),
        }
    }

    fn query(&mut self, query: String, check: ResultCheck<'a>) {
        self.push(query);
        self.requests.last_mut().expect("the query is in a request").checks.push(check);
    }

    fn insert(&self, shape: &Shape, rows: &[&Change]) -> String {
        let generated = shape.columns.iter().take_while(|column| column.access == Access::Generated).count();
        let names = list(&shape.columns[generated..], ",", |column| column.name.clone());
        // A record may set an identity column.
        let overriding = if self.dialect == Dialect::Postgres { " OVERRIDING SYSTEM VALUE" } else { "" };
        let values = values(rows.iter().map(|row| row.literals_from(generated)));
        format!("INSERT INTO {} ({names}){overriding} VALUES {values}", shape.table)
    }

    fn on_conflict(&self, shape: &Shape) -> String {
        if self.dialect == Dialect::MySql {
            return format!(" ON DUPLICATE KEY UPDATE {}", on_duplicate(shape));
        }
        let action = match list(changeable(shape), ",", |it| format!("{0}=EXCLUDED.{0}", it.name)) {
            changed if changed.is_empty() => "NOTHING".to_owned(),
            changed => format!("UPDATE SET {changed}"),
        };
        format!(" ON CONFLICT ({}) DO {action}", list(shape.key(), ",", |column| column.name.clone()))
    }

    fn delete(&self, shape: &Shape, rows: &[&Change]) -> String {
        let table = &shape.table;
        let names = list(shape.key(), ",", |column| column.name.clone());
        let keys = values(rows.iter().map(|row| row.key()));
        match self.dialect {
            Dialect::Postgres => {
                format!("DELETE FROM {table} t USING (VALUES {keys}) v({names}) WHERE {}", joined(shape))
            }
            Dialect::MySql => format!("DELETE FROM {table} WHERE ({names}) IN ({keys})"),
        }
    }

    /// Updates the available columns of one row. An upsert would write null for the others if the row were missing.
    fn patch(&mut self, row: &Change) {
        self.rekey(row, row.shape.columns.len());
        let others = row.cells().skip(row.shape.keys).filter(|(column, _)| column.access == Access::Free);
        let changed = assignments(others);
        if !changed.is_empty() {
            self.push(format!("UPDATE {} SET {changed} WHERE {}", row.shape.table, self.condition(row)));
        }
    }

    /// Gives a row its new key and the values of so many first columns. An update keeps the rows that refer to it,
    /// which a delete could cascade to. If records are repeated, the new key has a row already, which the old row replaces.
    fn rekey(&mut self, new: &Change, columns: usize) {
        let Some(old) = &new.old else { return };
        let table = &new.shape.table;
        let from = self.condition(old);
        // MySQL reads the table of a DELETE only through a derived table with a LIMIT. Its collation may equate the two keys.
        self.push(format!(
            "DELETE FROM {table} WHERE {} AND NOT ({from}) \
             AND EXISTS (SELECT 1 FROM (SELECT 1 FROM {table} WHERE {from} LIMIT 1) o)",
            self.condition(new)
        ));
        let cells =
            || new.cells().enumerate().map(|(at, (column, literal))| (column, literal.filter(|_| at < columns)));
        let written = || cells().filter(|(column, _)| column.access != Access::Generated);
        // PostgreSQL refuses to update an identity column. That refusal is better than a delete that cascades.
        if new.shape.key().iter().all(|column| column.access != Access::Identity)
            || new.shape.ties.has(Tie::DeleteCascade)
        {
            let changed =
                assignments(written().filter(|(column, _)| column.field.is_key || column.access == Access::Free));
            if !changed.is_empty() {
                self.push(format!("UPDATE {table} SET {changed} WHERE {from}"));
            }
            return;
        }
        // Only an INSERT can set PostgreSQL's identity column.
        let names = list(written(), ",", |(column, _)| column.name.clone());
        let values = list(written(), ",", |(column, literal)| literal.unwrap_or(&column.name).to_owned());
        self.push(format!(
            "WITH o AS (DELETE FROM {table} WHERE {from} RETURNING *) \
             INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT {values} FROM o"
        ));
    }

    fn count(&mut self, rows: &[&'a Change]) {
        let first = rows[0];
        let shape = &*first.shape;
        let keys: BTreeSet<&str> = rows.iter().map(|row| row.key()).collect_tree();
        let expected = keys.len();
        let table = &shape.table;
        let names = list(shape.key(), ",", |column| column.name.clone());
        let keys = values(keys.iter().copied());
        let query = match self.dialect {
            Dialect::Postgres => {
                format!("SELECT count(*) FROM {table} t, (VALUES {keys}) v({names}) WHERE {}", joined(shape))
            }
            Dialect::MySql => format!("SELECT count(*) FROM {table} WHERE ({names}) IN ({keys})"),
        };
        self.query(query, ResultCheck::Rows { expected, first });
    }

    /// Returns the condition for the key of one change. PostgreSQL would compare a `real` with a bare 0.1 as a double.
    fn condition(&self, row: &Change) -> String {
        list(row.cells().take(row.shape.keys), " AND ", |(column, literal)| {
            let literal = literal.unwrap_or("NULL");
            match self.dialect {
                Dialect::Postgres => format!("{}=CAST({literal} AS {})", column.name, column.cast),
                Dialect::MySql => format!("{}={literal}", column.name),
            }
        })
    }
}

/// Returns the columns beside the key that an update may set.
fn changeable(shape: &Shape) -> impl Iterator<Item = &Column> {
    shape.columns[shape.keys..].iter().filter(|column| column.access == Access::Free)
}

/// MySQL updates the row that collides in any unique index, which may have another key.
/// The sum of the largest integer and that condition then overflows, which fails the statement in every `sql_mode`.
fn on_duplicate(shape: &Shape) -> String {
    let guard = shape.guard().map(|guard| {
        let is_same = list(shape.key(), " AND ", |it| format!("{0}<=>VALUES({0})", it.name));
        format!("{0}=IF(~0+(NOT({is_same})),{0},NULL)", guard.name)
    });
    let changed = guard.into_iter().chain(changeable(shape).map(|it| format!("{0}=VALUES({0})", it.name)));
    match changed.collect::<Vec<_>>().join(",") {
        nothing if nothing.is_empty() => list(shape.columns.iter().filter(|it| it.access == Access::Free), ",", |it| {
            format!("{0}=VALUES({0})", it.name)
        }),
        changed => changed,
    }
}

fn update_all(shape: &Shape, rows: &[&Change]) -> String {
    let names = list(&shape.columns, ",", |column| column.name.clone());
    let changed = list(changeable(shape), ",", |it| format!("{0}=v.{0}::{1}", it.name, it.cast));
    let values = values(rows.iter().map(|row| row.literals.as_str()));
    format!("UPDATE {} t SET {changed} FROM (VALUES {values}) v({names}) WHERE {}", shape.table, joined(shape))
}

/// Returns PostgreSQL's insert of the rows whose key the table lacks.
fn insert_missing(shape: &Shape, rows: &[&Change]) -> String {
    let table = &shape.table;
    let written = || shape.columns.iter().filter(|column| column.access != Access::Generated);
    format!(
        "INSERT INTO {table} ({}) OVERRIDING SYSTEM VALUE SELECT {} FROM (VALUES {}) v({}) \
         WHERE NOT EXISTS (SELECT FROM {table} t WHERE {})",
        list(written(), ",", |column| column.name.clone()),
        list(written(), ",", |it| format!("v.{}::{}", it.name, it.cast)),
        values(rows.iter().map(|row| row.literals.as_str())),
        list(&shape.columns, ",", |column| column.name.clone()),
        joined(shape)
    )
}

/// Returns PostgreSQL's condition that joins the table `t` with the values `v`.
fn joined(shape: &Shape) -> String {
    list(shape.key(), " AND ", |it| format!("t.{0}=v.{0}::{1}", it.name, it.cast))
}

/// Returns the assignments of the available values.
fn assignments<'a>(cells: impl Iterator<Item = (&'a Column, Option<&'a str>)>) -> String {
    let available = cells.filter_map(|(column, literal)| Some(format!("{}={}", column.name, literal?)));
    available.collect::<Vec<_>>().join(",")
}

fn values<'a>(rows: impl Iterator<Item = &'a str> + Clone) -> String {
    let mut sql = String::with_capacity(rows.clone().map(|row| row.len() + 3).sum());
    for row in rows {
        sql.extend([if sql.is_empty() { "(" } else { ",(" }, row, ")"]);
    }
    sql
}

fn list<T>(items: impl IntoIterator<Item = T>, separator: &str, text: impl Fn(T) -> String) -> String {
    items.into_iter().map(text).collect::<Vec<_>>().join(separator)
}
