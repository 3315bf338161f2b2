use super::change::{Action, Change, groups};
use super::event::Event;
use super::literal::{Conversion, Literals, Target};
use super::meaning::Meaning;
use super::settings::Options;
use super::table::{Found, FoundColumn, Shape, Table, qualified};
use super::{Confluent, Debezium, Original, statements};
use crate::connection::Dialect::{self, MySql, Postgres};
use ottla_connect::data::{Decimal, Field, Logical, Type};
use ottla_connect::{Data, Done, Record, Schema, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

const UPSERT: &str = "insert.mode=upsert pk.mode=record_key pk.fields=id delete.enabled=true";
const UNAVAILABLE: &str = "__debezium_unavailable_value";

fn read<O: Original>(settings: &str) -> Done<Options> {
    let pairs = settings.split_whitespace().chain(["connection.url=x"]).map(|pair| pair.split_once('=').unwrap());
    O::read(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())?.try_into()
}

fn options(settings: &str) -> Options {
    read::<Confluent>(settings).unwrap()
}

/// `1:x,y` writes the columns a and b of the key 1, `?` is an unavailable value, and `1` alone is a tombstone.
fn record(text: &str) -> Record {
    let fields = ["a", "b"].map(|name| Field::new(name, Schema::of(Type::String).optional()));
    let (key, row) = text.split_once(':').unwrap_or((text, ""));
    let values = row.split(',').map(|text| Value::String(text.replace('?', UNAVAILABLE))).collect();
    let value = if row.is_empty() {
        Data::default()
    } else {
        Data::new(Schema::of(Type::Struct(fields.into())), Value::Struct(values))
    };
    Record::new("t", value).with_key(key.parse::<i32>().unwrap())
}

fn table<'a>(literals: Literals<'a>, event: &Event<'_>) -> Table<'a> {
    let name = qualified(literals.dialect, literals.options, &event.table(literals.options));
    Table { literals, name, fields: event.fields(literals.options).unwrap() }
}

fn found(columns: &[(&str, &str)]) -> Found {
    let column = |(name, kind): &(&str, &str)| FoundColumn {
        name: (*name).into(),
        type_name: (*kind).into(),
        cast: (*kind).into(),
        is_generated: false,
    };
    Found { columns: columns.iter().map(column).collect(), unique_indexes: 1 }
}

fn changes(literals: Literals<'_>, records: &str) -> Vec<Change> {
    let (mut shapes, found) =
        (BTreeMap::<bool, Arc<Shape>>::new(), found(&[("id", "int4"), ("a", "text"), ("b", "text")]));
    let mut change = |(offset, text)| {
        let record = record(text);
        let event = Event::of(literals.options, offset, &record).unwrap().unwrap();
        let shape = shapes.entry(record.value.is_null()).or_insert_with(|| table(literals, &event).bind(&found).into());
        Change::new(literals, offset, &event, shape.clone()).unwrap()
    };
    (0..).zip(records.split_whitespace()).map(&mut change).collect()
}

fn sql(dialect: Dialect, settings: &str, records: &str) -> String {
    let literals = Literals { dialect, options: &options(settings) };
    statements::texts(literals, &changes(literals, records)).join("\n").replace(['"', '`'], "")
}

#[test]
fn batch_has_the_newest_change_of_each_key_in_the_order_of_keys() {
    assert_eq!(
        sql(MySql, UPSERT, "10:a,b 9:c,d 10:e,f 8:g,h 8"),
        "DELETE FROM t WHERE (id) IN ((8));INSERT INTO t (id,a,b) VALUES (9,'c','d'),(10,'e','f') \
         ON DUPLICATE KEY UPDATE a=VALUES(a),b=VALUES(b)"
    );
}

#[test]
fn unavailable_value_leaves_its_column() {
    let update = "insert.mode=update pk.mode=record_key pk.fields=id";
    assert_eq!(sql(Postgres, update, "1:?,x"), "UPDATE t SET b='x' WHERE id=1");
}

/// Applies a change to a model of the table.
fn apply<'a>(table: &mut BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>, change: &'a Change) {
    if change.action == Action::Delete {
        table.remove(change.key());
    } else {
        table
            .entry(change.key())
            .or_default()
            .extend(change.cells().filter_map(|(name, literal)| Some((name, literal?))));
    }
}

#[test]
fn groups_have_the_result_of_single_changes_for_every_short_history() {
    let steps = ["1", "2", "1:#,#", "2:#,#", "1:?,#", "1:#,?"];
    for settings in [UPSERT.to_owned(), format!("{UPSERT} keyed.message.batch.mode=passthrough")] {
        let literals = Literals { dialect: Postgres, options: &options(&settings) };
        for number in 0..6_usize.pow(4) {
            let history = (0..4).map(|at| steps[number / 6_usize.pow(at) % 6].replace('#', &at.to_string()));
            let history = history.collect::<Vec<_>>().join(" ");
            let (changes, mut expected, mut grouped) = (changes(literals, &history), BTreeMap::new(), BTreeMap::new());
            changes.iter().for_each(|change| apply(&mut expected, change));
            for group in groups(literals.options, &changes) {
                let writes = |key| group.iter().filter(|it| it.action == Action::Write && it.key() == key).count();
                assert!(writes("1") <= 1, "{history}");
                group.iter().for_each(|change| apply(&mut grouped, change));
            }
            assert_eq!(grouped, expected, "{history}");
        }
    }
}

#[test]
fn table_is_created_with_its_key_and_gets_missing_columns() {
    let (options, record) = (options(UPSERT), record("1:a,b"));
    let event = Event::of(&options, 0, &record).unwrap().unwrap();
    let table = table(Literals { dialect: MySql, options: &options }, &event);
    let change = |columns| table.change(&found(columns)).map(|sql| sql.replace('`', ""));
    assert_eq!(change(&[]).unwrap(), "CREATE TABLE t (id INT NOT NULL, a LONGTEXT, b LONGTEXT, PRIMARY KEY (id))");
    assert_eq!(change(&[("ID", "int"), ("a", "text")]).unwrap(), "ALTER TABLE t ADD b LONGTEXT");
}

#[test]
fn names_of_tables_follow_the_class() {
    let name = |options: Options| {
        let mut record = record("1:a,b");
        record.topic = "shop.Or-ders".into();
        table(Literals { dialect: Postgres, options: &options }, &Event::of(&options, 0, &record).unwrap().unwrap())
            .name
    };
    assert_eq!(name(options("")), r#""shop"."Or-ders""#);
    assert_eq!(name(options(r#"table.name.format=s."${topic}""#)), r#""s"."shop.Or-ders""#);
    assert_eq!(name(options("table.name.normalize=true")), r#""shop_Or_ders""#);
    assert_eq!(name(options("topics.to.tables.mapping=shop.Or-ders:x")), r#""x""#);
    assert_eq!(name(read::<Debezium>("").unwrap()), r#""shop_or-ders""#);
}

#[test]
fn values_become_literals_for_their_columns() {
    let debezium = |name: &str| Schema::of(Type::Int64).named(format!("io.debezium.{name}"));
    let (text, plain) = (|text: &str| Value::String(text.into()), || Schema::of(Type::String));
    let literals = Literals { dialect: Postgres, options: &options("db.timezone=+02:00") };
    for (schema, value, column, expected) in [
        (Logical::Timestamp.into(), Value::Timestamp(-1), "timestamp", "'1970-01-01 01:59:59.999'"),
        (Logical::Timestamp.into(), Value::Timestamp(0), "timestamptz", "'1970-01-01 00:00:00'"),
        (debezium("time.MicroTimestamp"), Value::Int64(1), "timestamp", "'1970-01-01 00:00:00.000001'"),
        (debezium("time.MicroTimestamp"), Value::Int64(1), "int8", "1"),
        (debezium("time.MicroTimestamp"), Value::Int64(9_223_372_036_825_200_000), "timestamp", "'infinity'"),
        (debezium("time.Date"), Value::Int32(-719_163), "date", "'0001-12-31 BC'"),
        (debezium("time.MicroTime"), Value::Int64(-90_000_000_001), "interval", "'-25:00:00.000001'"),
        (debezium("time.ZonedTimestamp"), text("2020-01-01T00:00:00Z"), "timestamp", "'2020-01-01 02:00:00'"),
        (debezium("data.Bits"), Value::Bytes(vec![1, 2]), "varbit", "'1000000001'"),
        (Logical::Decimal(2).into(), Decimal::new(-5, 2).into(), "numeric", "-0.05"),
        (plain(), Value::Int32(1), "text", "'1'"),
        (plain(), Value::Float64(f64::NEG_INFINITY), "float8", "'-Infinity'"),
        (plain(), text("');--"), "int4", "''');--'"),
        (
            Schema::of(Type::Array(plain().into())),
            Value::Array(vec![text("a\""), Value::Null]),
            "_text",
            r#"E'{"a\\"",NULL}'"#,
        ),
    ] {
        let (meaning, mut sql) = (Meaning::of(&schema, false), String::new());
        let to = Conversion { schema: &Arc::new(schema), meaning, target: Target::named(Postgres, column) };
        literals.push(&mut sql, to, &value).unwrap();
        assert_eq!(sql, expected);
    }
}

#[test]
fn settings_that_contradict_each_other_are_named() {
    for (settings, named) in [
        ("insert.mode=upsert", "pk.mode"),
        ("pk.mode=kafka pk.fields=a", "pk.fields"),
        ("db.timezone=Mars", "db.timezone"),
    ] {
        assert!(read::<Confluent>(settings).err().unwrap().to_string().starts_with(named));
    }
}
