//! Removes from the XML of a response what `object_store` would take for an error.

use crate::store::Key;

/// Returns the text of the first element with a name.
pub(super) fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split_once(&format!("<{name}>"))?.1.split('<').next()
}

/// Returns the document to parse in place of a successful response, or None if that can stay.
pub(super) fn cleaned(text: &str) -> Option<String> {
    if text.contains("</CompleteMultipartUploadResult>") {
        // The result repeats the key, and `object_store` searches all of it for the names of errors.
        let tag = element(text, "ETag")?;
        return Some(format!("<CompleteMultipartUploadResult><ETag>{tag}</ETag></CompleteMultipartUploadResult>"));
    }
    if text.contains("</ListBucketResult>") {
        return Some(without_foreign_names(text, "Contents", "Key"));
    }
    text.contains("</EnumerationResults>").then(|| without_foreign_names(text, "Blob", "Name"))
}

/// Drops the entries of a listing whose name is no [`Key`]. One of them would make the whole page fail.
fn without_foreign_names(text: &str, entry: &str, name: &str) -> String {
    let opening = format!("<{entry}>");
    let closing = format!("</{entry}>");
    let is_foreign =
        |entry: &str| element(entry, name).is_none_or(|name| Key::new(name).is_none() || escapes_control(name));
    let pieces = text.split_inclusive(&closing).map(|piece| match piece.split_once(&opening) {
        Some((before, entry)) if is_foreign(entry) => before,
        Some(_) | None => piece,
    });
    pieces.collect()
}

fn escapes_control(name: &str) -> bool {
    name.split("&#").skip(1).filter_map(|rest| rest.split(';').next()).any(|digits| {
        let code = digits.strip_prefix('x').map_or_else(|| digits.parse(), |hex| u32::from_str_radix(hex, 16));
        code.ok().and_then(char::from_u32).is_none_or(char::is_control)
    })
}
