//! What users write first, against the cluster that `KAFKA_URL` names, or else a broker of the test's own.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

mod following;
mod groups;
mod membership;
mod oldest;
mod queue;
mod records;
mod redrive;
mod world;

use ottla_client::{At, Client, CommitError, Groups, Lag, NewRecord, Offsets, Start, Topic, json};
use ottla_testing::Broker;
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::time::Duration;

type Ended = Result<(), Box<dyn Error>>;

#[derive(Serialize, Deserialize, PartialEq, Debug)]
struct Order {
    customer: String,
    cents: i64,
}
#[derive(Serialize, Deserialize, PartialEq, Debug)]
struct Invoice {
    cents: i64,
}
json!(Order, Invoice);

/// A client of the cluster, which has these topics. The broker lives as long as the test holds it.
async fn connect(topics: &[&str]) -> Result<(Client, Option<Broker>), Box<dyn Error>> {
    let (client, broker) = world::client().await?;
    for topic in topics {
        client.admin().create(Topic::named(*topic).partitions(1).replicas(1)).await?;
    }
    Ok((client, broker))
}

/// Ends a loop that waits for records which do not come.
fn patience() -> impl Future<Output = ()> + Send + 'static {
    tokio::time::sleep(Duration::from_secs(60))
}

async fn order(client: &Client, topic: &str, cents: &[i64]) -> Ended {
    let producer = client.producer().start().await?;
    for cents in cents {
        let order = Order { customer: "ann".to_owned(), cents: *cents };
        producer.enqueue(NewRecord::to(topic).key("ann").value(&order)).await?;
    }
    Ok(producer.close().await?)
}

#[tokio::test]
async fn produce_and_consume() -> Ended {
    let (client, _broker) = connect(&["greetings"]).await?;
    let producer = client.producer().start().await?;
    let written = producer.send(NewRecord::to("greetings").key("en").value("Hello")).await?;
    assert_eq!(written.to_string(), "greetings-0 at offset 0");
    producer.close().await?;

    let consumer = client.consumer("readers").topics(["greetings"]).start_at(Start::Earliest).until(patience());
    let mut consumer = consumer.start().await?;
    let record = consumer.next().await?.ok_or("no record has come")?;
    assert_eq!((record.offset, record.value::<&str>()?), (0, "Hello"));
    Ok(consumer.close().await?)
}

#[tokio::test]
async fn consume_with_manual_commits() -> Ended {
    let (client, _broker) = connect(&["billed"]).await?;
    order(&client, "billed", &[100, 250]).await?;
    let consumer = client.consumer("billing").topics(["billed"]).start_at(Start::Earliest).manual_commit();
    let mut consumer = consumer.until(patience()).start().await?;
    let mut stored = Vec::new();
    while stored.len() < 2 {
        let batch = consumer.next_batch().await?.ok_or("no batch has come")?;
        stored.extend(batch.records().map(|record| record.value()).collect::<Result<Vec<Order>, _>>()?);
        match consumer.commit().await {
            Err(CommitError::Moved) => return Err("nobody else is in the group".into()),
            other => other?,
        }
    }
    consumer.close().await?;
    assert_eq!(stored.iter().map(|order| order.cents).collect::<Vec<_>>(), [100, 250]);
    let offsets = client.admin().describe(Offsets::of("billing")).await?;
    assert_eq!(offsets.values().map(|committed| committed.offset).collect::<Vec<_>>(), [2]);
    Ok(())
}

#[tokio::test]
async fn read_process_and_write_exactly_once() -> Ended {
    let (client, _broker) = connect(&["orders", "invoices"]).await?;
    order(&client, "orders", &[5, 7]).await?;
    let work = client.exactly_once("invoicing").topics(["orders"]).set("auto.offset.reset", "earliest");
    let mut work = work.until(patience()).start().await?;
    let mut done = 0;
    while done < 2 {
        let step = work.next().await?.ok_or("no step has come")?;
        for record in step.records() {
            let order: Order = record.value()?;
            let invoice = Invoice { cents: order.cents };
            step.enqueue(NewRecord::to("invoices").key(&order.customer).value(&invoice)).await?;
            done += 1;
        }
        assert!(step.commit().await?);
    }
    work.close().await?;

    let reader =
        client.reader().topics(["invoices"]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    let mut reader = reader.until(patience()).start().await?;
    for cents in [5, 7] {
        let record = reader.next().await?.ok_or("an invoice is missing")?;
        assert_eq!(record.value::<Invoice>()?, Invoice { cents });
    }
    Ok(())
}

#[tokio::test]
async fn administer() -> Ended {
    let (client, _broker) = connect(&["customers", "orders-old"]).await?;
    let admin = client.admin();
    admin.create(Topic::named("shipped").partitions(3).replicas(1).set("retention.ms", 604_800_000)).await?;
    admin.alter(Topic::named("customers").set("cleanup.policy", "compact")).await?;
    order(&client, "customers", &[1, 2, 3]).await?;
    admin.alter(Offsets::of("shipping").topic("customers", At::Ago(Duration::from_hours(2)))).await?;
    let groups = admin.list(Groups::all()).await?;
    assert!(groups.iter().any(|group| group.name == "shipping" && group.state == "Empty"), "{groups:?}");
    let lag = admin.describe(Lag::of("shipping")).await?;
    assert_eq!(lag.iter().map(|lag| lag.records).sum::<i64>(), 3);
    Ok(admin.delete(Topic::named("orders-old")).await?)
}
