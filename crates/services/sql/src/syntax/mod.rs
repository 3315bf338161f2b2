//! From the text of a script to the trees of its statements. Nothing here knows which streams, columns or functions exist.

mod calls;
mod expression;
mod intervals;
mod joined_tables;
mod parser;
mod postgres;
mod query;
mod rows;
mod sources;
mod statement;
mod tokens;
pub(crate) mod tree;

pub use postgres::{PgCommand, PgContext, PgParameter, PgScriptPart, default_variables, split_postgres};
pub(crate) use postgres::{is_null_parameter, literal_text, named_call, parameter_number};
pub use statement::{Statement, parse, parse_postgres, parse_with};
pub use tokens::is_complete;
pub(crate) use tokens::{quoted_name, quoted_text};

pub(crate) use expression::unit_ms;
pub(crate) use intervals::read_interval;
