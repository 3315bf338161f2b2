//! Changes of databases with Debezium's topics, records and offsets: all that does not depend on the database.

mod config;
mod database;
mod reader;
mod records;
mod snapshot;
mod source;
mod table;
mod view;

pub(crate) use config::Common;
pub(crate) use config::choices::choices;
pub(crate) use config::modes::{BinaryMode, DecimalMode, Modes, TimeMode, semantic};
pub(crate) use config::patterns::{Filter, Patterns, split};
pub(crate) use config::rows::OnFailure;
pub(crate) use database::{
    Change, Chunk, Database, Event, Offset, Operation, Origin, Position, Query, Row, Session, Start, Stream,
};
pub(crate) use records::transactions::block_schema;
pub(crate) use snapshot::{Seen, Transaction};
pub(crate) use source::Changes;
pub(crate) use table::{Column, Table, TableId};
pub(crate) use view::{Batch, Held, Moment, Taker, View};
