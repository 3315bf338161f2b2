use super::{Encoding, Inspection, Line};
use crate::display::{Format, Mask, RawRecord};
use crate::{Audience, ChosenSchema, Matcher, Query};
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use proptest::prelude::{any, prop_oneof, proptest};
use proptest::strategy::Strategy;
use std::sync::Arc;

fn codec() -> Arc<Codec> {
    let text = r#"["null", "int", "long", "string"]"#;
    Arc::new(Codec::new(ottla_schema::Schema::parse(ottla_schema::Format::Avro, text, &[]).unwrap()).unwrap())
}

fn inspected<T>(value: Option<&[u8]>, work: impl Fn(&Inspection<'_>) -> T) -> T {
    let matcher = Matcher::new(&Query { audience: Audience::People, ..Query::default() }, Mask::default()).unwrap();
    let schemas = TopicSchemas::from([(PartSchemaId::new(Part::Value, SchemaId::Number(1)), Ok(codec()))]);
    let record = RawRecord { value, ..RawRecord::default() };
    work(&Inspection { pass: matcher.pass(Some(&schemas), &|| false), record })
}

fn line(value: Option<&[u8]>) -> String {
    inspected(value, |inspection| {
        let mut out = Vec::new();
        inspection.write_line(None, 1, &mut out);
        String::from_utf8(out).unwrap()
    })
}

fn taken_back(line: &str) -> Option<Vec<u8>> {
    let value = Line::read(line).unwrap().value;
    let schema = value.schema_id().map(|id| Encoding::Schema(ChosenSchema::new(Some(id), codec())));
    value.bytes(&schema.unwrap_or(Encoding::Plain(Format::Detect))).unwrap()
}

#[test]
fn ordinary_value_has_the_line_of_the_console_and_comes_back() {
    let values: [&[u8]; 7] =
        [b"", b"null", b"a\"\n", br#"{"a": 1.10}"#, b"\0\0\0\x07", b"\xfe\xff", b"\0\0\0\0\x01\x02\x02"];
    for value in values.map(Some).into_iter().chain([None]) {
        let of_console = inspected(value, |inspection| inspection.hit().to_json());
        assert_eq!(line(value).replace(",\"partitions\":1}\n", "}"), of_console);
        assert_eq!(taken_back(&line(value)).as_deref(), value);
    }
}

#[test]
fn value_that_its_text_would_change_carries_its_bytes() {
    for value in [&b"{\n}"[..], b" [1] ", b"\x08\x01", b"\0\0\0\0\x01\x04\x82\0", b"\0\0\0\0\x01\0"] {
        assert!(line(Some(value)).contains("value_base64"));
        assert_eq!(taken_back(&line(Some(value))).unwrap(), value);
    }
}

#[test]
fn edit_goes_before_the_stored_bytes() {
    let line = line(Some(b"[\n\"old\"]"));
    assert_eq!(taken_back(&line.replace("old", "new")).unwrap(), b"[ \"new\"]");
    assert_eq!(taken_back(&line.replace("[ ", "[")).unwrap(), b"[\n\"old\"]");
}

#[test]
fn masked_or_misspelled_line_is_refused() {
    for line in [r#"{"value":{"card":"••••"},"value_format":"JSON"}"#, r#"{"kye":1,"value":1}"#, "{}", "[1]"] {
        assert!(Line::read(line).is_err(), "{line}");
    }
}

#[test]
fn line_whose_numbers_were_rounded_is_refused() {
    let long = line(Some(b"[1234567890123456789]"));
    assert!(Line::read(&long).is_ok() && Line::read(&long.replace("740993", "740992")).is_err());
    assert!(!line(Some(br#"[0.30000000000000004, 1.10, "1234567890123456789"]"#)).contains("precision"));
}

proptest! {
    #[test]
    fn any_bytes_come_back(value in prop_oneof![
        proptest::collection::vec(any::<u8>(), 0..10),
        r#"(\x00{4}\x01)?[\x00-\x08 \n"\\\[\]{}1é]{0,5}"#.prop_map(String::into_bytes),
    ]) {
        let line = line(Some(&value));
        assert_eq!(line.lines().count(), 1);
        assert_eq!(taken_back(&line), Some(value));
    }
}
