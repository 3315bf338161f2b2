//! The values, names and texts of Confluent's converter with default settings.

use super::Protobuf;
use crate::Settings as _;
use crate::convert::registry::mapping::{Mapping, PRECISION, parameter};
use crate::data::{Data, Field, Logical, Schema, Type};
use ottla_schema::value::Codec;
use ottla_schema::{Format, Schema as Registered};
use serde_json::{Value as Json, json};

fn converter() -> Protobuf {
    Protobuf::read(&Default::default()).unwrap()
}

fn parsed(text: &str) -> Registered {
    Registered::parse(Format::Protobuf, text, &[]).unwrap()
}

fn read(declarations: &str, value: &Json) -> Data {
    let text = format!("syntax = \"proto3\"; {declarations}");
    let mut bytes = Vec::new();
    Codec::new(parsed(&text)).unwrap().write(value, &mut bytes).unwrap();
    converter().decode(&mut converter().reader(parsed(&text)).unwrap(), &bytes).unwrap()
}

/// Returns the stored text for a schema, on one line.
fn defined(schema: Option<&Schema>) -> String {
    parsed(&converter().define(schema).unwrap().text).canonical().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn written_and_read(data: &Data) -> Data {
    let own = converter().define(data.schema.as_deref()).unwrap();
    let mut bytes = Vec::new();
    converter().encode(&converter().writer(parsed(&own.text), &own).unwrap(), data, &mut bytes).unwrap();
    converter().decode(&mut converter().reader(parsed(&own.text)).unwrap(), &bytes).unwrap()
}

#[test]
fn exact_types_keep_unsigned_numbers_and_microseconds() {
    let text = r#"syntax = "proto3"; import "google/protobuf/wrappers.proto"; import "google/protobuf/timestamp.proto";
        import "google/type/timeofday.proto"; message M { uint64 a = 1; google.protobuf.UInt64Value b = 2;
        google.protobuf.Timestamp c = 3; google.type.TimeOfDay d = 4; }"#;
    let max = u64::MAX.to_string();
    let value = json!({"a": max, "b": max, "c": "1969-12-31T23:59:59.123456789Z", "d": {"minutes": 1, "nanos": 1999}});
    let mut bytes = Vec::new();
    Codec::new(parsed(text)).unwrap().write(&value, &mut bytes).unwrap();
    let exact = Protobuf::read(&[("ottla.exact.types".to_owned(), "true".to_owned())].into()).unwrap();
    let data = exact.decode(&mut exact.reader(parsed(text)).unwrap(), &bytes).unwrap();
    assert_eq!(data.to_string(), format!("Struct{{a={max},b={max},c=-876544,d=60000001}}"));
    let usual = converter().decode(&mut converter().reader(parsed(text)).unwrap(), &bytes).unwrap();
    assert_eq!(usual.json().unwrap(), r#"{"a":-1,"b":-1,"c":-877,"d":60000}"#);
}

#[test]
fn wrapper_is_read_as_its_value() {
    let file = r#"import "google/protobuf/wrappers.proto"; message M { google.protobuf.StringValue city = 1;
        google.protobuf.UInt32Value n = 2; repeated google.protobuf.BoolValue all = 3; }"#;
    let data = read(file, &json!({"city": "Oslo", "all": [false]}));
    assert_eq!(data.json().unwrap(), r#"{"city":"Oslo","n":null,"all":[false]}"#);
    assert!(defined(data.schema.as_deref()).contains("string city = 1; int64 n = 2; repeated bool all = 3;"));
}

#[test]
fn enums_oneofs_maps_and_integer_types_are_written_as_they_were_read() {
    let file = "message M { E e = 1; oneof pick { sint32 a = 2; fixed64 b = 3; } map<string, uint32> by_name = 4; }
        enum E { A = 0; B = 1; }";
    let data = read(file, &json!({"e": "B", "a": -1, "byName": {"k": 4_000_000_000_u32}}));
    let expected = "syntax = \"proto3\"; message M { E e = 1; repeated ByNameEntry by_name = 4; \
        oneof pick { sint32 a = 2; fixed64 b = 3; } message ByNameEntry { string key = 1; uint32 value = 2; } \
        enum E { A = 0; B = 1; } }";
    assert_eq!(defined(data.schema.as_deref()), expected);
    assert_eq!(data.json().unwrap(), r#"{"pick_0":{"a":-1,"b":null},"e":"B","by_name":{"k":4000000000}}"#);
    assert_eq!(written_and_read(&data), data);
}

#[test]
fn structs_without_a_name_and_decimals_have_confluents_text() {
    let mut price = Schema::from(Logical::Decimal(2));
    price.parameters.push((PRECISION.to_owned(), "9".to_owned()));
    let map = Schema::of(Type::Map(Schema::of(Type::String).into(), Schema::of(Type::Int8).into()));
    let schema = Schema::of(Type::Struct(vec![Field::new("price", price), Field::new("m", map)]));
    let expected = r#"syntax = "proto3"; import "confluent/type/decimal.proto"; message ConnectDefault1 {
        confluent.type.Decimal price = 1 [(confluent.field_meta) = {
            params: [ { value: "9", key: "precision" }, { value: "2", key: "scale" } ] }];
        repeated ConnectDefault2Entry m = 2;
        message ConnectDefault2Entry { string key = 1;
            int32 value = 2 [(confluent.field_meta) = { params: [ { key: "connect.type", value: "int8" } ] }]; } }"#;
    assert_eq!(defined(Some(&schema)), expected.split_whitespace().collect::<Vec<_>>().join(" "));
}

#[test]
fn struct_of_protobuf_is_read_to_its_depth_and_has_one_text() {
    let file = r#"import "google/protobuf/struct.proto"; message M { google.protobuf.Struct free = 1; }"#;
    let flat = read(file, &json!({"free": {"a": "x"}}));
    let kind = r#""null_value":null,"number_value":null,"string_value":"x","bool_value":null"#;
    let value = format!(r#"{{"kind_0":{{{kind},"struct_value":null,"list_value":null}}}}"#);
    assert_eq!(flat.json().unwrap(), format!(r#"{{"free":{{"fields":{{"a":{value}}}}}}}"#));
    let deep = read(file, &json!({"free": {"a": [{"b": [["x"]]}]}}));
    assert!(deep.json().unwrap().contains(&value));
    assert_eq!(defined(deep.schema.as_deref()), defined(flat.schema.as_deref()));
    assert_eq!(written_and_read(&deep).value, deep.value);
}

#[test]
fn message_that_contains_itself_keeps_all_levels() {
    let data = read("message Node { int32 n = 1; Node next = 2; }", &json!({"n": 1, "next": {"next": {"n": 3}}}));
    assert_eq!(data.json().unwrap(), r#"{"n":1,"next":{"n":0,"next":{"n":3,"next":null}}}"#);
    assert!(defined(data.schema.as_deref()).ends_with("message Node { int32 n = 1; Node next = 2; }"));
}

#[test]
fn similar_names_stay_apart() {
    let file = "message M { string id = 1; string ID = 2; A.E a = 3; F b = 4; } message A { enum E { NONE = 0; } }
        enum F { NONE = 0; }";
    let data = read(file, &json!({"id": "small", "ID": "large"}));
    assert_eq!(written_and_read(&data).json().unwrap(), r#"{"id":"small","ID":"large","a":"NONE","b":"NONE"}"#);
    let second = &data.schema.as_ref().unwrap().fields()[1];
    assert_eq!(parameter(&second.schema, super::settings::TAG), Some("2"));
}
