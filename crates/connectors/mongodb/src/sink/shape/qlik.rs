//! Applies the change events of Qlik Replicate.

use super::parts::{Parts, Side};
use super::write::{Action, Draft, by_id};
use crate::document::{Checked, ID, bad, fields, get, put};
use mongodb::bson::oid::ObjectId;
use mongodb::bson::{RawBsonRef, RawDocument, RawDocumentBuf, rawdoc};

pub(super) fn handle(parts: &mut Parts<'_>) -> Checked<Option<Draft>> {
    let event = parts.take(Side::Value)?;
    if event.is_empty() {
        return Ok(None);
    }
    let key = parts.take(Side::Key)?;
    let by_key = (!key.is_empty()).then(|| by_id(RawBsonRef::Document(&key)));
    let message = inner(&event, "message")?;
    let headers = inner(message, "headers")?;
    let operation = get(headers, "operation").or_else(|| get(headers, "headers_operation")).and_then(|it| it.as_str());
    match operation.unwrap_or_default().to_lowercase().as_str() {
        "insert" | "refresh" | "read" => {
            let filter = by_key.unwrap_or_else(|| by_id(ObjectId::new().into()));
            let mut document = filter.clone();
            for (name, value) in fields(inner(message, "data")?) {
                if name == ID { put(&mut document, name, value) } else { document.append(name, value) }
            }
            Ok(Some(Draft::upsert(filter, Action::Replace(document))))
        }
        "update" => update(by_key, message),
        "delete" => {
            let row =
                ["data", "beforeData"].iter().fold(message, |outer, name| outer.get_document(name).unwrap_or(outer));
            Ok(Some(Draft::plain(by_key.unwrap_or_else(|| row.to_owned()), Action::Delete)))
        }
        _ => Err(bad("the event's operation is none of insert, refresh, read, update and delete")),
    }
}

fn update(by_key: Option<RawDocumentBuf>, message: &RawDocument) -> Checked<Option<Draft>> {
    let before = inner(message, "beforeData")?;
    let after = Some(inner(message, "data")?)
        .filter(|after| !after.is_empty())
        .ok_or_else(|| bad("the event's data is empty"))?;
    let changed: RawDocumentBuf =
        fields(after).filter(|(name, value)| get(before, name.as_str()) != Some(*value)).collect();
    let filter = by_key.unwrap_or_else(|| before.to_owned());
    Ok((!changed.is_empty()).then(|| Draft::upsert(filter, Action::Update(rawdoc! { "$set": changed }))))
}

/// Events come with or without each level of their envelope.
fn inner<'a>(outer: &'a RawDocument, name: &str) -> Checked<&'a RawDocument> {
    get(outer, name).map_or(Ok(outer), |value| {
        value.as_document().ok_or_else(|| bad(format_args!("the event's {name} is no document")))
    })
}
