//! Replaces one field in Avro's binary encoding.

use super::avro::scalar;
use crate::value::avro::walk;
use crate::value::json;
use ottla_schema::avro::{AvroSchema, Cursor, Kind, TypeId, write_long};
use ottla_schema::value::avro_walk::{Content, Part, Step, Visitor};
use ottla_schema::value::write_default;
use std::ops::Range;

/// Looks for the part at a path. It holds the steps that remain, or None off that path.
#[derive(Clone, Copy)]
struct Finder<'a>(Option<&'a [&'a str]>);

/// The bytes and the type of a part.
struct Place {
    bytes: Range<usize>,
    of: TypeId,
}

/// Returns the place of the field at `path`, and the bytes that give it the typed value.
pub(crate) fn replacement(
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
                let mut bytes = Vec::new();
                write_long(i64::try_from(at).ok()?, &mut bytes);
                Some([bytes, write(schema, *branches.get(at)?, typed)?].concat())
            })
        }
        _ => write(schema, id, typed),
    };
    Ok((place, written.ok_or("the new value does not fit the type of that field")?))
}

fn write(schema: &AvroSchema, of: TypeId, typed: &str) -> Option<Vec<u8>> {
    let value = json::readings(typed).find_map(|tree| scalar(&schema[of], &tree))?;
    let mut bytes = Vec::new();
    write_default(schema, of, &value, &mut bytes).fits.then_some(bytes)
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
