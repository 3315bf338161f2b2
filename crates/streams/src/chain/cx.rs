//! What operators may use beside their stores: the record at hand, the clocks, and the way out.

use super::propagation::Propagation;
use super::{Cause, Decision, Fault, Headers, ProcessError, Punctuator, RawRecord, Silence, TaskStamps, plausible};
use bytes::Bytes;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

/// Which partition a result goes to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum To<'a> {
    /// This one.
    Partition(i32),
    /// The one that these bytes of the key choose.
    KeyBytes(&'a [u8]),
    /// Any, as the key is null.
    Any,
}

/// A record on its way to a topic.
pub(crate) struct Outgoing<'a> {
    pub(crate) topic: &'a str,
    pub(crate) to: To<'a>,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) timestamp: i64,
    pub(crate) headers: &'a Headers,
}

/// Takes the results of a task.
pub(crate) trait Output {
    /// Takes a record, and the value of its header with the stamp if it has one.
    fn send(&mut self, record: Outgoing<'_>, stamp: Option<&[u8]>) -> Result<(), Fault>;
    /// Returns how many partitions a topic has, or None if it does not exist.
    fn partitions(&self, topic: &str) -> Option<i32>;

    /// Returns why a topic refuses a timestamp that is so many milliseconds ahead of the clock.
    fn time_refusal(&self, _topic: &str, _ahead_ms: i64) -> Option<String> {
        None
    }

    /// Returns a mark behind the last record.
    fn mark(&self) -> usize {
        0
    }

    /// Drops the records behind a mark.
    fn take_back(&mut self, _mark: usize) {}
}

/// Decides about records that could not be processed.
pub(crate) type Handler = Arc<dyn Fn(&ProcessError) -> Decision + Send + Sync>;

/// What both sides of a join of streams know about time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinTimes {
    /// Largest timestamp of both sides.
    pub(crate) stream_time: i64,
    /// Time of the oldest record that waits for a partner; `i64::MAX` if it is not known.
    pub(crate) oldest: i64,
    /// Wall-clock time before which no record is given up.
    pub(crate) emits_after: i64,
    /// No record of the right side, and of the left side, that waits for a partner is older.
    pub(crate) earliest: [i64; 2],
}

impl Default for JoinTimes {
    fn default() -> JoinTimes {
        JoinTimes { stream_time: -1, oldest: i64::MAX, emits_after: 0, earliest: [0; 2] }
    }
}

/// Everything that operators of a task share.
pub(crate) struct Cx {
    /// Number of the task's sub-topology.
    pub(crate) group: usize,
    /// Partition number of the task.
    pub(crate) partition: i32,
    /// Largest timestamp seen by the task; -1 before the first record.
    pub(crate) stream_time: Cell<i64>,
    /// Milliseconds since 1970.
    pub(crate) wall_clock: Cell<i64>,
    /// Records that operators left out, such as those without a key or too late for their window.
    pub(crate) dropped: Cell<u64>,
    /// Rows that came behind the watermark, from a partition that was idle.
    pub(crate) behind_watermark: Cell<u64>,
    pub(crate) silence: Silence,
    /// None with Kafka Streams' notion of time.
    pub(crate) stamps: Option<TaskStamps>,
    /// Topic for records that cannot be processed.
    pub(crate) dead_letters: Option<Arc<str>>,
    /// Least wall-clock time between two emissions of final results.
    pub(crate) emit_interval_ms: Cell<i64>,
    /// Whether the caches of the task are being flushed. All of them are empty before the next record.
    pub(crate) is_flushing: Cell<bool>,
    pub(crate) propagation: Propagation,
    /// Time up to which each store's windows have been emitted. It is committed with the offsets.
    pub(crate) closed: RefCell<BTreeMap<String, i64>>,
    /// Whether `closed` has changed since the last commit.
    pub(crate) has_closed: Cell<bool>,
    /// Whether a processor wants a commit now.
    pub(crate) asks_for_commit: Cell<bool>,
    /// New punctuators for the task, each with the wall-clock time at which it was scheduled.
    pub(crate) scheduled: RefCell<Vec<(Punctuator, i64)>>,
    join_times: RefCell<BTreeMap<usize, JoinTimes>>,
    source: RefCell<Rc<RawRecord>>,
    output: RefCell<Box<dyn Output>>,
    handler: Handler,
}

impl Cx {
    pub(crate) fn new(partition: i32, output: Box<dyn Output>, handler: Handler) -> Cx {
        Cx {
            group: 0,
            partition,
            stream_time: Cell::new(-1),
            wall_clock: Cell::new(0),
            dropped: Cell::new(0),
            behind_watermark: Cell::new(0),
            silence: Silence::default(),
            stamps: None,
            dead_letters: None,
            emit_interval_ms: Cell::new(1000),
            is_flushing: Cell::new(false),
            propagation: Propagation::default(),
            closed: RefCell::default(),
            has_closed: Cell::new(false),
            asks_for_commit: Cell::new(false),
            scheduled: RefCell::default(),
            join_times: RefCell::default(),
            source: RefCell::new(Rc::new(nothing(partition, -1))),
            output: RefCell::new(output),
            handler,
        }
    }

    pub(crate) fn schedule(&self, punctuator: Punctuator) {
        self.scheduled.borrow_mut().push((punctuator, self.wall_clock.get()));
    }

    /// Returns the input record at hand.
    pub(crate) fn source(&self) -> Rc<RawRecord> {
        self.source.borrow().clone()
    }

    /// Makes a record the one at hand, and returns the one before.
    pub(crate) fn set_source(&self, record: Rc<RawRecord>) -> Rc<RawRecord> {
        self.source.replace(record)
    }

    /// Makes an input record the one at hand, in the memory of the one before if nothing needs that any more.
    #[inline]
    pub(crate) fn take_up(&self, record: RawRecord) -> Rc<RawRecord> {
        let mut source = self.source.borrow_mut();
        match Rc::get_mut(&mut source) {
            Some(source) => *source = record,
            None => *source = Rc::new(record),
        }
        source.clone()
    }

    /// Lets go of the bytes of the last record, which share the memory of many others.
    pub(crate) fn put_down(&self) {
        if let Some(source) = Rc::get_mut(&mut self.source.borrow_mut()) {
            (source.key, source.value) = (None, None);
        }
    }

    /// Returns what is kept of the record at hand with a change that it has caused: its place and its headers. The bytes are kept
    /// only for dead letters, as a copy, because they share the memory of all records that were read with them.
    pub(crate) fn cause(&self) -> RawRecord {
        let source = self.source.borrow();
        let copy = |bytes: &Option<Bytes>| bytes.as_deref().filter(|_| self.dead_letters.is_some()).map(copied);
        RawRecord {
            topic: source.topic.clone(),
            headers: source.headers.clone(),
            key: copy(&source.key),
            value: copy(&source.value),
            ..**source
        }
    }

    /// Like `cause`, in the place of an older one.
    pub(crate) fn renew_cause(&self, cause: &mut RawRecord) {
        let source = self.source.borrow();
        let is_alike = Arc::ptr_eq(&cause.topic, &source.topic) && cause.headers == source.headers;
        if is_alike && self.dead_letters.is_none() {
            (cause.partition, cause.offset, cause.timestamp) = (source.partition, source.offset, source.timestamp);
        } else {
            drop(source);
            *cause = self.cause();
        }
    }

    /// Runs what an operator does without a record at hand, at a time.
    pub(crate) fn without_record(
        &self,
        operator: &str,
        time: i64,
        run: impl FnOnce() -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let outer = self.set_source(Rc::new(nothing(self.partition, time)));
        let result = run().or_else(|fault| self.decide(operator, fault));
        self.set_source(outer);
        self.propagation.end();
        result
    }

    pub(crate) fn send(&self, record: Outgoing<'_>) -> Result<(), Fault> {
        self.check_time(record.topic, record.timestamp)?;
        self.output.borrow_mut().send(record, None)
    }

    /// Sends a record of a sink, with its stamp if the task has stamps.
    pub(crate) fn send_result(&self, record: Outgoing<'_>) -> Result<(), Fault> {
        let Some(stamps) = &self.stamps else { return self.send(record) };
        self.check_time(record.topic, record.timestamp)?;
        let time = record.value.map(|_| plausible(record.timestamp, record.timestamp, self.wall_clock.get()));
        stamps.with_header((record.topic, record.timestamp), time, |stamp| {
            self.output.borrow_mut().send(record, Some(stamp))
        })
    }

    /// Returns the stamp of the row at hand, if the task has stamps.
    pub(crate) fn stamp(&self) -> Option<i64> {
        self.stamps.as_ref().map(TaskStamps::row)
    }

    /// Emits windows that have closed, each with the stamp of its closing time. They are in the order of those times.
    pub(crate) fn emit_closed<T>(
        &self,
        windows: impl IntoIterator<Item = (i64, T)>,
        mut emit: impl FnMut(T) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let mut last = (-1, 0);
        for (time, window) in windows {
            last = (time, if time == last.0 { last.1 + 1 } else { 0 });
            match &self.stamps {
                Some(stamps) => stamps.closing(time, (self.partition, last.1), || emit(window))?,
                None => emit(window)?,
            }
        }
        Ok(())
    }

    /// Fails if the brokers would refuse a timestamp. The error handler can decide about that only while the record is at hand.
    pub(crate) fn check_time(&self, topic: &str, timestamp: i64) -> Result<(), Fault> {
        let ahead_ms = if timestamp < 0 { 0 } else { timestamp.saturating_sub(self.wall_clock.get()) };
        let refusal = self.output.borrow().time_refusal(topic, ahead_ms);
        refusal.map_or(Ok(()), |reason| Err(Fault::Open(Cause::Send(reason))))
    }

    /// Returns how many partitions a topic of a sink has.
    pub(crate) fn partitions(&self, topic: &str) -> Option<i32> {
        self.output.borrow().partitions(topic)
    }

    /// Returns the time up to which a store's windows have been emitted, or -1.
    pub(crate) fn closed_until(&self, store: &str) -> i64 {
        self.closed.borrow().get(store).copied().unwrap_or(-1)
    }

    pub(crate) fn close_until(&self, store: &str, time: i64) {
        self.has_closed.set(true);
        self.closed.borrow_mut().insert(store.to_owned(), time);
    }

    /// Returns the times that both sides of a join share.
    pub(crate) fn join_times(&self, step: usize) -> JoinTimes {
        self.join_times.borrow().get(&step).copied().unwrap_or_default()
    }

    pub(crate) fn set_join_times(&self, step: usize, times: JoinTimes) {
        self.join_times.borrow_mut().insert(step, times);
    }

    pub(crate) fn drop_record(&self) {
        self.dropped.set(self.dropped.get() + 1);
    }

    /// Asks what to do about a failure. Returns an error if the application has to stop.
    pub(crate) fn decide(&self, operator: &str, fault: Fault) -> Result<(), Fault> {
        let Fault::Open(cause) = fault else { return Err(fault) };
        let error = self.error(operator, cause);
        // No handler may drop a record for an outage of its schema registry.
        match if error.cause.is_outage() { Decision::Retry } else { (self.handler)(&error) } {
            Decision::DeadLetter => {
                let Some(topic) = &self.dead_letters else { return Err(Fault::Stop(Box::new(error))) };
                self.set_aside(topic, &error)?;
                self.drop_record();
                Ok(())
            }
            Decision::Skip => {
                self.drop_record();
                Ok(())
            }
            Decision::Fail => Err(Fault::Stop(Box::new(error))),
            Decision::Retry => Err(Fault::Again(Box::new(error))),
        }
    }

    fn error(&self, operator: &str, cause: Cause) -> ProcessError {
        let source = self.source.borrow();
        let (topic, partition, offset) = (source.topic.to_string(), source.partition, source.offset);
        ProcessError { operator: operator.to_owned(), topic, partition, offset, cause }
    }

    /// Runs operators of a running application. If one of their closures panics, the task has to begin again, as its state may be
    /// half changed. Nothing that it has sent in the meantime remains.
    pub(crate) fn catch<T>(&self, run: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        let mark = self.output.borrow().mark();
        let result = catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            let cause = Cause::Panic(text.unwrap_or_else(|| "it has no text".to_owned()));
            Err(Fault::Again(Box::new(self.error("", cause))))
        });
        if let Err(Fault::Again(_)) = &result {
            self.output.borrow_mut().take_back(mark);
        }
        result
    }

    fn set_aside(&self, topic: &str, error: &ProcessError) -> Result<(), Fault> {
        let source = self.source();
        let RawRecord { key, value, timestamp, headers, .. } = &*source;
        self.send(Outgoing {
            topic,
            to: key.as_deref().map_or(To::Any, To::KeyBytes),
            key: key.as_deref(),
            value: value.as_deref(),
            // The record may have failed for its time. The producer then sets the present time.
            timestamp: self.check_time(topic, *timestamp).map_or(-1, |()| *timestamp),
            headers: &error.headers(headers),
        })
    }
}

fn copied(bytes: &[u8]) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Returns what stands for the record at hand while there is none.
fn nothing(partition: i32, timestamp: i64) -> RawRecord {
    let (topic, headers) = (Arc::from(""), Headers::default());
    RawRecord { topic, partition, offset: -1, timestamp, key: None, value: None, headers }
}
