//! Reads Avro's binary encoding for people, and replaces one field in it.
//!
//! A union appears as its value alone, a decimal as a number, and other bytes in Base64.

use super::json::{float, short_float};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::avro::{AvroSchema, Block, Cursor, Kind, Type, TypeId, write_long};
use serde_json::{Map, Value};
use std::ops::Range;

const DEPTH_MAX: usize = 64;
/// Nulls take no bytes and names are in the schema, so a few bytes can announce any amount of memory.
const MEMORY_MAX: usize = 64 << 20;
const MEMORY_PER_BYTE_MAX: usize = 4096;
/// The most digits that a 64-bit float keeps.
const FLOAT_DIGITS: usize = 15;
/// The most digits that a 128-bit integer has.
const DECIMAL_DIGITS: u64 = 38;

struct Reader<'a> {
    schema: &'a AvroSchema,
    size: usize,
    cursor: Cursor<'a>,
    memory_left: usize,
    depth: usize,
    /// The bytes and the type of the value that was looked for.
    found: Option<(Range<usize>, TypeId)>,
}

/// The steps that remain to the value that is looked for, or None off that path.
type Wanted<'w> = Option<&'w [&'w str]>;

/// Returns None unless the bytes are exactly one value of the schema.
pub(super) fn read(schema: &AvroSchema, bytes: &[u8]) -> Option<Value> {
    // Confluent's serializers write a value that is only bytes without its length.
    if schema[schema.root()].kind == Kind::Bytes {
        return Some(binary(&schema[schema.root()], bytes));
    }
    let mut reader = Reader::new(schema, bytes);
    reader.value(schema.root(), None).filter(|_| reader.cursor.remaining() == 0)
}

/// Returns the place of the field at `path`, and the bytes that give it the typed value.
pub(super) fn replacement(
    schema: &AvroSchema,
    bytes: &[u8],
    path: &[&str],
    typed: &str,
) -> Result<(Range<usize>, Vec<u8>), &'static str> {
    let mut reader = Reader::new(schema, bytes);
    reader.value(schema.root(), Some(path)).ok_or("its bytes do not follow its schema")?;
    let (place, id) = reader.found.ok_or("it has no such field")?;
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

impl<'a> Reader<'a> {
    fn new(schema: &'a AvroSchema, bytes: &'a [u8]) -> Reader<'a> {
        let memory_left = MEMORY_MAX.min((bytes.len() + 16) * MEMORY_PER_BYTE_MAX);
        Reader { schema, size: bytes.len(), cursor: Cursor::new(bytes), memory_left, depth: 0, found: None }
    }

    fn value(&mut self, id: TypeId, wanted: Wanted<'_>) -> Option<Value> {
        self.spend(size_of::<Value>())?;
        self.depth = Some(self.depth + 1).filter(|depth| *depth <= DEPTH_MAX)?;
        let start = self.size - self.cursor.remaining();
        let value = self.content(&self.schema[id], wanted)?;
        self.depth -= 1;
        if wanted.is_some_and(<[_]>::is_empty) {
            self.found = Some((start..self.size - self.cursor.remaining(), id));
        }
        Some(value)
    }

    fn content(&mut self, of: &'a Type, wanted: Wanted<'_>) -> Option<Value> {
        Some(match &of.kind {
            Kind::Null => Value::Null,
            Kind::Boolean => self.cursor.boolean()?.into(),
            Kind::Int | Kind::Long => self.cursor.long()?.into(),
            Kind::Float => short_float(self.cursor.float()?),
            Kind::Double => float(self.cursor.double()?),
            Kind::Bytes => binary(of, self.cursor.bytes()?),
            Kind::Fixed(size) => binary(of, self.cursor.fixed(*size)?),
            Kind::String => self.cursor.string()?.into(),
            Kind::Enum { symbols, .. } => {
                let symbol = symbols.get(self.cursor.count()?)?;
                self.spend(symbol.len())?;
                symbol.as_str().into()
            }
            Kind::Record { fields, .. } => {
                let mut members = Map::new();
                for field in fields {
                    self.spend(field.name.len())?;
                    members.insert(field.name.clone(), self.value(field.of, step(wanted, &field.name))?);
                }
                members.into()
            }
            Kind::Array(items) => self.array(*items, wanted)?,
            Kind::Map(values) => self.map(*values, wanted)?,
            Kind::Union(branches) => {
                let branch = *branches.get(self.cursor.count()?)?;
                self.value(branch, wanted)?
            }
        })
    }

    fn array(&mut self, of: TypeId, wanted: Wanted<'_>) -> Option<Value> {
        let mut items = Vec::new();
        self.blocks(wanted, &mut |reader, wanted| {
            let wanted = wanted.and_then(|_| step(wanted, &items.len().to_string()));
            reader.value(of, wanted).map(|item| items.push(item))
        })?;
        Some(items.into())
    }

    fn map(&mut self, of: TypeId, wanted: Wanted<'_>) -> Option<Value> {
        let mut members = Map::new();
        self.blocks(wanted, &mut |reader, wanted| {
            let name = reader.cursor.string()?;
            reader.value(of, step(wanted, &name)).map(|value| drop(members.insert(name, value)))
        })?;
        Some(members.into())
    }

    fn blocks(&mut self, wanted: Wanted<'_>, item: &mut dyn FnMut(&mut Self, Wanted<'_>) -> Option<()>) -> Option<()> {
        loop {
            let Block { items, has_size } = self.cursor.block()?;
            if items == 0 {
                return Some(());
            }
            // A replacement inside of a block would make its size wrong.
            (0..items).try_for_each(|_| item(self, wanted.filter(|_| !has_size)))?;
        }
    }

    fn spend(&mut self, bytes: usize) -> Option<()> {
        self.memory_left.checked_sub(bytes).map(|left| self.memory_left = left)
    }
}

fn step<'w>(wanted: Wanted<'w>, name: &str) -> Wanted<'w> {
    wanted?.split_first().filter(|(first, _)| **first == name).map(|(_, rest)| rest)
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
