//! Saves the cluster's metadata and the offsets of groups in the object store, once a topic is tiered.
//!
//! The store logs its failures itself, and whatever was not saved is tried again in the next round.

use super::claim;
use crate::coordinators::Coordinators;
use crate::storage::threads::on_thread;
use crate::tier::noted;
use crate::tier::tasks::work::Work;
use ottla_coordinator::group::{Answer, Command, Groups};
use ottla_coordinator::runtime::Shard;
use ottla_guard::Standing;
use ottla_host::Monotonic;
use ottla_metadata::Image;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_tier::plan::TierRules;
use ottla_tier::restore::{Bucket, GroupOffset, SavedMetadata};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

/// The thread that converts an image.
const THREAD: &str = "tier-save";
/// Maximum time between two looks for changed metadata.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);
/// Multiple of `remote.log.manager.task.interval.ms` after which changed offsets are saved.
const INTERVALS: u32 = 2;
/// Time after which unchanged state is saved again, because a late request of another broker may have replaced it.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// What this broker has saved.
#[derive(Default)]
struct Saved {
    /// An image that has nothing more to save than `metadata`.
    image: Option<Arc<Image>>,
    metadata: Option<SavedMetadata>,
    /// A hash of the offsets in each partition of `__consumer_offsets`.
    offsets: BTreeMap<i32, u64>,
}

pub(in crate::tier::tasks) async fn keep_saving(work: &Work, coordinators: &Coordinators) {
    let clock = &work.host.clock;
    let mut saved = Saved::default();
    let mut refreshed = clock.monotonic();
    let mut offsets_due = Monotonic::default();
    let mut owner = None;
    let mut of_rival = None;
    while !work.is_fenced() {
        let interval = work.setting(|config| config.task_interval);
        work.host.sleep(interval.min(LOOK_INTERVAL)).await;
        let Some(bucket) = claim::bucket(work) else { return };
        let Some(topic_id) = work.cluster.image().topic(REMOTE_LOG_METADATA).map(|topic| topic.id) else { continue };
        if !settle_with_rival(work, &bucket, &mut of_rival).await {
            saved = Saved::default();
            continue;
        }
        if owner != Some(topic_id) {
            match bucket.is_of_former(topic_id).await {
                Ok(false) => owner = Some(topic_id),
                Ok(true) => return warn_of_former(work.cluster.control.cluster_id()),
                Err(_) => continue,
            }
        }
        if clock.monotonic().since(refreshed) >= REFRESH_INTERVAL {
            saved = Saved::default();
            refreshed = clock.monotonic();
        }
        saved.save_metadata(work, &bucket).await;
        if clock.monotonic() >= offsets_due && claim::read(work).await.is_ok() {
            offsets_due = clock.monotonic() + interval.saturating_mul(INTERVALS);
            saved.save_offsets(work, &bucket, coordinators).await;
        }
    }
}

/// Compares a stale cluster with the owner's metadata, and keeps that after a take-over. Returns whether it may be replaced.
async fn settle_with_rival(work: &Work, bucket: &Bucket, of_rival: &mut Option<SavedMetadata>) -> bool {
    if work.tier.standing() == Standing::Stale {
        let own = convert(work, work.cluster.image_cell.load_full()).await;
        let losses = match bucket.metadata().await {
            Ok(Some(found)) => own.losses_against(of_rival.insert(found)),
            Ok(None) => {
                vec!["The owner has saved no metadata, so compare the topics and their retentions yourself.".to_owned()]
            }
            Err(error) => vec![format!("The owner's topics and retentions are unknown: {error}.")],
        };
        *work.tier.losses.lock() = Some(losses);
        return false;
    }
    *work.tier.losses.lock() = None;
    if let Some(metadata) = of_rival
        && claim::confirm(work).await.is_ok()
        && bucket.keep_replaced(metadata, work.host.clock.wall()).await.is_ok()
    {
        *of_rival = None;
    }
    of_rival.is_none()
}

async fn convert(work: &Work, image: Arc<Image>) -> SavedMetadata {
    let storage = work.storage.clone();
    let convert = move || {
        SavedMetadata::of(&image, |topic| {
            noted::agreed(&image, &topic.name, TierRules::of(&storage.topic_config(&image, topic)))
        })
    };
    on_thread(&work.host, THREAD, convert).await
}

fn warn_of_former(id: &str) {
    tracing::error!(
        "the object store has the metadata of a former cluster with this id, so this cluster saves nothing for a restore: \
         get the former one back with `ottla storage format --from-tier`, or delete ottla/{id}/ in the store and restart"
    );
}

impl Saved {
    /// The live broker with the lowest id saves the metadata.
    async fn save_metadata(&mut self, work: &Work, bucket: &Bucket) {
        let image = work.cluster.image_cell.load_full();
        let first = image.brokers().find(|broker| !broker.fenced).map(|broker| broker.id);
        if first != Some(work.cluster.config.node_id) {
            self.image = None;
            self.metadata = None;
            return;
        }
        // A broker that is cut off from the controller must not replace newer metadata.
        if self.image.as_ref() == Some(&image) || !work.confirm_image().await {
            return;
        }
        let image = work.cluster.image_cell.load_full();
        let metadata = convert(work, image.clone()).await;
        if self.metadata.as_ref() != Some(&metadata) {
            // After a failed request, the object may have either content.
            self.image = None;
            self.metadata = None;
            if claim::confirm(work).await.is_err() || bucket.save_metadata(&metadata).await.is_err() {
                return;
            }
        }
        self.image = Some(image);
        self.metadata = Some(metadata);
    }

    async fn save_offsets(&mut self, work: &Work, bucket: &Bucket, coordinators: &Coordinators) {
        let before = std::mem::take(&mut self.offsets);
        for (index, shard) in coordinators.groups.all() {
            let Some(offsets) = survey(work, &shard).await else { continue };
            let mut hasher = DefaultHasher::new();
            offsets.hash(&mut hasher);
            let hash = hasher.finish();
            if before.get(&index) == Some(&hash)
                || claim::ask_guard(work).await.is_ok() && bucket.save_offsets(index, &offsets).await.is_ok()
            {
                self.offsets.insert(index, hash);
            }
        }
    }
}

/// Returns all offsets of a coordinator, or None if it is loading or has moved.
async fn survey(work: &Work, shard: &Shard<Groups>) -> Option<Vec<GroupOffset>> {
    let image = work.cluster.image_cell.load_full();
    let mut offsets = Vec::new();
    let mut after = None;
    loop {
        let Ok(Answer::Surveyed(page)) = shard.ask(Command::Survey(after)).await else { return None };
        after = page.groups.last().map(|last| last.group.clone());
        for group in page.groups {
            offsets.extend(group.offsets.into_iter().filter_map(|(topic, partition, offset)| {
                let topic_id = image.topic(&topic)?.id.to_string();
                Some(GroupOffset {
                    group: group.group.to_string(),
                    topic: topic.to_string(),
                    topic_id,
                    partition,
                    offset,
                })
            }));
        }
        if page.is_last || after.is_none() {
            return Some(offsets);
        }
    }
}
