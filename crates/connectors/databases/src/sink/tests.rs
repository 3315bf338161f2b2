use super::change::{Action, Change, ChangeGroups, push_arrival, replaced_offsets};
use super::event::Event;
use super::literal::{Conversion, Literals, Target};
use super::meaning::Meaning;
use super::name::TableName;
use super::patience::WriterPatience;
use super::settings::Options;
use super::statements::{ResultCheck, Script};
use super::table::{Access, Found, FoundColumn, Shape, Table};
use super::ties::{TableTies, Tie, TiesVersion};
use super::transaction::{BlockedChange, Rejection};
use super::unavailable::{Placeholder, departure, departure_length};
use super::{Confluent, Debezium, Original};
use crate::connection::Dialect::{self, MySql, Postgres};
use ottla_connector::data::{Decimal, Field, Logical, Type};
use ottla_connector::{Data, Done, Record, Schema, Value};
use ottla_host::Monotonic;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const UPSERT: &str = "insert.mode=upsert pk.mode=record_key pk.fields=id delete.enabled=true";
const UNAVAILABLE: &str = "__debezium_unavailable_value";

fn read<O: Original>(settings: &str) -> Done<Options> {
    let pairs = settings.split_whitespace().chain(["connection.url=x"]).map(|pair| pair.split_once('=').unwrap());
    O::read(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())?.try_into()
}

pub(super) fn options(settings: &str) -> Options {
    read::<Confluent>(settings).unwrap()
}

/// `1:x,y` writes the columns a and b of the key 1, `?` is an unavailable value, and `1` alone is a tombstone.
/// Headers follow as `+name=number`.
fn record(text: &str) -> Record {
    if let Some((before, header)) = text.rsplit_once('+') {
        let (name, number) = header.split_once('=').unwrap();
        let mut record = record(before);
        record.headers.push((name.to_owned(), number.parse::<i32>().unwrap().into()));
        return record;
    }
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
    let parts = event.table(literals.options);
    let name = parts.sql(literals.dialect, literals.options);
    Table { literals, parts, name, fields: event.fields(literals.options).unwrap() }
}

fn found(columns: &[(&str, &str)]) -> Found {
    let column = |(name, kind): &(&str, &str)| FoundColumn {
        name: (*name).into(),
        type_name: (*kind).into(),
        cast: (*kind).into(),
        access: match *kind {
            "generated" => Access::Generated,
            "identity" => Access::Identity,
            _ => Access::Free,
        },
    };
    Found { columns: columns.iter().map(column).collect(), ..Found::default() }
}

fn changes(literals: Literals<'_>, records: &str) -> Vec<Change> {
    tied_changes(TableTies::default, literals, records)
}

fn tied_changes(ties: fn() -> TableTies, literals: Literals<'_>, records: &str) -> Vec<Change> {
    changes_of(&found(&[("id", "int4"), ("a", "text"), ("b", "text")]), ties, literals, records)
}

fn changes_of(found: &Found, ties: fn() -> TableTies, literals: Literals<'_>, records: &str) -> Vec<Change> {
    let mut shapes = BTreeMap::<bool, Arc<Shape>>::new();
    let mut change = |(offset, text)| {
        let record = record(text);
        let event = Event::of(literals.options, offset, &record).unwrap().unwrap();
        let shape =
            shapes.entry(record.value.is_null()).or_insert_with(|| table(literals, &event).bind(found, ties()).into());
        Change::new(literals, offset, &event, shape.clone()).unwrap()
    };
    (0..).zip(records.split_whitespace()).map(&mut change).collect()
}

fn sql(dialect: Dialect, settings: &str, records: &str) -> String {
    let literals = Literals { dialect, options: &options(settings) };
    script(literals, &changes(literals, records))
}

fn script(literals: Literals<'_>, changes: &[Change]) -> String {
    let mut script = Script::new(literals);
    script.add_changes(changes);
    let [request] = &script.requests[..] else { panic!("{} requests", script.requests.len()) };
    let mut checks = request.checks.iter().map(|check| match check {
        ResultCheck::Rows { expected, .. } => format!("expect {expected}"),
        ResultCheck::Version(version) => format!("expect ties {version}"),
        ResultCheck::Lock => "lock".to_owned(),
        ResultCheck::NoChildren { child } => format!("spare {child}"),
    });
    let text = |statement: &str| {
        if statement.starts_with("SELECT") { checks.next().unwrap() } else { statement.to_owned() }
    };
    request.text.split(';').map(text).collect::<Vec<_>>().join(";").replace(['"', '`'], "")
}

#[test]
fn batch_has_the_newest_change_of_each_key_in_the_order_of_keys() {
    assert_eq!(
        sql(MySql, UPSERT, "10:a,b 9:c,d 10:e,f 8:g,h 8"),
        "DELETE FROM t WHERE (id) IN ((8));INSERT INTO t (id,a,b) VALUES (9,'c','d'),(10,'e','f') \
         ON DUPLICATE KEY UPDATE a=VALUES(a),b=VALUES(b)"
    );
}

fn tied(ties: &[Tie]) -> TableTies {
    TableTies { ties: ties.into(), version: None }
}

/// Returns the offsets of the changes in each statement.
fn statements(dialect: Dialect, ties: fn() -> TableTies, records: &str) -> Vec<Vec<i64>> {
    let literals = Literals { dialect, options: &options(UPSERT) };
    let changes = tied_changes(ties, literals, records);
    let offsets = |group: Vec<&Change>| group.iter().map(|change| change.offset).collect();
    ChangeGroups::new(literals, &changes).groups.into_iter().map(offsets).collect()
}

#[test]
fn table_with_ties_gets_every_change_in_order() {
    let history = "9:a,b 8:a,b 7 6 9:c,d";
    let tree = || tied(&[Tie::SelfReference]);
    let before = || tied(&[Tie::Trigger]);
    let after = || tied(&[Tie::Trigger, Tie::AfterStatement]);
    assert_eq!(statements(Postgres, tree, history), [vec![0, 1], vec![2, 3], vec![4]]);
    assert_eq!(statements(MySql, tree, history), [vec![0, 1], vec![2], vec![3], vec![4]]);
    assert_eq!(statements(Postgres, before, history), [vec![0, 1], vec![2], vec![3], vec![4]]);
    assert_eq!(statements(Postgres, after, history), [[0], [1], [2], [3], [4]]);
}

fn versioned_ties() -> TableTies {
    TableTies { version: Some(TiesVersion { query: "SELECT".into(), result: "7".into() }), ..TableTies::default() }
}

#[test]
fn batch_that_is_reordered_or_deletes_checks_that_its_table_has_no_new_tie() {
    let literals = Literals { dialect: Postgres, options: &options(UPSERT) };
    let is_checked =
        |records| script(literals, &tied_changes(versioned_ties, literals, records)).ends_with("expect ties 7");
    assert_eq!(["1 2:a,b", "1:a,b 1:c,d", "2:a,b 3:a,b"].map(is_checked), [true, true, false]);
}

#[test]
fn check_of_ties_takes_its_own_request_only_behind_a_check_that_is_likely_to_fail() {
    let literals = Literals { dialect: MySql, options: &options(UPSERT) };
    let checks_by_request = |records, expects_refusal| {
        let changes = tied_changes(versioned_ties, literals, records);
        let mut script = Script::new(literals);
        script.expects_refusal = expects_refusal;
        script.add_changes(&changes);
        Vec::from_iter(script.requests.iter().map(|request| request.checks.len()))
    };
    assert_eq!(checks_by_request("1 2:?,b", false), [2]);
    assert_eq!(checks_by_request("1 2:?,b", true), [1, 1]);
    assert_eq!(checks_by_request("1 2:a,b", true), [1]);
}

#[tokio::test]
async fn violation_waits_for_a_bounded_time_unless_it_follows_a_cascade_that_waits() {
    let mut patience = WriterPatience::default();
    let held = [5, 6, 7].map(|offset| (offset, record("1:a,b")));
    let blocked = |offset| BlockedChange {
        rejection: Rejection::bad(offset, String::new()),
        would_cascade: offset == 6,
        awaits_relative: false,
    };
    let overdue = [0, 2, 3, 1000].map(|seconds| {
        let now = Monotonic(0) + Duration::from_secs(seconds);
        Vec::from_iter(patience.note_attempt(now, &held, [5, 6, 7].map(blocked).into()).iter().map(|it| it.offset))
    });
    assert_eq!(overdue, [vec![], vec![], vec![5], vec![5]]);
}

#[tokio::test]
async fn row_of_a_complete_log_awaits_its_parent_unless_rejected_records_are_skipped() {
    let held = [(5, record("1:a,b"))];
    let orphan = || {
        vec![BlockedChange { rejection: Rejection::bad(5, String::new()), would_cascade: false, awaits_relative: true }]
    };
    for skips_rejected in [false, true] {
        let mut patience = WriterPatience::default();
        patience.skips_rejected = skips_rejected;
        patience.note_attempt(Monotonic(0), &held, orphan());

        let overdue = patience.note_attempt(Monotonic(0) + Duration::from_secs(1000), &held, orphan());

        assert_eq!(overdue.len(), usize::from(skips_rejected));
    }
}

#[test]
fn change_is_replaced_only_by_one_that_leaves_none_of_its_effects() {
    let literals = Literals { dialect: Postgres, options: &options(UPSERT) };
    let replaced = |ties, records| Vec::from_iter(replaced_offsets(&tied_changes(ties, literals, records)));
    assert_eq!(replaced(TableTies::default, "1:a,b 2 1:?,c 2:a,b 3:?,a 3:?,b 4:?,a 4:a,? 5:a,b 5"), [1, 4, 8]);
    assert_eq!(replaced(|| tied(&[Tie::Referenced]), "1:a,b 2 1:c,d 2:a,b 2:c,d"), [3]);
}

#[test]
fn unavailable_value_leaves_its_column() {
    let update = "insert.mode=update pk.mode=record_key pk.fields=id";
    assert_eq!(sql(Postgres, update, "1:?,x"), "UPDATE t SET b='x' WHERE id=CAST(1 AS int4)");
}

#[test]
fn upsert_without_a_value_inserts_no_row() {
    assert_eq!(sql(MySql, UPSERT, "1:?,x"), "UPDATE t SET b='x' WHERE id=1;expect 1");
    assert_eq!(sql(MySql, UPSERT, "1:,x+__ottla.unavailable.a=1"), "UPDATE t SET b='x' WHERE id=1;expect 1");
}

#[test]
fn insert_refuses_a_value_that_a_header_marks() {
    let literals = Literals { dialect: MySql, options: &options("") };
    let record = record("1:,x+__ottla.unavailable.a=1");
    let event = Event::of(literals.options, 0, &record).unwrap().unwrap();
    let shape = table(literals, &event).bind(&found(&[("a", "text"), ("b", "text")]), TableTies::default());
    assert!(Change::new(literals, 0, &event, shape.into()).is_err());
}

#[test]
fn placeholder_is_known_in_each_encoding() {
    let placeholder = Placeholder::new("unchanged".into());
    let text = |text: &str| Value::String(text.into());
    let uuids = Value::Array(vec![text("8d7b3d6b-83c0-3517-aac0-7e1aac94b773")]);
    for value in [text("dW5jaGFuZ2Vk"), text("756e6368616e676564"), text(r#"{"unchanged":"unchanged"}"#), uuids] {
        assert!(placeholder.is(&value), "{value:?}");
    }
    assert!(!placeholder.is(&Value::Array(Vec::new())));
}

#[test]
fn create_follows_only_the_delete_of_its_own_old_key() {
    let start = |before: &str| {
        let records: Vec<_> = (0..).zip(before.split_whitespace().map(record)).collect();
        departure(&records, &record("2:?,x+__debezium.oldkey=1"))
    };
    assert_eq!(start("1:a,b 1+__debezium.newkey=2 1+__debezium.newkey=2"), Some(1));
    assert_eq!(start("5+__debezium.newkey=6 1+__debezium.newkey=2"), Some(1));
    assert_eq!([start("5+__debezium.newkey=6"), start("1"), start("")], [None; 3]);
}

#[test]
fn row_with_the_key_nan_can_depart() {
    let delete = (0, record("1+__debezium.newkey=2").with_key(f64::NAN));
    assert_eq!(departure_length(&[delete.clone(), delete]), 2);
}

#[test]
fn row_with_a_new_key_keeps_its_unavailable_value() {
    let literals = Literals { dialect: MySql, options: &options(UPSERT) };
    let mut changes = changes(literals, "1 2:?,x+__debezium.oldkey=1");
    let delete = changes.remove(0);
    changes[0].old = Some(delete.into());
    let script = script(literals, &changes);
    assert!(script.contains(";UPDATE t SET id=2,b='x' WHERE id=1;") && script.ends_with("expect 1"), "{script}");
}

#[test]
fn changed_key_is_one_update_only_if_a_delete_could_reach_other_rows() {
    let literals = Literals { dialect: MySql, options: &options(UPSERT) };
    let sql = |ties| {
        let mut changes = tied_changes(ties, literals, "1 2:x,y+__debezium.oldkey=1");
        let create = changes.pop().unwrap();
        push_arrival(&mut changes, create, Some(0));
        script(literals, &changes)
    };
    let update = sql(|| tied(&[Tie::Referenced]));
    assert!(update.ends_with(";UPDATE t SET id=2,a='x',b='y' WHERE id=1"), "{update}");
    assert!(sql(TableTies::default).starts_with("DELETE FROM t WHERE (id) IN ((1));INSERT"));
}

#[test]
fn columns_that_the_database_fills_are_not_assigned() {
    let upsert = |key, other| {
        let literals = Literals { dialect: Postgres, options: &options(UPSERT) };
        script(
            literals,
            &changes_of(&found(&[("id", key), ("a", other), ("b", "text")]), TableTies::default, literals, "1:x,y"),
        )
    };
    let conflict = "ON CONFLICT (id) DO UPDATE SET b=EXCLUDED.b";
    assert_eq!(
        upsert("generated", "generated"),
        format!("INSERT INTO t (b) OVERRIDING SYSTEM VALUE VALUES ('y') {conflict}")
    );
    assert!(upsert("int4", "identity").ends_with(&format!("VALUES (1,'x','y') {conflict}")));
}

#[test]
fn mysql_does_not_update_the_row_of_another_key() {
    let literals = Literals { dialect: MySql, options: &options(UPSERT) };
    let ties = || tied(&[Tie::SecondUniqueIndex]);
    assert!(
        script(literals, &tied_changes(ties, literals, "1:x,y"))
            .contains("UPDATE id=IF(~0+(NOT(id<=>VALUES(id))),id,NULL),a=")
    );
}

#[test]
fn name_from_a_record_stays_one_name() {
    let name = TableName::parse("copy.${source.schema}_${source.table}")
        .filled(|field| Some(if field == "table" { r#"a."b"# } else { "s" }));
    assert_eq!(name.unwrap().sql(Postgres, &options("")), r#""copy"."s_a.""b""#);
}

/// Applies a change to a model of the table.
fn apply<'a>(table: &mut BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>, change: &'a Change) {
    if change.action == Action::Delete {
        table.remove(change.key());
    } else {
        table
            .entry(change.key())
            .or_default()
            .extend(change.cells().filter_map(|(column, literal)| Some((column.name.as_str(), literal?))));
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
            for group in ChangeGroups::new(literals, &changes).groups {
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
fn table_in_another_database_of_mysql_holds_all_characters() {
    let options = options("table.name.format=other.t");
    let record = record("1:a,b");
    let event = Event::of(&options, 0, &record).unwrap().unwrap();
    let sql = table(Literals { dialect: MySql, options: &options }, &event).change(&found(&[])).unwrap();
    assert!(sql.ends_with(") CHARACTER SET utf8mb4"), "{sql}");
}

#[test]
fn long_columns_of_a_created_key_fit_the_index_of_mysql() {
    let options = options("insert.mode=upsert pk.mode=record_value");
    let created = |kinds: &[Type]| {
        let fields = kinds.iter().zip('a'..).map(|(kind, name)| Field::new(name.to_string(), Schema::of(kind.clone())));
        let schema = Schema::of(Type::Struct(fields.collect()));
        let record = Record::new("t", Data::new(schema, Value::Struct(vec![Value::Int32(0); kinds.len()])));
        let event = Event::of(&options, 0, &record).unwrap().unwrap();
        table(Literals { dialect: MySql, options: &options }, &event).change(&found(&[])).unwrap()
    };
    let list = Type::Array(Schema::of(Type::Int32).into());
    assert_eq!(created(&[Type::String, Type::String, Type::String, Type::Int64]).matches("VARCHAR(255)").count(), 3);
    assert_eq!(created(&[Type::String, Type::String, Type::String, list]).matches("VARCHAR(192)").count(), 4);
    assert_eq!(created(&[Type::Bytes, Type::Bytes, Type::Bytes, Type::Int32]).matches("VARBINARY(1022)").count(), 3);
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
