//! Finds out what became of the batches that a deposed leader has stored and not yet acknowledged.
//!
//! Only this broker has written in the batch's leader epoch. So the new leader has the batch exactly if that epoch ends behind the
//! batch in its log. Once its high watermark has passed the batch too, the acknowledgement is as good as any other.
//!
//! The new leader is queried, because a broker that stops or has lost its replica does not follow it.

use super::Around;
use super::inbox::Inbox;
use super::leader_logs::{LeaderLog, query};
use crate::peers::brokers::Brokers;
use futures_util::future::join_all;
use ottla_host::{CollectTree, Monotonic};
use ottla_metadata::Image;
use ottla_metadata::image::{NO_LEADER, Partition as Fact};
use ottla_metadata::mirror::{MirrorTopic, State};
use ottla_metadata::survey::Question;
use ottla_replica::fetch::PartitionId;
use ottla_replica::{Partition, Written};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Pause between two rounds of queries.
const PAUSE: Duration = Duration::from_millis(10);
/// Time limit of one round.
const ROUND_MAX: Duration = Duration::from_secs(2);
/// Time without a response of a new leader after which the producer is sent there.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// A batch whose produce request waits. The requests in flight bound their number.
pub(super) struct OpenBatch {
    pub(super) partition: Arc<Partition>,
    pub(super) written: Written,
    /// It is dropped if the producer has to send the batch again.
    pub(super) confirmation: oneshot::Sender<()>,
    /// When the wait began, or the new leader last responded.
    pub(super) heard_at: Monotonic,
}

/// Settles open batches for as long as the broker runs.
pub(super) async fn run(around: Arc<Around>, brokers: Brokers, inbox: Arc<Inbox<OpenBatch>>) {
    let mut open: Vec<OpenBatch> = Vec::new();
    loop {
        if open.is_empty() {
            inbox.arrived().await;
        } else {
            around.host.sleep(PAUSE).await;
        }
        open.extend(inbox.take());
        let image = around.image.load_full();
        brokers.follow(&image);
        open.retain(|batch| !batch.confirmation.is_closed() && led_partition(&image, batch).is_some());
        let deadline = around.host.clock.monotonic() + ROUND_MAX;
        let queries =
            questions(&image, &open).into_iter().map(|(leader, asked)| query(&brokers, leader, asked, deadline));
        let logs = join_all(queries).await.into_iter().flatten().flatten().collect_tree();
        open = settle(open, &logs, around.host.clock.monotonic());
    }
}

/// Returns the batch's partition if it has a leader that can commit the batch. The leader of a mirror may truncate it any time.
fn led_partition<'i>(image: &'i Image, batch: &OpenBatch) -> Option<&'i Fact> {
    let topic = image.topic_by_id(&batch.partition.topic_id())?;
    let is_mirror = MirrorTopic::find(image, &topic.name).is_some_and(|mirror| mirror.state != State::Stopped);
    topic.partitions.get(&batch.partition.index()).filter(|fact| fact.leader != NO_LEADER && !is_mirror)
}

/// Returns one question for each partition whose new leader the image shows.
fn questions(image: &Image, open: &[OpenBatch]) -> BTreeMap<BrokerId, BTreeMap<PartitionId, Question>> {
    let mut by_leader = BTreeMap::<_, BTreeMap<_, _>>::new();
    for batch in open {
        let epoch = batch.written.leader_epoch;
        let Some(fact) = led_partition(image, batch).filter(|fact| fact.leader_epoch > epoch) else { continue };
        let id = batch.partition.id();
        let question = Question { topic_id: id.topic, index: id.index, current_epoch: fact.leader_epoch, epoch };
        by_leader.entry(fact.leader).or_default().entry(id).or_insert(question);
    }
    by_leader
}

/// Confirms or drops batches, and returns those that stay open.
fn settle(open: Vec<OpenBatch>, logs: &BTreeMap<PartitionId, LeaderLog>, now: Monotonic) -> Vec<OpenBatch> {
    let mut left = Vec::new();
    let mut unknown = Vec::new();
    for batch in open {
        match logs.get(&batch.partition.id()).filter(|log| log.asked == batch.written.leader_epoch) {
            Some(log) if !log.holds(batch.written.next_offset) => {}
            Some(log) if log.watermark >= batch.written.next_offset => {
                // The request may have timed out.
                let _ = batch.confirmation.send(());
            }
            Some(_) => left.push(OpenBatch { heard_at: now, ..batch }),
            None if now.since(batch.heard_at) < SILENCE_MAX => left.push(batch),
            None => unknown.push(batch.partition),
        }
    }
    if let Some(first) = unknown.first() {
        tracing::warn!(
            partition = %first.view().name(), batches = unknown.len(),
            "no new leader reports whether it has this broker's last batches, so producers without idempotence may write \
             them twice; check the network, and that brokers may read the topic"
        );
    }
    left
}
