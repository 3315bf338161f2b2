//! Carries statements out on a cluster, with the login of the person who has typed them. All calls block their thread.

mod backlog;
mod by_key;
mod cache;
mod captured;
mod catalog_topic;
mod changes;
mod dispatch;
mod following;
mod freshness;
mod gate;
mod insert;
mod listings;
mod postgres;
mod records;
mod samples;
mod select;
mod terminate;
mod topics;
mod view_ends;
mod view_rows;
mod views;
mod warnings;
mod workers;

pub use cache::SessionCache;
pub use catalog_topic::CATALOG_TOPIC;
pub use dispatch::{SqlEndpoints, SqlSession, TopicProtection};
pub use gate::{GateError, QueryDeadline, QueryGate, QueryTimeout};
pub use listings::QueryStatus;
pub use postgres::StatementShape;
pub use workers::ConnectApi;
