//! The SQL for changes.

use super::change::{Action, Change, ChangeGroups};
use super::children::ChildTable;
use super::literal::{Family, Literals};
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
    /// The version of the ties or marks that the statements rely on.
    Version(&'a str),
    /// The count of rows that the query has locked.
    Lock,
    /// The count of rows in this table that the next statement would cascade to.
    NoChildren { child: &'a str },
}

/// How a row gets its new key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyUpdate {
    /// It gets all values, unless that cascades to rows that can follow by their own records.
    Guarded,
    /// Like `Guarded`, but the other values stay.
    KeyAlone,
    /// It gets all values, and its children follow.
    Cascading,
}

/// Statements in as few requests as their size allows.
pub(super) struct Script<'a> {
    options: &'a Options,
    dialect: Dialect,
    pub(super) requests: Vec<SqlRequest<'a>>,
    /// The versions of ties that the transaction checks, each as its query and result.
    pub(super) checked_ties: BTreeSet<(&'a str, &'a str)>,
    /// Whether a check is likely to fail. Reading the catalogue can take milliseconds, so it then waits for the checks in a request of its own.
    pub(super) expects_refusal: bool,
}

impl<'a> Script<'a> {
    pub(super) fn new(Literals { dialect, options }: Literals<'a>) -> Script<'a> {
        Script { options, dialect, requests: Vec::new(), checked_ties: BTreeSet::new(), expects_refusal: false }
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
        for TiesVersion { query, result } in untied.into_iter().filter_map(|shape| shape.ties.version.as_ref()) {
            if self.checked_ties.insert((query, result)) {
                let push = if self.expects_refusal { Script::push_after_checks } else { Script::push };
                push(self, query.clone());
                self.expect(ResultCheck::Version(result));
            }
        }
        // A child table gets its mark before its first row, so this check follows each cascade that has met such a row.
        let deletes = changes.iter().flat_map(Change::with_old);
        let deletes =
            deletes.filter(|it| it.has_complete_log && matches!(it.action, Action::Delete | Action::Truncate));
        for query in deletes.filter_map(|it| it.shape.family.new_marks_query.as_deref()).collect_tree::<BTreeSet<_>>() {
            self.query(query.to_owned(), ResultCheck::Version("0"));
        }
    }

    /// Adds the statements that delete all rows but those with the keys of these changes.
    pub(super) fn add_truncate(&mut self, truncate: &'a Change, kept: &[&Change]) {
        let Shape { table, family, .. } = &*truncate.shape;
        let dialect = self.dialect;
        let others =
            |prefix: &str| if kept.is_empty() { "TRUE".to_owned() } else { negated(&has_keys(dialect, prefix, kept)) };
        for child in family.children.iter().filter(|it| truncate.spares(it) && it.full_name != family.full_name) {
            self.spare(&truncate.shape, child, &others);
        }
        // MySQL's TRUNCATE would commit the transaction.
        self.push(format!("DELETE FROM {table} WHERE {}", others("")));
    }

    /// Adds the statements that clear the nullable references of a row whose delete waits.
    pub(super) fn add_detach(&mut self, delete: &Change) {
        let Shape { table, family, .. } = &*delete.shape;
        let row = self.condition(delete);
        for reference in family.references.iter().filter(|reference| reference.is_nullable) {
            let name = self.dialect.quote(&reference.name);
            if delete.shape.key().iter().all(|column| column.name != name) {
                self.push(format!("UPDATE {table} SET {name}=NULL WHERE {row} AND {name} IS NOT NULL"));
            }
        }
    }

    /// Adds the checks that these deletes reach no row that they spare.
    fn spare_children(&mut self, deletes: &[&'a Change]) {
        let shape: &'a Shape = &deletes[0].shape;
        let dialect = self.dialect;
        for child in &shape.family.children {
            let sparing = Vec::from_iter(deletes.iter().copied().filter(|delete| delete.spares(child)));
            if !sparing.is_empty() {
                self.spare(shape, child, &|prefix| has_keys(dialect, prefix, &sparing));
            }
        }
    }

    /// Adds the check that no row of the child refers to the parents that meet a condition, unless it is one of them.
    /// `condition` gets the prefix for the names of its columns.
    /// The lock keeps other writers from adding such a row before the next statement.
    fn spare(&mut self, shape: &Shape, child: &'a ChildTable, condition: &dyn Fn(&str) -> String) {
        let table = &shape.table;
        let parents = condition("t.");
        self.query(
            format!("SELECT count(*) FROM (SELECT 1 FROM {table} t WHERE {parents} FOR UPDATE) l"),
            ResultCheck::Lock,
        );
        let is_own = child.full_name == shape.family.full_name;
        let others = if is_own { format!(" AND {}", negated(&condition("c."))) } else { String::new() };
        // Without a lock, MySQL would read an older snapshot.
        let lock = if self.dialect == Dialect::MySql { " LOCK IN SHARE MODE" } else { "" };
        let rows = format!("{} c JOIN {table} t ON {} WHERE {parents}{others}", child.table, child.join);
        let check = ResultCheck::NoChildren { child: &child.table };
        self.query(format!("SELECT count(*) FROM (SELECT 1 FROM {rows} LIMIT 1{lock}) r"), check);
    }

    fn add(&mut self, rows: &[&'a Change]) {
        let Some(&first) = rows.first() else { return };
        let shape = &*first.shape;
        if first.leaves_parent {
            self.count(&[first]);
        }
        match (first.action, self.options.mode, self.dialect) {
            (Action::Truncate, ..) => self.add_truncate(first, &[]),
            (Action::Delete, ..) => {
                self.spare_children(rows);
                self.push(format!("DELETE FROM {} WHERE {}", shape.table, has_keys(self.dialect, "", rows)));
            }
            (Action::Write, Mode::Insert, _) => self.push(self.insert(shape, rows)),
            (Action::Rekey, ..) => {
                first.old.iter().for_each(|old| self.count(&[old]));
                self.add_rekey(first, KeyUpdate::Guarded);
            }
            (Action::Write, mode, _) if first.has_null_key => {
                self.patch(first);
                if mode == Mode::Upsert {
                    self.push(self.insert_null_key(first));
                }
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

    /// Adds statements that run only if all earlier checks have passed.
    pub(super) fn push_after_checks(&mut self, statement: String) {
        if self.requests.last().is_some_and(|request| request.checks.is_empty()) {
            self.push(statement);
        } else {
            self.requests.push(SqlRequest { text: statement, checks: Vec::new() });
        }
    }

    fn query(&mut self, query: String, check: ResultCheck<'a>) {
        self.push(query);
        self.expect(check);
    }

    /// Adds the check of the last statement.
    fn expect(&mut self, check: ResultCheck<'a>) {
        self.requests.last_mut().expect("the query is in a request").checks.push(check);
    }

    fn insert(&self, shape: &Shape, rows: &[&Change]) -> String {
        let (start, generated) = self.insert_start(shape);
        format!("{start} VALUES {}", values(rows.iter().map(|row| row.literals_from(generated))))
    }

    /// A unique index finds no conflict between two nulls. One key is in one partition, so no other writer adds the row.
    fn insert_null_key(&self, row: &Change) -> String {
        let (start, generated) = self.insert_start(&row.shape);
        let from = if self.dialect == Dialect::MySql { " FROM DUAL" } else { "" };
        let existing = format!("SELECT 1 FROM {} WHERE {}", row.shape.table, self.condition(row));
        format!("{start} SELECT {}{from} WHERE NOT EXISTS ({existing})", row.literals_from(generated))
    }

    /// Returns an insert without its rows, and the number of first columns that it leaves to the database.
    fn insert_start(&self, shape: &Shape) -> (String, usize) {
        let generated = shape.columns.iter().take_while(|column| column.access == Access::Generated).count();
        let names = list(&shape.columns[generated..], ",", |column| column.name.clone());
        // A record may set an identity column.
        let overriding = if self.dialect == Dialect::Postgres { " OVERRIDING SYSTEM VALUE" } else { "" };
        (format!("INSERT INTO {} ({names}){overriding}", shape.table), generated)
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

    /// Updates the available columns of one row. An upsert would write null for the others if the row were missing.
    fn patch(&mut self, row: &'a Change) {
        self.add_rekey(row, KeyUpdate::Guarded);
        let others = row.cells().skip(row.shape.keys).filter(|(column, _)| column.access == Access::Free);
        let changed = assignments(others);
        if !changed.is_empty() {
            self.push(format!("UPDATE {} SET {changed} WHERE {}", row.shape.table, self.condition(row)));
        }
    }

    /// Gives a row its new key. An update keeps the rows that refer to it, which a delete could cascade to.
    /// If records are repeated, the new key has a row already, which the old row replaces.
    pub(super) fn add_rekey(&mut self, new: &'a Change, update: KeyUpdate) {
        let Some(old) = new.old.as_deref() else { return };
        let Shape { table, family, .. } = &*new.shape;
        let dialect = self.dialect;
        let columns = if update == KeyUpdate::KeyAlone { new.shape.keys } else { new.shape.columns.len() };
        let from = self.condition(old);
        let replaced =
            |prefix: &str| format!("{} AND {}", has_key(dialect, prefix, new), negated(&has_key(dialect, prefix, old)));
        for child in
            family.children.iter().filter(|it| new.has_complete_log && it.is_fed() && it.on_delete.changes_rows())
        {
            self.spare(&new.shape, child, &replaced);
        }
        // MySQL reads the table of a DELETE only through a derived table with a LIMIT. Its collation may equate the two keys.
        self.push(format!(
            "DELETE FROM {table} WHERE {} AND EXISTS (SELECT 1 FROM (SELECT 1 FROM {table} WHERE {from} LIMIT 1) o)",
            replaced("")
        ));
        let cells =
            || new.cells().enumerate().map(|(at, (column, literal))| (column, literal.filter(|_| at < columns)));
        let written = || cells().filter(|(column, _)| column.access != Access::Generated);
        if new.shape.key().iter().all(|column| column.access != Access::Identity) {
            if update != KeyUpdate::Cascading && children_can_follow(new, old) {
                for child in family.children.iter().filter(|child| child.on_update.changes_rows()) {
                    self.spare(&new.shape, child, &|prefix| has_key(dialect, prefix, old));
                }
            }
            let changed =
                assignments(written().filter(|(column, _)| column.field.is_key || column.access == Access::Free));
            if !changed.is_empty() {
                self.push(format!("UPDATE {table} SET {changed} WHERE {from}"));
            }
            return;
        }
        // Only an INSERT can set PostgreSQL's identity column.
        self.spare_children(&[old]);
        let names = list(written(), ",", |(column, _)| column.name.clone());
        let values = list(written(), ",", |(column, literal)| literal.unwrap_or(&column.name).to_owned());
        self.push(format!(
            "WITH o AS (DELETE FROM {table} WHERE {from} RETURNING *) \
             INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT {values} FROM o"
        ));
    }

    fn count(&mut self, rows: &[&'a Change]) {
        let first = rows[0];
        let expected = rows.iter().map(|row| row.key()).collect_tree::<BTreeSet<_>>().len();
        let query = format!("SELECT count(*) FROM {} WHERE {}", first.shape.table, has_keys(self.dialect, "", rows));
        self.query(query, ResultCheck::Rows { expected, first });
    }

    fn condition(&self, row: &Change) -> String {
        has_key(self.dialect, "", row)
    }
}

/// Returns the condition that a row has the key of one change. `prefix` precedes the name of each column.
/// PostgreSQL would compare a `real` with a bare 0.1 as a double.
fn has_key(dialect: Dialect, prefix: &str, row: &Change) -> String {
    list(row.cells().take(row.shape.keys), " AND ", |(Column { name, cast, .. }, literal)| {
        match (dialect, literal.unwrap_or("NULL")) {
            (_, "NULL") if row.has_null_key => format!("{prefix}{name} IS NULL"),
            (Dialect::Postgres, literal) => format!("{prefix}{name}=CAST({literal} AS {cast})"),
            (Dialect::MySql, literal) => format!("{prefix}{name}={literal}"),
        }
    })
}

/// Returns whether a changed key can be a second row until the records of all children have moved them to it.
/// The two keys would be one row in a collation that ignores case.
fn children_can_follow(new: &Change, old: &Change) -> bool {
    new.action == Action::Rekey
        && new.has_complete_log
        && !new.shape.ties.hides_cascades()
        && new.shape.family.children.iter().all(ChildTable::is_fed)
        && new.key().to_lowercase() != old.key().to_lowercase()
}

/// Returns the condition that a row has the key of one of these changes. `prefix` precedes the name of each column.
fn has_keys(dialect: Dialect, prefix: &str, rows: &[&Change]) -> String {
    let key = rows[0].shape.key();
    // IN never finds a null. In `(a,b) IN (…)`, MariaDB also does not convert a text to the character set of its column, and
    // finds no row or a wrong one. Such keys get a comparison each, which is slower.
    let has_unconverted_text =
        dialect == Dialect::MySql && key.len() > 1 && key.iter().any(|column| column.target.family == Family::Text);
    let (compared, listed): (Vec<&Change>, Vec<_>) =
        rows.iter().partition(|row| has_unconverted_text || row.has_null_key);
    if !compared.is_empty() {
        let others = (!listed.is_empty()).then(|| has_keys(dialect, prefix, &listed));
        let conditions = others.into_iter().chain(compared.into_iter().map(|row| has_key(dialect, prefix, row)));
        return format!("({})", Vec::from_iter(conditions).join(" OR "));
    }
    let columns = list(key, ",", |column| format!("{prefix}{}", column.name));
    let keys = values(rows.iter().map(|row| row.key()));
    match dialect {
        Dialect::Postgres => format!(
            "({columns}) IN (SELECT {} FROM (VALUES {keys}) v({}))",
            list(key, ",", |it| format!("v.{}::{}", it.name, it.cast)),
            list(key, ",", |column| column.name.clone())
        ),
        Dialect::MySql => format!("({columns}) IN ({keys})"),
    }
}

/// Returns the opposite of a condition on keys. NOT would be null for a row whose key has a null, and so leave that row out.
/// With NOT, MySQL may also take the condition for a range of the key, and scan the table instead of using another index.
fn negated(condition: &str) -> String {
    format!("({condition}) IS NOT TRUE")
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
