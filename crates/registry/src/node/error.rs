//! Why a node does not start or cannot go on.

use std::fmt::Display;

/// Why a node does not start or cannot go on.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RegistryError {
    /// A setting is wrong, or names a port or a file that is unusable.
    #[error("{0}")]
    Setting(String),
    /// The topic could lose or reorder schemas.
    #[error("the topic {topic} cannot hold schemas: {reason}")]
    Topic {
        /// `kafkastore.topic`.
        topic: String,
        /// The fault and its remedy.
        reason: String,
    },
    /// The brokers are unreachable, or refuse this node.
    #[error("the schema registry cannot use its cluster: {0}")]
    Cluster(String),
}

impl RegistryError {
    pub(super) fn setting(error: impl Display) -> RegistryError {
        RegistryError::Setting(error.to_string())
    }

    pub(super) fn cluster(error: impl Display) -> RegistryError {
        RegistryError::Cluster(error.to_string())
    }
}
