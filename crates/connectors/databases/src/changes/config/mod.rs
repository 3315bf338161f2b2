//! The checked settings that all databases have in common.

pub(super) mod choices;
pub(super) mod columns;
pub(super) mod first_version;
pub(super) mod modes;
pub(super) mod patterns;
pub(super) mod rows;
#[cfg(test)]
mod tests;

use super::database::{Flavor, Origin};
use super::table::{Table, TableId};
use crate::connection::hex;
use columns::Rules;
use modes::{Modes, TimeMode, semantic};
use ottla_connector::data::names::Naming;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Done, Fault, Properties, Schema, Settings, Value};
use patterns::{Filter, Patterns};
use rows::{ON_BAD_VALUE, OnFailure, Rows};
use std::sync::Arc;

const SNAPSHOT_MARKS: &str = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental";

/// The common settings.
pub(crate) struct Common {
    pub(crate) prefix: String,
    pub(crate) modes: Modes,
    pub(crate) source_schema: Arc<Schema>,
    pub(crate) has_transaction_metadata: bool,
    /// What happens to an event that cannot be read.
    pub(crate) on_failure: OnFailure,
    /// What happens to a value that cannot be converted. Unless the task fails, the value is null.
    pub(crate) on_bad_value: OnFailure,
    /// An array with several dimensions is ordinary data, so it becomes null only if the operator has chosen that.
    pub(crate) on_deep_array: OnFailure,
    /// The whole config.
    pub(crate) given: Properties,
    /// The headers `__debezium.context.*`, if records have them.
    pub(crate) headers: Vec<(String, Data)>,
    pub(super) rows: Rows,
    pub(super) rules: Rules,
    flavor: Flavor,
    naming: Naming,
    namespaces: Filter,
    tables: Filter,
    columns: Filter,
    /// The expressions of `message.key.columns`, one for each column.
    keys: Vec<Patterns>,
}

impl Common {
    /// Checks the settings. `run` is random, and tells this run of the connector from others.
    pub(crate) fn new(flavor: Flavor, given: Properties, run: [u8; 16]) -> Done<Common> {
        let rows = Rows::read(&given).map_err(Fault::stuck)?;
        check(&rows, &given)?;
        let unknown = "topic.naming.strategy must be one of Debezium's classes without Regex; use the transform \
            ByLogicalTableRouter or RegexRouter for other topics";
        let adaptive = if flavor.has_schemas { TimeMode::Adaptive } else { TimeMode::AdaptiveTimeMicroseconds };
        let common = Common {
            prefix: rows.prefix.clone(),
            modes: Modes { decimal: rows.decimal, time: rows.time.unwrap_or(adaptive), binary: rows.binary },
            source_schema: source_schema(flavor, &rows).into(),
            has_transaction_metadata: rows.has_transactions,
            on_failure: rows.on_failure,
            on_bad_value: rows.on_bad_value,
            on_deep_array: if given.contains_key(ON_BAD_VALUE) { rows.on_bad_value } else { OnFailure::Fail },
            headers: if rows.has_headers { headers(&rows.prefix, flavor.connector, run) } else { Vec::new() },
            rules: Rules::read(&given)?,
            naming: Naming::of_class(&rows.naming).ok_or_else(|| Fault::stuck(unknown))?,
            namespaces: Filter::read(&given, if flavor.has_schemas { "schema" } else { "database" })?,
            tables: Filter::read(&given, "table")?,
            columns: Filter::read(&given, "column")?,
            keys: key_patterns(rows.key_columns.as_deref().unwrap_or_default())?,
            flavor,
            rows,
            given,
        };
        common.check_foreign_list()?;
        Ok(common)
    }

    /// Checks the lists of the other kind of database: `database.*` for PostgreSQL, `schema.*` for MySQL.
    fn check_foreign_list(&self) -> Done {
        let [own, foreign] = if self.flavor.has_schemas { ["schema", "database"] } else { ["database", "schema"] };
        let filter = Filter::read(&self.given, foreign)?;
        let database = self.given.get("database.dbname").filter(|_| self.flavor.has_schemas);
        if filter.is_empty() || database.is_some_and(|database| filter.accepts(database.trim())) {
            return Ok(());
        }
        let list = if filter.is_include_list() { "include.list" } else { "exclude.list" };
        let text =
            format!("{foreign}.{list} selects no tables of this kind of database; use {own}.{list} in its place");
        if filter.is_include_list() && (self.namespaces.is_include_list() || self.tables.is_include_list()) {
            tracing::warn!("{text}, or remove it");
            return Ok(());
        }
        Err(Fault::Stuck(text))
    }

    /// Fails if an expression has needed too many steps. The records since then may be wrong, and must not be sent.
    pub(super) fn check_matches(&self) -> Done {
        [&self.namespaces, &self.tables, &self.columns].into_iter().try_for_each(Filter::check)?;
        self.keys.iter().try_for_each(Patterns::check)?;
        self.rules.check()
    }

    /// Returns whether a table's changes are wanted. It runs regular expressions, so remember its result.
    pub(crate) fn captures(&self, table: &TableId) -> bool {
        (self.captures_namespace(&table.namespace) && self.tables.accepts(&table.to_string()))
            || self.has_signals(table)
    }

    pub(crate) fn captures_namespace(&self, namespace: &str) -> bool {
        self.namespaces.accepts(namespace)
    }

    /// Returns whether a record needs a column outside of the primary key.
    pub(crate) fn captures_column(&self, table: &TableId, column: &str) -> bool {
        self.shows_column(table, column) || self.keys.iter().any(|key| key.matches(&format!("{table}.{column}")))
    }

    pub(super) fn shows_column(&self, table: &TableId, column: &str) -> bool {
        self.columns.accepts(&format!("{table}.{column}")) || self.has_signals(table)
    }

    pub(super) fn has_signals(&self, table: &TableId) -> bool {
        let name = table.to_string();
        self.rows.signal_tables.iter().any(|given| given.replace(['"', '`'], "").eq_ignore_ascii_case(&name))
    }

    /// Returns the indexes of the columns in the key of a table's records.
    pub(crate) fn key(&self, table: &Table) -> Vec<usize> {
        let mut key = Vec::new();
        for patterns in &self.keys {
            for (at, column) in table.columns.iter().enumerate() {
                if patterns.matches(&format!("{}.{}", table.id, column.name)) && !key.contains(&at) {
                    key.push(at);
                }
            }
        }
        [&key, &table.key, &table.message_key].into_iter().find(|key| !key.is_empty()).cloned().unwrap_or_default()
    }

    /// Returns whether `message.key.columns` names a column of a table.
    pub(crate) fn has_chosen_key(&self, table: &Table) -> bool {
        let names = || table.columns.iter().map(|column| format!("{}.{}", table.id, column.name));
        self.keys.iter().any(|patterns| names().any(|name| patterns.matches(&name)))
    }

    /// Returns the SELECT that stands in for a table in snapshots.
    pub(crate) fn select(&self, table: &TableId) -> Option<&str> {
        let name = table.to_string();
        let given = self.rows.overridden.iter().find(|given| given.replace(['"', '`'], "") == name)?;
        Some(self.given.get(&select_setting(given))?.trim().trim_end_matches(';'))
    }

    /// Returns the struct `source` of a streamed event.
    pub(crate) fn source(&self, origin: Origin) -> Value {
        self.marked_source(origin, "false")
    }

    pub(crate) fn marked_source(&self, origin: Origin, snapshot: &str) -> Value {
        let Origin { micros, database, sequence, fields } = origin;
        let text = |text: &str| Value::String(text.to_owned());
        let mut values = Vec::with_capacity(self.source_schema.fields().len());
        values.extend([text(self.flavor.version), text(self.flavor.connector), text(&self.prefix)]);
        values.extend([Value::Int64(micros.div_euclid(1000)), text(snapshot), Value::String(database)]);
        values.push(sequence.map_or(Value::Null, Value::String));
        values.extend([Value::Int64(micros), Value::Int64(micros.saturating_mul(1000))]);
        values.extend(fields);
        Value::Struct(values)
    }

    pub(crate) fn schema_name(&self, name: &str) -> String {
        self.rows.schema_names.schema(name)
    }

    /// Returns the topic that has `suffix` behind the prefix.
    pub(crate) fn topic(&self, suffix: &str) -> Arc<str> {
        [self.prefix.as_str(), suffix].join(&self.rows.delimiter).into()
    }

    pub(super) fn table_topic(&self, table: &TableId) -> String {
        self.naming.topic(&[self.prefix.as_str(), &table.namespace, &table.name].join(&self.rows.delimiter))
    }
}

fn select_setting(table: &str) -> String {
    format!("snapshot.select.statement.overrides.{table}")
}

/// Checks the rules that concern more than the type of one setting.
fn check(rows: &Rows, given: &Properties) -> Done {
    for (name, part) in [("topic.prefix", &rows.prefix), ("topic.delimiter", &rows.delimiter)] {
        if Naming::Underscores.topic(part) != *part {
            return Err(Fault::Stuck(format!("{name} may only have letters, digits, dots, hyphens and underscores")));
        }
    }
    Patterns::list("snapshot.include.collection.list", rows.snapshot_tables.as_deref().unwrap_or_default())?;
    if let Some(table) = rows.overridden.iter().find(|table| !given.contains_key(&select_setting(table))) {
        let setting = select_setting(table);
        return Err(Fault::Stuck(format!(
            "snapshot.select.statement.overrides names {table}, but {setting} is not set"
        )));
    }
    let unlisted = given.keys().filter_map(|name| name.strip_prefix("snapshot.select.statement.overrides."));
    for table in unlisted.filter(|table| rows.overridden.iter().all(|listed| listed != table)) {
        tracing::warn!(
            table,
            "the table's SELECT is not used, because snapshot.select.statement.overrides lacks the table"
        );
    }
    if rows.notification_channels.iter().any(|channel| channel == "sink") && rows.notification_topic.is_none() {
        return Err(Fault::stuck("notification.sink.topic.name must be set for the channel sink"));
    }
    if rows.signal_channels.iter().any(|channel| channel == "kafka") && rows.signal_servers.is_none() {
        return Err(Fault::stuck("signal.kafka.bootstrap.servers must be set for the channel kafka"));
    }
    Ok(())
}

fn key_patterns(setting: &str) -> Done<Vec<Patterns>> {
    let mut keys = Vec::new();
    for entry in setting.split(';').filter(|entry| !entry.trim().is_empty()) {
        let wrong = || Fault::Stuck(format!("message.key.columns has {entry}, but expects table:column,column"));
        let (table, columns) = entry.split_once(':').ok_or_else(wrong)?;
        for column in columns.split(',') {
            keys.push(Patterns::list("message.key.columns", &format!("{}.{}", table.trim(), column.trim()))?);
        }
    }
    Ok(keys)
}

fn source_schema(flavor: Flavor, rows: &Rows) -> Schema {
    let (text, number) = (Schema::of(Type::String), Schema::of(Type::Int64));
    let mut snapshot = semantic(Type::String, "io.debezium.data.Enum").optional();
    snapshot.parameters.push(("allowed".to_owned(), SNAPSHOT_MARKS.to_owned()));
    snapshot.default = Value::String("false".to_owned());
    let mut fields = Vec::from(["version", "connector", "name"].map(|name| Field::new(name, text.clone())));
    fields.extend([Field::new("ts_ms", number.clone()), Field::new("snapshot", snapshot)]);
    fields.extend([Field::new("db", text.clone()), Field::new("sequence", text.optional())]);
    fields.extend(["ts_us", "ts_ns"].map(|name| Field::new(name, number.clone().optional())));
    fields.extend((flavor.source_fields)());
    let name = format!("io.debezium.connector.{}.Source", flavor.connector);
    semantic(Type::Struct(fields), &rows.schema_names.schema(&name))
}

fn headers(prefix: &str, connector: &str, run: [u8; 16]) -> Vec<(String, Data)> {
    let run = uuid(run);
    let values = [("connectorLogicalName", prefix), ("taskId", "0"), ("connectorName", connector), ("runId", &run)];
    values.map(|(name, value)| (format!("__debezium.context.{name}"), value.into())).into()
}

/// Writes random bytes as a UUID of version 4.
pub(super) fn uuid(mut bytes: [u8; 16]) -> String {
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-")
}
