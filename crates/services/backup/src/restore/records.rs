//! Sends the batches of a point to the leaders of the restored topics.
//!
//! No batch is lost or doubled, because a leader appends only at the offset that the request names, and responds with its committed
//! end. Any other end than the expected one ends the pass. The next pass asks all leaders where they are.

use super::lane::Lane;
use super::plan::{Restore, costing};
use crate::archive::catalog::{Read, offsets_of};
use crate::error::BackupError;
use crate::format::pack::{Extent, History};
use crate::format::state::Span;
use crate::verify::OnProgress;
use bytes::Bytes;
use futures_util::future::{join, try_join_all};
use futures_util::{StreamExt, stream};
use ottla_client::admin::Producers;
use ottla_client::{Client, RequestError, Route, Topic, TopicPartition};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::mirror::{RESTORE_ACKS, RestoredBatches};
use ottla_wire::batch::StoredHeader;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{ErrorCode, Records};
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::mpsc;

const READS_AT_ONCE: usize = 4;
/// How long a leader may wait for its followers.
const COMMIT_MS: i32 = 10_000;

/// One pass over the records.
pub(super) struct Pass<'a> {
    restore: &'a Restore,
    lanes: BTreeMap<History, Lane>,
    /// The damaged objects that a newer catalog has not replaced.
    confirmed_damage: &'a BTreeSet<String>,
    /// A sentence for each hole that was passed.
    losses: &'a mut BTreeSet<String>,
}

impl<'a> Pass<'a> {
    pub(super) fn new(
        restore: &'a Restore,
        confirmed_damage: &'a BTreeSet<String>,
        losses: &'a mut BTreeSet<String>,
    ) -> Pass<'a> {
        Pass { restore, lanes: BTreeMap::new(), confirmed_damage, losses }
    }

    pub(super) async fn run(mut self, progress: OnProgress<'_>) -> Result<(), BackupError> {
        let Restore { archive, catalog, .. } = self.restore;
        self.find_leaders().await?;
        self.send().await?;
        let total: u64 = self.lanes.values().map(|lane| catalog.bytes(&lane.span)).sum();
        let rests: Vec<Span> = self.lanes.values().map(|lane| Span { start: lane.end, ..lane.span }).collect();
        let mut done = total - rests.iter().map(|span| catalog.bytes(span)).sum::<u64>();
        let (sender, receiver) = mpsc::channel(1);
        let read = async move {
            let fetch =
                |read: Read| async move { (archive.chunks(&catalog.packs[read.pack], &read.extents).await, read) };
            let mut reads = stream::iter(catalog.reads(&rests)).map(fetch).buffered(READS_AT_ONCE);
            while let Some(read) = reads.next().await
                && sender.send(read).await.is_ok()
            {}
        };
        let write = async {
            let mut receiver = receiver;
            while let Some((chunks, read)) = receiver.recv().await {
                for (extent, chunk) in read.extents.into_iter().zip(chunks?) {
                    self.queue(&extent, chunk).await?;
                    done += u64::from(extent.size);
                }
                self.send().await?;
                progress(done, total);
            }
            self.finish().await
        };
        join(Box::pin(read), Box::pin(write)).await.1
    }

    async fn find_leaders(&mut self) -> Result<(), BackupError> {
        let Restore { client, topics, point, .. } = self.restore;
        client.refresh_metadata().await?;
        let due: Vec<_> = topics.iter().filter(|(_, topic)| topic.state.is_some_and(|state| state.is_copy())).collect();
        let wanted: Vec<Topic> = due.iter().map(|(name, _)| Topic::named(*name)).collect();
        for ((name, topic), found) in due.into_iter().zip(client.admin().describe(wanted).await?) {
            let found = found?;
            for (index, span) in topic.saved.spans.iter().enumerate() {
                let place = TopicPartition::new(name, index as i32);
                let leader = found.partitions.get(index).and_then(|partition| partition.leader);
                let leader = leader.ok_or_else(|| refused(&place, ErrorCode::LEADER_NOT_AVAILABLE, None))?;
                let withdrawn = point.withdrawn.get(&span.history).cloned().unwrap_or_default();
                self.lanes.insert(
                    span.history,
                    Lane {
                        place,
                        topic_id: found.id,
                        leader,
                        span: *span,
                        withdrawn,
                        confirmed: -1,
                        end: -1,
                        queued: Vec::new(),
                    },
                );
            }
        }
        Ok(())
    }

    fn lane(&mut self, history: History) -> &mut Lane {
        self.lanes.get_mut(&history).expect("only the chunks of lanes are read")
    }

    async fn queue(&mut self, extent: &Extent, chunk: Result<Bytes, BackupError>) -> Result<(), BackupError> {
        let stretch = extent.stretch;
        let batches = match chunk {
            // The next chunk finds the hole.
            Err(BackupError::Damaged { object, .. })
                if self.restore.wish.skips_damage && self.confirmed_damage.contains(&object) =>
            {
                return Ok(());
            }
            Err(error) => {
                return Err(costing(
                    Some(&error),
                    &offsets_of(&self.lane(stretch.history).place, &(stretch.from..stretch.end)),
                ));
            }
            Ok(batches) => batches,
        };
        let end = self.lane(stretch.history).end;
        if stretch.from > end {
            let epoch = StoredHeader::read(&batches).map_or(LeaderEpoch(0), |header| header.leader_epoch());
            self.pass_hole(stretch.history, stretch.from, epoch).await?;
        }
        let lane = self.lane(stretch.history);
        let first = lane.queue(&batches).unwrap_or(stretch.end);
        if stretch.from > end {
            let offsets = offsets_of(&lane.place, &(end..first));
            self.losses.insert(format!("The backup lacks {offsets}."));
        }
        Ok(())
    }

    async fn pass_hole(&mut self, history: History, to: i64, epoch: LeaderEpoch) -> Result<(), BackupError> {
        let place = self.lane(history).place.clone();
        if !self.restore.wish.skips_damage {
            return Err(costing(
                self.restore.catalog.damage.first(),
                &offsets_of(&place, &(self.lane(history).end..to)),
            ));
        }
        self.send().await?;
        let found = self.restore.client.admin().describe(Producers::of([place.clone()])).await?.remove(&place);
        let producers = found.ok_or_else(|| refused(&place, ErrorCode::LEADER_NOT_AVAILABLE, None))??;
        for first in producers.iter().filter_map(|producer| producer.transaction_start) {
            self.losses.insert(format!("The transaction from offset {first} of {place} is aborted, because its outcome may be among the lost offsets."));
        }
        self.lane(history).abort(&producers, epoch);
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), BackupError> {
        let Restore { archive, topics, .. } = self.restore;
        for history in self.lanes.keys().copied().collect::<Vec<_>>() {
            let Lane { span, end, .. } = *self.lane(history);
            if end < span.copied {
                self.pass_hole(history, span.copied, LeaderEpoch(span.epoch)).await?;
                let offsets = offsets_of(&self.lane(history).place, &(end..span.copied));
                self.losses.insert(format!("The backup lacks {offsets}."));
            }
            let lane = self.lane(history);
            let additions = if lane.place.partition == 0 { &topics[&lane.place.topic].additions[..] } else { &[] };
            lane.finish(additions, archive.host().clock.wall().0);
            // Each leader confirms its end once more, because one may have changed since its last batch.
            lane.queued.push(Bytes::new());
        }
        self.send().await
    }

    /// Sends what is queued, and asks for the ends that are unknown.
    async fn send(&mut self) -> Result<(), BackupError> {
        let mut by_leader: BTreeMap<BrokerId, Vec<&mut Lane>> = BTreeMap::new();
        for lane in self.lanes.values_mut().filter(|lane| lane.confirmed < 0 || !lane.queued.is_empty()) {
            by_leader.entry(lane.leader).or_default().push(lane);
        }
        let calls: Vec<_> =
            by_leader.into_iter().map(|(leader, lanes)| call(&self.restore.client, leader, lanes)).collect();
        try_join_all(calls).await.map(drop)
    }
}

async fn call(client: &Client, leader: BrokerId, mut lanes: Vec<&mut Lane>) -> Result<(), BackupError> {
    let body = |lane: &mut &mut Lane| {
        let mut bytes = RestoredBatches { from: Offset(lane.confirmed), start: Offset(lane.span.start) }.prefix();
        bytes.reserve(lane.queued.iter().map(Bytes::len).sum());
        lane.queued.drain(..).for_each(|batches| bytes.extend_from_slice(&batches));
        bytes
    };
    let bodies: Vec<Vec<u8>> = lanes.iter_mut().map(body).collect();
    let mut request =
        ProduceRequest { transactional_id: None, acks: RESTORE_ACKS, timeout_ms: COMMIT_MS, topic_data: Vec::new() };
    for (lane, body) in lanes.iter().zip(&bodies) {
        let partition_data =
            vec![PartitionProduceData { index: lane.place.partition, records: Some(Records::Bytes(body)) }];
        request.topic_data.push(TopicProduceData {
            name: lane.place.topic.clone().into(),
            topic_id: lane.topic_id,
            partition_data,
        });
    }
    let reply = Box::pin(client.call(&Route::Broker(leader), &request)).await?;
    let response = reply
        .body()
        .map_err(|error| BackupError::Refused(format!("the response of broker {leader} is malformed: {error}")))?;
    let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    for lane in lanes {
        let result = results.next().ok_or_else(|| refused(&lane.place, ErrorCode::UNKNOWN_SERVER_ERROR, None))?;
        if result.error_code != 0 {
            return Err(refused(&lane.place, ErrorCode::from_code(result.error_code), result.error_message.as_deref()));
        }
        if lane.confirmed >= 0 && result.base_offset != lane.end {
            return Err(refused(
                &lane.place,
                ErrorCode::OFFSET_NOT_AVAILABLE,
                Some("Its log ends at another offset than expected."),
            ));
        }
        lane.confirmed = result.base_offset;
        lane.end = result.base_offset;
    }
    Ok(())
}

fn refused(place: &TopicPartition, code: ErrorCode, message: Option<&str>) -> BackupError {
    RequestError::Refused { subject: format!("partition {place}"), code, message: message.map(str::to_owned) }.into()
}
