//! DDL statements: the tables that they name, and their records in the topic of schema changes.

mod record;
mod statement;

pub(super) use record::{SchemaChange, SchemaChanges};
pub(super) use statement::{Effect, Statement};
