//! A `read_committed` consumer, which leaves out the records of aborted transactions as clients do.

use super::checker::{Place, Value};
use super::client::World;
use super::link::Link;
use crate::isolation;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData};
use ottla_wire::Cursor;

/// What one fetch has shown.
pub(super) struct Shown {
    pub(super) records: Vec<(i64, Value)>,
    /// Where to go on.
    pub(super) next: i64,
    pub(super) watermark: i64,
    pub(super) last_stable: i64,
}

/// Reads a partition until the world ends.
pub(super) async fn read(world: World, place: Place) {
    let mut link = Link::new(&world.sim, &format!("reader of {place:?}"), &world.calm);
    let mut next = 0;
    loop {
        if let Some(shown) = fetch(&mut link, place, next).await {
            next = shown.next;
            world.checker.lock().saw(place, &shown.records, next);
        }
        link.pause(300).await;
    }
}

/// Fetches what is committed from an offset on; None if the broker does not serve it now.
pub(super) async fn fetch(link: &mut Link, (topic, partition): Place, from: i64) -> Option<Shown> {
    let asked = FetchPartition {
        partition,
        fetch_offset: from,
        partition_max_bytes: 1 + link.random.below(2_000) as i32,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic: topic.into(), partitions: vec![asked], ..FetchTopic::default() };
    let request = FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        isolation_level: 1,
        topics: vec![topic],
        ..FetchRequest::default()
    };
    let decode = |cursor: &mut Cursor<'_>, version| {
        let answer = FetchResponse::decode(cursor, version).unwrap();
        let data = &answer.responses.first()?.partitions[0];
        (data.error_code == 0).then(|| shown(data, from))
    };
    link.call((ApiKey::Fetch, 11), |out, version| request.encode(out, version), decode).await?
}

fn shown(data: &PartitionData<'_>, from: i64) -> Shown {
    let bytes = data.records.as_ref().map_or(&[][..], |records| records.bytes());
    let aborted = data.aborted_transactions.iter().flatten().map(|one| (one.first_offset, one.producer_id)).collect();
    let mut records = Vec::new();
    let next = isolation::show(bytes, aborted, from, |record, is_committed| {
        if is_committed {
            records.push((record.offset.0, Value::parse(record.value.unwrap())));
        }
    });
    Shown { records, next, watermark: data.high_watermark, last_stable: data.last_stable_offset }
}
