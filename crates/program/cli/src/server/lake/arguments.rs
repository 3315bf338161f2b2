//! The command line of `ottla lake`.

use crate::server::LogFormat;
use std::path::PathBuf;

/// Write the topics of any Kafka cluster to Iceberg tables, from a properties file.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    /// A file with bootstrap.servers, ottla.lake.topics, ottla.lake.location and further settings of the client and the lake.
    pub(super) file: PathBuf,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    pub(super) overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    pub(super) log_format: LogFormat,
}
