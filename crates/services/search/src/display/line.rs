//! What a person sees of a text: the line in a list, the codes of hidden characters, and JSON without needless escapes.

use super::record::{Body, hex};
use crate::value::json;
use std::borrow::Cow;
use std::fmt::Write;

/// Bytes of a text in one line.
pub const LINE_BYTES: usize = 240;

impl Body {
    /// Returns the word that a page shows instead of a content.
    pub fn placeholder(&self) -> Option<&'static str> {
        match self {
            Body::Null => Some("null"),
            Body::Masked => Some("masked"),
            Body::Text(text) if text.is_empty() => Some("empty"),
            Body::Bytes(bytes) if bytes.is_empty() => Some("empty"),
            Body::Json(_) | Body::Text(_) | Body::Bytes(_) => None,
        }
    }

    /// Returns the JSON inside the envelope of Connect's `JsonConverter`, which a list shows instead of the whole.
    pub fn payload(&self) -> Option<&str> {
        let Body::Json(text) = self else { return None };
        json::payload(text)
    }

    /// Returns the start of the content, as a list shows it.
    pub fn line(&self) -> Cow<'_, str> {
        match self {
            Body::Json(text) => json::compact(self.payload().unwrap_or(text), LINE_BYTES).into(),
            Body::Text(text) => text[..text.floor_char_boundary(LINE_BYTES)].into(),
            Body::Bytes(bytes) => hex(&bytes[..bytes.len().min(LINE_BYTES / 3)]).into(),
            Body::Null | Body::Masked => Cow::Borrowed(""),
        }
    }

    /// Returns the whole content, or None if it is null. Bytes are in hexadecimal.
    pub fn text(&self) -> Option<Cow<'_, str>> {
        match self {
            Body::Json(text) | Body::Text(text) => Some(text.into()),
            Body::Bytes(bytes) => Some(hex(bytes).into()),
            Body::Masked => Some(super::record::MASKED.into()),
            Body::Null => None,
        }
    }
}

/// Returns whether a character is a control, has no glyph, or changes the direction of the text.
pub fn is_hidden(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}')
        || matches!(letter, '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}')
        || matches!(letter, '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}')
        || matches!(letter, '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

/// Returns a text in which each hidden character is its code, such as `U+202E`.
pub fn with_codes(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_hidden(letter) {
            let _ = write!(shown, "U+{:04X}", u32::from(letter));
        } else {
            shown.push(letter);
        }
    }
    shown
}

/// Returns the same JSON with `ö` for `\u00f6`, and `/` for `\/`. A hidden character keeps its escape.
pub(super) fn without_escapes(json: &str) -> String {
    let mut shown = String::with_capacity(json.len());
    let mut rest = json;
    while let Some(at) = rest.find('\\') {
        shown += &rest[..at];
        // A character beyond U+FFFF is a pair of escapes.
        let escape = [2, 6, 12].into_iter().find_map(|length| {
            let escape = rest.get(at..at + length)?;
            Some((escape, serde_json::from_str::<char>(&format!("\"{escape}\"")).ok()?))
        });
        let (escape, letter) = escape.unwrap_or(("\\", '\\'));
        if is_hidden(letter) || matches!(letter, '"' | '\\') {
            shown += escape
        } else {
            shown.push(letter)
        }
        rest = &rest[at + escape.len()..];
    }
    shown + rest
}
