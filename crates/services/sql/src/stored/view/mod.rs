//! Runs a materialized view as the one task of a connector.
//!
//! Each step is one transaction with the records of the result, the changes of the state, and the record of progress. So a kill
//! at any moment leaves the three as the last commit had them, and no record counts twice or not at all.

mod application;
mod cluster;
mod definition;
mod horizon;
mod progress;
mod recovery;
mod sources;
mod store;
mod task;

pub(super) use application::ViewApplication;
pub(super) use definition::changelog_of_view;
pub(crate) use definition::{SourceOrigin, ViewDefinition};
pub(crate) use progress::ViewStatus;
