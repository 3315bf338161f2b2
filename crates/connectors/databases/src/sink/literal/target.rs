//! The types of columns, as far as they need different literals.

use crate::connection::Dialect;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::sink) enum Family {
    Number(Number),
    Bits,
    /// A `varbit` with a greatest length. Its source has the same, which is not the length of each value.
    BoundedBits,
    Binary,
    /// A timestamp with a time zone. The sessions are in UTC.
    Instant,
    /// A date, a time, a timestamp without a time zone, or an interval.
    Temporal,
    /// A spatial type of MySQL or PostGIS.
    Geometry,
    /// A geometric type of PostgreSQL itself.
    Figure(Figure),
    Hstore,
    /// MySQL's vector.
    Vector,
    SparseVector,
    Text,
    /// Another type of PostgreSQL, which reads its own text.
    Opaque,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::sink) enum Number {
    Usual,
    /// MySQL's `FLOAT`.
    Single,
    /// MySQL's `BIGINT UNSIGNED`.
    Unsigned,
    Year,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::sink) enum Figure {
    Point,
    Circle,
    Line,
    Box,
    Segment,
    Path,
    Polygon,
}

/// The type of a column in the database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::sink) struct Target {
    pub(in crate::sink) family: Family,
    pub(in crate::sink) is_array: bool,
}

impl Target {
    /// `name` is that of `pg_type`, followed by `()` if it has a modifier, or MySQL's type as `SHOW COLUMNS` has it.
    pub(in crate::sink) fn named(dialect: Dialect, name: &str) -> Target {
        let name = name.to_lowercase();
        let is_postgres = dialect == Dialect::Postgres;
        let word = name.trim_start_matches('_').split(['(', ' ', '[']).next().unwrap_or_default();
        let figure = Figure::named(word).filter(|_| is_postgres);
        let family = figure.map(Family::Figure).unwrap_or_else(|| match word {
            "bigint" if name.contains("unsigned") => Family::Number(Number::Unsigned),
            "float" => Family::Number(Number::Single),
            "year" if !is_postgres => Family::Number(Number::Year),
            "int2" | "int4" | "int8" | "float4" | "float8" | "numeric" | "money" | "tinyint" | "smallint"
            | "mediumint" | "int" | "bigint" | "decimal" | "double" => Family::Number(Number::Usual),
            "varbit" if name.contains('(') => Family::BoundedBits,
            "bit" | "varbit" => Family::Bits,
            "bytea" | "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => Family::Binary,
            "timestamptz" => Family::Instant,
            "timestamp" if !is_postgres => Family::Instant,
            "date" | "time" | "timetz" | "timestamp" | "datetime" | "interval" => Family::Temporal,
            "geometry" | "geography" | "point" | "linestring" | "polygon" | "multipoint" | "multilinestring"
            | "multipolygon" | "geometrycollection" | "geomcollection" => Family::Geometry,
            "hstore" => Family::Hstore,
            "vector" if !is_postgres => Family::Vector,
            "sparsevec" => Family::SparseVector,
            "text" | "varchar" | "bpchar" | "citext" => Family::Text,
            _ if is_postgres => Family::Opaque,
            _ => Family::Text,
        });
        Target { family, is_array: is_postgres && (name.starts_with('_') || name.ends_with("[]")) }
    }
}

impl Family {
    pub(super) fn is_number(self) -> bool {
        matches!(self, Family::Number(_))
    }

    pub(super) fn is_bits(self) -> bool {
        matches!(self, Family::Bits | Family::BoundedBits)
    }
}

impl Figure {
    /// Returns the figure with this name in PostgreSQL.
    pub(in crate::sink) fn named(name: &str) -> Option<Figure> {
        Some(match name {
            "point" => Figure::Point,
            "circle" => Figure::Circle,
            "line" => Figure::Line,
            "box" => Figure::Box,
            "lseg" => Figure::Segment,
            "path" => Figure::Path,
            "polygon" => Figure::Polygon,
            _ => return None,
        })
    }
}
