//! The offset of a table, the query for the rows behind it, and its way through a result.

use super::columns::{Column, Kind};
use super::tables::OffsetNames;
use super::values::Style;
use crate::connection::calendar::{self, MICROSECOND, MILLISECOND, SECOND};
use crate::connection::{Dialect, TextRow};
use ottla_connector::{Done, Fault};
use serde::{Deserialize, Serialize};

/// Confluent's offset. Its connector ignores the two further fields, and so repeats the rows of a partial timestamp.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Cursor {
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp_nanos: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) incrementing: Option<i64>,
    /// In ms since 1970. Without an incrementing column, all rows of this timestamp are read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) timestamp: Option<i64>,
    /// The next timestamp in µs since 1970, whose rows are read up to a primary key.
    #[serde(skip_serializing_if = "Option::is_none")]
    partial_timestamp: Option<i64>,
    /// That key as a JSON array of texts, because Java's offsets must be flat.
    #[serde(skip_serializing_if = "Option::is_none")]
    partial_key: Option<String>,
}

impl Cursor {
    /// Returns the timestamp in nanoseconds. As in Java, `timestamp_nanos` is the whole fraction of the second.
    fn instant(&self) -> i128 {
        let instant = i128::from(self.timestamp.unwrap_or(0)) * MILLISECOND;
        self.timestamp_nanos.map_or(instant, |fraction| instant - instant.rem_euclid(SECOND) + i128::from(fraction))
    }

    fn at(instant: Option<i128>, incrementing: Option<i64>) -> Cursor {
        let timestamp = instant.map(|instant| instant.div_euclid(MILLISECOND) as i64);
        let timestamp_nanos = instant.map(|instant| instant.rem_euclid(SECOND) as i64);
        Cursor { timestamp, timestamp_nanos, incrementing, ..Cursor::default() }
    }

    fn partial_instant(&self) -> Option<i128> {
        self.partial_timestamp.map(|micros| i128::from(micros) * MICROSECOND)
    }
}

/// The end of a pass. All rows up to it are committed, or will never be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bound {
    /// Rows up to and including this number.
    Number(i64),
    /// Rows before this instant.
    Instant(i128),
}

/// The columns by which rows are ordered, each with its position in a row.
pub(super) struct Order<'a> {
    dialect: Dialect,
    style: &'a Style,
    number: Option<(usize, Column)>,
    timestamps: Vec<(usize, Column)>,
    /// Orders the rows of one timestamp if there is no number. It is empty if no primary key can do that.
    key: Vec<(usize, Column)>,
}

/// The place of a row in the order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    instant: Option<i128>,
    number: Option<i64>,
}

/// Finds a column by a name that may be qualified, quoted, or in another case.
fn find(columns: &[Column], name: &str) -> Option<(usize, Column)> {
    let bare = name.rsplit('.').next().unwrap_or(name).trim_matches(['"', '`']);
    let at = columns.iter().position(|column| column.name == name);
    let at = at.or_else(|| columns.iter().position(|column| column.name.eq_ignore_ascii_case(bare)))?;
    Some((at, columns[at].clone()))
}

impl<'a> Order<'a> {
    pub(super) fn new(
        dialect: Dialect,
        style: &'a Style,
        columns: &[Column],
        names: &OffsetNames,
        key: &[String],
    ) -> Done<Order<'a>> {
        let is_integer =
            |kind| matches!(kind, Kind::Integer(_) | Kind::Numeric { scale: 0, .. } | Kind::Decimal { scale: 0, .. });
        let number = names.number.as_deref().map(|name| {
            let name =
                columns.iter().find(|column| name.is_empty() && column.is_serial).map_or(name, |column| &column.name);
            let found = find(columns, name).filter(|(_, column)| is_integer(column.kind));
            found.ok_or_else(|| Fault::Stuck(format!("incrementing.column.name={name} must name a column of integers")))
        });
        let timestamps = names.timestamps.iter().map(|name| {
            let found =
                find(columns, name).filter(|(_, column)| matches!(column.kind, Kind::Timestamp | Kind::Instant));
            found.ok_or_else(|| Fault::Stuck(format!("timestamp.column.name={name} must name a column of timestamps")))
        });
        // The text of such a value compares with its column in the order in which the column is sorted.
        let is_comparable = |(_, column): &(usize, Column)| {
            dialect == Dialect::Postgres || matches!(column.kind, Kind::Integer(_) | Kind::Text | Kind::Date)
        };
        let key = key.iter().map(|name| find(columns, name).filter(is_comparable)).collect::<Option<_>>();
        Ok(Order {
            dialect,
            style,
            number: number.transpose()?,
            timestamps: timestamps.collect::<Done<_>>()?,
            key: key.unwrap_or_default(),
        })
    }

    /// Fails if rows can have no offset, because they would never be read.
    pub(super) fn check_not_null(&self) -> Done {
        let timestamp =
            self.timestamps.first().filter(|_| self.timestamps.iter().all(|(_, column)| column.is_optional));
        match self.number.as_ref().filter(|(_, column)| column.is_optional).or(timestamp) {
            Some((_, Column { name, .. })) => Err(Fault::Stuck(format!(
                "the column {name} may be null. Make it NOT NULL, or set validate.non.null=false"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the incrementing column in SQL.
    pub(super) fn number(&self) -> Option<String> {
        self.number.as_ref().map(|(_, column)| self.dialect.quote(&column.name))
    }

    /// Returns the type in which timestamps are compared.
    pub(super) fn timestamp_kind(&self) -> Option<Kind> {
        self.timestamps.first().map(|(_, column)| column.kind)
    }

    fn names(&self, columns: &[(usize, Column)]) -> String {
        columns.iter().map(|(_, column)| self.dialect.quote(&column.name)).collect::<Vec<_>>().join(", ")
    }

    /// Returns WHERE and ORDER BY for the rows between a cursor and a bound.
    pub(super) fn clauses(&self, cursor: &Cursor, first_number: i64, bound: Bound) -> Done<String> {
        let last = cursor.incrementing.unwrap_or(first_number);
        let (number, names) = (self.number().unwrap_or_default(), self.names(&self.timestamps));
        let end = match bound {
            Bound::Number(end) => {
                return Ok(format!("WHERE {number} > {last} AND {number} <= {end} ORDER BY {number}"));
            }
            Bound::Instant(end) => self.literal(end)?,
        };
        let time = if self.timestamps.len() > 1 { format!("COALESCE({names})") } else { names };
        let ties = if self.number.is_some() { number } else { self.names(&self.key) };
        let (start, behind) = match cursor.partial_instant() {
            _ if self.number.is_some() => (self.literal(cursor.instant())?, Some(last.to_string())),
            Some(partial) if let Some(key) = self.key_literals(cursor) => (self.literal(partial)?, Some(key)),
            _ => (self.literal(cursor.instant())?, None),
        };
        let from = match behind {
            Some(behind) => format!("{time} >= {start} AND ({time} > {start} OR ({ties}) > ({behind}))"),
            None => format!("{time} > {start}"),
        };
        Ok(format!("WHERE {from} AND {time} < {end} ORDER BY {time}{}{ties}", if ties.is_empty() { "" } else { ", " }))
    }

    fn literal(&self, instant: i128) -> Done<String> {
        let wall = calendar::local(&self.style.zone_of(self.timestamp_kind().unwrap_or(Kind::Instant)), instant);
        let wall = wall.ok_or_else(|| {
            Fault::stuck("the timestamp of the offset or of timestamp.initial is no time before the year 10000")
        })?;
        Ok(format!("'{}'", calendar::datetime_text(wall)))
    }

    /// Returns None if the stored key does not fit the table. The rows of its timestamp then come again.
    fn key_literals(&self, cursor: &Cursor) -> Option<String> {
        let texts: Vec<String> = serde_json::from_str(cursor.partial_key.as_ref()?).ok()?;
        let literal = |((_, column), text): (&(usize, Column), &String)| match column.kind {
            Kind::Integer(_) => Some(text.parse::<i128>().ok()?.to_string()),
            _ => Some(self.dialect.literal(text)),
        };
        let literals: Vec<String> = self.key.iter().zip(&texts).map(literal).collect::<Option<_>>()?;
        (!texts.is_empty() && texts.len() == self.key.len()).then(|| literals.join(", "))
    }

    pub(super) fn mark(&self, row: &TextRow) -> Done<Mark> {
        let text = |at: usize| str::from_utf8(row.get(at)?).ok();
        let unreadable =
            |column: &Column| Fault::Stuck(format!("a value of the column {} cannot be an offset", column.name));
        let number =
            self.number.as_ref().and_then(|(at, column)| Some(text(*at)?.parse().map_err(|_| unreadable(column))));
        // COALESCE has compared all columns in the type of the first.
        let instant = self.timestamps.iter().find_map(|(at, column)| {
            let (wall, zone) = (calendar::parse(text(*at)?), self.style.zone_of(self.timestamp_kind()?));
            Some(wall.map(|wall| calendar::instant(&zone, wall)).ok_or_else(|| unreadable(column)))
        });
        Ok(Mark { instant: instant.transpose()?, number: number.transpose()? })
    }
}

/// Follows the rows of a result, and knows the cursor behind those that it has passed.
pub(super) struct Progress<'a> {
    order: &'a Order<'a>,
    /// Lies behind all rows whose mark differs from the last.
    complete: Cursor,
    last: Option<(Mark, TextRow)>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(order: &'a Order<'a>, from: Cursor) -> Progress<'a> {
        Progress { order, complete: from, last: None }
    }

    /// Returns whether a cursor can lie exactly before a row with this mark.
    pub(super) fn can_stop_before(&self, next: Mark) -> bool {
        !self.has_ties() || !self.order.key.is_empty() || self.last.as_ref().is_none_or(|(last, _)| *last != next)
    }

    /// Returns whether rows can share a mark.
    fn has_ties(&self) -> bool {
        self.order.number.is_none() && !self.order.timestamps.is_empty()
    }

    pub(super) fn pass(&mut self, mark: Mark, row: TextRow) {
        if let Some((last, _)) = self.last.replace((mark, row))
            && last != mark
        {
            self.complete = Cursor::at(last.instant, last.number);
        }
    }

    /// Returns the cursor behind the passed rows if no further row has the last mark.
    pub(super) fn behind_mark(&self) -> Cursor {
        self.last.as_ref().map_or_else(|| self.complete.clone(), |(last, _)| Cursor::at(last.instant, last.number))
    }

    /// Returns the cursor behind the passed rows if further rows may have the last mark. Without a key it lies before them all.
    pub(super) fn behind_row(&self) -> Cursor {
        let Some((last, row)) = self.last.as_ref().filter(|_| self.has_ties()) else { return self.behind_mark() };
        if self.order.key.is_empty() {
            return self.complete.clone();
        }
        let key = self.order.key.iter().map(|(at, _)| String::from_utf8_lossy(row.get(*at).unwrap_or_default()));
        let partial_timestamp = last.instant.map(|instant| instant.div_euclid(MICROSECOND) as i64);
        Cursor {
            partial_timestamp,
            partial_key: Some(serde_json::Value::from_iter(key).to_string()),
            ..self.complete.clone()
        }
    }

    /// Returns the cursor before a row with this mark.
    pub(super) fn before(&self, next: Mark) -> Cursor {
        if self.last.as_ref().is_some_and(|(last, _)| *last == next) { self.behind_row() } else { self.behind_mark() }
    }

    /// Returns the cursor at the end of a result that a LIMIT may have cut off.
    pub(super) fn behind_limit(&self) -> Cursor {
        if self.order.key.is_empty() { self.behind_mark() } else { self.behind_row() }
    }
}
