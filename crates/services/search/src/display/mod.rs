//! Turns the bytes of a record into what a person reads: detects the format, decodes, and masks.

mod correct;
mod decode;
mod format;
mod internal;
mod line;
mod mask;
mod record;
#[cfg(test)]
mod tests;
mod workers;

pub use crate::value::json::tokens as json_tokens;
pub use crate::value::record_type::RecordType;
pub(crate) use correct::correct;
pub(crate) use decode::{Content, Decoder, Fingerprints, LOCAL_SCHEMA};
pub use format::Format;
pub use line::{LINE_BYTES, is_hidden, with_codes};
pub use mask::{Mask, Masks};
pub(crate) use record::RawRecord;
pub use record::{Body, Hit, MASKED, Shown, hex};
pub use workers::may_have_secrets;
