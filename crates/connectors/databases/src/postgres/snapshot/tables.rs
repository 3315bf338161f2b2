//! Chooses the tables of a snapshot.

use crate::changes::{Patterns, TableId};
use crate::postgres::catalogue;
use crate::postgres::server::{Server, VERSION_13, literal};
use crate::postgres::wire::Connection;
use ottla_connector::Done;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// Lists the captured tables that `wanted` matches. A partition is left out if its rows go to the topic of its root.
pub(super) async fn list(connection: &mut Connection, server: &Server, wanted: &Patterns) -> Done<Vec<TableId>> {
    let mut tables = catalogue::captured(connection, server).await?;
    tables.retain(|(table, _)| wanted.matches(&table.to_string()));
    let oids: BTreeSet<u32> = tables.iter().map(|(_, oid)| *oid).collect_tree();
    let mut covered = BTreeSet::<u32>::new();
    for [partition, ancestor] in published_via_root(connection, server).await? {
        if oids.contains(&ancestor.parse()?) {
            covered.insert(partition.parse()?);
        }
    }
    Ok(tables.into_iter().filter(|(_, oid)| !covered.contains(oid)).map(|(table, _)| table).collect())
}

/// Warns of the relations that `table.include.list` names, although they have no log and so are never captured.
pub(super) async fn warn_of_others(connection: &mut Connection, server: &Server) -> Done {
    if server.common.given.get("table.include.list").is_none_or(String::is_empty) {
        return Ok(());
    }
    let query = "SELECT nspname, relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace \
        WHERE relkind IN ('f', 'm', 'v')";
    let others = connection.rows(query).await?.into_iter().map(|[schema, name]| TableId::new(schema, name));
    let others: Vec<String> = others.filter(|table| server.captures(table)).map(|table| table.to_string()).collect();
    if !others.is_empty() {
        tracing::warn!(
            ?others,
            "views and foreign tables are neither copied nor streamed; read them with a query source"
        );
    }
    Ok(())
}

/// Returns each partition whose changes have the name of an ancestor, once with each of its ancestors.
async fn published_via_root(connection: &mut Connection, server: &Server) -> Done<Vec<[String; 2]>> {
    if server.version < VERSION_13 {
        return Ok(Vec::new());
    }
    let publication = literal(&server.settings.publication);
    // A connector that streams nothing has no publication, so its setting decides.
    let query = format!(
        "SELECT c.oid, a.relid::oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, \
           pg_partition_ancestors(c.oid) a \
         WHERE relispartition AND relkind IN ('r', 'p') AND a.relid <> c.oid \
           AND coalesce((SELECT pubviaroot FROM pg_publication WHERE pubname = {publication}), {}) \
           AND (nspname, relname) NOT IN \
             (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = {publication})",
        server.settings.publishes_via_root
    );
    connection.rows(&query).await
}
