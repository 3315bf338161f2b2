//! Reads Avro's binary encoding. A union appears as its value alone, a decimal as a number, and other bytes in Base64.

use super::Audience;
use super::logical::{Clock, Decimal, SCALE_MAX, is_uuid, uuid_text};
use super::tree::Tree;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::avro::{AvroSchema, Type};
use ottla_schema::value::avro_walk::{Content, Part, Visitor, Walk};

/// Nulls take no bytes and names are in the schema, so a few bytes can announce any amount of memory.
const MEMORY_PER_BYTE_MAX: usize = 8192;
/// The most digits that a 64-bit float keeps. A program gets a longer decimal as a string.
const FLOAT_DIGITS: usize = 15;
/// A program gets a decimal with more bytes or a larger scale in Base64.
const INTEGER_BYTES: usize = 16;
const INTEGER_DIGITS: usize = 38;

#[derive(Clone, Copy)]
pub(super) struct Reader(pub(super) Audience);

/// Returns None unless the bytes are exactly one value of the schema.
pub(crate) fn read(schema: &AvroSchema, bytes: &[u8], audience: Audience) -> Option<Tree> {
    let mut walk = walk(schema, bytes);
    walk.read(Reader(audience)).ok().filter(|_| walk.position() == bytes.len())
}

pub(crate) fn walk<'a>(schema: &'a AvroSchema, bytes: &'a [u8]) -> Walk<'a> {
    Walk::new(schema, bytes, (bytes.len() + 16) * MEMORY_PER_BYTE_MAX)
}

impl Visitor for Reader {
    type Value = Tree;

    fn memory(self, content: &Content<'_, Tree>) -> usize {
        match content {
            Content::Record(fields, _) => {
                fields.iter().map(|field| size_of::<(String, Tree)>() + field.name.len()).sum()
            }
            Content::Bytes(bytes) => 2 * bytes.len() + SCALE_MAX,
            // A number may get a text as well.
            Content::Integer(_) | Content::Float(_) | Content::Double(_) => size_of::<Tree>(),
            _ => 0,
        }
    }

    fn value(self, part: Part<'_>, content: Content<'_, Tree>) -> Option<Tree> {
        Some(match (content, self.0) {
            (Content::Null, _) => Tree::Null,
            (Content::Boolean(flag), _) => flag.into(),
            (Content::Integer(number), Audience::Programs) => number.into(),
            (Content::Integer(number), Audience::People) => Tree::from(number)
                .meaning(Clock::of(part.of).and_then(|clock| clock.text(number.into())).map(Tree::from)),
            (Content::Float(number), _) => Tree::short_float(number),
            (Content::Double(number), _) => Tree::float(number),
            (Content::Bytes(bytes), Audience::Programs) => binary_for_programs(part.of, bytes),
            (Content::Bytes(bytes), Audience::People) => binary_for_people(part.of, bytes),
            (Content::String(text), _) => Tree::Text(text.into_owned()),
            (Content::Record(fields, values), _) => {
                Tree::Object(fields.iter().map(|field| field.name.clone()).zip(values).collect())
            }
            (Content::Array(items), _) => Tree::List(items),
            (Content::Map(entries), _) => Tree::Object(entries),
            (Content::Branch { value, .. }, _) => value,
        })
    }
}

fn binary_for_people(of: &Type, bytes: &[u8]) -> Tree {
    let uuid = || is_uuid(of).then(|| uuid_text(bytes)).flatten().map(Tree::from);
    match Decimal::of(of).and_then(|decimal| decimal.number(bytes)) {
        Some(number) => Tree::Number(number),
        None => Tree::from(BASE64_STANDARD.encode(bytes)).meaning(uuid()),
    }
}

fn binary_for_programs(of: &Type, bytes: &[u8]) -> Tree {
    let decimal = Decimal::of(of).filter(|decimal| decimal.scale <= INTEGER_DIGITS && bytes.len() <= INTEGER_BYTES);
    let Some(number) = decimal.and_then(|decimal| decimal.number(bytes)) else {
        return BASE64_STANDARD.encode(bytes).into();
    };
    let text = number.to_string();
    if text.bytes().filter(u8::is_ascii_digit).count() <= FLOAT_DIGITS { Tree::Number(number) } else { text.into() }
}
