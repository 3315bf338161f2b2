use super::*;
use crate::connection::Dialect::{MySql, Postgres};
use crate::sink::tests::options;
use ottla_connector::data::{Field, Logical, Type};

fn literal(dialect: Dialect, column: &str, schema: Schema, value: &Value) -> Result<String, BadRecord> {
    let is_binlog = schema.name.as_deref() == Some("io.debezium.unsigned");
    let meaning = if is_binlog { Meaning::Unsigned } else { Meaning::of(&schema, true) };
    let to = Conversion { schema: &Arc::new(schema), meaning, target: Target::named(dialect, column) };
    let mut sql = String::new();
    Literals { dialect, options: &options("") }.push(&mut sql, to, value).map(|()| sql)
}

/// Checks lines of `schema | value | column | literal`. A value is an integer or a text, and `bad` is a bad record.
fn check(dialect: Dialect, table: &str) {
    for line in table.trim().lines() {
        let [name, value, column, expected] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let value = value.parse().map_or_else(|_| Value::String(value.into()), Value::Int64);
        let schema = Schema::of(Type::Int64).named(format!("io.debezium.{name}"));
        assert_eq!(literal(dialect, column, schema, &value).unwrap_or_else(|_| "bad".into()), expected, "{line}");
    }
}

#[test]
fn postgres_gets_infinity_and_all_its_years_from_each_time_mode() {
    let table = "
        time.Date           | 2146033979                   | date        | 'infinity'
        time.Date           | -2147472691                  | date        | '-infinity'
        time.Date           | 2147483647                   | date        | 'infinity'
        time.Date           | 2145042905                   | date        | '5874897-12-31'
        time.Date           | -2440588                     | date        | '4714-11-24 BC'
        time.Timestamp      | -9223372036832400000         | timestamp   | '-infinity'
        time.MicroTimestamp | 9223372036854775807          | timestamp   | 'infinity'
        time.NanoTimestamp  | -9223372036854775808         | timestamp   | '-infinity'
        time.MicroTimestamp | 253402300800000001           | timestamp   | '10000-01-01 00:00:00.000001'
        time.IsoTimestamp   | +292278994-08-16T23:00:00Z   | timestamp   | 'infinity'
        time.IsoTimestamp   | -292275055-05-16T23:00:00Z   | timestamp   | '-infinity'
        time.IsoDate        | -0001-12-31Z                 | date        | '0002-12-31 BC'
        time.ZonedTimestamp | -0043-03-15T12:00:00.000000Z | timestamptz | '0044-03-15 12:00:00 BC'
        time.ZonedTimestamp | 0000-02-29T00:00:00Z         | timestamptz | '0001-02-29 00:00:00 BC'
        time.ZonedTimestamp | +20000-01-01T00:00:00.00Z    | timestamptz | '20000-01-01 00:00:00'
        time.ZonedTimestamp | 9999-12-31T23:59:59.999999+01:00 | timestamptz | '9999-12-31 22:59:59.999999'
        time.ZonedTimestamp | 0001-01-01T00:00:00-01:00    | timestamptz | '0001-01-01 01:00:00'
        time.ZonedTimestamp | -infinity                    | timestamptz | '-infinity'";
    check(Postgres, table);
}

#[test]
fn mysql_gets_its_limits_for_infinity_and_refuses_other_years() {
    let table = "
        time.Date           | 2146033979           | date      | '9999-12-31'
        time.MicroTimestamp | -9223372036854775808 | datetime  | '1000-01-01 00:00:00'
        time.ZonedTimestamp | infinity             | timestamp | '2038-01-19 03:14:07'
        time.ZonedTimestamp | 1970-01-01T00:00:00Z | timestamp | '0000-00-00 00:00:00'
        time.Date           | -719528              | date      | '0000-01-01'
        time.Date           | -719529              | date      | bad
        time.Date           | 2932897              | date      | bad
        time.Date           | 18262                | year      | '2020'";
    check(MySql, table);
}

#[test]
fn numbers_of_the_sources_keep_their_value() {
    let table = "
        plain    | NAN                       | numeric         | 'NaN'
        plain    | NEGATIVE_INFINITY         | numeric         | '-Infinity'
        plain    | -12345678901234567890.125 | decimal(30,3)   | -12345678901234567890.125
        plain    | 1.5);--                   | decimal(30,3)   | '1.5);--'
        unsigned | -1                        | bigint unsigned | 18446744073709551615
        unsigned | -1                        | bigint          | -1
        plain    | -1                        | bigint unsigned | -1";
    check(MySql, table);
    let decimal = |scale| literal(MySql, "decimal", Logical::Decimal(scale).into(), &Decimal::new(-12, scale).into());
    assert_eq!([decimal(10).unwrap(), decimal(-2).unwrap()], ["-0.0000000012", "-1200"]);
    let float = |dialect, column, number| literal(dialect, column, Schema::of(Type::Float32), &Value::Float32(number));
    assert_eq!(float(MySql, "float", 0.1).unwrap(), "0.10000000149011612");
    assert_eq!(float(Postgres, "float4", -0.0).unwrap(), "'-0'");
}

fn geometry(words: &[u32], numbers: &[f64], closed: &str) -> (Schema, Value) {
    let fields = ["wkb", "srid", "extensions"].map(|name| Field::new(name, Schema::of(Type::Bytes).optional()));
    let words = words.iter().flat_map(|word| word.to_le_bytes());
    let wkb = [1].into_iter().chain(words).chain(numbers.iter().flat_map(|number| number.to_le_bytes())).collect();
    let extensions = Value::Map(vec![(Value::String("closed".into()), Value::String(closed.into()))]);
    let schema = Schema::of(Type::Struct(fields.into())).named("io.debezium.data.geometry.Geometry");
    (schema, Value::Struct(vec![Value::Bytes(wkb), Value::Int32(7), extensions]))
}

#[test]
fn geometries_become_postgres_own_types() {
    let text = |column, (schema, value)| {
        literal(Postgres, column, schema, &value).unwrap_or_else(|_| "bad".into()).replace("e0", "")
    };
    let ring = || geometry(&[3, 1, 5], &[2., 3., 2., 1., 0., 1., 0., 3., 2., 3.], "");
    let line = |closed| geometry(&[2, 2], &[0., 1., 2., 3.], closed);
    assert_eq!(text("box", ring()), "'(2,3),(0,1)'");
    assert_eq!(text("polygon", ring()), "'((2,3),(2,1),(0,1),(0,3))'");
    assert_eq!(text("path", line("true")), "'((0,1),(2,3))'");
    assert_eq!(text("lseg", line("")), "'[(0,1),(2,3)]'");
    assert_eq!(text("polygon", line("")), "bad");
    assert_eq!(text("path", geometry(&[2, 9], &[0.], "")), "bad");
}

#[test]
fn mysql_gets_the_srid_of_postgis_once() {
    let (schema, value) = geometry(&[0x2000_0001, 7], &[], "");
    assert_eq!(literal(MySql, "geometry", schema, &value).unwrap(), "x'070000000101000000'");
}

#[test]
fn unknown_types_and_vectors_get_their_text() {
    assert_eq!(literal(Postgres, "pg_lsn", Schema::of(Type::Bytes), &Value::Bytes(b"1/2".into())).unwrap(), "'1/2'");
    let sparse = Value::Struct(vec![Value::Int16(5), Value::Map(vec![(Value::Int16(1), Value::Float64(0.5))])]);
    assert_eq!(literal(Postgres, "sparsevec", Schema::of(Type::Bytes), &sparse).unwrap(), "'{1:5e-1}/5'");
}

#[test]
fn items_of_a_domain_get_their_text_and_those_of_bytea_their_bytes() {
    let array = |column, items: Schema| {
        let value = Value::Array(vec![Value::Bytes(b"12".into())]);
        literal(Postgres, column, Schema::of(Type::Array(items.into())), &value).unwrap()
    };
    for column in ["_text", "_int4", "_numeric()"] {
        assert_eq!(array(column, Schema::of(Type::Bytes)), r#"'{"12"}'"#);
    }
    assert!(array("_bytea", Schema::of(Type::Bytes)).contains("x3132"));
    assert!(array("_text", Schema::of(Type::Bytes).optional()).contains("x3132"));
}

#[test]
fn mysql_gets_bits_as_a_number() {
    let schema = Schema::of(Type::Bytes).named("io.debezium.data.Bits");
    assert_eq!(literal(MySql, "bit(64)", schema, &Value::Bytes(vec![0xff; 8])).unwrap(), u64::MAX.to_string());
}
