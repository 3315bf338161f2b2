//! Protobuf files, as text or as a serialized `FileDescriptorProto`.
//!
//! The stored text keeps what a descriptor loses, such as the spelling of type names, and it may hold options that no
//! import defines. So a syntax tree of our own is printed and compared, and `protox` only compiles descriptors.

mod compare;
mod compile;
mod descriptor;
mod file;
mod known;
mod names;
mod normalize;
mod parse;
mod print;
mod tokens;
mod tree;

pub use file::ProtobufSchema;
pub use known::is_known_import;

pub(super) use compare::compare;
