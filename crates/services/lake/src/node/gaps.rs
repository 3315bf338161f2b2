//! Notices when compaction may have removed a tombstone before an upsert table has read it.
//!
//! A tombstone stays for at least `delete.retention.ms`, so only a table that is further behind can miss one. Its consumer
//! also skips the offsets of transactions. The batches of the log show which of the two has made a gap.

use super::positions::{offsets, unreadable};
use crate::error::TableError;
use crate::records::Input;
use crate::table::{Job, Writer};
use ottla_client::{At, Client, Route};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_wire::Uuid;
use ottla_wire::batch::Batches;
use std::collections::BTreeMap;
use std::ops::Range;

const FETCH_BYTES: i32 = 1 << 20;

pub(super) struct Gaps<'a> {
    client: &'a Client,
    job: &'a Job,
    /// Empty unless the topic is compacted.
    partitions: BTreeMap<i32, Watched>,
}

struct Watched {
    /// No gap below this offset matters.
    checked: i64,
    /// The unread records are not older.
    unread_since_ms: i64,
}

impl<'a> Gaps<'a> {
    pub(super) async fn new(
        client: &'a Client,
        job: &'a Job,
        writer: &mut Writer<'_>,
        now_ms: i64,
    ) -> Result<Gaps<'a>, TableError> {
        let ends = if job.tombstone_ms.is_some() { offsets(client, job, At::Latest).await? } else { BTreeMap::new() };
        let mut partitions = BTreeMap::new();
        for (partition, end) in ends {
            // The table has no row that an earlier tombstone of a new partition could delete.
            let checked = writer.position(partition).map_or(end, |next| next.offset);
            partitions
                .insert(partition, Watched { checked, unread_since_ms: writer.resumed_from_ms.unwrap_or(now_ms) });
        }
        Ok(Gaps { client, job, partitions })
    }

    /// Returns the offsets from `next` to the last record, if they have a gap and tombstones may have left it by now.
    pub(super) fn suspect(&mut self, next: i64, records: &[Input<'_>], now_ms: i64) -> Option<Range<i64>> {
        let last = records.last()?;
        let is_late = self.is_late(last.partition, now_ms);
        let watched = self.partitions.get_mut(&last.partition)?;
        watched.unread_since_ms = watched.unread_since_ms.max(last.timestamp.min(now_ms));
        (is_late && last.offset - next >= records.len() as i64).then_some(next..last.offset)
    }

    pub(super) fn is_late(&self, partition: i32, now_ms: i64) -> bool {
        let known = self.partitions.get(&partition).zip(self.job.tombstone_ms);
        known.is_some_and(|(watched, tombstone_ms)| now_ms - watched.unread_since_ms > tombstone_ms)
    }

    /// Returns whether the log lacks some of these offsets.
    pub(super) async fn is_compacted(
        &mut self,
        topic_id: Uuid,
        partition: i32,
        offsets: Range<i64>,
    ) -> Result<bool, TableError> {
        let Some(Watched { checked, .. }) = self.partitions.get_mut(&partition) else { return Ok(false) };
        *checked = offsets.start.max(*checked);
        while *checked < offsets.end {
            let fetch_offset = *checked;
            let partitions = vec![FetchPartition {
                partition,
                fetch_offset,
                partition_max_bytes: FETCH_BYTES,
                ..Default::default()
            }];
            let topics = vec![FetchTopic { topic: self.job.topic.as_str().into(), topic_id, partitions }];
            let request = FetchRequest { max_bytes: FETCH_BYTES, topics, ..Default::default() };
            let reply = self
                .client
                .call(&Route::Leader(self.job.topic.clone(), partition), &request)
                .await
                .map_err(unreadable)?;
            let response = reply.body().map_err(unreadable)?;
            let records = response.responses.iter().flat_map(|topic| &topic.partitions).find_map(|found| found.records);
            for batch in Batches::new(records.map_or(&[][..], |records| records.bytes())) {
                match batch {
                    Ok((header, _))
                        if header.base_offset().0 <= *checked && header.record_count() > header.last_offset_delta() =>
                    {
                        *checked = header.next_offset().0;
                    }
                    // The last batch of a response may be cut.
                    Err(_) if *checked > fetch_offset => break,
                    Ok(_) | Err(_) => return Ok(*checked < offsets.end),
                }
            }
            if *checked <= fetch_offset {
                return Err(unreadable(format!(
                    "the leader of partition {partition} does not serve the offset {fetch_offset}"
                )));
            }
        }
        Ok(false)
    }
}
