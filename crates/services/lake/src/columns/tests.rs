//! Records pass the columns and a Parquet file, and the reader of the `parquet` crate prints them.

use super::{Batch, Builder, Layout, Shaping, Tape};
use crate::files::{FileWriter, Footer, Group, Purpose, Window};
use crate::format::metadata::Properties;
use bytes::Bytes;
use ottla_connector::data::{Data, Decimal, Field, Logical, Schema, Type, Value};
use parquet::file::reader::{FileReader, SerializedFileReader};
use std::sync::Arc;

fn empty() -> Builder {
    Builder::new(&[], 0, &Shaping::default())
}

fn read(bytes: Bytes, layout: &Arc<Layout>) -> Vec<Batch> {
    let footer = Footer::parse(&bytes).unwrap();
    let group = Group { footer: &footer, number: 0, layout, window: Window { start: 0, bytes }.into() };
    group.batches().unwrap().map(Result::unwrap).collect()
}

/// Adds a struct with these fields.
fn push_fields(builder: &mut Builder, fields: Vec<Field>, values: Vec<Value>) {
    let schema = Schema::of(Type::Struct(fields));
    builder.declare(&schema, &Shaping::default());
    let mut tape = Tape::default();
    let root = tape.add_data(&Data::new(schema, Value::Struct(values)));
    builder.push(&mut tape, &[root]);
}

fn push(builder: &mut Builder, lines: &str) {
    for line in lines.lines() {
        let mut tape = Tape::default();
        let root = tape.add_json(line.trim().as_bytes()).unwrap();
        builder.push(&mut tape, &[root]);
    }
}

fn file(batch: Batch) -> Bytes {
    let mut writer = FileWriter::new(&batch.layout, Purpose::Rows, &Properties::new()).unwrap();
    writer.write(batch).unwrap();
    writer.finish().unwrap().bytes
}

fn printed(batch: Batch) -> Vec<String> {
    let reader = SerializedFileReader::new(file(batch)).unwrap();
    reader.get_row_iter(None).unwrap().map(|row| row.unwrap().to_string()).collect()
}

fn rows(lines: &str) -> Vec<String> {
    let mut builder = empty();
    push(&mut builder, lines);
    printed(builder.take())
}

#[test]
fn new_field_is_null_in_earlier_rows_at_any_depth() {
    let found = rows("{\"a\":[{\"x\":1},null]}\n{}\n{\"a\":[{\"x\":2},{\"y\":[true]}],\"b\":\"é\\n\"}");
    let last = "{a: [{x: 2, y: null}, {x: null, y: [true]}], b: \"é\n\"}";
    assert_eq!(found, ["{a: [{x: 1, y: null}, null], b: null}", "{a: null, b: null}", last]);
}

#[test]
fn old_file_is_read_in_a_newer_schema() {
    let mut builder = empty();
    push(&mut builder, "{\"a\":[{\"x\":[1,2]},null,{}]}\n{\"a\":[]}");
    let bytes = file(builder.take());
    push(&mut builder, r#"{"a":[{"y":{"z":1}}],"b":[1]}"#);
    let batch = read(bytes, &builder.take().layout).remove(0);
    assert_eq!(printed(batch), ["{a: [{x: [1, 2], y: null}, null, {x: null, y: null}], b: null}", "{a: [], b: null}"]);
}

#[test]
fn integers_become_doubles_unless_their_column_is_kept() {
    assert_eq!(rows("{\"p\":1}\n{\"p\":1.5}"), ["{p: 1.0}", "{p: 1.5}"]);
    let mut builder = empty();
    push(&mut builder, r#"{"p":1}"#);
    builder.take();
    builder.keep_types(&[1].into());
    push(&mut builder, r#"{"p":1.5}"#);
    assert_eq!(printed(builder.take()), ["{p: null, p__double: 1.5}"]);
}

#[test]
fn no_number_is_rounded() {
    for number in ["18446744073709551616", "0.10000000000000000001", "1e999", "1e-999", "9007199254740993.0"] {
        assert_eq!(rows(&format!("{{\"n\":{number}}}")), [format!("{{n: \"{number}\"}}")]);
    }
    assert_eq!(
        rows("{\"n\":0.10000000000000001}\n{\"n\":9007199254740993}")[1],
        "{n: null, n__long: 9007199254740993}"
    );
}

#[test]
fn names_that_readers_would_confuse_are_changed() {
    let found = rows(r#"{"id":1,"ID":2,"a.b":3,"":4,"_kafka_offset":5,"_pos":6,"名前":7}"#);
    assert_eq!(found, ["{id: 1, ID_2: 2, a_b: 3, _: 4, value_kafka_offset: 5, value_pos: 6, 名前: 7}"]);
}

#[test]
fn changed_names_and_siblings_are_found_again_after_a_restart() {
    let lines = "{\"id\":1,\"ID\":2,\"a.b\":{\"c.d\":3}}\n{\"ID\":\"x\",\"_kafka_key\":[[1]]}";
    let mut builder = empty();
    push(&mut builder, lines);
    let first = builder.take();
    let mut builder = Builder::new(&first.layout.fields, 100, &Shaping::default());
    push(&mut builder, lines);
    assert_eq!(builder.take(), first);
}

#[test]
fn values_without_a_column_are_kept_as_text() {
    let found = rows(r#"{"a":1,"a":2,"m":{"k":1,"x":[1,"b"]},"s":"\ud800","e":[],"n":null}"#);
    assert_eq!(found, [r#"{a: 1, m: {k: 1}, _kafka_rest: "{"a":2,"m":{"x":[1,"b"]},"s":"\ud800","e":[]}"}"#]);
    let deep = format!("{{\"d\":{}1{}}}", "[".repeat(100_000), "]".repeat(100_000));
    assert_eq!(rows(&deep), [format!("{{_kafka_rest: \"{deep}\"}}")]);
}

#[test]
fn struct_has_at_most_a_thousand_members() {
    let fields: Vec<String> = (0..1001).map(|number| format!("\"f{number}\":1")).collect();
    assert!(rows(&format!("{{{}}}", fields.join(",")))[0].ends_with(r#"f999: 1, _kafka_rest: "{"f1000":1}"}"#));
}

#[test]
fn long_list_that_is_null_in_many_columns_takes_little_memory() {
    let fields: Vec<String> = (0..900).map(|number| format!("\"f{number}\":1")).collect();
    let mut builder = empty();
    push(&mut builder, &format!("{{\"a\":[{{{}}}{}]}}", fields.join(","), ",{}".repeat(20_000)));
    assert!(builder.size() < 1 << 20);
    assert_eq!(builder.take().layout.fields[0].name, "_kafka_rest");
}

#[test]
fn broken_json_is_refused() {
    for text in
        ["", "{", "{\"a\":01}", "{\"a\":1,}", "[1 2]", "{\"a\":\"\t\"}", "{} x", "{\"a\":NaN}", "\"\\x\"", "-", "1.e3"]
    {
        assert!(Tape::default().add_json(text.as_bytes()).is_err(), "{text}");
    }
}

#[test]
fn schema_of_connect_makes_its_columns_also_for_nulls_and_widens_them() {
    let data = |id: Type, value: Value| {
        let tags = Type::Map(Schema::of(Type::String).into(), Schema::of(Type::Int32).into());
        let price = Field::new("price", Schema::from(Logical::Decimal(2)));
        let fields = vec![Field::new("id", Schema::of(id)), price, Field::new("tags", Schema::of(tags))];
        Data::new(
            Schema::of(Type::Struct(fields)),
            Value::Struct(vec![value, Decimal::new(-150, 2).into(), Value::Null]),
        )
    };
    let mut builder = empty();
    for data in [data(Type::Int32, Value::Int32(1)), data(Type::Int64, Value::Int64(1 << 40))] {
        let mut tape = Tape::default();
        builder.declare(data.schema.as_ref().unwrap(), &Shaping::default());
        let root = tape.add_data(&data);
        builder.push(&mut tape, &[root]);
    }
    assert_eq!(
        printed(builder.take()),
        ["{id: 1, price: -1.50, tags: null}", "{id: 1099511627776, price: -1.50, tags: null}"]
    );
}

fn wide(count: usize) -> String {
    (0..count).map(|number| format!("\"f{number}\":1")).collect::<Vec<_>>().join(",")
}

#[test]
fn wide_object_leaves_room_for_the_fields_above_it_and_is_reported() {
    let mut builder = empty();
    push(&mut builder, &format!("{{\"a\":{{\"b\":{{{0}}},\"c\":{{{0}}},\"late\":1}},\"last\":1}}", wide(1100)));
    let layout = builder.take().layout;
    assert!(layout.find("a.late").and(layout.find("last")).is_some() && layout.paths.len() < 1510);
    assert!(Shaping::default().differences(&layout.fields)[0].ends_with("such as a.b:json"));
}

#[test]
fn narrow_file_is_read_in_small_steps_under_a_wide_schema() {
    let mut builder = empty();
    push(&mut builder, &format!("{{\"a\":[{{\"v\":1}}{}]}}\n", ",{}".repeat(99)).repeat(50));
    let bytes = file(builder.take());
    push(&mut builder, &format!("{{\"a\":[{{{}}}]}}", wide(100)));
    let batches = read(bytes, &builder.take().layout);
    assert!(batches.iter().all(|batch| batch.size() < 1 << 20));
    assert_eq!(batches.iter().map(|batch| batch.rows).sum::<usize>(), 50);
}

#[test]
fn decimals_of_two_scales_share_a_column() {
    let mut builder = empty();
    let mut add = |scale| {
        let fields = vec![Field::new("d", Schema::from(Logical::Decimal(scale)))];
        push_fields(&mut builder, fields, vec![Decimal::new(1234, scale).into()]);
        builder.take()
    };
    let [first, second, third] = [1, 3, 2].map(&mut add);
    let rows = [read(file(first), &third.layout).remove(0), second, third].map(printed);
    assert_eq!(rows.concat(), ["{d: 123.400}", "{d: 1.234}", "{d: 12.340}"]);
}

#[test]
fn renamed_field_keeps_its_column_and_its_former_name_can_be_used_again() {
    let field = |(name, number): &(&str, i32)| {
        let parameters = vec![("io.confluent.connect.protobuf.Tag".to_owned(), number.to_string())];
        Field::new(*name, Schema { parameters, ..Schema::of(Type::Int32) })
    };
    let mut builder = empty();
    for version in [&[("a", 1)][..], &[("b", 1)], &[("a", 1)], &[("a", 2), ("b", 1)]] {
        push_fields(
            &mut builder,
            version.iter().map(field).collect(),
            version.iter().map(|(_, n)| Value::Int32(*n)).collect(),
        );
    }
    assert_eq!(printed(builder.take()), ["{b: 1, a: null}", "{b: 1, a: null}", "{b: 1, a: null}", "{b: 1, a: 2}"]);
}

#[test]
fn times_at_the_ends_of_the_calendar_are_times() {
    let texts = ["9999-12-31T23:59:59Z", "+10000-01-01T01:00:00+01:00", "0001-01-01T00:00:00Z", "infinity"];
    let micros = [253_402_300_799_000_000, 253_402_300_800_000_000, -62_135_596_800_000_000, i64::MAX];
    assert_eq!(texts.map(super::convert::instant), micros.map(Some));
}
