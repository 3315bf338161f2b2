//! The values that JSON has no type for: `{"$oid": "…"}` in Extended JSON, and `ObjectId("…")` in MongoDB's shell.

use crate::document::{self, Checked, bad, fields, get};
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use mongodb::bson::RawBsonRef::{self as Ref, Document, Int32, Int64, String as Text};
use mongodb::bson::oid::ObjectId;
use mongodb::bson::{
    Binary, DateTime, RawArray, RawBson, RawDocument, RawDocumentBuf, RawJavaScriptCodeWithScope, Regex, Timestamp,
    Uuid,
};

/// A document that begins with one of these names must be a value of that type.
const TYPES: &str = "$oid $date $numberInt $numberLong $numberDouble $numberDecimal $uuid $timestamp \
    $regularExpression $symbol $code $minKey $maxKey $undefined";

/// Returns the value that a document stands for, which may be the document itself.
pub(super) fn of_object(object: RawDocumentBuf) -> Checked<RawBson> {
    let mut entries = fields(&object).map(|(name, value)| (name.as_str(), value));
    let typed = match (entries.next(), entries.next(), entries.next()) {
        (Some((name, value)), None, _) => of_one(name, value),
        (Some(_), Some(_), None) => of_two(&object),
        _ => None,
    };
    drop(entries);
    if let Some(typed) = typed {
        return Ok(typed);
    }
    if let Some((name, _)) = fields(&object).next().filter(|(name, _)| TYPES.split(' ').any(|it| it == name.as_str())) {
        return Err(bad(format_args!("the JSON text has an invalid {name}")));
    }
    Ok(RawBson::Document(object))
}

fn of_one(name: &str, value: Ref<'_>) -> Option<RawBson> {
    match (name, value) {
        ("$oid", Text(hex)) => ObjectId::parse_str(hex).ok().map(RawBson::ObjectId),
        ("$date", _) => date(value).map(|ms| RawBson::DateTime(DateTime::from_millis(ms))),
        ("$numberInt", _) => integer(value)?.try_into().ok().map(RawBson::Int32),
        ("$numberLong", _) => integer(value).map(RawBson::Int64),
        ("$numberDouble", Text(text)) => text.parse().ok().map(RawBson::Double),
        ("$numberDecimal", Text(text)) => text.parse().ok().map(RawBson::Decimal128),
        ("$uuid", Text(text)) => Uuid::parse_str(text).ok().map(|uuid| RawBson::Binary(Binary::from_uuid(uuid))),
        ("$binary", Document(parts)) => binary(get(parts, "base64")?, get(parts, "subType")?),
        ("$timestamp", Document(parts)) => timestamp(get(parts, "t")?, get(parts, "i")?),
        ("$regularExpression", Document(parts)) => {
            regex(parts.get_str("pattern").ok()?, parts.get_str("options").ok()?)
        }
        ("$symbol", Text(text)) => Some(RawBson::Symbol(text.to_owned())),
        ("$code", Text(text)) => Some(RawBson::JavaScriptCode(text.to_owned())),
        ("$minKey", Int32(1)) => Some(RawBson::MinKey),
        ("$maxKey", Int32(1)) => Some(RawBson::MaxKey),
        ("$undefined", Ref::Boolean(true)) => Some(RawBson::Undefined),
        _ => None,
    }
}

fn of_two(object: &RawDocument) -> Option<RawBson> {
    if let Some(data) = get(object, "$binary") {
        return binary(data, get(object, "$type")?);
    }
    if let Some(Text(pattern)) = get(object, "$regex") {
        return regex(pattern, object.get_str("$options").ok()?);
    }
    let code = object.get_str("$code").ok()?.to_owned();
    let scope = object.get_document("$scope").ok()?.to_owned();
    Some(RawBson::JavaScriptCodeWithScope(RawJavaScriptCodeWithScope { code, scope }))
}

pub(super) fn of_word(word: &str, arguments: Option<&RawArray>) -> Option<RawBson> {
    let arguments: Vec<Ref<'_>> = arguments.into_iter().flat_map(document::items).collect();
    match (word, arguments.as_slice()) {
        ("true", []) => Some(RawBson::Boolean(true)),
        ("false", []) => Some(RawBson::Boolean(false)),
        ("null", []) => Some(RawBson::Null),
        ("undefined", []) => Some(RawBson::Undefined),
        ("NaN", []) => Some(RawBson::Double(f64::NAN)),
        ("Infinity", []) => Some(RawBson::Double(f64::INFINITY)),
        ("MinKey", []) => Some(RawBson::MinKey),
        ("MaxKey", []) => Some(RawBson::MaxKey),
        ("ObjectId", [hex]) => of_one("$oid", *hex),
        ("ISODate" | "Date", [time]) => of_one("$date", *time),
        ("NumberInt", [number]) => of_one("$numberInt", *number),
        ("NumberLong", [number]) => of_one("$numberLong", *number),
        ("NumberDecimal", [Ref::Double(number)]) => of_one("$numberDecimal", Text(&number.to_string())),
        ("NumberDecimal", [number @ Text(_)]) => of_one("$numberDecimal", *number),
        ("NumberDecimal", [number]) => of_one("$numberDecimal", Text(&integer(*number)?.to_string())),
        ("UUID", [text]) => of_one("$uuid", *text),
        ("BinData", [subtype, data]) => binary(*data, *subtype),
        ("Timestamp", [time, increment]) => timestamp(*time, *increment),
        ("RegExp", [Text(pattern)]) => regex(pattern, ""),
        ("RegExp", [Text(pattern), Text(options)]) => regex(pattern, options),
        _ => None,
    }
}

fn integer(value: Ref<'_>) -> Option<i64> {
    match value {
        Int32(number) => Some(number.into()),
        Int64(number) => Some(number),
        Text(text) => text.parse().ok(),
        _ => None,
    }
}

fn date(value: Ref<'_>) -> Option<i64> {
    let Text(text) = value else { return integer(value) };
    let pieces = Pieces::parse(text).ok()?;
    let offset = if text.len() == 10 { Offset::UTC } else { pieces.to_numeric_offset()? };
    document::epoch_millis(pieces.date().to_datetime(pieces.time().unwrap_or_default()), offset)
}

fn binary(data: Ref<'_>, subtype: Ref<'_>) -> Option<RawBson> {
    let subtype: u8 = match subtype {
        Text(hex) => u8::from_str_radix(hex, 16).ok()?,
        number => integer(number)?.try_into().ok()?,
    };
    Some(RawBson::Binary(Binary { subtype: subtype.into(), bytes: BASE64_STANDARD.decode(data.as_str()?).ok()? }))
}

fn timestamp(time: Ref<'_>, increment: Ref<'_>) -> Option<RawBson> {
    let part = |value| integer(value)?.try_into().ok();
    Some(RawBson::Timestamp(Timestamp { time: part(time)?, increment: part(increment)? }))
}

pub(super) fn regex(pattern: &str, options: &str) -> Option<RawBson> {
    let mut letters: Vec<char> = options.chars().collect();
    letters.sort_unstable();
    let options = String::from_iter(letters).try_into().ok()?;
    Some(RawBson::RegularExpression(Regex { pattern: pattern.try_into().ok()?, options }))
}
