//! MongoDB's Extended JSON, as its Java driver reads and writes it.

mod read;
mod special;
#[cfg(test)]
mod tests;
mod write;

pub(crate) use read::{document, value};
pub(crate) use write::Style;

use mongodb::bson::{RawBson, RawDocumentBuf};
use ottla_connector::{Done, Fault};

/// Reads a setting. As in the original, a backslash that is no valid escape stands for itself.
pub(crate) fn setting(name: &str, text: &str) -> Done<RawBson> {
    let read = value(text).or_else(|error| value(&text.replace('\\', "\\\\")).map_err(|_| error));
    read.map_err(|error| Fault::Stuck(format!("{name} is invalid: {error}")))
}

/// Reads a setting that is empty or a document.
pub(crate) fn document_setting(name: &str, text: &str) -> Done<Option<RawDocumentBuf>> {
    match (!text.is_empty()).then(|| setting(name, text)).transpose()? {
        None => Ok(None),
        Some(RawBson::Document(document)) => Ok(Some(document)),
        Some(_) => Err(Fault::Stuck(format!("{name} must be a JSON document"))),
    }
}

/// Reads a setting that is empty or an array of documents.
pub(crate) fn list_setting(name: &str, text: &str) -> Done<Vec<RawDocumentBuf>> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let list = setting(name, text)?;
    let documents = list
        .as_array()
        .and_then(|list| crate::document::items(list).map(|item| item.as_document().map(ToOwned::to_owned)).collect());
    documents.ok_or_else(|| Fault::Stuck(format!("{name} must be a JSON array of documents")))
}
