//! AddPartitionsToTxn: partitions join a transaction (KIP-98). Up to version 3 producers send it; from version 4 on brokers
//! do, for several transactions at once, or only to verify that partitions belong to them (KIP-890).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Add, Answer, Command, Fault, Producer, TopicPartition};
use crate::api::session::Stage;
use ottla_host::CollectTree;
use ottla_messages::add_partitions_to_txn::{
    self, AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::internal::is_internal_topic;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{PartitionIndex, ProducerEpoch, ProducerId};
use std::collections::BTreeMap;
use std::sync::Arc;

type Codes = BTreeMap<TopicPartition, ErrorCode>;

/// Adds or verifies transaction by transaction.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AddPartitionsToTxnRequest<'a>>,
) -> AddPartitionsToTxnResponse<'a> {
    if !call.version.can(add_partitions_to_txn::BATCHED) {
        return AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: of_client(cx, &call).await,
            ..AddPartitionsToTxnResponse::default()
        };
    }
    if !cx.access.allows(call.peer, Operation::ClusterAction, Resource::Cluster) {
        let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code();
        return AddPartitionsToTxnResponse { error_code, ..AddPartitionsToTxnResponse::default() };
    }
    // Another broker sends these requests for independent producers, so the next request need not wait.
    call.set_stage(Stage::Settled);
    let mut response = AddPartitionsToTxnResponse::default();
    for transaction in &call.request.transactions {
        let add = Add {
            transactional_id: Arc::from(&*transaction.transactional_id),
            producer: Producer {
                id: ProducerId(transaction.producer_id),
                epoch: ProducerEpoch(transaction.producer_epoch),
            },
            partitions: partitions(&transaction.topics).collect_tree(),
            client_version: 2,
            connection: 0,
        };
        let codes = match missing(cx, &add) {
            Some(codes) => codes,
            None if transaction.verify_only => verify(cx, add).await,
            None => add_all(cx, add).await,
        };
        response.results_by_transaction.push(AddPartitionsToTxnResult {
            transactional_id: transaction.transactional_id.clone(),
            topic_results: results(&transaction.topics, &codes),
        });
    }
    response
}

/// Adds the partitions of a producer, or none if one of them cannot be added.
async fn of_client<'a>(
    cx: &RequestContext,
    call: &Call<'a, AddPartitionsToTxnRequest<'a>>,
) -> Vec<AddPartitionsToTxnTopicResult<'a>> {
    let request = &call.request;
    let id = &request.v3_and_below_transactional_id;
    let topics = &request.v3_and_below_topics;
    let add = Add {
        transactional_id: Arc::from(&**id),
        producer: Producer {
            id: ProducerId(request.v3_and_below_producer_id),
            epoch: ProducerEpoch(request.v3_and_below_producer_epoch),
        },
        partitions: partitions(topics).collect_tree(),
        client_version: 0,
        connection: call.peer.connection,
    };
    let codes = if call.may(cx, Resource::TransactionalId(id)) {
        match forbidden(cx, call, &add).or_else(|| missing(cx, &add)) {
            Some(codes) => codes,
            None => add_all(cx, add).await,
        }
    } else {
        all(&add, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    };
    let mut results = results(topics, &codes);
    if !call.version.can(add_partitions_to_txn::PRODUCER_FENCED) {
        // Clients older than KIP-588 know only INVALID_PRODUCER_EPOCH.
        for result in results.iter_mut().flat_map(|topic| &mut topic.results_by_partition) {
            if result.partition_error_code == ErrorCode::PRODUCER_FENCED.code() {
                result.partition_error_code = ErrorCode::INVALID_PRODUCER_EPOCH.code();
            }
        }
    }
    results
}

fn partitions<'r>(topics: &'r [AddPartitionsToTxnTopic<'_>]) -> impl Iterator<Item = TopicPartition> + 'r {
    topics.iter().flat_map(|topic| {
        let name = Arc::<str>::from(&*topic.name);
        topic.partitions.iter().map(move |index| (name.clone(), *index))
    })
}

/// Returns the codes if the client may not write to some of the topics; only brokers write to internal ones.
fn forbidden(cx: &RequestContext, call: &Call<'_, AddPartitionsToTxnRequest<'_>>, add: &Add) -> Option<Codes> {
    let may = |(topic, _): &TopicPartition| {
        !is_internal_topic(topic) && cx.access.allows(call.peer, Operation::Write, Resource::Topic(topic))
    };
    failed(cx, add, may)
}

/// Returns the codes if some of the partitions do not exist.
fn missing(cx: &RequestContext, add: &Add) -> Option<Codes> {
    failed(cx, add, |_| true)
}

/// One partition that fails keeps the others from being added.
fn failed(cx: &RequestContext, add: &Add, may: impl Fn(&TopicPartition) -> bool) -> Option<Codes> {
    let image = cx.cluster.image();
    let exists = |(topic, index): &TopicPartition| {
        image.topic(topic).is_some_and(|topic| topic.partitions.contains_key(&PartitionIndex(*index)))
    };
    let code = |partition: &TopicPartition| match partition {
        partition if !may(partition) => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        partition if !exists(partition) => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        _ => ErrorCode::OPERATION_NOT_ATTEMPTED,
    };
    let codes: Codes = add.partitions.iter().map(|partition| (partition.clone(), code(partition))).collect();
    codes.values().any(|code| *code != ErrorCode::OPERATION_NOT_ATTEMPTED).then_some(codes)
}

fn all(add: &Add, code: ErrorCode) -> Codes {
    add.partitions.iter().map(|partition| (partition.clone(), code)).collect()
}

async fn add_all(cx: &RequestContext, add: Add) -> Codes {
    let id = add.transactional_id.clone();
    let added = cx.coordinators.transaction(&id, Command::Add(add.clone())).await;
    all(&add, added.map_or_else(|fault| fault.code(), |_| ErrorCode::NONE))
}

async fn verify(cx: &RequestContext, add: Add) -> Codes {
    let id = add.transactional_id.clone();
    match cx.coordinators.transaction(&id, Command::Verify(add.clone())).await {
        Ok(Answer::Verified(verified)) => {
            let code = |found: Result<(), Fault>| found.map_or_else(|fault| fault.code(), |()| ErrorCode::NONE);
            verified.into_iter().map(|(partition, found)| (partition, code(found))).collect_tree()
        }
        Ok(_) => all(&add, ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(fault) => all(&add, fault.code()),
    }
}

/// Returns the codes in the order of the request.
fn results<'a>(topics: &[AddPartitionsToTxnTopic<'a>], codes: &Codes) -> Vec<AddPartitionsToTxnTopicResult<'a>> {
    let topic = |topic: &AddPartitionsToTxnTopic<'a>| {
        let name = Arc::<str>::from(&*topic.name);
        let partition = |index: &i32| {
            let code = codes.get(&(name.clone(), *index)).copied().unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR);
            AddPartitionsToTxnPartitionResult { partition_index: *index, partition_error_code: code.code() }
        };
        let results_by_partition = topic.partitions.iter().map(partition).collect();
        AddPartitionsToTxnTopicResult { name: topic.name.clone(), results_by_partition }
    };
    topics.iter().map(topic).collect()
}
