//! The tables that refer to a table, and which of them get their changes from a complete log.
//!
//! Only a partition has an order. So a cascade in the target can reach a row that the source has moved to another parent,
//! or has written for a later parent with the same key. PostgreSQL logs each cascaded change, so its copy needs no cascade.
//! A sink marks each table that it feeds from such a log, before it writes the first row. A change then waits while its
//! cascade would reach a row of a marked table. Cascades into other tables run, because no record replaces them.
//!
//! MySQL's log lacks the cascaded changes, so its copy relies on the target's cascades, and no change can wait for others.
//! If such a cascade has overtaken the move of a row, that move finds no row, and is refused.
//!
//! The marks are rows in the table of offsets, so that all tasks and connectors see them.

use super::name::TableName;
use super::offsets::Claim;
use super::ties::RUNS_FOREIGN_KEYS;
use crate::connection::{Cause, Dialect, Failure, Session};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use tokio::sync::Mutex;

/// Whether this task has marked a table, by the table's full name. Lock order: a leaf.
#[derive(Default)]
pub(super) struct FeedMarks(Mutex<BTreeMap<String, Arc<AtomicBool>>>);

#[derive(Default)]
pub(super) struct TableFamily {
    /// The name of the table in marks. A partition of PostgreSQL has the name of its root.
    pub(super) full_name: String,
    pub(super) is_marked_here: Arc<AtomicBool>,
    pub(super) children: Vec<ChildTable>,
    /// The columns of the table's own foreign keys. They are read only if the table has children.
    pub(super) references: Vec<ReferenceColumn>,
    /// Counts the marks that children have got since they were read.
    pub(super) new_marks_query: Option<String>,
}

/// A foreign key that refers to the table.
pub(super) struct ChildTable {
    pub(super) full_name: String,
    /// The name in SQL.
    pub(super) table: String,
    /// The condition that joins the child `c` with the parent `t`.
    pub(super) join: String,
    pub(super) on_delete: ReferentialAction,
    pub(super) on_update: ReferentialAction,
    was_marked: bool,
    /// Whether it had rows without a mark. They may come from a dump, and the first record of the table may be on its way.
    had_unmarked_rows: bool,
    is_marked_here: Arc<AtomicBool>,
}

pub(super) struct ReferenceColumn {
    pub(super) name: String,
    pub(super) is_nullable: bool,
    pub(super) on_delete: ReferentialAction,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReferentialAction {
    Refuse,
    Cascade,
    /// `SET NULL` or `SET DEFAULT`.
    Reset,
}

impl FeedMarks {
    async fn of(&self, full_name: &str) -> Arc<AtomicBool> {
        self.0.lock().await.entry(full_name.to_owned()).or_default().clone()
    }
}

impl ChildTable {
    pub(super) fn is_fed(&self) -> bool {
        self.was_marked || self.is_marked_here.load(SeqCst)
    }
}

impl ReferentialAction {
    /// Reads PostgreSQL's letter or MySQL's words.
    fn named(name: &str) -> ReferentialAction {
        match name {
            "c" | "CASCADE" => ReferentialAction::Cascade,
            "n" | "d" | "SET NULL" | "SET DEFAULT" => ReferentialAction::Reset,
            _ => ReferentialAction::Refuse,
        }
    }

    pub(super) fn changes_rows(self) -> bool {
        self != ReferentialAction::Refuse
    }
}

impl TableFamily {
    /// `sql_name` is the table's name in SQL. Without a claim, only the marks of this task are known.
    pub(super) async fn read(
        session: &mut Session,
        name: &TableName,
        sql_name: &str,
        marks: &FeedMarks,
        claim: Option<&Claim>,
    ) -> Result<TableFamily, Failure> {
        let [query, references] = match session.dialect() {
            Dialect::Postgres => postgres_queries(sql_name),
            Dialect::MySql => mysql_queries(name),
        };
        let mut family = TableFamily::default();
        let mut unmarked = Vec::new();
        for [full_name, table, join, on_delete, on_update] in session.texts(&query).await? {
            let is_marked_here = marks.of(&full_name).await;
            if table.is_empty() {
                family = TableFamily { full_name, is_marked_here, ..family };
                continue;
            }
            let was_marked = match claim {
                Some(claim) => session.texts::<1>(&claim.count_marks(&[&full_name])).await? != [["0"]],
                None => false,
            };
            let [on_delete, on_update] = [on_delete, on_update].map(|name| ReferentialAction::named(&name));
            unmarked.extend((!was_marked).then(|| full_name.clone()));
            let is_fed = was_marked || is_marked_here.load(SeqCst);
            let Some(had_unmarked_rows) = (if is_fed { Some(false) } else { has_rows(session, &table).await? }) else {
                continue;
            };
            family.children.push(ChildTable {
                full_name,
                table,
                join,
                on_delete,
                on_update,
                was_marked,
                had_unmarked_rows,
                is_marked_here,
            });
        }
        if !family.children.is_empty() {
            let column = |[name, nullable, rule]: [String; 3]| ReferenceColumn {
                name,
                is_nullable: nullable == "YES",
                on_delete: ReferentialAction::named(&rule),
            };
            family.references = session.texts(&references).await?.into_iter().map(column).collect();
        }
        let unmarked = Vec::from_iter(unmarked.iter().map(String::as_str));
        family.new_marks_query = claim.filter(|_| !unmarked.is_empty()).map(|claim| claim.count_marks(&unmarked));
        Ok(family)
    }

    /// Returns the columns through which a cascade can delete a row, and then go on to the row's children.
    pub(super) fn relaying_columns(&self) -> impl Iterator<Item = &str> {
        let relays = self.children.iter().any(|child| child.on_delete.changes_rows());
        let columns = self.references.iter().filter(move |it| relays && it.on_delete == ReferentialAction::Cascade);
        columns.map(|column| column.name.as_str())
    }

    /// Returns whether a delete can change rows of a table that has no mark.
    pub(super) fn reaches_unfed_rows(&self) -> bool {
        self.children.iter().any(|child| child.on_delete.changes_rows() && child.had_unmarked_rows && !child.is_fed())
    }
}

/// Returns None if the user may not read the table.
async fn has_rows(session: &mut Session, table: &str) -> Result<Option<bool>, Failure> {
    match session.texts::<1>(&format!("SELECT 1 FROM {table} LIMIT 1")).await {
        Ok(rows) => Ok(Some(!rows.is_empty())),
        Err(failure) if failure.cause == Cause::Privilege => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// The first query has a row with the table's own full name, and one for each child. The second has the references.
/// The copies that PostgreSQL makes of a child's foreign key for partitions are left out.
fn postgres_queries(table: &str) -> [String; 2] {
    let table = format!("to_regclass({})", Dialect::Postgres.literal(table));
    let name = |id: &str| format!("(pg_identify_object('pg_class'::regclass, {id}, 0)).identity");
    let root = |id: &str| name(&format!("COALESCE(pg_partition_root({id})::oid, {id}::oid)"));
    let own = format!("(SELECT relid::oid FROM pg_partition_tree({table}) UNION SELECT {table}::oid)");
    let children = format!(
        "SELECT {}, '', '', '', '' UNION ALL SELECT {}, {}, \
           (SELECT string_agg(format('c.%I = t.%I', c.attname, t.attname), ' AND ') FROM unnest(conkey, confkey) k(c, t) \
            JOIN pg_attribute c ON (c.attrelid, c.attnum) = (conrelid, k.c) \
            JOIN pg_attribute t ON (t.attrelid, t.attnum) = (confrelid, k.t)), confdeltype::text, confupdtype::text \
         FROM pg_constraint WHERE confrelid IN {own} AND {RUNS_FOREIGN_KEYS} \
         AND conparentid NOT IN (SELECT oid FROM pg_constraint WHERE confrelid IN {own})",
        root(&table),
        root("conrelid"),
        name("conrelid")
    );
    let references = format!(
        "SELECT DISTINCT attname, CASE WHEN attnotnull THEN 'NO' ELSE 'YES' END, confdeltype::text FROM pg_constraint \
         JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey) \
         WHERE conrelid = {table} AND contype = 'f' AND attgenerated = ''"
    );
    [children, references]
}

/// MariaDB hides the rules from a user without a privilege on the database. A hidden rule may be a cascade.
fn mysql_queries(name: &TableName) -> [String; 2] {
    let [database, table] = name.mysql_literals();
    let quoted = |column: &str| format!("'`', REPLACE({column}, '`', '``'), '`'");
    let name = format!("CONCAT({}, '.', {})", quoted("k.TABLE_SCHEMA"), quoted("k.TABLE_NAME"));
    let keys = "information_schema.KEY_COLUMN_USAGE k LEFT JOIN information_schema.REFERENTIAL_CONSTRAINTS r \
        USING (CONSTRAINT_SCHEMA, CONSTRAINT_NAME, TABLE_NAME)";
    let [on_delete, on_update] = ["DELETE", "UPDATE"].map(|verb| format!("COALESCE({verb}_RULE, 'CASCADE')"));
    let is_table = format!("TABLE_SCHEMA = {database} AND TABLE_NAME = {table}");
    let children = format!(
        "SELECT {name}, '', '', '', '' FROM information_schema.TABLES k WHERE {is_table}; \
         SELECT {name}, {name}, GROUP_CONCAT('c.', {}, ' = t.', {} SEPARATOR ' AND '), {on_delete}, {on_update} \
         FROM {keys} WHERE k.REFERENCED_TABLE_SCHEMA = {database} AND k.REFERENCED_TABLE_NAME = {table} \
         GROUP BY k.TABLE_SCHEMA, k.TABLE_NAME, k.CONSTRAINT_NAME, DELETE_RULE, UPDATE_RULE",
        quoted("COLUMN_NAME"),
        quoted("REFERENCED_COLUMN_NAME")
    );
    let references = format!(
        "SELECT k.COLUMN_NAME, (SELECT IS_NULLABLE FROM information_schema.COLUMNS c WHERE c.TABLE_SCHEMA = {database} \
           AND c.TABLE_NAME = {table} AND c.COLUMN_NAME = k.COLUMN_NAME), {on_delete} \
         FROM {keys} WHERE {is_table} AND k.REFERENCED_TABLE_NAME IS NOT NULL"
    );
    [children, references]
}
