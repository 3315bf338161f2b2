//! A bare `SELECT` apart from its input: it takes records, and passes rows to a [`ResultSink`].

mod doubts;
mod fetched;
mod order;
mod output;
mod query;
mod resumed;
mod survey;

pub(crate) use doubts::{CheckedSchemas, RecordDoubts};
pub(crate) use fetched::{FetchedRecord, as_fetched};
pub(crate) use order::ColumnTimes;
pub use output::{CsvMarks, ResultColumn, ResultSink};
pub(crate) use output::{list, text};
pub(crate) use query::BareQuery;
pub(crate) use resumed::{ResumedResult, changed_rows};
pub(crate) use survey::TopicSurvey;
