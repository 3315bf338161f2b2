//! Finds records in a topic by key, time, offset and content.
//!
//! ```text
//! query ─► run ─► plan: which window of which partition is next, and which hits are due
//!           └───► matcher, on a thread of its own: key and raw bytes first, then filter and decoding
//! ```
//! A search keeps no state. It ends at a limit and returns a cursor, with which any node goes on.

mod cursor;
mod error;
mod filter;
mod matcher;
mod originals;
mod plan;
mod query;
mod run;
mod schemas;
mod spans;

pub(crate) use cursor::Cursor;
pub(crate) use error::SearchError;
pub(crate) use filter::Marks;
pub(crate) use matcher::Matcher;
pub(crate) use originals::{Correction, ORIGINALS_MAX, Original};
pub(crate) use query::{Query, Start, time};
pub(crate) use run::{Found, Limits, Searches};
