//! The remote part of tiered topics, from the offsets of their leaders and the cluster's metadata topic.

use super::topics::{find, partition};
use crate::facts::{Facts, TopicFacts};
use ottla_balance::tiering::{Ledger, Log, METADATA_TOPIC, Standing, time_at};
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{Admin, Client, TopicPartition};
use ottla_host::{CollectTree, Host, WallClock};
use std::collections::BTreeMap;
use std::time::Duration;

/// The longest time that a round reads the metadata topic. The next one continues.
const READING_MAX: Duration = Duration::from_secs(2);

/// A burst of writes leaves a backlog for a shorter time: Kafka begins its copies every 30 s.
const LASTING_MS: i64 = 60_000;

/// The remote segments that the rounds have read.
#[derive(Default)]
pub(super) struct Tiers(Ledger);

impl Tiers {
    /// Fills in the local start of each tiered partition, and how its copies stand.
    pub(super) async fn fill(&mut self, host: &Host, client: &Client, topics: &mut [TopicFacts], before: &Facts) {
        if !topics.iter().any(TopicFacts::is_tiered) {
            *self = Tiers::default();
            return;
        }
        let admin = client.admin();
        let local_starts = offsets(&admin, topics, At::EarliestLocal).await;
        for (place, start) in local_starts {
            if let Some(partition) = partition(topics, &place) {
                partition.local_start = start;
            }
        }
        let last_copied = offsets(&admin, topics, At::LatestTiered).await;
        let is_current = self.catch_up(host, client, topics).await;
        let now = host.clock.wall();
        for topic in topics {
            self.assess(topic, &last_copied, is_current, now);
            let known = before.topic(&topic.name).filter(|known| known.id == topic.id);
            let lags = topic.partitions.iter().any(|partition| partition.copies.lags);
            // A lag that the first round finds may have lasted for any time.
            let overdue = if before.brokers.is_empty() { before.at } else { WallClock(now.0 + LASTING_MS) };
            topic.copies_overdue_at = lags.then(|| known.and_then(|known| known.copies_overdue_at).unwrap_or(overdue));
        }
    }

    async fn catch_up(&mut self, host: &Host, client: &Client, topics: &[TopicFacts]) -> bool {
        let Some(topic) = find(topics, METADATA_TOPIC).map(|index| &topics[index]) else { return false };
        // A request to a silent leader would take the whole time in each round.
        let responds = topic.partitions.iter().all(|partition| partition.log.is_some());
        let reading = Box::pin(self.0.catch_up(client, topic.id, topic.partitions.len()));
        responds && matches!(host.within(READING_MAX, reading).await, Some(Ok(())))
    }

    fn assess(&self, topic: &mut TopicFacts, last_copied: &Offsets, is_current: bool, now: WallClock) {
        let Some(rules) = topic.settings.and_then(|settings| settings.tiering) else { return };
        for (number, partition) in (0..).zip(&mut topic.partitions) {
            let last = last_copied.get(&TopicPartition::new(&*topic.name, number));
            let log = partition.log.zip(partition.local_start).zip(last).map(|((log, local_start), last)| Log {
                local_start,
                copied_end: last.map_or(0, |last| last.saturating_add(1)),
                stable: log.stable,
                end: log.end,
                bytes: partition.leader_bytes,
            });
            let segments = is_current.then(|| self.0.segments(topic.id, number));
            partition.copies = Standing::of(log, rules, segments.as_deref(), now);
        }
    }

    /// Estimates the timestamp at a remote offset.
    pub(super) fn time_at(&self, facts: &Facts, place: &TopicPartition, offset: i64) -> Option<i64> {
        time_at(&self.0.segments(facts.topic(&place.topic)?.id, place.partition), offset)
    }
}

/// Returns whether a fetch at this offset may download from the store.
pub(super) fn may_be_remote(facts: &Facts, place: &TopicPartition, offset: i64) -> bool {
    let local_start = facts.partition(&place.topic, place.partition).and_then(|partition| partition.local_start);
    facts.topic(&place.topic).is_some_and(|topic| topic.is_tiered()) && local_start.is_none_or(|start| offset < start)
}

/// The offsets of the partitions that have responded. A partition without such an offset has None.
type Offsets = BTreeMap<TopicPartition, Option<i64>>;

async fn offsets(admin: &Admin, topics: &[TopicFacts], at: At) -> Offsets {
    let mut places = Vec::new();
    for topic in topics.iter().filter(|topic| topic.is_tiered()) {
        let led = (0..).zip(&topic.partitions).filter(|(_, partition)| partition.log.is_some());
        places.extend(led.map(|(number, _)| TopicPartition::new(&*topic.name, number)));
    }
    let found = Box::pin(admin.describe(LogOffsets::of(places, at))).await.unwrap_or_default();
    found.into_iter().filter_map(|(place, found)| Some((place, found.ok()?.map(|found| found.offset)))).collect_tree()
}

#[cfg(test)]
mod tests {
    use super::{TopicPartition, may_be_remote};
    use crate::sample::facts;

    #[test]
    fn only_offsets_that_are_known_to_be_local_are_fetched() {
        let facts =
            facts("topic a\npartition log=0..9\ntopic t tiered\npartition log=0..9 local=5\npartition log=0..9");
        let is_remote = |topic, number, offset| may_be_remote(&facts, &TopicPartition::new(topic, number), offset);
        assert!(is_remote("t", 0, 4) && is_remote("t", 1, 8));
        assert!(!is_remote("t", 0, 5) && !is_remote("a", 0, 0));
    }
}
