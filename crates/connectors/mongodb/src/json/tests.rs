use super::*;

/// A document in each style, as the Java driver writes it.
const STYLES: [(Style, &str); 4] = [
    (
        Style::Canonical,
        r#"{"i": {"$numberInt": "1"}, "l": {"$numberLong": "2"}, "d": [{"$numberDouble": "1.0E7"}, {"$numberDouble": "NaN"}], "t": [{"$date": {"$numberLong": "1600000000120"}}, {"$date": {"$numberLong": "253402300800000"}}], "b": {"$binary": {"base64": "/w==", "subType": "8A"}}, "r": {"$regularExpression": {"pattern": "a", "options": "im"}}, "o": {"$oid": "5f15aab12435743f9bd126a4"}}"#,
    ),
    (
        Style::Strict,
        r#"{"i": 1, "l": {"$numberLong": "2"}, "d": [1.0E7, NaN], "t": [{"$date": 1600000000120}, {"$date": 253402300800000}], "b": {"$binary": "/w==", "$type": "8A"}, "r": {"$regex": "a", "$options": "im"}, "o": {"$oid": "5f15aab12435743f9bd126a4"}}"#,
    ),
    (
        Style::Relaxed,
        r#"{"i": 1, "l": 2, "d": [1.0E7, {"$numberDouble": "NaN"}], "t": [{"$date": "2020-09-13T12:26:40.12Z"}, {"$date": {"$numberLong": "253402300800000"}}], "b": {"$binary": {"base64": "/w==", "subType": "8A"}}, "r": {"$regularExpression": {"pattern": "a", "options": "im"}}, "o": {"$oid": "5f15aab12435743f9bd126a4"}}"#,
    ),
    (
        Style::Simplified,
        r#"{"i": 1, "l": 2, "d": [1.0E7, {"$numberDouble": "NaN"}], "t": ["2020-09-13T12:26:40.12Z", "+10000-01-01T00:00:00Z"], "b": "/w==", "r": {"$regularExpression": {"pattern": "a", "options": "im"}}, "o": "5f15aab12435743f9bd126a4"}"#,
    ),
];
const SHELL: &str =
    r#"{a: NumberLong(5) 'b': /x\/y/mi, c: new Date(0), a: '\ud83d\ude00\u0301é\n', d: {$regex: 'x'}, e: 2147483648,}"#;

fn strict(text: &str) -> String {
    document(text).and_then(|read| Style::Strict.document(&read)).unwrap_or_else(|error| error.0)
}

#[test]
fn each_style_has_the_bytes_of_the_java_driver() {
    let read = document(STYLES[0].1).unwrap();
    for (style, text) in STYLES {
        assert_eq!(style.document(&read).unwrap(), text);
    }
    assert_eq!(document(STYLES[1].1).unwrap(), read);
}

#[test]
fn syntax_of_the_shell_is_read_and_a_repeated_name_has_its_last_value() {
    let expected = r#"{"a": "\ud83d\ude00\u0301é\n", "b": {"$regex": "x\\/y", "$options": "im"}, "c": {"$date": 0}, "d": {"$regex": "x"}, "e": {"$numberLong": "2147483648"}}"#;
    assert_eq!(strict(SHELL), expected);
}

#[test]
fn invalid_text_is_refused_with_its_reason() {
    assert_eq!(strict("[1]"), "the text is no JSON document");
    assert_eq!(strict("{a: 1} {a: 2}"), "the JSON text needs the end at byte 6");
    assert_eq!(strict("{a: {$oid: 'x'}}"), "the JSON text has an invalid $oid");
    assert_eq!(strict("{a: 99999999999999999999}"), "the JSON text needs a number of at most 64 bits at byte 24");
    assert_eq!(strict(r#"{"\u0000": 1}"#), r#"the field name "\0" has a NUL character"#);
    assert_eq!(strict(&"{a:".repeat(100_000)), "the document has more than 200 levels");
}

#[test]
fn cut_or_damaged_text_is_never_a_panic_and_never_invalid_bson() {
    for text in [SHELL, STYLES[0].1] {
        for (at, _) in text.char_indices() {
            assert!(document(&text[..at]).is_err());
            for damage in ["é", "\\", "\"", "/", "(", "\\u", "-", "\0"] {
                let read = document(&[&text[..at], damage, &text[at..]].concat());
                read.iter().for_each(|read| crate::document::check(read, 0).unwrap());
            }
        }
    }
}

#[test]
fn stored_text_that_is_no_utf8_is_written_with_replacements() {
    let stored = RawDocumentBuf::from_bytes(b"\x0e\0\0\0\x02a\0\x02\0\0\0\xff\0\0".to_vec()).unwrap();
    assert_eq!(Style::Strict.document(&stored).unwrap(), "{\"a\": \"\u{fffd}\"}");
}

#[test]
fn pointer_is_written_with_its_parts() {
    let stored = [&b"\x1a\0\0\0\x0ca\0\x02\0\0\0c\0"[..], &[0x11; 12], &[0]].concat();
    let written = Style::Strict.document(&RawDocumentBuf::from_bytes(stored).unwrap()).unwrap();
    assert_eq!(written, r#"{"a": {"$ref": "c", "$id": {"$oid": "111111111111111111111111"}}}"#);
}

#[test]
fn date_may_be_the_first_or_the_last_of_sql() {
    let millis = |text: &str| {
        document(&format!("{{a: ISODate('{text}')}}")).unwrap().get_datetime("a").unwrap().timestamp_millis()
    };
    let texts = ["0001-01-01", "9999-12-31", "9999-12-31T23:59:59.999999Z", "9999-12-31T23:59:59.999+01:00"];
    assert_eq!(texts.map(millis), [-62_135_596_800_000, 253_402_214_400_000, 253_402_300_799_999, 253_402_297_199_999]);
}
