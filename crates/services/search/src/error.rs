//! Why a search fails.

use ottla_client::RequestError;

/// Why a search fails. Each text is for the person who searches.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SearchError {
    /// The request is wrong, so another try ends in the same way.
    #[error(transparent)]
    Invalid(#[from] InputError),
    /// A broker refuses or cannot be reached.
    #[error(transparent)]
    Kafka(#[from] RequestError),
}

/// What is wrong in a query, a choice of records, a correction or a mask.
#[derive(Clone, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant has its text")]
pub enum InputError {
    #[error("There is no format {0}. Use json, text, int, long, double, protobuf, msgpack or bytes.")]
    UnknownFormat(String),
    #[error("The text is not JSON: {0}.")]
    NotJson(String),
    #[error("Type bytes as pairs of hexadecimal digits: 0a ff.")]
    NotHexadecimal,
    #[error("{typed} is not a {kind}.")]
    NotNumber { typed: String, kind: &'static str },
    #[error("{field} {why}.")]
    Misfit { field: String, why: String },
    #[error("The schema has no message {name}. Its messages are: {known}.")]
    UnknownMessage { name: String, known: String },
    #[error("There is no isolation {0}. Use read_committed or read_uncommitted.")]
    UnknownIsolation(String),
    #[error("{topic} has no partition {partition}. Its last one is {last}.")]
    UnknownPartition { topic: String, partition: i32, last: i32 },
    #[error("A search cannot begin at {0}. Use newest, oldest, time or offset.")]
    UnknownStart(String),
    #[error("Give the time as 2026-12-23 02:57 in UTC, or with a zone: 2026-12-23T03:57+01:00.")]
    Time,
    #[error("Give the offset as a number, such as 1200.")]
    Offset,
    #[error("The link names its offsets wrongly. Begin the search again.")]
    Cursor,
    #[error("The keys of {topic} are masked, so they cannot be looked for.")]
    MaskedKey { topic: String },
    #[error("The filter is longer than {bytes_max} bytes.")]
    LongFilter { bytes_max: usize },
    #[error("The filter is wrong: {0}. To look for it as plain text, put it in quotes.")]
    Filter(String),
    #[error("Choose from 1 to {max} records.")]
    RecordCount { max: usize },
    #[error("These records have more than {} MiB. Choose fewer.", bytes_max >> 20)]
    LargeRecords { bytes_max: usize },
    #[error("Partition {partition} has no readable record at offset {offset}.")]
    MissingRecord { partition: i32, offset: i64 },
    #[error("A field has at most {steps_max} steps.")]
    LongField { steps_max: usize },
    #[error("A field begins with key or value, such as value.{0}.")]
    FieldRoot(String),
    #[error("{field} cannot be corrected in the record at offset {offset}: {why}.")]
    Correction { field: String, offset: i64, why: String },
    #[error("ottla.console.mask has the rule {rule}: {why}")]
    Mask { rule: String, why: String },
}
