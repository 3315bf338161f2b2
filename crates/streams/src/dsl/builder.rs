//! The beginning of a topology.

use super::handle::Handle;
use super::{GlobalKTable, KStream, KTable, StateStore, Store};
use crate::chain::{Data, Failure, Record, Session, SessionWindows, TimeWindows, Windowed};
use crate::operators::{Clock, FetchedPart, KeyValueStore, maintain, raw_source, source, stored, table_source};
use crate::plan::{Operation, Optimize, Plan, Topology, TopologyError};
use crate::stores::{Kept, StoreKind};
use std::sync::Arc;
use std::time::Duration;

/// Describes how topics become topics. Streams and tables begin here; `build` ends the description.
pub struct StreamsBuilder {
    root: Handle,
}

impl Default for StreamsBuilder {
    fn default() -> Self {
        StreamsBuilder::new()
    }
}

impl StreamsBuilder {
    /// Returns an empty description.
    pub fn new() -> StreamsBuilder {
        StreamsBuilder { root: Handle::new() }
    }

    /// Reads a topic as a stream. `()` as a type ignores keys or values, `Option<T>` allows them to be null.
    pub fn stream<K: Data, V: Data>(&self, topic: &str) -> KStream<K, V> {
        self.streams([topic])
    }

    /// Reads several topics as one stream.
    pub fn streams<K: Data, V: Data>(&self, topics: impl IntoIterator<Item = impl Into<String>>) -> KStream<K, V> {
        let topics = topics.into_iter().map(Into::into).collect();
        KStream::new(self.root.add(|_| Operation::Stream { topics, entry: source::<K, V>(None) }))
    }

    /// Reads all topics whose whole name a regular expression matches, also those that are created later: tasks get them as soon as an
    /// instance has seen them, at most `metadata.max.age.ms` later. Topics of the application itself never match.
    pub fn stream_matching<K: Data, V: Data>(&self, pattern: &str) -> KStream<K, V> {
        let pattern = pattern.to_owned();
        KStream::new(self.root.add(|_| Operation::Matching { pattern, entry: source::<K, V>(None) }))
    }

    /// Reads a topic as a stream whose timestamps come from a closure. It gets the key, the value and the record's own
    /// timestamp. Records with a negative time are dropped.
    pub fn stream_with_time<K: Data, V: Data>(
        &self,
        topic: &str,
        time: impl Fn(&K, &V, i64) -> i64 + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.try_stream_with_time(topic, move |record| Ok(time(record.key, record.value, record.timestamp)))
    }

    /// Like [`StreamsBuilder::stream_with_time`], for a closure that needs the headers or can fail. A failure goes to the error handler.
    pub fn try_stream_with_time<K: Data, V: Data>(
        &self,
        topic: &str,
        time: impl Fn(Record<'_, K, V>) -> Result<i64, Failure> + Send + Sync + 'static,
    ) -> KStream<K, V> {
        let (topics, entry) = (vec![topic.to_owned()], source::<K, V>(Some(Arc::new(time))));
        KStream::new(self.root.add(|_| Operation::Stream { topics, entry }))
    }

    /// Reads a topic as a stream of the fetched bytes. `time` is as in [`StreamsBuilder::try_stream_with_time`].
    #[doc(hidden)]
    pub fn raw_stream(
        &self,
        topic: &str,
        time: Option<Clock<FetchedPart, FetchedPart>>,
    ) -> KStream<FetchedPart, FetchedPart> {
        KStream::new(self.root.add(|_| Operation::Stream { topics: vec![topic.to_owned()], entry: raw_source(time) }))
    }

    /// Reads a topic as a table: each record replaces the row of its key, and null deletes it.
    pub fn table<K: Data, V: Data>(&self, topic: &str) -> KTable<K, V> {
        let topic = topic.to_owned();
        let entry = source::<K, Option<V>>(None);
        let handle = self.root.add(|id| Operation::Table { topic, entry, table: table_source::<K, V>(id) });
        let view = stored(handle.id);
        KTable::new(handle, view)
    }

    /// Reads a topic as a table that each instance holds as a whole, so that streams can join it by any key.
    pub fn global_table<K: Data, V: Data>(&self, topic: &str) -> GlobalKTable<K, V> {
        let topic = topic.to_owned();
        let entry = source::<K, Option<V>>(None);
        let handle =
            self.root.add(|id| Operation::GlobalTable { topic, entry, table: table_source::<K, V>(id), is_copy: true });
        let view = stored(handle.id);
        GlobalKTable::new(handle, view)
    }

    /// Reads a topic into a store that each instance holds as a whole. The closure writes the rows: `K` and `V` are their types, `I`
    /// and `J` those of the topic. It sees all records of the topic again at each start.
    pub fn global_store<K: Data, V: Data, I: Data, J: Data>(
        &self,
        name: &str,
        topic: &str,
        update: impl for<'a> Fn(Record<'a, I, J>, KeyValueStore<'a, K, V>) + Send + Sync + 'static,
    ) -> GlobalKTable<K, V> {
        let (topic, entry) = (topic.to_owned(), source::<I, J>(None));
        let handle = self.root.add(|id| Operation::GlobalTable {
            topic,
            entry,
            table: maintain::<I, J, K, V, _>(id, update),
            is_copy: false,
        });
        let view = stored(handle.id);
        GlobalKTable::new(handle, view).named(name)
    }

    /// Declares a store for closures given to `process`.
    pub fn store<K: Data, V: Data>(&self, name: &str) -> StateStore<K, V> {
        self.declare(name, StoreKind::Rows, None)
    }

    /// Declares a store of windows for closures given to `process`. A row stays until stream time has passed the start of its window by
    /// the size and the grace of `windows`.
    pub fn window_store<K: Data, V: Data>(&self, name: &str, windows: TimeWindows) -> StateStore<Windowed<K>, V> {
        let TimeWindows { size_ms, grace_ms, .. } = windows;
        let kept = Kept { retention_ms: size_ms.saturating_add(grace_ms), emits_final: false };
        self.declare(name, StoreKind::Windows(kept), Some(size_ms))
    }

    /// Declares a store of sessions for closures given to `process`. A row stays until stream time has passed the end of its session by
    /// the gap and the grace of `windows`.
    pub fn session_store<K: Data, V: Data>(&self, name: &str, windows: SessionWindows) -> StateStore<Session<K>, V> {
        let retention_ms = windows.gap_ms.saturating_add(windows.grace_ms);
        self.declare(name, StoreKind::Sessions(Kept { retention_ms, emits_final: false }), None)
    }

    /// Declares a store for closures given to `process` that keeps old versions of its rows for so long.
    pub fn versioned_store<K: Data, V: Data>(&self, name: &str, history: Duration) -> StateStore<K, V> {
        let history_ms = i64::try_from(history.as_millis()).unwrap_or(i64::MAX);
        self.declare(name, StoreKind::Versioned(history_ms), None)
    }

    /// Says where the rows of a declared store are. They are on disk unless this says something else.
    pub fn stored<K, V>(&self, store: &StateStore<K, V>, place: Store) {
        self.root.at(store.step).say(|naming| naming.in_memory = place.in_memory);
    }

    /// Whether changes of a declared store go to a changelog topic, from which it is restored. They do unless this says no.
    pub fn logged<K, V>(&self, store: &StateStore<K, V>, logged: bool) {
        self.root.at(store.step).say(|naming| naming.unlogged = !logged);
    }

    fn declare<K, V>(&self, name: &str, kind: StoreKind, window_ms: Option<i64>) -> StateStore<K, V> {
        let handle = self.root.add(|_| Operation::Store { kind, window_ms });
        handle.say(|naming| naming.store = Some(name.to_owned()));
        StateStore::new(&handle)
    }

    /// Ends the description.
    pub fn build(&self) -> Result<Topology, TopologyError> {
        self.build_optimized(Optimize::default())
    }

    /// Ends the description with some of Kafka's optimizations, which change the names of internal topics.
    pub fn build_optimized(&self, wanted: Optimize) -> Result<Topology, TopologyError> {
        self.root.with_steps(|steps| Plan::build(steps, wanted)).map(|plan| Topology(Arc::new(plan)))
    }
}
