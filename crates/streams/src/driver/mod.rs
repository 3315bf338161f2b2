//! Runs a topology without a broker, on a clock that the test moves.

mod in_process;

pub use in_process::InProcess;

use crate::chain::{Cx, Data, Decision, Fault, Handler, Headers, Outgoing, Output, ProcessError, RawRecord, To};
use crate::plan::Topology;
use crate::stores::{CacheMemory, Row, Store, StoreKind};
use crate::task::{Parts, Queues, SourceId, Task};
use bytes::Bytes;
use ottla_client::{Encode, Encoded, Place};
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Name of the application in a test, which is the prefix of its internal topics.
const APPLICATION: &str = "app";

type Sent = Rc<RefCell<Vec<RawRecord>>>;

/// Keeps what a task sends.
struct Outbox(Sent);

impl Output for Outbox {
    fn send(&mut self, record: Outgoing<'_>, _: Option<&[u8]>) -> Result<(), Fault> {
        let partition = match record.to {
            To::Partition(partition) => partition,
            To::KeyBytes(_) | To::Any => 0,
        };
        self.0.borrow_mut().push(RawRecord {
            topic: Arc::from(record.topic),
            partition,
            offset: 0,
            timestamp: record.timestamp,
            key: record.key.map(Bytes::copy_from_slice),
            value: record.value.map(Bytes::copy_from_slice),
            headers: record.headers.clone(),
        });
        Ok(())
    }

    fn partitions(&self, _: &str) -> Option<i32> {
        Some(1)
    }
}

/// Runs a topology without a broker. Each record that is sent is processed and committed at once, also on its way through
/// repartition topics. All topics have one partition.
pub struct TestDriver {
    topology: Topology,
    settings: TestSettings,
    task: Task,
    globals: Vec<Task>,
    queues: Queues,
    /// Topics that the task reads, by their numbers in the queues.
    inputs: Vec<(Arc<str>, SourceId)>,
    sent: Sent,
    outputs: HashMap<String, VecDeque<RawRecord>>,
    /// Everything sent since `sent()` was called last, with changelogs and repartition topics.
    history: Vec<RawRecord>,
    /// All records of topics from which stores are restored.
    changelogs: Vec<RawRecord>,
    offsets: HashMap<Arc<str>, i64>,
    /// Topics that match the pattern of a source.
    matching: BTreeSet<String>,
    timestamp: i64,
    wall_clock: i64,
}

impl TestDriver {
    /// Builds the topology. Its clock begins at 0.
    pub fn new(topology: Topology) -> TestDriver {
        TestDriver::with(topology, &TestSettings::default())
    }

    /// Builds the topology with settings.
    pub fn with(topology: Topology, settings: &TestSettings) -> TestDriver {
        let sent = Sent::default();
        let (globals, task) = build(&topology, settings, &sent);
        TestDriver {
            topology,
            settings: settings.clone(),
            task,
            globals,
            queues: Queues::default(),
            inputs: Vec::new(),
            sent,
            outputs: HashMap::new(),
            history: Vec::new(),
            changelogs: Vec::new(),
            offsets: HashMap::new(),
            matching: BTreeSet::new(),
            timestamp: 0,
            wall_clock: 0,
        }
    }

    /// Drops all stores and restores them from their changelog topics, as after a crash. Stores without a changelog are empty
    /// then.
    pub fn restart(&mut self) {
        let (globals, task) = build(&self.topology, &self.settings, &self.sent);
        task.cx.wall_clock.set(self.wall_clock);
        task.cx.stream_time.set(self.task.cx.stream_time.get());
        task.cx.dropped.set(self.task.cx.dropped.get());
        task.cx.closed.replace(self.task.cx.closed.take());
        (self.globals, self.task) = (globals, task);
        for record in &self.changelogs {
            self.learn(record).map_err(Fault::into_error).unwrap_or_else(|error| panic!("{error}"));
            for store in self.task.stores.iter().filter(|store| store.topic == *record.topic) {
                store.restore(record.key.as_deref(), record.value.as_deref(), record.timestamp);
            }
        }
    }

    /// Sets the timestamp of the next records, in milliseconds since 1970.
    pub fn at(&mut self, timestamp: i64) -> &mut TestDriver {
        self.timestamp = timestamp;
        self
    }

    /// Moves the clock on, and with it the timestamp of the next records. Nothing arrives meanwhile.
    pub fn advance(&mut self, by: Duration) -> &mut TestDriver {
        self.task.cx.silence.measure(self.wall_clock, Some(self.wall_clock));
        let by = i64::try_from(by.as_millis()).unwrap_or(i64::MAX);
        (self.wall_clock, self.timestamp) = (self.wall_clock.saturating_add(by), self.timestamp.saturating_add(by));
        self.task.cx.wall_clock.set(self.wall_clock);
        let silence_ms = self.task.cx.silence.measure(self.wall_clock, Some(self.wall_clock));
        let punctuated = self.task.punctuate(true).and_then(|()| self.task.close_idle(silence_ms));
        let punctuated = punctuated.and_then(|()| self.task.flush()).and_then(|()| self.run());
        punctuated.map_err(Fault::into_error).unwrap_or_else(|error| panic!("{error}"));
        self
    }

    /// Sends a record to a topic. Fails the test if the application would stop.
    pub fn send(&mut self, topic: &str, key: impl Encode, value: impl Encode) {
        let bytes =
            |data: Result<Option<Bytes>, _>| data.unwrap_or_else(|error: ottla_client::DataError| panic!("{error}"));
        let record = RawRecord {
            topic: Arc::from(topic),
            partition: 0,
            offset: 0,
            timestamp: self.timestamp,
            key: bytes(encoded(&key, &Place::key(topic))),
            value: bytes(encoded(&value, &Place::value(topic))),
            headers: Headers::default(),
        };
        self.pipe(record).unwrap_or_else(|error| panic!("{error}"));
    }

    /// Sends a record of bytes. Returns the error that would stop the application.
    pub fn pipe(&mut self, record: RawRecord) -> Result<(), Box<ProcessError>> {
        self.accept(record).and_then(|()| self.run()).map_err(Fault::into_error)
    }

    /// Has the task begin again if a topic is new and matches the pattern of a source, as an application does.
    fn meet(&mut self, topic: &str) {
        let plan = self.topology.0.clone();
        if plan.patterns().next().is_none() || !plan.matches(APPLICATION, topic) {
            return;
        }
        if self.matching.insert(topic.to_owned()) {
            plan.find_topics(&self.matching);
            self.restart();
        }
    }

    fn accept(&mut self, mut record: RawRecord) -> Result<(), Fault> {
        self.meet(&record.topic);
        let offset = self.offsets.entry(record.topic.clone()).or_default();
        record.offset = *offset;
        *offset += 1;
        let is_global = self.globals.iter().any(|task| task.source(&record.topic).is_some());
        if is_global || self.task.stores.iter().any(|store| store.topic == *record.topic) {
            self.changelogs.push(record.clone());
        }
        self.learn(&record)?;
        if let Some(source) = self.task.source(&record.topic)
            && let Some(timestamp) = self.task.timestamp(source, &record, || Ok(record.timestamp))?
        {
            let known = self.inputs.iter().position(|(topic, _)| *topic == record.topic);
            let input = known.unwrap_or(self.inputs.len());
            if known.is_none() {
                self.inputs.push((record.topic.clone(), source));
            }
            self.queues.push(input, RawRecord { timestamp, ..record });
        }
        Ok(())
    }

    /// Takes in a record of a global table.
    fn learn(&self, record: &RawRecord) -> Result<(), Fault> {
        self.globals.iter().try_for_each(|global| global.learn(record))
    }

    /// Processes what waits, and what comes back through topics that the application reads itself.
    fn run(&mut self) -> Result<(), Fault> {
        self.collect()?;
        while let Some((input, record)) = self.queues.pop() {
            self.task.process(self.inputs[input].1, record)?;
            self.task.punctuate(false)?;
            self.task.flush()?;
            self.collect()?;
        }
        Ok(())
    }

    fn collect(&mut self) -> Result<(), Fault> {
        let sent = std::mem::take(&mut *self.sent.borrow_mut());
        for record in sent {
            self.history.push(record.clone());
            self.outputs.entry(record.topic.to_string()).or_default().push_back(record.clone());
            self.accept(record)?;
        }
        Ok(())
    }

    /// Returns the records written to a topic since the last call.
    pub fn read<K: Data, V: Data>(&mut self, topic: &str) -> Vec<(K, V)> {
        let records = self.outputs.remove(topic).unwrap_or_default();
        let decode = |record: RawRecord| -> Result<(K, V), ottla_client::DataError> {
            let key = K::decode(&Place::key(topic), record.key.as_deref())?;
            Ok((key, V::decode(&Place::value(topic), record.value.as_deref())?))
        };
        records.into_iter().map(|record| decode(record).unwrap_or_else(|error| panic!("{error}"))).collect()
    }

    /// Returns all records written since the last call, in order, also those to changelogs and repartition topics.
    pub fn sent(&mut self) -> Vec<RawRecord> {
        std::mem::take(&mut self.history)
    }

    /// Returns the rows of a store as bytes, in the order of their keys. What joins and suppressions keep for themselves is not
    /// shown.
    pub fn rows(&self, store: &str) -> Vec<StoredRow> {
        let stores = self.globals.iter().flat_map(|task| &task.stores).chain(&self.task.stores);
        let rows = |store: &Rc<Store>| {
            let rows = store.all_versions().into_iter().map(|(key, Row { value, timestamp })| {
                let (key, window) = store.split(&key);
                let timestamp = (!matches!(store.spec.kind, StoreKind::Sessions(_))).then_some(timestamp);
                StoredRow { key: key.to_vec(), window, value, timestamp }
            });
            rows.collect::<Vec<_>>()
        };
        let hidden = |kind| {
            matches!(
                kind,
                StoreKind::Records(_)
                    | StoreKind::Unmatched
                    | StoreKind::Withheld
                    | StoreKind::Waiting(_)
                    | StoreKind::Subscriptions
            )
        };
        stores.filter(|known| known.spec.name == store && !hidden(known.spec.kind)).flat_map(rows).collect()
    }

    /// Returns how many records operators have dropped: without a key, too late, or as an error handler decided.
    pub fn dropped(&self) -> u64 {
        self.globals.iter().chain([&self.task]).map(|task| task.cx.dropped.get()).sum()
    }
}

/// Makes the tasks of global tables, and one task with everything else.
fn build(topology: &Topology, settings: &TestSettings, sent: &Sent) -> (Vec<Task>, Task) {
    let plan = &*topology.0;
    let cx = || {
        let mut cx = Cx::new(0, Box::new(Outbox(sent.clone())), settings.handler.clone());
        cx.dead_letters = settings.dead_letters.clone();
        cx.emit_interval_ms.set(settings.emit_interval_ms);
        Rc::new(cx)
    };
    let is_global = |group: &&Vec<usize>| plan.is_global(group);
    let bases = HashMap::new();
    let parts = Parts { plan, processors: &[], application: APPLICATION, memory: None, bases: &bases, shared: &[] };
    let global = |group: &Vec<usize>| Task::build(&Parts { processors: group, ..parts }, cx());
    let globals: Vec<Task> = plan.groups.iter().filter(is_global).map(global).collect();
    let shared: Vec<_> = globals.iter().flat_map(|task| task.stores.clone()).collect();
    let mut processors: Vec<usize> = plan.groups.iter().filter(|group| !is_global(group)).flatten().copied().collect();
    processors.sort_unstable();
    // A test commits after each record, so that the cache never fills.
    let memory = settings.cache.then(|| Rc::new(CacheMemory::new(usize::MAX)));
    let task = Task::build(&Parts { processors: &processors, shared: &shared, memory: memory.as_ref(), ..parts }, cx());
    (globals, task)
}

fn encoded(data: &impl Encode, place: &Place<'_>) -> Result<Option<Bytes>, ottla_client::DataError> {
    let mut bytes = Vec::new();
    Ok(match data.encode(place, &mut bytes)? {
        Encoded::Bytes => Some(bytes.into()),
        Encoded::Null => None,
    })
}

/// A row of a store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredRow {
    /// Key, without its window.
    pub key: Vec<u8>,
    /// Start and end of the window or session, if the store holds any.
    pub window: Option<(i64, i64)>,
    /// Value.
    pub value: Vec<u8>,
    /// Time from which the row is valid. A session has its end instead.
    pub timestamp: Option<i64>,
}

/// Settings of a test.
#[derive(Clone)]
pub struct TestSettings {
    handler: Handler,
    dead_letters: Option<Arc<str>>,
    cache: bool,
    emit_interval_ms: i64,
}

impl Default for TestSettings {
    fn default() -> Self {
        TestSettings { handler: Arc::new(|_| Decision::Fail), dead_letters: None, cache: true, emit_interval_ms: 0 }
    }
}

impl TestSettings {
    /// Sets who decides about records that cannot be processed. Without it they fail the test.
    pub fn on_error(mut self, handler: impl Fn(&ProcessError) -> Decision + Send + Sync + 'static) -> TestSettings {
        self.handler = Arc::new(handler);
        self
    }

    /// Writes records that cannot be processed to a topic, and goes on.
    pub fn dead_letters(mut self, topic: &str) -> TestSettings {
        self.dead_letters = Some(Arc::from(topic));
        self.on_error(|_| Decision::DeadLetter)
    }

    /// Sets how much time passes on the clock between two emissions of final results. An application waits for a second, a test
    /// does not.
    pub fn emit_interval(mut self, interval: Duration) -> TestSettings {
        self.emit_interval_ms = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX);
        self
    }

    /// Runs without a cache, as `statestore.cache.max.bytes=0`: each update of a row is handed on, also if one record causes
    /// several.
    pub fn without_cache(mut self) -> TestSettings {
        self.cache = false;
        self
    }
}

#[cfg(test)]
mod tests {
    use super::{TestDriver, TestSettings};
    use crate::{Failure, StreamsBuilder};

    #[test]
    fn stores_are_restored_from_their_changelogs() {
        let builder = StreamsBuilder::new();
        builder.stream::<String, String>("words").group_by_key().count().named("counts").to("out");
        let mut driver = TestDriver::new(builder.build().unwrap());
        driver.send("words", "a", "");
        driver.restart();
        driver.send("words", "a", "");
        assert_eq!(driver.read::<String, i64>("out"), [("a".to_owned(), 1), ("a".to_owned(), 2)]);
    }

    #[test]
    fn a_dead_letter_is_the_input_record_with_the_reason_in_its_headers() {
        let builder = StreamsBuilder::new();
        let numbers = builder
            .stream::<String, String>("texts")
            .try_map_values(|_, text| text.parse::<i64>().map_err(|_| Failure::new(format!("{text} is no number"))));
        numbers.to("numbers");
        let settings = TestSettings::default().dead_letters("failed");
        let mut driver = TestDriver::with(builder.build().unwrap(), &settings);
        driver.send("texts", "a", "1");
        driver.send("texts", "b", "two");
        let sent = driver.sent();
        let letter = sent.iter().find(|record| &*record.topic == "failed").unwrap();
        let header = |name: &str| letter.headers.last(&format!("__streams.errors.{name}")).unwrap().value.clone();
        assert_eq!(letter.value.as_deref(), Some(&b"two"[..]));
        assert_eq!(header("message").as_deref(), Some(&b"two is no number"[..]));
        assert_eq!((header("topic").as_deref(), header("offset").as_deref()), (Some(&b"texts"[..]), Some(&b"1"[..])));
        assert_eq!(driver.read::<String, i64>("numbers"), [("a".to_owned(), 1)]);
    }
}
