//! Adds partitions to a transaction through a coordinator on another broker (AddPartitionsToTxn, KIP-890).

use crate::coordinators::Coordinators;
use ottla_coordinator::machine::Refused;
use ottla_coordinator::transaction::{Fault, command::Add};
use ottla_messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// Maximum time that a coordinator may take.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// Adds the partitions to the ongoing transaction, or only verifies that they belong to it.
pub(super) async fn add(own: &Coordinators, coordinator: BrokerId, add: &Add, verify_only: bool) -> Result<(), Fault> {
    let code = match ask(own, coordinator, &request(add, verify_only)).await {
        Ok(code) => code,
        Err(reason) => {
            tracing::debug!(%coordinator, reason, "a transaction coordinator cannot be asked");
            return Err(Refused::Unavailable.into());
        }
    };
    own.brokers.warn_if_denied(coordinator, "AddPartitionsToTxn", code);
    if code == ErrorCode::NONE { Ok(()) } else { Err(Fault::of_code(code)) }
}

/// Returns the first error of the response, if there is one.
async fn ask(
    own: &Coordinators,
    coordinator: BrokerId,
    request: &AddPartitionsToTxnRequest<'_>,
) -> Result<ErrorCode, String> {
    let connection = own.brokers.connection(coordinator).await?;
    let answer = connection.call(request, None, own.host.clock.monotonic() + ANSWER_MAX).await;
    let reply = answer.map_err(|error| error.to_string())?;
    let response = reply.body().map_err(|error| error.to_string())?;
    if response.error_code != 0 {
        return Ok(ErrorCode::from_code(response.error_code));
    }
    let topics = response.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results);
    let mut codes = topics.flat_map(|topic| &topic.results_by_partition).map(|answer| answer.partition_error_code);
    let Some(first) = codes.next() else { return Err("it has answered nothing".to_owned()) };
    Ok(ErrorCode::from_code(std::iter::once(first).chain(codes).find(|code| *code != 0).unwrap_or(0)))
}

fn request(add: &Add, verify_only: bool) -> AddPartitionsToTxnRequest<'static> {
    let mut topics: Vec<AddPartitionsToTxnTopic<'static>> = Vec::new();
    for (name, index) in &add.partitions {
        match topics.last_mut().filter(|topic| *topic.name == **name) {
            Some(topic) => topic.partitions.push(*index),
            None => {
                topics.push(AddPartitionsToTxnTopic { name: name.to_string().into(), partitions: vec![*index] });
            }
        }
    }
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: add.transactional_id.to_string().into(),
        producer_id: add.producer.id.0,
        producer_epoch: add.producer.epoch.0,
        verify_only,
        topics,
    };
    AddPartitionsToTxnRequest { transactions: vec![transaction], ..AddPartitionsToTxnRequest::default() }
}
