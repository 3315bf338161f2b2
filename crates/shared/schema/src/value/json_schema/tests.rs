use super::{STEPS_MAX, write_within};
use crate::json::JsonSchema;
use serde_json::{Map, Value, json};

const MODERN: &str = "https://json-schema.org/draft/2020-12/schema";

fn parsed(schema: &Value) -> JsonSchema {
    JsonSchema::parse(&schema.to_string(), &[]).unwrap()
}

fn written(steps: usize, schema: &JsonSchema, value: &Value) -> Result<String, String> {
    let mut out = Vec::new();
    write_within(steps, schema, value, &mut out).map(|()| String::from_utf8(out).unwrap())
}

/// Returns 40 levels of definitions, of which each uses the next twice.
fn doubling(keyword: &str, last: Value) -> Value {
    let level = |at: usize| (at.to_string(), json!({keyword: vec![json!({"$ref": format!("#/$defs/{}", at + 1)}); 2]}));
    json!({"$ref": "#/$defs/0", "$defs": (0..40).map(level).chain([("40".to_owned(), last)]).collect::<Map<_, _>>()})
}

#[test]
fn schema_admits_only_what_fits() {
    for line in include_str!("../../cases/json-values.txt").lines().skip(1) {
        let line = line.replace("@2020", &format!(r#""$schema":"{MODERN}""#));
        let row: Vec<Value> = line.split(" | ").map(|text| text.parse().unwrap()).collect();
        assert_eq!(written(STEPS_MAX, &parsed(&row[0]), &row[1]), Ok(row[1].to_string()), "{line}");
        assert!(written(STEPS_MAX, &parsed(&row[0]), &row[2]).is_err_and(|why| why.starts_with('#')), "{line}");
    }
}

#[test]
fn violation_names_the_place_and_the_keyword() {
    let schema = parsed(&json!({"allOf": [{"properties": {"a/b": {"items": {"maximum": 1}}}}]}));
    assert_eq!(written(1000, &schema, &json!({"a/b": [1, 2]})).unwrap_err(), "#/a~1b/1: the value violates maximum: 1");
}

#[test]
fn missing_properties_get_the_defaults_of_alternatives_that_fit_up_to_draft_7() {
    let branch = |kind: u8| json!({"properties": {"more": {"default": kind}, "kind": {"const": kind}}});
    let mut schema = json!({"items": {"oneOf": [{"allOf": [branch(1), false]}, branch(2)]}});
    let value = json!([{"kind": 2}, {"kind": 2, "more": null}]);
    assert_eq!(written(1000, &parsed(&schema), &value).unwrap(), r#"[{"kind":2,"more":2},{"kind":2,"more":null}]"#);
    schema["$schema"] = MODERN.into();
    assert_eq!(written(1000, &parsed(&schema), &value).unwrap(), value.to_string());
}

#[test]
fn every_kind_of_work_counts_and_no_alternative_hides_the_limit() {
    let numbers = Value::from_iter(0..5000);
    let names = |value: Value| Value::from_iter((0..500).map(|at| (format!("n{at}"), value.clone())));
    for (schema, value) in [
        (json!({"not": {"pattern": "(a{1,200}){1,200}b"}}), json!("a".repeat(1000))),
        (json!({"patternProperties": names(json!(true))}), names(json!(1))),
        (json!({"pattern": r"\p{L}".repeat(100)}), json!("")),
        (doubling("allOf", json!(true)), json!(1)),
        (doubling("anyOf", json!(false)), json!(1)),
        (json!({"uniqueItems": true}), numbers.clone()),
        (json!({"anyOf": vec![json!({"enum": [1]}); 10]}), numbers.clone()),
        (json!({"items": {"multipleOf": 1e-300}}), numbers),
        (json!({"items": {"properties": {"a": {"default": "a".repeat(1000)}}}}), json!(vec![json!({}); 100])),
    ] {
        assert!(written(100_000, &parsed(&schema), &value).unwrap_err().contains("steps"), "{schema}");
    }
}

#[test]
fn circle_of_references_ends_before_the_stack_does() {
    for mut schema in [json!({"$ref": "#"}), json!({"not": {"$ref": "#"}}), json!({"anyOf": [{"$ref": "#"}]})] {
        schema["$schema"] = MODERN.into();
        schema["unevaluatedItems"] = false.into();
        assert!(written(STEPS_MAX, &parsed(&schema), &json!([])).unwrap_err().contains("nested"));
    }
}

#[test]
fn ordinary_records_take_less_than_the_steps_for_their_share_of_a_megabyte() {
    let tagged = json!({"type": "object", "required": ["id"], "properties": {
        "id": {"type": "string", "pattern": "^[a-z]+(-[0-9]+)*$"}, "n": {"oneOf": [{"type": "null"}, {"type": "integer"}]}}});
    for (schema, value) in [
        (json!({"pattern": "^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==)?$"}), json!("abcd".repeat(10_000))),
        (json!({"pattern": "^((?!secret).)*$"}), json!("a".repeat(40_000))),
        (json!({"items": tagged}), json!(vec![json!({"id": "a-1", "n": 1}); 2000])),
        (json!({"items": {"type": "integer", "enum": Value::from_iter(0..5000)}}), json!(vec![7; 20_000])),
    ] {
        let steps = value.to_string().len() * (STEPS_MAX >> 20);
        assert_eq!(written(steps / 2, &parsed(&schema), &value).map(drop), Ok(()), "{schema}");
    }
}

#[test]
fn pattern_is_compiled_once_for_all_values() {
    let schema = parsed(&json!({"pattern": r"^\p{L}$"}));
    assert_eq!([100, 10_000, 100].map(|steps| written(steps, &schema, &json!("a")).is_ok()), [false, true, true]);
}
