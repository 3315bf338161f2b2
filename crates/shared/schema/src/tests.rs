//! Stored texts, the cases of every rule, and hostile schemas.

use super::{Format, Import, Policy, Rule, Schema};
use serde_json::json;

const CASES: [(Format, &str); 3] = [
    (Format::Avro, include_str!("cases/avro.txt")),
    (Format::Json, include_str!("cases/json.txt")),
    (Format::Protobuf, include_str!("cases/protobuf.txt")),
];
const ORDER: &str = include_str!("cases/order.proto");

fn rows(text: &str) -> impl Iterator<Item = [&str; 3]> {
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .map(|line| line.split(" | ").collect::<Vec<_>>().try_into().unwrap())
}

fn importing(format: Format, text: &str, imports: &[(&str, &str)]) -> Schema {
    let whole = |text: &str| {
        let is_proto3 =
            format == Format::Protobuf && text.contains('{') && !text.contains("syntax") && !text.contains("required");
        format!("{}{text}", if is_proto3 { "syntax = \"proto3\"; " } else { "" })
    };
    let imports: Vec<_> =
        imports.iter().map(|(name, text)| Import { name: (*name).to_owned(), text: whole(text) }).collect();
    let schema = Schema::parse(format, &whole(text), &imports).and_then(|schema| schema.validate().map(|()| schema));
    schema.unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn valid(format: Format, text: &str) -> Schema {
    importing(format, text, &[])
}

fn broken(reader: &Schema, writer: &Schema) -> String {
    let codes: Vec<_> = reader.incompatibilities(writer, Policy::Strict).iter().map(|one| one.rule.code()).collect();
    if codes.is_empty() { "ok".to_owned() } else { codes.join(" ") }
}

#[test]
fn each_case_breaks_the_rules_that_it_names() {
    for (format, cases) in CASES {
        for [rules, writer, reader] in rows(cases) {
            assert_eq!(broken(&valid(format, reader), &valid(format, writer)), rules, "{writer} | {reader}");
        }
    }
}

#[test]
fn each_rule_of_a_format_has_a_case() {
    let named: Vec<&str> =
        CASES.iter().flat_map(|(_, cases)| rows(cases)).flat_map(|[rules, ..]| rules.split(' ')).collect();
    let others: Vec<_> = Rule::ALL.iter().filter(|rule| !named.contains(&rule.code().as_str())).collect();
    assert_eq!(others, [&Rule::SchemaTypeChanged, &Rule::SchemaTooComplex]);
}

#[test]
fn stored_texts_are_stable_and_read_what_the_original_wrote() {
    let all = CASES.into_iter().flat_map(|(format, cases)| rows(cases).map(move |[_, text, _]| (format, text)));
    for (format, text) in all.chain([(Format::Protobuf, ORDER)]) {
        let schema = valid(format, text);
        for form in [Schema::canonical, Schema::normalized] {
            let stored = valid(format, &form(&schema));
            assert_eq!((form(&stored), stored.canonical()), (form(&schema), form(&schema)));
            assert_eq!([broken(&stored, &schema), broken(&schema, &stored)], ["ok", "ok"], "{text}");
        }
    }
}

#[test]
fn invalid_schema_is_refused_with_the_reason() {
    for [format, reason, text] in rows(include_str!("cases/invalid.txt")) {
        let error = Schema::parse(Format::named(format).unwrap(), text, &[]).and_then(|schema| schema.validate());
        assert!(error.as_ref().is_err_and(|error| error.0.contains(reason)), "{text}: {error:?}");
    }
}

#[test]
fn schema_of_another_format_is_incompatible() {
    assert_eq!(broken(&valid(Format::Json, "{}"), &valid(Format::Avro, "\"int\"")), "SCHEMA_TYPE_CHANGED");
}

#[test]
fn message_names_the_rule_the_path_and_the_field() {
    let list = |fields: &str| {
        valid(
            Format::Avro,
            &format!(r#"{{"type":"array","items":{{"type":"record","name":"R","fields":[{fields}]}}}}"#),
        )
    };
    let found = list(r#"{"name":"id","type":"int"}"#).incompatibilities(&list(""), Policy::Strict);
    assert_eq!(
        found[0].message("new", "old"),
        "{errorType:'READER_FIELD_MISSING_DEFAULT_VALUE', description:'The field at path '/items/fields/0' in the new \
         schema has no default value and is missing in the old schema', additionalInfo:'id'}"
    );
}

#[test]
fn lenient_policy_lets_an_open_object_gain_only_optional_properties() {
    let writer = valid(Format::Json, r#"{"type":"object"}"#);
    let reasons = |required: &[&str]| {
        let reader = json!({"properties": {"a": {"type": "string"}}, "required": required}).to_string();
        valid(Format::Json, &reader).incompatibilities(&writer, Policy::Lenient).len()
    };
    assert_eq!([reasons(&[]), reasons(&["a"])], [0, 1]);
}

#[test]
fn change_in_an_import_counts() {
    for (format, text, name, import, [old, new], rules) in [
        (
            Format::Avro,
            r#"{"type":"array","items":"a.F"}"#,
            "a.F",
            r#"{"type":"fixed","name":"a.F","size":?}"#,
            ["1", "2"],
            "FIXED_SIZE_MISMATCH",
        ),
        (
            Format::Json,
            r#"{"$id":"https://shop.invalid/a/b.json","$ref":"../c.json#/$defs/n"}"#,
            "https://shop.invalid/c.json",
            r#"{"$defs":{"n":{"type":"?"}}}"#,
            ["number", "integer"],
            "TYPE_NARROWED",
        ),
        (
            Format::Protobuf,
            r#"import "n.proto"; message M { N n = 1; }"#,
            "n.proto",
            "message N { ? a = 1; }",
            ["int32", "string"],
            "FIELD_SCALAR_KIND_CHANGED FIELD_NAMED_TYPE_CHANGED",
        ),
    ] {
        let [old, new] = [old, new].map(|word| importing(format, text, &[(name, &import.replace('?', word))]));
        assert_eq!([broken(&old, &old), broken(&new, &old)], ["ok", rules]);
    }
}

#[test]
fn avro_is_stored_as_java_writes_it() {
    let text = concat!(
        "\u{feff}/* A licence. */\r\n",
        r#"{"z":1,"aliases":["x.B","A"],"fields":[
        {"p":true,"aliases":["c"],"order":"ascending","default":1e10,"doc":"https://x","type":{"type":"double"},"name":"a"},
        {"name":"b","type":{"size":2,"name":"F","namespace":"","type":"fixed"}},{"name":"n","type":["null","shop.R"]}],
        "name":"shop.R","a":2,"type":"record"}"#
    );
    let head = concat!(
        r#"{"type":"record","name":"R","namespace":"shop","fields":["#,
        r#"{"name":"a","type":"double","doc":"https://x","default":1.0E10,"aliases":["c"],"p":true},"#,
        r#"{"name":"b","type":{"type":"fixed","name":"F","namespace":"","size":2}},{"name":"n","type":["null","R"]}]"#
    );
    assert_eq!(valid(Format::Avro, text).canonical(), format!(r#"{head},"z":1,"a":2,"aliases":["x.B","A"]}}"#));
    assert_eq!(valid(Format::Avro, text).normalized(), format!(r#"{head},"a":2,"z":1,"aliases":["A","x.B"]}}"#));
}

#[test]
fn avro_import_is_stored_by_name_and_resolved_on_request() {
    let fixed = r#"{"type":"fixed","name":"F","size":1}"#;
    let schema = importing(Format::Avro, r#"[ "F" ]"#, &[("F", fixed)]);
    assert_eq!((schema.canonical().as_str(), schema.formatted("resolved")), (r#"["F"]"#, Some(format!("[{fixed}]"))));
}

#[test]
fn json_schema_keeps_the_digits_of_its_numbers() {
    let schema = valid(
        Format::Json,
        r#" { "title" : "\u00e4 \/ ]" , "enum" : [ 1.10 , 123456789012345678901234567890, { } ] } "#,
    );
    assert_eq!(schema.canonical(), r#"{"title":"ä / ]","enum":[1.10,123456789012345678901234567890,{}]}"#);
    assert_eq!(schema.normalized(), r#"{"enum":[1.10,123456789012345678901234567890,{}],"title":"ä / ]"}"#);
}

#[test]
fn protobuf_is_stored_in_confluents_layout() {
    assert_eq!(
        valid(Format::Protobuf, &ORDER.replace('\n', "\r\n")).canonical(),
        include_str!("cases/order.stored.proto")
    );
}

#[test]
fn protobuf_descriptor_has_the_normal_form_of_its_text() {
    let proto2 = r#"message M { required bytes a = 1 [default = "\377\0"]; optional group G = 2 { optional int32 b = 3; }
        extensions 10 to max; } extend M { optional sint32 c = 10 [default = -1]; }"#;
    for text in [ORDER, proto2] {
        let schema = valid(Format::Protobuf, text);
        let decoded = valid(Format::Protobuf, &schema.formatted("serialized").unwrap());
        assert_eq!(decoded.normalized(), schema.normalized());
    }
}

#[test]
fn deep_nesting_is_refused() {
    for (format, head, level) in [
        (Format::Avro, "", r#"{"type":"array","items":"#),
        (Format::Json, "", r#"{"not":"#),
        (Format::Protobuf, "", "message M {"),
        (Format::Protobuf, "option a = ", "{ a: ["),
    ] {
        let error = Schema::parse(format, &(head.to_owned() + &level.repeat(50_000)), &[]).unwrap_err();
        assert!(error.0.contains("recursion limit") || error.0.contains("levels of nesting"), "{error}");
    }
}

#[test]
fn long_chain_of_types_is_compared_to_its_end() {
    let chain = |last: &str| {
        let link = |at: usize| (at.to_string(), json!({"items": {"$ref": format!("#/$defs/{}", at + 1)}}));
        let links: serde_json::Map<_, _> =
            (0..5000).map(link).chain([("5000".to_owned(), json!({"type": last}))]).collect();
        valid(Format::Json, &json!({"$ref": "#/$defs/0", "$defs": links}).to_string())
    };
    assert_eq!(broken(&chain("integer"), &chain("number")), "TYPE_NARROWED");
}

#[test]
fn protobuf_that_lacks_a_character_is_refused_or_stored_stably() {
    for at in 0..ORDER.len() {
        let text = [&ORDER[..at], &ORDER[at + 1..]].concat().replace("confluent/", "");
        if let Ok(schema) = Schema::parse(Format::Protobuf, &text, &[]) {
            assert_eq!(
                Schema::parse(Format::Protobuf, &schema.canonical(), &[]).unwrap().normalized(),
                schema.normalized()
            );
        }
    }
}
