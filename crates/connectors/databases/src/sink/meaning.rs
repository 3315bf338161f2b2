//! What the logical types of Connect and Debezium mean, and the columns that are created for them.

use super::schemaless::is_inferred;
use crate::connection::Dialect;
use crate::connection::calendar::{MICROSECOND, MILLISECOND, NANOSECOND};
use ottla_connector::Schema;
use ottla_connector::data::{Logical, Type};

/// A longer `length` of Debezium's Bits means that the column has none.
pub(super) const BITS_MAX: u32 = 1 << 24;
/// The size of all columns of a key in InnoDB.
const KEY_BYTES_MAX: usize = 3072;
const KEY_COLUMN_BYTES_MAX: usize = 1024;

/// What a value stands for. The numbers are units of time in nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Meaning {
    Plain,
    Date,
    Time(i128),
    /// A date and a time without a time zone, counted as if they were in UTC.
    Wall(i128),
    Instant(i128),
    /// Confluent's connector takes Connect's Date and Time as instants, so its time zones shift them.
    DateOfInstant,
    TimeOfInstant,
    Duration(i128),
    /// Texts in ISO 8601.
    IsoDate,
    IsoTime,
    IsoWall,
    IsoInstant,
    IsoZonedTime,
    IsoDuration,
    Bits,
    /// An int64 from the binlog, in which a BIGINT UNSIGNED above 2⁶³ is negative.
    Unsigned,
    VariableDecimal,
    Geometry,
    Point,
    Circle,
    Line,
    Json,
    Uuid,
    Xml,
}

impl Meaning {
    /// `is_debezium` is true for Debezium's envelope and for its class, where Connect's times have no time zone.
    pub(super) fn of(schema: &Schema, is_debezium: bool) -> Meaning {
        match (schema.logical(), is_debezium) {
            (Some(Logical::Date), true) => Meaning::Date,
            (Some(Logical::Time), true) => Meaning::Time(MILLISECOND),
            (Some(Logical::Timestamp), true) => Meaning::Wall(MILLISECOND),
            (Some(Logical::Date), false) => Meaning::DateOfInstant,
            (Some(Logical::Time), false) => Meaning::TimeOfInstant,
            (Some(Logical::Timestamp), false) => Meaning::Instant(MILLISECOND),
            (Some(Logical::Decimal(_)) | None, _) => Meaning::named(schema.name.as_deref().unwrap_or_default()),
        }
    }

    fn named(name: &str) -> Meaning {
        match name.strip_prefix("io.debezium.").unwrap_or_default() {
            "time.Date" => Meaning::Date,
            "time.Time" => Meaning::Time(MILLISECOND),
            "time.MicroTime" => Meaning::Time(MICROSECOND),
            "time.NanoTime" => Meaning::Time(NANOSECOND),
            "time.Timestamp" => Meaning::Wall(MILLISECOND),
            "time.MicroTimestamp" => Meaning::Wall(MICROSECOND),
            "time.NanoTimestamp" => Meaning::Wall(NANOSECOND),
            "time.MicroDuration" => Meaning::Duration(MICROSECOND),
            "time.NanoDuration" => Meaning::Duration(NANOSECOND),
            "time.IsoDate" => Meaning::IsoDate,
            "time.IsoTime" => Meaning::IsoTime,
            "time.IsoTimestamp" => Meaning::IsoWall,
            "time.ZonedTimestamp" => Meaning::IsoInstant,
            "time.ZonedTime" => Meaning::IsoZonedTime,
            "time.Interval" => Meaning::IsoDuration,
            "data.Bits" => Meaning::Bits,
            "data.VariableScaleDecimal" => Meaning::VariableDecimal,
            "data.geometry.Geometry" | "data.geometry.Geography" => Meaning::Geometry,
            "data.geometry.Point" => Meaning::Point,
            "data.geometry.Circle" => Meaning::Circle,
            "data.geometry.Line" => Meaning::Line,
            "data.Json" => Meaning::Json,
            "data.Uuid" => Meaning::Uuid,
            "data.Xml" => Meaning::Xml,
            _ => Meaning::Plain,
        }
    }

    /// Returns the types of a new column in PostgreSQL and in MySQL, unless the schema decides them.
    fn column_types(self) -> Option<[&'static str; 2]> {
        Some(match self {
            Meaning::Date | Meaning::DateOfInstant | Meaning::IsoDate => ["DATE", "DATE"],
            Meaning::Time(MILLISECOND) | Meaning::TimeOfInstant => ["TIME", "TIME(3)"],
            Meaning::Time(_) | Meaning::IsoTime => ["TIME", "TIME(6)"],
            Meaning::Wall(MILLISECOND) | Meaning::Instant(MILLISECOND) => ["TIMESTAMP", "DATETIME(3)"],
            Meaning::Wall(_) | Meaning::Instant(_) | Meaning::IsoWall => ["TIMESTAMP", "DATETIME(6)"],
            // MySQL's TIMESTAMP ends in 2038, and its TIME at 838 hours.
            Meaning::IsoInstant => ["TIMESTAMPTZ", "DATETIME(6)"],
            Meaning::Duration(_) => ["INTERVAL", "BIGINT"],
            Meaning::IsoZonedTime => ["TIMETZ", "VARCHAR(32)"],
            Meaning::IsoDuration => ["INTERVAL", "VARCHAR(128)"],
            Meaning::VariableDecimal => ["DECIMAL", "DECIMAL(65,30)"],
            Meaning::Point => ["POINT", "POINT"],
            Meaning::Circle => ["CIRCLE", "JSON"],
            Meaning::Line => ["LINE", "JSON"],
            Meaning::Json => ["JSON", "JSON"],
            Meaning::Uuid => ["UUID", "CHAR(36)"],
            Meaning::Xml => ["XML", "LONGTEXT"],
            Meaning::Plain | Meaning::Bits | Meaning::Unsigned | Meaning::Geometry => return None,
        })
    }
}

/// Returns a parameter of a schema as a number.
pub(super) fn parameter(schema: &Schema, name: &str) -> Option<u32> {
    parameter_text(schema, name)?.parse().ok()
}

pub(super) fn parameter_text<'a>(schema: &'a Schema, name: &str) -> Option<&'a str> {
    schema.parameters.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
}

/// Chooses the types of new columns.
pub(super) struct ColumnTypes<'a> {
    pub(super) dialect: Dialect,
    pub(super) postgis: &'a str,
    pub(super) abilities: &'a Abilities,
}

/// What a server offers to new columns.
#[derive(Default)]
pub(super) struct Abilities {
    pub(super) has_postgis: bool,
    /// MySQL's collation that compares the bytes of texts, including the spaces at their end.
    pub(super) exact_collation: Option<String>,
    /// Whether MySQL's default character set for new tables lacks characters.
    pub(super) has_narrow_charset: bool,
}

impl ColumnTypes<'_> {
    pub(super) fn of(&self, schema: &Schema, meaning: Meaning) -> String {
        let is_mysql = self.dialect == Dialect::MySql;
        let is_any_number = is_inferred(schema) && schema.kind == Type::Float64 && meaning == Meaning::Plain;
        if let Some(types) = if is_any_number { Meaning::VariableDecimal } else { meaning }.column_types() {
            return types[usize::from(is_mysql)].to_owned();
        }
        match (meaning, schema.logical(), &schema.kind) {
            (Meaning::Geometry, ..) if is_mysql => "GEOMETRY".to_owned(),
            (Meaning::Geometry, ..) if self.abilities.has_postgis => {
                format!("{}.geometry", self.dialect.quote(self.postgis))
            }
            (Meaning::Bits, ..) => match parameter(schema, "length") {
                Some(length @ 1..=64) => format!("BIT({length})"),
                Some(length @ 65..=BITS_MAX) if !is_mysql => format!("BIT({length})"),
                _ => if is_mysql { "LONGBLOB" } else { "VARBIT" }.to_owned(),
            },
            (_, Some(Logical::Decimal(scale)), _) if is_mysql => format!("DECIMAL(65,{})", scale.clamp(0, 30)),
            (_, Some(Logical::Decimal(_)), _) => "DECIMAL".to_owned(),
            (_, _, Type::Array(items)) if !is_mysql => {
                format!("{}[]", self.of(items, Meaning::of(items, true)).trim_end_matches("[]"))
            }
            (_, _, kind) => plain_types(kind)[usize::from(is_mysql)].to_owned(),
        }
    }

    /// MySQL's keys have a bounded length. Its default collation would take the keys `a`, `A` and `a ` for one.
    /// `key` has the types that [`Self::of`] gives to all columns of the key.
    pub(super) fn of_key(&self, schema: &Schema, meaning: Meaning, key: &[String]) -> String {
        let bytes = long_key_bytes(key);
        let characters = (bytes / 4).min(255);
        let collation = self.abilities.exact_collation.as_deref().unwrap_or("utf8mb4_bin");
        match self.of(schema, meaning).as_str() {
            // PostgreSQL cannot compare values of JSON.
            "JSON" if self.dialect == Dialect::Postgres => "JSONB".to_owned(),
            "LONGTEXT" | "JSON" => format!("VARCHAR({characters}) CHARACTER SET utf8mb4 COLLATE {collation}"),
            "LONGBLOB" => format!("VARBINARY({bytes})"),
            other => other.to_owned(),
        }
    }
}

/// Returns the size of each long column of a key in MySQL. They share what the other columns leave.
fn long_key_bytes(key: &[String]) -> usize {
    let fixed_bytes = |kind: &String| match kind.as_str() {
        "LONGTEXT" | "LONGBLOB" | "JSON" => None,
        "VARCHAR(128)" => Some(128 * 4),
        "VARCHAR(32)" | "CHAR(36)" => Some(36 * 4),
        "BOOLEAN" | "TINYINT" | "SMALLINT" | "INT" | "FLOAT" | "DATE" => Some(4),
        decimal if decimal.starts_with("DECIMAL") => Some(32),
        _ => Some(8),
    };
    let left = KEY_BYTES_MAX.saturating_sub(key.iter().filter_map(fixed_bytes).sum());
    let long = key.iter().filter(|kind| fixed_bytes(kind).is_none()).count();
    (left / long.max(1)).min(KEY_COLUMN_BYTES_MAX)
}

fn plain_types(kind: &Type) -> [&'static str; 2] {
    match kind {
        Type::Boolean => ["BOOLEAN", "BOOLEAN"],
        Type::Int8 => ["SMALLINT", "TINYINT"],
        Type::Int16 => ["SMALLINT", "SMALLINT"],
        Type::Int32 => ["INT", "INT"],
        Type::Int64 => ["BIGINT", "BIGINT"],
        Type::Float32 => ["REAL", "FLOAT"],
        Type::Float64 => ["DOUBLE PRECISION", "DOUBLE"],
        Type::String => ["TEXT", "LONGTEXT"],
        Type::Bytes => ["BYTEA", "LONGBLOB"],
        Type::Array(_) | Type::Map(..) | Type::Struct(_) => ["JSONB", "JSON"],
    }
}
