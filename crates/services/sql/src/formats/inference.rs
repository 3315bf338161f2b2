//! Finds the types of plain JSON from samples, and corrects them by further records.

use crate::types::SqlType;
use serde_json::Value as Json;

/// Objects with more names than this are taken for maps, whose names are data.
const FIELDS_MAX: usize = 500;

/// Values that lie deeper stay JSON in a `STRING`.
const INFERRED_DEPTH_MAX: usize = 16;

/// Returns a type that holds all samples. Where they disagree, it is `STRING`, which holds any JSON. Where they have
/// no value, it is the type of `NULL`.
pub(crate) fn infer_json(samples: &[&Json]) -> SqlType {
    inferred(samples, 0)
}

fn inferred(samples: &[&Json], depth: usize) -> SqlType {
    let present: Vec<&Json> = samples.iter().copied().filter(|sample| !sample.is_null()).collect();
    let are_all = |is_wanted: fn(&Json) -> bool| present.iter().all(|sample| is_wanted(sample));
    if present.is_empty() {
        SqlType::Null
    } else if are_all(Json::is_boolean) {
        SqlType::Boolean
    } else if are_all(Json::is_i64) {
        SqlType::BigInt
    } else if are_all(|sample| sample.is_i64() || sample.is_u64()) {
        SqlType::decimal(20, 0)
    } else if are_all(Json::is_number) {
        SqlType::Double
    } else if are_all(Json::is_array) && depth < INFERRED_DEPTH_MAX {
        SqlType::array(inferred(&Vec::from_iter(present.iter().filter_map(|it| it.as_array()).flatten()), depth + 1))
    } else if are_all(Json::is_object) && depth < INFERRED_DEPTH_MAX {
        of_objects(&present, depth + 1)
    } else if are_all(Json::is_string) {
        SqlType::TimeText
    } else {
        SqlType::JsonOrText { has_times: true }
    }
}

fn of_objects(objects: &[&Json], depth: usize) -> SqlType {
    let members = || objects.iter().filter_map(|object| object.as_object()).flatten();
    let mut fields: Vec<(&str, Vec<&Json>)> = Vec::new();
    for (name, value) in members() {
        match fields.iter().position(|(known, _)| known == name) {
            Some(at) => fields[at].1.push(value),
            None if fields.len() < FIELDS_MAX && !name.is_empty() => fields.push((name, vec![value])),
            None => return SqlType::map(SqlType::String, inferred(&Vec::from_iter(members().map(|it| it.1)), depth)),
        }
    }
    SqlType::Struct(fields.into_iter().map(|(name, values)| (name.to_owned(), inferred(&values, depth))).collect())
}

/// Returns a type in which `STRING` stands for each part without a sample.
pub(crate) fn with_texts_for_unsampled(of: &SqlType) -> SqlType {
    match of {
        SqlType::Null => SqlType::TimeText,
        SqlType::Array(items) => SqlType::array(with_texts_for_unsampled(items)),
        SqlType::Map(keys, values) => SqlType::map((**keys).clone(), with_texts_for_unsampled(values)),
        SqlType::Struct(all) => {
            SqlType::Struct(all.iter().map(|(name, of)| (name.clone(), with_texts_for_unsampled(of))).collect())
        }
        known => known.clone(),
    }
}

/// Returns a type with only the wanted fields that have no sample, or None if there is no such field.
pub(crate) fn unsampled_parts(of: &SqlType, is_wanted: &dyn Fn(&str) -> bool) -> Option<SqlType> {
    match of {
        SqlType::Null => Some(SqlType::String),
        SqlType::Array(items) => unsampled_parts(items, is_wanted).map(SqlType::array),
        SqlType::Struct(all) => {
            let wanted = all.iter().filter(|(name, _)| is_wanted(name));
            let fields: Vec<_> =
                wanted.filter_map(|(name, of)| Some((name.clone(), unsampled_parts(of, is_wanted)?))).collect();
            (!fields.is_empty()).then_some(SqlType::Struct(fields))
        }
        _ => None,
    }
}

/// Returns the columns with types of numbers that also hold those of a record, or None if no type becomes wider.
pub(crate) fn widened_columns(columns: &[(String, SqlType)], record: &[u8]) -> Option<Vec<(String, SqlType)>> {
    let mut whole = SqlType::Struct(columns.to_vec());
    widen(&mut whole, &serde_json::from_slice(record).ok()?);
    if let SqlType::Struct(wider) = whole { Some(wider).filter(|wider| wider != columns) } else { None }
}

fn widen(of: &mut SqlType, json: &Json) {
    match (&mut *of, json) {
        (SqlType::BigInt | SqlType::Decimal { .. }, Json::Number(_)) => {
            *of = of.common(&inferred(&[json], 0)).unwrap_or(SqlType::Double);
        }
        (SqlType::Array(of), Json::Array(items)) => items.iter().for_each(|item| widen(of, item)),
        (SqlType::Map(_, of), Json::Object(members)) => members.values().for_each(|value| widen(of, value)),
        (SqlType::Struct(fields), _) => fields.iter_mut().for_each(|(name, of)| widen(of, &json[name.as_str()])),
        _ => {}
    }
}
