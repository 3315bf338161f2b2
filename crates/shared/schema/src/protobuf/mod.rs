//! Protobuf files, as text or as a serialized `FileDescriptorProto`.
//!
//! The stored text keeps what a descriptor loses, such as the spelling of type names, and it may hold options that no
//! import defines. So a syntax tree of our own is printed and compared, and `prost-reflect` links its descriptors.

mod compare;
mod compile;
mod descriptor;
mod file;
mod known;
mod limits;
mod lookup;
mod lower;
mod marks;
mod message;
mod names;
mod normalize;
mod options;
mod parse;
mod print;
#[cfg(test)]
mod tests;
mod tokens;
mod tree;

pub use file::ProtobufSchema;
pub use known::is_known_import;
pub use marks::{constant_named, declared_name, field_named};
pub use message::{UnreadableMessage, decode_message, message_at};

pub(super) use compare::compare;
pub(super) use message::{MESSAGE_BYTES, decode_within};
