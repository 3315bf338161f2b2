use super::{compose, sample};
use crate::Audience;
use crate::display::{Body, Decoder, Format, Masks, RawRecord, correct};
use crate::filter::Filter;
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use ottla_schema::{Format as Language, Schema};
use std::cell::RefCell;
use std::sync::Arc;

const AVRO: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":{"type":"fixed","name":"Id","size":16,"logicalType":"uuid"}},
    {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":60,"scale":2}},
    {"name":"tax","type":{"type":"fixed","name":"Tax","size":4,"logicalType":"decimal","precision":4,"scale":2}},
    {"name":"day","type":{"type":"int","logicalType":"date"}},
    {"name":"opens","type":{"type":"long","logicalType":"time-micros"}},
    {"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}]},
    {"name":"local","type":{"type":"long","logicalType":"local-timestamp-nanos"}},
    {"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[
        {"name":"n","type":["float","long"]},{"name":"state","type":{"type":"enum","name":"State","symbols":["OPEN","PAID"]}}]}}},
    {"name":"blobs","type":{"type":"map","values":"bytes"}},
    {"name":"next","type":["null","Order"],"default":null}]}"#;
const AVRO_VALUE: &str = concat!(
    r#"{"id":"123e4567-e89b-12d3-a456-426614174000","price":1234567890123456789012345678901234567890123.10,"tax":-0.05,"#,
    r#""day":"1969-12-31","opens":"09:30:00.000001","at":"2026-12-23T02:57:17.204Z","local":"2026-12-23T02:57:17","#,
    r#""items":[{"n":9007199254740993,"state":"PAID"},{"n":0.1,"state":"OPEN"}],"blobs":{"a":"/wA="},"next":null}"#
);
const PROTOBUF: &str = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
    import "google/type/timeofday.proto"; import "confluent/type/decimal.proto"; import "google/protobuf/wrappers.proto";
    message Order { uint64 big_id = 1; google.protobuf.Timestamp at = 2; repeated google.type.Date days = 3;
        map<int32, google.type.TimeOfDay> opens = 4; confluent.type.Decimal price = 5; State state = 6; Order next = 7;
        oneof contact { string mail = 8; float phone = 9; } google.protobuf.Int32Value rank = 10; }
    enum State { OPEN = 0; PAID = 1; }"#;
const PROTOBUF_VALUE: &str = concat!(
    r#"{"big_id":18446744073709551615,"at":"1969-12-31T23:59:59.500Z","days":["2026-12-23"],"opens":{"1":"09:30:00"},"#,
    r#""price":1.10,"state":"PAID","mail":"a@b","rank":{"value":3}}"#
);
const JSON: &str = r##"{"type":"object","required":["n"],"properties":{"n":{"type":"integer","minimum":1},"next":{"$ref":"#"},
    "at":{"type":["null","string"],"format":"date-time"},"state":{"enum":["open"]},"all":{"type":"array","items":{"type":"number"}}}}"##;

fn codec(language: Language, text: &str) -> Arc<Codec> {
    Arc::new(Codec::new(Schema::parse(language, text, &[]).unwrap()).unwrap())
}

fn written(codec: &Codec, typed: &str) -> Result<Vec<u8>, String> {
    compose(codec, 1, Part::Value, typed).map_err(|error| error.to_string())
}

fn with<T>(codec: &Arc<Codec>, audience: Audience, rules: &[String], work: impl FnOnce(&Decoder<'_>) -> T) -> T {
    let schemas = TopicSchemas::from([(PartSchemaId::new(Part::Value, SchemaId::Number(1)), Ok(codec.clone()))]);
    let mask = &Masks::parse(rules).unwrap().of("t");
    let [key_format, value_format] = [Format::Detect; 2];
    work(&Decoder {
        topic: "t",
        key_format,
        value_format,
        audience,
        mask,
        schemas: Some(&schemas),
        local: [None; 2],
        fingerprints: &Default::default(),
        missing: RefCell::default(),
    })
}

fn record(bytes: &[u8]) -> RawRecord<'_> {
    RawRecord { value: Some(bytes), ..RawRecord::default() }
}

fn shown(codec: &Arc<Codec>, audience: Audience, bytes: &[u8]) -> String {
    with(codec, audience, &[], |decoder| decoder.body(&record(bytes), Part::Value)).text().unwrap().into_owned()
}

#[test]
fn record_is_shown_as_it_was_typed() {
    let json = r#"{"n":12345678901234567890123,"all":[1.10,1e400]}"#;
    for (language, schema, typed) in [
        (Language::Avro, AVRO, AVRO_VALUE),
        (Language::Protobuf, PROTOBUF, PROTOBUF_VALUE),
        (Language::Json, JSON, json),
    ] {
        let codec = codec(language, schema);
        assert_eq!(shown(&codec, Audience::People, &written(&codec, typed).unwrap()), typed);
    }
}

#[test]
fn program_gets_the_numbers_and_bytes_that_logical_types_store() {
    let avro = codec(Language::Avro, AVRO);
    let text = shown(&avro, Audience::Programs, &written(&avro, AVRO_VALUE).unwrap());
    assert!(text.starts_with(r#"{"id":"Ej5FZ+ibEtOkVkJmFBdAAA==","price":"#), "{text}");
    assert!(
        text.contains(r#""tax":-0.05,"day":-1,"opens":34200000001,"at":1797994637204,"local":1797994637000000000"#)
    );
    let protobuf = codec(Language::Protobuf, PROTOBUF);
    let text = shown(&protobuf, Audience::Programs, &written(&protobuf, PROTOBUF_VALUE).unwrap());
    assert!(
        text.contains(r#""at":{"seconds":-1,"nanos":500000000}"#) && text.contains(r#""bg==","precision":3,"scale":2"#)
    );
}

#[test]
fn sample_fits_its_schema() {
    for (language, schema) in [(Language::Avro, AVRO), (Language::Protobuf, PROTOBUF), (Language::Json, JSON)] {
        let codec = codec(language, schema);
        let sample = sample(&codec, 1_797_994_637_204);
        assert!(sample.contains(r#""at": "2026-12-23T02:57:17Z""#), "{sample}");
        written(&codec, &sample).unwrap();
    }
}

#[test]
fn sample_of_an_endless_schema_ends() {
    let avro = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"R"},{"name":"b","type":"R"}]}"#;
    let json = r##"{"allOf":[{"$ref":"#"},{"$ref":"#"}],"required":["a"],"properties":{"a":{"$ref":"#"}}}"##;
    for codec in [codec(Language::Avro, avro), codec(Language::Json, json)] {
        assert!(sample(&codec, 0).len() < 1 << 20);
    }
}

#[test]
fn field_that_does_not_fit_avro_is_named() {
    let codec = codec(Language::Avro, AVRO);
    for (old, new, expected) in [
        (
            "-0.05",
            "0.005",
            "value.tax must be a decimal with at most 2 digits before the point and 2 after it, not 0.005.",
        ),
        ("-0.05", "100", "value.tax must be a decimal"),
        ("1969-12-31", "1969-12-31T10:00", "value.day must be a date such as \"2026-12-23\""),
        (".204Z", ".2045Z", "value.at must be null, or a timestamp with a zone"),
        (".204Z", ".204", "value.at must be null, or a timestamp with a zone"),
        ("02:57:17\"", "02:57:17+01:00\"", "value.local must be a timestamp without a zone"),
        ("\"OPEN\"", "\"LOST\"", "value.items[1].state must be one of OPEN, PAID, not \"LOST\"."),
        ("0.1,", "1e400,", "value.items[1].n must be a 32-bit float, or a 64-bit integer"),
        ("\"day\"", "\"dya\"", "value.dya is not in the schema, which has these fields there: id, price"),
        ("\"next\":null", "\"next\":{}", "value.next.id is missing"),
        ("\"next\":null", "\"tax\":1", "value.tax is given twice."),
        ("null}", "null", "The text is not JSON"),
    ] {
        let error = written(&codec, &AVRO_VALUE.replace(old, new)).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn field_that_does_not_fit_protobuf_or_json_schema_is_named() {
    for (language, schema, typed, expected) in [
        (
            Language::Protobuf,
            PROTOBUF,
            r#"{"next":{"bigId":1.00000000000000000001}}"#,
            "value.next.bigId must be an unsigned",
        ),
        (Language::Protobuf, PROTOBUF, r#"{"days":["soon"]}"#, "value.days[0] must be a date"),
        (Language::Protobuf, PROTOBUF, r#"{"phone":1e39}"#, "value.phone must be a 32-bit float"),
        (Language::Protobuf, PROTOBUF, r#"{"mail":"a","phone":1}"#, "phone: another field of the oneof"),
        (Language::Json, JSON, r#"{"n":1,"next":{"n":0}}"#, "#/next/n: the value violates minimum"),
        (Language::Json, "{}", r#"{"n":1"#, "The text is not JSON"),
    ] {
        let error = written(&codec(language, schema), typed).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn string_needs_no_quotes_and_a_union_may_name_its_branch() {
    let string = codec(Language::Avro, r#""string""#);
    assert_eq!(["7", "\"7\""].map(|typed| written(&string, typed).unwrap()), [b"\0\0\0\0\x01\x027"; 2]);
    let union = codec(Language::Avro, r#"["int","long"]"#);
    assert_eq!(written(&union, r#"{"long":1}"#).unwrap(), b"\0\0\0\0\x01\x02\x02");
}

#[test]
fn unions_inside_of_unions_end_at_a_limit() {
    let schema = r#"{"type":"record","name":"A","fields":[{"name":"n","type":["A",{"type":"map","values":["A",{"type":"map","values":"A"}]}]}]}"#;
    let typed = format!("{}1{}", r#"{"n":"#.repeat(100), "}".repeat(100));
    assert!(written(&codec(Language::Avro, schema), &typed).unwrap_err().contains("too many parts"));
}

#[test]
fn filter_compares_a_logical_type_in_both_forms() {
    let codec = codec(Language::Avro, AVRO);
    let bytes = written(&codec, AVRO_VALUE).unwrap();
    for typed in [
        "value.at == 1797994637204 && value.at == '2026-12-23T03:57:17.204+01:00' && value.at < '2026-12-23 03:00'",
        "value.day < '1970-01-01' && value.opens > '09:30' && value.id == '123e4567-e89b-12d3-a456-426614174000'",
        "value.price > 1234567890123456789012345678901234567890123.09 && value.at.startsWith('2026')",
        "1797994637204",
    ] {
        let filter = Filter::parse(typed, Audience::People).unwrap();
        assert_eq!(
            with(&codec, Audience::People, &[], |decoder| filter.takes(decoder, &record(&bytes))),
            Ok(true),
            "{typed}"
        );
    }
}

#[test]
fn mask_of_a_stored_field_hides_its_logical_value() {
    let codec = codec(Language::Protobuf, PROTOBUF);
    let bytes = written(&codec, PROTOBUF_VALUE).unwrap();
    let body =
        with(&codec, Audience::People, &["t:value.days.year".into()], |it| it.body(&record(&bytes), Part::Value));
    assert!(matches!(&body, Body::Json(text) if !text.contains("2026")), "{body:?}");
}

#[test]
fn correction_takes_a_logical_type_as_it_is_shown() {
    for (language, schema, value, field, old, new) in [
        (Language::Avro, AVRO, AVRO_VALUE, "value.at", "2026-12-23T02:57:17.204Z", "2027-01-01T00:00:00Z"),
        (Language::Avro, AVRO, AVRO_VALUE, "value.tax", "-0.05", "19.00"),
        (Language::Protobuf, PROTOBUF, PROTOBUF_VALUE, "value.at", "1969-12-31T23:59:59.500Z", "2027-01-01T00:00:00Z"),
        (Language::Protobuf, PROTOBUF, PROTOBUF_VALUE, "value.price", "1.10", "2.500"),
        (Language::Json, JSON, r#"{"n":1,"all":[1e400,1.10]}"#, "value.all[1]", "1.10", "2e400"),
    ] {
        let codec = codec(language, schema);
        let bytes = written(&codec, value).unwrap();
        let (_, bytes) = with(&codec, Audience::People, &[], |it| correct(it, &record(&bytes), field, new)).unwrap();
        assert_eq!(shown(&codec, Audience::People, &bytes), value.replace(old, new));
    }
}
