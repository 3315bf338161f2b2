//! Reads and edits documents in their bytes.

use mongodb::bson::raw::CStr;
use mongodb::bson::{RawArray, RawBsonRef, RawDocument, RawDocumentBuf};
use ottla_connector::data::BadRecord;
use std::fmt::Display;

pub(crate) const ID: &str = "_id";
/// The server's limit for the nesting of a command.
pub(crate) const DEPTH_MAX: usize = 200;

/// The result of work on one record.
pub(crate) type Checked<T> = Result<T, BadRecord>;

pub(crate) fn bad(why: impl Display) -> BadRecord {
    BadRecord(why.to_string())
}

/// Returns an empty document with room for `bytes`.
pub(crate) fn with_capacity(bytes: usize) -> RawDocumentBuf {
    let mut empty = Vec::with_capacity(bytes);
    empty.extend_from_slice(&[5, 0, 0, 0, 0]);
    RawDocumentBuf::from_bytes(empty).expect("these bytes are the empty document")
}

/// Returns a text as the name of a field.
pub(crate) fn name(text: &str) -> Checked<&CStr> {
    text.try_into().map_err(|_| bad(format_args!("the field name {text:?} has a NUL character")))
}

/// Returns the fields of a document that this crate has built or has passed through [`check`].
pub(crate) fn fields(document: &RawDocument) -> impl Iterator<Item = (&CStr, RawBsonRef<'_>)> {
    document.iter().map_while(Result::ok)
}

/// Returns the items of an array in such a document.
pub(crate) fn items(array: &RawArray) -> impl Iterator<Item = RawBsonRef<'_>> {
    array.into_iter().map_while(Result::ok)
}

pub(crate) fn get<'a>(document: &'a RawDocument, name: &str) -> Option<RawBsonRef<'a>> {
    document.get(name).ok().flatten()
}

/// Returns the field with this name, or else the nested one at this dotted path.
pub(crate) fn lookup<'a>(mut document: &'a RawDocument, mut path: &str) -> Option<RawBsonRef<'a>> {
    loop {
        if let Some(value) = get(document, path) {
            return Some(value);
        }
        let (first, rest) = path.split_once('.')?;
        document = get(document, first)?.as_document()?;
        path = rest;
    }
}

/// Sets a field. One that exists keeps its place.
pub(crate) fn put(document: &mut RawDocumentBuf, name: &CStr, value: RawBsonRef<'_>) {
    if get(document, name.as_str()).is_none() {
        return document.append(name, value);
    }
    *document = fields(document).map(|(own, old)| (own, if own == name { value } else { old })).collect();
}

pub(crate) fn without(document: &RawDocument, name: &str) -> RawDocumentBuf {
    fields(document).filter(|(own, _)| own.as_str() != name).collect()
}

/// Checks every value of foreign bytes.
pub(crate) fn check(document: &RawDocument, depth: usize) -> Checked<()> {
    if depth > DEPTH_MAX {
        return Err(too_deep());
    }
    for field in document {
        match field.map_err(malformed)?.1 {
            RawBsonRef::Document(inner) => check(inner, depth + 1)?,
            RawBsonRef::Array(inner) => {
                check(RawDocument::from_bytes(inner.as_bytes()).map_err(malformed)?, depth + 1)?
            }
            RawBsonRef::JavaScriptCodeWithScope(code) => check(code.scope, depth + 1)?,
            _ => {}
        }
    }
    Ok(())
}

pub(crate) fn malformed(error: impl Display) -> BadRecord {
    bad(format_args!("the bytes are no BSON document: {error}"))
}

pub(crate) fn too_deep() -> BadRecord {
    bad(format_args!("the document has more than {DEPTH_MAX} levels"))
}

/// Returns the ms since 1970 of a BSON date. `jiff::Timestamp` ends before the popular date 9999-12-31.
pub(crate) fn epoch_millis(wall: jiff::civil::DateTime, offset: jiff::tz::Offset) -> Option<i64> {
    let since_epoch =
        wall.duration_since(jiff::civil::date(1970, 1, 1).into()) - offset.duration_since(jiff::tz::Offset::UTC);
    since_epoch.as_nanos().div_euclid(1_000_000).try_into().ok()
}
