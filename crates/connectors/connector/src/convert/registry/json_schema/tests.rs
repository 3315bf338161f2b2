use super::JsonSchema;
use super::settings::ENUM;
use crate::convert::registry::mapping::{Mapping, parameter};
use crate::data::{Data, Field, Logical, Schema, Type, Value};
use crate::{Properties, Settings};
use ottla_schema::{Format, Schema as Registered};

fn converter() -> JsonSchema {
    JsonSchema::read(&Properties::default()).unwrap()
}

fn text(schema: &Schema) -> String {
    converter().define(Some(schema)).unwrap().text
}

fn read(schema: &str, json: &str) -> Data {
    let mut reader = converter().reader(Registered::parse(Format::Json, schema, &[]).unwrap()).unwrap();
    converter().decode(&mut reader, json.as_bytes()).unwrap()
}

#[test]
fn properties_have_the_order_of_javas_hash_map() {
    let names = ["ITEMID", "NAME", "CATEGORIES"];
    let fields = [0, 1, 2].map(|at| Field::new(names[at], Schema::of(Type::String).optional()));
    let property = |at: usize| {
        format!(r#""{}":{{"connect.index":{at},"oneOf":[{{"type":"null"}},{{"type":"string"}}]}}"#, names[at])
    };
    assert_eq!(
        text(&Schema::of(Type::Struct(fields.into())).named("a")),
        format!(r#"{{"type":"object","title":"a","properties":{{{}}}}}"#, [0, 2, 1].map(property).join(","))
    );
}

#[test]
fn keywords_have_the_order_and_the_numbers_of_confluents_converter() {
    let mut price = Schema::from(Logical::Decimal(2));
    price.parameters.insert(0, ("connect.decimal.precision".to_owned(), "14".to_owned()));
    let decimal = concat!(
        r#"{"type":"string","title":"org.apache.kafka.connect.data.Decimal","connect.version":1,"connect.type":"bytes","#,
        r#""connect.parameters":{"scale":"2","connect.decimal.precision":"14"}}"#
    );
    for (schema, expected) in [
        (price, decimal),
        (Schema { default: Value::Boolean(true), ..Schema::of(Type::Boolean) }, r#"{"default":true,"type":"boolean"}"#),
        (
            Schema { default: Value::Float64(10.0), ..Schema::of(Type::Float64) },
            r#"{"type":"number","default":10,"connect.type":"float64"}"#,
        ),
        (Schema::of(Type::Struct(Vec::new())), r#"{"type":"object"}"#),
    ] {
        assert_eq!(text(&schema), expected);
    }
}

#[test]
fn enum_is_a_string_with_parameters_and_becomes_an_enum_again() {
    let schema = read(r#"{"type":"string","title":"lost","enum":["b","a"]}"#, r#""a""#).schema.unwrap();
    assert_eq!([parameter(&schema, ENUM), parameter(&schema, &format!("{ENUM}.b"))], [Some(""), Some("b")]);
    assert_eq!(text(&schema), r#"{"enum":["a","b"]}"#);
}

#[test]
fn properties_beside_a_reference_are_fields_from_draft_2019_09_on() {
    let rest = r##""$ref":"#/$defs/a","properties":{"b":{"type":"integer"}},
        "$defs":{"a":{"title":"A","properties":{"z":{"type":"integer"},"a":{"type":"integer"}}}}"##;
    let json = |schema: String| read(&schema, r#"{"a":1,"b":2,"z":3}"#).json().unwrap();
    assert_eq!(json(format!("{{{rest}}}")), r#"{"a":1,"z":3}"#);
    let modern = format!(r#"{{"$schema":"https://json-schema.org/draft/2020-12/schema",{rest}}}"#);
    assert_eq!(json(modern), r#"{"a":1,"z":3,"b":2}"#);
}

#[test]
fn alternative_with_the_most_nested_properties_is_chosen() {
    let branch =
        |name: &str| format!(r#"{{"properties":{{"in":{{"properties":{{"{name}":{{"type":"integer"}}}}}}}}}}"#);
    let data = read(&format!(r#"{{"oneOf":[{},{}]}}"#, branch("a"), branch("b")), r#"{"in":{"b":1}}"#);
    let json = data.json().unwrap().replace("io.confluent.connect.json.OneOf.field.", "");
    assert_eq!(json, r#"{"0":null,"1":{"in":{"b":1}}}"#);
}
