//! Keeps the remote logs up to date: creates the metadata topic when it is needed, and runs a reader for each leader.

use super::work::Work;
use super::{checkpoint, reader};
use crate::tier::Reserve;
use futures_util::future::join_all;
use ottla_metadata::concerns::unserved_tiering;
use ottla_metadata::internal::{REMOTE_LOG_METADATA, remote_log_metadata};
use ottla_tier::plan::TierRules;
use ottla_tier::shard::Position;
use ottla_wire::ids::{BrokerId, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time between two attempts to create the topic.
const CREATE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time of one attempt.
const CREATE_MAX: Duration = Duration::from_secs(5);

/// Time between two looks at the retention of the topic, and at its room.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// The metadata topic in an image.
#[derive(PartialEq, Eq)]
struct Layout {
    id: Uuid,
    /// The leader of each partition.
    leaders: Vec<BrokerId>,
}

fn layout(work: &Work) -> Option<Layout> {
    let image = work.cluster.image();
    let topic = image.topic(REMOTE_LOG_METADATA)?;
    Some(Layout { id: topic.id, leaders: topic.partitions.values().map(|partition| partition.leader).collect() })
}

pub(super) async fn follow(work: Arc<Work>) {
    let membership = &work.cluster.control.membership;
    while !membership.has_ended() {
        let present = layout(&work);
        switch_topic(&work, present.as_ref().map(|layout| layout.id)).await;
        tokio::select! {
            biased;
            () = membership.until_shown(|| layout(&work) != present) => {}
            () = use_topic(&work, present.as_ref()) => {}
        }
    }
}

/// Starts from the checkpoint if the topic is another than before.
async fn switch_topic(work: &Work, id: Option<Uuid>) {
    let before = *work.followed.lock();
    if before == id {
        return;
    }
    if before.is_some() {
        tracing::error!(
            "{REMOTE_LOG_METADATA} was deleted, so the remote records of all topics cannot be found; their objects stay in the \
             store"
        );
    }
    let stored = match id {
        Some(id) => checkpoint::read(work, id).await,
        None => None,
    };
    let mut stored = stored.unwrap_or_default().into_iter();
    let mut followed = work.followed.lock();
    work.tier.logs.shards().for_each(|shard| work.tier.logs.replace(shard, stored.next().unwrap_or_default()));
    *followed = id;
}

/// Runs until it is dropped.
async fn use_topic(work: &Work, layout: Option<&Layout>) {
    let logs = &work.tier.logs;
    match layout {
        None => {
            logs.shards().for_each(|shard| logs.apply(shard, Vec::new(), Position::default(), Offset(0)));
            create_when_needed(work).await;
        }
        Some(layout) if layout.leaders.len() == logs.shards().len() => {
            let mut by_leader = BTreeMap::<BrokerId, Vec<PartitionIndex>>::new();
            logs.shards()
                .zip(&layout.leaders)
                .for_each(|(shard, leader)| by_leader.entry(*leader).or_default().push(shard));
            join_all(by_leader.iter().map(|(leader, shards)| reader::read(work, layout.id, *leader, shards))).await;
        }
        Some(_) => {
            logs.shards().for_each(|shard| logs.unload(shard));
            let reason = work.setting(|config| unserved_tiering(&work.cluster.image(), Some(config)));
            tracing::error!("tiered storage has stopped: {}", reason.unwrap_or_default());
        }
    }
    std::future::pending().await
}

/// Creates the topic once this broker has a tiered partition. By then a new cluster has its brokers for the replicas.
async fn create_when_needed(work: &Work) {
    let mut has_warned = false;
    loop {
        let mut is_needed = false;
        work.storage.registry().each_topic(|topic| is_needed |= topic.tier_rules.tiering.is_some());
        if is_needed {
            let config = work.setting(|config| config.metadata_topic.clone());
            let wanted = remote_log_metadata(&config, work.cluster.is_alone());
            if let Err(refusal) = work.cluster.create_if_absent(wanted, CREATE_MAX).await
                && refusal.code != ErrorCode::REQUEST_TIMED_OUT
                && !has_warned
            {
                has_warned = true;
                let remedy = if refusal.code == ErrorCode::TOPIC_AUTHORIZATION_FAILED {
                    "add the principal of the brokers to super.users, or allow it to create, read and write the topic"
                        .into()
                } else {
                    format!(
                        "start more brokers, or lower {}remote.log.metadata.topic.replication.factor",
                        config.prefix
                    )
                };
                tracing::warn!(
                    code = refusal.code.name(),
                    reason = refusal.message.as_deref().unwrap_or_default(),
                    "no segment is copied until {REMOTE_LOG_METADATA} can be created: {remedy}"
                );
            }
        }
        work.host.sleep(CREATE_INTERVAL).await;
    }
}

/// Sees to it that the topic can be written after the disks have filled.
pub(super) async fn keep_room(work: Arc<Work>) {
    let mut reserve = Reserve::default();
    loop {
        for dir in work.storage.dirs() {
            if !dir.lacks_room() {
                reserve.hold(&work.host, &dir).await;
            } else if reserve.may_hold(&dir) && work.tier.objects.check().await.is_ok() {
                // Before the store is back, commits of offsets and topics without tiering would use the room up.
                reserve.release(&work.host, &dir).await;
            }
        }
        work.host.sleep(LOOK_INTERVAL).await;
    }
}

/// Warns when the settings of the topic begin to endanger remote records. They are not refused, because Kafka documents a
/// limited retention of this topic.
pub(super) async fn watch_retention(work: Arc<Work>) {
    let mut has_warned = false;
    loop {
        let endangered = endangered_topic(&work);
        if let Some(topic) = endangered.as_ref().filter(|_| !has_warned) {
            tracing::warn!(
                "{REMOTE_LOG_METADATA} may delete records before the remote segments of topic {topic} expire, and those \
                 segments are then lost: set retention.ms=-1, retention.bytes=-1 and cleanup.policy=delete on \
                 {REMOTE_LOG_METADATA}"
            );
        }
        has_warned = endangered.is_some();
        work.host.sleep(LOOK_INTERVAL).await;
    }
}

/// Returns a tiered topic of this broker whose segments may outlast their records in the metadata topic.
fn endangered_topic(work: &Work) -> Option<Arc<str>> {
    let image = work.cluster.image();
    let config = work.storage.topic_config(&image, image.topic(REMOTE_LOG_METADATA)?);
    let own = TierRules::of(&config);
    let is_endangered = |rules: &TierRules| {
        let outlasts = own.retention_ms.is_some_and(|limit| rules.retention_ms.is_none_or(|kept| kept >= limit));
        // The records have no keys, so compaction removes them all.
        rules.tiering.is_some() && (outlasts || own.retention_bytes.is_some() || config.compact)
    };
    let mut found = None;
    work.storage.registry().each_topic(|topic| {
        if is_endangered(&topic.tier_rules) {
            found = Some(topic.name.clone());
        }
    });
    found
}
