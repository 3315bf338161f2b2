//! Rows as structs, with the schemas of Confluent's connector.

use super::columns::{Column, Kind};
use super::settings::QuerySettings;
use crate::connection::TextRow;
use crate::connection::calendar::{self, DAY, INFINITY, MICROSECOND, MILLISECOND, NANOSECOND, SECOND, time_zone};
use jiff::civil::Time;
use jiff::tz::TimeZone;
use ottla_connector::data::{Decimal, Field, Logical, Type};
use ottla_connector::{Data, Done, Fault, Schema, Value};
use std::sync::Arc;

/// The most digits that an `int64` always holds.
const DIGITS_MAX: u32 = 18;

/// The settings that change values.
#[derive(Clone)]
pub(super) struct Style {
    pub(super) zone: TimeZone,
    /// The value of `numeric.mapping`.
    numeric: String,
    timestamps: Timestamps,
}

/// The form of timestamps, with their unit in nanoseconds.
#[derive(Clone, Copy)]
enum Timestamps {
    Logical,
    Number(i128),
    Digits(i128),
    Iso(i128),
}

impl Style {
    pub(super) fn new(settings: &QuerySettings) -> Done<Style> {
        let numeric =
            settings.numeric.as_deref().unwrap_or(if settings.maps_precision { "precision_only" } else { "none" });
        let granularity = settings.granularity.to_lowercase();
        let unit = if granularity.starts_with("micros") { MICROSECOND } else { NANOSECOND };
        let timestamps = match granularity.split_once('_').map(|(_, form)| form) {
            Some("long") => Timestamps::Number(unit),
            Some("string") => Timestamps::Digits(unit),
            Some("iso_datetime_string") => Timestamps::Iso(unit),
            _ => Timestamps::Logical,
        };
        Ok(Style { zone: time_zone("db.timezone", &settings.zone)?, numeric: numeric.to_lowercase(), timestamps })
    }

    /// Returns the time zone in which a column's values are written.
    pub(super) fn zone_of(&self, kind: Kind) -> TimeZone {
        if kind == Kind::Instant { TimeZone::UTC } else { self.zone.clone() }
    }

    /// Applies `numeric.mapping`.
    fn mapped(&self, kind: Kind) -> Kind {
        let Kind::Numeric { precision, scale } = kind else { return kind };
        let is_short = (1..=DIGITS_MAX).contains(&precision);
        match self.numeric.as_str() {
            "precision_only" | "best_fit" | "best_fit_eager_double" if is_short && scale == 0 => {
                Kind::Integer(match precision {
                    ..=2 => 8,
                    3..=4 => 16,
                    5..=9 => 32,
                    _ => 64,
                })
            }
            "best_fit" if is_short && scale > 0 => Kind::Float64,
            "best_fit_eager_double" if scale > 0 || precision == 0 => Kind::Float64,
            _ => Kind::Decimal { precision, scale },
        }
    }

    fn schema(&self, kind: Kind) -> Option<Schema> {
        Some(match (kind, self.timestamps) {
            (Kind::Boolean, _) => Schema::of(Type::Boolean),
            (Kind::Integer(8) | Kind::BitBytes(8) | Kind::BitDigits, _) => Schema::of(Type::Int8),
            (Kind::Integer(16), _) => Schema::of(Type::Int16),
            (Kind::Integer(32), _) => Schema::of(Type::Int32),
            (Kind::Integer(_) | Kind::BitBytes(_), _) => Schema::of(Type::Int64),
            (Kind::Float32, _) => Schema::of(Type::Float32),
            (Kind::Float64 | Kind::Money, _) => Schema::of(Type::Float64),
            (Kind::Numeric { precision, scale } | Kind::Decimal { precision, scale }, _) => {
                let mut schema = Schema::from(Logical::Decimal(scale));
                schema.parameters.push(("connect.decimal.precision".to_owned(), precision.to_string()));
                schema
            }
            (Kind::Text | Kind::Enum, _) => Schema::of(Type::String),
            (Kind::Bytes | Kind::HexBytes, _) => Schema::of(Type::Bytes),
            (Kind::Date | Kind::Year, _) => Logical::Date.into(),
            (Kind::Time | Kind::ZonedTime, _) => Logical::Time.into(),
            (Kind::Timestamp | Kind::Instant, Timestamps::Logical) => Logical::Timestamp.into(),
            (Kind::Timestamp | Kind::Instant, Timestamps::Number(_)) => Schema::of(Type::Int64),
            (Kind::Timestamp | Kind::Instant, Timestamps::Digits(_) | Timestamps::Iso(_)) => Schema::of(Type::String),
            (Kind::Unsupported, _) => return None,
        })
    }

    /// Returns None if the type cannot hold the value.
    pub(super) fn value(&self, kind: Kind, bytes: &[u8]) -> Option<Value> {
        let text = || str::from_utf8(bytes).ok();
        Some(match kind {
            Kind::Boolean => Value::Boolean(matches!(bytes, b"t" | b"1")),
            Kind::Integer(8) => Value::Int8(text()?.parse().ok()?),
            Kind::Integer(16) => Value::Int16(text()?.parse().ok()?),
            Kind::Integer(32) => Value::Int32(text()?.parse().ok()?),
            Kind::Integer(_) => Value::Int64(text()?.parse().ok()?),
            Kind::Float32 => Value::Float32(text()?.parse().ok()?),
            Kind::Float64 => Value::Float64(text()?.parse().ok()?),
            Kind::Money => Value::Float64(money(text()?)?),
            Kind::Numeric { scale, .. } | Kind::Decimal { scale, .. } => {
                let decimal: Decimal = text()?.parse().ok()?;
                if decimal.scale() == scale { decimal } else { decimal.with_scale(scale).unwrap_or(decimal) }.into()
            }
            Kind::Text | Kind::Enum => Value::String(String::from_utf8_lossy(bytes).into_owned()),
            Kind::Bytes => Value::Bytes(bytes.to_vec()),
            Kind::HexBytes => Value::Bytes(crate::connection::unhex(bytes.strip_prefix(b"\\x")?)?),
            Kind::BitDigits => Value::Int8(u8::from_str_radix(text()?, 2).ok()?.cast_signed()),
            Kind::BitBytes(8) => Value::Int8(bytes.last()?.cast_signed()),
            Kind::BitBytes(_) => Value::Int64(bytes.iter().fold(0, |number, byte| (number << 8) | i64::from(*byte))),
            Kind::Date | Kind::Timestamp | Kind::Instant if is_zero_date(bytes) => Value::Null,
            Kind::Date => date(text()?)?,
            Kind::Year => date(&format!("{}-01-01", text()?))?,
            Kind::Time | Kind::ZonedTime => self.time(kind, text()?)?,
            Kind::Timestamp | Kind::Instant => self.timestamp(kind, text()?)?,
            Kind::Unsupported => return None,
        })
    }

    fn time(&self, kind: Kind, text: &str) -> Option<Value> {
        let (clock, zone) = match text.find(['+', '-']).filter(|_| kind == Kind::ZonedTime) {
            Some(at) => (&text[..at], time_zone("", &text[at..]).ok()?),
            None => (text, self.zone.clone()),
        };
        let clock = if clock == "24:00:00" { Time::midnight() } else { clock.parse().ok()? };
        let instant = calendar::instant(&zone, jiff::civil::date(1970, 1, 1).to_datetime(clock));
        Some(Value::Time((instant.rem_euclid(DAY) / MILLISECOND) as i32))
    }

    fn timestamp(&self, kind: Kind, text: &str) -> Option<Value> {
        if text.ends_with("infinity") {
            let number = INFINITY[usize::from(text.starts_with('-'))];
            return Some(match self.timestamps {
                Timestamps::Logical => Value::Timestamp(number),
                Timestamps::Number(_) => Value::Int64(number),
                Timestamps::Digits(_) | Timestamps::Iso(_) => Value::String(text.to_owned()),
            });
        }
        let instant = calendar::instant(&self.zone_of(kind), calendar::parse(text)?);
        Some(match self.timestamps {
            Timestamps::Logical => Value::Timestamp(instant.div_euclid(MILLISECOND).try_into().ok()?),
            Timestamps::Number(unit) => Value::Int64(instant.div_euclid(unit).try_into().ok()?),
            Timestamps::Digits(unit) => Value::String(instant.div_euclid(unit).to_string()),
            Timestamps::Iso(unit) => {
                let digits = (SECOND / unit).ilog10() as usize;
                Value::String(format!("{:.digits$}", calendar::local(&self.zone, instant)?))
            }
        })
    }
}

/// MySQL may store dates whose month or day is zero.
fn is_zero_date(bytes: &[u8]) -> bool {
    [4..7, 7..10].into_iter().any(|part| bytes.get(part) == Some(b"-00"))
}

fn date(text: &str) -> Option<Value> {
    Some(Value::Date(match text {
        "infinity" => i32::MAX,
        "-infinity" => i32::MIN,
        _ => calendar::instant(&TimeZone::UTC, calendar::parse(text)?).div_euclid(DAY).try_into().ok()?,
    }))
}

/// Reads an amount in any locale. A separator before three digits groups thousands.
fn money(text: &str) -> Option<f64> {
    let digits = |part: &str| part.replace(|it: char| !it.is_ascii_digit(), "");
    let parts = text.rsplit_once(['.', ',']).filter(|(_, fraction)| digits(fraction).len() != 3);
    let (whole, fraction) = parts.unwrap_or((text, ""));
    let sign = if text.contains(['-', '(']) { "-" } else { "" };
    format!("{sign}{}.{}", digits(whole), digits(fraction)).parse().ok()
}

/// Turns the rows of one query into structs.
pub(super) struct Structs {
    /// The columns as they were described.
    pub(super) described: Vec<Column>,
    /// The written columns with their positions in a row.
    fields: Vec<(usize, Column)>,
    name: Option<Arc<str>>,
    style: Style,
    schema: Arc<Schema>,
}

impl Structs {
    pub(super) fn new(style: &Style, name: Option<&str>, described: Vec<Column>) -> Done<Structs> {
        let mut fields = Vec::<(usize, Column)>::new();
        for (at, column) in described.iter().enumerate() {
            if column.kind == Kind::Unsupported {
                tracing::warn!(
                    table = name,
                    column = column.name,
                    "a column is left out because of its type; cast it to text in a view or in query"
                );
            } else if fields.iter().any(|(_, known)| known.name == column.name) {
                return Err(Fault::Stuck(format!("query has two columns {}. Rename one with AS", column.name)));
            } else {
                fields.push((at, Column { kind: style.mapped(column.kind), ..column.clone() }));
            }
        }
        let mut structs = Structs {
            described,
            fields,
            name: name.map(Arc::from),
            style: style.clone(),
            schema: Schema::of(Type::Boolean).into(),
        };
        structs.renew_schema();
        Ok(structs)
    }

    fn renew_schema(&mut self) {
        let field = |(_, column): &(usize, Column)| {
            Some(Field::new(
                column.name.as_str(),
                Schema { is_optional: column.is_optional, ..self.style.schema(column.kind)? },
            ))
        };
        self.schema = Schema {
            name: self.name.clone(),
            ..Schema::of(Type::Struct(self.fields.iter().filter_map(field).collect()))
        }
        .into();
    }

    /// The schema widens for a value that does not fit it: null from an outer join, or more digits in a plain NUMERIC.
    pub(super) fn of(&mut self, row: &TextRow) -> Done<Data> {
        let (mut values, mut is_wider) = (Vec::with_capacity(self.fields.len()), false);
        for (at, column) in &mut self.fields {
            let value = row.get(*at).map_or(Some(Value::Null), |bytes| self.style.value(column.kind, bytes));
            let value = value.ok_or_else(|| {
                Fault::Stuck(format!("a value of the column {} does not fit Connect's type. Cast the column to text in a view or in query", column.name))
            })?;
            match (&value, &mut column.kind) {
                (Value::Null, _) if !column.is_optional => (column.is_optional, is_wider) = (true, true),
                (Value::Decimal(decimal), Kind::Decimal { scale, .. }) if decimal.scale() > *scale => {
                    (*scale, is_wider) = (decimal.scale(), true)
                }
                _ => {}
            }
            values.push(value);
        }
        if is_wider {
            self.renew_schema();
        }
        Ok(Data::new(self.schema.clone(), Value::Struct(values)))
    }
}
