use super::Codec;
use crate::{Format, Schema};
use proptest::prelude::{any, proptest};
use serde_json::Value;

const AVRO: &str = r#"{"type":"record","name":"a.R","fields":[{"name":"n","type":"long"},
    {"name":"u","type":["null","string","R"],"default":null},{"name":"b","type":"bytes","default":""},
    {"name":"m","type":{"type":"map","values":{"type":"array","items":["null","float"]}},"default":{}}]}"#;
const PROTOBUF: &str = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto";
    message M { int64 big_id = 1; enum E { A = 0; B = 1; } E e = 2; map<int32, bytes> m = 3; oneof o { string s = 4; M inner = 5; }
    google.protobuf.Timestamp at = 6; google.protobuf.Struct free = 7; google.protobuf.Duration took = 8; google.protobuf.BoolValue ok = 9; }"#;

fn codec(format: Format, text: &str) -> Codec {
    Codec::new(Schema::parse(format, text, &[]).unwrap()).unwrap()
}

fn written(codec: &Codec, json: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    codec.write(&serde_json::from_str::<Value>(json).unwrap(), &mut bytes).map(|()| bytes)
}

fn round_trip(codec: &Codec, json: &str) -> String {
    let bytes = written(codec, json).unwrap();
    let text = codec.read_text(&bytes, usize::MAX).unwrap();
    assert_eq!(codec.read(&bytes).unwrap().to_string(), text);
    text
}

#[test]
fn avro_has_the_bytes_of_its_specification_and_names_the_branches_of_unions() {
    let avro = codec(Format::Avro, AVRO);
    assert_eq!(written(&avro, r#"{"n":-65,"u":{"string":"a"},"b":"ÿ"}"#).unwrap(), [0x81, 1, 2, 2, b'a', 2, 0xff, 0]);
    let nested =
        r#"{"n":1,"u":{"a.R":{"n":2,"u":null,"b":"","m":{}}},"b":"","m":{"k":[null,{"float":0.1},{"float":"NaN"}]}}"#;
    assert_eq!(round_trip(&avro, nested), nested);
    assert!(written(&avro, r#"{"n":1,"u":"a"}"#).unwrap_err().starts_with("u: Expected a union"));
    assert_eq!(written(&avro, r#"{"n":1.5}"#).unwrap_err(), "n: Expected long. Got 1.5");
    assert_eq!(written(&avro, r#"{"n":1,"v":null}"#).unwrap_err(), "Unknown field: v. Is it meant to be u?");
    assert!(written(&avro, r#"{"n":1,"u":null,"b":"","m":{},"more":1}"#).is_ok());
}

#[test]
fn endless_and_huge_values_are_refused() {
    let endless = codec(Format::Avro, r#"{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}"#);
    assert!(endless.read(&[]).unwrap_err().contains("nested"));
    let nulls = codec(Format::Avro, r#"{"type":"array","items":"null"}"#);
    assert!(nulls.read(&[0xfe, 0xff, 0xff, 0xff, 0x7f]).unwrap_err().contains("too many"));
    assert!(written(&codec(Format::Json, r##"{"not":{"$ref":"#"}}"##), "1").unwrap_err().contains("nested"));
}

#[test]
fn small_value_that_defaults_or_nesting_make_huge_is_refused() {
    let field = format!(
        r#"{{"name":"m","type":{{"type":"map","values":"null"}},"default":{{"{}":null}}}}"#,
        "k".repeat(1 << 20)
    );
    let maps = codec(
        Format::Avro,
        &format!(r#"{{"type":"array","items":{{"type":"record","name":"R","fields":[{field}]}}}}"#),
    );
    assert!(written(&maps, &format!("[{}{{}}]", "{},".repeat(200))).unwrap_err().contains("too many"));
    let nulls = format!(r#"{{"free":{{"a":[{}null]}}}}"#, "null,".repeat(200_000));
    assert!(written(&codec(Format::Protobuf, PROTOBUF), &nulls).unwrap_err().contains("too many"));
}

#[test]
fn protobuf_follows_its_json_mapping() {
    let protobuf = codec(Format::Protobuf, PROTOBUF);
    assert_eq!(written(&protobuf, r#"{"big_id":150,"e":"B"}"#).unwrap(), [0, 8, 0x96, 1, 16, 1]);
    assert_eq!(round_trip(&protobuf, "{}"), r#"{"bigId":"0","e":"A","m":{}}"#);
    let all = r#"{"bigId":"-9007199254740993","e":"B","m":{"1":"AA=="},"s":"","at":"1969-12-31T23:59:59.250Z","free":{"a":[null,1.5,{"b":"c"}]},"took":"-0.000001s","ok":false}"#;
    assert_eq!(round_trip(&protobuf, all), all);
    for wrong in [r#"{"x":1}"#, r#"{"s":"","inner":{}}"#, r#"{"bigId":1.5}"#, r#"{"at":"today"}"#, r#"{"e":"C"}"#] {
        assert!(written(&protobuf, wrong).is_err(), "{wrong}");
    }
}

#[test]
fn any_bytes_give_a_value_that_can_be_written_again_or_an_error() {
    let avro = codec(Format::Avro, AVRO);
    let protobuf = codec(Format::Protobuf, PROTOBUF);
    proptest!(|(bytes in proptest::collection::vec(0..20_u8, 0..24), flip in any::<u8>())| {
        if let Ok(value) = avro.read(&bytes) {
            assert_eq!(round_trip(&avro, &value.to_string()), value.to_string());
        }
        drop(protobuf.read(&[&[0, flip], &bytes[..]].concat()));
    });
}

#[test]
fn output_ends_at_its_limit_before_the_buffer_grows() {
    let field = serde_json::json!({"name": "s", "type": "string", "default": "x".repeat(100_000)});
    let schema = format!(r#"{{"type":"array","items":{{"type":"record","name":"D","fields":[{field}]}}}}"#);
    let mut out = Vec::new();
    let error = codec(Format::Avro, &schema).write(&vec![serde_json::json!({}); 1000].into(), &mut out).unwrap_err();
    assert_eq!(error, "s: the value has too many bytes (more than 16 MiB)");
    assert!(out.len() <= 16 << 20);
}

#[test]
fn long_list_is_counted_before_it_is_built_and_has_no_spare_room() {
    let nulls = codec(Format::Avro, r#"{"type":"array","items":"null"}"#);
    let blocks = |counts: &[i64]| {
        let mut bytes = Vec::new();
        counts.iter().for_each(|count| crate::avro::write_long(*count, &mut bytes));
        bytes
    };
    assert!(nulls.read(&blocks(&[3_000_000, 0])).unwrap_err().contains("too many"));
    let Value::Array(items) = nulls.read(&blocks(&[1_100_000, 0])).unwrap() else { panic!("it is an array") };
    assert_eq!([items.len(), items.capacity()], [1_100_000; 2]);
    assert_eq!(nulls.read(&blocks(&[1500, 1, 3000, 0])).unwrap().as_array().unwrap().len(), 4501);
}

#[test]
fn text_of_a_value_has_a_limit_of_its_own() {
    let symbols = serde_json::json!({"type": "enum", "name": "E", "symbols": ["x".repeat(100_000)]});
    let names = codec(Format::Avro, &format!(r#"{{"type":"array","items":{symbols}}}"#));
    let read = |count: u8| names.read_text(&[&[2 * count][..], &[0; 21]].concat(), 4 << 20);
    assert_eq!(read(10).unwrap().len(), 1_000_031);
    assert_eq!(read(20).unwrap_err(), "the value has too many bytes (more than 1 MiB)");
}
