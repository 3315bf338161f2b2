//! Applies the events of a change stream, as the source writes them.

use super::parts::{Parts, Side};
use super::write::{Action, Draft};
use crate::document::{self, Checked, bad, fields, get, items};
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawArray, RawBsonRef, RawDocument, RawDocumentBuf, rawdoc};

const DESCRIPTION: [&str; 4] = ["updatedFields", "removedFields", "truncatedArrays", "disambiguatedPaths"];

pub(super) fn handle(parts: &mut Parts<'_>) -> Checked<Option<Draft>> {
    let event = parts.take(Side::Value)?;
    let operation = event.get_str("operationType").map_err(|_| bad("the event has no text operationType"))?;
    let key = || part(&event, "documentKey").map(ToOwned::to_owned);
    let replacement = || part(&event, "fullDocument").map(|document| Action::Replace(document.to_owned()));
    Ok(Some(match operation.to_lowercase().as_str() {
        "insert" | "replace" => Draft::upsert(key()?, replacement()?),
        // The document is null if it was deleted before the source looked it up.
        "update" if get(&event, "fullDocument").is_some_and(|it| it != RawBsonRef::Null) => {
            Draft::plain(key()?, replacement()?)
        }
        "update" => Draft::plain(key()?, Action::Update(operators(part(&event, "updateDescription")?)?)),
        "delete" => Draft::plain(key()?, Action::Delete),
        _ => {
            tracing::warn!(operation, "a change event that is about no single document is not applied");
            return Ok(None);
        }
    }))
}

pub(super) fn part<'a>(event: &'a RawDocument, name: &str) -> Checked<&'a RawDocument> {
    event.get_document(name).map_err(|_| bad(format_args!("the event has no document {name}")))
}

fn operators(description: &RawDocument) -> Checked<RawDocumentBuf> {
    if let Some((name, _)) = fields(description).find(|(name, _)| !DESCRIPTION.contains(&name.as_str())) {
        return Err(bad(format_args!("the updateDescription has the unknown field {name}")));
    }
    let changed = part(description, "updatedFields")?;
    let mut removed = RawDocumentBuf::new();
    for name in items(description.get_array("removedFields").map_err(|_| bad("the event has no array removedFields"))?)
    {
        removed.append(document::name(name.as_str().ok_or_else(|| bad("removedFields must have only texts"))?)?, "");
    }
    let cut =
        description.get_array("truncatedArrays").map_or(Ok(RawDocumentBuf::new()), |arrays| cuts(arrays, changed))?;
    let mut operators = rawdoc! { "$set": changed.to_owned() };
    for (operator, body) in [(cstr!("$unset"), removed), (cstr!("$push"), cut)] {
        if !body.is_empty() {
            operators.append(operator, body);
        }
    }
    Ok(operators)
}

/// Returns the body of a `$push` that shortens arrays.
fn cuts(arrays: &RawArray, changed: &RawDocument) -> Checked<RawDocumentBuf> {
    let mut cuts = RawDocumentBuf::new();
    for array in items(arrays) {
        let parts = array.as_document().and_then(|array| Some((array.get_str("field").ok()?, get(array, "newSize")?)));
        let (path, size) = parts.ok_or_else(|| bad("truncatedArrays must have a field and a newSize in each entry"))?;
        if fields(changed).any(|(name, _)| name.as_str().strip_prefix(path).is_some_and(|rest| rest.starts_with('.'))) {
            return Err(bad(format_args!(
                "one update cannot both shorten and change the array {path}. Set change.stream.full.document=updateLookup at the source"
            )));
        }
        cuts.append(document::name(path)?, rawdoc! { "$each": [], "$slice": size });
    }
    Ok(cuts)
}
