//! The cluster as facts: what the committed metadata records say, cheap to copy and to share.

mod apply;
mod delta;
mod kept;
mod memory;
pub mod node;
pub mod partition;
mod snapshot;

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_messages::records::metadata::{DelegationTokenRecord, MetadataRecord};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use ottla_wire::sasl::scram::{Credential, ScramMechanism};

pub use apply::ImageFault;
pub use delta::{Delta, TopicChange};
pub use kept::Entity as QuotaEntity;
pub use node::{Broker, Controller, NodeEndpoint};
pub use partition::{Brokers, Directories, Leadership, NO_LEADER, Partition};

use crate::acl::Rules;
use crate::features::{METADATA_VERSION, MetadataVersion};
use crate::settings::describe::Configs;
use crate::shared_map::SharedMap;
use kept::Kept;

/// One topic.
#[derive(Clone, PartialEq, Debug)]
pub struct Topic {
    /// Its name.
    pub name: Arc<str>,
    /// Its id; a topic made again under the same name has another one.
    pub id: Uuid,
    /// Its partitions.
    pub partitions: BTreeMap<PartitionIndex, Partition>,
}

/// What settings belong to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ConfigResource {
    /// Kafka's number of the kind: 2 topic, 4 broker, 8 broker logger, 16 client metrics, 32 group.
    pub kind: i8,
    /// Name of the topic or group, number of the broker, empty for all brokers.
    pub name: Arc<str>,
}

impl ConfigResource {
    /// Kafka's number of topics.
    pub const TOPIC: i8 = 2;
    /// Kafka's number of brokers.
    pub const BROKER: i8 = 4;
    /// Kafka's number of the loggers of brokers.
    pub const LOGGER: i8 = 8;
    /// Kafka's number of what clients are asked to measure.
    pub const CLIENT_METRICS: i8 = 16;
    /// Kafka's number of groups.
    pub const GROUP: i8 = 32;

    /// A topic's settings.
    #[must_use]
    pub fn topic(name: &str) -> ConfigResource {
        ConfigResource { kind: ConfigResource::TOPIC, name: name.into() }
    }

    /// A group's settings.
    #[must_use]
    pub fn group(name: &str) -> ConfigResource {
        ConfigResource { kind: ConfigResource::GROUP, name: name.into() }
    }

    /// A broker's settings.
    #[must_use]
    pub fn broker(id: BrokerId) -> ConfigResource {
        ConfigResource { kind: ConfigResource::BROKER, name: id.to_string().into() }
    }

    /// The settings of all brokers.
    #[must_use]
    pub fn all_brokers() -> ConfigResource {
        ConfigResource { kind: ConfigResource::BROKER, name: "".into() }
    }
}

/// The next free producer id and who took the last block.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ProducerIds {
    /// Broker that took the last block.
    pub broker: i32,
    /// Its epoch then.
    pub broker_epoch: i64,
    /// First id that nobody has.
    pub next: i64,
}

/// The facts. A copy costs a few counted pointers and does not see later changes.
#[derive(Clone, Debug, Default)]
pub struct Image {
    topics: SharedMap<Arc<str>, Arc<Topic>>,
    names: SharedMap<Uuid, Arc<str>>,
    brokers: Arc<BTreeMap<BrokerId, Arc<Broker>>>,
    controllers: Arc<BTreeMap<BrokerId, Arc<Controller>>>,
    features: Arc<BTreeMap<String, i16>>,
    configs: SharedMap<ConfigResource, Arc<Configs>>,
    producer_ids: ProducerIds,
    acls: Rules,
    kept: Kept,
    /// The partitions without a leader.
    leaderless: SharedMap<(Uuid, PartitionIndex), ()>,
    /// Records of a metadata transaction that has begun and not ended (KIP-868).
    pending: Option<Arc<Vec<MetadataRecord<'static>>>>,
    partitions: usize,
    /// The replicas of all partitions.
    replicas: usize,
}

impl PartialEq for Image {
    fn eq(&self, other: &Image) -> bool {
        self.topics == other.topics
            && self.brokers == other.brokers
            && self.controllers == other.controllers
            && self.features == other.features
            && self.configs == other.configs
            && self.producer_ids == other.producer_ids
            && self.acls == other.acls
            && self.kept == other.kept
            && self.pending == other.pending
    }
}

impl Image {
    /// The topic of this name.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(name)
    }

    /// The topic of this id.
    #[must_use]
    pub fn topic_by_id(&self, id: &Uuid) -> Option<&Arc<Topic>> {
        self.topics.get(&**self.names.get(id)?)
    }

    /// One partition.
    #[must_use]
    pub fn partition(&self, topic: &str, index: PartitionIndex) -> Option<&Partition> {
        self.topic(topic)?.partitions.get(&index)
    }

    /// Every topic, sorted by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.values()
    }

    /// Returns the topics whose names are not below `first`, sorted by name.
    pub fn topics_from<'a>(&'a self, first: &'a str) -> impl Iterator<Item = &'a Arc<Topic>> {
        self.topics.after(move |name| **name < *first).map(|(_, topic)| topic)
    }

    /// Returns the partitions without a leader, with their topics.
    pub(crate) fn leaderless(&self) -> impl Iterator<Item = (&Arc<Topic>, PartitionIndex, &Partition)> {
        self.leaderless.iter().filter_map(|((id, index), ())| {
            let topic = self.topic_by_id(id)?;
            Some((topic, *index, topic.partitions.get(index)?))
        })
    }

    /// Number of topics.
    #[must_use]
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// Number of partitions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// A registered broker.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<Broker>> {
        self.brokers.get(&id)
    }

    /// Every registered broker by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.brokers.values()
    }

    /// Every registered controller by id.
    pub fn controllers(&self) -> impl Iterator<Item = &Arc<Controller>> {
        self.controllers.values()
    }

    /// The finalized level of a feature; 0 when it is not finalized.
    #[must_use]
    pub fn feature(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Every finalized feature by name.
    #[must_use]
    pub fn features(&self) -> &BTreeMap<String, i16> {
        &self.features
    }

    /// The finalized `metadata.version`; the lowest while none is.
    #[must_use]
    pub fn metadata_version(&self) -> MetadataVersion {
        self.features.get(METADATA_VERSION).map_or(MetadataVersion::MIN, |level| MetadataVersion(*level))
    }

    /// The settings of a resource; None when it has none of its own.
    #[must_use]
    pub fn configs(&self, resource: &ConfigResource) -> Option<&Arc<Configs>> {
        self.configs.get(resource)
    }

    /// Returns the settings of a group; None when it has none of its own.
    #[must_use]
    pub fn group_configs(&self, name: &str) -> Option<&Configs> {
        self.configs(&ConfigResource::group(name)).map(|configs| &**configs)
    }

    /// The overrides of a topic; None when it has none.
    #[must_use]
    pub fn topic_configs(&self, name: &str) -> Option<&Arc<Configs>> {
        self.configs.get(&ConfigResource::topic(name))
    }

    /// The next free producer id and who took the last block.
    #[must_use]
    pub fn producer_ids(&self) -> ProducerIds {
        self.producer_ids
    }

    /// Whether a metadata transaction has begun and not ended: its records are not applied yet, and a snapshot would lack
    /// them. A controller that becomes active then has to abort it (KIP-868).
    #[must_use]
    pub fn is_in_transaction(&self) -> bool {
        self.pending.is_some()
    }

    /// The settings of every resource that has some, sorted by kind and name.
    pub fn all_configs(&self) -> impl Iterator<Item = (&ConfigResource, &Configs)> {
        self.configs.iter().map(|(resource, configs)| (resource, &**configs))
    }

    /// Returns the settings of the resources of one kind, sorted by name.
    pub fn configs_of_kind(&self, kind: i8) -> impl Iterator<Item = (&ConfigResource, &Configs)> {
        let onward = self.configs.after(move |resource| resource.kind < kind);
        onward.take_while(move |(resource, _)| resource.kind == kind).map(|(resource, configs)| (resource, &**configs))
    }

    /// Number of client quotas that are stored.
    #[must_use]
    pub fn quota_count(&self) -> usize {
        self.kept.quota_count()
    }

    /// Returns the value of a quota of exactly this entity, whose parts are sorted by their types.
    #[must_use]
    pub fn quota(&self, entity: QuotaEntity, key: &str) -> Option<f64> {
        self.kept.quota(entity, key)
    }

    /// Every stored client quota: the parts of its entity, the quota's name and its value, those of one entity together.
    pub fn quotas(&self) -> impl Iterator<Item = (&QuotaEntity, &str, f64)> {
        self.kept.quotas()
    }

    /// Every stored SCRAM credential: user, Kafka's number of the mechanism, iterations.
    pub fn scram_credentials(&self) -> impl Iterator<Item = (&str, i8, i32)> {
        self.kept.scram()
    }

    /// Returns the mechanisms and iterations of one user's SCRAM credentials.
    pub fn scram_credentials_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = (i8, i32)> {
        self.kept.scram_of(user)
    }

    /// Returns the quotas of the entities whose first part has this type.
    pub(crate) fn quotas_of_type<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (&'a QuotaEntity, &'a str, f64)> {
        self.kept.quotas_of_type(kind)
    }

    /// Every delegation token, expired ones included.
    pub fn tokens(&self) -> impl Iterator<Item = &DelegationTokenRecord<'static>> {
        self.kept.tokens()
    }

    /// The delegation token with this id, even if it has expired.
    #[must_use]
    pub fn token(&self, id: &str) -> Option<&DelegationTokenRecord<'static>> {
        self.kept.token(id)
    }

    /// The SCRAM credential of a user.
    #[must_use]
    pub fn scram_credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        self.kept.credential(mechanism, user)
    }

    /// The access control lists.
    #[must_use]
    pub fn acls(&self) -> &Rules {
        &self.acls
    }
}

#[cfg(test)]
mod tests;
