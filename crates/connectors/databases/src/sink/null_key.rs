//! Lets a table that the sink has created hold a key with a null, such as that of a view's NULL group.
//!
//! Most optional keys are never null, and tools expect a primary key. So the table gets one, and a comment that permits
//! its replacement by a unique index. The sink never changes the key of a table without that comment.

use super::name::TableName;
use crate::connection::{Dialect, Failure, Session};

const COMMENT: &str = "'The table sink replaces the primary key by a unique index when a key has a null.'";

/// Returns the text behind `CREATE TABLE` that gives a table the comment.
pub(super) fn comment_clause(dialect: Dialect, table: &str) -> String {
    match dialect {
        Dialect::Postgres => format!("; COMMENT ON TABLE {table} IS {COMMENT}"),
        Dialect::MySql => format!(" COMMENT {COMMENT}"),
    }
}

/// Replaces the primary key of a table with the comment. `table` is its name in SQL.
pub(super) async fn allow_null_key(session: &mut Session, name: &TableName, table: &str) -> Result<(), Failure> {
    let dialect = session.dialect();
    let columns = session.texts::<2>(&key_query(dialect, name, table)).await?;
    let Some([_, constraint]) = columns.first() else { return Ok(()) };
    let names = Vec::from_iter(columns.iter().map(|[name, _]| dialect.quote(name)));
    let mut steps = match dialect {
        // A published table without a primary key refuses updates, unless it has another identity.
        Dialect::Postgres => vec![format!("DROP CONSTRAINT {constraint}, REPLICA IDENTITY FULL")],
        Dialect::MySql => vec!["DROP PRIMARY KEY".to_owned()],
    };
    steps.extend(names.iter().zip(&columns).map(|(name, [_, kind])| match dialect {
        Dialect::Postgres => format!("ALTER {name} DROP NOT NULL"),
        Dialect::MySql => format!("MODIFY {name} {kind} NULL"),
    }));
    session.execute(&format!("ALTER TABLE {table} {}, ADD UNIQUE ({})", steps.join(", "), names.join(", "))).await?;
    tracing::info!(table, "a key has a null, so a unique index replaces the primary key");
    Ok(())
}

/// Returns the query for each column of the primary key, with PostgreSQL's constraint or MySQL's type.
fn key_query(dialect: Dialect, name: &TableName, table: &str) -> String {
    if dialect == Dialect::Postgres {
        return format!(
            "SELECT attname, quote_ident(conname) FROM pg_constraint \
             JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey) WHERE conrelid = to_regclass({}) \
             AND contype = 'p' AND obj_description(conrelid, 'pg_class') = {COMMENT} ORDER BY attnum",
            dialect.literal(table)
        );
    }
    let [database, table] = name.mysql_literals();
    let is_table = format!("TABLE_SCHEMA = {database} AND TABLE_NAME = {table}");
    format!(
        "SELECT COLUMN_NAME, CONCAT_WS(' COLLATE ', COLUMN_TYPE, COLLATION_NAME) FROM information_schema.COLUMNS \
         WHERE {is_table} AND COLUMN_KEY = 'PRI' \
         AND (SELECT TABLE_COMMENT FROM information_schema.TABLES WHERE {is_table}) = {COMMENT} ORDER BY ORDINAL_POSITION"
    )
}
