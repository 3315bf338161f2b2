//! The value of an inventory. Backups store it as JSON, so a new field needs a default.

use crate::query::{GroupOffsets, Settings};
use crate::registry::Schemas;
use ottla_client::TopicPartition;
use ottla_client::admin::{Acl, QuotaEntity};
use ottla_metadata::mirror::MirrorTopic;
use ottla_metadata::settings::describe::Configs;
use ottla_wire::Uuid;
use ottla_wire::ids::LeaderEpoch;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

/// What a cluster holds beside its records. The inventories of an idle cluster are equal.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The topics in the scope.
    pub topics: BTreeMap<String, Topic>,
    /// The names of the topics outside the scope.
    pub other_topics: BTreeSet<String>,
    /// The groups of all types, with their offsets in [`Inventory::topics`].
    pub groups: BTreeMap<String, Group>,
    /// The transactions that began below the ends of their partitions, and were still open afterwards.
    pub transactions: Vec<OpenTransaction>,
    /// The ACLs.
    pub acls: BTreeSet<Acl>,
    /// What holds for a resource without ACLs.
    pub without_acl: WithoutAcl,
    /// The quotas, by names such as `producer_byte_rate of user=alice`.
    pub quotas: BTreeMap<String, Limit>,
    /// The users with a SCRAM password, which no client can read.
    pub users: BTreeSet<String>,
    /// The settings of one broker that applications depend on, and that no topic or group has.
    pub broker_settings: Configs,
    /// The content of the schema registry, if one was named and could be read.
    pub schemas: Option<Schemas>,
    /// What could not be read. The other fields may lack anything that is named here.
    pub unseen: Vec<Unseen>,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Topic {
    /// Its id, which is zero before Kafka 2.8.
    #[serde(with = "id_as_text")]
    pub id: Uuid,
    /// Its partitions by number.
    pub partitions: Vec<Partition>,
    /// Its settings, unless they are unseen.
    pub settings: Option<Settings>,
}

/// A partition. An offset that is unseen is None.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Partition {
    /// The log start offset, at most `end`.
    pub start: Option<i64>,
    /// The high watermark.
    pub end: Option<i64>,
    /// The epoch of its leader, which is negative if the server has none.
    pub leader_epoch: i32,
    /// The number of its replicas.
    pub replicas: usize,
}

/// A group of any type.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Group {
    /// `classic`, `consumer`, `share` or `streams`. It is empty before Kafka 3.8, and if the group has only settings.
    pub kind: String,
    /// Whether it is known to have members. Kafka lists that from 2.6 on.
    pub has_members: bool,
    /// Its offsets. Those of a share group are its start offsets.
    #[serde(with = "offsets_by_topic")]
    pub offsets: GroupOffsets,
    /// Its own settings, and the effective ones of its type.
    pub settings: Settings,
}

/// The oldest open transaction of a partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OpenTransaction {
    /// The topic.
    pub topic: String,
    /// The number of the partition.
    pub partition: i32,
    /// Its first offset, which is the last stable offset.
    pub first_offset: i64,
    /// Whether it is older than any transaction may be, and no coordinator shows it (KIP-664).
    pub is_hanging: bool,
}

/// Who may use a resource that has no ACL.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WithoutAcl {
    /// The ACLs or the settings of the brokers were not read.
    #[default]
    Unknown,
    /// Everyone, because the cluster has no authorizer.
    NoAuthorizer,
    /// Everyone, by `allow.everyone.if.no.acl.found`.
    Everyone,
    /// That setting has a value, which Apache Kafka hides.
    PerhapsEveryone,
    /// Only super users.
    SuperUsers,
}

/// One value of an entity's quotas.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Limit {
    /// The user, client or address.
    pub entity: QuotaEntity,
    /// Kafka's name of the quota.
    pub key: String,
    /// Its value.
    pub value: f64,
}

/// A part of an inventory.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// The list of topics.
    Topics,
    /// The settings of a topic.
    TopicSettings,
    /// The starts and ends of a topic's partitions.
    Ends,
    /// Whether the open transactions of a topic hang.
    Transactions,
    /// The list of groups.
    Groups,
    /// The offsets of a group.
    Offsets,
    /// The settings of a group.
    GroupSettings,
    /// The ACLs.
    Acls,
    /// The quotas.
    Quotas,
    /// The users with SCRAM passwords.
    Users,
    /// The settings of the brokers.
    BrokerSettings,
    /// The schema registry.
    Schemas,
}

/// Something that could not be read.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Unseen {
    /// The part.
    pub part: Part,
    /// The topic or group, if only one is concerned.
    pub name: Option<String>,
    /// The error, or None if the server has no request for this part.
    pub cause: Option<String>,
}

impl Inventory {
    /// Returns whether a part was read, apart from single topics or groups.
    #[must_use]
    pub fn has_seen(&self, part: Part) -> bool {
        !self.unseen.iter().any(|unseen| unseen.part == part && unseen.name.is_none())
    }

    /// Returns whether a part was read for a topic or group.
    #[must_use]
    pub fn has_seen_of(&self, part: Part, name: &str) -> bool {
        !self.unseen.iter().any(|unseen| unseen.part == part && unseen.name.as_deref().is_none_or(|own| own == name))
    }

    /// Returns the partitions of all topics.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &Partition)> {
        self.topics.iter().flat_map(|(name, topic)| {
            (0..).zip(&topic.partitions).map(move |(number, partition)| (TopicPartition::new(name, number), partition))
        })
    }

    /// Returns one partition.
    #[must_use]
    pub fn partition(&self, place: &TopicPartition) -> Option<&Partition> {
        self.topics.get(&place.topic)?.partitions.get(usize::try_from(place.partition).ok()?)
    }

    pub(super) fn partition_mut(&mut self, place: &TopicPartition) -> Option<&mut Partition> {
        self.topics.get_mut(&place.topic)?.partitions.get_mut(usize::try_from(place.partition).ok()?)
    }

    /// Records that something could not be read. The partitions of a topic share one entry.
    pub(crate) fn miss(&mut self, part: Part, name: Option<&str>, cause: &dyn Display) {
        if self.unseen.last().is_none_or(|last| last.part != part || last.name.as_deref() != name) {
            let cause = Some(cause.to_string().trim_end_matches('.').to_owned());
            self.unseen.push(Unseen { part, name: name.map(str::to_owned), cause });
        }
    }
}

impl Topic {
    /// Returns the highest leader epoch of its partitions.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.partitions.iter().map(|partition| partition.leader_epoch).max().unwrap_or(0))
    }

    /// Returns its mirror settings, if it is or was a mirror topic.
    #[must_use]
    pub fn mirror(&self) -> Option<MirrorTopic> {
        MirrorTopic::of(&self.settings.as_ref()?.overrides)
    }
}

impl Group {
    /// Returns whether it is a share group.
    #[must_use]
    pub fn is_share(&self) -> bool {
        self.kind == crate::query::SHARE
    }
}

impl Display for Unseen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.part {
            Part::Topics => "topics",
            Part::TopicSettings => "topic settings",
            Part::Ends => "log offsets",
            Part::Transactions => "ages of open transactions",
            Part::Groups => "groups",
            Part::Offsets => "group offsets",
            Part::GroupSettings => "group settings",
            Part::Acls => "ACLs",
            Part::Quotas => "quotas",
            Part::Users => "SCRAM users",
            Part::BrokerSettings => "broker settings",
            Part::Schemas => "schemas",
        })?;
        write!(f, " ({})", self.cause.as_deref().unwrap_or("this server does not list them"))
    }
}

mod id_as_text {
    use ottla_wire::Uuid;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(id: &Uuid, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(id)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(input: D) -> Result<Uuid, D::Error> {
        Uuid::parse(&String::deserialize(input)?).ok_or_else(|| Error::custom("a topic id is malformed"))
    }
}

mod offsets_by_topic {
    use crate::query::GroupOffsets;
    use ottla_client::{Committed, TopicPartition, by_topic};
    use serde::{Deserialize, Deserializer, Serializer};
    use std::collections::BTreeMap;

    pub(super) fn serialize<S: Serializer>(offsets: &GroupOffsets, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(by_topic(offsets))
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(input: D) -> Result<GroupOffsets, D::Error> {
        let mut offsets = GroupOffsets::new();
        for (topic, partitions) in BTreeMap::<String, Vec<(i32, Committed)>>::deserialize(input)? {
            offsets
                .extend(partitions.into_iter().map(|(number, offset)| (TopicPartition::new(&topic, number), offset)));
        }
        Ok(offsets)
    }
}
