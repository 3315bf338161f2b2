//! A source and a sink for programs that decode and encode records themselves. Neither copies a key or a value.

use super::sink::topic_of;
use super::source::Clock;
use super::{made, next};
use crate::chain::{Act, At, Cx, Failure, Fault, Headers, Outgoing, Outputs, RawRecord, Record, To, Values};
use crate::plan::{Entry, Made, Maker};
use bytes::Bytes;
use std::rc::Rc;
use std::sync::Arc;

/// A key or a value in the memory of its fetch.
pub(crate) type FetchedPart = Option<Bytes>;

struct RawSource {
    next: Outputs<FetchedPart, Values<FetchedPart>>,
    clock: Option<Clock<FetchedPart, FetchedPart>>,
}

/// Takes the results of one record.
pub struct RawSink<'a> {
    cx: &'a Cx,
    topic: &'a str,
    sent: Result<(), Fault>,
}

pub(crate) fn raw_source(clock: Option<Clock<FetchedPart, FetchedPart>>) -> Maker {
    Maker::new::<(FetchedPart, FetchedPart)>(move |_, children| {
        Made::Entry(Rc::new(RawSource { next: next(children), clock: clock.clone() }))
    })
}

impl Entry for RawSource {
    fn has_clock(&self) -> bool {
        self.clock.is_some()
    }

    fn timestamp(&self, record: &RawRecord) -> Result<Option<i64>, Fault> {
        let Some(clock) = &self.clock else { return Ok(None) };
        Ok(Some(clock(record.with(&record.key, &record.value, record.at()))?))
    }

    fn process(&self, cx: &Cx, record: &RawRecord) -> Result<(), Fault> {
        self.next.forward(cx, &record.key, &record.value, record.at())
    }
}

pub(crate) fn raw_sink<K: 'static, V: 'static>(
    write: impl Fn(Record<'_, K, V>, &mut RawSink<'_>) -> Result<(), Failure> + Send + Sync + 'static,
) -> Maker {
    let write = Arc::new(write);
    Maker::new::<()>(move |building, _| {
        let (topic, write) = (topic_of(building), write.clone());
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            let mut sink = RawSink { cx, topic: &topic, sent: Ok(()) };
            write(cx.source().with(key, value, at), &mut sink)?;
            sink.sent
        }))
    })
}

impl RawSink<'_> {
    /// Lets the stamps of the task's further results say that each replaces the earlier ones with its key.
    pub fn mark_as_table(&self) {
        if let Some(stamps) = &self.cx.stamps {
            stamps.writes_table.set(true);
        }
    }

    /// Sends a result. `spread_by` is the start of the key that chooses the partition. A refusal fails the record at hand.
    pub fn send(
        &mut self,
        [key, value]: [Option<&[u8]>; 2],
        spread_by: Option<&[u8]>,
        timestamp: i64,
        headers: &Headers,
    ) {
        if self.sent.is_ok() {
            let to = spread_by.map_or(To::Any, To::KeyBytes);
            self.sent = self.cx.send_result(Outgoing { topic: self.topic, to, key, value, timestamp, headers });
        }
    }
}
