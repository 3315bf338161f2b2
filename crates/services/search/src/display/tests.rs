use super::{Body, Decoder, Format, Hit, Masks, RawRecord, correct};
use crate::Audience;
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use ottla_schema::{Format as Language, Schema};
use proptest::prelude::{any, prop, proptest};
use std::cell::RefCell;
use std::sync::{Arc, LazyLock};

const AVRO: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},
    {"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}},
    {"name":"note","type":["null","string"]},{"name":"counts","type":{"type":"array","items":"int"}},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["OPEN","PAID"]}}]}"#;
const AVRO_ORDER: &[u8] = b"\0\0\0\0\x01\x04o7\x04\x04\xd2\0\x04\x02\x03\0\x02";
const PROTOBUF: &str = "syntax = \"proto3\"; message Order { string id = 1; int64 amount = 2; Card card = 3; \
    message Card { string number = 1; } }";
/// It has the field 9, which the schema lacks.
const PROTOBUF_ORDER: &[u8] = b"\0\0\0\0\x02\0\x0a\x02o7\x10\x05\x1a\x06\x0a\x044111\x48\x01";
const ENDLESS: &str = r#"{"type":"record","name":"R","fields":[{"name":"nulls","type":{"type":"array","items":"null"}},
    {"name":"next","type":"R"}]}"#;

static SCHEMAS: LazyLock<TopicSchemas> = LazyLock::new(|| {
    let all =
        [(Language::Avro, AVRO), (Language::Protobuf, PROTOBUF), (Language::Json, "{}"), (Language::Avro, ENDLESS)];
    let usable = |(language, text)| Ok(Arc::new(Codec::new(Schema::parse(language, text, &[]).unwrap()).unwrap()));
    (1..).map(|id| PartSchemaId::new(Part::Value, SchemaId::Number(id))).zip(all.map(usable)).collect()
});

fn masks(rules: &str) -> Result<Masks, String> {
    Masks::parse(&rules.split_terminator(',').map(str::to_owned).collect::<Vec<_>>()).map_err(|error| error.to_string())
}

fn with<T>(rules: &str, value_format: Format, work: impl FnOnce(Decoder<'_>) -> T) -> T {
    let (mask, missing) = (&masks(rules).unwrap().of("t"), RefCell::default());
    work(Decoder {
        topic: "t",
        key_format: Format::Detect,
        value_format,
        audience: Audience::People,
        mask,
        schemas: Some(&SCHEMAS),
        local: [None; 2],
        fingerprints: &Default::default(),
        missing,
    })
}

fn record(value: &[u8]) -> RawRecord<'_> {
    RawRecord { value: Some(value), ..RawRecord::default() }
}

fn hit(rules: &str, format: Format, value: &[u8]) -> Hit {
    with(rules, format, |decoder| decoder.hit(&record(value)))
}

fn shown(rules: &str, value: &[u8]) -> String {
    let value = hit(rules, Format::Detect, value).value;
    match value.body {
        Body::Json(text) | Body::Text(text) => format!("{}: {text}", value.format),
        other => format!("{}: {other:?}", value.format),
    }
}

fn corrected(value: &[u8], field: &str, typed: &str) -> Result<Vec<u8>, String> {
    with("", Format::Detect, |decoder| correct(&decoder, &record(value), field, typed))
        .map(|(_, bytes)| bytes)
        .map_err(|error| error.to_string())
}

#[test]
fn field_with_endless_steps_is_refused() {
    let error = corrected(b"{}", &format!("value{}", ".n".repeat(10_000)), "1").unwrap_err();
    assert_eq!(error, "A field has at most 64 steps.");
}

#[test]
fn formats_are_detected() {
    let cases: [(&[u8], &str); 15] = [
        (br#"{"n":1.10,"big":12345678901234567890123}"#, r#"JSON: {"n":1.10,"big":12345678901234567890123}"#),
        (
            br#"[1e400,"K\u00f6ln \ud83d\ude00 a\/b \\u00f6 \u202e\u0022\n"]"#,
            r#"JSON: [1e400,"Köln 😀 a/b \\u00f6 \u202e\u0022\n"]"#,
        ),
        (
            b"\x83\xa1n\xcf\xff\xff\xff\xff\xff\xff\xff\xff\xa1t\xd6\xff\0\0\0\x01\x07\xc4\x01a",
            r#"MessagePack: {"n":18446744073709551615,"t":"1970-01-01T00:00:01Z","7":"YQ=="}"#,
        ),
        (b"\x81\xa1n\x01\x01", "bytes: Bytes([129, 161, 110, 1, 1])"),
        (b"{broken", "text: {broken"),
        (b"", "text: "),
        (b"a\0b\x1b[31m", "text: a\0b\x1b[31m"),
        (b"\0\0\x01\0", "32-bit integer: 256"),
        (b"\0\0\x01\x9b\0\0\0\0", "64-bit integer: 1765231558656"),
        (b"\x0a\x02o7\x10\x05\x10\x06\x1a\x02\x08\x01", r#"Protobuf without schema: {"1":"o7","2":[5,6],"3":{"1":1}}"#),
        (b"\xc3\x28", "bytes: Bytes([195, 40])"),
        (AVRO_ORDER, r#"Avro, schema 1: {"id":"o7","amount":12.34,"note":null,"counts":[1,-2],"state":"PAID"}"#),
        (PROTOBUF_ORDER, r#"Protobuf, schema 2: {"id":"o7","amount":5,"card":{"number":"4111"}}"#),
        (b"\0\0\0\0\x03{\"a\":1}", r#"JSON, schema 3: {"a":1}"#),
        (b"\0\0\0\0\x01\x7f", "bytes: Bytes([0, 0, 0, 0, 1, 127])"),
    ];
    cases.iter().for_each(|(bytes, expected)| assert_eq!(shown("", bytes), *expected));
}

#[test]
fn chosen_format_that_does_not_fit_is_reported() {
    let value = hit("", Format::Long, b"abc").value;
    assert_eq!(
        (value.body, value.remark.unwrap()),
        (Body::Text("abc".into()), "It cannot be read as 64-bit integer.".into())
    );
}

#[test]
fn unknown_schema_is_asked_for_once() {
    let missing = with("", Format::Detect, |decoder| {
        (0..3).for_each(|_| drop(decoder.hit(&record(b"\0\0\0\0\x09abcd"))));
        decoder.missing.take()
    });
    assert_eq!(missing, [PartSchemaId::new(Part::Value, SchemaId::Number(9))]);
}

#[test]
fn endless_nesting_and_endless_lists_are_not_followed() {
    assert!(shown("", "[".repeat(10_000).as_bytes()).starts_with("text"));
    assert!(shown("", &[b"\0\0\0\0\x04".as_slice(), &[0; 10_000]].concat()).starts_with("bytes"));
    assert!(shown("", b"\0\0\0\0\x04\xfe\xff\xff\xff\xff\xff\xff\x7f").starts_with("bytes"));
}

#[test]
fn hostile_message_pack_is_shown_as_bytes() {
    let keys_in_keys = [[0x81; 40].as_slice(), b"\xa1\"", &[0xc0; 40]].concat();
    let deep = [[0x91; 100_000].as_slice(), &[0]].concat();
    let long = [b"\xdd\0\x30\0\0".as_slice(), &vec![0; 3 << 20]].concat();
    for value in [b"\xdd\xff\xff\xff\xff".as_slice(), b"\xdb\xff\xff\xff\xffa", &keys_in_keys, &deep, &long] {
        assert_eq!(hit("", Format::MessagePack, value).value.remark.unwrap(), "It cannot be read as MessagePack.");
    }
}

#[test]
fn message_pack_is_written_from_json_without_rounding() {
    let json = r#"{"a":[-1,18446744073709551615,1.0,null,true,"ö"]}"#;
    assert_eq!(shown("", &Format::MessagePack.encode(json).unwrap()), format!("MessagePack: {json}"));
    assert!(["18446744073709551616", "1e400"].iter().all(|number| Format::MessagePack.encode(number).is_err()));
}

#[test]
fn program_gets_escapes_and_undeclared_message_pack_as_they_are_stored() {
    let value = |bytes| {
        with("", Format::Detect, |it| Decoder { audience: Audience::Programs, ..it }.hit(&record(bytes))).value.body
    };
    assert_eq!(value(br#"["\u00f6"]"#), Body::Json(r#"["\u00f6"]"#.into()));
    assert_eq!(value(b"\x81\xa1n\x01"), Body::Bytes(b"\x81\xa1n\x01".into()));
}

#[test]
fn committed_offsets_are_decoded() {
    let (key, value) = (b"\0\x01\0\x01g\0\x01t\0\0\0\x02", b"\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\0\0\0\0\0\0\0\0\0\0\x01");
    let record = RawRecord { key: Some(key), ..record(value) };
    let json =
        with("", Format::Detect, |decoder| Decoder { topic: "__consumer_offsets", ..decoder }.hit(&record)).to_json();
    assert!(
        json.contains(r#""key":{"group":"g","topic":"t","partition":2}"#) && json.contains(r#""value":{"offset":42,"#),
        "{json}"
    );
}

#[test]
fn masked_field_is_hidden_in_every_shape_and_format() {
    let values: [&[u8]; 11] = [
        br#"{"card":{"number":"4111"}}"#,
        br#"[{"Card":[{"number":4111}]}]"#,
        br#"{"card":{"number":"4111"},"card":{"n\u0075mber":"4111"}}"#,
        br#"{"card.number":"4111"}"#,
        br#"{"card":"{\"number\":\"4111\"}"}"#,
        br#"{"card":{"number":"4111""#,
        b"\x81\xa4card\x81\xa6number\xa44111",
        b"card number 4111",
        b"\0\0\x10\x0f",
        PROTOBUF_ORDER,
        &PROTOBUF_ORDER[6..],
    ];
    for (value, (format, ..)) in values.iter().flat_map(|value| Format::ALL.map(|format| (value, format))) {
        let hit = hit("t.*:value.card.number", format, value);
        assert!(!hit.to_json().contains("4111") && !matches!(hit.value.body, Body::Bytes(_)), "{hit:?}");
    }
    assert_eq!(shown("t:value.*.b", br#"{"a":{"b":1,"c":2}}"#), r#"JSON: {"a":{"b":"••••","c":2}}"#);
    assert_eq!(shown("other:value,t:key", b"x"), "text: x");
}

#[test]
fn rule_that_would_hide_less_than_it_seems_is_refused() {
    for rule in ["payments", "payments*:value", ":value", "a:card.number", "a:value.items[0]", "a:value.card*", "(:key"]
    {
        assert!(masks(rule).is_err(), "{rule}");
    }
    for rule in [r#""a:value.b""#, "a:value.b # money", "a:value.b;c:key", "a:value.b c:key"] {
        assert!(masks(rule).unwrap_err().contains("with commas between them"), "{rule}");
    }
}

#[test]
fn correction_of_json_keeps_every_other_byte() {
    let old = br#"{ "n": 1.10, "zip":"123", "items":[{"a":"x,\"}"},{"a":2}] }"#;
    let cases = [
        ("value.n", "7", r#"{ "n": 7, "zip":"123", "items":[{"a":"x,\"}"},{"a":2}] }"#),
        ("value.zip", "456", r#"{ "n": 1.10, "zip":"456", "items":[{"a":"x,\"}"},{"a":2}] }"#),
        ("value.items[1].a", "a\"b", r#"{ "n": 1.10, "zip":"123", "items":[{"a":"x,\"}"},{"a":"a\"b"}] }"#),
        ("value", "whole", "whole"),
    ];
    cases.iter().for_each(|(field, typed, new)| assert_eq!(corrected(old, field, typed).unwrap(), new.as_bytes()));
    assert!(corrected(old, "value.items[2]", "1").unwrap_err().contains("no such field"));
}

#[test]
fn correction_follows_the_schema() {
    let changes =
        [("value.amount", "-1.5"), ("value.note", "late"), ("value.counts[1]", "300"), ("value.state", "OPEN")];
    let new = changes.iter().fold(AVRO_ORDER.to_vec(), |old, (field, typed)| corrected(&old, field, typed).unwrap());
    assert_eq!(new, b"\0\0\0\0\x01\x04o7\x04\xff\x6a\x02\x08late\x04\x02\xd8\x04\0\0");
    let new = corrected(PROTOBUF_ORDER, "value.card.number", "5").unwrap();
    assert_eq!(new, b"\0\0\0\0\x02\0\x0a\x02o7\x10\x05\x1a\x03\x0a\x015\x48\x01");
    for (field, typed) in
        [("value.amount", "1.234"), ("value.amount", "12345.00"), ("value.state", "LOST"), ("value", "x")]
    {
        assert!(corrected(AVRO_ORDER, field, typed).unwrap_err().contains("does not fit"), "{typed}");
    }
}

proptest! {
    #[test]
    fn any_bytes_become_one_line_of_json(id in 0..6_u8, bytes in prop::collection::vec(any::<u8>(), 0..24)) {
        let value = if id == 0 { bytes } else { [&[0, 0, 0, 0, id], bytes.as_slice()].concat() };
        for (format, ..) in Format::ALL {
            let json = hit("", format, &value).to_json();
            assert!(serde_json::from_str::<serde_json::Value>(&json).is_ok() && !json.contains('\n'), "{json}");
        }
        let _ = corrected(&value, "value.id", "x");
    }
}
