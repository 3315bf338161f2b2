//! Reads plain JSON as the types of columns direct. No error shows a part of the record.

use super::connect::{of_fractional_ms, of_integer};
use super::encoding::NameCase;
use crate::functions::{compact, map_of};
use crate::types::{Computed, SqlType, bad, decimal, parse_as};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use ottla_connector::data::json::in_field;
use ottla_connector::data::json::split::{each_member, items, members};
use std::borrow::Cow;

/// How JSON differs from all values from which its type was inferred.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub(crate) struct JsonSurprises {
    /// An object has a value in a field that its type lacks.
    pub(crate) has_unknown_field: bool,
    /// A value is converted, such as a number to a text or a string to a number.
    pub(crate) has_other_kind: bool,
    /// A number is read as a text, because other samples have another kind of value there.
    pub(crate) has_mixed_number: bool,
    pub(crate) has_wider_number: bool,
    /// An integer is too large for a `DOUBLE` to hold it exactly.
    pub(crate) has_rounded_integer: bool,
}

/// Reads one JSON value without spaces around it. Members that the type does not name are not converted.
pub(crate) fn read_json(json: &str, to: &SqlType, case: NameCase) -> Computed<Value> {
    let misfit =
        || bad(format!("the JSON value does not fit {}", if to.is_nested() { shape_of(to) } else { to.to_string() }));
    if json == "null" {
        return Ok(Value::Null);
    }
    match to {
        SqlType::Struct(fields) => {
            let mut values = Vec::with_capacity(fields.len());
            for ((name, to), (json, _)) in fields.iter().zip(field_texts(json, fields, case).ok_or_else(misfit)?) {
                values.push(read_json(json, to, case).map_err(|why| in_field(name, &why))?);
            }
            Ok(Value::Struct(values))
        }
        SqlType::Array(to) => items(json)
            .ok_or_else(misfit)?
            .iter()
            .map(|it| read_json(it, to, case))
            .collect::<Computed<_>>()
            .map(Value::Array),
        SqlType::Map(keys, values) => entries(json, keys, values, case)?.ok_or_else(misfit),
        _ => single(json, to)?.ok_or_else(misfit),
    }
}

/// Returns the JSON of each field, with whether a member has exactly its name. Of several members, the last one counts.
fn field_texts<'a>(json: &'a str, fields: &[(String, SqlType)], case: NameCase) -> Option<Vec<(&'a str, bool)>> {
    let mut texts = vec![("null", false); fields.len()];
    each_member(json, |member, json| {
        for ((name, _), (text, is_exact)) in fields.iter().zip(&mut texts) {
            if *name == *member {
                (*text, *is_exact) = (json, true);
            } else if !*is_exact && case.admits(&member, name) {
                *text = json;
            }
        }
    })?;
    Some(texts)
}

/// Returns the type that is inferred for a value which is no object and no array.
pub(super) fn plain_type(json: &str) -> SqlType {
    match json.as_bytes().first() {
        Some(b'"') => SqlType::TimeText,
        Some(b't' | b'f') => SqlType::Boolean,
        Some(b'n') => SqlType::Null,
        _ if json.parse::<i64>().is_ok() => SqlType::BigInt,
        _ if json.parse::<u64>().is_ok() => SqlType::decimal(20, 0),
        _ => SqlType::Double,
    }
}

/// Returns true only if a value has no [`JsonSurprises`]. It does not look into an object or an array.
#[inline]
pub(super) fn is_expected(json: &str, of: &SqlType) -> bool {
    match (json.as_bytes().first(), of) {
        (Some(b'n'), _) | (Some(b't' | b'f'), SqlType::Boolean) => true,
        (Some(b'"'), _) => of.is_text() && !matches!(of, SqlType::Json { .. }),
        (Some(b'-' | b'0'..=b'9'), SqlType::Double) => json.len() < 16 || json.contains('.'),
        (Some(b'-' | b'0'..=b'9'), SqlType::Numeric) => true,
        (Some(b'-' | b'0'..=b'9'), SqlType::JsonOrText { .. }) => false,
        (_, SqlType::BigInt | SqlType::InferredInteger) => {
            json.len() < 19 && json.bytes().all(|byte| matches!(byte, b'-' | b'0'..=b'9'))
        }
        _ => of.has_json(),
    }
}

impl JsonSurprises {
    /// Adds those of a value, at any depth.
    pub(crate) fn add(&mut self, json: &str, of: &SqlType) {
        match of {
            _ if is_expected(json, of) => {}
            SqlType::Struct(fields) => {
                _ = each_member(json, |name, json| match fields.iter().find(|it| it.0 == name) {
                    Some((_, of)) => self.add(json, of),
                    None => self.has_unknown_field |= json != "null",
                })
            }
            SqlType::Array(of) => items(json).into_iter().flatten().for_each(|item| self.add(item, of)),
            SqlType::Map(_, of) => _ = each_member(json, |_, json| self.add(json, of)),
            SqlType::JsonOrText { .. } => self.has_mixed_number = true,
            _ if of.is_number() && !json.starts_with('"') => {
                let is_rounded = |whole: i128| *of == SqlType::Double && whole as f64 as i128 != whole;
                self.has_rounded_integer |= json.parse().is_ok_and(is_rounded);
                self.has_wider_number |= plain_type(json).common(of).is_some_and(|wider| wider != *of);
            }
            _ => self.has_other_kind = true,
        }
    }
}

fn shape_of(of: &SqlType) -> String {
    if matches!(of, SqlType::Array(_)) { "an array" } else { "an object" }.to_owned()
}

/// A map is an object, or an array of pairs if its keys are no strings.
fn entries(json: &str, keys: &SqlType, values: &SqlType, case: NameCase) -> Computed<Option<Value>> {
    let mut found = Vec::new();
    if let Some(members) = members(json) {
        for (name, value) in members {
            found.push((parse_as(&name, keys)?, read_json(value, values, case)?));
        }
        return Ok(Some(map_of(found)));
    }
    let Some(pairs) = items(json) else { return Ok(None) };
    for pair in pairs {
        let [key, value] = items(pair).unwrap_or_default()[..] else { return Ok(None) };
        found.push((read_json(key, keys, case)?, read_json(value, values, case)?));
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
        (SqlType::BigInt | SqlType::InferredInteger | SqlType::Numeric, None) if let Ok(number) = json.parse() => {
            Some(Value::Int64(number))
        }
        (SqlType::Boolean, _) => number.parse().ok().map(Value::Boolean),
        (SqlType::Bytes, _) => text.and_then(|text| BASE64_STANDARD.decode(&*text).ok()).map(Value::Bytes),
        (SqlType::Double, _) => number.parse().ok().map(Value::Float64),
        (SqlType::Decimal { precision, scale }, _) => {
            exact().map(|number| decimal::fit_exactly(&number, *precision, *scale)).transpose()?
        }
        _ if to.has_any_scale() => exact().map(|number| decimal::shortest(&number)).transpose()?,
        (_, None) if to.counts_ms() && json.contains('.') => exact().and_then(|ms| of_fractional_ms(ms, to)),
        (_, Some(text)) if to.is_temporal() && text.parse::<i64>().is_err() => Some(parse_as(text, to)?),
        _ => {
            let whole = || i64::try_from(exact().filter(|it| it.scale().abs() < 100)?.with_scale(0)?.unscaled()).ok();
            number.parse().ok().or_else(whole).and_then(|number| of_integer(number, to))
        }
    })
}
