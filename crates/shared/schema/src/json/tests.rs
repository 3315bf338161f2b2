use super::{JsonSchema, compare};
use crate::Policy;
use serde_json::{Map, Value, json};

fn parsed(schema: &Value) -> JsonSchema {
    JsonSchema::parse(&schema.to_string(), &[]).unwrap()
}

fn broken(reader: &Value, writer: &Value) -> Vec<String> {
    compare(&parsed(reader), &parsed(writer), Policy::Strict).iter().map(|reason| reason.rule.code()).collect()
}

/// Returns a `oneOf` of resources that share their metadata, as generators for Kubernetes write it.
fn resources(kinds: std::ops::Range<usize>, name_type: &str) -> Value {
    let resource = |kind| json!({"properties": {"kind": {"const": kind}, "metadata": {"$ref": "#/$defs/meta"}}});
    let mut definitions: Map<_, _> = kinds.clone().map(|kind| (kind.to_string(), resource(kind))).collect();
    definitions.insert("meta".to_owned(), json!({"properties": {"name": {"type": name_type}}}));
    let all: Value = kinds.map(|kind| json!({"$ref": format!("#/$defs/{kind}"), "description": name_type})).collect();
    json!({"oneOf": all, "$defs": definitions})
}

#[test]
fn long_list_of_alternatives_gets_a_verdict() {
    let old = resources(1..1500, "integer");
    assert_eq!(broken(&resources(0..1500, "number"), &old), [""; 0]);
    assert_eq!(broken(&resources(0..1499, "integer"), &old), ["COMBINED_TYPE_SUBSCHEMAS_CHANGED"]);
    assert_eq!(broken(&resources(1..1500, "string"), &old), ["COMBINED_TYPE_SUBSCHEMAS_CHANGED"]);
    assert_eq!(broken(&resources(2..1500, "integer"), &old), ["SUM_TYPE_NARROWED"]);
}

#[test]
fn comparison_that_needs_too_many_steps_ends_as_incompatible() {
    let reader = json!({"patternProperties": {"(a*)(a*)(a*)(a*)b": true}});
    assert_eq!(broken(&reader, &json!({"properties": {"a".repeat(5000): true}})), ["SCHEMA_TOO_COMPLEX"]);
}

#[test]
fn broken_rule_behind_many_circles_is_reported() {
    let schema = |last: &str| {
        let circles = (0..200).map(|at| (at.to_string(), json!({"$ref": "#"})));
        json!({"properties": circles.chain([("last".to_owned(), json!({"type": last}))]).collect::<Value>()})
    };
    assert_eq!(broken(&schema("integer"), &schema("number")), ["TYPE_NARROWED"]);
}

#[test]
fn spellings_of_one_schema_have_the_text_that_jackson_writes() {
    let text = r#"{"a":0,"enum":[1e3,1.5E10,0.0000001,0.000001,12e-1,-0,-0.0,-1e0,true,false,"\u001f\\u001f"],"a":1}"#;
    let stored = r#"{"a":1,"enum":[1E+3,1.5E+10,1E-7,0.000001,1.2,0,0.0,-1,true,false,"\u001F\\u001f"]}"#;
    assert_eq!([text, stored].map(|text| JsonSchema::parse(text, &[]).unwrap().canonical()), [stored; 2]);
}

#[test]
fn schema_with_too_many_values_or_bytes_of_urls_is_refused() {
    let error = |text: &str| JsonSchema::parse(text, &[]).map(drop).unwrap_err().0;
    assert!(error(&format!(r#"{{"enum":[{}0]}}"#, "0,".repeat(1 << 18))).contains("JSON values"));
    let references = json!({"$id": "a".repeat(4000), "anyOf": vec![json!({"$ref": "urn:b"}); 5000]});
    assert!(error(&references.to_string()).contains("URLs"));
}
