//! What the forms of a file mean, how stored versions are found, and the limits.

use super::{ProtobufSchema, UnreadableMessage, decode_message, message_at};
use crate::value::Codec;
use crate::{Import, Schema};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;

const CONSTRUCTS: &str = include_str!("../cases/constructs.proto");
/// The start of a file that defines the option `(rules)`.
const RULES: &str = r#"import "google/protobuf/descriptor.proto";
    message R { repeated R all = 1; int32 a = 2; int32 b = 3; } extend google.protobuf.FieldOptions { R rules = 5000; }"#;

fn importing(text: &str, imports: &[(&str, &str)]) -> ProtobufSchema {
    let whole = |text: &str| {
        let is_proto3 = text.contains(['{', ';']) && !text.contains("syntax") && !text.contains("required");
        format!("{}{text}", if is_proto3 { "syntax = \"proto3\"; " } else { "" })
    };
    let imports: Vec<_> =
        imports.iter().map(|(name, text)| Import { name: (*name).into(), text: whole(text) }).collect();
    let schema = ProtobufSchema::parse(&whole(text), &imports).and_then(|schema| schema.validate().map(|()| schema));
    schema.unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn valid(text: &str) -> ProtobufSchema {
    importing(text, &[])
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn round_trip(schema: ProtobufSchema, value: &serde_json::Value) -> serde_json::Value {
    let codec = Codec::new(Schema::Protobuf(schema.into())).unwrap();
    let mut bytes = Vec::new();
    codec.write(value, &mut bytes).unwrap();
    codec.read(&bytes).unwrap()
}

#[test]
fn every_form_of_a_file_has_the_same_normal_form() {
    let schema = valid(CONSTRUCTS);
    let normal = include_str!("../cases/constructs.normal.proto");
    for form in [schema.canonical(), schema.normalized()] {
        assert_eq!(valid(&form).normalized(), normal);
    }
    // A descriptor has a statement for each range.
    let decoded = valid(&schema.serialized().unwrap());
    assert_eq!(decoded.normalized(), normal.replace("2000, ", "2000 [verification = UNVERIFIED];\n  extensions "));
    assert!(decoded.finds(&schema, false));
}

#[test]
fn names_that_differ_only_in_case_or_scope_are_written_and_read() {
    let text = "message M { string user_name = 1; string username = 2; int32 id = 3; int32 ID = 4; A a = 5; B b = 6; }
        enum A { NONE = 0; } enum B { FIRST = 0; NONE = 1; }";
    let shown = round_trip(valid(text), &json!({"user_name": "a", "username": "b", "ID": 1, "b": "NONE"}));
    assert_eq!(shown, json!({"userName": "a", "username": "b", "id": 0, "ID": 1, "a": "NONE", "b": "NONE"}));
    assert_eq!(valid(&valid(text).serialized().unwrap()).normalized(), valid(text).normalized());
}

#[test]
fn public_imports_are_followed_to_the_end() {
    let imports = [("c", "message C {}"), ("b", r#"import public "c";"#), ("a", r#"import public "b";"#)];
    let schema = importing(r#"import "a"; message M { C c = 1; }"#, &imports);
    let decoded = importing(&schema.serialized().unwrap(), &imports);
    assert_eq!(one_line(&decoded.canonical()), r#"syntax = "proto3"; import "a"; message M { .C c = 1; }"#);
}

#[test]
fn messages_for_maps_do_not_move_the_position_of_a_nested_message() {
    let file = valid("message M { map<string, bool> m = 1; message Inner {} }").descriptor().unwrap();
    assert_eq!(message_at(&file, &[0, 0]).unwrap().name(), "Inner");
}

#[test]
fn enum_that_confluent_has_sorted_keeps_the_default_zero() {
    let sorted = valid("message M { E e = 1; } enum E { LOST = -1; NONE = 0; }");
    assert_eq!(round_trip(sorted, &json!({})), json!({"e": "NONE"}));
}

#[test]
fn import_that_only_defines_options_may_be_missing() {
    let text = r#"import "google/api/field_behavior.proto"; message M { option (team.owner) = 1;
        int32 n = 1 [(google.api.field_behavior) = REQUIRED, (confluent.field_meta).tags = "PII", deprecated = true]; }"#;
    assert_eq!(round_trip(valid(text), &json!({"n": 1})), json!({"n": 1}));
    let decoded = valid(&valid(text).serialized().unwrap());
    assert!(
        one_line(&decoded.canonical()).contains(r#"deprecated = true, (confluent.field_meta) = { tags: [ "PII" ] }"#)
    );
    assert!(decoded.finds(&valid(text), false));
    assert!(!decoded.finds(&valid(&text.replace("PII", "public")), false));
}

#[test]
fn option_with_a_wrong_value_does_not_take_the_tags_along() {
    let text = format!(r#"{RULES} message M {{ int32 n = 1 [(rules).c = 1, (confluent.field_meta).tags = "PII"]; }}"#);
    assert!(valid(&valid(&text).serialized().unwrap()).canonical().contains("PII"));
}

#[test]
fn options_that_nothing_defines_are_not_merged() {
    let text = "option (a) = { n: 2 }; option (a) = { n: 1 }; option (b).c = 1;";
    assert_eq!(valid(text).normalized(), valid(text).canonical());
}

#[test]
fn descriptor_finds_the_text_that_confluent_has_stored_for_it() {
    let file = |head: &str, options: &str| {
        let extension = RULES.replace("extend ", "extend .").replace(" R all", " .R all").replace("{ R ", "{ .R ");
        valid(&format!(r#"import "confluent/meta.proto"; {head} {extension} message M {{ int32 n = 1 [{options}]; }}"#))
    };
    let meta = r#"(confluent.field_meta) = { params: [{ value: "2", key: "scale" }, { key: "a", value: "1" }] }"#;
    let head = "option java_multiple_files = true; option optimize_for = SPEED;";
    let sent = file(head, &format!("(rules).a = 1, lazy = false, {meta}")).serialized().unwrap();
    // The name of a producer's descriptor is the path of its file.
    let named = [&BASE64_STANDARD.decode(sent).unwrap()[..], b"\x0a\x07m.proto"].concat();
    let sent = valid(&BASE64_STANDARD.encode(named));
    assert!(sent.canonical().contains("(rules)"));
    assert!(sent.finds(&file(head, meta), false));
    assert!(sent.finds(&valid(&file(head, meta).normalized()), true));
    for other in [meta.replace('2', "3"), format!("(rules).a = 2, {meta}"), "deprecated = true".to_owned()] {
        assert!(!sent.finds(&file(head, &other), false), "{other}");
    }
}

#[test]
fn request_finds_the_normal_form_that_earlier_releases_have_stored() {
    let field = |options: &str| format!("{RULES} message M {{ int32 n = 1 [{options}]; }}");
    for (sent, stored) in [
        ("enum E { Z = 0; A = -1; }".to_owned(), "enum E { A = -1; Z = 0; }".to_owned()),
        ("enum E { Z = 0; reserved 5 to 999999999; }".into(), "enum E { Z = 0; reserved 5 to max; }".into()),
        ("option (a).c = 2; option (a).b = 0x1;".into(), "option (a) = { b: 1, c: 2 };".into()),
        (field("(rules).all = { a: 1 }, (rules).all = { a: 2 }"), field("(rules) = { all: { a: [1, 2] } }")),
    ] {
        let stored = valid(&valid(&stored).normalized());
        assert!(valid(&sent).finds(&stored, true), "{sent}");
        assert!(!valid(&sent.replace(['1', '5'], "7")).finds(&stored, true), "{sent}");
    }
    assert!(!valid("option (a) = 1; option (b) = 2;").finds(&valid("option (b) = 2; option (a) = 1;"), false));
}

#[test]
fn schema_beyond_a_limit_is_refused_before_it_is_compiled() {
    let each = |count: usize, part: &str| (1..=count).map(|n| part.replace('#', &n.to_string())).collect::<String>();
    let long = each(20, &format!("message {} {{", "N".repeat(500)));
    for (limit, text) in [
        ("MiB of text", " ".repeat(9 << 20)),
        ("statements and values", format!("option a = [{}];", "1,".repeat(150_000))),
        ("MiB of memory", format!("{long} {} {}", each(3000, "int32 a# = #;"), "}".repeat(20))),
        ("MiB of memory", format!("message M {{ extensions {}1 [a = '{}']; }}", "1,".repeat(2000), "x".repeat(9000))),
        ("steps", format!("enum E {{ {} reserved {}1; }}", each(5000, "A=#;"), "1,".repeat(45_000))),
        ("too many parts", BASE64_STANDARD.encode(b"\x22\x02\x0a\x00".repeat(90_000))),
    ] {
        let error = ProtobufSchema::parse(&text, &[]).map(drop).unwrap_err();
        assert!(error.0.contains(limit), "{error}");
    }
}

#[test]
fn record_that_would_fill_the_memory_is_refused_before_it_is_decoded() {
    let of = message_at(&valid("message M { repeated M all = 1; int32 n = 2; }").descriptor().unwrap(), &[]).unwrap();
    let decoded = |bytes: &[u8]| decode_message(of.clone(), bytes).map(drop);
    assert_eq!(decoded(&b"\x0a\x02\x10\x01".repeat(100)), Ok(()));
    assert_eq!(decoded(&b"\x0a\x02\x10\x01".repeat(200_000)), Err(UnreadableMessage::TooLarge));
    assert_eq!(decoded(&b"\x1b".repeat(100_000)), Err(UnreadableMessage::Damaged));
}
