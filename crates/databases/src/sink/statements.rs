//! The SQL for changes.

use super::change::{Action, Change, groups};
use super::literal::Literals;
use super::settings::Mode;
use super::table::{Column, Shape};
use crate::connection::Dialect;

/// A text ends at the first row behind so many bytes. MySQL's `max_allowed_packet` is at least four times as large by default.
const TEXT_BYTES: usize = 512 << 10;

/// Returns texts of one or more statements that apply the changes.
pub(super) fn texts(literals: Literals<'_>, changes: &[Change]) -> Vec<String> {
    let mut script = Script { dialect: literals.dialect, mode: literals.options.mode, texts: Vec::new() };
    for group in groups(literals.options, changes) {
        let mut bytes = 0;
        for rows in group.split_inclusive(|change| {
            bytes = if bytes > TEXT_BYTES { 0 } else { bytes } + change.literals.len();
            bytes > TEXT_BYTES
        }) {
            script.add(rows);
        }
    }
    script.texts
}

struct Script {
    dialect: Dialect,
    mode: Mode,
    texts: Vec<String>,
}

impl Script {
    fn add(&mut self, rows: &[&Change]) {
        let Some(first) = rows.first() else { return };
        let shape = &*first.shape;
        match (first.action, self.mode, self.dialect) {
            // MySQL's TRUNCATE would commit the transaction.
            (Action::Truncate, ..) => self.push(format!("DELETE FROM {}", shape.table)),
            (Action::Delete, ..) => self.push(self.delete(shape, rows)),
            (Action::Write, Mode::Insert, _) => self.push(self.insert(shape, rows)),
            (Action::Write, Mode::Upsert, _) => self.push(self.insert(shape, rows) + &self.on_conflict(shape)),
            (Action::Write, Mode::Update, Dialect::Postgres) if shape.keys < shape.columns.len() => {
                self.push(update_all(shape, rows))
            }
            (Action::Write | Action::Patch, ..) => rows.iter().for_each(|row| self.patch(row)),
        }
    }

    fn push(&mut self, statement: String) {
        match self.texts.last_mut() {
            Some(text) if text.len() + statement.len() < TEXT_BYTES => text.extend([";", &statement]),
            _ => self.texts.push(statement),
        }
    }

    fn insert(&self, shape: &Shape, rows: &[&Change]) -> String {
        let names = list(&shape.columns, ",", |column| column.name.clone());
        format!("INSERT INTO {} ({names}){} VALUES {}", shape.table, self.overriding(), values(rows))
    }

    /// Lets a record set an identity column.
    fn overriding(&self) -> &'static str {
        if self.dialect == Dialect::Postgres { " OVERRIDING SYSTEM VALUE" } else { "" }
    }

    fn on_conflict(&self, shape: &Shape) -> String {
        let (keys, others) = shape.columns.split_at(shape.keys);
        if self.dialect == Dialect::MySql {
            let changed = if others.is_empty() { keys } else { others };
            return format!(
                " ON DUPLICATE KEY UPDATE {}",
                list(changed, ",", |it| format!("{0}=VALUES({0})", it.name))
            );
        }
        let action = match others {
            [] => "NOTHING".to_owned(),
            _ => format!("UPDATE SET {}", list(others, ",", |it| format!("{0}=EXCLUDED.{0}", it.name))),
        };
        format!(" ON CONFLICT ({}) DO {action}", list(keys, ",", |column| column.name.clone()))
    }

    fn delete(&self, shape: &Shape, rows: &[&Change]) -> String {
        let (table, keys) = (&shape.table, &shape.columns[..shape.keys]);
        let names = list(keys, ",", |column| column.name.clone());
        match self.dialect {
            Dialect::Postgres => {
                format!("DELETE FROM {table} t USING (VALUES {}) v({names}) WHERE {}", values(rows), joined(keys))
            }
            Dialect::MySql => format!("DELETE FROM {table} WHERE ({names}) IN ({})", values(rows)),
        }
    }

    /// Updates one row. An upsert would fail on a missing value of a NOT NULL column even if the row exists.
    fn patch(&mut self, row: &Change) {
        let (table, cells) = (&row.shape.table, row.cells().collect::<Vec<_>>());
        let (keys, others) = cells.split_at(row.shape.keys);
        let available: Vec<_> = others.iter().copied().filter(|(_, literal)| literal.is_some()).collect();
        let literal = |(_, literal): &(&str, Option<&str>)| literal.unwrap_or("NULL").to_owned();
        let equal = |cell: &(&str, Option<&str>)| format!("{}={}", cell.0, literal(cell));
        let condition = list(keys, " AND ", equal);
        if !available.is_empty() {
            self.push(format!("UPDATE {table} SET {} WHERE {condition}", list(&available, ",", equal)));
        }
        if self.mode == Mode::Upsert {
            let (names, literals) = (list(&cells, ",", |cell| cell.0.to_owned()), list(&cells, ",", literal));
            let (overriding, from) =
                (self.overriding(), if self.dialect == Dialect::MySql { " FROM DUAL" } else { "" });
            self.push(format!(
                "INSERT INTO {table} ({names}){overriding} SELECT {literals}{from} WHERE NOT EXISTS (SELECT 1 FROM {table} WHERE {condition})"
            ));
        }
    }
}

fn update_all(shape: &Shape, rows: &[&Change]) -> String {
    let (keys, others) = shape.columns.split_at(shape.keys);
    let names = list(&shape.columns, ",", |column| column.name.clone());
    let changed = list(others, ",", |it| format!("{0}=v.{0}::{1}", it.name, it.cast));
    format!("UPDATE {} t SET {changed} FROM (VALUES {}) v({names}) WHERE {}", shape.table, values(rows), joined(keys))
}

/// Returns PostgreSQL's condition that joins the table `t` with the values `v`.
fn joined(keys: &[Column]) -> String {
    list(keys, " AND ", |it| format!("t.{0}=v.{0}::{1}", it.name, it.cast))
}

fn values(rows: &[&Change]) -> String {
    let mut sql = String::with_capacity(rows.iter().map(|row| row.literals.len() + 3).sum());
    for row in rows {
        sql.extend([if sql.is_empty() { "(" } else { ",(" }, &row.literals, ")"]);
    }
    sql
}

fn list<T>(items: &[T], separator: &str, text: impl Fn(&T) -> String) -> String {
    items.iter().map(text).collect::<Vec<_>>().join(separator)
}
