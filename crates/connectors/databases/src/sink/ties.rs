//! The constraints and triggers through which the change of one row reaches other rows of its table.
//!
//! The sink sorts a batch by key and drops outdated changes only if the table has no such tie. A cascading foreign key
//! would otherwise delete a row that a dropped or later change has moved to another parent.
//! A tie can be added while the sink runs. So each reordered batch reads a version of the ties in its own transaction.

use super::name::TableName;
use crate::connection::{Dialect, Session};

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "a table can have these ties in any combination")]
pub(super) struct TableTies {
    /// Whether foreign keys lead from the table back to it, directly or through other tables.
    pub(super) refers_to_itself: bool,
    /// It is also true for a view, and if the user cannot see the triggers.
    pub(super) has_triggers: bool,
    /// Whether PostgreSQL acts on each written row at the end of its statement, and so after the later rows.
    pub(super) acts_after_statement: bool,
    pub(super) has_deferrable_constraint: bool,
    pub(super) has_second_unique_index: bool,
    /// Whether a delete cascades to another table.
    pub(super) cascades_to_others: bool,
    /// None if the catalogue cannot be read.
    pub(super) version: Option<TiesVersion>,
}

/// A query whose result changes when the table gets a foreign key or a trigger.
pub(super) struct TiesVersion {
    pub(super) query: String,
    pub(super) result: String,
}

impl TableTies {
    /// `sql_name` is the table's name in SQL.
    pub(super) async fn read(session: &mut Session, name: &TableName, sql_name: &str) -> TableTies {
        let [version, ties] = match session.dialect() {
            Dialect::Postgres => postgres_queries(sql_name),
            Dialect::MySql => mysql_queries(name),
        };
        match session.texts(&format!("SELECT ({version}), {ties}")).await.map(|mut rows| rows.pop()) {
            Ok(Some([result, itself, triggers, after, deferrable, unique, others])) => {
                let is_true = |text: String| text == "t" || text == "1";
                TableTies {
                    refers_to_itself: is_true(itself),
                    has_triggers: is_true(triggers),
                    acts_after_statement: is_true(after),
                    has_deferrable_constraint: is_true(deferrable),
                    has_second_unique_index: is_true(unique),
                    cascades_to_others: is_true(others),
                    version: Some(TiesVersion { query: version, result }),
                }
            }
            unread => {
                let error = unread.err().map(|failure| failure.message);
                tracing::warn!(
                    table = sql_name,
                    error,
                    "the constraints are unknown, so each change is written in order"
                );
                TableTies { has_triggers: true, has_second_unique_index: true, ..TableTies::default() }
            }
        }
    }

    /// Returns whether the order of changes to different keys matters.
    pub(super) fn keeps_order(&self) -> bool {
        self.refers_to_itself || self.has_triggers || self.has_second_unique_index
    }

    /// Returns whether a delete can take other rows with it.
    pub(super) fn may_cascade(&self) -> bool {
        self.refers_to_itself || self.cascades_to_others || self.acts_after_statement
    }

    /// Warns if the deletes of a partition can overtake changes in other partitions.
    pub(super) fn warn_of_cascades(&self, table: &str, partition: i32) {
        if self.cascades_to_others || (self.refers_to_itself && partition > 0) {
            tracing::warn!(
                table,
                "a delete can cascade to rows whose newer changes are in another partition, which loses rows; \
                 send the changes of all tables in the cascade through one partition, or drop the cascade in the target"
            );
        }
    }

    /// Returns whether a source can have passed through a state that the table's constraints refuse.
    pub(super) fn allows_transit(&self) -> bool {
        self.refers_to_itself || self.has_deferrable_constraint
    }
}

/// Foreign keys and deferrable constraints have internal triggers. The ties of a partition count for its table.
fn postgres_queries(table: &str) -> [String; 2] {
    let oid = format!("to_regclass({})::oid", Dialect::Postgres.literal(table));
    let trigger = |condition: &str| format!("EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY(own) AND {condition})");
    let ties = format!(
        "own && ARRAY(WITH RECURSIVE parents(id) AS (SELECT confrelid FROM pg_constraint WHERE conrelid = ANY(own) \
           UNION SELECT confrelid FROM pg_constraint JOIN parents ON conrelid = id WHERE contype = 'f') TABLE parents), \
         {} OR EXISTS (SELECT FROM pg_class WHERE oid = ANY(own) AND (relhasrules OR relkind = 'f')), \
         {} OR EXISTS (SELECT FROM pg_constraint JOIN pg_index ON indexrelid = conindid \
           WHERE conrelid = ANY(own) AND confrelid = ANY(own) AND confupdtype IN ('c', 'n', 'd') AND NOT indisprimary), \
         {}, \
         EXISTS (SELECT FROM pg_index WHERE indrelid = ANY(own) AND (indisunique OR indisexclusion) \
           GROUP BY indrelid HAVING count(*) > 1), \
         EXISTS (SELECT FROM pg_constraint WHERE confrelid = ANY(own) AND conrelid <> ALL(own) AND confdeltype = 'c') \
         FROM (SELECT ARRAY(WITH RECURSIVE tree(id) AS (SELECT {oid} \
           UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id) TABLE tree) AS own OFFSET 0) tables",
        trigger("NOT tgisinternal"),
        // The lowest bit stands for FOR EACH ROW, and the next for BEFORE.
        trigger("NOT tgisinternal AND tgtype & 3 = 1"),
        trigger("tgdeferrable"),
    );
    [format!("SELECT max(oid::int8) FROM pg_trigger WHERE tgrelid = {oid}"), ties]
}

/// Only a user with the privilege TRIGGER sees the triggers. A privilege that comes from a role is not listed.
fn mysql_queries(name: &TableName) -> [String; 2] {
    let (database, table) = name.database_and_table();
    let database = database.map_or("DATABASE()".to_owned(), |name| Dialect::MySql.literal(name));
    let table = Dialect::MySql.literal(table);
    let is_own = |schema: &str, name: &str| format!("{schema} = {database} AND {name} = {table}");
    let is_table = is_own("TABLE_SCHEMA", "TABLE_NAME");
    let is_parent = is_own("UNIQUE_CONSTRAINT_SCHEMA", "REFERENCED_TABLE_NAME");
    let triggers =
        format!("FROM information_schema.TRIGGERS WHERE {}", is_own("EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"));
    let all_keys = "FROM information_schema.REFERENTIAL_CONSTRAINTS";
    let keys = format!("{all_keys} WHERE {}", is_own("CONSTRAINT_SCHEMA", "TABLE_NAME"));
    let is_granted = |level: &str, condition: &str| {
        format!(
            "EXISTS (SELECT 1 FROM information_schema.{level}_PRIVILEGES WHERE PRIVILEGE_TYPE = 'TRIGGER' \
             AND CAST(REPLACE(GRANTEE, '''', '') AS BINARY) = CAST(CURRENT_USER() AS BINARY) AND {condition})"
        )
    };
    let may_see = [
        is_granted("USER", "TRUE"),
        is_granted("SCHEMA", &format!("CAST({database} AS BINARY) LIKE CAST(TABLE_SCHEMA AS BINARY)")),
        is_granted("TABLE", &is_table),
    ];
    // A table that cascades from a parent and has a child may be part of a cycle.
    let ties = format!(
        "EXISTS (SELECT 1 {keys} AND {is_parent}) \
           OR (EXISTS (SELECT 1 {keys} AND DELETE_RULE IN ('CASCADE', 'SET NULL')) \
             AND EXISTS (SELECT 1 {all_keys} WHERE {is_parent})), \
         EXISTS (SELECT 1 {triggers}) OR NOT ({}) \
           OR NOT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE {is_table} AND TABLE_TYPE <> 'VIEW'), \
         0, 0, \
         (SELECT count(*) FROM information_schema.STATISTICS WHERE {is_table} AND NON_UNIQUE = 0 AND SEQ_IN_INDEX = 1) > 1, \
         EXISTS (SELECT 1 {all_keys} WHERE CONSTRAINT_SCHEMA = {database} AND {is_parent} \
           AND TABLE_NAME <> {table} AND DELETE_RULE = 'CASCADE')",
        may_see.join(" OR ")
    );
    // A rule cannot be altered, but a foreign key can be replaced by one with another rule.
    let rules = format!("SELECT CONCAT(count(*), ' ', COALESCE(sum(CRC32(DELETE_RULE)), 0)) {keys}");
    [format!("SELECT CONCAT(({rules}), ' ', (SELECT count(*) {triggers}))"), ties]
}
