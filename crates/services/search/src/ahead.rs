//! Fetches the ranges that a reader needs next together with the one that it needs now.

use crate::spans::is_remote;
use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::{Client, RequestError, TopicPartition};
use std::collections::BTreeMap;
use std::time::Duration;

/// The most bytes that are requested before the reader needs them.
pub(crate) const AHEAD_BYTES_MAX: usize = 8 << 20;
/// The longest wait for records from tiered storage, and the pause between two fetches of them.
const DOWNLOAD_MAX: Duration = Duration::from_secs(10);
const DOWNLOAD_PAUSE: Duration = Duration::from_millis(20);

/// The ranges of one topic that were fetched ahead, by partition.
pub(crate) struct ReadAhead<'a> {
    client: &'a Client,
    topic: &'a str,
    /// The first offset of each range, with its records. A range that has brought none is fetched again by itself.
    fetched: BTreeMap<i32, (i64, Option<RangeRecords>)>,
}

impl<'a> ReadAhead<'a> {
    pub(crate) fn new(client: &'a Client, topic: &'a str) -> ReadAhead<'a> {
        ReadAhead { client, topic, fetched: BTreeMap::new() }
    }

    /// Returns the records of a range. If that takes a request, it also fetches as many of the `upcoming` ranges as fit.
    pub(crate) async fn fetch(
        &mut self,
        partition: i32,
        range: ReadRange,
        upcoming: &(dyn Fn() -> Vec<(i32, ReadRange)> + Sync),
    ) -> Result<RangeRecords, RequestError> {
        let place = TopicPartition::new(self.topic, partition);
        let records = match self.fetched.remove(&partition).filter(|(start, _)| *start == range.offsets.start) {
            Some((_, records)) => records,
            None => self.fetch_together(vec![(place.clone(), range.clone())], upcoming()).await,
        };
        match records {
            Some(records) => Ok(records),
            None => Box::pin(fetch_range(self.client, &place, &range)).await,
        }
    }

    /// Returns the records of the one range in `ranges`, or None if no other range can go with it.
    async fn fetch_together(
        &mut self,
        mut ranges: Vec<(TopicPartition, ReadRange)>,
        upcoming: Vec<(i32, ReadRange)>,
    ) -> Option<RangeRecords> {
        let mut bytes: usize = self.fetched.values().flat_map(|(_, records)| records).map(|it| it.bytes).sum();
        for (partition, range) in upcoming {
            if partition == ranges[0].0.partition || self.fetched.contains_key(&partition) {
                continue;
            }
            bytes += usize::try_from(range.bytes_max).unwrap_or(0);
            if bytes > AHEAD_BYTES_MAX {
                break;
            }
            ranges.push((TopicPartition::new(self.topic, partition), range));
        }
        if ranges.len() == 1 {
            return None;
        }
        let mut results = Box::pin(self.client.read_ranges(&ranges)).await.into_iter();
        let first = results.next().flatten();
        for ((place, range), records) in ranges.into_iter().skip(1).zip(results) {
            self.fetched.insert(place.partition, (range.offsets.start, records));
        }
        first
    }
}

/// Fetches a range. A broker responds without records while it downloads them from tiered storage.
pub(crate) async fn fetch_range(
    client: &Client,
    place: &TopicPartition,
    range: &ReadRange,
) -> Result<RangeRecords, RequestError> {
    let host = client.host();
    let mut fetched = client.read_range(place, range).await?;
    if fetched.bytes > 0 || !is_remote(&client.admin(), place, range.offsets.start).await {
        return Ok(fetched);
    }
    let deadline = host.clock.monotonic() + DOWNLOAD_MAX;
    while fetched.bytes == 0 && host.clock.monotonic() < deadline {
        host.sleep(DOWNLOAD_PAUSE).await;
        fetched = client.read_range(place, range).await?;
    }
    Ok(fetched)
}
