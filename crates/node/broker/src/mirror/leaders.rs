//! Follows the metadata: which mirror partitions this broker leads, in which state, and which tasks they need.

use super::survey::Survey;
use super::{reports, settings, stop};
use crate::cluster::Cluster;
use crate::partitions::copies::{Copied, Owned};
use crate::storage::Storage;
use ottla_metadata::Image;
use ottla_metadata::mirror::{Mirror, MirrorTopic, State};
use ottla_mirror::partition::{Follower, Rules};
use ottla_replica::Partition;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ids::LeaderEpoch;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

type ById = BTreeMap<PartitionId, Arc<Copied>>;

/// The task that fetches for one mirror.
struct Fetching {
    /// The settings that it was started with.
    mirror: Mirror,
    wake: Arc<Notify>,
    _task: Owned,
}

struct Leaders {
    cluster: Arc<Cluster>,
    storage: Arc<Storage>,
    /// By mirror, for those with a partition that fetches.
    fetching: BTreeMap<String, Fetching>,
    /// By partition and leader epoch.
    stopping: BTreeMap<(PartitionId, LeaderEpoch), Owned>,
    /// The tasks that report and seal, while the cluster has a mirror.
    shared: Vec<Owned>,
}

/// Keeps the tasks of mirrors in line with the metadata, until the broker stops.
pub(super) async fn follow(cluster: Arc<Cluster>, storage: Arc<Storage>) {
    if storage.until_open().await.is_err() {
        return;
    }
    let membership = &cluster.control.membership;
    let mut leaders = Leaders {
        cluster: cluster.clone(),
        storage,
        fetching: BTreeMap::new(),
        stopping: BTreeMap::new(),
        shared: Vec::new(),
    };
    while !membership.has_ended() {
        let image = cluster.image_cell.load_full();
        leaders.take(&image);
        membership.until_shown(|| !Arc::ptr_eq(&image, &cluster.image())).await;
    }
}

impl Leaders {
    fn take(&mut self, image: &Image) {
        let mirrors = Mirror::all(image);
        if mirrors.is_empty() && self.shared.is_empty() {
            return;
        }
        let copies = self.storage.copies.clone();
        let former = copies.by_id.lock().clone();
        let present = self.led(image, &mirrors, &former);
        copies.by_id.lock().clone_from(&present);
        for (id, copy) in former {
            if present.get(&id).is_none_or(|next| !Arc::ptr_eq(next, &copy)) {
                copy.follower.lock().release(None);
            }
        }
        copies.fetched.lock().retain(|name, _| mirrors.iter().any(|mirror| *mirror.name == **name));
        self.fetch(&mirrors, &present);
        self.stop(&present);
        if mirrors.is_empty() {
            self.shared.clear();
        } else if self.shared.is_empty() {
            let tasks = &self.cluster.host.tasks;
            let reports = tasks.spawn("mirror reports", Box::pin(reports::write(self.cluster.clone(), copies.clone())));
            let seals = tasks.spawn("mirror seals", Box::pin(stop::seal(self.cluster.clone(), copies.clone())));
            self.shared = vec![Owned(reports), Owned(seals)];
        }
        copies.changed.notify_one();
    }

    /// Returns the partitions that this broker leads. A stopped one is among them until its last report is written.
    fn led(&self, image: &Image, mirrors: &[Mirror], former: &ById) -> ById {
        let mut led = ById::new();
        let follows_start: Vec<bool> = mirrors.iter().map(settings::follows_start).collect();
        for (name, own) in MirrorTopic::all(image) {
            let found = mirrors.iter().zip(&follows_start).find(|(mirror, _)| mirror.name == own.mirror);
            let (Some((mirror, follows_start)), Some(topic)) = (found, image.topic(name)) else { continue };
            let Some(hosted) = self.storage.registry().by_id(topic.id) else { continue };
            let config = self.storage.topic_config(image, topic);
            let tombstone_time =
                config.compact.then(|| Duration::from_millis(config.delete_retention_ms.unsigned_abs()));
            for (index, fact) in topic.partitions.iter().filter(|(_, fact)| fact.leader == self.cluster.config.node_id)
            {
                let id = PartitionId { topic: topic.id, index: *index };
                let epoch = fact.leader_epoch;
                let is_known = own.state_at(epoch) != State::Stopped || former.contains_key(&id);
                let Some(partition) = hosted.partition(index.0).filter(|_| is_known) else { continue };
                let rules = Rules {
                    epoch,
                    topic_id: own.source_topic_id,
                    recovers: own.recover_epoch == Some(epoch) && !mirror.is_restore(),
                    always_truncates: settings::always_truncates(mirror),
                    follows_start: *follows_start,
                    tombstone_time,
                };
                led.insert(id, self.copy(partition, &own, rules, former.get(&id)));
            }
        }
        led
    }

    /// Returns the partition in the epoch of `rules`. It takes over what this broker knew in the epoch before.
    fn copy(
        &self,
        partition: &Arc<Partition>,
        topic: &MirrorTopic,
        rules: Rules,
        former: Option<&Arc<Copied>>,
    ) -> Arc<Copied> {
        if let Some(same) = former.filter(|former| former.epoch == rules.epoch) {
            same.follower.lock().rules = rules;
            return same.clone();
        }
        let state = topic.state_at(rules.epoch);
        let now = self.cluster.host.clock.monotonic();
        let mut follower = Follower::new(now, rules);
        let former = former.filter(|former| former.state.is_copy() || !state.is_copy());
        if let Some(before) = former.map(|former| former.follower.lock()) {
            follower.lag.clone_from(&before.lag);
            follower.lost_offsets = before.lost_offsets;
        }
        if state == State::Paused {
            follower.lag.forget_source();
        }
        if !state.is_copy() {
            follower.lag.stop(now, partition.view().end());
        }
        Arc::new(Copied {
            partition: partition.clone(),
            mirror: topic.mirror.as_str().into(),
            state,
            epoch: rules.epoch,
            follower: Mutex::new(follower),
            aborted: Mutex::new(former.map(|former| former.aborted.lock().clone()).unwrap_or_default()),
            is_sealed: false.into(),
        })
    }

    fn fetch(&mut self, mirrors: &[Mirror], led: &ById) {
        let mut former = std::mem::take(&mut self.fetching);
        let is_needed = |mirror: &&Mirror| led.values().any(|copy| copy.state.fetches() && *copy.mirror == mirror.name);
        for mirror in
            mirrors.iter().filter(|mirror| !mirror.is_restore()).filter(is_needed).map(settings::of_connections)
        {
            let kept = former.remove(&mirror.name).filter(|fetching| fetching.mirror == mirror);
            let fetching = kept.unwrap_or_else(|| {
                let wake = Arc::new(Notify::new());
                let survey = Survey::new(&self.storage, mirror.clone(), wake.clone());
                let task = Owned(self.cluster.host.tasks.spawn("mirror survey", Box::pin(survey.run())));
                Fetching { mirror, wake, _task: task }
            });
            fetching.wake.notify_one();
            self.fetching.insert(fetching.mirror.name.clone(), fetching);
        }
    }

    fn stop(&mut self, led: &ById) {
        let mut former = std::mem::take(&mut self.stopping);
        for (id, copy) in led.iter().filter(|(_, copy)| copy.state == State::Stopping) {
            let key = (*id, copy.epoch);
            let task = former.remove(&key).unwrap_or_else(|| {
                let host = &self.cluster.host;
                let abort = stop::abort(host.clone(), self.storage.copies.clone(), copy.clone());
                Owned(host.tasks.spawn("mirror stop", Box::pin(abort)))
            });
            self.stopping.insert(key, task);
        }
    }
}
