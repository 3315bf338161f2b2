//! Prepares the publication and the replica identities. Both must be older than the changes that depend on them.

use super::catalogue;
use super::server::{INSUFFICIENT_PRIVILEGE, Server, literal, qualified, quote};
use super::settings::Autocreate;
use super::wire::Connection;
use crate::changes::{Patterns, TableId};
use ottla_connector::{Done, Fault};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// The SQLSTATE of a write on a standby.
const READ_ONLY: &str = "25006";
/// The operations of a publication, behind their letters in `skipped.operations`.
const OPERATIONS: [(&str, &str); 4] = [("c", "insert"), ("u", "update"), ("d", "delete"), ("t", "truncate")];

/// An entry of `replica.identity.autoset.values`.
pub(super) struct IdentityRule {
    tables: Patterns,
    /// The value of `relreplident`.
    letter: &'static str,
    index: String,
    /// The words behind `REPLICA IDENTITY`.
    clause: String,
}

impl IdentityRule {
    pub(super) fn parse(entry: &str) -> Done<IdentityRule> {
        const SETTING: &str = "replica.identity.autoset.values";
        let wrong =
            || Fault::Stuck(format!("{SETTING} has {entry}, but expects table:FULL, DEFAULT, NOTHING or INDEX name"));
        let (tables, identity) = entry.rsplit_once(':').ok_or_else(wrong)?;
        let (word, index) = identity.trim().split_once(' ').unwrap_or((identity.trim(), ""));
        let (word, index) = (word.to_uppercase(), index.trim().to_owned());
        let (letter, clause) = match (word.as_str(), index.is_empty()) {
            ("DEFAULT", true) => ("d", word),
            ("FULL", true) => ("f", word),
            ("NOTHING", true) => ("n", word),
            ("INDEX", false) => ("i", format!("USING INDEX {}", quote(&index))),
            _ => return Err(wrong()),
        };
        Ok(IdentityRule { tables: Patterns::list(SETTING, tables)?, letter, index, clause })
    }
}

pub(super) async fn prepare(connection: &mut Connection, server: &Server, rules: &[IdentityRule]) -> Done {
    let tables = catalogue::captured(connection, server).await?;
    // A published table without a replica identity refuses updates, so the identities come first.
    for (table, oid) in &tables {
        if let Some(rule) = rules.iter().find(|rule| rule.tables.matches(&table.to_string())) {
            set_identity(connection, table, *oid, rule).await?;
        }
    }
    if let Some(statement) = statement(connection, server, &tables).await? {
        let remedy = format!("As a superuser or as the owner of the tables, run: {statement}");
        connection.execute(&statement, &[(INSUFFICIENT_PRIVILEGE, &remedy), (READ_ONLY, &remedy)]).await?;
        tracing::info!(statement, "the publication was prepared");
    }
    warn_of_unpublished(connection, server, &tables).await
}

async fn set_identity(connection: &mut Connection, table: &TableId, oid: u32, rule: &IdentityRule) -> Done {
    let query = format!(
        "SELECT relreplident, (SELECT relname FROM pg_index JOIN pg_class i ON i.oid = indexrelid \
           WHERE indrelid = {oid} AND indisreplident) FROM pg_class WHERE oid = {oid}"
    );
    if connection.row(&query).await? == [rule.letter, &rule.index] {
        return Ok(());
    }
    let statement = format!("ALTER TABLE {} REPLICA IDENTITY {}", qualified(table), rule.clause);
    let remedy = format!("As the owner of the table, run: {statement}");
    connection.execute(&statement, &[(INSUFFICIENT_PRIVILEGE, &remedy), (READ_ONLY, &remedy)]).await
}

/// Returns the statement that the publication needs, if any.
async fn statement(connection: &mut Connection, server: &Server, tables: &[(TableId, u32)]) -> Done<Option<String>> {
    let (name, mode) = (quote(&server.settings.publication), server.settings.autocreate);
    let query = format!(
        "SELECT puballtables, prrelid FROM pg_publication p LEFT JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = {}",
        literal(&server.settings.publication)
    );
    let members = connection.rows::<2>(&query).await?;
    // A publication cannot have unlogged tables.
    let unlogged = connection.rows("SELECT oid FROM pg_class WHERE relpersistence <> 'p'").await?;
    let wanted: Vec<_> = tables.iter().filter(|(_, oid)| !unlogged.contains(&[oid.to_string()])).collect();
    let list = wanted.iter().map(|(table, _)| format!("ONLY {}", qualified(table))).collect::<Vec<_>>().join(", ");
    let published: BTreeSet<u32> = members.iter().filter_map(|[_, oid]| oid.parse().ok()).collect_tree();
    let create = |tables: &str| Ok(Some(format!("CREATE PUBLICATION {name}{tables}{}", options(server))));
    match (mode, members.first().map(|[has_all, _]| has_all == "t")) {
        (Autocreate::AllTables, None) => create(" FOR ALL TABLES"),
        (Autocreate::NoTables, None) => create(""),
        (Autocreate::Filtered, None) if !wanted.is_empty() => create(&format!(" FOR TABLE {list}")),
        (Autocreate::Filtered, None) => {
            Err(Fault::Stuck(format!("the publication {name} would have no table. Correct table.include.list")))
        }
        (Autocreate::Disabled, None) => Err(Fault::Stuck(format!(
            "the publication {name} does not exist. Run CREATE PUBLICATION {name} FOR TABLE {list}, \
             or change publication.autocreate.mode"
        ))),
        (Autocreate::Filtered, Some(true)) => Err(Fault::Stuck(format!(
            "the publication {name} is FOR ALL TABLES and cannot be filtered. Set publication.autocreate.mode=all_tables"
        ))),
        (Autocreate::Filtered, Some(false)) => {
            let is_current = wanted.is_empty() || published == wanted.iter().map(|(_, oid)| *oid).collect_tree();
            Ok((!is_current).then(|| format!("ALTER PUBLICATION {name} SET TABLE {list}")))
        }
        (Autocreate::AllTables | Autocreate::NoTables | Autocreate::Disabled, Some(_)) => Ok(None),
    }
}

/// As in Debezium, a new publication omits the operations of `skipped.operations` only if that is set.
fn options(server: &Server) -> String {
    let mut options =
        Vec::from_iter(server.settings.publishes_via_root.then(|| "publish_via_partition_root = true".to_owned()));
    let skipped = server.common.given.get("skipped.operations").map_or("", String::as_str);
    let published = OPERATIONS.iter().filter(|(letter, _)| skipped.split(',').all(|given| given.trim() != *letter));
    let published: Vec<&str> = published.map(|(_, operation)| *operation).collect();
    if published.len() < OPERATIONS.len() {
        options.push(format!("publish = '{}'", published.join(",")));
    }
    if options.is_empty() { String::new() } else { format!(" WITH ({})", options.join(", ")) }
}

async fn warn_of_unpublished(connection: &mut Connection, server: &Server, tables: &[(TableId, u32)]) -> Done {
    let publication = &server.settings.publication;
    let query =
        format!("SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = {}", literal(publication));
    let published: BTreeSet<_> =
        connection.rows(&query).await?.into_iter().map(|[schema, name]| TableId::new(schema, name)).collect_tree();
    let tables: Vec<String> =
        tables.iter().filter(|(table, _)| !published.contains(table)).map(|(table, _)| table.to_string()).collect();
    if !tables.is_empty() {
        tracing::warn!(
            publication,
            ?tables,
            "captured tables get no changes under their own names; see ALTER PUBLICATION and publish.via.partition.root"
        );
    }
    Ok(())
}
