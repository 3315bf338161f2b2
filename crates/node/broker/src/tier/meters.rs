//! Counters of copies and deletions, by topic.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What is counted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Count {
    CopyRequests,
    CopyErrors,
    CopyBytes,
    DeleteRequests,
    DeleteErrors,
}

/// The counters of the writing side.
#[derive(Default)]
pub(crate) struct WriteMeters {
    /// Keyed by the count and the topic; None stands for all topics. Lock order: a leaf.
    counts: Mutex<BTreeMap<Key, u64>>,
}

type Key = (Count, Option<Arc<str>>);

impl WriteMeters {
    pub(crate) fn add(&self, count: Count, topic: &Arc<str>, by: u64) {
        let mut counts = self.counts.lock();
        for topic in [None, Some(topic.clone())] {
            *counts.entry((count, topic)).or_default() += by;
        }
    }

    /// Forgets the topics for which `exists` is false. The sums keep their part.
    pub(crate) fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.counts.lock().retain(|(_, topic), _| topic.as_deref().is_none_or(&exists));
    }

    /// Visits the sum of a count, and then its value for each topic.
    pub(crate) fn each(&self, count: Count, mut visit: impl FnMut(Option<&str>, u64)) {
        let mut counts = self.counts.lock();
        counts.entry((count, None)).or_default();
        for ((_, topic), value) in counts.iter().filter(|((of, _), _)| *of == count) {
            visit(topic.as_deref(), *value);
        }
    }
}
