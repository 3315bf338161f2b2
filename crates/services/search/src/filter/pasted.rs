//! Finds a text that a person has copied from a page, where it may be spelled in another way than in the record.

use crate::display::{Body, Decoder, Format, RawRecord, with_codes};
use crate::value::json;
use memchr::memmem::Finder;
use ottla_client::data::Part;

/// A page puts its own white space around these signs of JSON.
const SIGNS: [char; 6] = [',', ':', '{', '}', '[', ']'];
/// The most words that are looked for in the raw bytes.
const WORDS_MAX: usize = 8;

/// A key, or a part of a record.
#[derive(Debug)]
pub(crate) struct Pasted {
    typed: String,
    /// `typed` after [`squeezed`].
    squeezed: String,
    /// A record that is stored as it is shown has each of these.
    words: Vec<Finder<'static>>,
    is_hexadecimal: bool,
}

impl Pasted {
    pub(crate) fn new(typed: &str) -> Pasted {
        let words = typed.split(|letter: char| letter.is_whitespace() || SIGNS.contains(&letter));
        let mut words: Vec<&str> = words.filter(|word| !word.is_empty() && !word.contains("U+")).collect();
        words.sort_by_key(|word| std::cmp::Reverse(word.len()));
        Pasted {
            typed: typed.to_owned(),
            squeezed: squeezed(typed),
            words: words.iter().take(WORDS_MAX).map(|word| Finder::new(word).into_owned()).collect(),
            is_hexadecimal: typed.split(' ').all(|pair| pair.len() <= 2) && Format::Bytes.encode(typed).is_ok(),
        }
    }

    /// Returns false for a plain word, which a record spells as a page does.
    pub(super) fn may_be_respelled(&self) -> bool {
        let is_plain = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '_');
        let is_placeholder = |body: &Body| body.placeholder() == Some(&self.typed);
        self.is_hexadecimal
            || !self.typed.chars().all(is_plain)
            || [Body::Null, Body::Masked, Body::Text(String::new())].iter().any(is_placeholder)
    }

    /// Returns true if a page shows the key of the record as this text.
    pub(crate) fn is_key(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> bool {
        let Some(body) = self.candidate(decoder, record, Part::Key) else { return false };
        let is_typed = |shown: &str| !shown.is_empty() && (shown == self.typed || with_codes(shown) == self.typed);
        let is_same_json =
            |text: &str| with_codes(&json::compact(text, usize::MAX)) == json::compact(&self.typed, usize::MAX);
        body.placeholder() == Some(&self.typed)
            || is_typed(&body.line())
            || body.text().is_some_and(|whole| is_typed(&whole))
            || matches!(&body, Body::Json(text) if is_same_json(text))
            || body.payload().is_some_and(|payload| is_same_json(payload) || is_typed(&json::unquoted(payload)))
    }

    /// Returns true if a page shows this text in the key, the value or a header.
    pub(super) fn is_in(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> bool {
        let is_in_value = |body: Body| body.placeholder() == Some(&self.typed) || self.is_in_body("", &body);
        self.candidate(decoder, record, Part::Value).is_some_and(is_in_value)
            || self.candidate(decoder, record, Part::Key).is_some_and(|body| self.is_in_body("", &body))
            || self.is_in_header(decoder, record)
    }

    /// Returns false if no string in the record can be this text. That spares decoding each record twice for an expression.
    pub(super) fn may_be_stored_in(&self, record: &RawRecord<'_>) -> bool {
        let parts = [record.key, record.value].into_iter().chain(record.headers().map(|header| header.value));
        parts.flatten().any(|bytes| self.may_be_in(bytes) || memchr::memmem::find(bytes, b"\\u").is_some())
    }

    /// Returns the key or value as it is shown, unless its raw bytes rule it out.
    fn candidate(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>, part: Part) -> Option<Body> {
        let bytes = record.part(part).unwrap_or_default();
        let is_possible = bytes.is_empty() || !decoder.is_literal(record, part) || self.may_be_in(bytes);
        is_possible.then(|| decoder.body(record, part))
    }

    fn may_be_in(&self, bytes: &[u8]) -> bool {
        self.words.iter().all(|word| word.find(bytes).is_some())
            || self.is_hexadecimal && std::str::from_utf8(bytes).is_err()
    }

    /// The name of a header counts only together with its colon, because most records of a topic have the same names.
    fn is_in_header(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> bool {
        let has_name = self.typed.contains(':');
        let is_possible = |value: &[u8]| has_name || self.is_hexadecimal || self.may_be_in(value);
        record.headers().filter(|header| is_possible(header.value.unwrap_or_default())).any(|header| {
            let (name, body) = decoder.shown_header(header);
            self.is_in_body(&if has_name { name + ": " } else { String::new() }, &body)
        })
    }

    fn is_in_body(&self, label: &str, body: &Body) -> bool {
        let text = match body {
            Body::Json(text) => json::compact(text, usize::MAX).into(),
            Body::Bytes(_) if label.is_empty() && !self.is_hexadecimal => return false,
            Body::Text(_) | Body::Bytes(_) | Body::Null | Body::Masked => body.text().unwrap_or_default(),
        };
        let has = |shown: &str| squeezed(shown).contains(&self.squeezed);
        let text = [label, &text].concat();
        has(&text) || self.typed.contains("U+") && has(&with_codes(&text))
    }
}

/// Returns a text with one space for each run of white space, and with none beside a sign of JSON.
fn squeezed(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for word in text.split_whitespace() {
        if !out.is_empty() && !out.ends_with(SIGNS) && !word.starts_with(SIGNS) {
            out.push(' ');
        }
        out += word;
    }
    out
}
