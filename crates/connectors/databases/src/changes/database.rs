//! The traits that PostgreSQL, MySQL and MariaDB implement, and the events that they return.

use super::config::Common;
use super::config::patterns::Patterns;
use super::snapshot::{Seen, Transaction};
use super::table::{Table, TableId};
use super::view::View;
use ottla_connector::data::Field;
use ottla_connector::{About, Done, Record, Settings, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Debezium's offset. A stream sets its own fields and leaves the others, so that unknown fields are kept.
pub(crate) type Offset = serde_json::Map<String, serde_json::Value>;

/// A value for each column of a [`Table`], in its order. A column that the log does not hold is null.
pub(crate) type Row = Vec<Value>;

/// A place in the log, such as an LSN. Positions are only compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position(pub(crate) u64);

/// A database whose changes can be read.
pub(crate) trait Database: Sized + Send + Sync + 'static {
    const ABOUT: About;
    const JAVA_TASK: &'static str;
    /// The field `source.connector`, such as `postgresql`.
    const CONNECTOR: &'static str;
    /// Whether tables are named `schema.table`. Otherwise they are named `database.table`.
    const HAS_SCHEMAS: bool;
    /// The settings beyond the common ones, among them those of the connection.
    type Settings: Settings + Send;
    type Session: Session;
    type Stream: Stream;
    type View: View;

    /// Returns the fields of the struct `source` behind `ts_ns`.
    fn source_fields() -> Vec<Field>;

    /// Connects and checks the server's settings and the user's privileges. It changes nothing.
    fn open(settings: Self::Settings, common: Arc<Common>) -> impl Future<Output = Done<Self>> + Send;

    /// Opens a connection for queries.
    fn session(&self) -> impl Future<Output = Done<Self::Session>> + Send;

    /// Opens a view of the captured tables that `wanted` matches. It fails if it knows that some of them are hidden.
    fn view(&self, wanted: &Patterns) -> impl Future<Output = Done<Self::View>> + Send;

    /// Opens the log behind the last event that `from` covers, or at a new start if there is no offset.
    fn stream(&self, from: Option<&Offset>) -> impl Future<Output = Done<Start<Self::Stream>>> + Send;

    /// Opens a log again that [`Database::stream`] has opened.
    ///
    /// Neither this call nor its stream waits for the lock of a table. A view may hold one meanwhile, and a statement
    /// that waits for the view would then stand between both for ever.
    fn stream_again(&self, from: &Offset) -> impl Future<Output = Done<Start<Self::Stream>>> + Send {
        self.stream(Some(from))
    }
}

/// The constants of a [`Database`], for code that is not generic.
#[derive(Clone, Copy)]
pub(crate) struct Flavor {
    pub(crate) connector: &'static str,
    pub(crate) version: &'static str,
    pub(crate) has_schemas: bool,
    pub(crate) source_fields: fn() -> Vec<Field>,
}

impl Flavor {
    pub(crate) fn of<D: Database>() -> Flavor {
        let (connector, version) = (D::CONNECTOR, D::ABOUT.version);
        Flavor { connector, version, has_schemas: D::HAS_SCHEMAS, source_fields: D::source_fields }
    }
}

/// The result of opening the log.
pub(crate) enum Start<S> {
    Open(S),
    /// The log behind the offset is gone. The text names the cause and its remedy.
    Gone(String),
}

/// A connection for queries. No call is cancelled, unless the session is dropped.
pub(crate) trait Session: Send + 'static {
    /// Lists the tables that [`Common::captures`] accepts and `wanted` matches. No two of them have one topic's rows.
    fn tables(&mut self, wanted: &Patterns) -> impl Future<Output = Done<Vec<TableId>>> + Send;

    /// Describes a table. Returns None if it does not exist.
    fn describe(&mut self, table: &TableId) -> impl Future<Output = Done<Option<Arc<Table>>>> + Send;

    /// Returns true if all transactions are visible that were in the log at the first call since the last `true`.
    ///
    /// A new reader does not know what was streamed before it, so it repeats this call before it copies a table.
    fn settle(&mut self) -> impl Future<Output = Done<bool>> + Send;

    /// Reads the set S and the next rows in one REPEATABLE READ transaction, and then the end of the log.
    ///
    /// For a table without a key, the transaction stays open until the last chunk, and all chunks have the same S.
    fn chunk(&mut self, query: &Query<'_>) -> impl Future<Output = Done<Chunk>> + Send;

    /// Runs `heartbeat.action.query`.
    fn execute(&mut self, statement: &str) -> impl Future<Output = Done> + Send;

    /// Returns the bytes of log that the server keeps for this connector, if it keeps any.
    fn retained_bytes(&mut self) -> impl Future<Output = Done<Option<u64>>> + Send {
        async { Ok(None) }
    }
}

/// Selects the next rows of a table in the order of its key.
pub(crate) struct Query<'a> {
    pub(crate) table: &'a Arc<Table>,
    /// [`Chunk::last`] of the chunk before. None begins the table, and ends a transaction that is still open.
    pub(crate) after: Option<&'a [String]>,
    /// The size of a chunk. A scan of a view has no limit.
    pub(crate) rows_max: usize,
    /// A SELECT that stands in for the table, from `snapshot.select.statement.overrides`.
    pub(crate) select: Option<&'a str>,
    /// Whether the rows keep the order of `select`, and not that of the key. Only a scan of a view can do that.
    pub(crate) keeps_order: bool,
    /// A condition in SQL, from a signal.
    pub(crate) condition: Option<&'a str>,
}

/// Rows of a table as one snapshot sees them.
pub(crate) struct Chunk {
    /// Fewer than [`Query::rows_max`] end the table.
    pub(crate) rows: Vec<Row>,
    /// The key of the last row in any form that loses nothing. It is empty without a key or without rows.
    pub(crate) last: Vec<String>,
    /// The set S. The snapshot may see more than S, but never less.
    pub(crate) seen: Seen,
    /// The end of the log, H. Every transaction that the snapshot sees ends at or before it.
    pub(crate) end: Position,
    /// The origin of all rows.
    pub(crate) origin: Origin,
}

/// The log. It holds a bounded number of bytes, and no call is cancelled, unless the stream is dropped.
pub(crate) trait Stream: Send + 'static {
    /// Returns the next event, or None if none arrives within `wait`, which may be zero.
    fn next(&mut self, wait: Duration) -> impl Future<Output = Done<Option<Event>>> + Send;

    /// Returns a position such that all transactions that end at or before it have been returned.
    fn position(&self) -> Position;

    /// Makes the server report its position soon, so that [`Stream::position`] reaches the end of a silent log.
    /// It also keeps the connection alive, and is called every second in which `next` is not.
    fn ping(&mut self) -> impl Future<Output = Done> + Send;

    /// Sets Debezium's fields to the place behind the last returned event. It may be called after any event, and before
    /// the first. The fields `snapshot`, `snapshot_completed`, `transaction_*` and `incremental_*` are not the stream's.
    fn save(&self, offset: &mut Offset);

    /// Returns the origin of the last returned event, for one of its tables.
    fn origin(&self, table: &TableId) -> Origin;

    /// Returns the transaction's id as the record of the last returned event shows it.
    fn transaction_label(&self, id: &str) -> String {
        id.to_owned()
    }

    /// Is called when everything before `offset` is committed in Kafka.
    fn acknowledge(&mut self, offset: &Offset) -> impl Future<Output = Done> + Send;
}

/// The parts of the struct `source` that a database knows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Origin {
    /// The time of the change in microseconds since 1970.
    pub(crate) micros: i64,
    pub(crate) database: String,
    pub(crate) sequence: Option<String>,
    /// A value for each of [`Database::source_fields`].
    pub(crate) fields: Vec<Value>,
}

/// An event of a committed transaction. Only tables that [`Common::captures`] accepts have events.
pub(crate) enum Event {
    /// A stream that starts inside of a transaction returns its `Begin` again, but no change that the offset covers.
    Begin {
        transaction: Transaction,
        /// The id in Debezium's transaction metadata. If it is empty, the transaction has no metadata.
        id: String,
        micros: i64,
    },
    Commit {
        micros: i64,
    },
    Change(Change),
    /// It may stand outside of a transaction, but then its `Begin` and `Commit` must be made up, because S needs its id.
    Truncate(Vec<Arc<Table>>),
    /// A logical message. Its transaction counts it, and fills the field `transaction` of its value.
    Message(Box<Record>),
    /// A record that only this database has, such as a schema change.
    Record(Box<Record>),
}

/// An insert (only `after`), a delete (only `before`) or an update.
pub(crate) struct Change {
    /// The same `Arc` as long as the table stays the same, because schemas are cached by its address.
    pub(crate) table: Arc<Table>,
    pub(crate) operation: Operation,
    /// None in an update if the log has no old row, which means that the key is unchanged.
    pub(crate) before: Option<Row>,
    pub(crate) after: Option<Row>,
    /// The columns of `after` that hold a placeholder, because the log omits their unchanged values.
    pub(crate) unavailable: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Operation {
    Create,
    Update,
    Delete,
}
