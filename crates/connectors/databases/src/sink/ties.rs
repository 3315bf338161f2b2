//! The constraints and triggers through which the change of one row reaches other rows.
//!
//! The sink sorts a batch by key and drops outdated changes only if no tie joins two keys of the table. A cascading
//! foreign key would otherwise delete a row that a dropped or later change has moved to another parent.
//! A tie can be added while the sink runs. So a batch that relies on their absence reads their version in its transaction.

use super::name::TableName;
use crate::connection::{Dialect, Session};

/// PostgreSQL neither checks nor cascades a foreign key for a session that applies replicated changes.
pub(super) const RUNS_FOREIGN_KEYS: &str = "current_setting('session_replication_role') <> 'replica'";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Tie {
    /// A foreign key leads from the table back to it. In PostgreSQL, it may lead through other tables.
    SelfReference,
    /// The table cascades from a parent and has a child. MySQL's catalogue is too slow for a search of cycles.
    PossibleCycle,
    /// A foreign key of any table refers to this table.
    Referenced,
    /// Such a foreign key has `ON DELETE CASCADE`.
    DeleteCascade,
    /// Such a foreign key refers to other columns than the primary key, and PostgreSQL cascades their updates.
    SecondKeyCascade,
    Trigger,
    DeleteTrigger,
    /// PostgreSQL acts on each written row at the end of its statement, and so after the later rows.
    AfterStatement,
    Deferrable,
    /// The deferrable constraint is a unique or an exclusion constraint.
    DeferrableUnique,
    SecondUniqueIndex,
    /// The catalogue may not show all ties: of a view, of a foreign table, or to a user without privileges.
    Unknown,
}

#[derive(Default)]
pub(super) struct TableTies {
    pub(super) ties: Vec<Tie>,
    /// None if the catalogue cannot be read.
    pub(super) version: Option<TiesVersion>,
}

/// A query whose result changes when the table gets a foreign key or a trigger.
pub(super) struct TiesVersion {
    pub(super) query: String,
    pub(super) result: String,
}

/// The SQL for the ties of one table.
struct TieQueries {
    version: String,
    conditions: Vec<(Tie, String)>,
    /// The FROM clause that the conditions need.
    from: String,
}

impl TableTies {
    /// `sql_name` is the table's name in SQL.
    pub(super) async fn read(session: &mut Session, name: &TableName, sql_name: &str) -> TableTies {
        let queries = match session.dialect() {
            Dialect::Postgres => postgres_queries(sql_name),
            Dialect::MySql => mysql_queries(name),
        };
        match session.texts(&queries.select()).await.map(|mut rows| rows.pop()) {
            Ok(Some([result, digits])) => {
                let found = queries.conditions.iter().zip(digits.chars()).filter(|(_, digit)| *digit == '1');
                let ties = found.map(|((tie, _), _)| *tie).collect();
                TableTies { ties, version: Some(TiesVersion { query: queries.version, result }) }
            }
            unread => {
                let error = unread.err().map(|failure| failure.message);
                tracing::warn!(
                    table = sql_name,
                    error,
                    "the constraints are unknown, so each change is written in order"
                );
                TableTies { ties: vec![Tie::Unknown, Tie::SecondUniqueIndex], version: None }
            }
        }
    }

    pub(super) fn has(&self, tie: Tie) -> bool {
        self.ties.contains(&tie)
    }

    pub(super) fn has_any(&self, ties: &[Tie]) -> bool {
        ties.iter().any(|tie| self.has(*tie))
    }

    /// Returns whether the order of changes to different keys matters.
    pub(super) fn keeps_order(&self) -> bool {
        self.has_any(&[Tie::SelfReference, Tie::PossibleCycle, Tie::Trigger, Tie::SecondUniqueIndex, Tie::Unknown])
    }

    /// Returns whether a delete can take other rows with it.
    pub(super) fn may_cascade(&self) -> bool {
        self.has(Tie::DeleteCascade) || self.hides_cascades()
    }

    /// Returns whether a delete can reach rows that no query for children finds.
    pub(super) fn hides_cascades(&self) -> bool {
        self.has_any(&[Tie::DeleteTrigger, Tie::Unknown])
    }

    /// Returns whether a delete and an insert can differ from the update of a key in what they do to other rows.
    pub(super) fn needs_key_update(&self) -> bool {
        self.has(Tie::Referenced) || self.may_cascade()
    }

    /// No change can wait for this cascade, because the records of the children need the parent's new value.
    pub(super) fn warn_of_second_key(&self, table: &str) {
        if self.has(Tie::SecondKeyCascade) {
            tracing::warn!(
                table,
                "an update of a unique column cascades, so a child can get the wrong parent if the source reuses a value; \
                 give the sink's user session_replication_role=replica"
            );
        }
    }

    /// Warns if the deletes of a partition can overtake changes in other partitions, and no mark prevents that.
    pub(super) fn warn_of_cascades(&self, table: &str, partition: i32) {
        if self.has(Tie::DeleteCascade) && (!self.has(Tie::SelfReference) || partition > 0) {
            tracing::warn!(
                table,
                "a delete can cascade to rows whose newer changes are in another partition, which loses rows; \
                 send the changes of all tables in the cascade through one topic with one partition"
            );
        }
    }
}

impl TieQueries {
    /// Returns the query for the version, and for a text with a digit for each condition.
    fn select(&self) -> String {
        let digit = |(_, condition): &(Tie, String)| format!("CASE WHEN {condition} THEN '1' ELSE '0' END");
        let digits = Vec::from_iter(self.conditions.iter().map(digit));
        format!("SELECT ({}), CONCAT({}) {}", self.version, digits.join(", "), self.from)
    }
}

/// Foreign keys and deferrable constraints have internal triggers. The array `own` has the table and its partitions.
fn postgres_queries(table: &str) -> TieQueries {
    let oid = format!("to_regclass({})::oid", Dialect::Postgres.literal(table));
    let trigger = |condition: &str| format!("EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY(own) AND {condition})");
    let child =
        |condition: &str| format!("EXISTS (SELECT FROM pg_constraint WHERE confrelid = ANY(own) AND {condition})");
    let index = |rest: &str| format!("EXISTS (SELECT FROM pg_index WHERE indrelid = ANY(own) AND {rest})");
    let parents = "WITH RECURSIVE parents(id) AS (SELECT confrelid FROM pg_constraint WHERE conrelid = ANY(own) \
        UNION SELECT confrelid FROM pg_constraint JOIN parents ON conrelid = id WHERE contype = 'f') TABLE parents";
    let updates_second_key = "confupdtype IN ('c', 'n', 'd') \
        AND conindid NOT IN (SELECT indexrelid FROM pg_index WHERE indisprimary)";
    let follows_second_key = &format!("conrelid = ANY(own) AND {updates_second_key}");
    let is_opaque = "EXISTS (SELECT FROM pg_class WHERE oid = ANY(own) AND (relhasrules OR relkind = 'f'))";
    // In `tgtype`, 1 stands for FOR EACH ROW, 2 for BEFORE, and 8 for DELETE.
    let conditions = vec![
        (Tie::SelfReference, format!("own && ARRAY({parents})")),
        (Tie::Referenced, child("TRUE")),
        (Tie::DeleteCascade, child("confdeltype = 'c'")),
        (Tie::SecondKeyCascade, child(&format!("{updates_second_key} AND {RUNS_FOREIGN_KEYS}"))),
        (Tie::Trigger, trigger("NOT tgisinternal")),
        (Tie::DeleteTrigger, trigger("NOT tgisinternal AND tgtype & 8 = 8")),
        (
            Tie::AfterStatement,
            format!("{} OR {}", trigger("NOT tgisinternal AND tgtype & 3 = 1"), child(follows_second_key)),
        ),
        (Tie::Deferrable, trigger("tgdeferrable")),
        (Tie::DeferrableUnique, index("NOT indimmediate")),
        (Tie::SecondUniqueIndex, index("(indisunique OR indisexclusion) GROUP BY indrelid HAVING count(*) > 1")),
        (Tie::Unknown, is_opaque.to_owned()),
    ];
    let from = format!(
        "FROM (SELECT ARRAY(WITH RECURSIVE tree(id) AS (SELECT {oid} \
           UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id) TABLE tree) AS own OFFSET 0) tables"
    );
    TieQueries { version: format!("SELECT max(oid::int8) FROM pg_trigger WHERE tgrelid = {oid}"), conditions, from }
}

/// Only a user with the privilege TRIGGER sees triggers, and MariaDB shows the rules of foreign keys only with a
/// privilege on their database. A privilege that comes from a role is not listed.
fn mysql_queries(name: &TableName) -> TieQueries {
    let [database, table] = name.mysql_literals();
    let is_own = |schema: &str, name: &str| format!("{schema} = {database} AND {name} = {table}");
    let from = |view: &str, condition: &str| format!("FROM information_schema.{view} WHERE {condition}");
    let exists = |rows: &str| format!("EXISTS (SELECT 1 {rows})");
    let is_table = is_own("TABLE_SCHEMA", "TABLE_NAME");
    let triggers = from("TRIGGERS", &is_own("EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"));
    let parents = from("REFERENTIAL_CONSTRAINTS", &is_own("CONSTRAINT_SCHEMA", "TABLE_NAME"));
    let children = from("REFERENTIAL_CONSTRAINTS", &is_own("UNIQUE_CONSTRAINT_SCHEMA", "REFERENCED_TABLE_NAME"));
    let own_children = format!("{is_table} AND {}", is_own("REFERENCED_TABLE_SCHEMA", "REFERENCED_TABLE_NAME"));
    let cascading_parents = format!("{parents} AND DELETE_RULE IN ('CASCADE', 'SET NULL')");
    let unique_indexes = from("STATISTICS", &format!("{is_table} AND NON_UNIQUE = 0 AND SEQ_IN_INDEX = 1"));
    let is_granted =
        "PRIVILEGE_TYPE = 'TRIGGER' AND CAST(REPLACE(GRANTEE, '''', '') AS BINARY) = CAST(CURRENT_USER() AS BINARY)";
    let is_granted_here = format!("{is_granted} AND CAST({database} AS BINARY) LIKE CAST(TABLE_SCHEMA AS BINARY)");
    let is_unknown = format!(
        "NOT ({} OR {}) OR NOT {}",
        exists(&from("USER_PRIVILEGES", is_granted)),
        exists(&from("SCHEMA_PRIVILEGES", &is_granted_here)),
        exists(&from("TABLES", &format!("{is_table} AND TABLE_TYPE <> 'VIEW'")))
    );
    let conditions = vec![
        (Tie::SelfReference, exists(&from("KEY_COLUMN_USAGE", &own_children))),
        (Tie::PossibleCycle, format!("{} AND {}", exists(&cascading_parents), exists(&children))),
        (Tie::Referenced, exists(&children)),
        (Tie::DeleteCascade, exists(&format!("{children} AND DELETE_RULE = 'CASCADE'"))),
        (Tie::Trigger, exists(&triggers)),
        (Tie::DeleteTrigger, exists(&format!("{triggers} AND EVENT_MANIPULATION = 'DELETE'"))),
        (Tie::SecondUniqueIndex, format!("(SELECT count(*) {unique_indexes}) > 1")),
        (Tie::Unknown, is_unknown),
    ];
    // A rule cannot be altered, but a foreign key can be replaced by one with another rule.
    let rules = format!("SELECT CONCAT(count(*), ' ', COALESCE(sum(CRC32(DELETE_RULE)), 0)) {parents}");
    let version = format!("SELECT CONCAT(({rules}), ' ', (SELECT count(*) {triggers}))");
    TieQueries { version, conditions, from: String::new() }
}
