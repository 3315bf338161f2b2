//! Reads Avro's binary encoding for people, and replaces one field in it.
//!
//! A union appears as its value alone, a decimal as a number, and other bytes in Base64.

use super::json::{float, short_float};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::avro::{AvroSchema, Cursor, Kind, Type, TypeId, write_long};
use ottla_schema::value::AvroJson;
use ottla_schema::value::avro_walk::{Content, Part, Step, Visitor, Walk};
use serde_json::Value;
use std::ops::Range;

/// Nulls take no bytes and names are in the schema, so a few bytes can announce any amount of memory.
const MEMORY_PER_BYTE_MAX: usize = 8192;
/// The most digits that a 64-bit float keeps.
const FLOAT_DIGITS: usize = 15;
/// The most digits that a 128-bit integer has.
const DECIMAL_DIGITS: u64 = 38;

#[derive(Clone, Copy)]
struct ForPeople;

/// Looks for the part at a path. It holds the steps that remain, or None off that path.
#[derive(Clone, Copy)]
struct Finder<'a>(Option<&'a [&'a str]>);

/// The bytes and the type of a part.
struct Place {
    bytes: Range<usize>,
    of: TypeId,
}

/// Returns None unless the bytes are exactly one value of the schema.
pub(super) fn read(schema: &AvroSchema, bytes: &[u8]) -> Option<Value> {
    let mut walk = walk(schema, bytes);
    walk.read(ForPeople).ok().filter(|_| walk.position() == bytes.len())
}

/// Returns the place of the field at `path`, and the bytes that give it the typed value.
pub(super) fn replacement(
    schema: &AvroSchema,
    bytes: &[u8],
    path: &[&str],
    typed: &str,
) -> Result<(Range<usize>, Vec<u8>), &'static str> {
    let found = walk(schema, bytes).read(Finder(Some(path))).map_err(|_| "its bytes do not follow its schema")?;
    // A value that is only bytes has no length, which a replacement would write.
    let found = found.filter(|_| schema[schema.root()].kind != Kind::Bytes);
    let Place { bytes: place, of: id } = found.ok_or("it has no such field")?;
    let written = match &schema[id].kind {
        Kind::Union(branches) => {
            let present = Cursor::new(&bytes[place.clone()]).count();
            let null = branches.iter().position(|branch| schema[*branch].kind == Kind::Null);
            null.into_iter().chain(present).chain(0..branches.len()).find_map(|at| {
                Some([long(i64::try_from(at).ok()?), write(&schema[*branches.get(at)?], typed)?].concat())
            })
        }
        _ => write(&schema[id], typed),
    };
    Ok((place, written.ok_or("the new value does not fit the type of that field")?))
}

fn walk<'a>(schema: &'a AvroSchema, bytes: &'a [u8]) -> Walk<'a> {
    Walk::new(schema, bytes, (bytes.len() + 16) * MEMORY_PER_BYTE_MAX)
}

impl Visitor for ForPeople {
    type Value = Value;

    fn memory(self, content: &Content<'_, Value>) -> usize {
        AvroJson::WHOLE.memory(content)
    }

    fn value(self, part: Part<'_>, content: Content<'_, Value>) -> Option<Value> {
        match content {
            Content::Float(number) => Some(short_float(number)),
            Content::Double(number) => Some(float(number)),
            Content::Bytes(bytes) => Some(binary(part.of, bytes)),
            other => AvroJson::WHOLE.value(part, other),
        }
    }
}

impl Visitor for Finder<'_> {
    type Value = Option<Place>;

    fn inner(self, step: Step<'_>) -> Option<Self> {
        let next = self.0.and_then(<[_]>::split_first);
        // A replacement inside of a block would make its size wrong.
        let next = match step {
            Step::Field { name, .. } => next.filter(|(next, _)| **next == name),
            Step::Item { at, has_size } => next.filter(|(next, _)| !has_size && **next == at.to_string()),
            Step::Entry { key, has_size } => next.filter(|(next, _)| !has_size && **next == key),
            Step::Branch { .. } => return Some(self),
        };
        Some(Finder(next.map(|(_, rest)| rest)))
    }

    fn value(self, part: Part<'_>, content: Content<'_, Option<Place>>) -> Option<Option<Place>> {
        Some(match content {
            _ if self.0.is_some_and(<[_]>::is_empty) => Some(Place { bytes: part.bytes, of: part.id }),
            Content::Record(_, found) | Content::Array(found) => found.into_iter().flatten().next(),
            // Of keys that repeat, the last one counts.
            Content::Map(entries) => entries.into_iter().rev().find_map(|(_, found)| found),
            Content::Branch { value, .. } => value,
            _ => None,
        })
    }
}

/// Returns the digits behind the point if the type is a decimal.
fn scale(of: &Type) -> Option<usize> {
    let scale = of.properties.get("scale").and_then(Value::as_u64).unwrap_or(0);
    (of.properties.get("logicalType")? == "decimal" && scale <= DECIMAL_DIGITS).then_some(scale as usize)
}

fn binary(of: &Type, bytes: &[u8]) -> Value {
    let (Some(scale), Some(first), ..=16) = (scale(of), bytes.first(), bytes.len()) else {
        return BASE64_STANDARD.encode(bytes).into();
    };
    let unscaled = bytes.iter().fold(-i128::from(first >> 7), |number, byte| number << 8 | i128::from(*byte));
    let digits = format!("{:0width$}", unscaled.unsigned_abs(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    let text = format!("{}{whole}{}{fraction}", if unscaled < 0 { "-" } else { "" }, if scale > 0 { "." } else { "" });
    serde_json::from_str(&text).ok().filter(|_| digits.len() <= FLOAT_DIGITS).unwrap_or(Value::String(text))
}

fn write(of: &Type, typed: &str) -> Option<Vec<u8>> {
    let word = typed.trim();
    let sized = |bytes: &[u8]| Some([&long(i64::try_from(bytes.len()).ok()?), bytes].concat());
    match &of.kind {
        Kind::Null => (word == "null").then(Vec::new),
        Kind::Boolean => Some(vec![u8::from(word.parse::<bool>().ok()?)]),
        Kind::Int => Some(long(word.parse::<i32>().ok()?.into())),
        Kind::Long => Some(long(word.parse().ok()?)),
        Kind::Float => Some(word.parse::<f32>().ok()?.to_le_bytes().into()),
        Kind::Double => Some(word.parse::<f64>().ok()?.to_le_bytes().into()),
        Kind::String => sized(super::json::unquoted(typed).as_bytes()),
        Kind::Enum { symbols, .. } => {
            let wanted = super::json::unquoted(word);
            Some(long(i64::try_from(symbols.iter().position(|symbol| *symbol == wanted)?).ok()?))
        }
        Kind::Bytes => sized(&decimal(of, word)?),
        Kind::Fixed(_) | Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => None,
    }
}

/// Returns the shortest two's complement of a decimal's unscaled value.
fn decimal(of: &Type, word: &str) -> Option<Vec<u8>> {
    let (scale, (whole, fraction)) = (scale(of)?, word.split_once('.').unwrap_or((word, "")));
    let unscaled: i128 = format!("{whole}{fraction:0<scale$}").parse().ok()?;
    let digits = u64::from(unscaled.unsigned_abs().checked_ilog10().unwrap_or(0)) + 1;
    if word.is_empty() || fraction.len() > scale || digits > of.properties.get("precision")?.as_u64()? {
        return None;
    }
    let sign_bits = if unscaled < 0 { unscaled.leading_ones() } else { unscaled.leading_zeros() };
    Some(unscaled.to_be_bytes()[(sign_bits as usize - 1) / 8..].to_vec())
}

fn long(number: i64) -> Vec<u8> {
    let mut out = Vec::new();
    write_long(number, &mut out);
    out
}
