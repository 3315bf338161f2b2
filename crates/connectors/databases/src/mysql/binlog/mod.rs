//! Reads the binlog: `wire` receives events, `group` collects a transaction, `replay` goes through it, and `rows` decodes it.

mod cursor;
mod entry;
mod group;
mod prepared;
mod replay;
mod rows;
mod start;
mod stream;
mod wire;

pub(super) use start::{check_privilege, open};
pub(super) use stream::BinlogStream;
