//! The three mappings without a registry. `tests/connect/tasks/registry.rs` has them in tasks.

use super::avro::Avro;
use super::json_schema::JsonSchema;
use super::mapping::{Mapped, Mapping, PRECISION};
use super::protobuf::Protobuf;
use crate::data::{Data, Decimal, Field, Logical, Schema, Type, Value};
use ottla_schema::{Format, Schema as Registered};

fn mapping<M: Mapping>(switches: &[&str]) -> M {
    M::read(&switches.iter().map(|name| ((*name).to_owned(), "true".to_owned())).collect()).unwrap()
}

/// Returns a schema as a registry returns it.
fn stored(format: Format, text: &str) -> Registered {
    let schema = Registered::parse(format, text, &[]).unwrap();
    schema.validate().unwrap_or_else(|error| panic!("{error} in {text}"));
    Registered::parse(format, &schema.canonical(), &[]).unwrap()
}

/// Writes with the data's own schema or with `latest`, and returns the reader for it and the payload.
fn written<M: Mapping>(mapping: &M, data: &Data, latest: Option<&str>) -> Mapped<(M::Reader, Vec<u8>)> {
    let (own, mut bytes) = (mapping.define(data.schema.as_deref())?, Vec::new());
    let registered = || stored(own.format, latest.unwrap_or(&own.text));
    mapping.encode(&mapping.writer(registered(), &own)?, data, &mut bytes)?;
    Ok((mapping.reader(registered())?, bytes))
}

fn through<M: Mapping>(switches: &[&str], data: &Data, latest: Option<&str>) -> Mapped<Data> {
    let mapping = mapping::<M>(switches);
    written(&mapping, data, latest).and_then(|(mut reader, bytes)| mapping.decode(&mut reader, &bytes))
}

fn read<M: Mapping>(format: Format, schema: &str, bytes: &[u8]) -> Mapped<Data> {
    let mapping = mapping::<M>(&[]);
    mapping.decode(&mut mapping.reader(stored(format, schema))?, bytes)
}

fn price() -> Schema {
    let mut schema = Schema::from(Logical::Decimal(2));
    schema.parameters.push((PRECISION.to_owned(), "40".to_owned()));
    schema
}

fn row<N: AsRef<str>>(columns: impl IntoIterator<Item = (N, Schema, Value)>) -> Data {
    let (fields, values) =
        columns.into_iter().map(|(name, schema, value)| (Field::new(name.as_ref(), schema), value)).unzip();
    Data::new(Schema::of(Type::Struct(fields)).named("shop.orders.Value"), Value::Struct(values))
}

/// Returns a row that has each type as a required column, an optional one and, apart from collections, a null.
fn all_types() -> Data {
    let (of, text) = (Schema::of, |text: &str| Value::String(text.to_owned()));
    let columns = [
        (of(Type::Boolean), Value::Boolean(false)),
        (of(Type::Int8), Value::Int8(i8::MIN)),
        (of(Type::Int16), Value::Int16(i16::MAX)),
        (of(Type::Int32), Value::Int32(i32::MIN)),
        (of(Type::Int64), Value::Int64(i64::MIN)),
        (of(Type::Float32), Value::Float32(0.1)),
        (of(Type::Float64), Value::Float64(f64::NEG_INFINITY)),
        (of(Type::String), text("Žižkov \"\n😀")),
        (of(Type::Bytes), Value::Bytes(vec![0, 255])),
        (price(), Decimal::new(i128::MIN, 2).into()),
        (Logical::Date.into(), Value::Date(-31_000)),
        (Logical::Time.into(), Value::Time(86_399_999)),
        (Logical::Timestamp.into(), Value::Timestamp(-1)),
        (of(Type::Array(of(Type::Int16).into())), Value::Array(vec![Value::Int16(0), Value::Int16(-1)])),
        (
            of(Type::Map(of(Type::String).into(), price().into())),
            Value::Map(vec![(text(""), Decimal::new(0, 2).into())]),
        ),
        (
            of(Type::Map(of(Type::Int32).into(), of(Type::String).into())),
            Value::Map(vec![(Value::Int32(7), text("a"))]),
        ),
        (of(Type::Map(of(Type::Boolean).into(), of(Type::Bytes).into())), Value::Map(Vec::new())),
        (of(Type::Struct(vec![Field::new("x", of(Type::Float64))])), Value::Struct(vec![Value::Float64(1e300)])),
    ];
    let variants = columns.into_iter().flat_map(|(schema, value)| {
        let null = schema.items().is_none().then(|| (schema.clone().optional(), Value::Null));
        [(schema.clone().optional(), value.clone()), (schema, value)].into_iter().chain(null)
    });
    row(variants.enumerate().map(|(at, (schema, value))| (format!("c{at}"), schema, value)))
}

#[test]
fn row_with_all_types_comes_out_equal() {
    let data = all_types();
    assert_eq!(through::<Avro>(&[], &data, None).unwrap(), data);
    assert_eq!(through::<JsonSchema>(&[], &data, None).unwrap(), data);
    for switch in ["optional.for.nullables", "wrapper.for.nullables"] {
        let back = through::<Protobuf>(&[switch], &data, None).unwrap();
        assert_eq!((&back.value, back.json()), (&data.value, data.json()));
    }
}

#[test]
fn key_that_is_no_struct_comes_out_equal() {
    for data in [Data::from("a"), Data::from(7_i64), Data::from(vec![1, 2])] {
        let all = [through::<Avro>, through::<JsonSchema>, through::<Protobuf>]
            .map(|through| through(&[], &data, None).unwrap());
        assert_eq!(all.each_ref(), [&data; 3]);
    }
}

#[test]
fn avro_has_the_schema_of_confluents_converter_and_the_bytes_of_the_specification() {
    let count = Schema { default: Value::Int16(1), ..Schema::of(Type::Int16).optional() };
    let data = row([("count", count, Value::Int16(-65)), ("price", price().optional(), Decimal::new(3, 0).into())]);
    let expected = concat!(
        r#"{"type":"record","name":"Value","namespace":"shop.orders","fields":["#,
        r#"{"name":"count","type":[{"type":"int","connect.default":1,"connect.type":"int16"},"null"],"default":1},"#,
        r#"{"name":"price","type":["null",{"type":"bytes","scale":2,"precision":40,"connect.version":1,"#,
        r#""connect.parameters":{"scale":"2","connect.decimal.precision":"40"},"#,
        r#""connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}],"default":null}],"#,
        r#""connect.name":"shop.orders.Value"}"#
    );
    let avro = mapping::<Avro>(&[]);
    assert_eq!(stored(Format::Avro, &avro.define(data.schema.as_deref()).unwrap().text).canonical(), expected);
    assert_eq!(written(&avro, &data, None).unwrap().1, [0, 0x81, 1, 2, 4, 1, 0x2c]);
}

#[test]
fn null_becomes_the_default_unless_that_is_switched_off() {
    let data = row([("n", Schema { default: Value::Int32(5), ..Schema::of(Type::Int32).optional() }, Value::Null)]);
    for through in [through::<Avro>, through::<JsonSchema>, through::<Protobuf>] {
        let json = |switch| through(&["optional.for.nullables", switch], &data, None).unwrap().json().unwrap();
        assert_eq!([json(""), json("ignore.default.for.nullables")], [r#"{"n":5}"#, r#"{"n":null}"#]);
    }
}

#[test]
fn data_is_written_to_a_chosen_schema_by_name() {
    let data = row([
        ("a", Schema::of(Type::Int32), Value::Int32(1)),
        ("b", Schema::of(Type::String), Value::String("Y".into())),
    ]);
    let avro = r#"{"type":"record","name":"R","fields":[{"name":"b","type":{"type":"enum","name":"E","symbols":["X","Y"]}},
        {"name":"c","type":"int","default":0},{"name":"a","type":["null","long"]}]}"#;
    let protobuf = r#"syntax = "proto3"; message R { E b = 5; int32 c = 6; sint64 a = 7; } enum E { X = 0; Y = 1; }"#;
    for back in [through::<Avro>(&[], &data, Some(avro)), through::<Protobuf>(&[], &data, Some(protobuf))] {
        assert_eq!(back.unwrap().json().unwrap(), r#"{"b":"Y","c":0,"a":1}"#);
    }
    assert!(through::<Avro>(&[], &data, Some(&avro.replace('Y', "Z"))).unwrap_err().0.starts_with("field b:"));
}

#[test]
fn invalid_names_are_scrubbed_on_request() {
    let data = row([("1st cost/€", Schema::of(Type::Int32), Value::Int32(1))]);
    for through in [through::<Avro>, through::<Protobuf>] {
        assert_eq!(
            through(&["scrub.invalid.names"], &data, None).unwrap().json().unwrap(),
            r#"{"x1st_cost_2F_E2_82_AC":1}"#
        );
    }
    assert!(through::<Protobuf>(&[], &data, None).unwrap_err().0.contains("scrub.invalid.names"));
}

#[test]
fn avro_unions_enums_and_fixed_are_read_and_written_again() {
    let schema = r#"{"type":"array","items":["null","string",{"type":"enum","name":"E","symbols":["A","B"]},{"type":"fixed","name":"F","size":1}]}"#;
    let data = read::<Avro>(Format::Avro, schema, &[3, 6, 0, 4, 2, 2, 6, 255, 0]).unwrap();
    assert_eq!(data.json().unwrap(), r#"[null,{"string":null,"E":"B","F":null},{"string":null,"E":null,"F":"/w=="}]"#);
    assert_eq!(
        written(&mapping::<Avro>(&["enhanced.avro.schema.support"]), &data, None).unwrap().1,
        [6, 0, 4, 2, 6, 255, 0]
    );
}

#[test]
fn nested_protobuf_message_with_oneof_and_map_is_read() {
    let schema = r#"syntax = "proto3"; message A {} message B { message C { map<string, uint32> m = 1; oneof o { bool x = 2; A y = 3; } } }"#;
    let data = read::<Protobuf>(Format::Protobuf, schema, &[4, 2, 0, 10, 5, 10, 1, b'k', 16, 9, 16, 0]).unwrap();
    assert_eq!(data.json().unwrap(), r#"{"o_0":{"x":false,"y":null},"m":{"k":9}}"#);
}

#[test]
fn confluents_options_are_read_without_their_import() {
    let schema = r#"syntax = "proto3"; message A { int32 n = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int8" }] }]; }"#;
    assert_eq!(
        read::<Protobuf>(Format::Protobuf, schema, &[0, 8, 1]).unwrap().value,
        Value::Struct(vec![Value::Int8(1)])
    );
}

#[test]
fn json_schema_with_references_alternatives_and_open_parts_is_read() {
    let schema = r##"{"allOf":[{"$ref":"#/$defs/a"},{"properties":{"b":{"type":["number","string"]},"c":{}}}],
        "$defs":{"a":{"properties":{"a":{"enum":["x",null],"default":"x"}}}}}"##;
    let json = read::<JsonSchema>(Format::Json, schema, br#"{"b":"1","c":[1]}"#).unwrap().json().unwrap();
    assert_eq!(
        json.replace("io.confluent.connect.json.OneOf.field.", ""),
        r#"{"a":"x","b":{"0":null,"1":"1"},"c":"[1]"}"#
    );
    let schemaless = Data::from(serde_json::json!({"a": [1, "b"]}));
    assert_eq!(through::<JsonSchema>(&[], &schemaless, None).unwrap(), schemaless);
}

#[test]
fn schema_that_contains_itself_makes_a_bad_record() {
    for result in [
        read::<Avro>(Format::Avro, r#"{"type":"record","name":"R","fields":[{"name":"a","type":["null","R"]}]}"#, &[0]),
        read::<JsonSchema>(Format::Json, r##"{"properties":{"a":{"$ref":"#"}}}"##, b"{}"),
    ] {
        assert!(result.unwrap_err().0.contains("contains itself"));
    }
}

#[test]
fn few_bytes_cannot_announce_endless_nulls() {
    let result =
        read::<Avro>(Format::Avro, r#"{"type":"array","items":"null"}"#, &[0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f, 0]);
    assert!(result.unwrap_err().0.contains("at byte 6"));
}

#[test]
fn damaged_payload_is_refused_or_follows_its_schema() {
    fn damage<M: Mapping>() {
        let mapping = mapping::<M>(&[]);
        let (mut reader, bytes) = written(&mapping, &all_types(), None).unwrap();
        for at in 0..bytes.len() {
            for damaged in [bytes[..at].to_vec(), [&bytes[..at], &[0xff], &bytes[at + 1..]].concat()] {
                assert!(mapping.decode(&mut reader, &damaged).ok().is_none_or(|data| data.json().is_ok()));
            }
        }
    }
    damage::<Avro>();
    damage::<JsonSchema>();
    damage::<Protobuf>();
}
