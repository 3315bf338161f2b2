use super::Matcher;
use crate::display::{Body, Format, Hit, Mask, RawRecord, with_codes};
use crate::{Audience, Query};
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use ottla_schema::{Format as Language, Schema};
use proptest::prelude::{Strategy, any, prop, prop_oneof, proptest};
use proptest::sample::Index;
use serde_json::json;
use std::sync::{Arc, LazyLock};

const AVRO: &str = r#"{"type":"record","name":"R","fields":[{"name":"text","type":"string"},
    {"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}"#;
const TEXT: &str = r#"(value|offset|key|\.a|U\+000A|ca|[ a7ö😀=>,:{"'\\/\n\t\x00\u{a0}\u{202e}]){0,8}"#;

static SCHEMAS: LazyLock<TopicSchemas> = LazyLock::new(|| {
    let codec = Codec::new(Schema::parse(Language::Avro, AVRO, &[]).unwrap()).unwrap();
    let codec = Arc::new(codec);
    [Part::Key, Part::Value].map(|part| (PartSchemaId::new(part, SchemaId::Number(1)), Ok(codec.clone()))).into()
});

/// Keys and values in each format, with the white space and the escapes of several JSON libraries.
fn content() -> impl Strategy<Value = Option<Vec<u8>>> {
    let json = (TEXT, "[ \n]{0,2}", any::<bool>()).prop_map(|(text, gap, is_ascii)| {
        let escaped: String = text.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect();
        let text = if is_ascii { format!("\"{escaped}\"") } else { serde_json::to_string(&text).unwrap() };
        format!("{{{gap}{text}:{gap}[1.10,{gap}1e400,{text}]{gap}}}{gap}").into_bytes()
    });
    let avro = (TEXT, any::<u32>()).prop_map(|(text, at)| {
        let typed = json!({"text": text, "at": at}).to_string();
        let codec = SCHEMAS[&PartSchemaId::new(Part::Value, SchemaId::Number(1))].as_ref().unwrap();
        crate::compose::compose(codec, 1, Part::Key, &typed).unwrap()
    });
    let packed = TEXT.prop_map(|text| Format::MessagePack.encode(&json!({"a": text}).to_string()).unwrap());
    let text = (TEXT, prop::sample::select(vec![1, 1, 90])).prop_map(|(text, times)| text.repeat(times).into_bytes());
    let bytes = prop_oneof![prop::collection::vec(any::<u8>(), 0..9), prop::collection::vec(any::<u8>(), 78..84)];
    let envelope = (TEXT, 0..4_usize).prop_map(|(text, kind)| {
        let payloads = [json!({"id": text}), json!(text), json!(text.len()), json!(null)];
        json!({"schema": {"type": "struct"}, "payload": payloads[kind]}).to_string().into_bytes()
    });
    prop::option::weighted(0.95, prop_oneof![json, envelope, avro, packed, text, bytes])
}

fn format() -> impl Strategy<Value = Format> {
    prop_oneof![proptest::strategy::Just(Format::Detect), prop::sample::select(Format::ALL.map(|it| it.0).to_vec())]
}

fn query(format: Format) -> Query {
    Query { key_format: format, value_format: format, audience: Audience::People, ..Query::default() }
}

fn shown(format: Format, record: &RawRecord<'_>) -> Hit {
    Matcher::new(&query(format), Mask::default()).unwrap().pass(Some(&SCHEMAS), &|| false).decoder.hit(record)
}

fn finds(query: &Query, record: &RawRecord<'_>) -> bool {
    Matcher::new(query, Mask::default()).unwrap().pass(Some(&SCHEMAS), &|| false).takes(record)
}

fn cell(body: &Body) -> String {
    body.placeholder().map_or_else(|| with_codes(&body.line()), str::to_owned)
}

proptest! {
    #[test]
    fn key_in_the_list_is_found_as_a_key(key in content(), format in format()) {
        let record = RawRecord { key: key.as_deref(), ..RawRecord::default() };
        let typed = cell(&shown(format, &record).key.body);
        assert!(finds(&Query { key: Some(typed.clone()), ..query(format) }, &record), "{typed}");
        assert!(!finds(&Query { key: Some(typed + "?"), ..query(format) }, &record));
    }

    #[test]
    fn value_in_the_list_is_found_by_a_filter(value in content(), format in format()) {
        let record = RawRecord { value: value.as_deref(), ..RawRecord::default() };
        let filter = cell(&shown(format, &record).value.body).trim().to_owned();
        assert!(finds(&Query { filter: filter.clone(), ..query(format) }, &record), "{filter}");
        assert!(!finds(&Query { filter: format!("§{filter}"), ..query(format) }, &record));
    }

    #[test]
    fn any_part_of_a_text_in_the_list_is_found_by_a_filter(key in content(), ends in any::<[Index; 2]>()) {
        let record = RawRecord { key: key.as_deref(), ..RawRecord::default() };
        let body = shown(Format::Detect, &record).key.body;
        let line = body.line();
        let units: Vec<String> = match body {
            Body::Bytes(_) => line.split_inclusive(' ').map(str::to_owned).collect(),
            _ => line.chars().map(String::from).collect(),
        };
        let [first, last] = ends.map(|end| end.index(units.len() + 1));
        let filter = with_codes(&units[first.min(last)..first.max(last)].concat()).trim().to_owned();
        assert!(finds(&Query { filter: filter.clone(), ..query(Format::Detect) }, &record), "{filter}");
    }
}

#[test]
fn record_outside_of_the_wanted_times_is_no_hit() {
    let timed = Query { earliest_ms: Some(5), until_ms: Some(7), ..query(Format::Detect) };
    let is_hit = |timestamp| finds(&timed, &RawRecord { timestamp, ..RawRecord::default() });
    assert_eq!([4, 5, 6, 7].map(is_hit), [false, true, true, false]);
}

#[test]
fn json_of_an_unfolded_record_is_found_with_its_white_space() {
    let json = br#"{"id":7,"tags":["a b"]}"#.as_slice();
    let record = RawRecord { key: Some(json), value: Some(json), ..RawRecord::default() };
    let typed = r#"{   "id": 7,   "tags": [     "a b"   ] }"#;
    assert!(finds(&Query { key: Some(typed.into()), filter: typed.into(), ..query(Format::Detect) }, &record));
    assert!(!finds(&Query { filter: r#"["ab"]"#.into(), ..query(Format::Detect) }, &record));
}

#[test]
fn only_an_envelope_of_the_json_converter_is_listed_as_its_payload() {
    for (whole, payload) in [
        (r#"{"schema": {"type":"struct"}, "payload": {"id": 1}}"#, Some(r#"{"id": 1}"#)),
        (r#"{"payload":7,"schema":null}"#, Some("7")),
        (r#"{"schema":{"type":"int32"},"payload":7,"sent":1}"#, None),
        (r#"{"schema":"orders","payload":7}"#, None),
        (r#"{"schema":{},"payload":7}"#, None),
        (r#"{"payload":7}"#, None),
        (r#"["schema","payload"]"#, None),
        ("{}", None),
    ] {
        assert_eq!(Body::Json(whole.into()).payload(), payload, "{whole}");
    }
}

#[test]
fn key_in_an_envelope_is_found_by_its_payload() {
    for (payload, typed, is_found) in [
        (r#"{"id":1}"#, r#"{ "id": 1 }"#, true),
        (r#"{"id":11}"#, r#"{"id":1}"#, false),
        (r#""a b""#, "a b", true),
        ("1", "1", true),
        ("11", "1", false),
    ] {
        let key = format!(r#"{{"schema":{{"type":"x"}},"payload":{payload}}}"#);
        let record = RawRecord { key: Some(key.as_bytes()), ..RawRecord::default() };
        assert_eq!(finds(&Query { key: Some(typed.into()), ..query(Format::Detect) }, &record), is_found, "{typed}");
    }
}
