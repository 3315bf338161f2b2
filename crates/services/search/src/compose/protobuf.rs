//! Turns typed JSON into Protobuf's JSON mapping.

use super::misfit::{FLOAT_MAX, Misfit, listed, nearest, real, whole};
use crate::value::Tree;
use crate::value::well_known::WellKnown;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::protobuf::{constant_named, declared_name, field_named};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value};

/// Fields may have their own names or their JSON names.
pub(super) fn message(of: &MessageDescriptor, tree: &Tree) -> Result<Value, Misfit> {
    if let Some(known) = WellKnown::of(of).filter(|_| tree.as_object().is_none()) {
        let expected = || known.clock().map_or_else(|| "a decimal number".to_owned(), |clock| clock.expectation());
        return known.mapped(tree).ok_or_else(|| Misfit::expected(&expected(), tree));
    }
    if let Some(field) = wrapped(of) {
        let inner = if let Some([(name, inner)]) = tree.as_object()
            && name == "value"
        {
            inner
        } else {
            tree
        };
        return single(&field.kind(), inner);
    }
    // The codec checks the messages that have a form of their own in the mapping.
    if is_free_form(of) || of.package_name() == "google.protobuf" && tree.as_object().is_none() {
        return Ok(nearest(tree));
    }
    let mut fields = Map::new();
    for (name, member) in tree.as_object().ok_or_else(|| Misfit::expected("an object", tree))? {
        let Some(field) = of.get_field_by_json_name(name).or_else(|| field_named(of, name)) else {
            let known: Vec<FieldDescriptor> = of.fields().collect();
            return Err(Misfit::unknown(name, known.iter().map(|field| declared_name(field.name()))));
        };
        fields.insert(name.clone(), content(&field, member).map_err(|misfit| misfit.in_field(name))?);
    }
    Ok(fields.into())
}

/// Returns the only field of a message such as `google.protobuf.Int32Value`.
pub(crate) fn wrapped(of: &MessageDescriptor) -> Option<FieldDescriptor> {
    (of.package_name() == "google.protobuf" && of.name().ends_with("Value")).then(|| of.get_field_by_name("value"))?
}

/// Returns true if the message stands for any JSON.
pub(super) fn is_free_form(of: &MessageDescriptor) -> bool {
    matches!(of.full_name(), "google.protobuf.Struct" | "google.protobuf.Value" | "google.protobuf.ListValue")
}

fn content(field: &FieldDescriptor, tree: &Tree) -> Result<Value, Misfit> {
    let kind = field.kind();
    if *tree == Tree::Null {
        Ok(Value::Null)
    } else if let Some(entry) = kind.as_message().filter(|_| field.is_map()) {
        let kind = entry.map_entry_value_field().kind();
        let entries = tree.as_object().ok_or_else(|| Misfit::expected("an object", tree))?.iter();
        entries.map(|(key, item)| Ok((key, single(&kind, item).map_err(|misfit| misfit.in_field(key))?))).collect()
    } else if field.is_list() {
        let items = tree.as_list().ok_or_else(|| Misfit::expected("a list", tree))?.iter();
        items.enumerate().map(|(at, item)| single(&kind, item).map_err(|misfit| misfit.in_item(at))).collect()
    } else {
        single(&kind, tree)
    }
}

fn single(kind: &Kind, tree: &Tree) -> Result<Value, Misfit> {
    let fit = |value: Option<Value>, expected: &str| value.ok_or_else(|| Misfit::expected(expected, tree));
    match kind {
        Kind::Message(of) => message(of, tree),
        Kind::Double => fit(real(tree, f64::MAX), "a 64-bit float"),
        Kind::Float => fit(real(tree, FLOAT_MAX), "a 32-bit float"),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => fit(whole::<i32>(tree).map(Value::from), "a 32-bit integer"),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => fit(whole::<i64>(tree).map(Value::from), "a 64-bit integer"),
        Kind::Uint32 | Kind::Fixed32 => fit(whole::<u32>(tree).map(Value::from), "an unsigned 32-bit integer"),
        Kind::Uint64 | Kind::Fixed64 => fit(whole::<u64>(tree).map(Value::from), "an unsigned 64-bit integer"),
        Kind::Bool => fit(tree.as_bool().map(Value::from), "true or false"),
        Kind::String => fit(tree.as_str().map(Value::from), "a string"),
        Kind::Bytes => {
            fit(tree.as_str().filter(|text| BASE64_STANDARD.decode(text).is_ok()).map(Value::from), "bytes in Base64")
        }
        Kind::Enum(of) => {
            let named = tree.as_str().and_then(|name| constant_named(of, name)).map(|constant| constant.number());
            named.or_else(|| whole::<i32>(tree)).map(Value::from).ok_or_else(|| {
                let known: Vec<_> = of.values().collect();
                Misfit::expected(&format!("one of {}", listed(known.iter().map(|it| declared_name(it.name())))), tree)
            })
        }
    }
}
