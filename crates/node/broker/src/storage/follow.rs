//! Applies image changes to the hosted topics. A change touches only the partitions that it names.

use super::Storage;
use super::backlog::{DiskBacklog, DiskWork};
use super::directories::Place;
use super::lanes::ByDir;
use super::open::Pending;
use super::phase::Abandoned;
use super::room::full_replicas;
use crate::partitions::{PartitionSlot, Rules, Throttled, TopicReplicas, log_config};
use ottla_log::{LogConfig, PartitionName};
use ottla_metadata::image::{NO_LEADER, Partition as Fact};
use ottla_metadata::internal::{is_internal_topic, may_tier};
use ottla_metadata::mirror::{MirrorTopic, State};
use ottla_metadata::settings::Layers;
use ottla_metadata::{ConfigResource, Delta, Image, Topic, TopicConfig};
use ottla_replica::Partition;
use ottla_replica::state::{Assignment, Intake};
use ottla_tier::plan::TierRules;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};

/// The part of a topic that a change affects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Concern {
    /// The whole topic, because it is new or its settings have changed.
    Topic,
    /// These partitions.
    Partitions(BTreeSet<PartitionIndex>),
}

impl Concern {
    fn names(&self, index: PartitionIndex) -> bool {
        match self {
            Concern::Topic => true,
            Concern::Partitions(indexes) => indexes.contains(&index),
        }
    }
}

impl Storage {
    /// Applies a delta, after which the image may be published to clients. Logs may still be created and removed then: see
    /// [`DiskBacklog`]. A change to topics waits until startup has opened all logs.
    ///
    /// # Errors
    /// The broker is stopping, and the change is not applied.
    pub(crate) async fn apply(
        self: &Arc<Self>,
        image: &Image,
        delta: &Delta,
        backlog: &mut DiskBacklog,
    ) -> Result<(), Abandoned> {
        let mut concerns = concerns(image, delta);
        if delta.configs.iter().any(|resource| resource.kind == ConfigResource::BROKER) {
            self.take_settings(image);
            if self.take_topic_defaults(image) {
                concerns.extend(image.topics().map(|topic| (topic.id, Concern::Topic)));
            }
        }
        if !delta.brokers.is_empty() {
            self.follow_brokers(image);
        }
        if !concerns.is_empty() || !delta.deleted.is_empty() {
            self.until_open().await?;
        }
        let mut work = self.withdraw_deleted(delta, backlog);
        let mut hosted = Vec::new();
        for (id, concern) in &concerns {
            let Some(topic) = image.topic_by_id(id) else { continue };
            if self.assign_open(topic, concern).await {
                continue;
            }
            if backlog.is_busy(&topic.name) {
                hosted.extend(self.rehost_busy(image, topic, concern).await);
                backlog.defer(&topic.name, topic.id);
            } else {
                hosted.extend(self.rehost(image, topic, concern, &mut work).await);
            }
        }
        self.start_work(work, backlog).await;
        self.registry.publish(hosted);
        Ok(())
    }

    /// Stops serving the deleted topics, and returns the removals that can begin.
    fn withdraw_deleted(&self, delta: &Delta, backlog: &DiskBacklog) -> DiskWork {
        for hosted in delta.deleted.keys().filter_map(|id| self.registry.withdraw(*id)) {
            tracing::info!(topic = %hosted.name, "topic deleted");
            hosted.open().for_each(|partition| partition.delete());
            self.deleted.lock().push(hosted);
        }
        let mut work = DiskWork::default();
        let ready: Vec<_> = self.deleted.lock().extract_if(.., |topic| !backlog.is_busy(&topic.name)).collect();
        for hosted in ready {
            // Some logs may have been opened after the deletion.
            hosted.open().for_each(|partition| partition.delete());
            work.removed.extend(hosted.open().cloned());
            work.topics.insert(hosted.name.clone());
        }
        work
    }

    /// Builds a topic anew, and adds its new and its former logs to `work`. Returns None if no replica is left here.
    async fn rehost(
        &self,
        image: &Image,
        topic: &Topic,
        concern: &Concern,
        work: &mut DiskWork,
    ) -> Option<Arc<TopicReplicas>> {
        let size = |work: &DiskWork| work.removed.len() + work.pending.values().map(VecDeque::len).sum::<usize>();
        let before = size(work);
        let former = self.registry.by_id(topic.id);
        let hosted = self.host_topic(image, topic, concern, &mut work.pending).await;
        if hosted.is_none() {
            self.registry.withdraw(topic.id);
        }
        for partition in former.iter().flat_map(|former| gone(former, topic, self.config.node_id)) {
            tracing::info!(partition = %partition.view().name(), "the replica has moved to another broker");
            partition.move_away();
            work.removed.push(partition);
        }
        if size(work) > before {
            work.topics.insert(topic.name.clone());
        }
        hosted
    }

    /// Gives the open partitions of a topic with unfinished disk work their roles and settings. Its set of logs has to stay.
    async fn rehost_busy(&self, image: &Image, topic: &Topic, concern: &Concern) -> Option<Arc<TopicReplicas>> {
        let former = self.registry.by_id(topic.id)?;
        let settings = self.topic_config(image, topic);
        let (config, rules) = (self.log_config_of(&settings), Rules::of(&settings, &self.host.reserves));
        let mirror = running_mirror(image, topic);
        let hosted = hosted(&settings, rules, topic, mirror, Some(&former), former.slots.clone());
        for partition in former.open().filter(|partition| concern.names(partition.index())) {
            match topic.partitions.get(&partition.index()).filter(|fact| fact.replicas.contains(self.config.node_id)) {
                Some(fact) => {
                    self.unless_hung(partition, partition.set_config(&config)).await;
                    let assignment = assignment(topic, fact, hosted.min_insync, hosted.mirror.as_deref());
                    self.assign(partition, fact, &assignment).await;
                }
                None => partition.stop_leading(),
            }
        }
        Some(Arc::new(hosted))
    }

    /// Updates the brokers eligible for the ISR, and makes leaders recheck which followers they wait for.
    pub(super) fn follow_brokers(&self, image: &Image) {
        let eligible = image.brokers().filter(|broker| broker.is_active());
        self.context.set_eligible(eligible.map(|broker| (broker.id, broker.epoch)).collect());
        self.registry.each(|_, partition| {
            if partition.leads().is_ok() {
                partition.look();
            }
        });
    }

    /// Updates partitions that stay on this broker, which covers most changes. Returns false, without side effects, if
    /// a partition was added or removed or anything else changed.
    async fn assign_open(&self, topic: &Topic, concern: &Concern) -> bool {
        let Concern::Partitions(indexes) = concern else { return false };
        let hosted = self.registry.by_id(topic.id);
        let mut changed = Vec::new();
        for index in indexes {
            let Some(fact) = topic.partitions.get(index) else { return false };
            let is_here = fact.replicas.contains(self.config.node_id);
            match hosted.as_ref().map(|hosted| hosted.held(*index)) {
                Some(Some(PartitionSlot::Open(partition))) if is_here => changed.push((partition.clone(), fact)),
                Some(Some(PartitionSlot::Broken)) if is_here => {}
                Some(Some(PartitionSlot::Elsewhere)) | None if !is_here => {}
                Some(Some(PartitionSlot::Open(_) | PartitionSlot::Broken | PartitionSlot::Elsewhere) | None) | None => {
                    return false;
                }
            }
        }
        let Some(hosted) = hosted else { return true };
        for (partition, fact) in changed {
            self.assign(&partition, fact, &assignment(topic, fact, hosted.min_insync, hosted.mirror.as_deref())).await;
        }
        true
    }

    async fn assign(&self, partition: &Arc<Partition>, fact: &Fact, assignment: &Assignment) {
        if self.unless_hung(partition, partition.assign(assignment)).await {
            self.tell_assigned(partition, assignment);
        } else if fact.leader != self.config.node_id {
            partition.stop_leading();
        }
        self.compare_directory(partition, fact.directory_of(self.config.node_id));
    }

    /// Returns whether a change of a partition was made. A write to a hung disk holds the partition, and must not hold up the
    /// metadata of the whole broker. The topic is then applied again later.
    async fn unless_hung(&self, partition: &Partition, change: impl Future<Output = ()>) -> bool {
        let dir = partition.view().log_dir().clone();
        tokio::select! {
            biased;
            () = dir.until_hung() => {}
            () = change => return true,
        }
        self.retry_later(partition.topic_id());
        false
    }

    /// Builds a hosted topic from the image and its open logs, and adds the logs to open to `pending`. Returns None if
    /// the topic has no local replica.
    pub(super) async fn host_topic(
        &self,
        image: &Image,
        topic: &Topic,
        concern: &Concern,
        pending: &mut ByDir,
    ) -> Option<Arc<TopicReplicas>> {
        let former = self.registry.by_id(topic.id);
        let settings = self.topic_config(image, topic);
        let (config, min_insync) = (self.log_config_of(&settings), min_insync(&settings));
        let mirror = running_mirror(image, topic);
        let count = topic.partitions.keys().next_back().map_or(0, |last| usize::try_from(last.0 + 1).unwrap_or(0));
        let mut slots: Vec<_> = (0..count).map(|_| OnceLock::from(PartitionSlot::Elsewhere)).collect();
        let mut places = Vec::new();
        for (index, fact) in &topic.partitions {
            let slot = slots.get_mut(usize::try_from(index.0).ok()?)?;
            if !fact.replicas.contains(self.config.node_id) {
                continue;
            }
            if let Some(partition) = former.as_ref().and_then(|former| former.partition(index.0)) {
                if concern.names(*index) {
                    self.unless_hung(partition, partition.set_config(&config)).await;
                    self.assign(partition, fact, &assignment(topic, fact, min_insync, mirror.as_ref())).await;
                }
                *slot = PartitionSlot::Open(partition.clone()).into();
                continue;
            }
            match self.place(topic, *index, fact) {
                Ok(place) => {
                    *slot = OnceLock::new();
                    places.push((*index, place, fact));
                }
                Err(held) => *slot = held.into(),
            }
        }
        if slots.iter().all(|slot| matches!(slot.get(), Some(PartitionSlot::Elsewhere))) {
            return None;
        }
        let rules = Rules::of(&settings, &self.host.reserves);
        let hosted = Arc::new(hosted(&settings, rules, topic, mirror, former.as_deref(), slots.into()));
        for (index, Place { at, dir_name }, fact) in places {
            let assignment = assignment(topic, fact, min_insync, hosted.mirror.as_deref());
            let (config, node) = (config.clone(), self.config.node_id);
            let told = fact.directory_of(node);
            let can_refetch = self.can_refetch(&PartitionName::new(&topic.name, index), fact);
            let one = Pending { hosted: hosted.clone(), index, dir_name, config, assignment, told, can_refetch };
            pending.entry(at).or_default().push_back(one);
        }
        Some(hosted)
    }

    /// Returns the effective settings of a topic, whether or not this broker has replicas of it.
    pub(crate) fn topic_config(&self, image: &Image, topic: &Topic) -> TopicConfig {
        let own = image.topic_configs(&topic.name).map(|configs| &**configs);
        let mut config = TopicConfig::effective(&Layers { topic: own, ..self.layers(image) });
        config.tiering.take_if(|_| self.config.tiering.is_none() || !may_tier(&topic.name));
        config
    }

    fn log_config_of(&self, settings: &TopicConfig) -> Arc<LogConfig> {
        let config = log_config(settings, &self.settings());
        if config == *self.default_config { self.default_config.clone() } else { Arc::new(config) }
    }
}

/// Returns the affected parts of each topic that still exists.
fn concerns(image: &Image, delta: &Delta) -> BTreeMap<Uuid, Concern> {
    let mut concerns = BTreeMap::new();
    for (topic, index) in &delta.partitions {
        let concern = concerns.entry(*topic).or_insert_with(|| Concern::Partitions(BTreeSet::new()));
        if let Concern::Partitions(indexes) = concern {
            indexes.insert(*index);
        }
    }
    let of_configs = delta.configs.iter().filter(|resource| resource.kind == ConfigResource::TOPIC);
    let changed = of_configs.filter_map(|resource| image.topic(&resource.name)).map(|topic| topic.id);
    concerns.extend(changed.map(|topic| (topic, Concern::Topic)));
    concerns.extend(delta.created.iter().map(|topic| (*topic, Concern::Topic)));
    concerns
}

/// Returns the open partitions that the image no longer assigns to this broker.
fn gone(former: &TopicReplicas, topic: &Topic, node: BrokerId) -> Vec<Arc<Partition>> {
    let is_gone = |partition: &&Arc<Partition>| {
        topic.partitions.get(&partition.index()).is_none_or(|fact| !fact.replicas.contains(node))
    };
    former.open().filter(is_gone).cloned().collect()
}

fn min_insync(settings: &TopicConfig) -> usize {
    usize::try_from(settings.min_insync_replicas).unwrap_or(1)
}

fn hosted(
    settings: &TopicConfig,
    rules: Rules,
    topic: &Topic,
    mirror: Option<MirrorTopic>,
    former: Option<&TopicReplicas>,
    slots: Arc<[OnceLock<PartitionSlot>]>,
) -> TopicReplicas {
    TopicReplicas {
        name: topic.name.clone(),
        id: topic.id,
        is_internal: is_internal_topic(&topic.name),
        rules,
        deletes: (settings.delete || !settings.compact) && mirror.is_none(),
        mirror: mirror.map(Box::new),
        min_insync: min_insync(settings),
        throttled: Throttled {
            as_leader: settings.leader_throttled.clone(),
            as_follower: settings.follower_throttled.clone(),
        },
        tier_rules: TierRules::of(settings),
        slots,
        meters: former.map(|former| former.meters.clone()).unwrap_or_default(),
    }
}

fn running_mirror(image: &Image, topic: &Topic) -> Option<MirrorTopic> {
    MirrorTopic::find(image, &topic.name).filter(|mirror| mirror.state != State::Stopped)
}

fn assignment(topic: &Topic, partition: &Fact, min_insync: usize, mirror: Option<&MirrorTopic>) -> Assignment {
    let intake = match mirror.map(|mirror| mirror.state_at(partition.leader_epoch)) {
        None | Some(State::Stopped) => Intake::Open,
        Some(State::Mirroring | State::Paused) => Intake::Mirroring,
        Some(State::Draining) => Intake::Draining,
        Some(State::Stopping) => Intake::Stopping,
    };
    Assignment {
        leader: Some(partition.leader).filter(|leader| *leader != NO_LEADER),
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        replicas: partition.replicas.as_slice().to_vec(),
        isr: partition.isr.as_slice().iter().copied().collect(),
        min_insync,
        intake,
        full: full_replicas(&topic.name, partition),
    }
}
