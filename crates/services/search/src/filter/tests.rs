use super::{Filter, Marks, Test, TooCostly, evaluate, hint};
use crate::display::{Decoder, Format, Masks, RawRecord};
use crate::value::json;
use crate::{Audience, InputError};
use ottla_schema::client::TopicSchemas;
use proptest::prelude::{prop, proptest};
use std::cell::RefCell;

const ORDER: &str = r#"{"id":"order-7","amount":903,"price":1.5,"status":"paid","city":"K\u00f6ln","note":null,
    "big":9007199254740993,"huge":12345678901234567890123,"far":1e400,"card":{"number":"4111"},"items":[{"sku":"A-1","n":2},{"sku":"B-2","n":1}],"tags":["x"]}"#;

fn with<T>(rules: &[&str], value: &[u8], work: impl FnOnce(&Decoder<'_>, &RawRecord<'_>) -> T) -> T {
    let rules: Vec<String> = rules.iter().map(|rule| (*rule).to_owned()).collect();
    let (mask, schemas) = (Masks::parse(&rules).unwrap().of("t"), TopicSchemas::new());
    let (key_format, value_format, missing) = (Format::Detect, Format::Detect, RefCell::default());
    let record =
        RawRecord { partition: 3, offset: 40, key: Some(b"customer-1"), value: Some(value), ..Default::default() };
    work(
        &Decoder {
            topic: "t",
            key_format,
            value_format,
            audience: Audience::Programs,
            mask: &mask,
            schemas: Some(&schemas),
            local: [None; 2],
            fingerprints: &Default::default(),
            missing,
        },
        &record,
    )
}

fn parse(typed: &str) -> Result<Filter, InputError> {
    Filter::parse(typed, Audience::Programs)
}

fn takes(filter: &str, rules: &[&str]) -> bool {
    with(rules, ORDER.as_bytes(), |decoder, record| parse(filter).unwrap().takes(decoder, record).unwrap())
}

#[test]
fn true_filters_take_the_record() {
    let filters = r#"value.amount > 900 && value.status == 'paid'
        record.value.amount >= 903.0 && record.partition == 3 && record.offset < 41
        record.keyAsText.startsWith("cust") && key.endsWith('-1') && record.valueAsText.contains('"amount":903')
        has(record.value.card.number) && !has(value.card.name) && value.note == null
        size(value.items) == 2 && value.id.size() == 7 && value.items[1]['sku'] == 'B-2'
        value.id.matches('^order-\d+$') && value.status in ['open', 'paid'] && 'x' in value.tags && 'card' in value
        value.items.exists(item, item.sku == 'A-1' && item.n > 1) && value.items.all(item, item.n < 3)
        value.missing > 1 || value.price < 2 && value.amount > -1e3
        value.big != 9007199254740992 && value.tags == ['x'] && size(headers) == 0
        int(value.card.number) == 4111 && string(value.amount) == '903' && value.city.lowerAscii() == 'köln'
        value.huge > 12345678901234567890122 && value.far > 9e399 && value.price == 1.50
        value.city == 'Köln'
        Köln
        customer-1
        "amount":903
        '"paid"'
        903"#;
    filters.lines().for_each(|filter| assert!(takes(filter.trim(), &[]), "{filter}"));
}

#[test]
fn false_filters_and_errors_leave_the_record_out() {
    let filters =
        ["value.amount > 903", "value.missing > 1", "!(value.missing > 1)", "value.status > 1", "unpaid", "value"];
    filters.iter().for_each(|filter| assert!(!takes(filter, &[]), "{filter}"));
}

#[test]
fn masked_field_cannot_be_guessed_by_any_filter() {
    for filter in ["4111", "value.card.number == '4111'", "valueAsText.contains('411')", "valueAsText.matches('4111')"]
    {
        assert!(takes(filter, &[]) && !takes(filter, &["t:value.card.number"]), "{filter}");
    }
    assert!(takes("value.status == 'paid'", &["t:value.card.number"]));
}

#[test]
fn wrong_expression_is_explained() {
    let cases = [
        ("value.status = 'paid'", "write == to compare"),
        ("value.status == paid", "paid is unknown; a text needs quotes"),
        ("value.amount >", "it ends too early"),
        ("has(value.a", "a ) is missing"),
        ("value.a == 'x", "the closing ' is missing"),
        ("value.a > 1 and value.b > 1", "&& or || is missing before and"),
        ("value.a.matches('(a{99}){99}')", "its pattern is no regular expression"),
        (&format!("{}value.a", "(".repeat(900)), "more than 32 levels"),
        (&format!("value{}", ".a".repeat(900)), "more than 32 levels"),
        (&format!("{}value.a", "!".repeat(900)), "more than 32 levels"),
        (&"x".repeat(2001), "longer than 2000 bytes"),
    ];
    for (filter, expected) in cases {
        let error = parse(filter).unwrap_err().to_string();
        assert!(error.contains(expected), "{filter}: {error}");
    }
}

#[test]
fn only_a_text_that_looks_like_an_expression_gets_a_hint() {
    for (filter, expected) in [
        ("amount>900", "write value.amount>900"),
        ("$.status = 'paid'", "write value.status == 'paid'"),
        ("name.contains('a')", "write value.name.contains('a')"),
        ("status LIKE 'a%'", "An expression looks like this"),
        ("value.a > 1 and value.b > 1", "&& or || is missing before and"),
    ] {
        assert!(hint(filter).is_some_and(|hint| hint.contains(expected)), "{filter}: {:?}", hint(filter));
    }
    for filter in
        ["", "paid", "value.a > 1", "<a>1</a>", "status=paid", r#""amount":903"#, "'a > 1'", "a.b.c", "sent in May"]
    {
        assert_eq!(hint(filter), None, "{filter}");
    }
}

#[test]
fn nested_loops_end_at_the_budget() {
    let filter = parse("value.exists(a, value.exists(b, value.exists(c, value.contains(-1))))").unwrap();
    let value = format!("[{}0]", "0,".repeat(2000));
    assert_eq!(with(&[], value.as_bytes(), |decoder, record| filter.takes(decoder, record)), Err(TooCostly));
}

#[test]
fn only_the_members_that_a_filter_names_are_decoded() {
    let members = |typed| super::parse::parse(typed).unwrap().members_of_value();
    assert_eq!(members("value.a > 1 && value['b'].c == key.d"), Some(vec!["a".to_owned(), "b".to_owned()]));
    assert_eq!([members("size(value) > value.a"), members("value[key] == 1")], [None, None]);
    let read = |rules| with(rules, br#"{"a":1,"b":2}"#, |decoder, record| decoder.members(record, &["b".to_owned()]));
    assert_eq!([read(&[]), read(&["t:value.b"])], [json::read(r#"{"b":2}"#).ok(), None]);
}

#[test]
fn marks_are_the_text_or_the_fields() {
    assert_eq!(Marks::of("paid").text, "paid");
    assert_eq!(Marks::of("value.amount > 1 && value.status == 'x'").fields, ["amount", "status"]);
}

proptest! {
    #[test]
    fn look_at_raw_bytes_never_changes_a_result(
        value in r#"\{"a":"(a|b|7|\\u0061|\\n){0,3}"\}|[ab7\x00\x01\x02\x08\n]{0,8}"#,
        field in prop::sample::select(vec!["value", "value.a", "valueAsText", "value.1"]),
        test in prop::sample::select(vec![" == '_'", ".contains('_')", ".startsWith('_')"]),
        text in "[ab17]{1,2}",
    ) {
        let filter = parse(&format!("{field}{}", test.replace('_', &text))).unwrap();
        let Test::Expression(expression, shortcuts) = &filter.test else { panic!("{filter:?}") };
        assert_eq!(shortcuts.needed.len(), 1);
        with(&[], value.as_bytes(), |decoder, record| {
            assert_eq!(filter.takes(decoder, record), evaluate::is_true(expression, None, decoder, record));
        });
    }

    #[test]
    fn passing_over_members_never_changes_a_result(
        value in r#" ?\{("[abc]":(1|2|"1"|null|\[1\]|\{"a":2\}),){0,3}("[ab]":2)?\}[ x]?"#,
        typed in prop::sample::select(vec![
            "value.a > 1", "!has(value.a)", "value.a == value['b']", "value.b.a == 2", "value.a > 0 && size(value) > 1",
            "'c' in value || value.a == 1", "value.a[0] == 1", "value[string(value.b)] == 1",
        ]),
    ) {
        let filter = parse(typed).unwrap();
        let Test::Expression(expression, _) = &filter.test else { panic!("{filter:?}") };
        with(&[], value.as_bytes(), |decoder, record| {
            assert_eq!(filter.takes(decoder, record), evaluate::is_true(expression, None, decoder, record));
        });
    }

    #[test]
    fn no_filter_panics(typed in r#"(value|has|size|exists|in|a|1|ö|-|[.,()\[\]!<=&|'"\\ ]){0,14}"#) {
        if let Ok(filter) = parse(&typed) {
            let _ = with(&[], ORDER.as_bytes(), |decoder, record| filter.takes(decoder, record));
        }
    }
}
