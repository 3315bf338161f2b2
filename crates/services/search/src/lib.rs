//! Finds records in a topic by key, time, offset and content, and encodes the records that a person types.
//!
//! ```text
//! query ─► run ─► plan: which window of which partition is next, and which hits are due
//!           └───► matcher, on a thread of its own: key and raw bytes first, then filter and decoding
//! ```
//! A search keeps no state. It ends at a limit and returns a cursor, with which any node goes on.
#![forbid(unsafe_code)]

mod ahead;
mod compose;
mod cursor;
pub mod display;
mod error;
pub mod export;
mod filter;
mod matcher;
pub mod ordered;
mod originals;
mod plan;
mod query;
mod run;
pub mod sheet;
mod spans;
mod value;
pub mod writing;

pub use compose::sample;
pub use cursor::Cursor;
pub use error::{InputError, SearchError};
pub use filter::Marks;
pub use matcher::Matcher;
pub use originals::{Correction, ORIGINALS_MAX, Original};
pub use query::{KeyScope, Query, Start, time};
pub use run::{Found, Limits, Searches};
pub use spans::{Spans, spans};
pub use value::{Audience, ChosenSchema};
