//! The table of the types, and which of them stands for a type of SQL.

use crate::types::SqlType;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PgKind {
    Bool,
    Bytea,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    Text,
    Uuid,
    Date,
    Time,
    Timestamp,
    Timestamptz,
    Interval,
    Jsonb,
}

#[derive(PartialEq, Eq, Debug)]
pub(super) struct PgTypeRow {
    pub(super) kind: PgKind,
    oid: u32,
    array_oid: u32,
    /// Its name in `pg_type`.
    name: &'static str,
    /// Its name in the standard.
    shown: &'static str,
    /// The bytes of each value, or -1.
    length: i16,
}

const fn row(kind: PgKind, [oid, array_oid]: [u32; 2], [name, shown]: [&'static str; 2], length: i16) -> PgTypeRow {
    PgTypeRow { kind, oid, array_oid, name, shown, length }
}

/// A result has the first type of its kind. The others occur only as parameters.
static ROWS: [PgTypeRow; 20] = [
    row(PgKind::Bool, [16, 1000], ["bool", "boolean"], 1),
    row(PgKind::Bytea, [17, 1001], ["bytea", "bytea"], -1),
    row(PgKind::Int2, [21, 1005], ["int2", "smallint"], 2),
    row(PgKind::Int4, [23, 1007], ["int4", "integer"], 4),
    row(PgKind::Int8, [20, 1016], ["int8", "bigint"], 8),
    row(PgKind::Float4, [700, 1021], ["float4", "real"], 4),
    row(PgKind::Float8, [701, 1022], ["float8", "double precision"], 8),
    row(PgKind::Numeric, [1700, 1231], ["numeric", "numeric"], -1),
    row(PgKind::Text, [25, 1009], ["text", "text"], -1),
    row(PgKind::Text, [1043, 1015], ["varchar", "character varying"], -1),
    row(PgKind::Text, [19, 1003], ["name", "name"], 64),
    row(PgKind::Uuid, [2950, 2951], ["uuid", "uuid"], 16),
    row(PgKind::Date, [1082, 1182], ["date", "date"], 4),
    row(PgKind::Time, [1083, 1183], ["time", "time without time zone"], 8),
    row(PgKind::Timestamp, [1114, 1115], ["timestamp", "timestamp without time zone"], 8),
    row(PgKind::Timestamptz, [1184, 1185], ["timestamptz", "timestamp with time zone"], 8),
    row(PgKind::Interval, [1186, 1187], ["interval", "interval"], 16),
    row(PgKind::Jsonb, [3802, 3807], ["jsonb", "jsonb"], -1),
    row(PgKind::Text, [114, 199], ["json", "json"], -1),
    row(PgKind::Int4, [26, 1028], ["oid", "oid"], 4),
];

/// A type of PostgreSQL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PgType {
    pub(super) row: &'static PgTypeRow,
    pub(crate) is_array: bool,
}

impl PgType {
    /// Returns the type of a column. A nested value is `jsonb`, unless it is an array of single values.
    pub fn of(of: &SqlType) -> PgType {
        let kind = match of {
            SqlType::Array(items) if !items.is_nested() => return PgType { is_array: true, ..PgType::of(items) },
            SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) | SqlType::Json { .. } => PgKind::Jsonb,
            SqlType::Null | SqlType::String | SqlType::TimeText | SqlType::JsonOrText { .. } => PgKind::Text,
            SqlType::Boolean => PgKind::Bool,
            SqlType::Integer => PgKind::Int4,
            SqlType::BigInt => PgKind::Int8,
            SqlType::Double => PgKind::Float8,
            SqlType::Decimal { .. } | SqlType::Numeric | SqlType::InferredInteger => PgKind::Numeric,
            SqlType::Bytes => PgKind::Bytea,
            SqlType::Date => PgKind::Date,
            SqlType::Time | SqlType::MicroTime | SqlType::CutTime | SqlType::FractionalTime => PgKind::Time,
            SqlType::LocalTimestamp => PgKind::Timestamp,
            SqlType::Timestamp | SqlType::Instant | SqlType::CutTimestamp | SqlType::FractionalTimestamp => {
                PgKind::Timestamptz
            }
            SqlType::Interval | SqlType::CalendarInterval => PgKind::Interval,
        };
        PgType { row: ROWS.iter().find(|row| row.kind == kind).expect("each kind has a row"), is_array: false }
    }

    /// Returns None for a type that is not supported.
    pub fn of_oid(oid: u32) -> Option<PgType> {
        PgType::all().find(|of| of.oid() == oid)
    }

    pub(crate) fn all() -> impl Iterator<Item = PgType> {
        ROWS.iter().flat_map(|row| [false, true].map(|is_array| PgType { row, is_array }))
    }

    /// Returns its number in the protocol.
    pub fn oid(self) -> u32 {
        if self.is_array { self.row.array_oid } else { self.row.oid }
    }

    /// Returns the bytes of each value, or -1 if they vary.
    pub fn length(self) -> i16 {
        if self.is_array { -1 } else { self.row.length }
    }

    pub(crate) fn item(self) -> PgType {
        PgType { is_array: false, ..self }
    }

    pub(crate) fn array(self) -> PgType {
        PgType { is_array: true, ..self }
    }

    /// Returns its name in `pg_type`.
    pub(crate) fn name(self) -> String {
        format!("{}{}", if self.is_array { "_" } else { "" }, self.row.name)
    }

    /// Returns its name as `format_type` shows it.
    pub(crate) fn shown(self) -> String {
        format!("{}{}", self.row.shown, if self.is_array { "[]" } else { "" })
    }

    /// Returns the name of the type that holds the items of a parameter of this type.
    pub(crate) fn computed_as(self) -> &'static str {
        match self.row.kind {
            PgKind::Int2 => "int4",
            PgKind::Float4 => "float8",
            PgKind::Uuid | PgKind::Text => "text",
            _ => self.row.name,
        }
    }
}
