//! Finds the message of a record in its file, and decodes it within a limit of memory.
//!
//! Two bytes of a record can take hundreds in memory, so the bytes are weighed before they are decoded.

use prost_reflect::prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MessageDescriptor};

/// The most memory of a decoded record.
const RECORD_BYTES_MAX: usize = 128 << 20;
/// The deepest nesting that `prost` decodes.
const DEPTH_MAX: usize = 100;
/// The memory of a decoded message with a few fields, without their values.
pub(crate) const MESSAGE_BYTES: usize = 700;
/// The memory of a decoded value.
const VALUE_BYTES: usize = 64;
/// The memory of an enum's constant. It counts with the longest name that it may be shown with.
const CONSTANT_BYTES: usize = 512;

/// The reason why bytes are not decoded. The text has nothing of the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnreadableMessage {
    /// The bytes are no message of this type.
    #[error("the bytes do not follow the Protobuf schema, or are nested more than {DEPTH_MAX} levels deep")]
    Damaged,
    /// The decoded message would take too much memory.
    #[error("the Protobuf message has too many parts")]
    TooLarge,
}

/// Returns the message at a path of positions in a file. The empty path names the first message.
pub fn message_at(file: &FileDescriptor, path: &[usize]) -> Option<MessageDescriptor> {
    let (first, rest) = path.split_first().unwrap_or((&0, &[]));
    rest.iter().try_fold(file.messages().nth(*first)?, |outer, at| outer.child_messages().nth(*at))
}

/// Decodes a message, unless it would take more than 128 MiB.
pub fn decode_message(of: MessageDescriptor, bytes: &[u8]) -> Result<DynamicMessage, UnreadableMessage> {
    decode_within(of, bytes, RECORD_BYTES_MAX)
}

pub(crate) fn decode_within(
    of: MessageDescriptor,
    bytes: &[u8],
    memory_bytes_max: usize,
) -> Result<DynamicMessage, UnreadableMessage> {
    let mut scale = Scale { weight: 0, weight_max: memory_bytes_max.min(RECORD_BYTES_MAX) };
    match scale.message(Some(&of), &mut &*bytes, 0) {
        Some(()) => DynamicMessage::decode(of, bytes).or(Err(UnreadableMessage::Damaged)),
        None if scale.weight > scale.weight_max => Err(UnreadableMessage::TooLarge),
        None => Err(UnreadableMessage::Damaged),
    }
}

/// Adds up bytes of memory. A step of a search that the decoder makes counts as one byte.
struct Scale {
    weight: usize,
    weight_max: usize,
}

impl Scale {
    fn add(&mut self, weight: usize) -> Option<()> {
        self.weight = self.weight.saturating_add(weight);
        (self.weight <= self.weight_max).then_some(())
    }

    /// Weighs fields up to the end of the bytes or of a group. A group that the schema lacks has no descriptor.
    fn message(&mut self, of: Option<&MessageDescriptor>, bytes: &mut &[u8], depth: usize) -> Option<()> {
        if depth > DEPTH_MAX {
            return None;
        }
        self.add(if bytes.is_empty() { 0 } else { MESSAGE_BYTES })?;
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(bytes).ok()?;
            let kind = of.and_then(|of| self.field(of, number));
            self.add(VALUE_BYTES)?;
            match wire_type {
                WireType::Varint => {
                    decode_varint(bytes).ok()?;
                    self.add(if matches!(kind, Some(Kind::Enum(_))) { CONSTANT_BYTES } else { 0 })?;
                }
                WireType::ThirtyTwoBit => _ = bytes.split_off(..4)?,
                WireType::SixtyFourBit => _ = bytes.split_off(..8)?,
                WireType::StartGroup => self.message(kind.as_ref().and_then(Kind::as_message), bytes, depth + 1)?,
                WireType::EndGroup => break,
                WireType::LengthDelimited => {
                    let length = usize::try_from(decode_varint(bytes).ok()?).ok()?;
                    let mut inner = bytes.split_off(..length)?;
                    match &kind {
                        Some(Kind::Message(of)) => self.message(Some(of), &mut inner, depth + 1)?,
                        other => self.packed(other.as_ref(), inner)?,
                    }
                }
            }
        }
        Some(())
    }

    /// Returns the type of a field, and adds its name and the search for it.
    fn field(&mut self, of: &MessageDescriptor, number: u32) -> Option<Kind> {
        if let Some(field) = of.get_field(number) {
            self.add(field.name().len() + field.containing_oneof().map_or(0, |oneof| oneof.fields().len()))?;
            return Some(field.kind());
        }
        self.add(of.extensions().len())?;
        let extension = of.get_extension(number)?;
        self.add(4 * extension.full_name().len()).map(|()| extension.kind())
    }

    /// Weighs a string, or a list of numbers.
    fn packed(&mut self, kind: Option<&Kind>, bytes: &[u8]) -> Option<()> {
        let varints = || bytes.iter().filter(|byte| **byte < 0x80).count();
        self.add(match kind {
            None | Some(Kind::String | Kind::Bytes | Kind::Message(_)) => bytes.len(),
            Some(Kind::Float | Kind::Fixed32 | Kind::Sfixed32) => bytes.len() / 4 * VALUE_BYTES,
            Some(Kind::Double | Kind::Fixed64 | Kind::Sfixed64) => bytes.len() / 8 * VALUE_BYTES,
            Some(Kind::Enum(_)) => varints() * CONSTANT_BYTES,
            Some(_) => varints() * VALUE_BYTES,
        })
    }
}
