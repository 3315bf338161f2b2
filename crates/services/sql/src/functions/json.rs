//! Functions of texts that hold JSON. Parts are cut out of the text, so numbers keep their digits.

use super::Arguments;
use super::FunctionBody::{Lenient, Rows, Strict};
use super::call::{count, string};
use super::collections::map_of;
use crate::types::{Computed, SqlType, bad, is_same};
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use ottla_connector::data::json::split::{items, members};
use serde::de::IgnoredAny;

functions! {
    "EXTRACTJSONFIELD" "STRING, STRING -> STRING"
        "Returns the part at a path such as `$.a.b[0]`: a string without its quotes, and anything else as JSON."
        r#"EXTRACTJSONFIELD('{"a": {"b": [7]}}', '$.a.b[0]')"# => r#""7""#, Strict(extracted);
    "JSON_EXTRACT_PATH" "STRING, [STRING...] -> JSON" "Returns the JSON at a path of names and zero-based positions, as the operator `->` does."
        r#"JSON_EXTRACT_PATH('{"a": ["x"]}', 'a', '0')"# => r#""\"x\"""#, Strict(|it| Ok(at_steps(it)?.map_or(Value::Null, string)));
    "JSON_EXTRACT_PATH_TEXT" "STRING, STRING... -> STRING" "Like `JSON_EXTRACT_PATH`, with a string as its text and JSON's null as `NULL`, as the operator `->>` does."
        r#"JSON_EXTRACT_PATH_TEXT('{"a": "x"}', 'a')"# => r#""x""#,
        Strict(|it| Ok(at_steps(it)?.map_or(Value::Null, text_or_null)));
    "IS_JSON_STRING" "STRING -> BOOLEAN" "Returns whether a text is JSON." "IS_JSON_STRING('[1')" => "false",
        Lenient(|it| Ok(Value::Boolean(checked(it.text(0)).is_ok())));
    "TO_JSON_STRING" "ANY -> JSON" "Returns any value as JSON." "TO_JSON_STRING(ARRAY[1, 2])" => r#""[1,2]""#,
        Lenient(|it| Ok(string(it.site.types[0].json(it.value(0)))));
    "JSON_EMBED" "ANY -> JSON" "Like `TO_JSON_STRING`, but a text that is JSON stays as it is."
        "JSON_EMBED(ARRAY['[1]', 'a'])" => r#""[[1],\"a\"]""#, Strict(|it| Ok(string(embedded(it.value(0), &it.site.types[0]))));
    "JSON_BUILD_OBJECT" "[ANY...] -> JSON" "Returns an object from pairs of a name and a value. A text becomes a string, unless its type is `JSON`."
        "JSON_BUILD_OBJECT('a', 1)" => r#""{\"a\" : 1}""#, Lenient(object);
    "JSON_ARRAY_LENGTH" "STRING -> INT" "Returns the number of items, or null for JSON that is no array."
        "JSON_ARRAY_LENGTH('[1, [2, 3]]')" => "2", Strict(|it| Ok(items(checked(it.text(0))?).map_or(Value::Null, |all| count(all.len()))));
    "JSON_ARRAY_CONTAINS" "STRING, C -> BOOLEAN" "Returns whether a text is an array with this item."
        "JSON_ARRAY_CONTAINS('[1, 2]', 2)" => "true", Lenient(contains);
    "JSON_ITEMS" "STRING -> ARRAY<JSON>" "Returns the items of an array, each as JSON." r#"JSON_ITEMS('[1, {"a": 2}]')"#
        => r#"["1","{\"a\":2}"]"#, Strict(|it| items(checked(it.text(0))?).map_or(Ok(Value::Null), |all| it.array(all.into_iter().map(compact).map(string))));
    "JSON_KEYS" "STRING -> ARRAY<STRING>" "Returns the names of an object." r#"JSON_KEYS('{"a": 1, "b": 2}')"# => r#"["a","b"]"#,
        Strict(|it| members(checked(it.text(0))?).map_or(Ok(Value::Null), |all| it.array(all.into_iter().map(|(name, _)| string(name)))));
    "JSON_RECORDS" "STRING -> MAP<STRING, STRING>" "Returns the members of an object, with values as `EXTRACTJSONFIELD` returns them."
        r#"JSON_RECORDS('{"a": 1}')"# => r#"{"a":"1"}"#, Strict(records);
    "JSON_ARRAY_ELEMENTS" "STRING -> JSON" "Makes a row for each item of an array. It and the next four functions also stand in `FROM`."
        "JSON_ARRAY_ELEMENTS('[1, 2]')" => r#""1", "2""#, Rows(|it| item_rows(it, |json| string(json)));
    "JSON_ARRAY_ELEMENTS_TEXT" "STRING -> STRING" "Is the same with texts, as `->>` returns them."
        r#"JSON_ARRAY_ELEMENTS_TEXT('["a", null]')"# => r#""a", null"#, Rows(|it| item_rows(it, text_or_null));
    "JSON_EACH" "STRING -> STRUCT<key STRING, value JSON>" "Makes a row for each member of an object."
        r#"JSON_EACH('{"a":1}')"# => r#"{"key":"a","value":"1"}"#, Rows(|it| member_rows(it, |name, json| Value::Struct(vec![name, string(json)])));
    "JSON_EACH_TEXT" "STRING -> STRUCT<key STRING, value STRING>" "Is the same with texts."
        r#"JSON_EACH_TEXT('{"a":"x"}')"# => r#"{"key":"a","value":"x"}"#, Rows(|it| member_rows(it, |name, json| Value::Struct(vec![name, text_or_null(json)])));
    "JSON_OBJECT_KEYS" "STRING -> STRING" "Makes a row for each name." r#"JSON_OBJECT_KEYS('{"a":1}')"# => r#""a""#,
        Rows(|it| member_rows(it, |name, _| name));
    "JSON_CONCAT" "STRING... -> JSON" "Merges objects, of which the later ones win. Other JSON is joined into one array."
        "JSON_CONCAT('[1]', '2')" => r#""[1,2]""#, Strict(concatenated);
}

/// Returns JSON without the spaces outside of its strings.
pub(crate) fn compact(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_kept = |letter: &char| {
        is_in_string ^= *letter == '"' && !is_escaped;
        is_escaped = *letter == '\\' && !is_escaped;
        is_in_string || !letter.is_ascii_whitespace()
    };
    json.chars().filter(is_kept).collect()
}

/// The binder has turned each value into JSON. The spaces are those of PostgreSQL.
fn object(arguments: &Arguments<'_>) -> Computed<Value> {
    let member = |at: usize| {
        let name =
            Some(arguments.value(at)).filter(|name| **name != Value::Null).ok_or_else(|| bad("a name is null"))?;
        Ok(format!("{} : {}", SqlType::String.json(name), arguments.value(at + 1).as_str().unwrap_or("null")))
    };
    let all = (0..arguments.values.len()).step_by(2).map(member).collect::<Computed<Vec<String>>>()?;
    Ok(string(format!("{{{}}}", all.join(", "))))
}

/// Within a value that has parts of the type `JSON`, only those are embedded.
fn embedded(value: &Value, of: &SqlType) -> String {
    let is_typed = of.contains(SqlType::has_json);
    of.json_with(value, &|part, text| checked(text).ok().filter(|_| part.has_json() || !is_typed).map(str::to_owned))
}

fn checked(text: &str) -> Computed<&str> {
    serde_json::from_str::<IgnoredAny>(text).map(|_| text.trim()).map_err(|_| bad("the text is no JSON"))
}

fn as_text(json: &str) -> Value {
    string(serde_json::from_str(json).unwrap_or_else(|_| compact(json)))
}

fn text_or_null(json: &str) -> Value {
    if json == "null" { Value::Null } else { as_text(json) }
}

fn item_rows(arguments: &Arguments<'_>, row: fn(&str) -> Value) -> Computed<Value> {
    let Some(json) = arguments.value(0).as_str() else { return Ok(Value::Null) };
    let all = items(json.trim()).ok_or_else(|| bad("the text is no JSON array"))?;
    arguments.array(all.into_iter().map(row))
}

fn member_rows(arguments: &Arguments<'_>, row: fn(Value, &str) -> Value) -> Computed<Value> {
    let Some(json) = arguments.value(0).as_str() else { return Ok(Value::Null) };
    let all = members(json.trim()).ok_or_else(|| bad("the text is no JSON object"))?;
    arguments.array(all.into_iter().map(|(name, json)| row(string(name), json)))
}

/// As in ksqlDB, text behind the first value is ignored.
fn extracted(arguments: &Arguments<'_>) -> Computed<Value> {
    let mut values = serde_json::Deserializer::from_str(arguments.text(0)).into_iter::<IgnoredAny>();
    values.next().transpose().map_err(|_| bad("the text is no JSON"))?;
    let mut part = arguments.text(0)[..values.byte_offset()].trim();
    for step in arguments.compiled(1, path)?.iter() {
        let Some(inner) = entered(part, step) else { return Ok(Value::Null) };
        part = inner;
    }
    Ok(if part.is_empty() { Value::Null } else { as_text(part) })
}

fn entered<'a>(json: &'a str, step: &str) -> Option<&'a str> {
    let member = members(json).and_then(|all| all.into_iter().rfind(|(name, _)| name == step));
    member.map(|(_, value)| value).or_else(|| items(json)?.get(step.parse::<usize>().ok()?).copied())
}

fn at_steps<'a>(arguments: &Arguments<'a>) -> Computed<Option<&'a str>> {
    let mut steps = (1..arguments.values.len()).map(|at| arguments.text(at));
    Ok(steps.try_fold(checked(arguments.text(0))?, entered))
}

/// Returns the names and indexes of a path.
fn path(text: &str) -> Computed<Vec<String>> {
    let wrong = || bad("the path is not of the form $.name[0][\"other name\"]");
    let mut rest = text.strip_prefix('$').ok_or_else(wrong)?;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        let dotted =
            |name: &'static str| rest.strip_prefix(name).map(|it| it.split_at(it.find(['.', '[']).unwrap_or(it.len())));
        let between = |open: &str, close: &str| rest.strip_prefix(open)?.split_once(close);
        let (step, behind) = between("[\"", "\"]").or(between("[", "]")).or(dotted(".")).ok_or_else(wrong)?;
        steps.push(step.to_owned());
        rest = behind;
    }
    Ok(steps)
}

fn contains(arguments: &Arguments<'_>) -> Computed<Value> {
    let (wanted, of) = (arguments.value(1), &arguments.site.types[1]);
    let is_wanted = |item: &&str| match of {
        _ if *wanted == Value::Null => *item == "null",
        _ if of.is_text() => item.starts_with('"') && as_text(item) == *wanted,
        _ if of.is_number() => item.parse::<Decimal>().is_ok_and(|number| is_same(&number.into(), wanted)),
        _ => *item == of.json(wanted),
    };
    Ok(Value::Boolean(items(arguments.text(0).trim()).unwrap_or_default().iter().any(is_wanted)))
}

fn records(arguments: &Arguments<'_>) -> Computed<Value> {
    let members = members(checked(arguments.text(0))?);
    Ok(members.map_or(Value::Null, |all| map_of(all.into_iter().map(|(name, value)| (string(name), as_text(value))))))
}

fn concatenated(arguments: &Arguments<'_>) -> Computed<Value> {
    let parts = (0..arguments.values.len()).map(|at| checked(arguments.text(at))).collect::<Computed<Vec<&str>>>()?;
    let Some(objects) = parts.iter().map(|part| members(part)).collect::<Option<Vec<_>>>() else {
        let all: Vec<&str> = parts.iter().flat_map(|part| items(part).unwrap_or_else(|| vec![part])).collect();
        return Ok(string(compact(&format!("[{}]", all.join(",")))));
    };
    let merged = map_of(objects.into_iter().flatten().map(|(name, value)| (string(name), string(value))));
    let member =
        |(name, value): &(Value, Value)| format!("{}:{}", SqlType::String.json(name), SqlType::String.text(value));
    let all: Vec<String> =
        if let Value::Map(entries) = merged { entries.iter().map(member).collect() } else { Vec::new() };
    Ok(string(compact(&format!("{{{}}}", all.join(",")))))
}
