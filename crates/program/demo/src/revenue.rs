//! A stream processor: it adds up the revenue of each product, and writes an email for each order.

use crate::Failure;
use crate::records::{Email, Order, Revenue};
use crate::stop::Stop;
use crate::topics::{APPLICATION, EMAILS, MARK, ORDERS, REVENUE, SEGMENT_BYTES};
use ottla_registry::serde::Avro;
use ottla_streams::{Decision, State, Store, Streams, StreamsBuilder, Topology, TopologyError};
use std::time::Duration;
use tokio::task::spawn_blocking;

/// How often the state of the application is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let orders = builder.stream::<String, Avro<Order>>(ORDERS);
    orders.map_values(|_, Avro(order)| confirmation(order)).to(EMAILS);
    orders
        .map(|_, Avro(order)| (order.product.clone(), order.cents))
        .group_by_key()
        .aggregate(Revenue::default, |_, cents, revenue| {
            revenue.orders += 1;
            revenue.cents = revenue.cents.saturating_add(*cents);
        })
        .named("by-product")
        .stored(Store::in_memory())
        .to(REVENUE);
    builder.build()
}

fn confirmation(order: &Order) -> Email {
    Email {
        to: order.email.clone(),
        subject: format!("Thank you for {}: {} × {}", order.id, order.quantity, order.product),
    }
}

pub(crate) async fn run(brokers: &str, stop: &Stop) -> Result<(), Failure> {
    // The table is restored from its changelog topic, so the directory need not outlive the application.
    let directory = tempfile::Builder::new().prefix("ottla-demo-").tempdir()?;
    let streams = Streams::new(APPLICATION, topology()?)
        .bootstrap(brokers)
        .set("client.id", APPLICATION)
        .set("state.dir", directory.path().display())
        .set("allow.auto.create.topics", false)
        .set("commit.interval.ms", 2000)
        // After a crash, the same name takes over at once. Another one would wait for the end of the session.
        .set("group.instance.id", "revenue-1")
        .set("topic.segment.bytes", SEGMENT_BYTES)
        .set(&format!("topic.{}", MARK.name), MARK.value)
        // Visitors write records of their own into the topic.
        .on_error(|_| Decision::Skip);
    let running = spawn_blocking(|| streams.start()).await??;
    while running.state() != State::Error && stop.sleep(CHECK_INTERVAL).await {}
    Ok(spawn_blocking(|| running.close()).await??)
}
