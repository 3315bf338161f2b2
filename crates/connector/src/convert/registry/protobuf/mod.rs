//! `ProtobufConverter`.

mod define;
mod derive;
mod known;
mod read;
mod settings;
mod write;

pub(super) use settings::Protobuf;

use super::mapping::{Mapped, Mapping, bad, needed, other_format};
use crate::data::json::Format;
use crate::data::{Data, Schema};
use ottla_schema::Schema as Registered;
use ottla_schema::client::{Definition, read_message_path, write_message_path};
use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// A registered file, and those of its messages that records have named, by their paths.
pub(super) struct Messages {
    file: FileDescriptor,
    known: BTreeMap<Vec<usize>, (MessageDescriptor, Arc<Schema>)>,
}

impl Mapping for Protobuf {
    type Writer = MessageDescriptor;
    type Reader = Messages;

    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition> {
        define::define(self, needed(schema)?)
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

    fn decode(&self, messages: &mut Messages, mut bytes: &[u8]) -> Mapped<Data> {
        let (message, schema) = match messages.known.entry(read_message_path(&mut bytes).map_err(bad)?) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let message = message_at(&messages.file, new.key())?;
                let schema = derive::derive(self, &message)?;
                new.insert((message, schema.into()))
            }
        };
        let message = DynamicMessage::decode(message.clone(), bytes).map_err(bad)?;
        Ok(Data::new(schema.clone(), read::message(schema, &message)?))
    }
}

fn compile(registered: &Registered) -> Mapped<FileDescriptor> {
    let Registered::Protobuf(file) = registered else { return Err(other_format(registered)) };
    file.descriptor().map_err(bad)
}

fn message_at(file: &FileDescriptor, path: &[usize]) -> Mapped<MessageDescriptor> {
    let (first, rest) = path.split_first().unwrap_or((&0, &[]));
    let top = file.messages().nth(*first);
    let found = top.and_then(|top| rest.iter().try_fold(top, |outer, at| outer.child_messages().nth(*at)));
    found.ok_or_else(|| bad(format!("the schema has no message at the position {path:?}")))
}
