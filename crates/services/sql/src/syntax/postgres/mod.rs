//! What the dialect `postgresql` adds to the grammar.

mod commands;
mod context;
mod terms;

pub use commands::{PgCommand, PgScriptPart, split_postgres};
pub use context::{PgContext, PgParameter, default_variables};
pub(super) use terms::{folded_name, without_schemas};
pub(crate) use terms::{is_null_parameter, literal_text, named_call, parameter_number};
