//! The limits on hostile schemas.

use crate::{Format, Import, Policy, Schema};
use serde_json::{Value, json};

fn parsed(schema: &Value) -> Schema {
    Schema::parse(Format::Avro, &schema.to_string(), &[]).unwrap()
}

fn record(name: &str, fields: impl IntoIterator<Item = Value>) -> Value {
    json!({"type": "record", "name": name, "fields": Value::from_iter(fields)})
}

#[test]
fn size_of_a_schema_and_its_imports_is_checked_before_its_json() {
    let error = |text: &str, imports| Schema::parse(Format::Avro, text, imports).unwrap_err().0;
    assert!(error(&" ".repeat(17 << 20), &[]).contains("bytes"));
    assert!(error(&"{".repeat(100_001), &[]).contains("400000 parts"));
    let import = Import { name: "a".into(), text: json!({"type": "int", "a": vec![0; 1000]}).to_string() };
    assert!(error(&",".repeat(399_900), &[import]).contains("400000 parts"));
}

#[test]
fn copies_of_a_long_namespace_count_as_parts() {
    let schema =
        json!({"type": "fixed", "name": "F", "namespace": "n".repeat(1000), "size": 1, "aliases": vec!["a"; 20_000]});
    assert!(Schema::parse(Format::Avro, &schema.to_string(), &[]).unwrap_err().0.contains("parts"));
}

#[test]
fn comments_end_only_outside_of_strings() {
    let text = "/**/{\"type\":\"int\", // \"\n\"a\":\"\\\\\",\"b\":\"\\\"/*ä*/\\u001f\"/*/ { */} //";
    let canonical = Schema::parse(Format::Avro, text, &[]).unwrap().canonical();
    assert_eq!(canonical, r#"{"type":"int","a":"\\","b":"\"/*ä*/\u001F"}"#);
}

#[test]
fn exponential_nest_is_printed_and_compared_once_for_each_type() {
    let doubled = |inner, level: usize| {
        let fields = [json!({"name": "a", "type": inner}), json!({"name": "b", "type": format!("R{}", level - 1)})];
        record(&format!("R{level}"), fields)
    };
    let nest = (1..40).fold(record("R0", []), doubled);
    assert_eq!(parsed(&nest).formatted("resolved"), Some(nest.to_string()));
    assert_eq!(parsed(&nest).incompatibilities(&parsed(&nest), Policy::Strict), []);
}

#[test]
fn long_chain_of_imports_is_resolved_to_a_bounded_depth() {
    let link = |at: usize| {
        let fields = at.checked_sub(1).map(|before| json!({"name": "a", "type": format!("R{before}")}));
        Import { name: format!("R{at}"), text: record(&format!("R{at}"), fields).to_string() }
    };
    let schema = Schema::parse(Format::Avro, "\"R4999\"", &(0..5000).map(link).collect::<Vec<_>>()).unwrap();
    assert_eq!(schema.formatted("resolved").unwrap().matches("record").count(), 128);
    assert_eq!(schema.incompatibilities(&schema, Policy::Strict), []);
}

#[test]
fn comparison_with_too_many_findings_ends_as_incompatible() {
    let union = |field: &str| {
        let branch = |at| record(&format!("n{at}.R"), [json!({"name": field.repeat(50_000), "type": "int"})]);
        parsed(&(0..40).map(branch).collect())
    };
    let reasons = union("a").incompatibilities(&union("b"), Policy::Strict);
    assert_eq!(reasons[0].rule.code(), "SCHEMA_TOO_COMPLEX");
}

#[test]
fn default_with_exponentially_many_readings_is_refused() {
    let name = "n".repeat(6400);
    let field = |of| [json!({"name": name, "type": of})];
    let of = record("A", field(json!(["A", record("B", field(json!(["A", "B"])))])));
    let default = (0..40).fold(json!(1), |inner, _| json!({&name: inner}));
    let schema = parsed(&record("R", [json!({"name": "a", "type": of, "default": default})]));
    assert!(schema.validate().unwrap_err().0.contains("steps"));
}
