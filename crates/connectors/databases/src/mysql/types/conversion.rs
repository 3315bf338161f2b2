//! Debezium's schema and values for one column.

use super::cell::parse_time;
use super::{Cell, Charset, Civil, ColumnDefinition, Family};
use crate::changes::{DecimalMode, Modes, semantic};
use crate::mysql::image::{Damaged, json_text};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Schema, Value};
use std::net::{Ipv4Addr, Ipv6Addr};

const MISMATCH: Damaged = Damaged("a value does not have the type of its column");

/// The settings that choose schemas and values.
#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) modes: Modes,
    /// Whether a BIGINT UNSIGNED is a decimal number.
    pub(crate) is_bigint_precise: bool,
    /// Whether the years 0 to 99 mean 1970 to 2069.
    pub(crate) adjusts_years: bool,
    /// Whether the comments of columns are published.
    pub(crate) has_comments: bool,
}

pub(crate) struct Conversion {
    pub(crate) definition: ColumnDefinition,
    pub(crate) family: Family,
    charset: Charset,
    options: Options,
    is_boolean: bool,
    /// Null if the column has no default.
    default: Value,
}

impl Conversion {
    /// With `is_boolean`, a TINYINT is true or false.
    pub(super) fn new(
        definition: ColumnDefinition,
        charset: Charset,
        options: Options,
        is_boolean: bool,
    ) -> Conversion {
        let family = definition.family();
        let mut conversion = Conversion { definition, family, charset, options, is_boolean, default: Value::Null };
        let default = conversion.default_cell().and_then(|cell| conversion.value(cell).ok());
        conversion.default = default.unwrap_or_default();
        conversion
    }

    /// Returns None for an unknown type.
    pub(super) fn schema(&self) -> Option<Schema> {
        let (column, modes) = (&self.definition, self.options.modes);
        let schema = match self.family {
            Family::Integer(length) => self.integer_schema(length),
            Family::Year => semantic(Type::Int32, "io.debezium.time.Year"),
            Family::Float if column.scale.is_none() => Schema::of(Type::Float32),
            Family::Float | Family::Double => Schema::of(Type::Float64),
            Family::Decimal => modes.decimal.schema(column.length, column.scale.or(Some(0))),
            Family::Bit if self.bits() == 1 => Schema::of(Type::Boolean),
            Family::Bit => {
                with_parameter(semantic(Type::Bytes, "io.debezium.data.Bits"), "length", self.bits().to_string())
            }
            Family::Date => modes.time.date_schema(),
            Family::Time => modes.time.time_schema(column.digits()),
            Family::DateTime => modes.time.timestamp_schema(column.digits()),
            Family::Timestamp => semantic(Type::String, "io.debezium.time.ZonedTimestamp"),
            Family::Enum => self.with_members("io.debezium.data.Enum"),
            Family::Set => self.with_members("io.debezium.data.EnumSet"),
            Family::Text | Family::Inet => Schema::of(Type::String),
            Family::Binary => modes.binary.schema(),
            Family::Json => semantic(Type::String, "io.debezium.data.Json"),
            Family::Point => point_schema(),
            Family::Geometry => geometry_schema(),
            Family::Vector => semantic(Type::Array(Schema::of(Type::Float32).into()), "io.debezium.data.FloatVector"),
            Family::Uuid => semantic(Type::String, "io.debezium.data.Uuid"),
            Family::Unknown => return None,
        };
        let comment = column.comment.as_deref().filter(|_| self.options.has_comments);
        let doc = comment.map(Into::into).or_else(|| schema.doc.clone());
        Some(Schema { doc, is_optional: column.is_nullable, default: self.default.clone(), ..schema })
    }

    fn integer_schema(&self, length: u8) -> Schema {
        match (length, self.definition.is_unsigned) {
            _ if self.is_boolean => Schema::of(Type::Boolean),
            (1, false) => Schema::of(Type::Int8),
            (1, true) | (2, false) => Schema::of(Type::Int16),
            (2 | 3, _) | (4, false) => Schema::of(Type::Int32),
            (8, true) if self.options.is_bigint_precise => DecimalMode::Precise.schema(Some(20), Some(0)),
            _ => Schema::of(Type::Int64),
        }
    }

    fn with_members(&self, name: &str) -> Schema {
        let members = self.definition.members.iter().map(|member| member.replace('\\', "\\\\").replace(',', "\\,"));
        with_parameter(semantic(Type::String, name), "allowed", members.collect::<Vec<_>>().join(","))
    }

    fn bits(&self) -> usize {
        self.definition.length.map_or(1, |bits| bits.min(64) as usize)
    }

    pub(crate) fn value(&self, cell: Cell<'_>) -> Result<Value, Damaged> {
        let (column, modes) = (&self.definition, self.options.modes);
        Ok(match (self.family, cell) {
            (Family::Integer(length), Cell::Integer(number)) => self.integer(length, number),
            (Family::Year, Cell::Integer(year)) => Value::Int32(self.adjusted(year as u16).into()),
            (Family::Float, Cell::Real(number)) if column.scale.is_none() => Value::Float32(number as f32),
            (Family::Float | Family::Double, Cell::Real(number)) => Value::Float64(number),
            (Family::Decimal, Cell::Text(text)) => {
                modes.decimal.value(&text, column.scale.or(Some(0))).ok_or(MISMATCH)?
            }
            (Family::Bit, Cell::Integer(bits)) if self.bits() == 1 => Value::Boolean(bits != 0),
            (Family::Bit, Cell::Integer(bits)) => Value::Bytes(bits.to_le_bytes()[..self.bits().div_ceil(8)].to_vec()),
            (Family::Time, Cell::Micros(micros)) => modes.time.time(micros, column.digits()),
            (Family::Date | Family::DateTime | Family::Timestamp, Cell::Civil(civil)) => {
                self.instant(Civil { year: self.adjusted(civil.year), ..civil }.since_epoch())?
            }
            (Family::Timestamp, Cell::Micros(micros)) => self.instant(Some(micros).filter(|micros| *micros != 0))?,
            (Family::Enum, Cell::Integer(number)) => {
                Value::String(column.members.get((number as usize).wrapping_sub(1)).cloned().unwrap_or_default())
            }
            (Family::Set, Cell::Integer(bits)) => {
                let members = column.members.iter().take(64).enumerate().filter(|(bit, _)| bits >> bit & 1 == 1);
                Value::String(members.map(|(_, member)| member.as_str()).collect::<Vec<_>>().join(","))
            }
            (Family::Binary, Cell::Text(text)) => self.bytes(text.into_owned().into_bytes())?,
            (
                Family::Text | Family::Enum | Family::Set | Family::Json | Family::Uuid | Family::Inet,
                Cell::Text(text),
            ) => Value::String(text.into_owned()),
            (Family::Text, Cell::Bytes(bytes)) => Value::String(self.charset.decode(&bytes)),
            (Family::Json, Cell::Bytes(bytes)) => Value::String(json_text(&bytes)?),
            (Family::Unknown, _) => Value::Null,
            (_, Cell::Bytes(bytes)) => self.bytes(bytes.into_owned())?,
            _ => return Err(MISMATCH),
        })
    }

    /// As in Debezium, a BIGINT UNSIGNED above 2⁶³ is negative unless it is precise.
    fn integer(&self, length: u8, number: i128) -> Value {
        match (length, self.definition.is_unsigned) {
            _ if self.is_boolean => Value::Boolean(number != 0),
            (1, false) => Value::Int8(number as i8),
            (1, true) | (2, false) => Value::Int16(number as i16),
            (2 | 3, _) | (4, false) => Value::Int32(number as i32),
            (8, true) if self.options.is_bigint_precise => ottla_connector::data::Decimal::new(number, 0).into(),
            _ => Value::Int64(number as i64),
        }
    }

    fn adjusted(&self, year: u16) -> u16 {
        match year {
            0..70 if self.options.adjusts_years => year + 2000,
            70..100 if self.options.adjusts_years => year + 1900,
            _ => year,
        }
    }

    /// A zero date is null. If the column is not nullable, it is the column's default or the start of 1970.
    fn instant(&self, micros: Option<i64>) -> Result<Value, Damaged> {
        let (time, digits) = (self.options.modes.time, self.definition.digits());
        let micros = match micros {
            Some(micros) => micros,
            None if self.definition.is_nullable => return Ok(Value::Null),
            None if self.default != Value::Null => return Ok(self.default.clone()),
            None if self.family == Family::Timestamp => return Ok(Value::String("1970-01-01T00:00:00Z".into())),
            None => 0,
        };
        Ok(match self.family {
            Family::Date => time.date(micros.div_euclid(super::cell::DAY_MICROS) as i32),
            Family::DateTime => time.timestamp(micros, digits),
            _ => {
                let instant = jiff::Timestamp::from_microsecond(micros).map_err(|_| MISMATCH)?;
                Value::String(format!("{instant:.*}", digits.into()))
            }
        })
    }

    /// The binlog omits the zeros at the end of a type with a fixed length.
    fn bytes(&self, mut bytes: Vec<u8>) -> Result<Value, Damaged> {
        let padded = |bytes: &[u8]| std::array::from_fn::<u8, 16, _>(|at| bytes.get(at).copied().unwrap_or(0));
        Ok(match (self.family, self.definition.data_type.as_str()) {
            (Family::Binary, name) => {
                if name == "binary" {
                    bytes.resize(
                        bytes.len().max(self.definition.length.map_or(1, |length| length.min(255) as usize)),
                        0,
                    );
                }
                self.options.modes.binary.value(bytes)
            }
            (Family::Point | Family::Geometry, _) => geometry(self.family, &bytes).ok_or(MISMATCH)?,
            (Family::Vector, _) => {
                Value::Array(bytes.as_chunks().0.iter().map(|item| Value::Float32(f32::from_le_bytes(*item))).collect())
            }
            (Family::Uuid, _) => Value::String(crate::mysql::gtid::uuid_text(u128::from_be_bytes(padded(&bytes)))),
            (Family::Inet, "inet4") => {
                Value::String(Ipv4Addr::from((u128::from_be_bytes(padded(&bytes)) >> 96) as u32).to_string())
            }
            (Family::Inet, _) => Value::String(Ipv6Addr::from(padded(&bytes)).to_string()),
            _ => return Err(MISMATCH),
        })
    }

    /// Returns the value of a large column that `binlog_row_image=NOBLOB` has omitted.
    pub(crate) fn placeholder(&self, text: &str) -> Option<Value> {
        let name = &self.definition.data_type;
        let is_large = name.ends_with("text") || name.ends_with("blob");
        match self.family {
            Family::Json | Family::Point | Family::Geometry | Family::Vector => Some(Value::Null),
            _ if is_large => self.value(Cell::Text(text.into())).ok(),
            _ => None,
        }
    }

    fn default_cell(&self) -> Option<Cell<'_>> {
        let text = self.definition.default.as_deref()?;
        Some(match self.family {
            Family::Integer(_) | Family::Year => Cell::Integer(text.parse().ok()?),
            Family::Float | Family::Double => Cell::Real(text.parse().ok()?),
            Family::Bit => Cell::Integer(i128::from_str_radix(text, 2).ok()?),
            Family::Time => Cell::Micros(parse_time(text)?),
            Family::Date | Family::DateTime => Cell::Civil(Civil::parse(text)?),
            Family::Timestamp => Cell::Micros(Civil::parse(text)?.since_epoch().unwrap_or(0)),
            _ => Cell::Text(text.into()),
        })
    }
}

fn with_parameter(schema: Schema, name: &str, value: String) -> Schema {
    Schema { parameters: vec![(name.to_owned(), value)], ..schema }
}

fn srid_field() -> Field {
    Field::new("srid", Schema::of(Type::Int32).optional())
}

fn geometry_schema() -> Schema {
    let extensions = Schema::of(Type::Map(Schema::of(Type::String).into(), Schema::of(Type::String).into())).optional();
    let fields = vec![Field::new("wkb", Schema::of(Type::Bytes)), srid_field(), Field::new("extensions", extensions)];
    Schema {
        doc: Some("Geometry".into()),
        version: Some(2),
        ..semantic(Type::Struct(fields), "io.debezium.data.geometry.Geometry")
    }
}

fn point_schema() -> Schema {
    let [x, y] = ["x", "y"].map(|name| Field::new(name, Schema::of(Type::Float64)));
    let fields = vec![x, y, Field::new("wkb", Schema::of(Type::Bytes).optional()), srid_field()];
    Schema { doc: Some("Geometry (POINT)".into()), ..semantic(Type::Struct(fields), "io.debezium.data.geometry.Point") }
}

/// A spatial value is its SRID and its WKB. The WKB of a point ends with the two coordinates.
fn geometry(family: Family, bytes: &[u8]) -> Option<Value> {
    let (srid, wkb) = bytes.split_first_chunk()?;
    let srid = Some(i32::from_le_bytes(*srid)).filter(|srid| *srid != 0).map_or(Value::Null, Value::Int32);
    let mut fields = Vec::with_capacity(4);
    if family == Family::Point {
        fields.extend(wkb.get(5..21)?.as_chunks().0.iter().map(|number| Value::Float64(f64::from_le_bytes(*number))));
    }
    fields.extend([Value::Bytes(wkb.to_vec()), srid]);
    fields.extend((family == Family::Geometry).then_some(Value::Null));
    Some(Value::Struct(fields))
}
