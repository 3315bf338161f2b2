//! `ottla transactions describe` and `describe-producers`.

use super::arguments::{Describe, DescribeProducers};
use super::failed;
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output::{self, json};
use crate::when::now_ms;
use ottla_client::admin::{Coordinator, ProducerState, Producers, Transaction, TransactionDescription};
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use serde_json::json;

const TRANSACTION: [&str; 9] = [
    "CoordinatorId",
    "TransactionalId",
    "ProducerId",
    "ProducerEpoch",
    "TransactionState",
    "TransactionTimeoutMs",
    "CurrentTransactionStartTimeMs",
    "TransactionDurationMs",
    "TopicPartitions",
];
const PRODUCERS: [&str; 6] = [
    "ProducerId",
    "ProducerEpoch",
    "LatestCoordinatorEpoch",
    "LastSequence",
    "LastTimestamp",
    "CurrentTransactionStartOffset",
];

pub(super) fn transaction(admin: &Admin, describe: &Describe) -> Result<(), Failure> {
    let id = &describe.transactional_id;
    let (coordinator, found) = find(admin, id).map_err(|trouble| {
        failed(&format!("Failed to describe transaction state of transactional-id `{id}`"), &trouble)
    })?;
    json::item(|| {
        json!({
            "transactional_id": id,
            "coordinator": coordinator.0,
            "producer_id": found.producer.0,
            "producer_epoch": found.producer_epoch,
            "state": found.state,
            "timeout_ms": found.timeout.as_millis(),
            "started_ms": found.started_ms,
            "partitions": json::partitions(&found.partitions),
        })
    });
    let or_none = |time: Option<i64>| time.map_or_else(|| "None".to_owned(), |time| time.to_string());
    let partitions: Vec<String> = found.partitions.iter().map(ToString::to_string).collect();
    let row = [
        coordinator.to_string(),
        id.clone(),
        found.producer.to_string(),
        found.producer_epoch.to_string(),
        found.state,
        found.timeout.as_millis().to_string(),
        or_none(found.started_ms),
        or_none(found.started_ms.map(|start| now_ms() - start)),
        partitions.join(","),
    ];
    output::table(&TRANSACTION, &[row]);
    Ok(())
}

/// A transactional id and the broker that coordinates it.
fn find(admin: &Admin, id: &str) -> Result<(BrokerId, TransactionDescription), Trouble> {
    let found = admin.describe(Transaction::of(id)).wait();
    let found = found.map_err(|error| match error.code() {
        Some(code @ ErrorCode::TRANSACTIONAL_ID_NOT_FOUND) => {
            let what = "DescribeTransactions request for transactionalId";
            Trouble::refused(code, Some(&format!("{what} `{id}` failed because the ID could not be found")))
        }
        Some(_) | None => error.into(),
    })?;
    Ok((admin.describe(Coordinator::of_transaction(id)).wait()?.id, found))
}

pub(super) fn producers(admin: &Admin, describe: &DescribeProducers) -> Result<(), Failure> {
    let place = TopicPartition::new(describe.topic.as_str(), describe.partition);
    let mut producers = Producers::of([place.clone()]);
    if let Some(id) = describe.broker_id {
        producers = producers.at(BrokerId(id));
    }
    let found = known(admin, producers).map_err(|trouble| {
        let broker = describe.broker_id.map_or_else(|| "leader".to_owned(), |id| format!("broker {id}"));
        failed(&format!("Failed to describe producers for partition {place} on {broker}"), &trouble)
    })?;
    found.iter().for_each(|(place, producer)| report(place, producer));
    let rows: Vec<_> = found
        .into_iter()
        .map(|(_, producer)| {
            [
                producer.producer.to_string(),
                producer.producer_epoch.to_string(),
                producer.coordinator_epoch.unwrap_or(-1).to_string(),
                producer.last_sequence.to_string(),
                producer.last_timestamp_ms.to_string(),
                producer.transaction_start.map_or_else(|| "None".to_owned(), |start| start.to_string()),
            ]
        })
        .collect();
    output::table(&PRODUCERS, &rows);
    Ok(())
}

/// The producers that partitions remember; an error if one of the partitions cannot be described.
pub(super) fn known(admin: &Admin, producers: Producers) -> Result<Vec<(TopicPartition, ProducerState)>, Trouble> {
    let mut known = Vec::new();
    for (place, found) in admin.describe(producers).wait()? {
        known.extend(found?.into_iter().map(|producer| (place.clone(), producer)));
    }
    Ok(known)
}

/// Reports a producer of a partition for `--json`.
pub(super) fn report(place: &TopicPartition, producer: &ProducerState) {
    json::item(|| {
        json!({
            "topic": place.topic,
            "partition": place.partition,
            "producer_id": producer.producer.0,
            "producer_epoch": producer.producer_epoch,
            "coordinator_epoch": producer.coordinator_epoch,
            "last_sequence": producer.last_sequence,
            "last_timestamp_ms": producer.last_timestamp_ms,
            "transaction_start_offset": producer.transaction_start,
        })
    });
}
