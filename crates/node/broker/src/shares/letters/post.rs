//! Writes a batch to a dead letter topic with acks=all, here or on another broker, and creates such a topic.

use crate::shares::services::Services;
use bytes::Bytes;
use ottla_log::Origin;
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_replica::RequiredAcks;
use ottla_wire::batch::{SharedBatch, ValidBatch};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode, Records, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time of one attempt.
const ATTEMPT_MAX: Duration = Duration::from_secs(15);
const ATTEMPT_MAX_MS: i32 = ATTEMPT_MAX.as_millis() as i32;
/// Time that a new topic is given to appear in this broker's metadata.
const SHOWN_MAX: Duration = Duration::from_secs(2);

/// A partition of a dead letter topic.
pub(super) struct Target {
    pub(super) name: Arc<str>,
    pub(super) id: Uuid,
    pub(super) index: i32,
    pub(super) leader: BrokerId,
    /// `max.message.bytes`.
    pub(super) batch_bytes_max: usize,
}

/// Creates a dead letter topic with the cluster's default size.
pub(super) async fn create_topic(services: &Services, name: &str) -> Result<(), String> {
    let config = |(name, value): (&'static str, &'static str)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    let configs = [("errors.deadletterqueue.group.enable", "true"), ("message.timestamp.type", "CreateTime")];
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: configs.map(config).into(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: ATTEMPT_MAX_MS, validate_only: false };
    let reply = services.letters_controller.call(&request, services.host.clock.monotonic() + ATTEMPT_MAX).await;
    let reply = reply.map_err(|error| error.to_string())?;
    let code = reply.body().map_err(|error| error.to_string())?.topics.first().map(|topic| topic.error_code);
    if code != Some(ErrorCode::TOPIC_ALREADY_EXISTS.code()) {
        check(code).map_err(|reason| format!("it cannot be created: {reason}"))?;
    }
    let is_shown = || services.cluster.image().topic(name).is_some();
    services.host.within(SHOWN_MAX, services.cluster.control.membership.until_shown(is_shown)).await;
    Ok(())
}

/// Returns when the batch is committed.
///
/// Only the listener between brokers knows the principal of this broker's own login. So with an authorizer, the batch
/// takes that way even if this broker is the leader.
pub(super) async fn produce(services: &Services, target: &Target, batch: Vec<u8>) -> Result<(), String> {
    if target.leader != services.config.node_id || services.config.authorizer.is_some() {
        return produce_by_request(services, target, &batch).await;
    }
    let written = services.host.within(ATTEMPT_MAX, produce_here(services, target, batch)).await;
    written.unwrap_or_else(|| Err("its replicas have not confirmed the batch in time".to_owned()))
}

async fn produce_by_request(services: &Services, target: &Target, batch: &[u8]) -> Result<(), String> {
    let connection = services.connection(target.leader).await;
    let connection =
        connection.map_err(|reason| format!("its leader {} cannot be reached: {reason}", target.leader))?;
    let partition_data = vec![PartitionProduceData { index: target.index, records: Some(Records::Bytes(batch)) }];
    let topic_data = vec![TopicProduceData { name: (&*target.name).into(), topic_id: target.id, partition_data }];
    let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms: ATTEMPT_MAX_MS, topic_data };
    let reply = connection.call(&request, None, services.host.clock.monotonic() + ATTEMPT_MAX * 2).await;
    let reply = reply.map_err(|error| error.to_string())?;
    let response = reply.body().map_err(|error| error.to_string())?;
    check(response.responses.iter().flat_map(|topic| &topic.partition_responses).map(|one| one.error_code).next())
}

/// Applies the rules of the topic, as for a batch of any producer.
async fn produce_here(services: &Services, target: &Target, batch: Vec<u8>) -> Result<(), String> {
    let hosted = services.storage.registry().by_id(target.id).ok_or("its log is not open yet")?;
    let partition = hosted.find(target.index).map_err(ErrorCode::text)?;
    let rules = hosted.rules.for_version(ApiVersion(ApiKey::Produce.info().versions.max));
    let bytes = Bytes::from(batch);
    let valid = ValidBatch::check(&bytes, &rules, services.host.clock.wall().0).map_err(|error| error.to_string())?;
    let shared = match hosted.rules.recompression(valid.codec()) {
        None => SharedBatch::new(&bytes, &valid),
        Some(compression) => {
            let bytes = Bytes::from(valid.recompressed(compression, bytes.len()).map_err(|error| error.to_string())?);
            SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).map_err(|error| error.to_string())?)
        }
    };
    let ticket = partition.submit(shared, Origin::Client, RequiredAcks::InSync(hosted.min_insync)).await;
    partition.write_queued();
    let written = ticket.await.map_err(|_| "its log was closed")?.map_err(|error| error.to_string())?;
    partition.flush_as_configured(written.next_offset).await.map_err(|error| error.to_string())?;
    partition.committed(&written).await.map_err(|error| error.to_string())
}

/// Returns the text of the first error code of a response.
fn check(code: Option<i16>) -> Result<(), String> {
    match code.map(ErrorCode::from_code) {
        Some(ErrorCode::NONE) => Ok(()),
        Some(code) => Err(format!("{}: {}", code.name(), code.text())),
        None => Err("the response is empty".to_owned()),
    }
}
