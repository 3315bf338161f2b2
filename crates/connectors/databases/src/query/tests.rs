use super::columns::{Column, Kind};
use super::cursor::{Bound, Cursor, Order};
use super::settings::QuerySettings;
use super::tables::{OffsetNames, Patterns, TableName};
use super::values::Style;
use crate::connection::Dialect;
use crate::connection::calendar::SECOND;
use ottla_connector::{Settings, Value};
use serde_json::json;

fn settings(text: &str) -> QuerySettings {
    let pairs = ["connection.url=x", "mode=bulk"].into_iter().chain(text.split_whitespace());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap());
    QuerySettings::read(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()).unwrap()
}

fn clauses(number: Option<&str>, offset: serde_json::Value) -> String {
    let column = |name: &str, kind| Column { name: name.into(), kind, is_optional: false, is_serial: name == "id" };
    let columns = [column("id", Kind::Integer(64)), column("at", Kind::Timestamp)];
    let names = OffsetNames { number: number.map(str::to_owned), timestamps: vec!["t.AT".into()] };
    let style = Style::new(&settings("db.timezone=+01:00")).unwrap();
    let order = Order::new(Dialect::MySql, &style, &columns, &names, &["id".into()]).unwrap();
    let cursor: Cursor = serde_json::from_value(offset).unwrap();
    order.clauses(&cursor, -1, Bound::Instant(9 * SECOND)).unwrap().replace('`', "").replace("1970-01-01 01:00:", "")
}

#[test]
fn offset_of_java_goes_on_behind_its_row() {
    assert_eq!(
        clauses(Some(""), json!({"timestamp": 1234, "timestamp_nanos": 234_567_000, "incrementing": 7})),
        "WHERE at >= '01.234567' AND (at > '01.234567' OR (id) > (7)) AND at < '09' ORDER BY at, id"
    );
}

#[test]
fn partial_timestamp_goes_on_behind_its_key_or_else_is_repeated() {
    let partial = |key| clauses(None, json!({"timestamp": 1000, "partial_timestamp": 2_000_000, "partial_key": key}));
    assert_eq!(partial(r#"["5"]"#), "WHERE at >= '02' AND (at > '02' OR (id) > (5)) AND at < '09' ORDER BY at, id");
    for unfit in [r#"["5","6"]"#, r#"["1); DROP"]"#, "[]"] {
        assert_eq!(partial(unfit), "WHERE at > '01' AND at < '09' ORDER BY at, id");
    }
}

#[test]
fn lists_choose_tables_whose_topics_differ() {
    let chosen = |text: &str| {
        let all = [("a", "x"), ("a", "y"), ("b", "x"), ("a", "ottla_connect_offsets")];
        let (settings, all) =
            (settings(text), all.map(|(schema, name)| TableName { schema: schema.into(), name: name.into() }));
        let chosen = Patterns::new(&settings).unwrap().choose(&settings, all.into());
        chosen.map(|tables| tables.iter().map(TableName::to_string).collect::<Vec<_>>().join(" ")).ok()
    };
    assert_eq!(chosen("table.whitelist=y,\"b\".\"x\"").unwrap(), "a.y b.x");
    assert_eq!(chosen("table.blacklist=b.x").unwrap(), "a.x a.y");
    assert_eq!(chosen("table.include.list=a.* table.exclude.list=.*y").unwrap(), "a.x");
    assert_eq!([chosen("table.whitelist=x"), chosen("table.include.list=x")], [None, None]);
}

#[test]
fn texts_become_values() {
    for (setting, kind, text, expected) in [
        ("db.timezone=+01:00", Kind::Timestamp, "1970-01-01 01:00:00.0019", Value::Timestamp(1)),
        ("db.timezone=+01:00", Kind::Instant, "1970-01-01 00:00:01+00", Value::Timestamp(1000)),
        ("timestamp.granularity=micros_long", Kind::Timestamp, "1969-12-31 23:59:59.999999", Value::Int64(-1)),
        (
            "timestamp.granularity=nanos_iso_datetime_string",
            Kind::Timestamp,
            "2020-01-01 00:00:00",
            Value::String("2020-01-01T00:00:00.000000000".into()),
        ),
        ("", Kind::Timestamp, "0000-00-00 00:00:00", Value::Null),
        ("", Kind::ZonedTime, "00:00:01+05:30", Value::Time(66_601_000)),
        ("", Kind::Date, "9999-12-31", Value::Date(2_932_896)),
        ("", Kind::Money, "-$1,234.50", Value::Float64(-1234.5)),
    ] {
        assert_eq!(Style::new(&settings(setting)).unwrap().value(kind, text.as_bytes()), Some(expected), "{text}");
    }
}
