//! Keeps the remote logs up to date: creates the metadata topic when it is needed, and runs a reader for each leader.

use super::work::Work;
use super::{checkpoint, reader};
use futures_util::future::join_all;
use ottla_metadata::concerns::unserved_tiering;
use ottla_metadata::internal::{REMOTE_LOG_METADATA, remote_log_metadata};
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
            let wanted = [remote_log_metadata(&config, work.cluster.is_alone())];
            let created = work.cluster.create_topics(&wanted, CREATE_MAX).await;
            let refusal = created.ok().and_then(|outcomes| outcomes.into_iter().find_map(|(_, made)| made.err()));
            if let Some(refusal) =
                refusal.filter(|refusal| refusal.code != ErrorCode::TOPIC_ALREADY_EXISTS && !has_warned)
            {
                has_warned = true;
                tracing::warn!(
                    code = refusal.code.name(),
                    reason = refusal.message.as_deref().unwrap_or_default(),
                    "no segment is copied until {REMOTE_LOG_METADATA} can be created: start more brokers, or lower \
                     {}remote.log.metadata.topic.replication.factor",
                    config.prefix
                );
            }
        }
        work.host.sleep(CREATE_INTERVAL).await;
    }
}
