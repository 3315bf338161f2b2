//! Tables and character sets as the server's catalogue has them now.

mod charsets;
mod mapped;

use super::image::TableMap;
use super::server::{Link, Server, ServerKind, is_system_database};
use super::types::{Charset, ColumnDefinition, Family, Shape, TableDefinition};
use crate::changes::TableId;
use crate::connection::Dialect;
use charsets::Charsets;
use ottla_connector::Done;
use std::sync::Arc;

const EPOCH: &str = "1970-01-01 00:00:00";

/// Connects when it is needed.
pub(super) struct Catalogue {
    server: Arc<Server>,
    link: Option<Link>,
    charsets: Charsets,
}

impl Catalogue {
    pub(super) fn new(link: Link) -> Catalogue {
        Catalogue { server: link.server.clone(), link: Some(link), charsets: Charsets::default() }
    }

    pub(super) async fn link(&mut self) -> Done<&mut Link> {
        connected(&mut self.link, &self.server).await
    }

    /// Closes the connection, so that no proxy or server ends it while it is idle.
    pub(super) fn disconnect(&mut self) {
        self.link = None;
    }

    /// Lists the tables outside of the system's databases.
    pub(super) async fn tables(&mut self) -> Done<Vec<TableId>> {
        let query = "SELECT table_schema, table_name FROM information_schema.tables \
            WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')";
        let rows =
            self.link().await?.rows(query).await?.into_iter().filter(|[database, _]| !is_system_database(database));
        let mut tables: Vec<_> = rows.map(|[database, name]| TableId::new(database, name)).collect();
        tables.sort();
        Ok(tables)
    }

    /// Returns None if the table does not exist, or if the user has no privilege for it.
    pub(super) async fn definition(&mut self, id: &TableId) -> Done<Option<TableDefinition>> {
        let (kind, table) = (self.server.kind, condition(id));
        let link = self.link().await?;
        let query = format!(
            "SELECT column_name, column_type, is_nullable, column_default IS NULL, column_default, extra, \
             character_set_name, column_comment FROM information_schema.columns WHERE {table} ORDER BY ordinal_position"
        );
        let columns: Vec<_> = link.rows(&query).await?.into_iter().map(|row| column(kind, row)).collect();
        if columns.is_empty() {
            return Ok(None);
        }
        // The server lists the primary key first, and then the unique keys without a nullable column.
        let query = format!("SHOW INDEX FROM {} WHERE Non_unique = 0", quoted(id));
        let Some(parts) = link.rows_about_table::<5>(&query).await? else { return Ok(None) };
        let index = |[.., name]: &[String; 5]| {
            columns.iter().position(|column| column.name.eq_ignore_ascii_case(name) && !column.is_nullable)
        };
        let key = parts.chunk_by(|one, other| one[2] == other[2]).find_map(|parts| parts.iter().map(index).collect());
        Ok(Some(TableDefinition { id: id.clone(), key: key.unwrap_or_default(), columns }))
    }

    /// Returns a table as it was when the binlog described it. Returns None if that cannot be known.
    pub(super) async fn mapped_definition(&mut self, id: &TableId, map: &TableMap) -> Done<Option<TableDefinition>> {
        let present = self.definition(id).await?;
        if !map.is_full {
            return Ok(present.filter(|present| mapped::has_layout(present, map)));
        }
        let link = connected(&mut self.link, &self.server).await?;
        let mut columns = Vec::new();
        for column in &map.columns {
            let name = self.charsets.name(link, column.collation).await?;
            let charset = self.charsets.get(link, name.as_deref()).await?;
            columns.push(mapped::column(column, name, &charset));
        }
        Ok(Some(mapped::completed(
            TableDefinition { id: id.clone(), columns, key: map.key.clone() },
            map,
            present.as_ref(),
        )))
    }

    /// Returns the shape for rows of the binlog, whose text is in the character sets of the columns.
    pub(super) async fn binlog_shape(&mut self, definition: TableDefinition) -> Done<Shape> {
        let link = connected(&mut self.link, &self.server).await?;
        let mut charsets = Vec::new();
        for column in &definition.columns {
            charsets.push(self.charsets.get(link, column.charset.as_deref()).await?);
        }
        Ok(self.shape(definition, charsets))
    }

    /// Returns the shape for the results of queries, whose text is UTF-8.
    pub(super) fn query_shape(&self, definition: TableDefinition) -> Shape {
        let charsets = vec![Charset::Utf8; definition.columns.len()];
        self.shape(definition, charsets)
    }

    fn shape(&self, definition: TableDefinition, charsets: Vec<Charset>) -> Shape {
        let id = definition.id.clone();
        Shape::new(definition, charsets, self.server.options, |column| self.server.is_boolean(&id, column))
    }
}

async fn connected<'a>(link: &'a mut Option<Link>, server: &Arc<Server>) -> Done<&'a mut Link> {
    match link {
        Some(link) => Ok(link),
        None => Ok(link.insert(Box::pin(Link::open(server)).await?)),
    }
}

/// Returns `` `database`.`table` ``.
pub(super) fn quoted(id: &TableId) -> String {
    format!("{}.{}", Dialect::MySql.quote(&id.namespace), Dialect::MySql.quote(&id.name))
}

/// Returns the condition that selects a table in `information_schema`.
pub(super) fn condition(id: &TableId) -> String {
    let [database, name] = [&id.namespace, &id.name].map(|name| Dialect::MySql.literal(name));
    format!("table_schema = {database} AND table_name = {name}")
}

fn column(kind: ServerKind, row: [String; 8]) -> ColumnDefinition {
    let [name, column_type, nullable, lacks_default, default, extra, charset, comment] = row;
    let (typed, extra) = (ColumnDefinition::of_type(&column_type), extra.to_ascii_lowercase());
    let is_temporal = matches!(typed.family(), Family::DateTime | Family::Timestamp);
    let default = match default {
        _ if lacks_default == "1" => None,
        now if is_temporal && now.to_ascii_lowercase().starts_with("current_timestamp") => Some(EPOCH.to_owned()),
        bits if typed.family() == Family::Bit => ColumnDefinition::strings(&bits).pop(),
        // MariaDB quotes strings and marks no expression. MySQL does the opposite.
        text if kind == ServerKind::MariaDb && text.starts_with('\'') => ColumnDefinition::strings(&text).pop(),
        number if kind == ServerKind::MariaDb => number.parse::<f64>().is_ok().then_some(number),
        _ if extra.contains("default_generated") => None,
        hex if typed.family() == Family::Binary => unhex(&hex),
        text => Some(text),
    };
    ColumnDefinition {
        name,
        is_nullable: nullable == "YES",
        is_automatic: extra.contains("auto_increment") || (extra.contains("on update") && kind != ServerKind::MariaDb),
        charset: Some(charset).filter(|charset| !charset.is_empty()),
        default,
        comment: Some(comment).filter(|comment| !comment.is_empty()),
        ..typed
    }
}

/// Returns the text of a default such as `0x6162`. As in Debezium, other bytes make no default.
fn unhex(default: &str) -> Option<String> {
    String::from_utf8(crate::connection::unhex(default.trim_start_matches("0x"))?).ok()
}
