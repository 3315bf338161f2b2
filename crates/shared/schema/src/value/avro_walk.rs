//! The walk over a value in Avro's binary encoding. It checks the limits, and a visitor builds the result.

use super::budget::Budget;
use crate::avro::{AvroSchema, Cursor, Field, Kind, Type, TypeId};
use std::borrow::Cow;
use std::ops::Range;

/// The items for which a list has room before the budget has counted them.
const UNCOUNTED_ITEMS_MAX: usize = 1024;

/// Builds a value from the parts of an Avro value, inner parts first. Each part has a visitor of its own.
pub trait Visitor: Copy {
    /// What a part becomes.
    type Value;

    /// Returns the visitor of an inner part, or None if no such part is expected.
    fn inner(self, _step: Step<'_>) -> Option<Self> {
        Some(self)
    }

    /// Returns what stands for a field of this record if its content is not needed. The walk then only steps over that field.
    fn placeholder(self, _field: usize) -> Option<Self::Value> {
        None
    }

    /// Returns the bytes that the value of a part takes beside its own size and one copy of its text.
    fn memory(self, _content: &Content<'_, Self::Value>) -> usize {
        0
    }

    /// Returns the value of a part, or None if the content does not fit.
    fn value(self, part: Part<'_>, content: Content<'_, Self::Value>) -> Option<Self::Value>;
}

/// The way from a part to an inner part. In a block that `has_size`, the writer has stated the bytes of the items.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names are those of Avro's specification")]
pub enum Step<'a> {
    Field { at: usize, name: &'a str },
    Item { at: usize, has_size: bool },
    Entry { key: &'a str, has_size: bool },
    Branch { at: usize, branches: &'a [TypeId] },
}

/// A part of a value.
pub struct Part<'a> {
    /// The position of its type in the schema.
    pub id: TypeId,
    /// Its type.
    pub of: &'a Type,
    /// Its place in the payload.
    pub bytes: Range<usize>,
}

/// What a part holds. An enum is a string, and a fixed is bytes.
#[expect(missing_docs, reason = "the names are those of Avro's specification")]
pub enum Content<'a, V> {
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f32),
    Double(f64),
    Bytes(&'a [u8]),
    String(Cow<'a, str>),
    Record(&'a [Field], Vec<V>),
    Array(Vec<V>),
    Map(Vec<(String, V)>),
    Branch { at: usize, of: &'a Type, value: V },
}

/// Why a payload has no value.
#[derive(Debug, thiserror::Error)]
#[error("{} at byte {at}", limit.as_deref().unwrap_or("the Avro payload does not follow its schema"))]
pub struct Unreadable {
    limit: Option<String>,
    at: usize,
}

/// A walk over one payload.
pub struct Walk<'a> {
    schema: &'a AvroSchema,
    size: usize,
    cursor: Cursor<'a>,
    budget: Budget,
    /// The limit that has ended the walk.
    limit: Option<String>,
}

/// Builds nothing. Its values take a byte, so the budget ends a list of countless nulls.
#[derive(Clone, Copy)]
struct Unused;

impl Visitor for Unused {
    type Value = u8;

    fn value(self, _: Part<'_>, _: Content<'_, u8>) -> Option<u8> {
        Some(0)
    }
}

impl<'a> Walk<'a> {
    /// Begins a walk whose value may take `memory_max` bytes, and never more than any value may.
    pub fn new(schema: &'a AvroSchema, payload: &'a [u8], memory_max: usize) -> Walk<'a> {
        let budget = Budget::within(memory_max);
        Walk { schema, size: payload.len(), cursor: Cursor::new(payload), budget, limit: None }
    }

    /// Returns the value at the start of the payload.
    pub fn read<V: Visitor>(&mut self, visitor: V) -> Result<V::Value, Unreadable> {
        let of = &self.schema[self.schema.root()];
        // Confluent's serializers write a value that is only bytes without its length.
        let value = if of.kind == Kind::Bytes {
            let part = Part { id: self.schema.root(), of, bytes: 0..self.size };
            self.cursor.fixed(self.size).and_then(|bytes| visitor.value(part, Content::Bytes(bytes)))
        } else {
            self.any_part(self.schema.root(), visitor)
        };
        value.ok_or_else(|| Unreadable { limit: self.limit.take(), at: self.position() })
    }

    /// Returns the number of bytes that are read.
    #[inline]
    pub fn position(&self) -> usize {
        self.size - self.cursor.remaining()
    }

    /// Integers and strings are most parts. Each gets a copy of the code without the other kinds, which needs no call.
    #[inline(always)]
    fn part<V: Visitor>(&mut self, id: TypeId, visitor: V) -> Option<V::Value> {
        match self.schema[id].kind {
            Kind::Int | Kind::Long => self.part_of_kind(id, &Kind::Long, visitor),
            Kind::String => self.part_of_kind(id, &Kind::String, visitor),
            _ => self.any_part(id, visitor),
        }
    }

    fn any_part<V: Visitor>(&mut self, id: TypeId, visitor: V) -> Option<V::Value> {
        self.part_of_kind(id, &self.schema[id].kind, visitor)
    }

    #[inline(always)]
    fn part_of_kind<V: Visitor>(&mut self, id: TypeId, kind: &'a Kind, visitor: V) -> Option<V::Value> {
        let of = &self.schema[id];
        let start = self.position();
        self.budget.descend().map_err(|limit| self.limit = Some(limit)).ok()?;
        let content = self.content(kind, visitor)?;
        self.budget.leave();
        let text = match &content {
            Content::Bytes(bytes) => bytes.len(),
            Content::String(text) => text.len(),
            _ => 0,
        };
        self.spend(size_of::<V::Value>() + text + visitor.memory(&content))?;
        visitor.value(Part { id, of, bytes: start..self.position() }, content)
    }

    #[inline(always)]
    fn content<V: Visitor>(&mut self, kind: &'a Kind, visitor: V) -> Option<Content<'a, V::Value>> {
        Some(match kind {
            Kind::Null => Content::Null,
            Kind::Boolean => Content::Boolean(self.cursor.boolean()?),
            Kind::Int | Kind::Long => Content::Integer(self.cursor.long()?),
            Kind::Float => Content::Float(self.cursor.float()?),
            Kind::Double => Content::Double(self.cursor.double()?),
            Kind::Bytes => Content::Bytes(self.cursor.bytes()?),
            Kind::Fixed(size) => Content::Bytes(self.cursor.fixed(*size)?),
            Kind::String => Content::String(lossy_text(self.cursor.bytes()?)),
            Kind::Enum { symbols, .. } => Content::String(symbols.get(self.cursor.count()?)?.into()),
            Kind::Record { fields, .. } => Content::Record(fields, self.record(fields, visitor)?),
            Kind::Array(items) => Content::Array(
                self.blocks(|walk, at, has_size| walk.any_part(*items, visitor.inner(Step::Item { at, has_size })?))?,
            ),
            Kind::Map(values) => Content::Map(self.blocks(|walk, _, has_size| {
                let key = walk.cursor.string()?;
                walk.spend(size_of::<String>() + key.len())?;
                let value = walk.any_part(*values, visitor.inner(Step::Entry { key: &key, has_size })?)?;
                Some((key, value))
            })?),
            Kind::Union(branches) => {
                let at = self.cursor.count()?;
                let branch = *branches.get(at)?;
                let value = self.any_part(branch, visitor.inner(Step::Branch { at, branches })?)?;
                Content::Branch { at, of: &self.schema[branch], value }
            }
        })
    }

    fn record<V: Visitor>(&mut self, fields: &[Field], visitor: V) -> Option<Vec<V::Value>> {
        // A wide record that contains itself must not reserve all its fields on each level.
        let mut values = Vec::with_capacity(fields.len().min(UNCOUNTED_ITEMS_MAX));
        for (at, field) in fields.iter().enumerate() {
            values.push(match visitor.placeholder(at) {
                Some(placeholder) => self.skip(field.of).map(|()| placeholder)?,
                None => self.part(field.of, visitor.inner(Step::Field { at, name: &field.name })?)?,
            });
        }
        Some(values)
    }

    #[inline]
    fn skip(&mut self, mut id: TypeId) -> Option<()> {
        if let Kind::Union(branches) = &self.schema[id].kind {
            id = *branches.get(self.cursor.count()?)?;
        }
        match self.schema[id].kind {
            Kind::Null => Some(()),
            Kind::Int | Kind::Long => self.cursor.long().map(drop),
            Kind::Bytes | Kind::String => self.cursor.bytes().map(drop),
            _ => self.any_part(id, Unused).map(drop),
        }
    }

    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self, usize, bool) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        // The free places that the budget has counted. An item counts its own place when it is read.
        let mut counted = 0;
        loop {
            let block = self.cursor.block()?;
            if block.items == 0 {
                // The unused capacity of many short lists would be a multiple of what was counted.
                items.shrink_to_fit();
                self.budget.refund(counted * size_of::<T>());
                return Some(items);
            }
            let count = usize::try_from(block.items).ok()?;
            if items.is_empty() {
                items.reserve_exact(count.min(UNCOUNTED_ITEMS_MAX));
            }
            for left in (1..=count).rev() {
                if items.len() == items.capacity() && items.len() >= UNCOUNTED_ITEMS_MAX {
                    counted = self.grow(&mut items, left)?;
                }
                if counted > 0 {
                    counted -= 1;
                    self.budget.refund(size_of::<T>());
                }
                items.push(item(self, items.len(), block.has_size)?);
            }
        }
    }

    /// Makes room for at least `left` more items if the budget has it, and returns the number of new places.
    fn grow<T>(&mut self, items: &mut Vec<T>, left: usize) -> Option<usize> {
        let more = left.max(items.len() / 2);
        // The items exist twice while they are moved.
        let moved = size_of_val(items.as_slice());
        self.spend(more.saturating_mul(size_of::<T>()).saturating_add(moved))?;
        items.reserve_exact(more);
        self.budget.refund(moved);
        Some(more)
    }

    #[inline]
    fn spend(&mut self, bytes: usize) -> Option<()> {
        self.budget.spend(bytes).map_err(|limit| self.limit = Some(limit)).ok()
    }
}

/// Like [`String::from_utf8_lossy`], which checks valid text several times slower.
#[inline]
fn lossy_text(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

#[cfg(test)]
mod tests;
