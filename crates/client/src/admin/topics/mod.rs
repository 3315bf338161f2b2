//! Topics: created, grown, described and deleted.

pub(super) mod elections;
pub(super) mod epochs;
pub(super) mod log_offsets;
pub(super) mod pages;
pub(super) mod positions;
pub(super) mod ranges;
pub(super) mod records;
pub(super) mod true_ends;

use crate::admin::boxed;
use crate::admin::configs::Configs;
use crate::admin::{Admin, Alter, Create, Delete, Describe, List, item, missing, only, read};
use crate::cluster::{RequestError, Route};
use crate::connection::Layouts;
use ottla_host::CollectTree;
use ottla_messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use ottla_messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreatableTopicResult, CreateTopicsRequest,
};
use ottla_messages::delete_topics::{self, DeleteTopicState, DeleteTopicsRequest};
use ottla_messages::describe_topic_partitions::DescribeTopicPartitionsResponsePartition;
use ottla_messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use pages::TopicPages;
use std::collections::BTreeMap;
use std::fmt::Display;

/// Most partitions in one answer, as in Kafka's clients.
const PAGE: i32 = 2000;
/// Leaves the number of partitions or replicas to the cluster.
const BY_CLUSTER: i16 = -1;

/// One topic, with what is to become of it.
#[derive(Clone, Debug)]
pub struct Topic {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    placed: Vec<Vec<BrokerId>>,
    settings: Vec<(String, Option<String>)>,
    page: i32,
}

/// All topics of the cluster.
#[derive(Clone, Copy, Default, Debug)]
pub struct Topics {
    without_internal: bool,
}

/// A topic that has just been created.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreatedTopic {
    /// Its id, zero with brokers before 2.8.
    pub id: Uuid,
    /// Number of partitions, None if the broker does not tell.
    pub partitions: Option<i32>,
    /// Replicas of each partition, None if the broker does not tell.
    pub replicas: Option<i16>,
}

/// A topic as the cluster has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicDescription {
    /// Its name.
    pub name: String,
    /// Its id, zero with brokers before 2.8.
    pub id: Uuid,
    /// Whether it belongs to the cluster itself.
    pub is_internal: bool,
    /// Its partitions, by number.
    pub partitions: Vec<PartitionDescription>,
}

/// A partition as the cluster has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionDescription {
    /// Its number.
    pub partition: i32,
    /// Broker that takes its records, None while there is none.
    pub leader: Option<BrokerId>,
    /// Epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// Brokers that have it, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// Brokers that are in sync.
    pub isr: Vec<BrokerId>,
    /// Brokers that have it but are not running.
    pub offline: Vec<BrokerId>,
    /// Brokers outside of the ISR that may lead without loss (KIP-966), None if the broker does not tell.
    pub eligible: Option<Vec<BrokerId>>,
    /// Brokers that were eligible last, None if the broker does not tell.
    pub last_eligible: Option<Vec<BrokerId>>,
}

impl Topic {
    /// Returns the topic with this name.
    pub fn named(name: impl Into<String>) -> Topic {
        let (placed, settings) = (Vec::new(), Vec::new());
        Topic { name: name.into(), partitions: None, replicas: None, placed, settings, page: PAGE }
    }

    /// Sets the number of partitions. It can only grow. A new topic without it has `num.partitions`.
    #[must_use]
    pub fn partitions(self, count: i32) -> Topic {
        Topic { partitions: Some(count), ..self }
    }

    /// Sets the number of replicas of each partition of a new topic. Without it, there are `default.replication.factor`.
    #[must_use]
    pub fn replicas(self, count: i16) -> Topic {
        Topic { replicas: Some(count), ..self }
    }

    /// Places the next new partition on these brokers, the preferred leader first. Numbers of partitions and replicas follow
    /// from that.
    #[must_use]
    pub fn placed(mut self, brokers: impl IntoIterator<Item = BrokerId>) -> Topic {
        self.placed.push(brokers.into_iter().collect());
        self
    }

    /// Sets a value by Kafka's name.
    #[must_use]
    pub fn set(mut self, name: &str, value: impl Display) -> Topic {
        self.settings.push((name.to_owned(), Some(value.to_string())));
        self
    }

    /// Sets each value in turn, like [`set`](Self::set).
    #[must_use]
    pub fn set_all(self, settings: impl IntoIterator<Item = (impl AsRef<str>, impl Display)>) -> Topic {
        settings.into_iter().fold(self, |topic, (name, value)| topic.set(name.as_ref(), value))
    }

    /// Takes a value back, so that the cluster's default holds.
    #[must_use]
    pub fn unset(mut self, name: &str) -> Topic {
        self.settings.push((name.to_owned(), None));
        self
    }

    /// Has no answer describe more partitions than this. There are as many answers as it takes.
    #[must_use]
    pub fn page(self, partitions: i32) -> Topic {
        Topic { page: partitions, ..self }
    }

    fn subject(&self) -> String {
        format!("topic {}", self.name)
    }

    fn creatable(&self) -> CreatableTopic<'_> {
        let is_placed = !self.placed.is_empty();
        let assignments = (0..).zip(&self.placed).map(|(partition_index, brokers)| CreatableReplicaAssignment {
            partition_index,
            broker_ids: numbers(brokers),
        });
        let given = self.settings.iter().filter(|(_, value)| value.is_some());
        let configs = given.map(|(name, value)| CreatableTopicConfig {
            name: name.as_str().into(),
            value: value.as_deref().map(Into::into),
        });
        CreatableTopic {
            name: self.name.as_str().into(),
            num_partitions: self.partitions.filter(|_| !is_placed).unwrap_or(BY_CLUSTER.into()),
            replication_factor: self.replicas.filter(|_| !is_placed).unwrap_or(BY_CLUSTER),
            assignments: assignments.collect(),
            configs: configs.collect(),
        }
    }

    /// Returns the request to add partitions, None if the number stays.
    fn growth(&self) -> Option<CreatePartitionsTopic<'_>> {
        let placed = self.placed.iter().map(|brokers| CreatePartitionsAssignment { broker_ids: numbers(brokers) });
        let assignments = Some(placed.collect()).filter(|placed: &Vec<_>| !placed.is_empty());
        Some(CreatePartitionsTopic { name: self.name.as_str().into(), count: self.partitions?, assignments })
    }
}

impl Topics {
    /// All topics.
    #[must_use]
    pub fn all() -> Topics {
        Topics::default()
    }

    /// Leaves out topics of the cluster itself.
    #[must_use]
    pub fn without_internal(self) -> Topics {
        Topics { without_internal: true }
    }
}

impl Create for Vec<Topic> {
    type Created = Vec<Result<CreatedTopic, RequestError>>;

    async fn create(self, admin: &Admin) -> Result<Self::Created, RequestError> {
        let topics = self.iter().map(Topic::creatable).collect();
        let request = CreateTopicsRequest { topics, timeout_ms: admin.timeout_ms(), validate_only: false };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        let by_name: BTreeMap<_, _> = response.topics.iter().map(|it| (&*it.name, it)).collect_tree();
        let result = |topic: &Topic| {
            let found = by_name.get(&*topic.name).ok_or_else(|| missing(topic.subject()))?;
            item(topic.subject(), found.error_code, found.error_message.as_deref())?;
            Ok(created(found))
        };
        Ok(self.iter().map(result).collect())
    }
}

impl Create for Topic {
    type Created = CreatedTopic;

    fn create(self, admin: &Admin) -> impl Future<Output = Result<CreatedTopic, RequestError>> + Send {
        boxed(async move { only(vec![self].create(admin).await?) })
    }
}

impl Alter for Vec<Topic> {
    type Altered = Vec<Result<(), RequestError>>;

    /// Adds partitions first, then changes settings. A topic whose partitions cannot be added keeps its settings.
    async fn alter(self, admin: &Admin) -> Result<Self::Altered, RequestError> {
        let mut results: Self::Altered = self.iter().map(|_| Ok(())).collect();
        let topics: Vec<_> = self.iter().filter_map(Topic::growth).collect();
        if !topics.is_empty() {
            let request = CreatePartitionsRequest { topics, timeout_ms: admin.timeout_ms(), validate_only: false };
            let reply = admin.ask(&Route::Controller, &request).await?;
            let response = read(&reply)?;
            for (topic, result) in self.iter().zip(&mut results).filter(|(topic, _)| topic.partitions.is_some()) {
                *result = grown(topic, &response.results);
            }
        }
        let is_next =
            |(topic, result): &(&Topic, &mut Result<(), RequestError>)| result.is_ok() && !topic.settings.is_empty();
        let (changed, results_of_changed): (Vec<_>, Vec<_>) = self.iter().zip(&mut results).filter(is_next).unzip();
        let changes = changed.into_iter().map(|topic| Configs::topic(&topic.name).changed(&topic.settings));
        let altered = changes.collect::<Vec<_>>().alter(admin).await?;
        results_of_changed.into_iter().zip(altered).for_each(|(result, altered)| *result = altered);
        Ok(results)
    }
}

impl Alter for Topic {
    type Altered = ();

    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        only(vec![self].alter(admin).await?)
    }
}

impl Delete for Vec<Topic> {
    type Deleted = Vec<Result<(), RequestError>>;

    async fn delete(self, admin: &Admin) -> Result<Self::Deleted, RequestError> {
        let named = |topic: &Topic| DeleteTopicState { name: Some(topic.name.clone().into()), topic_id: Uuid::ZERO };
        let request = DeleteTopicsRequest {
            topics: self.iter().map(named).collect(),
            topic_names: Vec::new(),
            timeout_ms: admin.timeout_ms(),
        };
        let request = Layouts::of(delete_topics::TOPIC_IDS, request, |older| {
            older.topic_names = older.topics.drain(..).filter_map(|topic| topic.name).collect();
        });
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        let by_name: BTreeMap<_, _> = response.responses.iter().map(|it| (it.name.as_deref(), it)).collect_tree();
        let result = |topic: &Topic| {
            let found = by_name.get(&Some(&*topic.name)).ok_or_else(|| missing(topic.subject()))?;
            item(topic.subject(), found.error_code, found.error_message.as_deref())
        };
        Ok(self.iter().map(result).collect())
    }
}

impl Delete for Topic {
    type Deleted = ();

    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        only(vec![self].delete(admin).await?)
    }
}

impl Describe for Topic {
    type Description = TopicDescription;

    /// Partitions come page by page.
    fn describe(self, admin: &Admin) -> impl Future<Output = Result<TopicDescription, RequestError>> + Send {
        boxed(async move { only(TopicPages::named([self.name]).page(self.page).describe(admin).await?) })
    }
}

impl Describe for Vec<Topic> {
    type Description = Vec<Result<TopicDescription, RequestError>>;

    /// Sends one Metadata request, whose response has no eligible leaders.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let names: Vec<&str> = self.iter().map(|topic| topic.name.as_str()).collect();
        let reply = admin.ask(&Route::Any, &metadata_request(Some(&names))).await?;
        let response = read(&reply)?;
        let by_name: BTreeMap<_, _> = response.topics.iter().map(|topic| (topic.name.as_deref(), topic)).collect_tree();
        let result = |topic: &Topic| {
            let found = by_name.get(&Some(topic.name.as_str())).ok_or_else(|| missing(topic.subject()))?;
            item(topic.subject(), found.error_code, None)?;
            Ok(of_metadata(found))
        };
        Ok(self.iter().map(result).collect())
    }
}

impl List for Topics {
    type Found = Vec<TopicDescription>;

    fn list(self, admin: &Admin) -> impl Future<Output = Result<Vec<TopicDescription>, RequestError>> + Send {
        boxed(async move {
            let reply = admin.ask(&Route::Any, &metadata_request(None)).await?;
            let response = read(&reply)?;
            let shown = response.topics.iter().filter(|topic| !(self.without_internal && topic.is_internal));
            let mut topics: Vec<TopicDescription> = shown.map(of_metadata).collect();
            topics.sort_by(|left, right| left.name.cmp(&right.name));
            Ok(topics)
        })
    }
}

/// Returns a request for these topics, or for all. It creates none.
pub(in crate::admin) fn metadata_request<'a>(topics: Option<&[&'a str]>) -> MetadataRequest<'a> {
    let named = |name: &&'a str| MetadataRequestTopic { name: Some((*name).into()), ..MetadataRequestTopic::default() };
    let topics = topics.map(|names| names.iter().map(named).collect());
    MetadataRequest { topics, allow_auto_topic_creation: false, ..MetadataRequest::default() }
}

fn created(result: &CreatableTopicResult<'_>) -> CreatedTopic {
    CreatedTopic {
        id: result.topic_id,
        partitions: Some(result.num_partitions).filter(|count| *count >= 0),
        replicas: Some(result.replication_factor).filter(|count| *count >= 0),
    }
}

fn grown(topic: &Topic, results: &[CreatePartitionsTopicResult<'_>]) -> Result<(), RequestError> {
    let found = results.iter().find(|result| result.name == topic.name).ok_or_else(|| missing(topic.subject()))?;
    item(topic.subject(), found.error_code, found.error_message.as_deref())
}

fn described(partition: &DescribeTopicPartitionsResponsePartition) -> PartitionDescription {
    PartitionDescription {
        partition: partition.partition_index,
        leader: Some(BrokerId(partition.leader_id)).filter(|id| id.0 >= 0),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        replicas: brokers(&partition.replica_nodes),
        isr: brokers(&partition.isr_nodes),
        offline: brokers(&partition.offline_replicas),
        eligible: partition.eligible_leader_replicas.as_deref().map(brokers),
        last_eligible: partition.last_known_elr.as_deref().map(brokers),
    }
}

fn of_metadata(topic: &MetadataResponseTopic<'_>) -> TopicDescription {
    let partition = |partition: &MetadataResponsePartition| PartitionDescription {
        partition: partition.partition_index,
        leader: Some(BrokerId(partition.leader_id)).filter(|id| id.0 >= 0),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        replicas: brokers(&partition.replica_nodes),
        isr: brokers(&partition.isr_nodes),
        offline: brokers(&partition.offline_replicas),
        eligible: None,
        last_eligible: None,
    };
    let mut partitions: Vec<PartitionDescription> = topic.partitions.iter().map(partition).collect();
    partitions.sort_by_key(|partition| partition.partition);
    let name = topic.name.as_deref().unwrap_or_default().to_owned();
    TopicDescription { name, id: topic.topic_id, is_internal: topic.is_internal, partitions }
}

fn brokers(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn numbers(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.0).collect()
}
