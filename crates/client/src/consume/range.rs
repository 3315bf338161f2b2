//! Reads ranges of offsets with one fetch and without a consumer, for programs that jump around in a log.

use super::error::ConsumeError;
use super::fetch::batch::{Batch, Part};
use super::fetch::{Read, read};
use super::positions::is_elsewhere;
use crate::client::Client;
use crate::cluster::{RequestError, Route};
use crate::connection::Reply;
use crate::partition::TopicPartition;
use crate::pipeline::pipelined;
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{self, FetchApi, FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_wire::batch::BatchError;
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode, Records};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The largest record that is decompressed.
const RECORD_BYTES_MAX: usize = 16 << 20;
/// Decompressed bytes after which a [`Batch`] takes no further batch of the log.
const INFLATED_BYTES: usize = 64 << 10;
/// The most bytes that one request for several ranges fetches. While a response arrives, its buffer takes twice its size.
const RESPONSE_BYTES_MAX: i32 = 2 << 20;

/// What [`Client::read_range`] reads.
#[derive(Clone, Debug)]
pub struct ReadRange {
    /// The offsets.
    pub offsets: Range<i64>,
    /// The most bytes to fetch. A broker sends the first batch even if it is larger.
    pub bytes_max: i32,
    /// Whether records of aborted and open transactions are left out (`read_committed`).
    pub is_committed: bool,
}

/// The batches that one fetch has brought. Each is decompressed when it is taken, and nothing follows an error.
/// The last batch may have records behind the range.
#[derive(Clone, Debug)]
pub struct RangeRecords {
    /// The offset behind these batches, markers and aborted records included. It may lie before or behind the end of the range.
    /// A read that goes on there misses no record.
    pub reached: i64,
    /// The bytes that came.
    pub bytes: usize,
    /// The part of `bytes` with batches behind the range, which are left out.
    pub surplus_bytes: usize,
    place: Arc<TopicPartition>,
    parts: Vec<Part>,
    /// Why the batch at `reached` cannot be read.
    damage: Option<BatchError>,
}

/// The ranges that go into one fetch.
struct RangeRequest {
    leader: BrokerId,
    /// The sum of their `bytes_max`.
    bytes: i32,
    indexes: Vec<usize>,
}

impl Client {
    /// Fetches records of a partition once, from the start of a range on. It does not wait for new records.
    /// Dropping the future has no effect.
    ///
    /// # Errors
    /// The leader refuses, for example with OFFSET_OUT_OF_RANGE, or it does not respond within `default.api.timeout.ms`.
    pub async fn read_range(&self, place: &TopicPartition, range: &ReadRange) -> Result<RangeRecords, RequestError> {
        let (cluster, route) = (self.cluster(), Route::Leader(place.topic.clone(), place.partition));
        let (deadline, mut failures) = (cluster.deadline(), 0);
        loop {
            let reply = self.fetch_range(&route, &request(&[(place, range)]), deadline).await;
            match reply.and_then(|reply| RangeRecords::of(&reply, place, range)) {
                Err(error) if error.may_pass() || error.code().is_some_and(is_elsewhere) => {
                    failures += 1;
                    cluster.moved(&route);
                    cluster.wait_to_retry(failures, deadline, error).await?;
                }
                result => return result,
            }
        }
    }

    /// Fetches records of many partitions in one round trip to each leader, and returns a result for each range.
    ///
    /// A result is None if the leader has refused or has sent no whole batch. Only the first range is sure to get a batch
    /// above its `bytes_max`. Nothing is retried: [`Client::read_range`] does that for one range, and names the cause.
    pub async fn read_ranges(&self, ranges: &[(TopicPartition, ReadRange)]) -> Vec<Option<RangeRecords>> {
        let cluster = self.cluster();
        let deadline = cluster.deadline();
        let mut results = vec![None; ranges.len()];
        let mut names: Vec<&str> = ranges.iter().map(|(place, _)| place.topic.as_str()).collect();
        names.dedup();
        let Ok(image) = cluster.topics(&names, deadline).await else { return results };
        let mut by_leader: BTreeMap<(BrokerId, bool), Vec<RangeRequest>> = BTreeMap::new();
        let mut seen = BTreeSet::new();
        // A fetch names a partition only once.
        for (index, (place, range)) in ranges.iter().enumerate().filter(|(_, (place, _))| seen.insert(place)) {
            let Some((leader, _)) = image.leader(&place.topic, place.partition) else { continue };
            let requests = by_leader.entry((leader, range.is_committed)).or_default();
            match requests.last_mut().filter(|last| last.bytes.saturating_add(range.bytes_max) <= RESPONSE_BYTES_MAX) {
                Some(last) => {
                    last.bytes += range.bytes_max;
                    last.indexes.push(index);
                }
                None => requests.push(RangeRequest { leader, bytes: range.bytes_max, indexes: vec![index] }),
            }
        }
        let requests = Vec::from_iter(by_leader.into_values().flatten());
        let fetches = pipelined(requests.iter().map(|RangeRequest { leader, indexes, .. }| async move {
            let led: Vec<_> = indexes.iter().map(|index| (&ranges[*index].0, &ranges[*index].1)).collect();
            let reply = self.fetch_range(&Route::Broker(*leader), &request(&led), deadline).await.ok()?;
            RangeRecords::of_each(&reply, &led)
        }));
        for (RangeRequest { indexes, .. }, fetched) in requests.iter().zip(fetches.await) {
            indexes.iter().zip(fetched.unwrap_or_default()).for_each(|(index, records)| results[*index] = records);
        }
        results
    }

    async fn fetch_range(
        &self,
        route: &Route,
        request: &FetchRequest<'_>,
        deadline: Monotonic,
    ) -> Result<Reply<FetchApi>, RequestError> {
        let connection = self.cluster().shared(route, deadline).await?;
        let by_name = ApiVersion(fetch::TOPIC_IDS.since - 1);
        self.cluster().exchange(&connection, request, Some(by_name), deadline).await
    }
}

/// Returns the request for ranges with the same isolation.
fn request<'r>(ranges: &[(&'r TopicPartition, &ReadRange)]) -> FetchRequest<'r> {
    let partition = |(place, range): &(&TopicPartition, &ReadRange)| FetchPartition {
        partition: place.partition,
        fetch_offset: range.offsets.start,
        partition_max_bytes: range.bytes_max,
        ..Default::default()
    };
    let topics = ranges.chunk_by(|(one, _), (next, _)| one.topic == next.topic).map(|alike| FetchTopic {
        topic: alike[0].0.topic.as_str().into(),
        partitions: alike.iter().map(partition).collect(),
        ..Default::default()
    });
    FetchRequest {
        max_bytes: ranges.iter().fold(0, |sum, (_, range)| range.bytes_max.saturating_add(sum)),
        isolation_level: i8::from(ranges.iter().any(|(_, range)| range.is_committed)),
        topics: topics.collect(),
        ..Default::default()
    }
}

impl RangeRecords {
    fn of(reply: &Reply<FetchApi>, place: &TopicPartition, range: &ReadRange) -> Result<RangeRecords, RequestError> {
        let subject = format!("partition {place}");
        let unreadable = |error| RequestError::Unreadable { peer: subject.as_str().into(), api: ApiKey::Fetch, error };
        let response = reply.body().map_err(unreadable)?;
        let refused = |code| RequestError::Refused { subject: subject.clone(), code, message: None };
        let data = response.responses.first().and_then(|topic| topic.partitions.first());
        let code = ErrorCode::from_code(data.map_or(response.error_code, |data| data.error_code));
        if code.is_error() {
            return Err(refused(code));
        }
        // A broker sends no partition at all to a client that is over its quota.
        let data = data.ok_or_else(|| refused(ErrorCode::THROTTLING_QUOTA_EXCEEDED))?;
        Ok(RangeRecords::read(data, reply.frame(), place, range))
    }

    /// Each result gets a copy of its bytes, because it would otherwise keep those of all partitions in memory.
    fn of_each(reply: &Reply<FetchApi>, ranges: &[(&TopicPartition, &ReadRange)]) -> Option<Vec<Option<RangeRecords>>> {
        let response = reply.body().ok()?;
        let mut sent = BTreeMap::new();
        for topic in &response.responses {
            sent.extend(topic.partitions.iter().map(|data| ((topic.topic.as_ref(), data.partition_index), data)));
        }
        let of_range = |(place, range): &(&TopicPartition, &ReadRange)| {
            let data = sent.get(&(place.topic.as_str(), place.partition)).filter(|data| data.error_code == 0)?;
            let own = Bytes::copy_from_slice(data.records?.bytes());
            let data = PartitionData { records: Some(Records::Bytes(&own)), ..(*data).clone() };
            Some(RangeRecords::read(&data, &own, place, range)).filter(|read| read.reached > range.offsets.start)
        };
        Some(ranges.iter().map(of_range).collect())
    }

    fn read(data: &PartitionData<'_>, frame: &Bytes, place: &TopicPartition, range: &ReadRange) -> RangeRecords {
        let mut good = Read::at(range.offsets.start);
        let damage = read(data, frame, range.is_committed, &mut good).err();
        let surplus = good.parts.split_off(good.parts.partition_point(|part| part.first_offset() < range.offsets.end));
        RangeRecords {
            reached: surplus.first().map_or(good.next.offset, Part::first_offset),
            surplus_bytes: surplus.iter().map(Part::size).sum(),
            bytes: data.records.map_or(0, |records| records.bytes().len()),
            place: Arc::new(place.clone()),
            parts: good.parts,
            damage: damage.filter(|_| good.next.offset < range.offsets.end),
        }
    }
}

impl Iterator for RangeRecords {
    type Item = Result<Batch, ConsumeError>;

    fn next(&mut self) -> Option<Self::Item> {
        let opened = match std::mem::take(&mut self.parts) {
            parts if parts.is_empty() => Err((self.reached, self.damage.take()?)),
            parts => Batch::open(self.place.clone(), parts, usize::MAX, INFLATED_BYTES, RECORD_BYTES_MAX),
        };
        Some(match opened {
            Ok((batch, left)) => {
                self.parts = left;
                Ok(batch)
            }
            Err((offset, error)) => {
                self.damage = None;
                Err(ConsumeError::Corrupt { place: (*self.place).clone(), offset, error })
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Bytes, PartitionData, RangeRecords, ReadRange, Records, TopicPartition};
    use ottla_wire::batch::{BatchBuilder, NewRecord};
    use ottla_wire::ids::Offset;

    #[test]
    fn batches_behind_the_range_do_not_count_as_reached() {
        let batch = |offset| {
            let mut builder = BatchBuilder::new(Offset(offset));
            builder.append(&NewRecord::default()).unwrap();
            builder.finish()
        };
        let frame = Bytes::from([0, 1, 2].map(batch).concat());
        let data = PartitionData { records: Some(Records::Bytes(&frame)), ..Default::default() };
        let range = ReadRange { offsets: 0..1, bytes_max: 1000, is_committed: false };

        let fetched = RangeRecords::read(&data, &frame, &TopicPartition::new("a", 0), &range);

        assert_eq!((fetched.reached, fetched.surplus_bytes), (1, frame.len() / 3 * 2));
        assert_eq!(fetched.map(|batch| batch.unwrap().records().count()).sum::<usize>(), 1);
    }
}
