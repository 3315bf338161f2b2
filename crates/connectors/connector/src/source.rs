//! A source brings records into Kafka.

use crate::author::{About, Done};
use crate::data::Record;
use ottla_host::metric::Metric;
use ottla_host::setting::Settings;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// A system to read from. Each task opens one, and the task's readers share it.
pub trait Source: Sized + Send + Sync + 'static {
    /// Names and version.
    const ABOUT: About;
    /// The `task.class` of the Java connector that this one replaces, so that a Java worker can take its tasks over.
    const JAVA_TASK: Option<&'static str> = None;
    /// Earlier names of its settings.
    const OLD_NAMES: &'static [crate::OldName] = &[];
    /// Whether it keeps something at its server that [`Source::leave`] gives up.
    #[doc(hidden)]
    const LEAVES: bool = false;
    /// Whether it implements [`Source::inherit`]. Other sources may have thousands of partitions to compare.
    #[doc(hidden)]
    const INHERITS: bool = false;
    /// Declared with [`settings!`](crate::settings).
    type Settings: Settings + Send;
    /// An independent stream, such as a file. As a JSON object, it is the key in the offsets topic.
    type Partition: Serialize + DeserializeOwned + Send + Sync;
    /// A position in a partition. As a JSON object, it is the value in the offsets topic. The default is the start.
    type Cursor: Serialize + DeserializeOwned + Default + Send + Sync;
    /// Reads one partition.
    type Reader: Reader<Cursor = Self::Cursor>;

    /// Connects without changing anything outside, because the validation of a config calls it, too.
    /// The validation shows a fault at the first setting with a dot that its text names.
    fn open(settings: Self::Settings) -> impl Future<Output = Done<Self>> + Send;

    /// Lists the partitions. It is called every minute, and new partitions are spread over the tasks.
    fn partitions(&self) -> impl Future<Output = Done<Vec<Self::Partition>>> + Send;

    /// Opens a reader whose first record is the one behind `from`.
    fn read(&self, partition: &Self::Partition, from: &Self::Cursor)
    -> impl Future<Output = Done<Self::Reader>> + Send;

    /// Returns the earlier name of a partition without a cursor, if that is among the `stored` ones. Its cursor moves to the new name.
    ///
    /// # Errors
    /// The operator has to decide that.
    #[doc(hidden)]
    fn inherit(
        &self,
        _partition: &Self::Partition,
        _stored: Vec<(Self::Partition, Self::Cursor)>,
    ) -> Done<Option<Self::Partition>> {
        Ok(None)
    }

    /// Returns false if a reader cannot go back to a cursor. `exactly.once.support=required` then refuses to run.
    fn is_exactly_once(&self) -> bool {
        true
    }

    /// Checks an offset that an operator wants to store. Afterwards the runtime checks that both parts fit their types.
    ///
    /// # Errors
    /// The text for the operator.
    fn check_offset(_settings: &Self::Settings, _partition: &Json, _cursor: Option<&Json>) -> Done {
        Ok(())
    }

    /// Gives up what a cursor stands for at the server. No task runs meanwhile.
    #[doc(hidden)]
    fn leave(_settings: Self::Settings, _cursor: Self::Cursor, _why: Departure) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }
}

/// Why no task goes on at a cursor.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Departure {
    /// The cursor is about to be deleted.
    OffsetDeleted,
    /// The cursor stays, and a new connector of the same name would find it.
    ConnectorDeleted,
}

/// Reads one partition of a source.
pub trait Reader: Send + 'static {
    /// The source's cursor.
    type Cursor: Sync;

    /// Pushes the available records and moves the cursor behind them. Records and cursor are committed together.
    ///
    /// Without records it may wait for up to a second. If it returns at once, the runtime waits between the calls.
    fn poll(&mut self, cursor: &mut Self::Cursor, room: &mut Room) -> impl Future<Output = Done> + Send;

    /// Is called when everything before the cursor is committed in Kafka, and may be acknowledged upstream.
    fn committed(&mut self, _cursor: &Self::Cursor) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }
}

/// Takes the records of one poll.
#[derive(Debug)]
pub struct Room {
    #[doc(hidden)]
    pub records: Vec<Record>,
    #[doc(hidden)]
    pub measures: Vec<(&'static Metric, f64)>,
    bytes_left: usize,
}

impl Room {
    #[doc(hidden)]
    pub fn new(bytes: usize) -> Room {
        Room { records: Vec::new(), measures: Vec::new(), bytes_left: bytes }
    }

    /// Adds a record. A full room takes it too, so that a poll can end at a position that a cursor can express.
    pub fn push(&mut self, record: Record) {
        self.bytes_left = self.bytes_left.saturating_sub(record.size());
        self.records.push(record);
    }

    /// Sets a metric of the connector's own, whose labels are `connector` and `task`. The value stays until the next one.
    pub fn measure(&mut self, metric: &'static Metric, value: f64) {
        self.measures.push((metric, value));
    }

    /// Returns whether the poll should end.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.bytes_left == 0
    }

    /// Returns the number of records.
    #[must_use]
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether no record was pushed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }
}

impl Extend<Record> for Room {
    fn extend<I: IntoIterator<Item = Record>>(&mut self, records: I) {
        records.into_iter().for_each(|record| self.push(record));
    }
}
