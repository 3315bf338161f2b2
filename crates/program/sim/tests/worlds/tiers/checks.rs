//! What clients can see of both tiers, and what must hold for it.

use super::cluster::{Cluster, PATIENCE, SECOND};
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{Client, Event, Start, TopicPartition};
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_tier::record::Record;
use ottla_tier::shard::Shard;
use ottla_tier::{RemoteSegment, SegmentState};
use std::collections::{BTreeMap, BTreeSet};

/// Returns an end of a partition, or None while it has no leader that serves.
pub(super) async fn offset(client: &Client, place: &TopicPartition, at: At) -> Option<i64> {
    let found = client.admin().describe(LogOffsets::of([place.clone()], at)).await.ok()?;
    Some(found.into_iter().next()?.1.ok()??.offset)
}

/// Returns the committed records of a partition by their offsets. A reader that is reset fails.
async fn values(cluster: &Cluster, client: &Client, place: TopicPartition) -> BTreeMap<i64, Vec<u8>> {
    cluster.until("the partition has a leader", async || offset(client, &place, At::Latest).await.is_some()).await;
    let end = offset(client, &place, At::Latest).await.unwrap();
    let reader = client.reader().set("isolation.level", "read_committed").set("auto.offset.reset", "none");
    let mut reader = reader.start().await.unwrap();
    reader.assign(&[place.clone()].into_iter().collect(), Start::Earliest);
    let deadline = cluster.sim.now() + PATIENCE;
    let mut values = BTreeMap::new();
    while reader.position(&place).is_none_or(|position| position.offset < end) {
        assert!(cluster.sim.now() < deadline, "{place} cannot be read from {:?} to {end}", reader.position(&place));
        if let Some(Event::Records(held)) = reader.next_event_within(SECOND / 2).await.unwrap() {
            values.extend(held.records().map(|record| (record.offset, record.value.unwrap().to_vec())));
            held.done();
        }
    }
    values
}

/// Returns the committed records of a topic with one partition.
pub(super) async fn read(cluster: &Cluster, client: &Client, topic: &str) -> BTreeMap<i64, String> {
    let values = values(cluster, client, TopicPartition::new(topic, 0)).await;
    values.into_iter().map(|(offset, value)| (offset, String::from_utf8(value).unwrap())).collect()
}

/// Returns the records of the metadata topic, in their order for each partition.
pub(super) async fn metadata(cluster: &Cluster, client: &Client) -> Vec<Record> {
    let mut records = Vec::new();
    for index in 0..2 {
        let values = values(cluster, client, TopicPartition::new(REMOTE_LOG_METADATA, index)).await;
        records.extend(values.values().map(|value| Record::decode(value).unwrap()));
    }
    records
}

/// Returns the state that the records leave.
pub(super) fn replay(records: Vec<Record>) -> Shard {
    let mut shard = Shard::default();
    records.into_iter().for_each(|record| shard.apply(record));
    shard
}

/// Returns the segments of a topic.
pub(super) fn segments<'a>(state: &'a Shard, topic: &'a str) -> impl Iterator<Item = &'a RemoteSegment> {
    state.entries().filter(move |entry| &*entry.partition.topic == topic).flat_map(|entry| entry.log.segments())
}

/// Waits until all segments are finished, and the store has their three objects and no other under the cluster's prefix.
pub(super) async fn until_tidy(cluster: &Cluster, client: &Client) -> Shard {
    let deadline = cluster.sim.now() + PATIENCE;
    loop {
        let state = replay(metadata(cluster, client).await);
        let mut expected = BTreeSet::new();
        let mut unfinished = Vec::new();
        for entry in state.entries() {
            let folder =
                format!("ours/{}-{}/{}", entry.partition.topic, entry.partition.topic_id, entry.partition.index);
            for segment in entry.log.segments() {
                let key = |suffix| format!("{folder}/{:020}-{}.{suffix}", segment.start.0, segment.id);
                expected.extend(["log", "indexes", "rsm-manifest"].map(key));
                unfinished.extend((segment.state != SegmentState::CopyFinished).then_some(segment));
            }
        }
        let keys = cluster.store.keys().into_iter().map(|key| key.to_string());
        let stored: BTreeSet<_> =
            keys.filter(|key| key.starts_with("ours/") && !key.starts_with("ours/ottla/")).collect();
        if unfinished.is_empty() && stored == expected {
            return state;
        }
        let wrong: Vec<_> = stored.symmetric_difference(&expected).collect();
        assert!(cluster.sim.now() < deadline, "objects left or missing: {wrong:?}; not finished: {unfinished:?}");
        cluster.sim.sleep(10 * SECOND).await;
    }
}
