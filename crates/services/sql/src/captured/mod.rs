//! The present rows of a database's table, from its change events. A bare `SELECT` with `AS OF NOW` and a view both use this code.
//!
//! ```text
//! record ─► reader ─► TableChange ─► table ─► CapturedRows: a map in memory, or the state of a view
//! ```
//! The last event of a key does not always have its row: it can lack a large value, or be older than a column. Such a field holds
//! an [`UnknownValue`] until a later event brings the value. No expression ever gets one. `ottla_connector::changes` has the rules
//! that the lake shares.

mod names;
mod reader;
mod renames;
mod survey;
mod table;
mod unknown;

pub(crate) use reader::{ChangeError, ChangeReader};
pub(crate) use survey::{captured_table, shows_columns};
pub(crate) use table::{CapturedRows, ChangePosition, TableChange, TableHistory};
pub(crate) use unknown::{RowCondition, UnknownValue, used_fields};
