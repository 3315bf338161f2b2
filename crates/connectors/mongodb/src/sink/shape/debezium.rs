//! Applies Debezium's change events.

use super::change_events::part;
use super::parts::{Parts, Side};
use super::write::{Action, Draft, by_id};
use crate::document::{Checked, ID, bad, fields, get, put, without};
use crate::json;
use mongodb::bson::oid::ObjectId;
use mongodb::bson::{RawBsonRef, RawDocument, RawDocumentBuf};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Create,
    Update,
    Delete,
}

/// Returns None for a tombstone, and for an event about a schema.
fn operation(event: &RawDocument) -> Checked<Option<Operation>> {
    match get(event, "op").map(|operation| operation.as_str()) {
        None if event.is_empty() || get(event, "ddl").is_some() => Ok(None),
        Some(Some("c" | "r")) => Ok(Some(Operation::Create)),
        Some(Some("u")) => Ok(Some(Operation::Update)),
        Some(Some("d")) => Ok(Some(Operation::Delete)),
        _ => Err(bad("the event's op is none of c, r, u and d")),
    }
}

/// The key becomes the `_id`. A row without a key is found by all of its old columns.
pub(super) fn row(parts: &mut Parts<'_>) -> Checked<Option<Draft>> {
    let event = parts.take(Side::Value)?;
    let Some(operation) = operation(&event)? else { return Ok(None) };
    let key = parts.take(Side::Key)?;
    let filter = match operation {
        _ if !key.is_empty() => by_id(RawBsonRef::Document(&key)),
        Operation::Create => by_id(ObjectId::new().into()),
        Operation::Update | Operation::Delete => part(&event, "before")?.to_owned(),
    };
    if operation == Operation::Delete {
        return Ok(Some(Draft::plain(filter, Action::Delete)));
    }
    let after = Some(part(&event, "after")?)
        .filter(|after| !after.is_empty())
        .ok_or_else(|| bad("the event's after is empty"))?;
    let mut document = get(&filter, ID).map(by_id).unwrap_or_default();
    for (name, value) in fields(after).filter(|(name, _)| get(&key, name.as_str()).is_none()) {
        if name == ID { put(&mut document, name, value) } else { document.append(name, value) }
    }
    Ok(Some(Draft::upsert(filter, Action::Replace(document))))
}

/// An update has the operators or the replacement from the oplog.
pub(super) fn oplog(parts: &mut Parts<'_>) -> Checked<Option<Draft>> {
    document_event(parts, |key, event| {
        let patch = without(&embedded(event, "patch")?, "$v");
        Ok(match get(&patch, ID).map(by_id) {
            Some(filter) => Draft::upsert(filter, Action::Replace(patch)),
            None => Draft::plain(by_key(key)?, Action::Update(patch)),
        })
    })
}

/// An update has the whole new document.
pub(super) fn change_stream(parts: &mut Parts<'_>) -> Checked<Option<Draft>> {
    document_event(parts, |key, event| Ok(Draft::upsert(by_key(key)?, Action::Replace(embedded(event, "after")?))))
}

fn document_event(
    parts: &mut Parts<'_>,
    update: fn(&RawDocument, &RawDocument) -> Checked<Draft>,
) -> Checked<Option<Draft>> {
    let key = parts.take(Side::Key)?;
    if key.is_empty() {
        return Err(bad("the event has no key"));
    }
    let event = parts.take(Side::Value)?;
    let draft = |operation| match operation {
        Operation::Create => {
            let document = embedded(&event, "after")?;
            let id = get(&document, ID).ok_or_else(|| bad("the event's after has no _id"))?;
            Ok(Draft::upsert(by_id(id), Action::Replace(document)))
        }
        Operation::Update => update(&key, &event),
        Operation::Delete => Ok(Draft::plain(by_key(&key)?, Action::Delete)),
    };
    operation(&event)?.map(draft).transpose()
}

fn embedded(event: &RawDocument, name: &str) -> Checked<RawDocumentBuf> {
    json::document(event.get_str(name).map_err(|_| bad(format_args!("the event has no text {name}")))?)
}

fn by_key(key: &RawDocument) -> Checked<RawDocumentBuf> {
    let id = json::value(key.get_str("id").map_err(|_| bad("the key has no text id"))?)?;
    Ok(by_id(id.as_raw_bson_ref()))
}
