//! What a session adds for the clients of PostgreSQL: types before the first row, and a catalog.

mod own_topics;
mod shape;
mod sources;
mod system_tables;

pub(super) use own_topics::{check_own_topic, dropping_rows};
pub use shape::StatementShape;
pub(super) use sources::PostgresSources;
