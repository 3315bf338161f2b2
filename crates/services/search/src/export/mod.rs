//! Records as lines of JSON, and the way back to their bytes.
//!
//! A line shows a key or value decoded, with the name of its format. The writer encodes that again as the reader
//! would. If the result differs from the stored bytes, the line carries those bytes too, so no record changes.

mod encoding;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use encoding::Encoding;
pub use read::{Exported, Line, LineError, OwnedHeader, field_text, headers};
pub use write::Inspection;
