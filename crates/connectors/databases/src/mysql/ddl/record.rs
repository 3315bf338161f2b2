//! The records of `include.schema.changes`.

use super::{Effect, Statement};
use crate::changes::{TableId, semantic};
use crate::connection::Dialect;
use crate::mysql::catalogue::{Catalogue, condition, quoted};
use crate::mysql::place::Provenance;
use crate::mysql::server::Server;
use crate::mysql::types::{ColumnDefinition, Family};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Done, Record, Schema, Value, host};
use std::sync::Arc;

/// What one record says.
pub(crate) struct SchemaChange {
    database: String,
    /// None stands for the statement that creates the table as it is now.
    ddl: Option<String>,
    table: Option<(Effect, TableId)>,
    is_snapshot: bool,
}

pub(crate) struct SchemaChanges {
    server: Arc<Server>,
    key: Arc<Schema>,
    value: Arc<Schema>,
}

impl SchemaChanges {
    pub(crate) fn new(server: &Arc<Server>) -> SchemaChanges {
        let named = |name: &str, fields| semantic(Type::Struct(fields), &server.common.schema_name(name));
        let text = |name| Field::new(name, Schema::of(Type::String));
        let optional = |name, kind| Field::new(name, Schema::of(kind).optional());
        let array = |name, items: Schema| Field::new(name, Schema::of(Type::Array(items.into())));
        let texts = |name| optional(name, Type::Array(Schema::of(Type::String).into()));
        let number = |name| Field::new(name, Schema::of(Type::Int32));
        let mut column = vec![text("name"), number("jdbcType"), optional("nativeType", Type::Int32), text("typeName")];
        column.extend(["typeExpression", "charsetName"].map(|name| optional(name, Type::String)));
        column.extend([optional("length", Type::Int32), optional("scale", Type::Int32), number("position")]);
        column.extend(["optional", "autoIncremented", "generated"].map(|name| optional(name, Type::Boolean)));
        column.extend([
            optional("comment", Type::String),
            optional("defaultValueExpression", Type::String),
            texts("enumValues"),
        ]);
        let columns = array("columns", named("io.debezium.connector.schema.Column", column));
        let table = vec![
            optional("defaultCharsetName", Type::String),
            texts("primaryKeyColumnNames"),
            columns,
            optional("comment", Type::String),
        ];
        let table = Field::new("table", named("io.debezium.connector.schema.Table", table).optional());
        let change = named("io.debezium.connector.schema.Change", vec![text("type"), text("id"), table]);
        let mut value = vec![
            Field::new("source", server.common.source_schema.clone()),
            Field::new("ts_ms", Schema::of(Type::Int64)),
        ];
        value.extend(["databaseName", "schemaName", "ddl"].map(|name| optional(name, Type::String)));
        value.push(array("tableChanges", change));
        let package = format!("io.debezium.connector.{}", server.connector);
        SchemaChanges {
            server: server.clone(),
            key: named(&format!("{package}.SchemaChangeKey"), vec![text("databaseName")]).into(),
            value: named(&format!("{package}.SchemaChangeValue"), value).into(),
        }
    }

    /// Returns the changes that a statement of the binlog makes.
    pub(crate) fn of_statement(&self, statement: Statement, sql: &str) -> Vec<SchemaChange> {
        let change =
            |database, ddl: String, table| SchemaChange { database, ddl: Some(ddl), table, is_snapshot: false };
        let changes = match statement {
            Statement::Database(database) => vec![change(database, sql.to_owned(), None)],
            Statement::Tables(tables) => {
                let is_single = tables.len() == 1;
                let of_table = |(effect, id): (Effect, TableId)| {
                    let ddl = match &effect {
                        Effect::Drop => format!(
                            "{} {}",
                            if sql.contains("IF EXISTS") { "DROP TABLE IF EXISTS" } else { "DROP TABLE" },
                            quoted(&id)
                        ),
                        Effect::Rename(old) if !is_single => format!("RENAME TABLE {} TO {}", quoted(old), quoted(&id)),
                        Effect::Create | Effect::Alter | Effect::Rename(_) => sql.to_owned(),
                    };
                    change(id.namespace.clone(), ddl, Some((effect, id)))
                };
                tables.into_iter().map(of_table).collect()
            }
            Statement::Truncate(_) | Statement::Dml(_) | Statement::Ignored => Vec::new(),
        };
        changes.into_iter().filter(|change| self.is_wanted(change)).collect()
    }

    /// Returns the statements with which a new connector begins. They make all tables anew.
    pub(crate) async fn of_snapshot(&self, catalogue: &mut Catalogue) -> Done<Vec<SchemaChange>> {
        if !self.server.settings.has_schema_changes {
            return Ok(Vec::new());
        }
        let change =
            |database: &str, ddl, table| SchemaChange { database: database.to_owned(), ddl, table, is_snapshot: true };
        let of_table = |ddl, effect, id: &TableId| change(&id.namespace, ddl, Some((effect, id.clone())));
        let mut tables = catalogue.tables().await?;
        tables.retain(|id| self.is_wanted(&of_table(None, Effect::Create, id)));
        let link = catalogue.link().await?;
        let [charset, collation] = link.row("SELECT @@character_set_server, @@collation_server").await?;
        let mut changes =
            vec![change("", Some(format!("SET character_set_server={charset}, collation_server={collation}")), None)];
        changes.extend(
            tables.iter().map(|id| of_table(Some(format!("DROP TABLE IF EXISTS {}", quoted(id))), Effect::Drop, id)),
        );
        for tables in tables.chunk_by(|one, other| one.namespace == other.namespace) {
            let database = &tables[0].namespace;
            let query = "SELECT default_character_set_name, default_collation_name FROM information_schema.schemata";
            let [charset, collation] =
                link.row(&format!("{query} WHERE schema_name = {}", Dialect::MySql.literal(database))).await?;
            let name = Dialect::MySql.quote(database);
            let create = format!("CREATE DATABASE {name} CHARSET {charset} COLLATE {collation}");
            changes.extend(
                [format!("DROP DATABASE IF EXISTS {name}"), create, format!("USE {name}")]
                    .map(|ddl| change(database, Some(ddl), None)),
            );
            changes.extend(tables.iter().map(|id| of_table(None, Effect::Create, id)));
        }
        Ok(changes)
    }

    fn is_wanted(&self, change: &SchemaChange) -> bool {
        let settings = &self.server.settings;
        let is_captured = match &change.table {
            _ if !settings.has_only_captured_tables && !settings.has_only_captured_databases => true,
            Some((Effect::Rename(old), id)) if settings.has_only_captured_tables => {
                self.server.captures(old) || self.server.captures(id)
            }
            Some((_, id)) if settings.has_only_captured_tables => self.server.captures(id),
            _ => self.server.common.captures_namespace(&change.database),
        };
        settings.has_schema_changes && is_captured
    }

    /// Returns the record of a change. Its table is described as the catalogue has it now.
    pub(crate) async fn record(
        &self,
        change: SchemaChange,
        at: &Provenance,
        catalogue: &mut Catalogue,
    ) -> Done<Record> {
        let SchemaChange { database, mut ddl, table, is_snapshot } = change;
        let (mut changes, mut names) = (Vec::new(), None);
        if let Some((effect, id)) = table {
            let mut description = Value::Null;
            if effect != Effect::Drop {
                // The binlog has a statement before it is committed. Unlike the catalogue, this query waits for the table's lock.
                let create = catalogue.link().await?.create_statement(&quoted(&id)).await?;
                (ddl, description) = (ddl.or(create), self.describe(&id, catalogue).await?);
            }
            let kind = match effect {
                Effect::Create => "CREATE",
                Effect::Alter | Effect::Rename(_) => "ALTER",
                Effect::Drop => "DROP",
            };
            changes.push(Value::Struct(vec![
                text(kind),
                text(&format!("\"{}\".\"{}\"", id.namespace, id.name)),
                description,
            ]));
            names = Some(id.name);
        }
        let common = &self.server.common;
        let source =
            common.marked_source(at.origin(&database, names.as_deref()), if is_snapshot { "true" } else { "false" });
        let now = Value::Int64(host().clock.wall().0);
        let value =
            vec![source, now, text(&database), Value::Null, optional_text(ddl.as_deref()), Value::Array(changes)];
        let mut record = Record::new(common.prefix.as_str(), Data::new(self.value.clone(), Value::Struct(value)));
        (record.partition, record.headers) = (Some(0), common.headers.clone());
        Ok(record.with_key(Data::new(self.key.clone(), Value::Struct(vec![text(&database)]))))
    }

    async fn describe(&self, id: &TableId, catalogue: &mut Catalogue) -> Done<Value> {
        let Some(table) = catalogue.definition(id).await? else { return Ok(Value::Null) };
        let query =
            format!("SELECT table_collation, table_comment FROM information_schema.tables WHERE {}", condition(id));
        let [collation, comment] = catalogue.link().await?.row(&query).await?;
        let has_comments = self.server.options.has_comments;
        let shown =
            |comment: Option<&str>| optional_text(comment.filter(|comment| has_comments && !comment.is_empty()));
        let columns = table
            .columns
            .iter()
            .zip(1..)
            .map(|(each, position)| column(each, position, shown(each.comment.as_deref())));
        Ok(Value::Struct(vec![
            optional_text(collation.split('_').next()),
            Value::Array(table.key.iter().map(|index| text(&table.columns[*index].name)).collect()),
            Value::Array(columns.collect()),
            shown(Some(&comment)),
        ]))
    }
}

fn column(column: &ColumnDefinition, position: i32, comment: Value) -> Value {
    let members: Vec<_> =
        column.members.iter().map(|member| text(&format!("'{}'", member.replace('\'', "''")))).collect();
    Value::Struct(vec![
        text(&column.name),
        Value::Int32(jdbc_type(column)),
        Value::Null,
        text(&column.type_name()),
        text(&column.type_name()),
        optional_text(column.charset.as_deref()),
        column.reported_length().map_or(Value::Null, |length| Value::Int32(length.cast_signed())),
        column.scale.map_or(Value::Null, Value::Int32),
        Value::Int32(position),
        Value::Boolean(column.is_nullable),
        Value::Boolean(column.is_automatic),
        Value::Boolean(column.is_automatic),
        comment,
        optional_text(column.default.as_deref()),
        if members.is_empty() { Value::Null } else { Value::Array(members) },
    ])
}

/// Returns the number that the type has in `java.sql.Types`.
fn jdbc_type(column: &ColumnDefinition) -> i32 {
    match (column.family(), column.data_type.as_str()) {
        (Family::Integer(1), _) => -6,
        (Family::Integer(2), _) => 5,
        (Family::Integer(8), _) => -5,
        (Family::Integer(_) | Family::Year, _) => 4,
        (Family::Float, _) => 6,
        (Family::Double, _) => 8,
        (Family::Decimal, _) => 3,
        (Family::Bit, _) => -7,
        (Family::Date, _) => 91,
        (Family::Time, _) => 92,
        (Family::DateTime, _) => 93,
        (Family::Timestamp, _) => 2014,
        (Family::Enum | Family::Set, _) | (_, "char") => 1,
        (Family::Text, _) => 12,
        (_, "binary") => -2,
        (_, "varbinary") => -3,
        (Family::Binary, _) => 2004,
        _ => 1111,
    }
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

fn optional_text(optional: Option<&str>) -> Value {
    optional.map_or(Value::Null, text)
}
