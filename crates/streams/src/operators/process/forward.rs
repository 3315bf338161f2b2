//! What a closure knows beside its record, and what it hands on.

use crate::chain::{At, Cx, Failure, Fault, Headers, RowOrder};
use std::cell::{Cell, OnceCell};
use std::ops::Deref;

/// What a closure may know about its task, and what it may ask for.
#[derive(Debug)]
pub struct Context {
    task: (usize, i32),
    stream_time: i64,
    wall_clock: i64,
    sequence: Option<i64>,
    row_order: Option<RowOrder>,
    commits: Cell<bool>,
    failure: OnceCell<Failure>,
    is_dropped: Cell<bool>,
}

impl Context {
    #[inline]
    fn new(cx: &Cx) -> Context {
        let (stream_time, wall_clock) = (cx.stream_time.get(), cx.wall_clock.get());
        Context {
            task: (cx.group, cx.partition),
            stream_time,
            wall_clock,
            sequence: cx.stamps.as_ref().map(|stamps| stamps.sequence.get()),
            row_order: cx.stamps.as_ref().map(|stamps| stamps.row_order.get()),
            commits: Cell::new(false),
            failure: OnceCell::new(),
            is_dropped: Cell::new(false),
        }
    }

    /// Returns the largest timestamp that the task has seen, in milliseconds since 1970; -1 before the first record.
    pub fn stream_time(&self) -> i64 {
        self.stream_time
    }

    /// Returns the time of the clock, in milliseconds since 1970. In a test, it is the one that the test has set.
    pub fn wall_clock(&self) -> i64 {
        self.wall_clock
    }

    /// Returns a number that rises with each row of the task, unless `ottla.time.model` is `kafka`. Offsets do not rise then, because
    /// rows are processed in the order of their stamps.
    pub fn sequence(&self) -> Option<i64> {
        self.sequence
    }

    /// Returns the stamp and the origin of the row that the task has read last, unless `ottla.time.model` is `kafka`. Rows that
    /// wait for their turn are sorted by these numbers, so a state that keeps them needs no such wait.
    pub fn row_order(&self) -> Option<[i64; 6]> {
        self.row_order.map(RowOrder::numbers)
    }

    /// Returns the id of the task, as Kafka Streams writes it: the number of the sub-topology and that of the partition, `0_3`.
    pub fn task_id(&self) -> String {
        format!("{}_{}", self.task.0, self.task.1)
    }

    /// Asks for a commit as soon as the record is processed, without waiting for `commit.interval.ms`.
    pub fn commit(&self) {
        self.commits.set(true);
    }

    /// Counts the record as dropped, as the operators count one without a key.
    pub fn count_as_dropped(&self) {
        self.is_dropped.set(true);
    }

    /// Fails the record when the closure returns, like an error of `try_map`. Nothing that the closure has forwarded is delivered.
    pub fn fail(&self, failure: impl Into<Failure>) {
        self.failure.get_or_init(|| failure.into());
    }
}

/// What a closure hands on. It is delivered when the closure returns.
#[derive(Debug)]
pub struct Forward<K, V> {
    /// Most closures forward one record, which then needs no allocation.
    first: Option<(K, V, i64, Headers)>,
    others: Vec<(K, V, i64, Headers)>,
    timestamp: i64,
    headers: Headers,
    context: Context,
}

impl<K, V> Deref for Forward<K, V> {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}

impl<K, V> Forward<K, V> {
    #[inline]
    pub(super) fn new(cx: &Cx, at: At<'_>) -> Forward<K, V> {
        let (timestamp, headers) = (at.timestamp, at.headers.clone());
        Forward { first: None, others: Vec::new(), timestamp, headers, context: Context::new(cx) }
    }

    /// Hands a record on, with the time and the headers of the record at hand.
    pub fn forward(&mut self, key: K, value: V) {
        self.forward_at(key, value, self.timestamp);
    }

    /// Hands a record on with a time of its own, in milliseconds since 1970.
    pub fn forward_at(&mut self, key: K, value: V, timestamp: i64) {
        self.forward_with(key, value, timestamp, self.headers.clone());
    }

    /// Hands a record on with a time and headers of its own.
    pub fn forward_with(&mut self, key: K, value: V, timestamp: i64, headers: Headers) {
        match self.first {
            None => self.first = Some((key, value, timestamp, headers)),
            Some(_) => self.others.push((key, value, timestamp, headers)),
        }
    }

    /// Hands the records to the next operators, and notes whether the closure has asked for a commit.
    pub(super) fn deliver(
        &mut self,
        cx: &Cx,
        mut each: impl FnMut(&K, &V, At<'_>) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        if let Some(failure) = self.context.failure.take() {
            return Err(failure.into());
        }
        if self.context.is_dropped.get() {
            cx.drop_record();
        }
        if self.context.commits.get() {
            cx.asks_for_commit.set(true);
        }
        self.first
            .iter()
            .chain(&self.others)
            .try_for_each(|(key, value, timestamp, headers)| each(key, value, At { timestamp: *timestamp, headers }))
    }
}

/// What a closure hands on that keeps the key of its record. It is delivered when the closure returns.
#[derive(Debug)]
pub struct ForwardValues<V>(pub(super) Forward<(), V>);

impl<V> Deref for ForwardValues<V> {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.0.context
    }
}

impl<V> ForwardValues<V> {
    /// Hands a value on, with the time and the headers of the record at hand.
    pub fn forward(&mut self, value: V) {
        self.0.forward((), value);
    }

    /// Hands a value on with a time of its own, in milliseconds since 1970.
    pub fn forward_at(&mut self, value: V, timestamp: i64) {
        self.0.forward_at((), value, timestamp);
    }

    /// Hands a value on with a time and headers of its own.
    pub fn forward_with(&mut self, value: V, timestamp: i64, headers: Headers) {
        self.0.forward_with((), value, timestamp, headers);
    }
}
