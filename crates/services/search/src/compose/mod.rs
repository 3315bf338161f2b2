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
use crate::value::schema::{candidates, message_named};
use crate::value::{Tree, json};
use misfit::{Misfit, listed, nearest};
use ottla_client::data::Part;
use ottla_schema::avro::Kind;
use ottla_schema::client::{write_id, write_message_path};
use ottla_schema::value::{Codec, write_protobuf};
use prost_reflect::MessageDescriptor;
use std::collections::{BTreeMap, BTreeSet};

/// A schema, and what decides where it has several types for one text.
pub(crate) struct Composer<'a> {
    pub(crate) codec: &'a Codec,
    /// Without an id, only the payload is written.
    pub(crate) id: Option<i32>,
    /// The messages of Protobuf that the text may be.
    pub(crate) messages: &'a [MessageDescriptor],
    /// The branches of Avro's unions by their paths.
    pub(crate) branches: &'a BTreeMap<String, String>,
    /// Whether the first branch that fits is known to be right.
    pub(crate) takes_first: bool,
}

/// Returns the bytes that Confluent's serializers write: the id of the schema, and the payload.
pub(crate) fn compose(codec: &Codec, id: i32, part: Part, typed: &str) -> Result<Vec<u8>, InputError> {
    let messages = &candidates(codec);
    Composer { codec, id: Some(id), messages, branches: &BTreeMap::new(), takes_first: false }.bytes(part, typed)
}

impl Composer<'_> {
    pub(crate) fn bytes(&self, part: Part, typed: &str) -> Result<Vec<u8>, InputError> {
        let as_json = match json::read(typed) {
            Ok(tree) => self.write(&tree).map_err(|misfit| misfit.of(part)),
            Err(why) => Err(InputError::NotJson(why)),
        };
        // A page shows a string without quotes. A mistake in an object must not turn it into a string, though.
        let is_string = matches!(self.codec, Codec::Avro(schema) if schema[schema.root()].kind == Kind::String);
        let may_be_text = is_string || !typed.trim_start().starts_with(['{', '[']);
        as_json.or_else(|error| may_be_text.then(|| self.write(&typed.into()).ok()).flatten().ok_or(error))
    }

    fn write(&self, tree: &Tree) -> Result<Vec<u8>, Misfit> {
        refuse_repeated_names(tree)?;
        let mut bytes = self.frame();
        match self.codec {
            Codec::Avro(schema) => {
                let value = avro::encoded(schema, tree, self.branches, self.takes_first)?;
                self.codec.write(&value, &mut bytes).map_err(refused)?;
            }
            Codec::Protobuf(_) => return self.only_message(tree),
            Codec::Json(_) => {
                // The codec checks JSON with its numbers rounded, so the typed digits are written instead.
                self.codec.write(&nearest(tree), &mut Vec::new()).map_err(refused)?;
                bytes.extend(tree.to_string().bytes());
            }
        }
        Ok(bytes)
    }

    fn frame(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.id.into_iter().for_each(|id| write_id(id, &mut bytes));
        bytes
    }

    /// Writes the only message that fits. A value may also name its message: `{"Refund": {…}}`.
    fn only_message(&self, tree: &Tree) -> Result<Vec<u8>, Misfit> {
        let mut tries: Vec<_> = self.messages.iter().map(|of| (of.name(), self.message(of, tree))).collect();
        if tries.iter().any(|(_, written)| written.is_ok()) {
            tries.retain(|(_, written)| written.is_ok());
            if let [(first, _), _, ..] = tries[..] {
                let names = listed(tries.iter().map(|(name, _)| *name));
                let advice = format!("name one with --message, or write {{\"{first}\": {{…}}}}");
                return Err(Misfit::new(format!("fits the messages {names}; {advice}")));
            }
        } else if let Some([(name, inner)]) = tree.as_object()
            && let Some(of) = message_named(self.codec, name)
        {
            return self.message(&of, inner);
        }
        let none = || Err(Misfit::new("cannot be written: the schema has no message"));
        tries.into_iter().next().map_or_else(none, |(_, written)| written)
    }

    fn message(&self, of: &MessageDescriptor, tree: &Tree) -> Result<Vec<u8>, Misfit> {
        let mut bytes = self.frame();
        if self.id.is_some() {
            write_message_path(of, &mut bytes);
        }
        write_protobuf(of, &protobuf::message(of, tree)?, &mut bytes).map_err(refused).map(|()| bytes)
    }
}

fn refused(why: impl std::fmt::Display) -> Misfit {
    Misfit::new(format!("is refused by the schema: {why}"))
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
