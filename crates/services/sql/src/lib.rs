//! Continuous SQL in the dialect of ksqlDB.
//!
//! ```text
//! syntax ─► expression ─► plan ─► topology ─┬─► bare: a SELECT in the caller's thread ─┬─► session: on a cluster
//!   types, functions, formats, catalog      └─► stored: a connector ─► define ─────────┴─► testing: in memory
//! ```
//! The values are those of Connect, and the operators are those of the Streams library. For a `SELECT` that ends, `finite` adds the
//! operators of a database. They compute the same expressions. `view` turns those operators into ones that follow changes.

#![forbid(unsafe_code)]

mod bare;
mod budget;
mod captured;
mod catalog;
mod define;
mod error;
mod expression;
mod finite;
mod formats;
mod functions;
mod plan;
mod session;
mod settings;
mod stored;
mod syntax;
mod testing;
mod topology;
mod types;
mod view;

pub use bare::{CsvMarks, ResultColumn, ResultSink};
pub use error::SqlError;
pub use functions::{SUBJECTS, SqlFunction};
pub use ottla_connector::Value;
pub use session::{
    CATALOG_TOPIC, ConnectApi, GateError, QueryDeadline, QueryGate, QueryStatus, QueryTimeout, SessionCache,
    SqlEndpoints, SqlSession, StatementShape, TopicProtection,
};
pub use settings::SETTINGS;
pub use stored::{CONNECTOR_CLASS, connector, is_connector_of};
pub use syntax::{
    PgCommand, PgContext, PgParameter, PgScriptPart, Statement, default_variables, is_complete, parse, parse_postgres,
    parse_with, split_postgres,
};
pub use testing::{TestOutcome, TestRunner};
pub use topology::ColumnMasks;
pub use types::SqlType;
pub use types::postgres::PgType;
