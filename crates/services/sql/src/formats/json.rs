//! Reads plain JSON as the types of columns direct. No error shows a part of the record.

use super::connect::{has_capitals, of_integer};
use crate::functions::{compact, map_of};
use crate::types::{Computed, SqlType, bad, decimal, parse_as};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use ottla_connector::data::json::in_field;
use ottla_connector::data::json::split::{each_member, items, members};
use std::borrow::Cow;

/// Reads one JSON value without spaces around it. Members that the type does not name are not converted.
pub(crate) fn read_json(json: &str, to: &SqlType) -> Computed<Value> {
    let misfit =
        || bad(format!("the JSON value does not fit {}", if to.is_nested() { shape_of(to) } else { to.to_string() }));
    if json == "null" {
        return Ok(Value::Null);
    }
    match to {
        SqlType::Struct(fields) => {
            let mut values = Vec::with_capacity(fields.len());
            for ((name, to), (json, _)) in fields.iter().zip(field_texts(json, fields).ok_or_else(misfit)?) {
                values.push(read_json(json, to).map_err(|why| in_field(name, &why))?);
            }
            Ok(Value::Struct(values))
        }
        SqlType::Array(to) => items(json)
            .ok_or_else(misfit)?
            .iter()
            .map(|it| read_json(it, to))
            .collect::<Computed<_>>()
            .map(Value::Array),
        SqlType::Map(keys, values) => entries(json, keys, values)?.ok_or_else(misfit),
        _ => single(json, to)?.ok_or_else(misfit),
    }
}

/// Returns the JSON of each field, with whether a member has exactly its name. Of several members, the last one counts.
fn field_texts<'a>(json: &'a str, fields: &[(String, SqlType)]) -> Option<Vec<(&'a str, bool)>> {
    let mut texts = vec![("null", false); fields.len()];
    each_member(json, |member, json| {
        for ((name, _), (text, is_exact)) in fields.iter().zip(&mut texts) {
            if *name == *member {
                (*text, *is_exact) = (json, true);
            } else if !*is_exact && has_capitals(&member, name) {
                *text = json;
            }
        }
    })?;
    Some(texts)
}

/// Returns whether JSON has a value in a field that its type lacks, at any depth.
pub(crate) fn has_unknown_field(json: &str, of: &SqlType) -> bool {
    has_leaf(json, of, |_, of| of.is_none())
}

/// Returns whether a type has a text for a part of some JSON that is no string.
pub(crate) fn is_read_as_text(json: &str, of: &SqlType) -> bool {
    has_leaf(json, of, |json, of| of.is_some_and(|of| of.is_text() && !of.has_json()) && !json.starts_with('"'))
}

/// Looks at each part that is not null and that its type does not take apart. A field that the type lacks has no type.
fn has_leaf(json: &str, of: &SqlType, is_wanted: fn(&str, Option<&SqlType>) -> bool) -> bool {
    match of {
        SqlType::Struct(fields) => members(json).unwrap_or_default().iter().any(|(name, json)| {
            let known = fields.iter().find(|(own, _)| **own == **name);
            known.map_or_else(|| *json != "null" && is_wanted(json, None), |(_, of)| has_leaf(json, of, is_wanted))
        }),
        SqlType::Array(of) => items(json).unwrap_or_default().iter().any(|it| has_leaf(it, of, is_wanted)),
        SqlType::Map(_, of) => members(json).unwrap_or_default().iter().any(|(_, it)| has_leaf(it, of, is_wanted)),
        _ => json != "null" && is_wanted(json, Some(of)),
    }
}

fn shape_of(of: &SqlType) -> String {
    if matches!(of, SqlType::Array(_)) { "an array" } else { "an object" }.to_owned()
}

/// A map is an object, or an array of pairs if its keys are no strings.
fn entries(json: &str, keys: &SqlType, values: &SqlType) -> Computed<Option<Value>> {
    let mut found = Vec::new();
    if let Some(members) = members(json) {
        for (name, value) in members {
            found.push((parse_as(&name, keys)?, read_json(value, values)?));
        }
        return Ok(Some(map_of(found)));
    }
    let Some(pairs) = items(json) else { return Ok(None) };
    for pair in pairs {
        let [key, value] = items(pair).unwrap_or_default()[..] else { return Ok(None) };
        found.push((read_json(key, keys)?, read_json(value, values)?));
    }
    Ok(Some(map_of(found)))
}

fn single(json: &str, to: &SqlType) -> Computed<Option<Value>> {
    let text: Option<Cow<'_, str>> = match json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(plain) if !plain.bytes().any(|byte| matches!(byte, b'\\' | b'"')) => Some(plain.into()),
        Some(_) => Some(serde_json::from_str::<String>(json).map_err(|_| bad("a JSON string is not valid"))?.into()),
        None => None,
    };
    let number = text.as_deref().unwrap_or(json);
    let exact = || number.parse::<Decimal>().ok();
    Ok(match (to, &text) {
        _ if to.is_text() => Some(Value::String(text.map_or_else(|| compact(json), Cow::into_owned))),
        (SqlType::BigInt, None) if let Ok(number) = json.parse() => Some(Value::Int64(number)),
        (SqlType::Boolean, _) => number.parse().ok().map(Value::Boolean),
        (SqlType::Bytes, _) => text.and_then(|text| BASE64_STANDARD.decode(&*text).ok()).map(Value::Bytes),
        (SqlType::Double, _) => number.parse().ok().map(Value::Float64),
        (SqlType::Decimal { precision, scale }, _) => {
            exact().map(|number| decimal::fit_exactly(&number, *precision, *scale)).transpose()?
        }
        (_, Some(text)) if to.is_temporal() && text.parse::<i64>().is_err() => Some(parse_as(text, to)?),
        _ => {
            let whole = || i64::try_from(exact().filter(|it| it.scale().abs() < 100)?.with_scale(0)?.unscaled()).ok();
            number.parse().ok().or_else(whole).and_then(|number| of_integer(number, to))
        }
    })
}
