//! Why a table does not advance. After any error its owner forgets what is not committed, and begins again from the table.

use crate::format::Malformed;
use crate::format::fields::SchemaError;
use crate::store::AccessError;
use ottla_objects::StoreError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum TableError {
    /// Another commit came first, or the result of ours is unknown.
    #[error("another writer or another program has changed the table first")]
    Conflict,
    #[error(transparent)]
    Store(#[from] AccessError),
    /// A catalog, a registry, a broker or the disk of the index fails. A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// A person must act. The text names the remedy.
    #[error("{0}")]
    Refused(String),
    #[error("{path} cannot be used: {why}")]
    File { path: String, why: String },
    /// `id` is that of the column which was to be replaced.
    #[error(
        "the column {column} cannot change its type, because {why}; change ottla.lake.column.types, or set ottla.lake.table to fill a new table"
    )]
    Unconvertible { id: i32, column: String, why: String },
}

impl TableError {
    pub(crate) fn file(path: &str, why: &str) -> TableError {
        TableError::File { path: path.to_owned(), why: why.to_owned() }
    }

    /// Returns whether the error lasts until a person acts.
    pub(crate) fn needs_person(&self) -> bool {
        match self {
            TableError::Conflict | TableError::Unavailable(_) => false,
            TableError::Store(access) => matches!(access.error, StoreError::Refused(_)),
            TableError::Refused(_) | TableError::File { .. } | TableError::Unconvertible { .. } => true,
        }
    }
}

impl From<SchemaError> for TableError {
    fn from(error: SchemaError) -> TableError {
        TableError::Refused(error.to_string())
    }
}

/// Names the file in an error of its content.
pub(crate) trait InFile<T> {
    fn in_file(self, path: &str) -> Result<T, TableError>;
}

macro_rules! in_file {
    ($($error:ty),+) => {$(
        impl<T> InFile<T> for Result<T, $error> {
            fn in_file(self, path: &str) -> Result<T, TableError> {
                self.map_err(|why| TableError::file(path, &why.to_string()))
            }
        }
    )+};
}

in_file!(Malformed, parquet::errors::ParquetError, serde_json::Error);
