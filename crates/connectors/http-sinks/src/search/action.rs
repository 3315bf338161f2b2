//! Turns a record into the lines of a bulk request. Its texts reach them only as JSON strings.

use super::alias::Address;
use super::document::Documents;
use super::options::{Ids, Options, Routing, Tombstones};
use crate::delivery::Bad;
use ottla_connector::data::BadRecord;
use ottla_connector::{Data, Record, Value};
use serde::Serialize;
use serde_json::Value as Json;

/// A longer id makes the server refuse the whole request.
const ID_BYTES_MAX: usize = 512;
/// How often the server repeats an upsert that meets another writer's.
const UPSERT_RETRIES: u8 = 5;
/// About the bytes of an item beside its index, its id and its document.
const HEAD_BYTES: usize = 80;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Index,
    Create,
    Update,
    Delete,
}

/// What a record does to a document.
pub(super) struct Action {
    pub(super) verb: Verb,
    /// Where its id comes from.
    pub(super) ids: Ids,
    /// The name of the topic's index, alias or data stream.
    pub(super) index: String,
    /// The indexes behind that name if it is an alias. The request has an item for each.
    pub(super) addresses: Vec<Address>,
    pub(super) id: Option<String>,
    pub(super) routing: Option<String>,
    pub(super) version: Option<i64>,
    /// Empty for a delete.
    document: Vec<u8>,
}

/// The first line of an item.
#[derive(Serialize)]
struct Head<'a> {
    #[serde(rename = "_index")]
    index: &'a str,
    #[serde(rename = "_id", skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    routing: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_on_conflict: Option<u8>,
}

/// Makes the actions of a bulk request.
pub(super) struct Actions<'a> {
    pub(super) options: &'a Options,
    pub(super) documents: &'a mut Documents,
    /// About the size of their lines.
    pub(super) bytes: usize,
}

/// Returns None for a tombstone that does nothing.
pub(super) fn verb(options: &Options, record: &Record) -> Result<Option<Verb>, BadRecord> {
    match (record.value.is_null(), options.tombstones) {
        (false, _) if options.upserts => Ok(Some(Verb::Update)),
        (false, _) if options.stream.is_some() => Ok(Some(Verb::Create)),
        (false, _) => Ok(Some(Verb::Index)),
        (true, Tombstones::Ignore) => Ok(None),
        (true, Tombstones::Delete) => {
            let has_document = !record.key.is_null() && ids(options, record) == Ids::Key;
            Ok(has_document.then_some(Verb::Delete))
        }
        (true, Tombstones::Fail) => {
            Err(BadRecord("its value is null, and behavior.on.null.values is not delete or ignore".into()))
        }
    }
}

impl Actions<'_> {
    pub(super) fn make(&mut self, verb: Verb, index: String, offset: i64, record: &Record) -> Result<Action, Bad> {
        let options = self.options;
        let invalid = |bad| options.invalid.of(bad);
        let document = (verb != Verb::Delete).then(|| self.documents.encode(options, record));
        let document = document.transpose().map_err(invalid)?;
        if document.as_ref().is_some_and(|document| !document.starts_with(b"{")) {
            let kind = record.value.value.type_name();
            let why = format!(
                "its value has the type {kind}, but a document is an object; see value.converter, or use HoistField"
            );
            return Err(options.malformed.bad(why));
        }
        let version = version(options, verb, offset, record).map_err(invalid)?;
        let action = Action {
            verb,
            ids: ids(options, record),
            addresses: Vec::new(),
            index,
            id: id(options, offset, record).map_err(invalid)?,
            routing: routing(&options.routing, record, document.as_deref()).map_err(invalid)?,
            version,
            document: document.unwrap_or_default(),
        };
        self.bytes +=
            HEAD_BYTES + action.index.len() + action.id.as_ref().map_or(0, String::len) + action.document.len();
        Ok(action)
    }
}

impl Action {
    /// Returns whether an earlier record may have written its document.
    pub(super) fn may_meet_document(&self) -> bool {
        self.ids == Ids::Key && self.verb != Verb::Create
    }

    pub(super) fn item_count(&self) -> usize {
        self.addresses.len().max(1)
    }

    /// Appends its items to the body of a bulk request.
    pub(super) fn write(&self, options: &Options, lines: &mut Vec<u8>) {
        // A delete or an edit by hand raises the version by one, which may be the offset of the key's next record.
        let version_type = if options.version_header.is_some() { "external" } else { "external_gte" };
        for address in (0..self.item_count()).map(|at| self.addresses.get(at)) {
            let head = Head {
                index: address.map_or(&self.index, |address| &address.index),
                id: self.id.as_deref(),
                routing: self.routing.as_deref().or(address.and_then(|address| address.routing.as_deref())),
                version: self.version,
                version_type: self.version.map(|_| version_type),
                retry_on_conflict: (self.verb == Verb::Update).then_some(UPSERT_RETRIES),
            };
            self.write_item(&head, lines);
        }
    }

    fn write_item(&self, head: &Head<'_>, lines: &mut Vec<u8>) {
        let [opening, before, after] = match self.verb {
            Verb::Index => [r#"{"index":"#, "}\n", "\n"],
            Verb::Create => [r#"{"create":"#, "}\n", "\n"],
            Verb::Update => [r#"{"update":"#, "}\n{\"doc_as_upsert\":true,\"doc\":", "}\n"],
            Verb::Delete => [r#"{"delete":"#, "}\n", ""],
        };
        lines.extend_from_slice(opening.as_bytes());
        serde_json::to_writer(&mut *lines, head).expect("a Vec takes all bytes");
        [before.as_bytes(), &self.document, after.as_bytes()].iter().for_each(|part| lines.extend_from_slice(part));
    }
}

fn ids(options: &Options, record: &Record) -> Ids {
    if options.ignores_key.has(&record.topic) { options.other_ids } else { Ids::Key }
}

fn id(options: &Options, offset: i64, record: &Record) -> Result<Option<String>, BadRecord> {
    let id = match ids(options, record) {
        Ids::Key => key_text(&record.key)?,
        Ids::Place => format!("{}+{}+{offset}", record.topic, record.partition.unwrap_or_default()),
        Ids::Generated => return Ok(None),
    };
    if id.len() > ID_BYTES_MAX {
        return Err(BadRecord(format!("its id has {} bytes, but at most {ID_BYTES_MAX} are allowed", id.len())));
    }
    Ok(Some(id))
}

fn key_text(key: &Data) -> Result<String, BadRecord> {
    match &key.value {
        Value::String(text) if text.is_empty() => Err(BadRecord("its key is empty; see key.ignore".into())),
        Value::String(_) | Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => Ok(key.to_string()),
        other => Err(BadRecord(format!(
            "its key is {}, but must be a string or an integer; see key.ignore, or use the transform ExtractField$Key",
            other.type_name()
        ))),
    }
}

/// The deletes between upserts have no version, because the server counts the versions of upserted documents itself.
fn version(options: &Options, verb: Verb, offset: i64, record: &Record) -> Result<Option<i64>, BadRecord> {
    if options.upserts || verb == Verb::Create || ids(options, record) != Ids::Key {
        return Ok(None);
    }
    let Some(name) = &options.version_header else { return Ok(Some(offset)) };
    let header = record.headers.iter().rfind(|(key, _)| key == name);
    let version = header.and_then(|(_, value)| value.to_string().parse::<u64>().ok()?.try_into().ok());
    version.map(Some).ok_or_else(|| BadRecord(format!("it has no header {name} with a version of at least 0")))
}

fn routing(routing: &Routing, record: &Record, document: Option<&[u8]>) -> Result<Option<String>, BadRecord> {
    let pointer = match routing {
        Routing::None => return Ok(None),
        Routing::Key => return key_text(&record.key).map(Some),
        Routing::Value(pointer) => pointer,
    };
    match serde_json::from_slice::<Json>(document.unwrap_or(b"null"))?.pointer(pointer) {
        Some(Json::String(text)) if !text.is_empty() => Ok(Some(text.clone())),
        Some(Json::Number(number)) => Ok(Some(number.to_string())),
        Some(_) | None => Err(BadRecord(format!("its value has no string or number at {pointer} for the routing"))),
    }
}
