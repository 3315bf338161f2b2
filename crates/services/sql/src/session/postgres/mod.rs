//! What a session adds for the clients of PostgreSQL: types before the first row, and a catalog.

mod shape;
mod sources;
mod system_tables;

pub use shape::StatementShape;
pub(super) use sources::PostgresSources;
