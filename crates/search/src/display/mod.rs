//! Turns the bytes of a record into what a person reads: detects the format, decodes, and masks.

mod avro;
mod correct;
mod decode;
mod format;
mod internal;
pub mod json;
mod mask;
mod members;
mod protobuf;
mod record;
#[cfg(test)]
mod tests;
mod workers;

pub(crate) use correct::correct;
pub(crate) use decode::{Content, Decoder};
pub use format::Format;
pub(crate) use mask::Mask;
pub use mask::Masks;
pub(crate) use record::RawRecord;
pub use record::{Body, Hit, Shown, hex};
pub use workers::may_have_secrets;
