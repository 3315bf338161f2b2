//! Why a backup cannot be written, read or restored.

use ottla_client::RequestError;
use ottla_objects::StoreError;

/// Why an operation has failed. Each operation may be repeated.
#[derive(Clone, Debug, thiserror::Error)]
pub enum BackupError {
    /// The store does not serve a request.
    #[error("the store fails: {0}")]
    Store(#[from] StoreError),
    /// The cluster does not serve a request.
    #[error(transparent)]
    Cluster(#[from] RequestError),
    /// An object is missing, or has other bytes than were written.
    #[error("the object {object} {fault}")]
    Damaged {
        /// Its key.
        object: String,
        /// What is wrong with it, as the rest of the sentence.
        fault: String,
    },
    /// Another process has written the next state.
    #[error("another process writes the same backup")]
    Superseded,
    /// A person has to act. The text has the cause and the remedy.
    #[error("{0}")]
    Refused(String),
}

impl BackupError {
    pub(crate) fn damaged(object: impl std::fmt::Display, fault: impl std::fmt::Display) -> BackupError {
        BackupError::Damaged { object: object.to_string(), fault: fault.to_string() }
    }

    /// Returns whether the failure can end without a person.
    #[must_use]
    pub fn is_retriable(&self) -> bool {
        match self {
            BackupError::Store(error) => !matches!(error, StoreError::Refused(_)),
            BackupError::Cluster(error) => error.may_pass(),
            BackupError::Superseded => true,
            BackupError::Damaged { .. } | BackupError::Refused(_) => false,
        }
    }
}
