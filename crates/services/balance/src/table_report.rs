//! What a writer of an Iceberg table reports, as JSON. The lake prints it, and `tables` parses it.

use serde::{Deserialize, Serialize};

/// The report of one writer. Writers of other releases may lack fields, or have more.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct WriterReport {
    /// `namespace.name`.
    pub table: String,
    /// The process that writes.
    pub node: String,
    /// Whether it writes.
    pub state: WriterState,
    /// Why it does not run, or what is wrong although it does.
    pub problem: Option<String>,
    /// The time of the oldest record that the table is known to lack, or that of the first failure.
    pub behind_since_ms: Option<i64>,
    /// None until the table has been loaded.
    pub contents: Option<TableContents>,
    /// The time of this report.
    pub reported_ms: i64,
}

/// The states from the best to the worst. Their numbers are the values of a metric.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WriterState {
    /// It writes.
    Running,
    /// It loads the table.
    Starting,
    /// It waits for a server.
    Waiting,
    /// It waits until a person acts.
    Stopped,
    /// The report is too old, or has a state of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

/// What a table has.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct TableContents {
    /// Its folder.
    pub location: String,
    /// `registry`, `json` or `bytes`.
    pub format: Option<String>,
    /// `append` or `upsert`.
    pub mode: Option<String>,
    /// Its rows.
    pub rows: i64,
    /// Its data files and delete files.
    pub files: i64,
    /// Their size.
    pub bytes: i64,
    /// The records that could not become rows.
    pub bad_records: i64,
    /// The offsets that the topic had deleted before they were read.
    pub lost_offsets: i64,
    /// The time of its last commit.
    pub committed_ms: Option<i64>,
    /// Where queries differ from the topic, each with its remedy.
    pub differences: Vec<String>,
    /// The columns of `ottla.lake.partition.by` that no record has had. The report names them in its `problem`.
    #[serde(skip)]
    pub absent_columns: Vec<String>,
}

impl WriterState {
    /// Returns its word in reports and in the output of tools.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            WriterState::Running => "running",
            WriterState::Starting => "starting",
            WriterState::Waiting => "waiting",
            WriterState::Stopped => "stopped",
            WriterState::Unknown => "unknown",
        }
    }
}
