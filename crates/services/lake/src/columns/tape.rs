//! The values of one record as a flat list, whose memory is reused for the next record.

use super::leaf::Cell;
use crate::format::fields::Primitive;

/// The most levels of structs, lists and maps that become columns.
pub(super) const DEPTH_MAX: usize = 16;

/// A range of a tape's bytes.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Span {
    pub(super) start: usize,
    pub(super) end: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Item {
    Null,
    /// A boolean, an integer, a date or a timestamp.
    Whole(Primitive, i64),
    /// An integer of JSON, which may also be a double.
    Integer(i64),
    Real(Primitive, f64),
    /// A string, bytes, or the 16 bytes of a UUID or a decimal.
    Bytes(Primitive, Span),
    /// A number of JSON that neither a long nor a double holds exactly. It is kept as a string.
    Digits(Span),
    /// JSON text that no column can hold.
    Raw(Span),
    Struct,
    List,
    /// Its parts are keys and values in turn.
    Map,
}

/// A value, which its parts follow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) name: Span,
    pub(super) item: Item,
    /// The index behind its last part.
    pub(super) end: usize,
}

/// Values in the order of their text. A value is named by its index.
#[derive(Default)]
pub(crate) struct Tape {
    pub(super) nodes: Vec<Node>,
    pub(super) bytes: Vec<u8>,
}

impl Tape {
    pub(crate) fn clear(&mut self) {
        self.nodes.clear();
        self.bytes.clear();
    }

    pub(super) fn keep(&mut self, bytes: &[u8]) -> Span {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        Span { start, end: self.bytes.len() }
    }

    pub(super) fn push(&mut self, name: Span, item: Item) -> usize {
        self.nodes.push(Node { name, item, end: self.nodes.len() + 1 });
        self.nodes.len() - 1
    }

    /// Adds a value. The parts of a struct, a list or a map follow it until [`Tape::close`].
    pub(crate) fn add(&mut self, name: &[u8], item: Item) -> usize {
        let name = self.keep(name);
        self.push(name, item)
    }

    pub(crate) fn add_bytes(&mut self, name: &[u8], primitive: Primitive, bytes: &[u8]) -> usize {
        let item = Item::Bytes(primitive, self.keep(bytes));
        self.add(name, item)
    }

    pub(crate) fn close(&mut self, at: usize) {
        self.nodes[at].end = self.nodes.len();
    }

    /// Returns a value if it is a struct, or else a new struct whose only member is a copy of it.
    pub(crate) fn as_struct(&mut self, at: usize, name: &[u8]) -> usize {
        if matches!(self.item(at), Item::Struct) {
            return at;
        }
        let holder = self.add(b"", Item::Struct);
        self.nodes.extend_from_within(at..self.nodes[at].end);
        self.nodes[holder + 1..].iter_mut().for_each(|node| node.end += holder + 1 - at);
        self.rename(holder + 1, name);
        self.close(holder);
        holder
    }

    pub(crate) fn rename(&mut self, at: usize, name: &[u8]) {
        self.nodes[at].name = self.keep(name);
    }

    pub(crate) fn item(&self, at: usize) -> Item {
        self.nodes[at].item
    }

    pub(crate) fn name(&self, at: usize) -> &[u8] {
        self.slice(self.nodes[at].name)
    }

    pub(super) fn slice(&self, span: Span) -> &[u8] {
        &self.bytes[span.start..span.end]
    }

    /// Returns a value that has no parts, with its type.
    #[inline]
    pub(super) fn typed(&self, at: usize) -> Option<(Primitive, Cell<'_>)> {
        match self.item(at) {
            Item::Whole(primitive, whole) => Some((primitive, Cell::Whole(whole))),
            Item::Integer(whole) => Some((Primitive::Long, Cell::Whole(whole))),
            Item::Real(primitive, real) => Some((primitive, Cell::Real(real))),
            Item::Bytes(primitive, span) => Some((primitive, Cell::Bytes(self.slice(span)))),
            Item::Digits(span) => Some((Primitive::String, Cell::Bytes(self.slice(span)))),
            Item::Null | Item::Raw(_) | Item::Struct | Item::List | Item::Map => None,
        }
    }

    /// Returns the bytes of a string or of a binary value.
    pub(crate) fn text(&self, at: usize) -> Option<&[u8]> {
        if let Item::Bytes(_, span) = self.item(at) { Some(self.slice(span)) } else { None }
    }

    /// Returns the members of a struct, the elements of a list, or the keys and values of a map.
    pub(crate) fn parts(&self, at: usize) -> impl Iterator<Item = usize> + Clone + '_ {
        let end = self.nodes[at].end;
        let before_end = move |next: usize| (next < end).then_some(next);
        std::iter::successors(before_end(at + 1), move |part| before_end(self.nodes[*part].end))
    }

    /// Returns the member of a struct.
    pub(crate) fn member(&self, at: usize, name: &str) -> Option<usize> {
        self.parts(at).find(|part| self.name(*part) == name.as_bytes())
    }
}
