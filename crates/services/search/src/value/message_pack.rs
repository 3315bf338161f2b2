//! Reads and writes MessagePack. Bytes appear in Base64, and a timestamp as text.

use super::logical::{Clock, Dial, SECOND};
use super::number::Number;
use super::tree::Tree;
use base64::prelude::{BASE64_STANDARD, Engine};
use rmpv::{Value, ValueRef};

/// The library counts two for each list or map. It reserves no memory for a length that is only announced.
const DEPTH_MAX: usize = 128;
const TIMESTAMP_TYPE: i8 = -1;

/// Returns true if the bytes begin as a map whose first key is a name. Random bytes seldom do.
pub(crate) fn begins_as_record(bytes: &[u8]) -> bool {
    matches!(bytes, [0x81..=0x8f, 0xa1..=0xbf | 0xd9, ..] | [0xde, _, _, 0xa1..=0xbf | 0xd9, ..])
}

/// Returns None unless the bytes are exactly one value.
pub(crate) fn read(mut bytes: &[u8]) -> Option<Tree> {
    let value = rmpv::decode::read_value_ref_with_max_depth(&mut bytes, DEPTH_MAX).ok()?;
    if bytes.is_empty() { tree(value) } else { None }
}

fn tree(value: ValueRef<'_>) -> Option<Tree> {
    Some(match value {
        ValueRef::Nil => Tree::Null,
        ValueRef::Boolean(flag) => flag.into(),
        ValueRef::Integer(number) => Tree::Number(Number::spelled(&number.to_string())),
        ValueRef::F32(number) => Tree::short_float(number),
        ValueRef::F64(number) => Tree::float(number),
        ValueRef::String(text) => text.as_str()?.into(),
        ValueRef::Binary(bytes) => BASE64_STANDARD.encode(bytes).into(),
        ValueRef::Array(items) => Tree::List(items.into_iter().map(tree).collect::<Option<_>>()?),
        ValueRef::Map(entries) => {
            Tree::Object(entries.into_iter().map(|(key, item)| Some((name(key)?, tree(item)?))).collect::<Option<_>>()?)
        }
        ValueRef::Ext(kind, bytes) => match timestamp(bytes).filter(|_| kind == TIMESTAMP_TYPE) {
            Some(text) => text.into(),
            None => Tree::Object(vec![
                ("extension".to_owned(), i64::from(kind).into()),
                ("base64".to_owned(), BASE64_STANDARD.encode(bytes).into()),
            ]),
        },
    })
}

/// A list or a map is refused as a key, because its escapes would double with each level.
fn name(key: ValueRef<'_>) -> Option<String> {
    let key = tree(key).filter(|key| !key.has_parts())?;
    Some(key.as_str().map_or_else(|| key.to_string(), str::to_owned))
}

fn timestamp(bytes: &[u8]) -> Option<String> {
    let bits = bytes.iter().fold(0_u128, |bits, byte| bits << 8 | u128::from(*byte)).cast_signed();
    let nanos = match bytes.len() {
        4 => bits * SECOND,
        8 => (bits & ((1 << 34) - 1)) * SECOND + (bits >> 34),
        12 => i128::from(bits as i64) * SECOND + (bits >> 64),
        _ => return None,
    };
    Clock::exact(Dial::Instant).text(nanos)
}

/// Returns the bytes of a tree, or the first number that MessagePack cannot hold.
pub(crate) fn write(tree: &Tree) -> Result<Vec<u8>, &Number> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, &value(tree)?).expect("a vector takes all bytes");
    Ok(bytes)
}

fn value(tree: &Tree) -> Result<Value, &Number> {
    Ok(match tree {
        Tree::Null => Value::Nil,
        Tree::Bool(flag) => (*flag).into(),
        Tree::Number(number) if number.to_string().contains(['.', 'e', 'E']) => {
            Some(number.nearest()).filter(|float| float.is_finite()).ok_or(number)?.into()
        }
        Tree::Number(number) => {
            number.whole::<i64>().map(Value::from).or_else(|| number.whole::<u64>().map(Value::from)).ok_or(number)?
        }
        Tree::Text(text) => text.as_str().into(),
        Tree::List(items) => Value::Array(items.iter().map(value).collect::<Result<_, _>>()?),
        Tree::Object(members) => {
            let entries = members.iter().map(|(name, member)| Ok((name.as_str().into(), value(member)?)));
            Value::Map(entries.collect::<Result<_, &Number>>()?)
        }
        Tree::Logical(logical) => value(&logical.stored)?,
    })
}
