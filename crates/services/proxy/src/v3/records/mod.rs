//! Writes, searches and follows the records of a topic.

mod entry;
mod follow;
mod positions;
mod produce;
mod search;

pub(super) use produce::{produce, produce_batch};
pub(super) use search::search;
