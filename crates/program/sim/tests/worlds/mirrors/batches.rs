//! Batches as a consumer fetches them and as a disk has them, and batches to write.

use ottla_wire::batch::{BatchBuilder, NewRecord, Producer, StoredBatches, ValidBatch};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::collections::BTreeMap;

/// Whole batches by their first offsets.
pub(super) type Batches = BTreeMap<i64, Vec<u8>>;

/// A record that is no marker.
pub(super) struct Record {
    pub(super) offset: i64,
    pub(super) key: String,
    pub(super) value: Option<String>,
}

/// Adds the whole batches in `bytes`, and returns the offset behind the last.
pub(super) fn add(batches: &mut Batches, bytes: &[u8]) -> Option<i64> {
    let mut end = None;
    for (header, bytes) in StoredBatches::new(bytes).map_while(Result::ok) {
        batches.insert(header.offset().0, bytes.to_vec());
        end = Some(header.next_offset().0);
    }
    end
}

pub(super) fn records(batches: &Batches) -> Vec<Record> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut records = Vec::new();
    for batch in batches.values().map(|bytes| ValidBatch::trusted(bytes).unwrap()).filter(|batch| !batch.is_control()) {
        let mut scratch = Vec::new();
        for record in batch.records(&mut scratch, 1 << 24).unwrap().map(Result::unwrap) {
            let offset = record.offset.0;
            records.push(Record { offset, key: text(record.key.unwrap_or_default()), value: record.value.map(text) });
        }
    }
    records
}

/// Returns the last value of each key that has one.
pub(super) fn table(batches: &Batches) -> BTreeMap<String, String> {
    let all: BTreeMap<_, _> = records(batches).into_iter().map(|record| (record.key, record.value)).collect();
    all.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

/// Returns the producer id of the last batch that begins a sequence in the first producer epoch.
pub(super) fn first_of_a_producer(batches: &Batches) -> Option<i64> {
    let mut all = batches.values().rev().map(|bytes| ValidBatch::trusted(bytes).unwrap());
    all.find(|batch| batch.base_sequence() == 0 && !batch.is_transactional()).map(|batch| batch.producer_id().0)
}

/// Builds a batch with a record for each word, which is its key too. `-word` is a tombstone. A producer has an id and a sequence.
pub(super) fn build(words: &str, timestamp: i64, producer: Option<(i64, i32)>) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Offset(0));
    if let Some((id, base_sequence)) = producer {
        batch = batch.producer(Producer { id: ProducerId(id), epoch: ProducerEpoch(0), base_sequence });
    }
    for word in words.split(' ') {
        let key = word.trim_start_matches('-');
        let value = (key == word).then_some(word.as_bytes());
        batch.append(&NewRecord { timestamp, key: Some(key.as_bytes()), value, headers: &[] }).unwrap();
    }
    batch.finish()
}
