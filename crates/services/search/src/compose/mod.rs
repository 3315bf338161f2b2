//! Writes a key or value with a schema, from the JSON that a person has typed. That JSON is what a page shows of a record.
//!
//! These modules check each field and put it into the form that the schema's codec takes. The codec writes the bytes.

mod avro;
pub(crate) mod avro_field;
mod misfit;
mod protobuf;
pub(crate) mod protobuf_field;
mod sample;
#[cfg(test)]
mod tests;

pub(crate) use protobuf::wrapped;
pub use sample::sample;

use crate::error::InputError;
use crate::value::{Tree, json};
use misfit::{Misfit, nearest};
use ottla_client::data::Part;
use ottla_schema::avro::Kind;
use ottla_schema::client::write_id;
use ottla_schema::value::Codec;
use std::collections::BTreeSet;

/// Returns the bytes that Confluent's serializers write: the id of the schema, and the payload.
pub(crate) fn compose(codec: &Codec, id: i32, part: Part, typed: &str) -> Result<Vec<u8>, InputError> {
    let as_json = match json::read(typed) {
        Ok(tree) => payload(codec, &tree).map_err(|misfit| misfit.of(part)),
        Err(why) => Err(InputError::NotJson(why)),
    };
    // A page shows a string without quotes. A mistake in an object must not turn it into a string, though.
    let is_string = matches!(codec, Codec::Avro(schema) if schema[schema.root()].kind == Kind::String);
    let may_be_text = is_string || !typed.trim_start().starts_with(['{', '[']);
    let payload =
        as_json.or_else(|error| may_be_text.then(|| payload(codec, &typed.into()).ok()).flatten().ok_or(error))?;
    let mut bytes = Vec::new();
    write_id(id, &mut bytes);
    bytes.extend(payload);
    Ok(bytes)
}

fn payload(codec: &Codec, tree: &Tree) -> Result<Vec<u8>, Misfit> {
    refuse_repeated_names(tree)?;
    let value = match codec {
        Codec::Avro(schema) => avro::encoded(schema, tree)?,
        Codec::Protobuf(file) => {
            let message =
                file.messages().next().ok_or_else(|| Misfit::new("cannot be written: the schema has no message"))?;
            protobuf::message(&message, tree)?
        }
        Codec::Json(_) => nearest(tree),
    };
    let mut bytes = Vec::new();
    codec.write(&value, &mut bytes).map_err(|why| Misfit::new(format!("is refused by the schema: {why}")))?;
    // The codec has checked JSON with its numbers rounded, so the typed digits are written instead.
    Ok(if matches!(codec, Codec::Json(_)) { tree.to_string().into() } else { bytes })
}

fn refuse_repeated_names(tree: &Tree) -> Result<(), Misfit> {
    for (at, item) in tree.as_list().unwrap_or_default().iter().enumerate() {
        refuse_repeated_names(item).map_err(|misfit| misfit.in_item(at))?;
    }
    let mut names = BTreeSet::new();
    for (name, member) in tree.as_object().unwrap_or_default() {
        let checked =
            if names.insert(name) { refuse_repeated_names(member) } else { Err(Misfit::new("is given twice")) };
        checked.map_err(|misfit| misfit.in_field(name))?;
    }
    Ok(())
}
