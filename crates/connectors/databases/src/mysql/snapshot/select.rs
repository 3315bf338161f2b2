//! The SELECT of a table, and the values of its rows.

use crate::changes::{Query, Row};
use crate::connection::Dialect;
use crate::connection::{hex, unhex};
use crate::mysql::catalogue::quoted;
use crate::mysql::server::{Link, Server};
use crate::mysql::types::{Cell, Civil, ColumnDefinition, Family, Shape};
use mysql_async::prelude::Queryable;
use mysql_async::{Params, Value};
use ottla_connector::{Done, Fault};
use std::sync::Arc;

/// Selects a value for each column. The numbers by which ENUM and SET columns of the key are sorted follow them.
pub(super) struct Select {
    pub(super) text: String,
    pub(super) parameters: Params,
    pub(super) shape: Arc<Shape>,
    /// For each column, whether it is read.
    pub(super) selected: Vec<bool>,
    server: Arc<Server>,
}

impl Select {
    pub(super) async fn new(link: &mut Link, shape: Arc<Shape>, query: &Query<'_>) -> Done<Select> {
        let (server, id) = (link.server.clone(), &shape.table.id);
        let key: Vec<_> = shape.table.key.iter().map(|index| &shape.definition.columns[*index]).collect();
        let offered = offered_columns(link, query, &key).await?;
        let is_wanted = |column: &ColumnDefinition| {
            offered.as_ref().is_none_or(|names| names.contains(&column.name.to_lowercase()))
                && (shape.definition.key.iter().any(|index| shape.definition.columns[*index].name == column.name)
                    || server.common.captures_column(id, &column.name))
        };
        let selected = shape.definition.columns.iter().map(is_wanted).collect();
        let columns =
            shape.definition.columns.iter().map(|column| if is_wanted(column) { name(column) } else { "NULL".into() });
        let numbers =
            key.iter().filter(|column| has_members(column)).map(|column| format!("CAST({} AS UNSIGNED)", name(column)));
        let from = query.select.map_or_else(|| quoted(id), |select| derived(select, query.keeps_order));
        let mut text = format!(
            "SELECT {} FROM {from} WHERE ({})",
            list(columns.chain(numbers)),
            query.condition.unwrap_or("TRUE")
        );
        let mut parameters = Vec::new();
        if let Some(last) = query.after.filter(|_| !key.is_empty()) {
            let unfit = || {
                Fault::Stuck(format!(
                    "the snapshot's offset does not fit the key of {id}. Delete the connector's offsets"
                ))
            };
            text += &format!(" AND ({})", behind(&key, last, &mut parameters).ok_or_else(unfit)?);
        }
        if !key.is_empty() && !query.keeps_order {
            text += &format!(" ORDER BY {}", list(key.iter().map(|column| name(column))));
        }
        Ok(Select { text, parameters: parameters.into(), shape, selected, server })
    }

    /// Returns the key of a row as texts that lose nothing.
    pub(super) fn key(&self, row: &mysql_async::Row) -> Vec<String> {
        let columns = &self.shape.definition.columns;
        let mut numbers = columns.len()..;
        let part = |index: &usize| {
            let column = &columns[*index];
            let at = if has_members(column) { numbers.next() } else { Some(*index) };
            match at.and_then(|at| row.as_ref(at)).unwrap_or(&Value::NULL) {
                Value::Bytes(bytes) if column.family() == Family::Binary => hex(bytes),
                Value::Bytes(bytes) if column.family() == Family::Bit => bits(bytes).to_string(),
                Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                Value::Float(number) => f64::from(*number).to_string(),
                Value::Double(number) => number.to_string(),
                Value::Time(is_negative, days, hours, minutes, seconds, micros) => {
                    let (sign, hours) = (if *is_negative { "-" } else { "" }, days * 24 + u32::from(*hours));
                    format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{micros:06}")
                }
                other => other.as_sql(true).trim_matches('\'').to_owned(),
            }
        };
        self.shape.table.key.iter().map(part).collect()
    }

    pub(super) fn values(&self, row: mysql_async::Row) -> Done<Row> {
        let (mut values, on_failure) =
            (Vec::with_capacity(self.shape.conversions.len()), self.server.common.on_bad_value);
        for (index, (conversion, value)) in self.shape.conversions.iter().zip(row.unwrap_raw()).enumerate() {
            values.push(match value.and_then(|value| cell(conversion.family, value)) {
                Some(cell) if conversion.family == Family::Timestamp && !self.shape.table.key.contains(&index) => {
                    shortened(self.shape.value(index, cell, on_failure)?)
                }
                Some(cell) => self.shape.value(index, cell, on_failure)?,
                None => ottla_connector::Value::Null,
            });
        }
        Ok(values)
    }
}

/// Returns a SELECT as a table. MariaDB keeps its order only if it has a limit.
fn derived(select: &str, keeps_order: bool) -> String {
    let has = |word: &str| select.split_whitespace().any(|given| given.eq_ignore_ascii_case(word));
    let limit = if keeps_order && has("order") && !has("limit") { "LIMIT 18446744073709551615" } else { "" };
    format!("({select}\n{limit}) AS chosen")
}

/// Returns the columns of the SELECT that stands in for the table, if there is one.
async fn offered_columns(link: &mut Link, query: &Query<'_>, key: &[&ColumnDefinition]) -> Done<Option<Vec<String>>> {
    let Some(select) = query.select else { return Ok(None) };
    let setting = format!("snapshot.select.statement.overrides.{}", query.table.id);
    let statement = link.connection.prep(select).await;
    let statement = statement.map_err(|error| link.server.fault(&error).map(|text| format!("{setting}: {text}")))?;
    let names: Vec<_> = statement.columns().iter().map(|column| column.name_str().to_lowercase()).collect();
    match key.iter().find(|column| !names.contains(&column.name.to_lowercase())) {
        Some(column) => Err(Fault::Stuck(format!("{setting} must select {}, which is part of the key", column.name))),
        None => Ok(Some(names)),
    }
}

/// Returns the condition for the keys behind `last`. MySQL uses an index for this form, but not for a row comparison.
fn behind(key: &[&ColumnDefinition], last: &[String], parameters: &mut Vec<Value>) -> Option<String> {
    let mut cases = Vec::new();
    for length in 1..=key.len() {
        let mut terms = Vec::new();
        for (at, column) in key[..length].iter().enumerate() {
            let (placeholder, parameter) = parameter(column, last.get(at)?)?;
            terms.push(format!("{} {} {placeholder}", name(column), if at + 1 == length { ">" } else { "=" }));
            parameters.push(parameter);
        }
        cases.push(terms.join(" AND "));
    }
    (last.len() == key.len()).then(|| cases.join(" OR "))
}

/// Returns a part of a key in a type that the server compares in the order of the column.
fn parameter(column: &ColumnDefinition, text: &str) -> Option<(String, Value)> {
    let value = match column.family() {
        Family::Integer(_) | Family::Year | Family::Bit | Family::Enum | Family::Set => {
            text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::UInt)).ok()?
        }
        Family::Float | Family::Double => Value::Double(text.parse().ok()?),
        Family::Binary => return Some(("UNHEX(?)".into(), unhex(text).map(|_| text.into())?)),
        Family::Decimal => {
            return Some((format!("CAST(? AS DECIMAL(65, {}))", column.scale.unwrap_or(0)), text.into()));
        }
        Family::Time => return Some(("CAST(? AS TIME(6))".into(), text.into())),
        _ => text.into(),
    };
    Some(("?".into(), value))
}

fn cell(family: Family, value: Value) -> Option<Cell<'static>> {
    let clock = |hours: u32, minutes: u8, seconds: u8, micros: u32| {
        ((i64::from(hours) * 60 + i64::from(minutes)) * 60 + i64::from(seconds)) * 1_000_000 + i64::from(micros)
    };
    Some(match value {
        Value::NULL => return None,
        Value::Int(number) => Cell::Integer(number.into()),
        Value::UInt(number) => Cell::Integer(number.into()),
        Value::Float(number) => Cell::Real(number.into()),
        Value::Double(number) => Cell::Real(number),
        Value::Date(year, month, day, hour, minute, second, micros) => {
            Cell::Civil(Civil { year, month, day, micros: clock(hour.into(), minute, second, micros) })
        }
        Value::Time(is_negative, days, hours, minutes, seconds, micros) => {
            let micros = clock(days.saturating_mul(24).saturating_add(hours.into()).min(999), minutes, seconds, micros);
            Cell::Micros(if is_negative { -micros } else { micros })
        }
        Value::Bytes(bytes) => match family {
            Family::Bit => Cell::Integer(bits(&bytes).into()),
            Family::Binary | Family::Point | Family::Geometry | Family::Vector => Cell::Bytes(bytes.into()),
            _ => Cell::Text(
                String::from_utf8(bytes)
                    .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into())
                    .into(),
            ),
        },
    })
}

/// Debezium's snapshots omit the last zeros of a TIMESTAMP's fraction. A key keeps them, so that it equals its changes.
fn shortened(timestamp: ottla_connector::Value) -> ottla_connector::Value {
    match timestamp.as_str().filter(|text| text.contains('.')) {
        Some(text) => {
            ottla_connector::Value::String(format!("{}Z", text.trim_end_matches(['Z', '0']).trim_end_matches('.')))
        }
        None => timestamp,
    }
}

fn bits(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |bits, byte| bits << 8 | u64::from(*byte))
}

fn has_members(column: &ColumnDefinition) -> bool {
    matches!(column.family(), Family::Enum | Family::Set)
}

fn name(column: &ColumnDefinition) -> String {
    Dialect::MySql.quote(&column.name)
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}
