//! Why a search fails.

use ottla_client::RequestError;

/// Why a search fails. Each text is for the person who searches.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SearchError {
    /// The query is wrong.
    #[error("{0}")]
    Invalid(String),
    /// A broker refuses or cannot be reached.
    #[error(transparent)]
    Kafka(#[from] RequestError),
}

impl From<String> for SearchError {
    fn from(text: String) -> SearchError {
        SearchError::Invalid(text)
    }
}
