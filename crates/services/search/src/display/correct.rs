//! Changes one field of a key or value, and keeps all else as it is stored.

use super::decode::Decoder;
use super::format::Format;
use super::record::RawRecord;
use crate::compose::{avro_field, protobuf_field};
use crate::error::InputError;
use crate::value::json;
use crate::value::schema::Payload;
use ottla_client::data::Part;
use serde_json::Value;
use std::ops::Range;

/// Protobuf creates a message for each step, and encodes them by recursion.
const STEPS_MAX: usize = 64;

/// Returns the key or value in which `field`, such as `value.items[0].amount`, has the typed value.
/// No error text has anything of the record, because it may be masked.
pub(crate) fn correct(
    decoder: &Decoder<'_>,
    record: &RawRecord<'_>,
    field: &str,
    typed: &str,
) -> Result<(Part, Vec<u8>), InputError> {
    let steps: Vec<&str> = field.trim().split(['.', '[', ']']).filter(|step| !step.is_empty()).collect();
    if steps.len() > STEPS_MAX {
        return Err(InputError::LongField { steps_max: STEPS_MAX });
    }
    let (part, path) = match steps.split_first() {
        Some((&"key", path)) => (Part::Key, path),
        Some((&"value", path)) => (Part::Value, path),
        _ => return Err(InputError::FieldRoot(field.to_owned())),
    };
    let failed =
        |why: &str| InputError::Correction { field: field.to_owned(), offset: record.offset, why: why.to_owned() };
    let whole = record.part(part).unwrap_or_default();
    let (place, new) = match decoder.payload(record, part) {
        Some((_, Ok((payload, bytes)))) => {
            let (place, new) = match payload {
                Payload::Avro(schema) => avro_field::replacement(schema, bytes, path, typed),
                Payload::Protobuf(message) => {
                    protobuf_field::replaced(message, bytes, path, typed).map(|new| (0..bytes.len(), new))
                }
                Payload::Json => in_json(bytes, path, typed),
            }
            .map_err(failed)?;
            let frame = whole.len() - bytes.len();
            (frame + place.start..frame + place.end, new)
        }
        _ if path.is_empty() && matches!(decoder.format(part), Format::Int | Format::Long | Format::Double) => {
            (0..whole.len(), decoder.format(part).encode(typed)?)
        }
        // Text in the place of a number or of bytes with an unknown schema could not be read by any consumer.
        _ if path.is_empty() && std::str::from_utf8(whole).is_ok_and(|text| !text.starts_with(['\0', '\u{1}'])) => {
            (0..whole.len(), typed.into())
        }
        Some((_, Err(why))) => return Err(failed(&format!("it seems to name a schema, but {why}"))),
        None => in_json(whole, path, typed).map_err(failed)?,
    };
    Ok((part, [&whole[..place.start], &new, &whole[place.end..]].concat()))
}

/// A string stays a string, unless the typed value is `null`. Anything else takes JSON, or text as a string.
fn in_json(bytes: &[u8], path: &[&str], typed: &str) -> Result<(Range<usize>, Vec<u8>), &'static str> {
    let is_json = |text: &&str| json::read(text).is_ok();
    let text = std::str::from_utf8(bytes).ok().filter(is_json).ok_or("it is not JSON and names no schema")?;
    let place = json::locate(text, path).ok_or("it has no such field")?;
    let is_string = text[place.clone()].starts_with('"') && typed.trim() != "null" || !is_json(&typed);
    let new = if is_string { Value::from(json::unquoted(typed)).to_string() } else { typed.trim().to_owned() };
    Ok((place, new.into()))
}
