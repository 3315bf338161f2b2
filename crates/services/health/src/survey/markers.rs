//! Which topics have transactions, so that the distance between their offsets is not their number of records.
//!
//! A partition that transactional producers write has an open transaction or ends with a marker. The first shows in its
//! offsets, and the second takes a fetch.

use crate::facts::{Facts, TopicFacts};
use ottla_client::TopicPartition;
use ottla_host::WallClock;
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The least time between two fetches from one topic.
const INTERVAL_MS: i64 = 300_000;

/// The last fetch from each topic.
#[derive(Default)]
pub(super) struct Probes(BTreeMap<Arc<str>, Probe>);

struct Probe {
    topic: Uuid,
    at: WallClock,
    offset: i64,
}

impl Probes {
    /// Returns the last offset of a topic if its fetch is due, and counts that as done.
    pub(super) fn take(&mut self, topic: &TopicFacts, now: WallClock) -> Option<(TopicPartition, i64)> {
        if topic.is_sparse() || topic.is_internal {
            return None;
        }
        let logs = (0..).zip(&topic.partitions).filter_map(|(number, partition)| Some((number, partition.log?)));
        let (number, log) = logs.filter(|(_, log)| log.start < log.end).max_by_key(|(_, log)| log.end)?;
        let offset = log.end - 1;
        let last = self.0.get(&topic.name).filter(|last| last.topic == topic.id);
        if last.is_some_and(|last| last.offset == offset || now.0 - last.at.0 < INTERVAL_MS) {
            return None;
        }
        self.0.insert(topic.name.clone(), Probe { topic: topic.id, at: now, offset });
        Some((TopicPartition::new(&*topic.name, number), offset))
    }

    pub(super) fn forget_deleted(&mut self, facts: &Facts) {
        self.0.retain(|name, _| facts.topic(name).is_some());
    }
}

#[cfg(test)]
mod tests {
    use super::{Probes, WallClock};
    use crate::sample::facts;

    #[test]
    fn topic_is_fetched_again_only_when_it_has_grown_and_five_minutes_have_passed() {
        let mut probes = Probes::default();
        let offsets = [(0, 0), (1, 4), (2, 8), (400, 4), (401, 8)].map(|(second, end)| {
            let facts = facts(&format!("topic t\npartition log=0..{end}"));
            probes.take(&facts.topics[0], WallClock(second * 1000)).map(|(_, offset)| offset)
        });
        assert_eq!(offsets, [None, Some(3), None, None, Some(7)]);
    }
}
