//! The key or the value of an exported record, and its way back to bytes.

use super::encoding::Encoding;
use super::error::{LineError, base64};
use super::read::OwnedHeader;
use crate::compose::Composer;
use crate::display::{Format, LOCAL_SCHEMA};
use crate::value::record_type::RecordType;
use crate::value::schema::{message_named, short_name};
use crate::value::{Audience, ChosenSchema, Tree, json};
use ottla_client::data::Part;
use ottla_schema::client::{SchemaId, id_header, write_id};
use ottla_schema::value::Codec;
use std::collections::BTreeMap;

/// Stands for the id of a schema that a record names by its GUID. No registry gives it to a schema.
const NO_ID: i32 = 0;

/// The key or the value in a line.
#[derive(Debug)]
pub struct Exported<'a> {
    part: Part,
    json: &'a str,
    origin: Origin,
    /// None without a schema, and in the lines of earlier releases.
    pub(crate) record_type: Option<RecordType>,
    /// The bytes that it was decoded from, if its JSON does not give them back.
    pub(super) stored: Option<Vec<u8>>,
    /// Whether `json` has changed since.
    pub(super) is_edited: bool,
    /// Whether a header of the record names its schema.
    pub(crate) has_id_header: bool,
}

/// The format from which a key or value was decoded.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Origin {
    Plain(Format),
    Schema(i32),
    LocalSchema,
    /// A format that can only be read.
    Other,
}

impl<'a> Exported<'a> {
    pub(crate) fn new(part: Part, json: &'a str, format: Option<&str>) -> Exported<'a> {
        let origin = format.filter(|label| *label != "null").map_or(Origin::Plain(Format::Detect), |label| {
            let plain = Format::ALL.iter().find(|(.., own)| *own == label).map(|(format, ..)| Origin::Plain(*format));
            let numbered = || label.split_once(", schema ")?.1.parse().ok().map(Origin::Schema);
            let other = if label.ends_with(LOCAL_SCHEMA) { Origin::LocalSchema } else { Origin::Other };
            plain.or_else(numbered).unwrap_or(other)
        });
        Exported { part, json, origin, record_type: None, stored: None, is_edited: false, has_id_header: false }
    }

    /// Returns the id of the schema with which it was decoded.
    pub fn schema_id(&self) -> Option<i32> {
        if let Origin::Schema(id) = self.origin { Some(id) } else { None }
    }

    /// Makes a decoded record independent of how it has named its schema, so that the target's subject can give it another id.
    /// Returns whether the id was in a header. [`Exported::bytes`] begins with an id all the same.
    pub fn detach_id(&mut self, headers: &[OwnedHeader]) -> bool {
        if self.origin == Origin::Other && self.fingerprint().is_some() {
            self.origin = Origin::Schema(NO_ID);
        }
        let header = headers.iter().rfind(|header| header.name == id_header(self.part).as_bytes());
        let Some(id) = header.and_then(|it| it.value.as_deref()).filter(|_| self.schema_id().is_some()) else {
            return false;
        };
        self.stored = self.stored.take().map(|payload| [id, &payload].concat());
        self.has_id_header = false;
        true
    }

    /// Returns the name of its record type or message.
    pub fn type_name(&self) -> Option<&str> {
        self.record_type.as_ref()?.name.as_deref()
    }

    /// Returns what tells its schema from others in any registry.
    pub fn fingerprint(&self) -> Option<&str> {
        self.record_type.as_ref()?.fingerprint.as_deref()
    }

    /// Returns whether it was decoded with this schema. Without a fingerprint, only the id can tell.
    pub fn has_schema(&self, schema: &ChosenSchema) -> bool {
        self.fingerprint().map_or(self.origin == origin_of(schema), |own| own == schema.fingerprint())
    }

    /// Returns false if a schema is for records of another type. As for Avro's readers, a namespace does not count.
    pub fn may_have_type_in(&self, schema: &ChosenSchema) -> bool {
        self.type_name().is_none_or(|name| match &*schema.codec {
            Codec::Protobuf(_) => message_named(&schema.codec, name).is_some(),
            other => other.record_name().is_none_or(|own| short_name(&own) == short_name(name)),
        })
    }

    /// Returns whether its `bytes` in another schema show each of its fields as before. That schema may add fields.
    pub fn is_kept_by(&self, schema: &ChosenSchema, bytes: &[u8]) -> bool {
        let Some((payload, bytes)) = schema.open(bytes) else { return false };
        // JSON is stored with the digits that it had.
        let Some(now) = payload.read(bytes, Audience::People) else { return matches!(*schema.codec, Codec::Json(_)) };
        json::read(self.json)
            .ok()
            .zip(json::read(&now.to_string()).ok())
            .is_some_and(|(before, now)| is_in(&before, &now))
    }

    /// Returns its bytes in an encoding, or None for null. [`Format::Detect`] stands for the format that it had.
    pub fn bytes(&self, encoding: &Encoding) -> Result<Option<Vec<u8>>, LineError> {
        if let Some(bytes) = self.unchanged(encoding) {
            return Ok(Some(bytes));
        }
        let format = match (encoding, self.origin) {
            _ if self.json == "null" => return Ok(None),
            (_, Origin::Plain(Format::Bytes)) => {
                return base64(&self.part.to_string(), &json::unquoted(self.json)).map(Some);
            }
            (Encoding::Schema(schema), _) => return self.compose(schema).map(Some),
            (Encoding::Plain(Format::Detect), Origin::Plain(format)) => format,
            (Encoding::Plain(Format::Detect), Origin::Schema(_) | Origin::LocalSchema | Origin::Other) => {
                return Err(LineError::Unwritable(self.part));
            }
            (Encoding::Plain(format), _) => *format,
        };
        Ok(Some(match format {
            Format::Protobuf => return Err(LineError::Unwritable(self.part)),
            Format::Json | Format::MessagePack => format.encode(self.json)?,
            _ => format.encode(&json::unquoted(self.json))?,
        }))
    }

    /// Returns the stored bytes if they are right for an encoding. Only the id of their schema may differ there.
    fn unchanged(&self, encoding: &Encoding) -> Option<Vec<u8>> {
        let stored = self.stored.as_deref().filter(|_| !self.is_edited)?;
        let is_right = match encoding {
            _ if self.origin == Origin::Other => true,
            Encoding::Plain(format) => *format == Format::Detect || self.origin == Origin::Plain(*format),
            Encoding::Schema(schema) if !self.has_schema(schema) => false,
            Encoding::Schema(schema) if self.origin == origin_of(schema) => true,
            Encoding::Schema(schema) => {
                let mut payload = stored;
                let mut bytes = Vec::new();
                SchemaId::read(&mut payload).ok().filter(|_| !self.has_id_header)?;
                write_id(schema.id?, &mut bytes);
                return Some([&bytes, payload].concat());
            }
        };
        is_right.then(|| stored.to_vec())
    }

    fn compose(&self, schema: &ChosenSchema) -> Result<Vec<u8>, LineError> {
        if self.has_id_header {
            return Err(LineError::IdHeader(self.part));
        }
        let former = self.stored.as_deref().filter(|_| self.has_schema(schema)).and_then(|bytes| schema.open(bytes));
        if former.as_ref().is_some_and(|(payload, bytes)| payload.hides_parts(bytes)) {
            return Err(LineError::HiddenParts(self.part));
        }
        // A line of an earlier release has its stored bytes unless it has the first message and the first branches that fit.
        let of_former =
            former.filter(|_| self.record_type.is_none()).map(|(it, bytes)| it.record_type(&schema.codec, bytes));
        let record_type = self.record_type.as_ref().or(of_former.as_ref());
        let takes_first = record_type.is_none() && self.schema_id().is_some();
        let named = record_type.and_then(|it| message_named(&schema.codec, it.name.as_deref()?));
        let messages = match named.as_ref().filter(|_| schema.message.is_none()) {
            Some(named) => std::slice::from_ref(named),
            None if takes_first => schema.messages().get(..1).unwrap_or_default(),
            None => schema.messages(),
        };
        let no_branches = BTreeMap::new();
        let branches = record_type.map_or(&no_branches, |it| &it.branches);
        Ok(Composer { codec: &schema.codec, id: schema.id, messages, branches, takes_first }
            .bytes(self.part, self.json)?)
    }
}

fn is_in(before: &Tree, now: &Tree) -> bool {
    match (before, now) {
        (Tree::Object(members), Tree::Object(_)) => {
            members.iter().all(|(name, member)| is_in(member, now.get(name).unwrap_or(&Tree::Null)))
        }
        (Tree::List(before), Tree::List(now)) => {
            before.len() == now.len() && before.iter().zip(now).all(|(before, now)| is_in(before, now))
        }
        (Tree::Number(before), Tree::Number(now)) => before.compare(now).is_eq(),
        _ => before == now,
    }
}

fn origin_of(schema: &ChosenSchema) -> Origin {
    schema.id.map_or(Origin::LocalSchema, Origin::Schema)
}
