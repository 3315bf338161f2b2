//! Places in the binlog, and the origin of a record.

use crate::changes::{Origin, Position, Transaction};
use ottla_connector::Value;
use std::fmt;
use std::sync::Arc;

/// The offset of the first event of a file.
pub(super) const FIRST_EVENT: u64 = 4;
/// A file exceeds `max_binlog_size`, at most 1 GiB, only by its last transaction.
const OFFSET_BITS: u32 = 38;

/// A byte of a binlog file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Place {
    pub(super) file: Arc<str>,
    pub(super) offset: u64,
}

/// What the struct `source` says about an event. The rows of a snapshot have only a place and a time.
#[derive(Clone, Debug, Default)]
pub(super) struct Provenance {
    pub(super) micros: i64,
    pub(super) server_id: u32,
    pub(super) gtid: Option<String>,
    pub(super) place: Place,
    pub(super) row: usize,
    pub(super) thread: Option<u32>,
    pub(super) query: Option<String>,
}

impl Place {
    pub(super) fn at(&self, offset: u64) -> Place {
        Place { file: self.file.clone(), offset }
    }

    fn file_number(&self) -> u64 {
        self.file.rsplit('.').next().and_then(|number| number.parse::<u32>().ok()).map_or(0, u64::from)
    }

    pub(super) fn position(&self) -> Position {
        Position(self.file_number() << OFFSET_BITS | self.offset)
    }

    /// Returns the place as the id of a transaction, for a set S that consists of all transactions up to a place.
    pub(super) fn transaction(&self) -> Transaction {
        Transaction { origin: self.file_number().into(), number: self.offset }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.offset)
    }
}

impl Provenance {
    pub(super) fn origin(&self, database: &str, table: Option<&str>) -> Origin {
        let text = |text: Option<&str>| text.map_or(Value::Null, |text| Value::String(text.to_owned()));
        let fields = vec![
            text(table),
            Value::Int64(self.server_id.into()),
            text(self.gtid.as_deref()),
            text(Some(&self.place.file)),
            Value::Int64(self.place.offset.cast_signed()),
            Value::Int32(self.row as i32),
            self.thread.map_or(Value::Null, |thread| Value::Int64(thread.into())),
            text(self.query.as_deref()),
        ];
        Origin { micros: self.micros, database: database.to_owned(), sequence: None, fields }
    }
}
