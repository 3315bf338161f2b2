//! DescribeProducers: the idempotent and transactional producers that a partition remembers (KIP-664).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::records::{outcome, replica};
use ottla_messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::check_topic_name;
use ottla_wire::ErrorCode;

/// Describes partition by partition. Followers respond too, so that operators can compare replicas.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeProducersRequest<'a>>,
) -> DescribeProducersResponse<'a> {
    let mut response = DescribeProducersResponse::default();
    for topic in &call.request.topics {
        let invalid = check_topic_name(&topic.name).err();
        let may = call.may(cx, Resource::Topic(&topic.name));
        let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
        for index in &topic.partition_indexes {
            let described = match may {
                _ if invalid.is_some() => Err(ErrorCode::INVALID_TOPIC_EXCEPTION),
                true => describe(cx, &topic.name, *index).await,
                false => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            };
            let (error_code, active_producers) = match described {
                Ok(producers) => (ErrorCode::NONE, producers),
                Err(code) => (code, Vec::new()),
            };
            partitions.push(PartitionResponse {
                partition_index: *index,
                error_code: error_code.code(),
                error_message: invalid.clone().map(Into::into),
                active_producers,
            });
        }
        response.topics.push(TopicResponse { name: topic.name.clone(), partitions });
    }
    response
}

async fn describe(cx: &RequestContext, topic: &str, index: i32) -> Result<Vec<ProducerState>, ErrorCode> {
    let hosted = cx.partitions.topic(topic);
    let partition = replica(cx, hosted.as_deref(), topic, index)?;
    partition.is_readable().map_err(outcome::unavailable)?;
    let producers = partition.when_free(|log| log.producers().collect::<Vec<_>>()).await;
    let shown = producers.into_iter().map(|producer| ProducerState {
        producer_id: producer.producer_id.0,
        producer_epoch: producer.epoch.0.into(),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.open_transaction.map_or(-1, |offset| offset.0),
    });
    Ok(shown.collect())
}
