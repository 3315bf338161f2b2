//! An exported record keeps its schema, its message and its branches through an edit.

use super::{Encoding, Inspection, Line};
use crate::display::{Mask, RawRecord};
use crate::{Audience, ChosenSchema, Matcher, Query};
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use ottla_schema::{Format, Schema};
use serde_json::{Value, json};

const EVENTS: &str = r#"{"type":"record","name":"Events","fields":[{"name":"n","type":"int"},{"name":"all","type":{"type":"array","items":[
    {"type":"record","name":"Created","fields":[{"name":"order","type":"string"}]},
    {"type":"record","name":"Cancelled","fields":[{"name":"order","type":"string"}]}]}}]}"#;
/// The number 1, and the events Created and Cancelled.
const TWO_EVENTS: &[u8] = b"\x02\x04\x00\x02a\x02\x02b\x00";
const PAYMENTS: &str = "syntax = 'proto3'; message Payment { string id = 1; int32 n = 2; }
    message Refund { string id = 1; string reason = 2; int32 n = 3; }";

fn schema(id: i32, text: &str) -> ChosenSchema {
    let format = if text.starts_with('{') { Format::Avro } else { Format::Protobuf };
    ChosenSchema::new(Some(id), Codec::new(Schema::parse(format, text, &[]).unwrap()).unwrap().into())
}

fn framed(id: u8, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, 0, 0, id], payload].concat()
}

/// Returns the line of a payload with the schema id 1.
fn exported(text: &str, payload: &[u8]) -> Value {
    let matcher = Matcher::new(&Query { audience: Audience::People, ..Query::default() }, Mask::default()).unwrap();
    let schemas =
        TopicSchemas::from([(PartSchemaId::new(Part::Value, SchemaId::Number(1)), Ok(schema(1, text).codec))]);
    let value = framed(1, payload);
    let record = RawRecord { value: Some(&value), ..RawRecord::default() };
    let mut out = Vec::new();
    Inspection { pass: matcher.pass(Some(&schemas), &|| false), record }.write_line(None, 1, &mut out);
    serde_json::from_slice(&out).unwrap()
}

fn written(line: &Value, target: ChosenSchema) -> Result<Vec<u8>, String> {
    let bytes = Line::read(&line.to_string()).unwrap().value.bytes(&Encoding::Schema(target));
    bytes.map(Option::unwrap).map_err(|error| error.to_string())
}

#[test]
fn edit_keeps_the_branches_of_unions_or_is_refused() {
    let mut line = exported(EVENTS, TWO_EVENTS);
    assert_eq!(line["value_type"]["branches"], json!({".all[0/2]": "Created", ".all[1/2]": "Cancelled"}));
    line["value"]["n"] = 2.into();
    assert_eq!(written(&line, schema(7, EVENTS)).unwrap(), framed(7, b"\x04\x04\x00\x02a\x02\x02b\x00"));
    assert!(written(&line, schema(7, &EVENTS.replace("Cancelled", "Paid"))).unwrap_err().contains("was a Cancelled"));
    line["value"]["all"] = json!([{"order": "b"}]);
    assert!(written(&line, schema(7, EVENTS)).unwrap_err().contains("fits the types Created, Cancelled"));
    line["value"]["all"] = json!([{"Cancelled": {"order": "b"}}]);
    assert_eq!(written(&line, schema(7, EVENTS)).unwrap(), framed(7, b"\x04\x02\x02\x02b\x00"));
}

#[test]
fn line_without_a_type_has_the_branches_of_its_stored_bytes_or_else_the_first() {
    let mut line =
        json!({"value": {"n": 2, "all": [{"order": "a"}, {"order": "b"}]}, "value_format": "Avro, schema 1"});
    assert_eq!(written(&line, schema(1, EVENTS)).unwrap(), framed(1, b"\x04\x04\x00\x02a\x00\x02b\x00"));
    line["value_base64"] = "AAAAAAECBAACYQICYgA=".into();
    line["value_hash"] = 0.into();
    assert_eq!(written(&line, schema(1, EVENTS)).unwrap(), framed(1, b"\x04\x04\x00\x02a\x02\x02b\x00"));
}

#[test]
fn edit_keeps_the_message_and_loses_no_unknown_field() {
    let mut line = exported(PAYMENTS, b"\x02\x02\x18\x05");
    line["value"] = json!({"n": 6});
    assert_eq!(written(&line, schema(7, PAYMENTS)).unwrap(), framed(7, b"\x02\x02\x18\x06"));
    let mut line = exported(PAYMENTS, b"\x00\x10\x05\x48\x01");
    assert_eq!(written(&line, schema(7, PAYMENTS)).unwrap(), framed(7, b"\x00\x10\x05\x48\x01"));
    line["value"]["n"] = 6.into();
    assert!(written(&line, schema(7, PAYMENTS)).unwrap_err().contains("does not show"));
}

#[test]
fn typed_value_is_the_only_message_that_fits() {
    let typed = |text| Encoding::Schema(schema(1, PAYMENTS)).encode(Part::Value, text).map_err(|it| it.to_string());
    assert!(typed(r#"{"n":1}"#).unwrap_err().contains("fits the messages Payment, Refund"));
    assert_eq!(typed(r#"{"reason":"x"}"#).unwrap(), framed(1, b"\x02\x02\x12\x01x"));
    assert_eq!(typed(r#"{"Payment":{"n":1}}"#).unwrap(), framed(1, b"\x00\x10\x01"));
}

#[test]
fn equal_id_is_not_taken_for_the_same_schema() {
    let line = exported(EVENTS, TWO_EVENTS).to_string();
    let value = Line::read(&line).unwrap().value;
    let foreign = schema(1, &EVENTS.replace("Events", "Refunds"));
    assert!(value.has_schema(&schema(7, EVENTS)) && !value.has_schema(&foreign) && !value.may_have_type_in(&foreign));
}

#[test]
fn other_schema_keeps_a_value_unless_it_rounds_a_number_or_has_text_for_bytes() {
    let with = |fields: &str| format!(r#"{{"type":"record","name":"R","fields":[{{"name":"n","type":{fields}}}]}}"#);
    let line = exported(&with(r#""long""#), b"\x82\x80\x80\x10").to_string();
    let is_kept = |fields| {
        let (value, target) = (Line::read(&line).unwrap().value, schema(2, &with(fields)));
        value.is_kept_by(&target, &value.bytes(&Encoding::Schema(target.clone())).unwrap().unwrap())
    };
    assert_eq!(
        [r#""long"},{"name":"more","type":"int","default":3"#, r#""double""#, r#""float""#].map(is_kept),
        [true, true, false]
    );
    let [bytes, text] = [r#"["null","bytes"]"#, r#""string""#].map(|of| schema(1, &with(of)));
    assert_eq!([&text, &bytes].map(|other| bytes.has_bytes_that_are_text_in(other)), [true, false]);
}
