//! Detects the format of a key or value and decodes it. Everything that leaves this file is masked.

use super::format::Format;
use super::line::without_escapes;
use super::mask::Mask;
use super::record::{Body, Hit, MASKED, RawRecord, Shown};
use super::{internal, workers};
use crate::value::record_type::{RecordType, fingerprint};
use crate::value::schema::Payload;
use crate::value::{Audience, ChosenSchema, Tree, json, members, message_pack, protobuf};
use ottla_client::data::Part;
use ottla_schema::client::{CacheError, ClientError, PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::Codec;
use ottla_wire::batch::Header;
use parking_lot::Mutex;
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The most schemas that one pass over some records asks for.
const MISSING_MAX: usize = 16;

const NO_REGISTRY: &str = "no registry is named (--registry, or ottla.console.schema.registry.url for the console)";

/// Ends the format of a key or value that was decoded with a schema of the query.
pub(crate) const LOCAL_SCHEMA: &str = "local schema";

/// The fingerprints of the schemas that records have named. Lock order: a leaf.
pub(crate) type Fingerprints = Mutex<BTreeMap<PartSchemaId, String>>;

/// Decodes the records of one topic.
pub(crate) struct Decoder<'d> {
    pub(crate) topic: &'d str,
    pub(crate) key_format: Format,
    pub(crate) value_format: Format,
    pub(crate) audience: Audience,
    pub(crate) mask: &'d Mask,
    /// None if there is no registry.
    pub(crate) schemas: Option<&'d TopicSchemas>,
    /// The schemas of keys and of values that name none.
    pub(crate) local: [Option<&'d ChosenSchema>; 2],
    pub(crate) fingerprints: &'d Fingerprints,
    /// The schemas that records have named and that are not in `schemas`. The caller fetches them and decodes again.
    pub(crate) missing: RefCell<Vec<PartSchemaId>>,
}

/// A decoded key or value.
#[derive(Debug)]
pub(crate) struct Decoded<'a> {
    pub(crate) content: Content<'a>,
    format: Cow<'static, str>,
    has_schema: bool,
    remark: Option<String>,
}

/// What a key or value holds.
#[derive(Debug)]
pub(crate) enum Content<'a> {
    Null,
    /// Fields or a number, with the stored text if that is JSON and nothing in it is masked.
    Tree(Tree, Option<&'a str>),
    Text(&'a str),
    Bytes(&'a [u8]),
    Masked,
}

impl<'d> Decoder<'d> {
    /// Returns the format that was chosen for keys or values.
    pub(crate) fn format(&self, part: Part) -> Format {
        match part {
            Part::Key => self.key_format,
            Part::Value => self.value_format,
        }
    }

    fn local(&self, part: Part) -> Option<&'d ChosenSchema> {
        self.local[usize::from(part == Part::Value)]
    }

    /// Returns true if every text that decoding could find in the key or value also stands in its bytes.
    /// A search can then reject the record without decoding it.
    pub(crate) fn is_literal(&self, record: &RawRecord<'_>, part: Part) -> bool {
        let bytes = record.part(part).unwrap_or_default();
        // Schema ids, the records of internal topics, numbers and Protobuf are detected only if they begin with one of these bytes.
        let is_binary = matches!(bytes.first(), Some(..b' ' | 0xff)) || self.may_be_message_pack(bytes);
        matches!(self.format(part), Format::Detect | Format::Json | Format::Text)
            && !is_binary
            && self.local(part).is_none()
            && !self.mask.touches(part)
            && !workers::may_have_secrets(bytes)
            && memchr::memchr(b'\\', bytes).is_none()
            && record.schema_header(part).is_none()
    }

    /// A program gets MessagePack as bytes unless it chooses the format.
    fn may_be_message_pack(&self, bytes: &[u8]) -> bool {
        self.audience == Audience::People && message_pack::begins_as_record(bytes)
    }

    /// Returns these members of a value that is a plain JSON object. For any other value, the caller must use `decode`.
    pub(crate) fn members(&self, record: &RawRecord<'_>, names: &[String]) -> Option<Tree> {
        let bytes = record.value.filter(|bytes| bytes.len() <= json::BYTES_MAX)?;
        if self.value_format == Format::Text || !self.is_literal(record, Part::Value) {
            return None;
        }
        members::read(std::str::from_utf8(bytes).ok()?, names)
    }

    /// Returns why the schema that the value names cannot be used. Most numbers of 8 bytes only seem to name one.
    pub(crate) fn schema_fault(&self, record: &RawRecord<'_>) -> Option<String> {
        if self.local(Part::Value).is_some() {
            return self.with_schema(record, Part::Value)?.err();
        }
        record.value.filter(|bytes| bytes.len() != size_of::<i64>() && self.value_format == Format::Detect)?;
        self.payload(record, Part::Value)?.1.err()
    }

    /// Decodes and masks a whole record.
    pub(crate) fn hit(&self, record: &RawRecord<'_>) -> Hit {
        let RawRecord { partition, offset, timestamp, .. } = *record;
        let [key, value] = [Part::Key, Part::Value].map(|part| self.shown(record, part));
        let headers = record.headers().map(|header| self.shown_header(header)).collect();
        Hit { partition, offset, timestamp, key, value, headers }
    }

    /// Decodes and masks the key or the value, and names its format.
    pub(crate) fn shown(&self, record: &RawRecord<'_>, part: Part) -> Shown {
        let Decoded { content, format, has_schema, remark } = self.decode(record, part);
        let size = record.part(part).map_or(0, <[u8]>::len);
        let body = content.into_body(self.audience);
        let is_typed = has_schema && remark.is_none() && self.audience == Audience::People;
        let mut record_type = is_typed.then(|| self.record_type(record, part)).flatten().map(Box::new);
        // The path of a branch may have the key of a masked map.
        if let Some(found) = record_type.as_mut().filter(|_| self.mask.touches(part))
            && body.text().is_some_and(|text| text.contains(MASKED))
        {
            found.branches.clear();
        }
        Shown { body, format: format.into_owned(), has_schema, size, remark, record_type }
    }

    fn record_type(&self, record: &RawRecord<'_>, part: Part) -> Option<RecordType> {
        if let Some(local) = self.local(part) {
            return local.open(record.part(part)?).map(|(payload, bytes)| payload.record_type(&local.codec, bytes));
        }
        let (id, framed) = self.payload(record, part)?;
        let (payload, bytes) = framed.ok()?;
        let id = record.schema_id(part, id);
        let codec = self.schema(&id).ok()?;
        let fingerprint = Some(self.fingerprints.lock().entry(id).or_insert_with(|| fingerprint(codec)).clone());
        Some(RecordType { fingerprint, ..payload.record_type(codec, bytes) })
    }

    /// Returns the schemas that a record names and that are not known yet.
    pub(crate) fn missing_schemas(&self, record: &RawRecord<'_>) -> Vec<PartSchemaId> {
        for part in [Part::Key, Part::Value].into_iter().filter(|part| self.format(*part) == Format::Detect) {
            if self.local(part).is_none() {
                self.payload(record, part);
            }
        }
        self.missing.take()
    }

    /// Returns the key or the value as a page shows it.
    pub(crate) fn body(&self, record: &RawRecord<'_>, part: Part) -> Body {
        self.decode(record, part).content.into_body(self.audience)
    }

    /// Returns the name and the value of a header as a page shows them.
    pub(crate) fn shown_header(&self, header: Header<'_>) -> (String, Body) {
        let body =
            if self.mask.hides_header(header.key) { Body::Masked } else { header.value.map_or(Body::Null, Body::of) };
        (String::from_utf8_lossy(header.key).into_owned(), body)
    }

    /// Returns the value of a header as a filter may see it.
    pub(crate) fn header<'a>(&self, name: &[u8], value: Option<&'a [u8]>) -> Option<Cow<'a, str>> {
        if self.mask.hides_header(name) { Some(MASKED.into()) } else { value.map(String::from_utf8_lossy) }
    }

    /// Decodes and masks the key or the value.
    pub(crate) fn decode<'a>(&self, record: &RawRecord<'a>, part: Part) -> Decoded<'a> {
        let Some(bytes) = record.part(part) else { return Decoded::new(Content::Null, "null") };
        let has_secrets = workers::may_have_secrets(bytes);
        if !self.mask.touches(part) && !has_secrets {
            return match self.format(part) {
                Format::Detect => self.detect(record, part, bytes),
                format => read_as(format, bytes).unwrap_or_else(|| {
                    let remark = Some(format!("It cannot be read as {}.", format.label()));
                    Decoded { remark, ..self.detect(record, part, bytes) }
                }),
            };
        }
        // A mask names fields. In any format without names, those fields could be anywhere, so all is hidden.
        let Decoded { content, format, has_schema, remark } = self.detect(record, part, bytes);
        let content = match if has_secrets { workers::without_secrets(content) } else { content } {
            Content::Tree(mut tree, _) if tree.has_parts() && format != Format::Protobuf.label() => {
                self.mask.apply(part, &mut tree);
                if tree.as_str() == Some(MASKED) { Content::Masked } else { Content::Tree(tree, None) }
            }
            Content::Tree(..) | Content::Null | Content::Text(_) | Content::Bytes(_) | Content::Masked => {
                Content::Masked
            }
        };
        Decoded { content, format, has_schema, remark }
    }

    fn detect<'a>(&self, record: &RawRecord<'a>, part: Part, bytes: &'a [u8]) -> Decoded<'a> {
        if let Some((name, tree)) = internal::read(self.topic, record, part) {
            return Decoded::new(Content::Tree(tree, None), name);
        }
        let remark = match self.with_schema(record, part) {
            Some(Ok(decoded)) => return Decoded { has_schema: true, ..decoded },
            Some(Err(remark)) => Some(remark),
            None => None,
        };
        let packed = self.may_be_message_pack(bytes).then(|| read_as(Format::MessagePack, bytes));
        let guessed = packed.flatten().unwrap_or_else(|| guess(bytes));
        // Most numbers of 8 bytes begin as a schema id does.
        let remark = remark.filter(|_| guessed.format != Format::Long.label());
        Decoded { has_schema: remark.is_some() && bytes.starts_with(&[0]), remark, ..guessed }
    }

    fn with_schema<'a>(&self, record: &RawRecord<'a>, part: Part) -> Option<Result<Decoded<'a>, String>> {
        if let Some(local) = self.local(part) {
            let opened = local.open(record.part(part)?).filter(|(_, bytes)| bytes.len() <= json::BYTES_MAX);
            let read = opened.and_then(|(payload, bytes)| self.read(&payload, bytes, LOCAL_SCHEMA));
            return Some(read.ok_or_else(|| format!("Its {part} does not follow the schema of the file.")));
        }
        let (id, framed) = self.payload(record, part)?;
        let name = match id {
            SchemaId::Number(id) => format!("schema {id}"),
            SchemaId::Guid(guid) => format!("schema {guid:032x}"),
        };
        let read = framed.and_then(|(payload, bytes)| {
            self.read(&payload, bytes, &name).ok_or_else(|| "its bytes do not follow that schema".to_owned())
        });
        Some(read.map_err(|why| format!("It seems to name {name}, but {why}.")))
    }

    fn read<'a>(&self, payload: &Payload<'_>, bytes: &'a [u8], schema: &str) -> Option<Decoded<'a>> {
        let tree = || payload.read(bytes, self.audience).map(|tree| Content::Tree(tree, None));
        let (language, content) = match payload {
            Payload::Avro(_) => ("Avro", tree()?),
            Payload::Protobuf(_) => ("Protobuf", tree()?),
            Payload::Json => ("JSON", read_as(Format::Json, bytes)?.content),
        };
        Some(Decoded::new(content, format!("{language}, {schema}")))
    }

    /// Returns the schema that a key or value names, and the bytes that follow this schema.
    #[expect(clippy::type_complexity, reason = "no id, an id without a usable schema, or both")]
    pub(super) fn payload<'a>(
        &self,
        record: &RawRecord<'a>,
        part: Part,
    ) -> Option<(SchemaId, Result<(Payload<'d>, &'a [u8]), String>)> {
        let (bytes, header) = (record.part(part)?, record.schema_header(part));
        let mut frame = header.unwrap_or(bytes);
        let id = SchemaId::read(&mut frame).ok().filter(|id| !matches!(id, SchemaId::Number(..=0)))?;
        if bytes.len() > json::BYTES_MAX {
            return Some((id, Err("it is too large to be decoded".to_owned())));
        }
        let unknown = || "that schema does not have its message".to_owned();
        let payload = self
            .schema(&record.schema_id(part, id))
            .and_then(|codec| Payload::of(codec, &mut frame).ok_or_else(unknown));
        Some((id, payload.map(|payload| (payload, if header.is_some() { bytes } else { frame }))))
    }

    fn schema(&self, id: &PartSchemaId) -> Result<&'d Codec, String> {
        let schemas = self.schemas.ok_or(NO_REGISTRY)?;
        let Some(known) = schemas.get(id) else {
            let mut missing = self.missing.borrow_mut();
            if missing.len() < MISSING_MAX && !missing.contains(id) {
                missing.push(id.clone());
            }
            return Err("these records name too many schemas".to_owned());
        };
        known.as_deref().map_err(|error| match error {
            CacheError::Registry(ClientError::Refused(why)) => format!("the registry does not serve it ({why})"),
            CacheError::Registry(ClientError::Unavailable(_)) | CacheError::Invalid(_) | CacheError::Unnamed => {
                error.to_string()
            }
        })
    }
}

impl<'a> Decoded<'a> {
    fn new(content: Content<'a>, format: impl Into<Cow<'static, str>>) -> Decoded<'a> {
        Decoded { content, format: format.into(), has_schema: false, remark: None }
    }

    /// Returns the content as one text, as `keyAsText` and `valueAsText` have it.
    pub(crate) fn text(&self) -> Option<Cow<'_, str>> {
        Some(match &self.content {
            Content::Null => return None,
            Content::Tree(_, Some(text)) | Content::Text(text) => Cow::Borrowed(*text),
            Content::Tree(tree, None) => tree.as_str().map_or_else(|| tree.to_string().into(), Cow::Borrowed),
            Content::Bytes(bytes) => String::from_utf8_lossy(bytes),
            Content::Masked => MASKED.into(),
        })
    }
}

impl Content<'_> {
    fn into_body(self, audience: Audience) -> Body {
        match self {
            Content::Null => Body::Null,
            Content::Tree(_, Some(text)) if audience == Audience::People => Body::Json(without_escapes(text)),
            Content::Tree(_, Some(text)) => Body::Json(text.to_owned()),
            Content::Tree(tree, None) => {
                tree.as_str().map_or_else(|| Body::Json(tree.to_string()), |text| Body::Text(text.to_owned()))
            }
            Content::Text(text) => Body::Text(text.to_owned()),
            Content::Bytes(bytes) => Body::Bytes(bytes.to_vec()),
            Content::Masked => Body::Masked,
        }
    }
}

/// Reads bytes that name no schema in the first format that fits.
fn guess(bytes: &[u8]) -> Decoded<'_> {
    let is_clean = !bytes.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
    let is_small_number = matches!(bytes.first(), Some(0 | 0xff));
    let candidates = [
        (Format::Json, matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['))),
        (Format::Text, is_clean),
        (Format::Int, is_small_number),
        (Format::Long, is_small_number),
        (Format::Protobuf, bytes.first().is_some_and(|tag| *tag < b' ')),
        (Format::Text, !matches!(bytes.first(), Some(0 | 1))),
    ];
    let read = candidates.into_iter().filter(|(_, fits)| *fits).find_map(|(format, _)| read_as(format, bytes));
    read.unwrap_or_else(|| Decoded::new(Content::Bytes(bytes), Format::Bytes.label()))
}

fn read_as(format: Format, bytes: &[u8]) -> Option<Decoded<'_>> {
    let content = match format {
        Format::Json | Format::Protobuf | Format::MessagePack if bytes.len() > json::BYTES_MAX => return None,
        Format::Json => {
            let text = std::str::from_utf8(bytes).ok()?;
            Content::Tree(json::read(text).ok()?, Some(text))
        }
        Format::Text => Content::Text(std::str::from_utf8(bytes).ok()?),
        Format::Int => Content::Tree(i64::from(i32::from_be_bytes(bytes.try_into().ok()?)).into(), None),
        Format::Long => Content::Tree(i64::from_be_bytes(bytes.try_into().ok()?).into(), None),
        Format::Double => Content::Tree(Tree::float(f64::from_be_bytes(bytes.try_into().ok()?)), None),
        Format::Protobuf => Content::Tree(protobuf::read_without_schema(bytes)?, None),
        Format::MessagePack => Content::Tree(message_pack::read(bytes)?, None),
        Format::Detect | Format::Bytes => Content::Bytes(bytes),
    };
    Some(Decoded::new(content, format.label()))
}
