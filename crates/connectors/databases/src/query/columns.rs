//! The columns of a query, with the types that the JDBC drivers report.

use crate::connection::postgres::ResultColumn;
use crate::connection::{Driver, Failure, Session};
use mysql_async::consts::{ColumnFlags, ColumnType};
use mysql_async::prelude::Queryable;

/// MySQL's number of the character set `binary`.
const BINARY: u16 = 63;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) is_optional: bool,
    /// Whether the database increments it.
    pub(super) is_serial: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Boolean,
    /// An integer of so many bits.
    Integer(u8),
    Float32,
    Float64,
    Money,
    /// PostgreSQL's type, to which `numeric.mapping` applies. The precision is 0 if the column has none.
    Numeric {
        precision: u32,
        scale: i32,
    },
    Decimal {
        precision: u32,
        scale: i32,
    },
    Text,
    /// A text that is sorted in another order than it is compared.
    Enum,
    Bytes,
    /// PostgreSQL's `bytea`.
    HexBytes,
    /// Up to 8 binary digits.
    BitDigits,
    /// MySQL's `BIT` in big-endian bytes, as an integer of so many bits.
    BitBytes(u8),
    Date,
    Year,
    Time,
    ZonedTime,
    Timestamp,
    /// A timestamp with a time zone. The sessions are in UTC.
    Instant,
    /// Confluent's connector leaves these columns out.
    Unsupported,
}

pub(super) async fn describe(session: &mut Session, sql: &str) -> Result<Vec<Column>, Failure> {
    let endpoint = &session.url.endpoint;
    match &mut session.driver {
        Driver::Postgres(client) => {
            let columns = endpoint.awaiting(client.describe(sql)).await;
            let columns = columns.map_err(|error| Failure::of_postgres(endpoint, error))?;
            look_up(session, &columns).await
        }
        Driver::MySql(connection) => {
            let statement = endpoint.awaiting(connection.prep(sql)).await;
            let statement = statement.map_err(|error| Failure::of_mysql(endpoint, &error))?;
            let columns = statement.columns().iter().map(of_mysql).collect();
            // A cached statement would keep its columns after ALTER TABLE.
            connection.close(statement).await.map_err(|error| Failure::of_mysql(endpoint, &error))?;
            Ok(columns)
        }
    }
}

/// Adds what PostgreSQL's catalog has about the columns of a result. It returns one row for each.
async fn look_up(session: &mut Session, columns: &[ResultColumn]) -> Result<Vec<Column>, Failure> {
    let list = |number: fn(&ResultColumn) -> u32| {
        columns.iter().map(|column| number(column).to_string()).collect::<Vec<_>>().join(",")
    };
    let sql = format!(
        "SELECT typname, typtype, attnotnull, attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE '%nextval(%' \
         FROM unnest('{{{}}}'::oid[], '{{{}}}'::oid[], '{{{}}}'::int[]) WITH ORDINALITY AS c (kind, origin, number, place) \
         LEFT JOIN pg_type t ON t.oid = kind LEFT JOIN pg_attribute ON attrelid = origin AND attnum = number \
         LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) ORDER BY place",
        list(|column| column.type_oid),
        list(|column| column.table),
        list(|column| column.number.into())
    );
    let described = |(column, [name, category, is_required, is_serial]): (&ResultColumn, [String; 4])| Column {
        name: column.name.clone(),
        kind: of_postgres(&name, category == "e", column.modifier),
        is_optional: is_required != "t",
        is_serial: is_serial == "t",
    };
    Ok(columns.iter().zip(session.texts(&sql).await?).map(described).collect())
}

fn of_postgres(name: &str, is_enum: bool, modifier: i32) -> Kind {
    match name {
        "bool" => Kind::Boolean,
        "bit" if modifier == 1 => Kind::Boolean,
        "bit" if (2..=8).contains(&modifier) => Kind::BitDigits,
        "bit" => Kind::Bytes,
        "int2" => Kind::Integer(16),
        "int4" => Kind::Integer(32),
        "int8" | "oid" => Kind::Integer(64),
        "float4" => Kind::Float32,
        "float8" => Kind::Float64,
        "money" => Kind::Money,
        "numeric" if modifier < 4 => Kind::Numeric { precision: 0, scale: 0 },
        // The scale is a signed number of 11 bits.
        "numeric" => Kind::Numeric {
            precision: (modifier - 4).cast_unsigned() >> 16,
            scale: (((modifier - 4) & 0x7ff) ^ 1024) - 1024,
        },
        "char" | "bpchar" | "varchar" | "text" | "name" | "xml" | "json" | "jsonb" | "uuid" => Kind::Text,
        "bytea" => Kind::HexBytes,
        "date" => Kind::Date,
        "time" => Kind::Time,
        "timetz" => Kind::ZonedTime,
        "timestamp" => Kind::Timestamp,
        "timestamptz" => Kind::Instant,
        _ if is_enum => Kind::Text,
        _ => Kind::Unsupported,
    }
}

fn of_mysql(column: &mysql_async::Column) -> Column {
    let (flags, length, scale) = (column.flags(), column.column_length(), column.decimals());
    let is_unsigned = flags.contains(ColumnFlags::UNSIGNED_FLAG);
    let integer = |bits: u8| Kind::Integer(if is_unsigned { 2 * bits } else { bits });
    let kind = match column.column_type() {
        ColumnType::MYSQL_TYPE_TINY => integer(8),
        ColumnType::MYSQL_TYPE_SHORT => integer(16),
        ColumnType::MYSQL_TYPE_INT24 | ColumnType::MYSQL_TYPE_LONG => integer(32),
        ColumnType::MYSQL_TYPE_LONGLONG => Kind::Integer(64),
        ColumnType::MYSQL_TYPE_FLOAT => Kind::Float32,
        ColumnType::MYSQL_TYPE_DOUBLE => Kind::Float64,
        ColumnType::MYSQL_TYPE_NEWDECIMAL => Kind::Decimal {
            precision: length.saturating_sub(u32::from(scale > 0) + u32::from(!is_unsigned)),
            scale: scale.into(),
        },
        ColumnType::MYSQL_TYPE_BIT => Kind::BitBytes(if length <= 8 { 8 } else { 64 }),
        ColumnType::MYSQL_TYPE_DATE => Kind::Date,
        ColumnType::MYSQL_TYPE_YEAR => Kind::Year,
        ColumnType::MYSQL_TYPE_TIME => Kind::Time,
        ColumnType::MYSQL_TYPE_DATETIME => Kind::Timestamp,
        ColumnType::MYSQL_TYPE_TIMESTAMP => Kind::Instant,
        ColumnType::MYSQL_TYPE_JSON => Kind::Text,
        ColumnType::MYSQL_TYPE_NULL => Kind::Unsupported,
        _ if flags.intersects(ColumnFlags::ENUM_FLAG | ColumnFlags::SET_FLAG) => Kind::Enum,
        _ if column.character_set() == BINARY => Kind::Bytes,
        _ => Kind::Text,
    };
    let (is_optional, is_serial) =
        (!flags.contains(ColumnFlags::NOT_NULL_FLAG), flags.contains(ColumnFlags::AUTO_INCREMENT_FLAG));
    Column { name: column.name_str().into_owned(), kind, is_optional, is_serial }
}
