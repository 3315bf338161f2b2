//! Three brokers with 32 workers each, under concurrent idempotent producers and consumer groups.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use crate::three_nodes::{PATIENCE, ThreeNodes};
use ottla_client::{Client, NewRecord, Start, Topic};
use ottla_host::Runtime;
use std::collections::BTreeMap;
use tokio::task::JoinSet;

const WORKERS: usize = 32;
const PRODUCERS: usize = 16;
const GROUPS: usize = 4;
const PARTITIONS: usize = 6;

/// The values of each partition, by offset.
type Logs = BTreeMap<(i32, i64), String>;

/// Sends `count` records in small batches, several at a time. Returns the acknowledged values with their places.
async fn produce(bootstrap: String, number: usize, count: usize) -> Logs {
    let client = Client::connect(&bootstrap).await.unwrap();
    let config = client.producer().set("enable.idempotence", true).set("linger.ms", 0).set("batch.size", 100);
    let producer = config.start().await.unwrap();
    let mut deliveries = Vec::new();
    for sequence in 0..count {
        let value = format!("{number} {sequence}");
        let record = NewRecord::to("t").partition((sequence % PARTITIONS) as i32).value(value.as_str());
        deliveries.push((producer.enqueue(record).await.unwrap(), value));
    }
    let (mut acknowledged, mut last) = (Logs::new(), BTreeMap::new());
    for (delivery, value) in deliveries {
        let receipt = delivery.await.unwrap();
        let offset = receipt.offset.expect("no batch is so old that the broker has forgotten it");
        assert!(last.insert(receipt.partition, offset) < Some(offset), "{value} has overtaken an earlier record");
        acknowledged.insert((receipt.partition, offset), value);
    }
    acknowledged
}

/// Reads `count` records as the only member of a group, and commits on the way.
async fn consume(bootstrap: String, number: usize, count: usize) -> Logs {
    let client = Client::connect(&bootstrap).await.unwrap();
    let builder = client.consumer(&format!("group {number}")).topics(["t"]).start_at(Start::Earliest);
    let mut consumer = builder.start().await.unwrap();
    let (mut read, mut next) = (Logs::new(), BTreeMap::new());
    while read.len() < count {
        let record = consumer.next().await.unwrap().unwrap();
        let expected = next.insert(record.partition, record.offset + 1).unwrap_or(0);
        assert_eq!(record.offset, expected, "partition {}", record.partition);
        read.insert((record.partition, record.offset), record.value().unwrap());
        if read.len().is_multiple_of(500) {
            consumer.commit().await.unwrap();
        }
    }
    consumer.close().await.unwrap();
    read
}

async fn load(bootstrap: String, count: usize) {
    let client = Client::connect(&bootstrap).await.unwrap();
    client.admin().create(Topic::named("t").partitions(PARTITIONS as i32).replicas(3)).await.unwrap();
    let total = PRODUCERS * count;
    let consumers: JoinSet<_> = (0..GROUPS).map(|number| consume(bootstrap.clone(), number, total)).collect();
    let producers: JoinSet<_> = (0..PRODUCERS).map(|number| produce(bootstrap.clone(), number, count)).collect();
    let acknowledged: Logs = producers.join_all().await.into_iter().flatten().collect();
    assert_eq!(acknowledged.len(), total, "two records were acknowledged with one offset");
    for read in consumers.join_all().await {
        assert!(read == acknowledged, "a group has read other records than were acknowledged");
    }
}

/// Runs one round, or as many as `OTTLA_ROUNDS` says. Every second round has durable acknowledgements.
#[test]
fn each_acknowledged_record_is_read_once_and_in_order() {
    let rounds: usize = std::env::var("OTTLA_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    for round in 0..rounds {
        let durable = round % 2 == 1;
        let nodes = ThreeNodes::start(WORKERS, durable);
        let clients = Runtime::start(4).unwrap();
        let load = Box::pin(load(nodes.address(2).to_string(), 300));
        clients.block_on(clients.host().within(PATIENCE, load)).expect("a request was left behind");
        drop(clients);
        nodes.stop();
    }
}

/// Large requests move to the threads for heavy work, and the small ones behind them do not. No sequence numbers keep the order.
#[test]
fn recompressed_batches_keep_their_order_across_threads() {
    let nodes = ThreeNodes::start(1, false);
    let clients = Runtime::start(1).unwrap();
    let load = Box::pin(async {
        let client = Client::connect(&nodes.address(1).to_string()).await.unwrap();
        client
            .admin()
            .create(Topic::named("t").partitions(1).replicas(3).set("compression.type", "gzip"))
            .await
            .unwrap();
        let config =
            client.producer().set("enable.idempotence", false).set("batch.size", 0).set("compression.type", "none");
        let producer = config.start().await.unwrap();
        let first = producer.send(NewRecord::to("t").value("first")).await.unwrap().offset.unwrap();
        let mut deliveries = Vec::new();
        for number in 0..200 {
            let value = "x".repeat(if number % 3 == 0 { 50_000 } else { 1 });
            deliveries.push(producer.enqueue(NewRecord::to("t").value(value.as_str())).await.unwrap());
        }
        for (offset, delivery) in (first + 1..).zip(deliveries) {
            assert_eq!(delivery.await.unwrap().offset, Some(offset));
        }
    });
    clients.block_on(clients.host().within(PATIENCE, load)).expect("a request was left behind");
    drop(clients);
    nodes.stop();
}
