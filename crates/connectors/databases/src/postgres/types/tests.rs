use super::*;
use crate::changes::{BinaryMode, DecimalMode, Modes, TimeMode};
use ottla_connector::{Data, Value};

fn styles() -> Styles {
    Styles {
        modes: Modes { decimal: DecimalMode::Precise, time: TimeMode::Adaptive, binary: BinaryMode::Bytes },
        hstore: HstoreMode::Json,
        interval: IntervalMode::String,
        money_digits: 2,
        currency_digits: 2,
        includes_unknown: false,
        placeholder: b"ab".to_vec(),
    }
}

/// Returns the form of a type such as `int4` or `text[]`.
fn form(name: &str) -> Form {
    match name.strip_suffix("[]") {
        Some(item) => Form::Array { item: form(item).into(), has_nulls: true, delimiter: ',' },
        None => built_in(name, -1).or_else(|| of_extension(name)).unwrap(),
    }
}

/// Returns the JSON of a value, and fails unless the value follows its schema.
fn json(form: &Form, value: Value) -> String {
    Data::new(form.schema(&styles()).optional(), value).json().unwrap()
}

/// Lines of `type | text | JSON`.
fn cases(table: &str) -> impl Iterator<Item = [&str; 3]> {
    table.trim().lines().map(|line| line.split('|').map(str::trim).collect::<Vec<_>>().try_into().unwrap())
}

const VALUES: &str = r#"
    date        | 0001-12-31 BC                    | -719163
    date        | 5874897-12-31                    | 2145042905
    time        | 24:00:00                         | 86400000000
    timetz      | 23:30:00.1-05:30                 | "05:00:00.1Z"
    timestamp   | 1969-12-31 23:59:59.999999       | -1
    timestamp   | -infinity                        | -9223372036854775808
    timestamptz | 0044-03-15 12:00:00+00 BC        | "-0043-03-15T12:00:00.000000Z"
    timestamptz | 1900-01-01 00:00:00.5+00:19:32   | "1899-12-31T23:40:28.500000Z"
    interval    | P-1Y-2M3DT-4H-0.5S               | "P-1Y-2M3DT-4H0M-0.5S"
    interval    | PT5M                             | "P0Y0M0DT0H5M0S"
    numeric     | 1200.00                          | {"scale":0,"value":"BLA="}
    money       | -1.234,56 €                      | -1234.56
    money       | ($1,234.56)                      | -1234.56
    varbit      | 00100000011                      | "AwE="
    bytea       | \x00ff                           | "AP8="
    text[]      | [0:3]={"a,\"b",NULL,"NULL",""}   | ["a,\"b",null,"NULL",""]
    hstore      | "kiwi"=>NULL, "zebra"=>"a\\, b"  | "{\"zebra\":\"a\\\\, b\",\"kiwi\":null}"
    sparsevec   | {1:0.5}/5                        | {"dimensions":5,"vector":[[1,0.5]]}
    line        | {1,-1,0.5}                       | {"a":1.0,"b":-1.0,"c":0.5}
    geography   | 0020000001000010E6               | {"wkb":"ACAAAAEAABDm","srid":4326}
"#;

#[test]
fn texts_become_debeziums_values() {
    for [name, text, expected] in cases(VALUES) {
        let form = form(name);
        assert_eq!(json(&form, form.value(text, &styles()).unwrap()), expected, "{name} {text}");
    }
}

#[test]
fn no_part_of_any_text_makes_any_form_panic_or_leave_its_schema() {
    let names = cases(VALUES).map(|[name, ..]| name).chain(["polygon", "box", "vector", "timestamp[]"]);
    let styles = styles();
    for form in names.map(form) {
        for [_, text, _] in cases(VALUES) {
            let parts = text.char_indices().flat_map(|(at, _)| [&text[..at], &text[at..]]);
            parts.filter_map(|part| form.value(part, &styles)).for_each(|value| drop(json(&form, value)));
        }
    }
}

#[test]
fn values_that_a_schema_cannot_express_are_not_guessed() {
    for (name, text) in [("int4[]", "{{1},{2}}"), ("numeric", "NaN"), ("interval", "infinity"), ("date", "2023-02-29")]
    {
        assert_eq!(form(name).value(text, &styles()), None, "{name} {text}");
    }
}

#[test]
fn only_nested_braces_are_a_further_dimension() {
    let texts = ["{{1},{2}}", "[0:0][1:1]={{a}}", r#"{"{a}"}"#, "{}"];
    assert_eq!(texts.map(|text| form("text[]").is_deep_array(text)), [true, true, false, false]);
}

#[test]
fn defaults_are_literals_or_zeros() {
    let table = r#"
        int8        | nextval('t_id_seq'::regclass)   | 0
        int2        | '-3'::integer                   | -3
        int4        | (1 + 2)                         | null
        text        | 'it''s'::text                   | "it's"
        varchar     | NULL::character varying         | null
        timestamptz | CURRENT_TIMESTAMP               | "1970-01-01T00:00:00.000000Z"
        bytea       | '\x01'::bytea                   | null
    "#;
    for [name, expression, expected] in cases(table) {
        assert_eq!(json(&form(name), default(expression, name, &form(name), &styles())), expected, "{expression}");
    }
}

#[test]
fn placeholders_follow_their_schemas() {
    for (name, expected) in [("text", r#""ab""#), ("int4[]", "[97,98]"), ("jsonb[]", r#"["ab"]"#), ("float8[]", "null")]
    {
        assert_eq!(json(&form(name), form(name).placeholder(&styles())), expected);
    }
}

#[test]
fn money_is_rounded_to_the_digits_of_the_setting() {
    let value = |text| Form::Money.value(text, &Styles { money_digits: 1, ..styles() });
    assert_eq!(value("-$0.25"), Some("-0.3".parse::<ottla_connector::data::Decimal>().unwrap().into()));
}

#[test]
fn domains_pass_their_modifier_to_the_base_type() {
    let row = |name: &str, kind| TypeRow { name: name.to_owned(), kind };
    let negative_scale = (5 << 16 | 0x7fe) + 4;
    let types = Types(BTreeMap::from([
        (1700, row("numeric", TypeKind::Plain)),
        (20_000, row("hundreds", TypeKind::Domain { base: 1700, modifier: negative_scale })),
        (20_001, row("budget", TypeKind::Domain { base: 20_000, modifier: -1 })),
    ]));
    assert_eq!(types.resolve(20_001, -1, &styles()).form, Some(Form::Numeric(Some((5, -2)))));
}
