//! A bare `SELECT` apart from its input: it takes records, and passes rows to a [`ResultSink`].

mod doubts;
mod order;
mod output;
mod query;

pub(crate) use doubts::RecordDoubts;
pub(crate) use order::ColumnTimes;
pub use output::{ResultColumn, ResultSink};
pub(crate) use output::{list, text};
pub(crate) use query::{BareQuery, FetchedRecord};
