//! Finds tables and columns that the catalogue hides, because the user has no privilege for them.
//!
//! The binlog has their changes all the same, so their topics would lack rows without any error.

use crate::changes::{TableId, split};
use crate::connection::Dialect;
use crate::mysql::catalogue::quoted;
use crate::mysql::server::{Link, is_system_database};
use mysql_async::prelude::Queryable;
use ottla_connector::{Done, Fault};

/// The user may not read a database, a table or a column.
const DENIED: [u16; 3] = [1044, 1142, 1143];
/// Only a user who may read a whole database learns that it lacks a table.
const ABSENT: &str = "ottla has no such table";

/// Fails if a column of a table is hidden. With a filter for columns, the user may lack the others on purpose.
pub(super) async fn check_columns(link: &mut Link, table: &TableId) -> Done {
    let server = link.server.clone();
    let has_filter = ["include", "exclude"].iter().any(|kind| !list(link, &format!("column.{kind}.list")).is_empty());
    if !has_filter && server.common.select(table).is_none() && is_denied(link, table).await? {
        return Err(unreadable(link, table));
    }
    Ok(())
}

/// Fails if the settings name a table that is not `listed` and may exist, or a database that may have such tables.
pub(super) async fn check_tables(link: &mut Link, listed: &[TableId]) -> Done {
    let mut entries = list(link, "snapshot.include.collection.list");
    if entries.is_empty() {
        entries = list(link, "table.include.list");
    }
    let visible: Vec<String> = link.rows::<1>("SHOW DATABASES").await?.into_iter().flatten().collect();
    if entries.is_empty() {
        let databases = list(link, "database.include.list").into_iter().chain(visible.iter().cloned());
        entries = databases.map(|database| format!("{database}..*")).collect();
    }
    for (database, table) in entries.iter().filter_map(|entry| literal_parts(entry)) {
        let database = visible.iter().find(|name| name.eq_ignore_ascii_case(database)).map_or(database, String::as_str);
        let id = TableId::new(database, table.unwrap_or(ABSENT));
        let is_wanted = match table {
            Some(_) => link.server.captures(&id),
            None => !is_system_database(database) && link.server.common.captures_namespace(database),
        };
        let is_listed = listed.iter().any(|known| known.to_string().eq_ignore_ascii_case(&id.to_string()));
        if is_wanted && !is_listed && is_denied(link, &id).await? {
            return Err(if table.is_some() { unreadable(link, &id) } else { partly_readable(link, database) });
        }
    }
    Ok(())
}

fn unreadable(link: &Link, table: &TableId) -> Fault {
    let user = &link.server.endpoint.user;
    let grant = format!("GRANT SELECT ON {} TO {user}", quoted(table));
    Fault::Stuck(format!("database.user {user} may not read all of {table}. Run {grant}, or exclude the table"))
}

fn partly_readable(link: &Link, database: &str) -> Fault {
    let user = &link.server.endpoint.user;
    Fault::Stuck(format!(
        "database.user {user} may not read all tables of {database}, so the snapshot could miss some. \
         Run GRANT SELECT ON {}.* TO {user}, or name each table in table.include.list",
        Dialect::MySql.quote(database)
    ))
}

async fn is_denied(link: &mut Link, table: &TableId) -> Done<bool> {
    match link.connection.query_drop(format!("SELECT * FROM {} LIMIT 0", quoted(table))).await {
        Ok(()) => Ok(false),
        Err(mysql_async::Error::Server(error)) => Ok(DENIED.contains(&error.code)),
        Err(error) => Err(link.server.fault(&error)),
    }
}

fn list(link: &Link, setting: &str) -> Vec<String> {
    let entries = split(link.server.common.given.get(setting).map_or("", String::as_str));
    entries.iter().map(|entry| entry.trim().to_owned()).filter(|entry| !entry.is_empty()).collect()
}

/// Returns the database of an expression if it has exactly one, and also its table if it has exactly one.
fn literal_parts(expression: &str) -> Option<(&str, Option<&str>)> {
    let is_literal = |name: &&str| !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "_-".contains(it));
    let expression = expression.trim_start_matches('^').trim_end_matches('$');
    let (database, table) = ["\\.", "[.]", "."].iter().find_map(|dot| expression.split_once(dot))?;
    let is_repeated_dot = table.starts_with(['*', '+']);
    Some((Some(database).filter(|name| is_literal(name) && !is_repeated_dot)?, Some(table).filter(is_literal)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_of_an_expression_count() {
        assert_eq!(literal_parts(r"^shop\.order_lines$"), Some(("shop", Some("order_lines"))));
        assert_eq!(literal_parts("shop..*"), Some(("shop", None)));
        assert_eq!(literal_parts("shop.*"), None);
        assert_eq!(literal_parts(r"shop\d+\.orders"), None);
    }
}
