//! `ottla transactions find-hanging`: open transactions that no coordinator will end.

use super::arguments::FindHanging;
use super::describe::known;
use super::failed;
use crate::failure::Failure;
use crate::output;
use crate::when::now_ms;
use ottla_client::admin::{Brokers, HangingTransactions, ProducerState, Producers, Topics};
use ottla_client::{Admin, Topic, TopicPartition, Wait};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Partitions of one request.
const BATCH: usize = 500;

const HEADERS: [&str; 8] = [
    "Topic",
    "Partition",
    "ProducerId",
    "ProducerEpoch",
    "CoordinatorEpoch",
    "StartOffset",
    "LastTimestamp",
    "Duration(min)",
];

type Open = (TopicPartition, ProducerState);

pub(super) fn run(admin: &Admin, find: &FindHanging) -> Result<(), Failure> {
    if find.topic.is_none() && find.broker_id.is_none() {
        return Err(Failure::new(
            "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search",
        ));
    }
    if find.partition.is_some() && find.topic.is_none() {
        return Err(Failure::new("The --partition argument requires --topic to be provided"));
    }
    let places = places(admin, find)?;
    let timeout = Duration::from_secs(u64::try_from(i64::from(find.max_transaction_timeout) * 60).unwrap_or(0));
    let hanging = admin.list(HangingTransactions::among(open(admin, &places)?, timeout)).wait();
    let hanging = hanging.map_err(|error| failed("Failed to look up the transactions of producers", &error.into()))?;
    print(&hanging);
    Ok(())
}

/// The partitions to search, by the broker that is asked.
fn places(admin: &Admin, find: &FindHanging) -> Result<BTreeMap<BrokerId, Vec<TopicPartition>>, Failure> {
    let topics = match &find.topic {
        Some(topic) => admin.describe(Topic::named(topic)).wait().map(|topic| vec![topic]),
        None => admin.list(Topics::all()).wait(),
    };
    let topics = topics.map_err(|error| failed("Failed to describe 1 topics", &error.into()))?;
    let broker = find.broker_id.map(BrokerId);
    if let Some(id) = broker
        && !admin.list(Brokers::all()).wait()?.iter().any(|broker| broker.id == id)
    {
        return Err(Failure::new(format!("Failed to find broker {id}")));
    }
    let mut places: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
    for topic in topics {
        for partition in topic.partitions {
            let is_wanted = find.partition.is_none_or(|wanted| wanted == partition.partition);
            let asked = match broker {
                Some(broker) => partition.replicas.contains(&broker).then_some(broker),
                None => partition.leader,
            };
            if let Some(asked) = asked.filter(|_| is_wanted) {
                let place = TopicPartition::new(topic.name.as_str(), partition.partition);
                places.entry(asked).or_default().push(place);
            }
        }
    }
    Ok(places)
}

/// The producers with an open transaction.
fn open(admin: &Admin, places: &BTreeMap<BrokerId, Vec<TopicPartition>>) -> Result<Vec<Open>, Failure> {
    let mut open = Vec::new();
    for (broker, places) in places {
        for batch in places.chunks(BATCH) {
            let producers = known(admin, Producers::of(batch.iter().cloned()).at(*broker)).map_err(|trouble| {
                let count = batch.len();
                failed(&format!("Failed to describe producers for {count} partitions on broker {broker}"), &trouble)
            })?;
            open.extend(producers.into_iter().filter(|(_, producer)| producer.transaction_start.is_some()));
        }
    }
    Ok(open)
}

fn print(hanging: &[Open]) {
    hanging.iter().for_each(|(place, producer)| super::describe::report(place, producer));
    let now = now_ms();
    let rows: Vec<_> = hanging
        .iter()
        .map(|(place, producer)| {
            [
                place.topic.clone(),
                place.partition.to_string(),
                producer.producer.to_string(),
                producer.producer_epoch.to_string(),
                producer.coordinator_epoch.unwrap_or(-1).to_string(),
                producer.transaction_start.unwrap_or(-1).to_string(),
                producer.last_timestamp_ms.to_string(),
                ((now - producer.last_timestamp_ms) / 60_000).to_string(),
            ]
        })
        .collect();
    output::table(&HEADERS, &rows);
}
