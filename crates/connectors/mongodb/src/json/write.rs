//! Writes BSON as JSON. The bytes equal those of the Java driver, because keys choose partitions.

use crate::document::{Checked, DEPTH_MAX, malformed, too_deep};
use base64::prelude::{BASE64_STANDARD, Engine};
use mongodb::bson::oid::ObjectId;
use mongodb::bson::raw::{RawElement, cstr};
use mongodb::bson::{RawBinaryRef, RawBsonRef, RawDocument, RawDocumentBuf, RawRegexRef};
use regex_syntax::hir::{Class, ClassUnicode, HirKind};
use std::fmt::{Arguments, Write};
use std::sync::LazyLock;

const DAY_MS: i64 = 86_400_000;
/// The end of the year 9999.
const RELAXED_MS_MAX: i64 = 253_402_300_799_999;

/// The characters below U+10000 that the Java driver escapes.
static ESCAPED: LazyLock<ClassUnicode> =
    LazyLock::new(|| match regex_syntax::parse(r"[\p{M}\p{Lm}\p{C}\p{Zl}\p{Zp}]").map(|parsed| parsed.into_kind()) {
        Ok(HirKind::Class(Class::Unicode(class))) => class,
        _ => unreachable!("the pattern is a class of characters"),
    });

/// How the values are written that JSON has no type for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Style {
    /// Version 1 of Extended JSON.
    Strict,
    /// Version 2 with the type of every number.
    Canonical,
    /// Version 2 with plain numbers.
    Relaxed,
    /// Like `Relaxed`, with ids, dates, decimals and bytes as plain texts.
    Simplified,
}

struct Writer {
    style: Style,
    out: String,
}

impl Style {
    pub(crate) fn document(self, document: &RawDocument) -> Checked<String> {
        let mut writer = Writer { style: self, out: String::with_capacity(document.as_bytes().len() * 3 / 2) };
        writer.document(document, 0)?;
        Ok(writer.out)
    }

    pub(crate) fn value(self, value: RawBsonRef<'_>) -> Checked<String> {
        let mut writer = Writer { style: self, out: String::new() };
        writer.value(value, 0)?;
        Ok(writer.out)
    }
}

impl Writer {
    fn format(&mut self, arguments: Arguments<'_>) {
        self.out.write_fmt(arguments).expect("a string takes any text");
    }

    fn document(&mut self, document: &RawDocument, depth: usize) -> Checked<()> {
        self.out.push('{');
        for (at, element) in document.iter_elements().enumerate() {
            let element = element.map_err(malformed)?;
            self.out.push_str(if at == 0 { "" } else { ", " });
            self.text(element.key().as_str());
            self.out.push_str(": ");
            self.element(&element, depth)?;
        }
        self.out.push('}');
        Ok(())
    }

    fn array(&mut self, bytes: &[u8], depth: usize) -> Checked<()> {
        self.out.push('[');
        for (at, element) in RawDocument::from_bytes(bytes).map_err(malformed)?.iter_elements().enumerate() {
            self.out.push_str(if at == 0 { "" } else { ", " });
            self.element(&element.map_err(malformed)?, depth)?;
        }
        self.out.push(']');
        Ok(())
    }

    fn element(&mut self, element: &RawElement<'_>, depth: usize) -> Checked<()> {
        match element.value() {
            _ if depth > DEPTH_MAX => Err(too_deep()),
            Ok(value) => self.value(value, depth + 1),
            // The server stores texts that are no UTF-8.
            Err(_) => self.value(element.value_utf8_lossy().map_err(malformed)?.as_raw_bson_ref(), depth + 1),
        }
    }

    fn value(&mut self, value: RawBsonRef<'_>, depth: usize) -> Checked<()> {
        let is_canonical = self.style == Style::Canonical;
        match value {
            RawBsonRef::Document(document) => self.document(document, depth)?,
            RawBsonRef::Array(array) => self.array(array.as_bytes(), depth)?,
            RawBsonRef::String(text) => self.text(text),
            RawBsonRef::Boolean(flag) => self.out.push_str(if flag { "true" } else { "false" }),
            RawBsonRef::Null => self.out.push_str("null"),
            RawBsonRef::Int32(number) if is_canonical => self.format(format_args!(r#"{{"$numberInt": "{number}"}}"#)),
            RawBsonRef::Int32(number) => self.format(format_args!("{number}")),
            RawBsonRef::Int64(number) if is_canonical || self.style == Style::Strict => {
                self.format(format_args!(r#"{{"$numberLong": "{number}"}}"#));
            }
            RawBsonRef::Int64(number) => self.format(format_args!("{number}")),
            RawBsonRef::Double(number) => self.double(number),
            RawBsonRef::Decimal128(number) => self.tagged("$numberDecimal", &number.to_string()),
            RawBsonRef::ObjectId(id) => self.id(id),
            RawBsonRef::Symbol(text) => self.tagged("$symbol", text),
            RawBsonRef::DateTime(time) => self.date(time.timestamp_millis()),
            RawBsonRef::Timestamp(time) => {
                self.format(format_args!(r#"{{"$timestamp": {{"t": {}, "i": {}}}}}"#, time.time, time.increment));
            }
            RawBsonRef::Binary(binary) => self.binary(binary),
            RawBsonRef::RegularExpression(regex) => self.regex(regex),
            RawBsonRef::JavaScriptCode(code) => {
                self.field(r#"{"$code": "#, code);
                self.out.push('}');
            }
            RawBsonRef::JavaScriptCodeWithScope(code) => {
                self.field(r#"{"$code": "#, code.code);
                self.out.push_str(r#", "$scope": "#);
                self.document(code.scope, depth)?;
                self.out.push('}');
            }
            RawBsonRef::Undefined => self.out.push_str(r#"{"$undefined": true}"#),
            RawBsonRef::MinKey => self.out.push_str(r#"{"$minKey": 1}"#),
            RawBsonRef::MaxKey => self.out.push_str(r#"{"$maxKey": 1}"#),
            RawBsonRef::DbPointer(_) => self.pointer(value),
        }
        Ok(())
    }

    fn field(&mut self, before: &str, text: &str) {
        self.out.push_str(before);
        self.text(text);
    }

    /// Writes a text whose type only the simplified style leaves out.
    fn tagged(&mut self, tag: &str, text: &str) {
        if self.style == Style::Simplified {
            return self.text(text);
        }
        self.field("{", tag);
        self.field(": ", text);
        self.out.push('}');
    }

    fn id(&mut self, id: ObjectId) {
        let mut hex = [0; 24];
        for (pair, byte) in hex.as_chunks_mut::<2>().0.iter_mut().zip(id.bytes()) {
            pair.copy_from_slice(&[byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[usize::from(digit)]));
        }
        self.tagged("$oid", str::from_utf8(&hex).expect("the digits are ASCII"));
    }

    fn double(&mut self, number: f64) {
        let text = ottla_java::float::text(number);
        if self.style == Style::Canonical || self.style != Style::Strict && !number.is_finite() {
            return self.format(format_args!(r#"{{"$numberDouble": "{text}"}}"#));
        }
        self.out.push_str(&text);
    }

    fn date(&mut self, ms: i64) {
        match self.style {
            Style::Strict => self.format(format_args!(r#"{{"$date": {ms}}}"#)),
            Style::Simplified => self.tagged("$date", &iso(ms)),
            Style::Relaxed if (0..=RELAXED_MS_MAX).contains(&ms) => self.tagged("$date", &iso(ms)),
            Style::Relaxed | Style::Canonical => self.format(format_args!(r#"{{"$date": {{"$numberLong": "{ms}"}}}}"#)),
        }
    }

    fn binary(&mut self, binary: RawBinaryRef<'_>) {
        let data = BASE64_STANDARD.encode(binary.bytes);
        let subtype = u8::from(binary.subtype);
        match self.style {
            Style::Strict => self.format(format_args!(r#"{{"$binary": "{data}", "$type": "{subtype:02X}"}}"#)),
            Style::Simplified => self.text(&data),
            Style::Canonical | Style::Relaxed => {
                self.format(format_args!(r#"{{"$binary": {{"base64": "{data}", "subType": "{subtype:02X}"}}}}"#));
            }
        }
    }

    fn regex(&mut self, regex: RawRegexRef<'_>) {
        let [before, between, after] = match self.style {
            Style::Strict => [r#"{"$regex": "#, r#", "$options": "#, "}"],
            Style::Canonical | Style::Relaxed | Style::Simplified => {
                [r#"{"$regularExpression": {"pattern": "#, r#", "options": "#, "}}"]
            }
        };
        self.field(before, regex.pattern.as_str());
        self.field(between, regex.options.as_str());
        self.out.push_str(after);
    }

    /// The library hides the parts of this deprecated type, so they are cut from its bytes.
    fn pointer(&mut self, pointer: RawBsonRef<'_>) {
        let holder = RawDocumentBuf::from_iter([(cstr!(""), pointer)]);
        let bytes = &holder.as_bytes()[10..holder.as_bytes().len() - 1];
        let (name, id) = bytes.split_last_chunk().expect("a pointer ends with an id");
        let is_wrapped = self.style == Style::Canonical;
        self.out.push_str(if is_wrapped { r#"{"$dbPointer": "# } else { "" });
        self.field(r#"{"$ref": "#, &String::from_utf8_lossy(&name[..name.len() - 1]));
        self.out.push_str(r#", "$id": "#);
        self.id(ObjectId::from_bytes(*id));
        self.out.push_str(if is_wrapped { "}}" } else { "}" });
    }

    fn text(&mut self, text: &str) {
        self.out.push('"');
        // Without an early exit, the compiler checks many bytes at once.
        let is_plain = |byte: u8| (b' '..=b'~').contains(&byte) & (byte != b'"') & (byte != b'\\');
        if text.bytes().fold(true, |are_plain, byte| are_plain & is_plain(byte)) {
            self.out.push_str(text);
        } else {
            text.chars().for_each(|letter| self.letter(letter));
        }
        self.out.push('"');
    }

    fn letter(&mut self, letter: char) {
        match letter {
            '"' => self.out.push_str("\\\""),
            '\\' => self.out.push_str("\\\\"),
            ' '..='~' => self.out.push(letter),
            '\u{8}' => self.out.push_str("\\b"),
            '\u{c}' => self.out.push_str("\\f"),
            '\n' => self.out.push_str("\\n"),
            '\r' => self.out.push_str("\\r"),
            '\t' => self.out.push_str("\\t"),
            _ if is_escaped(letter) => {
                letter.encode_utf16(&mut [0; 2]).iter().for_each(|unit| self.format(format_args!("\\u{unit:04x}")));
            }
            _ => self.out.push(letter),
        }
    }
}

fn is_escaped(letter: char) -> bool {
    let ranges = ESCAPED.ranges();
    let next = ranges.get(ranges.partition_point(|range| range.end() < letter));
    letter.len_utf16() == 2 || next.is_some_and(|range| range.start() <= letter)
}

/// Formats ms since 1970 as Java's `ISO_DATE_TIME`, in any year.
fn iso(ms: i64) -> String {
    // The calendar repeats after 400 years.
    const CYCLE_MS: i64 = 146_097 * DAY_MS;
    let within =
        jiff::Timestamp::from_millisecond(ms.rem_euclid(CYCLE_MS)).expect("the year is before 2370").to_string();
    let (year, rest) = within.split_at(4);
    match year.parse::<i64>().expect("the text begins with a year") + 400 * ms.div_euclid(CYCLE_MS) {
        year @ 0..=9999 => format!("{year:04}{rest}"),
        year => format!("{year:+05}{rest}"),
    }
}
