//! Markers for partitions that other brokers lead (WriteTxnMarkers).

use crate::partitions::markers::{TransactionEnd, Unmarked};
use crate::peers::brokers::Brokers;
use ottla_coordinator::transaction::command::TopicPartition;
use ottla_host::Host;
use ottla_messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum time that a broker may take for markers: a little more than it waits for them to be committed.
const ANSWER_MAX: Duration = Duration::from_secs(35);

/// Sends markers to `broker` for partitions that it leads. The outcomes are in the order of `partitions`. A marker
/// without a response may have been written, and can be retried.
pub(super) async fn write(
    host: &Host,
    brokers: &Brokers,
    (broker, end): (BrokerId, &TransactionEnd),
    partitions: &[TopicPartition],
) -> Vec<Result<(), Unmarked>> {
    let codes = ask(host, brokers, (broker, end), partitions).await.unwrap_or_else(|reason| {
        tracing::debug!(%broker, reason, "a broker is not told of the end of a transaction; it is tried again");
        BTreeMap::new()
    });
    codes.values().for_each(|code| brokers.warn_if_denied(broker, "WriteTxnMarkers", *code));
    let outcome = |partition: &TopicPartition| match codes.get(&(&*partition.0, partition.1)) {
        Some(&ErrorCode::NONE) => Ok(()),
        Some(code) => Err(Unmarked::Elsewhere(*code)),
        None => Err(Unmarked::Elsewhere(ErrorCode::BROKER_NOT_AVAILABLE)),
    };
    partitions.iter().map(outcome).collect()
}

/// Returns the error code of each partition in the broker's response.
async fn ask<'p>(
    host: &Host,
    brokers: &Brokers,
    (broker, end): (BrokerId, &TransactionEnd),
    partitions: &'p [TopicPartition],
) -> Result<BTreeMap<(&'p str, i32), ErrorCode>, String> {
    let connection = brokers.connection(broker).await?;
    let request = WriteTxnMarkersRequest { markers: vec![marker(end, partitions)] };
    let deadline = host.clock.monotonic() + ANSWER_MAX;
    let reply = connection.call(&request, None, deadline).await.map_err(|error| error.to_string())?;
    let response = reply.body().map_err(|error| error.to_string())?;
    let mut codes = BTreeMap::new();
    for topic in response.markers.iter().flat_map(|marker| &marker.topics) {
        for answer in &topic.partitions {
            let asked =
                partitions.iter().find(|(name, index)| **name == *topic.name && *index == answer.partition_index);
            if let Some((name, index)) = asked {
                codes.insert((&**name, *index), ErrorCode::from_code(answer.error_code));
            }
        }
    }
    Ok(codes)
}

fn marker(end: &TransactionEnd, partitions: &[TopicPartition]) -> WritableTxnMarker<'static> {
    let mut topics: Vec<WritableTxnMarkerTopic<'static>> = Vec::new();
    for (name, index) in partitions {
        match topics.last_mut().filter(|topic| *topic.name == **name) {
            Some(topic) => topic.partition_indexes.push(*index),
            None => {
                let name = name.to_string().into();
                topics.push(WritableTxnMarkerTopic { name, partition_indexes: vec![*index] });
            }
        }
    }
    WritableTxnMarker {
        producer_id: end.producer_id.0,
        producer_epoch: end.producer_epoch.0,
        transaction_result: end.commit,
        topics,
        coordinator_epoch: end.coordinator_epoch,
        transaction_version: i8::try_from(end.transaction_version).unwrap_or(i8::MAX),
    }
}
