use super::{CONVERTERS, ConvertError, Converter, Encoded, Origin, SIMPLE_HEADER};
use crate::Data;
use crate::class::is_named;

pub(super) fn converter(name: &str, settings: &str) -> Box<dyn Converter> {
    let class = CONVERTERS.iter().chain([&SIMPLE_HEADER]).find(|class| is_named(class.name, name)).unwrap();
    class.configure("", &ottla_host::properties::parse(&format!("converter.type=value\n{settings}")).unwrap()).unwrap()
}

pub(super) fn decode(converter: &mut dyn Converter, bytes: &[u8]) -> Result<Data, ConvertError> {
    converter.decode(&Origin::default(), Some(bytes))
}

pub(super) fn encode(converter: &mut dyn Converter, data: &Data) -> Result<Option<Vec<u8>>, ConvertError> {
    let mut out = Vec::new();
    Ok((converter.encode("", data, &mut out)? == Encoded::Bytes).then_some(out))
}

/// Returns the type and the text of decoded bytes, after checking that they are encoded as the same bytes.
fn round_trip(name: &str, settings: &str, bytes: &[u8]) -> String {
    let data = decode(&mut *converter(name, settings), bytes).unwrap();
    assert_eq!(encode(&mut *converter(name, settings), &data).unwrap().unwrap(), bytes);
    format!("{} {data}", data.value.type_name())
}

#[test]
fn numbers_and_strings_have_the_bytes_of_kafkas_serializers() {
    assert_eq!(round_trip("Boolean", "", &[1]), "boolean true");
    assert_eq!(round_trip("Short", "", &[1, 0]), "int16 256");
    assert_eq!(round_trip("Integer", "", &[255, 255, 255, 254]), "int32 -2");
    assert_eq!(round_trip("Long", "", &[0, 0, 0, 1, 0, 0, 0, 0]), "int64 4294967296");
    assert_eq!(round_trip("Float", "", &[0x3f, 0xc0, 0, 0]), "float 1.5");
    assert_eq!(round_trip("Double", "", &[0x40, 0, 0, 0, 0, 0, 0, 0]), "double 2.0");
    assert_eq!(round_trip("ByteArray", "", &[0xff]), "bytes /w==");
    assert_eq!(round_trip("String", "converter.encoding=UTF-16", &[0xfe, 0xff, 0, 0xe4]), "string ä");
    assert_eq!(round_trip("String", "converter.encoding=ISO-8859-1", &[0xe4]), "string ä");
    assert!(decode(&mut *converter("Long", ""), &[1]).is_err());
    assert!(encode(&mut *converter("ByteArray", ""), &"text".into()).is_err());
}

#[test]
fn tombstone_stays_null_in_every_converter() {
    for class in CONVERTERS {
        let mut converter = converter(class.name, "");
        let data = converter.decode(&Origin::default(), None).unwrap();
        assert_eq!(encode(&mut *converter, &data), Ok(None), "{}", class.name);
    }
}

#[test]
fn header_gets_a_type_only_if_nothing_is_lost() {
    for expected in
        ["int8 7", "string 007", "int64 9007199254740993", "float 1.5", "string 1e5", "boolean true", "string "]
    {
        assert_eq!(round_trip("Simple", "", expected.split_once(' ').unwrap().1.as_bytes()), expected);
    }
    assert_eq!(round_trip("Simple", "", b"2024-02-29"), "Date Thu Feb 29 00:00:00 UTC 2024");
    assert_eq!(round_trip("Simple", "", br#"{"a":[1,"b"]}"#), "map {a=[1, b]}");
}

#[test]
fn numeric_decimal_keeps_all_digits() {
    let number = "-12345678901234567890123456789012345678901.10";
    let name = r#""name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}"#;
    let json = format!(r#"{{"schema":{{"type":"bytes","optional":false,{name}}},"payload":{number}}}"#);
    assert_eq!(round_trip("Json", "decimal.format=numeric", json.as_bytes()), format!("Decimal {number}"));
}

#[test]
fn given_schema_reads_plain_json() {
    let fields = r#"[{"field":"a","type":"int8"},{"field":"b","type":"string","default":"x"}]"#;
    let mut json = converter("Json", &format!(r#"schema.content={{"type":"struct","fields":{fields}}}"#));
    assert_eq!(decode(&mut *json, b"\xef\xbb\xbf { \"a\" : 1 , \"c\":2 }\r\n").unwrap().to_string(), "Struct{a=1,b=x}");
    for bad in [r#"{"a":128}"#, r#"{"a":"1"}"#, r#"{"a":1,}"#, r#"{"a":1}}"#, "{}", "[1]", "", &"[".repeat(100_000)] {
        assert!(decode(&mut *json, bad.as_bytes()).is_err(), "{bad}");
    }
}

#[test]
fn cached_schema_does_not_change_what_is_read() {
    let mut json = converter("Json", "schemas.cache.size=2");
    for kind in ["int8", "int8", "int16", "int8", "int32", "int16"] {
        let head = format!(r#"{{"schema":{{"type":"{kind}"}},"payload":1"#);
        assert_eq!(decode(&mut *json, format!("{head}}}").as_bytes()).unwrap().value.type_name(), kind);
        assert!(decode(&mut *json, format!(r#"{head},"more":2}}"#).as_bytes()).is_err());
    }
}
