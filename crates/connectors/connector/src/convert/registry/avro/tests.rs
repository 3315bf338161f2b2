use super::Avro;
use crate::Settings;
use crate::convert::registry::mapping::{Mapped, Mapping};
use crate::data::{Data, Decimal, Field, Schema, Type, Value};
use ottla_schema::{Format, Schema as Registered};
use serde_json::{Value as Json, json};

fn avro(switch: &str) -> Avro {
    Avro::read(&[(switch.to_owned(), "true".to_owned())].into()).unwrap()
}

fn parsed(text: &str) -> Registered {
    Registered::parse(Format::Avro, text, &[]).unwrap()
}

fn read(schema: &str, bytes: &[u8]) -> Mapped<Data> {
    avro("").decode(&mut avro("").reader(parsed(schema))?, bytes)
}

fn written(schema: &str, data: &Data) -> Mapped<Vec<u8>> {
    let mut bytes = Vec::new();
    let writer = avro("").writer(parsed(schema), &avro("").define(data.schema.as_deref())?)?;
    avro("").encode(&writer, data, &mut bytes).map(|()| bytes)
}

fn record(name: &str, types: impl IntoIterator<Item = Json>) -> Json {
    let fields: Json =
        types.into_iter().enumerate().map(|(at, of)| json!({"name": format!("f{at}"), "type": of})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

#[test]
fn schemas_are_written_with_the_texts_of_confluents_converter() {
    for line in include_str!("texts.txt").lines().skip(1) {
        let [switch, given, expected] = line.split(" | ").collect::<Vec<_>>()[..] else { panic!("{line}") };
        let reader = avro(switch).reader(parsed(given)).unwrap();
        let own = avro(switch).define(reader.schema.as_deref()).unwrap();
        assert_eq!(parsed(&own.text).canonical(), expected);
    }
}

#[test]
fn schemaless_data_has_the_bytes_of_confluents_converter() {
    let items = vec![Value::Int64(1), Value::Null, Value::Float64(0.5), Value::Boolean(true)];
    let data = Data::from(Value::Map(vec![(Value::String("a".into()), Value::Array(items))]));
    let text = avro("").define(None).unwrap().text;
    let bytes = written(&text, &data).unwrap();
    let expected = concat!(
        "00000000000000000202000000000000020261000000000000000000020800000000000202000000",
        "000000000000000000000002000000000000e03f00000000000002010000000000000000000000"
    );
    assert_eq!(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat(), expected);
    assert_eq!(read(&text, &bytes).unwrap(), data);
    assert!(written("\"int\"", &data).unwrap_err().0.contains("no schema"));
}

#[test]
fn default_of_an_optional_field_does_not_replace_null() {
    let schema = r#"{"type":"record","name":"R","fields":[{"name":"a","type":["string","null"],"default":"x"}]}"#;
    assert!(read(schema, &[2]).unwrap().field("a").unwrap().or_default().is_null());
    let empty = Data::new(Schema::of(Type::Struct(Vec::new())), Value::Struct(Vec::new()));
    assert_eq!(written(schema, &empty).unwrap(), [0, 2, b'x']);
}

#[test]
fn fixed_decimals_of_different_scales_keep_their_values() {
    let fixed = |scale| json!({"type": "fixed", "name": format!("D{scale}"), "size": 2, "logicalType": "decimal", "scale": scale});
    let data = read(&record("R", [fixed(1), fixed(2)]).to_string(), &[0, 7, 0xff, 0xff]).unwrap();
    assert_eq!(data.value, Value::Struct(vec![Decimal::new(7, 1).into(), Decimal::new(-1, 2).into()]));
    let text = avro("").define(data.schema.as_deref()).unwrap().text;
    assert_eq!(read(&text, &written(&text, &data).unwrap()).unwrap().value, data.value);
}

#[test]
fn field_with_a_scrubbed_name_gets_its_value() {
    let fields = vec![Field::new("$a", Schema::of(Type::Int32))];
    let data = Data::new(Schema::of(Type::Struct(fields)), Value::Struct(vec![Value::Int32(1)]));
    for name in ["_24a", "x_24a"] {
        let schema = json!({"type": "record", "name": "R", "fields": [{"name": name, "type": "int", "default": 0}]});
        assert_eq!(written(&schema.to_string(), &data).unwrap(), [2]);
    }
}

#[test]
fn small_schema_that_becomes_huge_is_refused() {
    let doubled = |inner, level: usize| record(&format!("R{level}"), [inner, format!("R{}", level - 1).into()]);
    let nest = (1..30).fold(record("R0", []), doubled);
    assert!(read(&nest.to_string(), &[]).unwrap_err().0.contains("parts"));
    let wide = record("W", vec![json!("null"); 2000]);
    let list = json!({"type": "array", "items": wide, "connect.default": vec![json!({}); 2000]});
    assert!(read(&list.to_string(), &[0]).unwrap_err().0.contains("too large"));
}

#[test]
fn defaults_that_multiply_a_value_are_refused() {
    let field = json!({"name": "a", "type": "string", "default": "x".repeat(1 << 20)});
    let schema = json!({"type": "array", "items": {"type": "record", "name": "R", "fields": [field]}});
    let items = Schema::of(Type::Array(Schema::of(Type::Struct(Vec::new())).into()));
    let data = Data::new(items, Value::Array(vec![Value::Struct(Vec::new()); 1000]));
    assert!(written(&schema.to_string(), &data).unwrap_err().0.contains("steps"));
}
