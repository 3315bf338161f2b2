//! Brokers, topics and partitions.

use crate::error::{NO_TOPIC, RestError, UNKNOWN};
use crate::request::{Answer, Call, Outcome, offset_at};
use ottla_client::admin::{Brokers, Configs, PartitionDescription, TopicDescription, Topics};
use ottla_client::{At, RequestError, Topic, TopicPartition};
use ottla_wire::ErrorCode;
use serde_json::{Map, Value, json};

pub(super) async fn root(_: &Call) -> Outcome {
    Ok(Answer::Json(Map::new().into()))
}

pub(super) async fn brokers(call: &Call) -> Outcome {
    let mut ids: Vec<i32> = call.admin().list(Brokers::all()).await?.iter().map(|broker| broker.id.0).collect();
    ids.sort_unstable();
    Ok(Answer::Json(json!({"brokers": ids})))
}

pub(super) async fn names(call: &Call) -> Outcome {
    let topics = call.admin().list(Topics::all().without_internal()).await?;
    Ok(Answer::Json(topics.into_iter().map(|topic| topic.name).collect()))
}

pub(super) async fn topic(call: &Call) -> Outcome {
    let topic = described(call).await?;
    let settings = call.admin().describe(Configs::topic(&topic.name)).await.map_err(of_topic)?;
    let configs: Map<_, _> = settings.into_iter().map(|setting| (setting.name, setting.value.into())).collect();
    let partitions: Value = topic.partitions.iter().map(shown).collect();
    Ok(Answer::Json(json!({"name": topic.name, "configs": configs, "partitions": partitions})))
}

pub(super) async fn partitions(call: &Call) -> Outcome {
    Ok(Answer::Json(described(call).await?.partitions.iter().map(shown).collect()))
}

pub(super) async fn partition(call: &Call) -> Outcome {
    Ok(Answer::Json(shown(&meant_partition(call).await?)))
}

pub(super) async fn offsets(call: &Call) -> Outcome {
    let place = TopicPartition::new(call.name("topic_name"), meant_partition(call).await?.partition);
    let (beginning, end) = (offset_at(call, &place, At::Earliest).await?, offset_at(call, &place, At::Latest).await?);
    Ok(Answer::Json(json!({"beginning_offset": beginning, "end_offset": end})))
}

/// Returns an error about a topic. v2 has a code of its own for a topic that does not exist.
pub(super) fn of_topic(error: RequestError) -> RestError {
    let is_invalid = error.code() == Some(ErrorCode::INVALID_TOPIC_EXCEPTION);
    let error = RestError::from(error);
    if is_invalid || error.code == UNKNOWN { RestError::new(NO_TOPIC, "Topic not found.") } else { error }
}

async fn described(call: &Call) -> Result<TopicDescription, RestError> {
    call.admin().describe(Topic::named(call.name("topic_name"))).await.map_err(of_topic)
}

async fn meant_partition(call: &Call) -> Result<PartitionDescription, RestError> {
    let number = call.number("partition_id")?;
    described(call)
        .await?
        .partitions
        .into_iter()
        .find(|found| found.partition == number)
        .ok_or_else(RestError::no_partition)
}

fn shown(partition: &PartitionDescription) -> Value {
    let replicas = partition.replicas.iter().map(
        |id| json!({"broker": id.0, "leader": partition.leader == Some(*id), "in_sync": partition.isr.contains(id)}),
    );
    json!({"partition": partition.partition, "leader": partition.leader.map_or(-1, |id| id.0), "replicas": replicas.collect::<Value>()})
}
