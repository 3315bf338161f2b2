//! Records as lines of JSON, and the way back to their bytes.
//!
//! A line shows a key or value decoded, with the name of its format. The writer encodes that again as the reader
//! would. If the result differs from the stored bytes, the line carries those bytes too, so no record changes.

mod encoding;
mod error;
mod part;
mod read;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod type_tests;
mod write;

pub use encoding::Encoding;
pub use error::LineError;
pub(crate) use error::wrong;
pub use part::Exported;
pub(crate) use read::has_id_header;
pub use read::{Line, OwnedHeader, field_text, headers};
pub use write::Inspection;
