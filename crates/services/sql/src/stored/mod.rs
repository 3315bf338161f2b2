//! Stored queries. Each is a connector whose config has all that is needed to plan it, and whose tasks run its topology.

mod chain;
mod connector;
mod ended;
mod expired;
mod follower;
mod gaps;
mod indexer;
mod instance;
mod keys;
mod names;
mod note;
mod query;
mod registry;
mod remedy;
mod task;
mod view;
mod warnings;

pub(crate) use chain::QueryChains;
pub(crate) use connector::REGISTRY_URL;
pub use connector::connector;
pub(crate) use ended::EndedQueries;
pub use follower::CATALOG_TOPIC;
pub(crate) use gaps::{TableHistories, unknown_gaps};
pub(crate) use indexer::INDEXING_TASK;
pub(crate) use keys::{KeyLocation, TableKeys};
pub(crate) use names::connector_prefix;
pub use names::is_connector_of;
pub use query::CONNECTOR_CLASS;
pub(crate) use query::{NEWEST_VERSION, SUM_PRECISION, StoredQuery, group_of};
pub(crate) use view::{SourceOrigin, ViewDefinition, ViewStatus};
