//! Two consumer groups that read the same orders: one keeps up, and one is too slow.

use crate::Failure;
use crate::records::{Order, now_ms};
use crate::stop::Stop;
use crate::topics::ORDERS;
use ottla_client::{Client, Consumer, Start};
use ottla_registry::serde::Avro;
use std::time::Duration;

/// A report takes longer than the next order needs to arrive.
const REPORT_TIME: Duration = Duration::from_millis(1500);
/// Older orders get no report, so that the lag stays far below the retention of the topic.
const REPORTED_AGE_MS_MAX: i64 = 30 * 60 * 1000;

pub(crate) async fn warehouse(client: &Client, stop: &Stop) -> Result<(), Failure> {
    let mut orders = join(client, "shop-warehouse", stop).await?;
    while let Some(record) = orders.next().await? {
        match record.value::<Avro<Order>>() {
            Ok(Avro(order)) => tracing::debug!("the warehouse packs {} × {}", order.quantity, order.product),
            Err(error) => tracing::info!(%error, "the warehouse skips a record that is no order"),
        }
    }
    Ok(orders.close().await?)
}

pub(crate) async fn reports(client: &Client, stop: &Stop) -> Result<(), Failure> {
    let mut orders = join(client, "shop-reports", stop).await?;
    while let Some(record) = orders.next().await? {
        if now_ms().saturating_sub(record.timestamp) < REPORTED_AGE_MS_MAX {
            stop.sleep(REPORT_TIME).await;
        }
    }
    Ok(orders.close().await?)
}

/// The call for the next record finishes the one before, and finished records are committed.
async fn join(client: &Client, group: &str, stop: &Stop) -> Result<Consumer, Failure> {
    let consumer = client.consumer(group).topics([ORDERS]).start_at(Start::Earliest).until(stop.requested());
    // A classic group lets a member with the same name take over at once, also after a crash.
    let consumer = consumer.set("group.protocol", "classic").set("group.instance.id", format!("{group}-1"));
    Ok(consumer.set("max.poll.records", 1).start().await?)
}
