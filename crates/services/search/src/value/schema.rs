//! A schema with the message that its records have.

use super::avro_branches::branches;
use super::record_type::{RecordType, fingerprint};
use super::{Audience, Tree, avro, protobuf};
use crate::error::InputError;
use ottla_schema::avro::AvroSchema;
use ottla_schema::client::read_message_path;
use ottla_schema::protobuf::{decode_message, message_at};
use ottla_schema::value::Codec;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, Value};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// A schema that the user, a subject or an exported record has chosen.
#[derive(Clone)]
pub struct ChosenSchema {
    /// The id that records begin with. The records of a local file have only their payload.
    pub id: Option<i32>,
    /// The schema.
    pub codec: Arc<Codec>,
    /// The message that the user has named.
    pub(crate) message: Option<MessageDescriptor>,
    candidates: OnceLock<Vec<MessageDescriptor>>,
    fingerprint: OnceLock<String>,
}

/// The type of the bytes behind the id of a schema.
pub(crate) enum Payload<'s> {
    Avro(&'s AvroSchema),
    Protobuf(MessageDescriptor),
    Json,
}

impl ChosenSchema {
    /// Returns a schema whose message is not chosen yet.
    pub fn new(id: Option<i32>, codec: Arc<Codec>) -> ChosenSchema {
        ChosenSchema { id, codec, message: None, candidates: OnceLock::new(), fingerprint: OnceLock::new() }
    }

    /// Chooses a message of a Protobuf file.
    pub fn with_message(self, name: &str) -> Result<ChosenSchema, InputError> {
        let unknown = || InputError::UnknownMessage { name: name.to_owned(), known: self.message_names().join(", ") };
        let message = Some(message_named(&self.codec, name).ok_or_else(unknown)?);
        Ok(ChosenSchema { message, ..self })
    }

    /// Returns the full names of the messages that a record may be. Other languages have none.
    pub fn message_names(&self) -> Vec<&str> {
        self.messages().iter().map(MessageDescriptor::full_name).collect()
    }

    pub(crate) fn messages(&self) -> &[MessageDescriptor] {
        let all = || self.candidates.get_or_init(|| candidates(&self.codec)).as_slice();
        self.message.as_ref().map_or_else(all, std::slice::from_ref)
    }

    pub(crate) fn fingerprint(&self) -> &str {
        self.fingerprint.get_or_init(|| fingerprint(&self.codec))
    }

    /// Returns the type of stored bytes, and their payload.
    pub(crate) fn open<'b>(&self, mut bytes: &'b [u8]) -> Option<(Payload<'_>, &'b [u8])> {
        let payload = match (&*self.codec, self.id) {
            (Codec::Protobuf(_), None) => Payload::Protobuf(self.messages().first()?.clone()),
            (codec, None) => Payload::of(codec, &mut bytes)?,
            (codec, Some(_)) => {
                ottla_schema::client::SchemaId::read(&mut bytes).ok()?;
                Payload::of(codec, &mut bytes)?
            }
        };
        Some((payload, bytes))
    }
}

impl fmt::Debug for ChosenSchema {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} schema {:?}", self.codec.format().name(), self.id)
    }
}

impl<'s> Payload<'s> {
    /// For Protobuf, it takes the position of the message from the front of `frame`.
    pub(crate) fn of(codec: &'s Codec, frame: &mut &[u8]) -> Option<Payload<'s>> {
        Some(match codec {
            Codec::Avro(schema) => Payload::Avro(schema),
            Codec::Json(_) => Payload::Json,
            Codec::Protobuf(file) => Payload::Protobuf(message_at(file, &read_message_path(frame).ok()?)?),
        })
    }

    /// Returns the name and the branches of a value of `codec`.
    pub(crate) fn record_type(&self, codec: &Codec, bytes: &[u8]) -> RecordType {
        match self {
            Payload::Avro(schema) => {
                RecordType { name: codec.record_name(), branches: branches(schema, bytes), ..RecordType::default() }
            }
            Payload::Protobuf(of) => RecordType { name: Some(of.full_name().to_owned()), ..RecordType::default() },
            Payload::Json => RecordType { name: codec.record_name(), ..RecordType::default() },
        }
    }

    /// Returns whether the bytes have something that their JSON lacks: unknown fields, or a string that is no UTF-8.
    pub(crate) fn hides_parts(&self, bytes: &[u8]) -> bool {
        const REPLACEMENT: &str = "\u{fffd}";
        match self {
            Payload::Avro(schema) => avro::read(schema, bytes, Audience::Programs).is_some_and(|tree| {
                tree.to_string().matches(REPLACEMENT).count() > memchr::memmem::find_iter(bytes, REPLACEMENT).count()
            }),
            Payload::Protobuf(of) => decode_message(of.clone(), bytes).is_ok_and(|it| has_unknown_fields(&it)),
            Payload::Json => false,
        }
    }

    /// Returns None for JSON, and unless the bytes are one value of this type.
    pub(crate) fn read(&self, bytes: &[u8], audience: Audience) -> Option<Tree> {
        match self {
            Payload::Avro(schema) => avro::read(schema, bytes, audience),
            Payload::Protobuf(message) => protobuf::read(message, bytes, audience),
            Payload::Json => None,
        }
    }
}

fn has_unknown_fields(message: &DynamicMessage) -> bool {
    fn is_in(value: &Value) -> bool {
        match value {
            Value::Message(inner) => has_unknown_fields(inner),
            Value::List(items) => items.iter().any(is_in),
            Value::Map(entries) => entries.values().any(is_in),
            _ => false,
        }
    }
    message.unknown_fields().next().is_some()
        || message.extensions().next().is_some()
        || message.fields().any(|(_, value)| is_in(value))
}

/// Returns the first message, and the other outermost ones that are no field of another.
pub(crate) fn candidates(codec: &Codec) -> Vec<MessageDescriptor> {
    let Codec::Protobuf(file) = codec else { return Vec::new() };
    let mut used = Vec::new();
    for outer in all_messages(file) {
        used.extend(outer.fields().filter_map(|field| field.kind().as_message().filter(|it| **it != outer).cloned()));
    }
    file.messages().enumerate().filter(|(at, it)| *at == 0 || !used.contains(it)).map(|(_, it)| it).collect()
}

/// Finds a message of the file by its full name, or else by a short one that only it has.
pub(crate) fn message_named(codec: &Codec, name: &str) -> Option<MessageDescriptor> {
    let Codec::Protobuf(file) = codec else { return None };
    file.parent_pool().get_message_by_name(name).filter(|it| it.parent_file() == *file).or_else(|| {
        let mut alike = all_messages(file).filter(|it| it.name() == short_name(name));
        alike.next().filter(|_| alike.next().is_none())
    })
}

/// Returns a name without its namespace.
pub(crate) fn short_name(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(_, short)| short)
}

fn all_messages(file: &FileDescriptor) -> impl Iterator<Item = MessageDescriptor> {
    file.parent_pool().all_messages().filter(move |message| message.parent_file() == *file)
}
