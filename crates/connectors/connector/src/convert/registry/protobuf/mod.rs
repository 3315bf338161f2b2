//! `ProtobufConverter`.

mod define;
mod derive;
mod known;
mod read;
mod settings;
#[cfg(test)]
mod tests;
mod write;

pub use settings::TAG;

pub(super) use settings::Protobuf;

use self::define::Spelling;
use self::derive::Derived;
use super::mapping::{Mapped, Mapping, bad, needed, other_format};
use crate::data::json::Format;
use crate::data::{Data, Schema};
use ottla_schema::Schema as Registered;
use ottla_schema::client::{Definition, read_message_path, write_message_path};
use ottla_schema::protobuf::{self, decode_message};
use prost_reflect::prost::Message;
use prost_reflect::{FileDescriptor, MessageDescriptor};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// A registered file, and the schemas for its records.
pub(super) struct Messages {
    file: FileDescriptor,
    /// By the path of the message, and by how often a message stands within itself.
    known: BTreeMap<(Vec<usize>, usize), Derived>,
}

impl Mapping for Protobuf {
    type Writer = MessageDescriptor;
    type Reader = Messages;

    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition> {
        define::define(self, needed(schema)?, Spelling::Confluent)
    }

    fn respell(&self, schema: Option<&Schema>, _: &Definition, latest: &Registered) -> Option<Definition> {
        let earlier = define::define(self, schema?, Spelling::Earlier).ok()?;
        let stored = latest.normalized();
        // Other names of messages would also make a changed schema incompatible.
        let has_earlier_names =
            ["message ConnectDefault {", "message ConnectDefaultEntry {"].iter().any(|line| stored.contains(line));
        let is_same =
            || Registered::parse(earlier.format, &earlier.text, &[]).is_ok_and(|own| own.normalized() == stored);
        (has_earlier_names || is_same()).then_some(earlier)
    }

    fn writer(&self, registered: Registered, own: &Definition) -> Mapped<MessageDescriptor> {
        let file = compile(&registered)?;
        let named = file.messages().find(|message| Some(message.full_name()) == own.name.as_deref());
        named.map_or_else(|| message_at(&file, &[]), Ok)
    }

    fn encode(&self, message: &MessageDescriptor, data: &Data, out: &mut Vec<u8>) -> Mapped<()> {
        let (nulls, schema) =
            (Format { uses_defaults: !self.keeps_nulls, ..Format::PLAIN }, needed(data.schema.as_deref())?);
        write_message_path(message, out);
        write::message(nulls, message, schema, nulls.checked(schema, &data.value)?)?.encode(out).map_err(bad)
    }

    fn reader(&self, registered: Registered) -> Mapped<Messages> {
        Ok(Messages { file: compile(&registered)?, known: BTreeMap::new() })
    }

    fn schema(&self, messages: &mut Messages, name: Option<&str>) -> Mapped<Option<Arc<Schema>>> {
        let is_wanted = |message: MessageDescriptor| name.is_none_or(|name| message.full_name() == name);
        let unknown = || bad(format!("the schema has no message {}", name.unwrap_or_default()));
        let at = messages.file.messages().position(is_wanted).ok_or_else(unknown)?;
        Ok(Some(messages.derived(self, vec![at], 0)?.schema.clone()))
    }

    fn decode(&self, messages: &mut Messages, mut bytes: &[u8]) -> Mapped<Data> {
        let path = read_message_path(&mut bytes).map_err(bad)?;
        let message = decode_message(message_at(&messages.file, &path)?, bytes).map_err(bad)?;
        let mut derived = messages.derived(self, path.clone(), 0)?;
        if derived.is_recursive {
            derived = messages.derived(self, path, derive::repeats(&message, &mut Vec::new()))?;
        }
        Ok(Data::new(derived.schema.clone(), read::read(&derived.schema, &message)?))
    }
}

impl Messages {
    fn derived(&mut self, settings: &Protobuf, path: Vec<usize>, repeats: usize) -> Mapped<&Derived> {
        Ok(match self.known.entry((path, repeats)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let derived = derive::derive(settings, &message_at(&self.file, &new.key().0)?, repeats)?;
                new.insert(derived)
            }
        })
    }
}

fn compile(registered: &Registered) -> Mapped<FileDescriptor> {
    let Registered::Protobuf(file) = registered else { return Err(other_format(registered)) };
    file.descriptor().map_err(bad)
}

fn message_at(file: &FileDescriptor, path: &[usize]) -> Mapped<MessageDescriptor> {
    protobuf::message_at(file, path).ok_or_else(|| bad(format!("the schema has no message at the position {path:?}")))
}
