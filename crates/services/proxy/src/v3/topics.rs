//! Topics.

use super::acls::{operations, spelled};
use super::resource::{Resource, ask, check, one_or_list};
use crate::error::{BAD_PAYLOAD, RestError};
use crate::request::{Answer, Call, Fields, Outcome};
use ottla_client::Route as Way;
use ottla_client::admin::{Authorized, Topic, TopicDescription, Topics};
use ottla_messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_net::http::{StatusCode, header, header_value, response};
use ottla_wire::ids::BrokerId;
use serde_json::Value;

const NAME_BYTES_MAX: usize = 249;
const VALIDATION_TIMEOUT_MS: i32 = 30_000;

/// The body that creates a topic.
struct NewTopic {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    /// The brokers of each partition, or nothing if the cluster chooses.
    placed: Vec<Vec<i32>>,
    configs: Vec<(String, String)>,
}

/// What a topic's resource shows.
struct Shown<'a> {
    name: &'a str,
    is_internal: bool,
    partitions: usize,
    replicas: usize,
}

pub(super) async fn show(call: &Call) -> Outcome {
    let mut resources = Vec::new();
    for topic in meant_topics(call, Topics::all().without_internal()).await? {
        let mut allowed = Vec::new();
        if call.query.flag("include_authorized_operations") || call.query.flag("includeAuthorizedOperations") {
            let rights = call.admin().describe(Authorized::topic(&topic.name)).await?;
            allowed.extend(
                operations().filter(|operation| rights.allows(*operation)).map(|operation| spelled(&operation)),
            );
        }
        resources.push(Shown::of(&topic).resource(call, allowed));
    }
    one_or_list(call, "topic_name", "KafkaTopic", resources)
}

pub(super) async fn create(call: &Call) -> Outcome {
    let topic = NewTopic::read(call.fields()?)?;
    let (status, (partitions, replicas)) = match call.fields()?.get("validate_only")? {
        Some(true) => (StatusCode::OK, topic.validate(call).await?),
        Some(false) | None => (StatusCode::CREATED, topic.create(call).await?),
    };
    let [partitions, replicas] = [partitions, replicas.into()].map(|count| usize::try_from(count).unwrap_or(0));
    let resource = Shown { name: &topic.name, is_internal: false, partitions, replicas }.resource(call, Vec::new());
    let location = header_value(resource.url()).ok();
    let mut response = response(status, "application/json", Value::from(resource).to_string());
    response.headers_mut().extend(location.map(|url| (header::LOCATION, url)));
    Ok(Answer::Raw(response))
}

pub(super) async fn grow(call: &Call) -> Outcome {
    let (name, count): (_, i32) = (call.name("topic_name"), call.fields()?.need("partitions_count")?);
    let before = call.admin().describe(Topic::named(name)).await?;
    call.admin().alter(Topic::named(name).partitions(count)).await?;
    // A broker may learn of the new partitions later than this response is sent.
    Ok(Shown { partitions: usize::try_from(count).unwrap_or(0), ..Shown::of(&before) }
        .resource(call, Vec::new())
        .into())
}

pub(super) async fn delete(call: &Call) -> Outcome {
    call.admin().delete(Topic::named(call.name("topic_name"))).await?;
    Ok(Answer::Empty)
}

/// Returns the topic that the path names, or else `all`.
pub(super) async fn meant_topics(call: &Call, all: Topics) -> Result<Vec<TopicDescription>, RestError> {
    Ok(match call.optional("topic_name") {
        Some(name) => vec![call.admin().describe(Topic::named(name)).await?],
        None => call.admin().list(all).await?,
    })
}

impl NewTopic {
    fn read(fields: Fields<'_>) -> Result<NewTopic, RestError> {
        let name: String = fields.need("topic_name")?;
        let has_letters = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if !has_letters || name.len() > NAME_BYTES_MAX || ["", ".", ".."].contains(&name.as_str()) {
            return Err(RestError::new(BAD_PAYLOAD, "Payload error. Invalid topic name."));
        }
        let mut configs = Vec::new();
        for config in fields.objects("configs")? {
            let name: String = config.need("name")?;
            configs.extend(config.get("value")?.map(|value| (name, value)));
        }
        let mut placed = Vec::new();
        if let Some(all) = fields.object("replicas_assignments")? {
            for partition in 0..all.0.len() {
                let gap = || RestError::bad("The keys of replicas_assignments must be the partitions from 0 on.");
                placed.push(all.scalars(&partition.to_string())?.ok_or_else(gap)?);
            }
        }
        Ok(NewTopic {
            name,
            partitions: fields.get("partitions_count")?,
            replicas: fields.get("replication_factor")?,
            placed,
            configs,
        })
    }

    /// Returns the numbers of partitions and replicas.
    async fn create(&self, call: &Call) -> Result<(i32, i16), RestError> {
        let mut topic = self.partitions.into_iter().fold(Topic::named(&self.name), Topic::partitions);
        topic = self.replicas.into_iter().fold(topic, Topic::replicas);
        topic = self.placed.iter().fold(topic, |topic, brokers| topic.placed(brokers.iter().copied().map(BrokerId)));
        topic = topic.set_all(self.configs.clone());
        let created = call.admin().create(topic).await?;
        Ok((created.partitions.or(self.partitions).unwrap_or(0), created.replicas.or(self.replicas).unwrap_or(0)))
    }

    /// Returns what [`NewTopic::create`] would.
    async fn validate(&self, call: &Call) -> Result<(i32, i16), RestError> {
        let assignments = (0..)
            .zip(self.placed.clone())
            .map(|(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids });
        let configs = self.configs.iter().map(|(name, value)| CreatableTopicConfig {
            name: name.as_str().into(),
            value: Some(value.as_str().into()),
        });
        let topic = CreatableTopic {
            name: self.name.as_str().into(),
            num_partitions: self.partitions.filter(|_| self.placed.is_empty()).unwrap_or(-1),
            replication_factor: self.replicas.filter(|_| self.placed.is_empty()).unwrap_or(-1),
            assignments: assignments.collect(),
            configs: configs.collect(),
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: VALIDATION_TIMEOUT_MS, validate_only: true };
        ask(&call.user.client, &Way::Controller, &request, |response| {
            let result = response.topics.first().ok_or_else(|| RestError::missing("The topic's result"))?;
            check(result.error_code, result.error_message.as_deref())?;
            Ok((result.num_partitions, result.replication_factor))
        })
        .await
    }
}

impl Shown<'_> {
    fn of(topic: &TopicDescription) -> Shown<'_> {
        let replicas = topic.partitions.first().map_or(0, |partition| partition.replicas.len());
        Shown { name: &topic.name, is_internal: topic.is_internal, partitions: topic.partitions.len(), replicas }
    }

    fn resource(&self, call: &Call, allowed: Vec<String>) -> Resource {
        let path = format!("/topics/{}", self.name);
        Resource::new(call, "KafkaTopic", &path, Some(&format_args!("/topic={}", self.name)))
            .with("topic_name", self.name)
            .with("is_internal", self.is_internal)
            .with("replication_factor", self.replicas)
            .with("partitions_count", self.partitions)
            .link("partitions", format_args!("{path}/partitions"))
            .link("configs", format_args!("{path}/configs"))
            .link("partition_reassignments", format_args!("{path}/partitions/-/reassignment"))
            .with("authorized_operations", allowed)
    }
}
