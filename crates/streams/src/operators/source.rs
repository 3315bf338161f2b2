//! Reads the records of topics.

use super::next;
use crate::chain::{Cx, Data, Failure, Fault, Outputs, RawRecord, Record, Values};
use crate::plan::{Entry, Made, Maker};
use ottla_client::Place;
use std::rc::Rc;
use std::sync::Arc;

/// Returns the time of a record.
pub(crate) type Clock<K, V> = Arc<dyn Fn(Record<'_, K, V>) -> Result<i64, Failure> + Send + Sync>;

struct Source<K, V: 'static> {
    next: Outputs<K, Values<V>>,
    clock: Option<Clock<K, V>>,
}

/// Makes the source of a stream.
pub(crate) fn source<K: Data, V: Data>(clock: Option<Clock<K, V>>) -> Maker {
    Maker::new::<(K, V)>(move |_, children| {
        Made::Entry(Rc::new(Source::<K, V> { next: next(children), clock: clock.clone() }))
    })
}

impl<K: Data, V: Data> Source<K, V> {
    fn decode(record: &RawRecord) -> Result<(K, V), Fault> {
        let key = K::decode(&Place::key(&record.topic), record.key.as_deref())?;
        Ok((key, V::decode(&Place::value(&record.topic), record.value.as_deref())?))
    }
}

impl<K: Data, V: Data> Entry for Source<K, V> {
    fn has_clock(&self) -> bool {
        self.clock.is_some()
    }

    fn timestamp(&self, record: &RawRecord) -> Result<Option<i64>, Fault> {
        let Some(clock) = &self.clock else { return Ok(None) };
        let (key, value) = Self::decode(record)?;
        Ok(Some(clock(record.with(&key, &value, record.at()))?))
    }

    fn process(&self, cx: &Cx, record: &RawRecord) -> Result<(), Fault> {
        let (key, value) = Self::decode(record)?;
        self.next.forward(cx, &key, &value, record.at())
    }
}
