//! What stands before the payload of a record: the id of its schema and, for Protobuf, the position of its message.

use ottla_client::data::Part;
use prost_reflect::MessageDescriptor;
use prost_reflect::prost::encoding::{decode_varint, encode_varint};

/// The deepest nesting of a message that a record may name.
const PATH_MAX: usize = 64;

/// How a record names its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    /// The byte 0 and the id.
    Number(i32),
    /// The byte 1 and the GUID.
    Guid(u128),
}

/// The bytes do not name a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Unknown magic byte! The data does not begin with the id of a schema, so it was written in another format")]
pub struct FrameError;

impl SchemaId {
    /// Takes the id from the front of a payload, or of the header `__key_schema_id` or `__value_schema_id`.
    #[inline]
    pub fn read(bytes: &mut &[u8]) -> Result<SchemaId, FrameError> {
        let read = match bytes.split_first() {
            Some((0, rest)) => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Number(i32::from_be_bytes(*id)), rest))
            }
            Some((1, rest)) => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Guid(u128::from_be_bytes(*id)), rest))
            }
            _ => None,
        };
        let (id, rest) = read.ok_or(FrameError)?;
        *bytes = rest;
        Ok(id)
    }

    /// Returns the path at which a registry serves the schema.
    pub(crate) fn target(self) -> String {
        match self {
            SchemaId::Number(id) => format!("/schemas/ids/{id}"),
            SchemaId::Guid(guid) => {
                let hex = format!("{guid:032x}");
                format!("/schemas/guids/{}", [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &hex[part]).join("-"))
            }
        }
    }
}

/// Returns the name of the header that may hold the bytes which otherwise stand before the payload.
#[must_use]
pub fn id_header(part: Part) -> &'static str {
    match part {
        Part::Key => "__key_schema_id",
        Part::Value => "__value_schema_id",
    }
}

/// Appends the byte 0 and the id.
pub fn write_id(id: i32, out: &mut Vec<u8>) {
    out.push(0);
    out.extend(id.to_be_bytes());
}

/// Appends the positions that lead from a file to a message, as zigzag varints. One 0 stands for the first message.
pub fn write_message_path(message: &MessageDescriptor, out: &mut Vec<u8>) {
    // The path of a descriptor has the number of a field before each position.
    let path: Vec<u64> = message.path().iter().skip(1).step_by(2).map(|at| at.unsigned_abs().into()).collect();
    let path = if path == [0] { &[] } else { path.as_slice() };
    [path.len() as u64].iter().chain(path).for_each(|number| encode_varint(number << 1, out));
}

/// Takes the positions from the front of `bytes`. The path of the first message is empty or `[0]`.
pub fn read_message_path(bytes: &mut &[u8]) -> Result<Vec<usize>, FrameError> {
    let mut next = || usize::try_from(decode_varint(bytes).ok().filter(|zigzag| zigzag % 2 == 0)? >> 1).ok();
    let count = next().filter(|count| *count <= PATH_MAX).ok_or(FrameError)?;
    (0..count).map(|_| next().ok_or(FrameError)).collect()
}
