//! Avro's JSON encoding in both directions. The bytes are those of Avro's Java library.

use crate::value::Codec;
use crate::{Format, Schema};
use serde_json::{Value, json};

/// Each line has a schema, a value, its bytes or a part of the error, and the value that is read if it is another.
const CASES: &str = r#""int" | 2.0 | [4] | 2
    "int" | -2e3 | [159, 31] | -2000
    "int" | 2.5 | Expected int. Got 2.5
    "int" | 3e9 | Expected int
    "long" | 2.0 | [4] | 2
    "long" | 9223372036854775808 | Expected long
    "long" | -9223372036854775809 | Expected long
    ["null","int"] | {"int":1} | [2, 2] | 1
    ["null","int"] | {"null":null} | [0] | null
    ["null","int"] | 1 | Expected a union
    ["null",{"type":"enum","name":"a.E","symbols":["A"]}] | {"a.E":"A"} | [2, 0] | "A"
    ["null",{"type":"enum","name":"a.E","symbols":["A"]}] | {"E":"A"} | with one of null, a.E
    {"type":"map","values":["null","int"]} | {"a":{"int":1}} | [2, 2, 97, 2, 2, 0] | {"a":1}
    {"type":"array","items":["null","int"]} | [{"int":1}] | [2, 2, 2, 0]
    [{"type":"record","name":"R","fields":[{"name":"a","type":["int"]}]}] | {"R":{"a":{"int":1}}} | [0, 0, 2] | {"a":{"int":1}}
    {"type":"record","name":"R","fields":[{"name":"a","type":"int","aliases":["x"]}]} | {"x":2} | [4] | {"a":2}
    {"type":"record","name":"R","fields":[{"name":"a","type":["null","int"],"default":1}]} | {} | [2, 2] | {"a":{"int":1}}"#;

fn codec(schema: &str) -> Codec {
    Codec::new(Schema::parse(Format::Avro, schema, &[]).unwrap()).unwrap()
}

fn written(schema: &str, value: &Value) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    codec(schema).write(value, &mut bytes).map(|()| bytes)
}

#[test]
fn values_are_taken_and_given_as_by_confluents_proxy() {
    for line in CASES.lines() {
        let case: Vec<&str> = line.trim().split(" | ").collect();
        match written(case[0], &serde_json::from_str(case[1]).unwrap()) {
            Err(error) => assert!(error.contains(case[2]), "{line}: {error}"),
            Ok(bytes) => {
                assert_eq!(format!("{bytes:?}"), case[2], "{line}");
                assert_eq!(codec(case[0]).read(&bytes).unwrap().to_string(), *case.get(3).unwrap_or(&case[1]));
            }
        }
    }
}

#[test]
fn names_that_a_few_bytes_repeat_count_as_memory() {
    let name = "n".repeat(1 << 20);
    let record = json!({"type": "record", "name": "R", "fields": [{"name": name, "type": "null"}]});
    let symbols = json!({"type": "enum", "name": "E", "symbols": [name]});
    for items in [record, symbols, json!([{"type": "fixed", "name": name, "size": 0}])] {
        let schema = json!({"type": "array", "items": items}).to_string();
        let error = codec(&schema).read(&[&[0xd0, 0x0f][..], &[0; 1001]].concat()).unwrap_err();
        assert!(error.contains("too many"), "{error}");
    }
}

#[test]
fn search_in_a_huge_enum_counts_as_work() {
    let symbols: Vec<String> = (0..1000).map(|number| format!("S{number:0999}")).collect();
    let schema = json!({"type": "array", "items": {"type": "enum", "name": "E", "symbols": symbols}});
    let value = Value::from(vec![symbols[999].clone(); 3000]);
    assert!(written(&schema.to_string(), &value).unwrap_err().contains("too many"));
}

#[test]
fn default_that_fits_endless_branches_is_refused() {
    let field = |of| json!([{"name": "n".repeat(2000), "type": of, "default": {}}]);
    let inner = json!({"type": "record", "name": "B", "fields": field(json!(["A", "B"]))});
    let schema = json!({"type": "record", "name": "A", "fields": field(json!(["A", inner]))});
    assert!(written(&schema.to_string(), &json!({})).unwrap_err().contains("too many"));
}
