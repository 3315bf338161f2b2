//! What tasks have produced and the producer does not have yet.

use super::Common;
use crate::chain::{Cause, Fault, Headers, Outgoing, Output, StampHeader, To};
use crate::runtime::time::TimeRules;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

/// Memory and topics that an empty outbox keeps for the next records.
const KEPT_BYTES_MAX: usize = 1 << 20;
const KEPT_TOPICS_MAX: usize = 64;

/// Which partition a record is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::runtime) enum Chosen {
    Partition(i32),
    /// The one that the producer chooses by the key.
    ByKey,
    /// The one that the producer chooses by so many first bytes of the key.
    ByPart(usize),
}

/// A record that tasks have produced.
#[derive(Clone, Copy, Debug)]
pub(in crate::runtime) struct Produced<'a> {
    pub(in crate::runtime) topic: &'a Arc<str>,
    pub(in crate::runtime) chosen: Chosen,
    pub(in crate::runtime) key: Option<&'a [u8]>,
    pub(in crate::runtime) value: Option<&'a [u8]>,
    pub(in crate::runtime) timestamp: i64,
    pub(in crate::runtime) headers: &'a Headers,
    /// The value of the header with its stamp.
    pub(in crate::runtime) stamp: Option<&'a [u8]>,
}

/// Produced records in their order. Their keys and values lie one behind the other, so that a record needs no memory of its own.
#[derive(Default, Debug)]
pub(in crate::runtime) struct Outbox {
    slots: Vec<Slot>,
    bytes: Vec<u8>,
    topics: Vec<Arc<str>>,
}

#[derive(Debug)]
struct Slot {
    /// Place among the topics.
    topic: usize,
    chosen: Chosen,
    /// Where the stamp begins. The key and the value follow it.
    start: usize,
    stamp_length: usize,
    key_length: Option<usize>,
    value_length: Option<usize>,
    timestamp: i64,
    headers: Headers,
}

impl Outbox {
    pub(in crate::runtime) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the size of all keys, values and stamps.
    pub(in crate::runtime) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the records.
    pub(in crate::runtime) fn iter(&self) -> impl Iterator<Item = Produced<'_>> {
        self.slots.iter().map(|slot| {
            let key_start = slot.start + slot.stamp_length;
            let value_start = key_start + slot.key_length.unwrap_or_default();
            let part = |start: usize, length: usize| &self.bytes[start..start + length];
            Produced {
                topic: &self.topics[slot.topic],
                chosen: slot.chosen,
                key: slot.key_length.map(|length| part(key_start, length)),
                value: slot.value_length.map(|length| part(value_start, length)),
                timestamp: slot.timestamp,
                headers: &slot.headers,
                stamp: Some(part(slot.start, slot.stamp_length)).filter(|stamp| !stamp.is_empty()),
            }
        })
    }

    /// Drops the records, and keeps the memory for others.
    pub(super) fn clear(&mut self) {
        self.slots.clear();
        self.bytes.clear();
        self.slots.shrink_to(KEPT_BYTES_MAX / size_of::<Slot>());
        self.bytes.shrink_to(KEPT_BYTES_MAX);
        if self.topics.len() > KEPT_TOPICS_MAX {
            self.topics.clear();
        }
    }

    fn truncate(&mut self, length: usize) {
        if let Some(slot) = self.slots.get(length) {
            self.bytes.truncate(slot.start);
            self.slots.truncate(length);
        }
    }

    fn push(&mut self, record: &Outgoing<'_>, stamp: &[u8]) {
        let Outgoing { topic, to, key, value, timestamp, headers } = *record;
        let chosen = match to {
            To::Partition(partition) => Chosen::Partition(partition),
            To::KeyBytes(part) if key.is_some_and(|key| key != part && key.starts_with(part)) => {
                Chosen::ByPart(part.len())
            }
            To::KeyBytes(_) | To::Any => Chosen::ByKey,
        };
        let known = self.topics.iter().rposition(|known| **known == *topic);
        let topic = known.unwrap_or_else(|| {
            self.topics.push(Arc::from(topic));
            self.topics.len() - 1
        });
        let start = self.bytes.len();
        self.bytes.extend_from_slice(stamp);
        self.bytes.extend_from_slice(key.unwrap_or_default());
        self.bytes.extend_from_slice(value.unwrap_or_default());
        let (key_length, value_length, headers) = (key.map(<[u8]>::len), value.map(<[u8]>::len), headers.clone());
        self.slots.push(Slot {
            topic,
            chosen,
            start,
            stamp_length: stamp.len(),
            key_length,
            value_length,
            timestamp,
            headers,
        });
    }
}

/// Puts what a task produces into the outbox of its worker.
pub(super) struct Sender {
    pub(super) outbox: Rc<RefCell<Outbox>>,
    pub(super) common: Arc<Common>,
}

impl Output for Sender {
    fn send(&mut self, record: Outgoing<'_>, stamp: Option<&[u8]>) -> Result<(), Fault> {
        if let Some(reason) = self.common.limits.refusal(&record, stamp) {
            return Err(Fault::Open(Cause::Send(reason)));
        }
        let is_binary = |rules: &TimeRules| rules.hosting.binary_stamps.iter().any(|topic| topic == record.topic);
        let binary = stamp.filter(|_| self.common.time.as_ref().is_some_and(is_binary)).map(StampHeader::binary);
        self.outbox.borrow_mut().push(&record, binary.as_deref().or(stamp).unwrap_or_default());
        Ok(())
    }

    fn time_refusal(&self, topic: &str, ahead_ms: i64) -> Option<String> {
        self.common.limits.time_refusal(topic, ahead_ms)
    }

    fn mark(&self) -> usize {
        self.outbox.borrow().len()
    }

    fn take_back(&mut self, mark: usize) {
        self.outbox.borrow_mut().truncate(mark);
    }

    fn partitions(&self, topic: &str) -> Option<i32> {
        self.common.shape.newest().outputs.get(topic).copied()
    }
}
