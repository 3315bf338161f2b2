//! Records pass the columns and a Parquet file, and the reader of the `parquet` crate prints them.

use super::{Batch, Builder, Tape};
use crate::files::{FileWriter, Footer, Purpose, Window};
use bytes::Bytes;
use ottla_connector::data::{Data, Decimal, Field, Logical, Schema, Type, Value};
use parquet::file::reader::{FileReader, SerializedFileReader};

fn push(builder: &mut Builder, lines: &str) {
    for line in lines.lines() {
        let mut tape = Tape::default();
        let root = tape.add_json(line.trim().as_bytes()).unwrap();
        builder.push(&mut tape, &[root]);
    }
}

fn file(batch: Batch) -> Bytes {
    let mut writer = FileWriter::new(&batch.layout, Purpose::Rows).unwrap();
    writer.write(batch).unwrap();
    writer.finish().unwrap().bytes
}

fn printed(batch: Batch) -> Vec<String> {
    let reader = SerializedFileReader::new(file(batch)).unwrap();
    reader.get_row_iter(None).unwrap().map(|row| row.unwrap().to_string()).collect()
}

fn rows(lines: &str) -> Vec<String> {
    let mut builder = Builder::new(&[], 0);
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
    let mut builder = Builder::new(&[], 0);
    push(&mut builder, "{\"a\":[{\"x\":[1,2]},null,{}]}\n{\"a\":[]}");
    let bytes = file(builder.take());
    push(&mut builder, r#"{"a":[{"y":{"z":1}}],"b":[1]}"#);
    let batch = Footer::parse(&bytes).unwrap().read(0, &Window { start: 0, bytes }, &builder.take().layout).unwrap();
    assert_eq!(printed(batch), ["{a: [{x: [1, 2], y: null}, null, {x: null, y: null}], b: null}", "{a: [], b: null}"]);
}

#[test]
fn integers_become_doubles_only_before_their_first_file() {
    assert_eq!(rows("{\"p\":1}\n{\"p\":1.5}"), ["{p: 1.0}", "{p: 1.5}"]);
    let mut builder = Builder::new(&[], 0);
    push(&mut builder, r#"{"p":1}"#);
    builder.take();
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
    let mut builder = Builder::new(&[], 0);
    push(&mut builder, lines);
    let first = builder.take();
    let mut builder = Builder::new(&first.layout.fields, 100);
    push(&mut builder, lines);
    assert_eq!(builder.take(), first);
}

#[test]
fn values_without_a_column_are_kept_as_text() {
    let found = rows(r#"{"a":1,"a":2,"m":{"k":1,"x":[1,"b"]},"s":"\ud800","e":[],"n":null}"#);
    assert_eq!(found, [r#"{a: 1, m: {k: 1}, _kafka_rest: "{"a":2,"m":{"x":[1,"b"]},"s":"\ud800"}"}"#]);
    let deep = format!("{{\"d\":{}1{}}}", "[".repeat(100_000), "]".repeat(100_000));
    assert_eq!(rows(&deep), [format!("{{_kafka_rest: \"{deep}\"}}")]);
}

#[test]
fn table_has_at_most_a_thousand_columns_of_values() {
    let fields: Vec<String> = (0..1001).map(|number| format!("\"f{number}\":1")).collect();
    assert!(rows(&format!("{{{}}}", fields.join(",")))[0].ends_with(r#"f999: 1, _kafka_rest: "{"f1000":1}"}"#));
}

#[test]
fn long_list_that_is_null_in_many_columns_takes_little_memory() {
    let fields: Vec<String> = (0..900).map(|number| format!("\"f{number}\":1")).collect();
    let mut builder = Builder::new(&[], 0);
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
    let mut builder = Builder::new(&[], 0);
    for data in [data(Type::Int32, Value::Int32(1)), data(Type::Int64, Value::Int64(1 << 40))] {
        let mut tape = Tape::default();
        let sample = tape.add_sample(data.schema.as_ref().unwrap());
        builder.declare(&tape, sample);
        let root = tape.add_data(&data);
        builder.push(&mut tape, &[root]);
    }
    assert_eq!(
        printed(builder.take()),
        ["{id: 1, price: -1.50, tags: null}", "{id: 1099511627776, price: -1.50, tags: null}"]
    );
}
