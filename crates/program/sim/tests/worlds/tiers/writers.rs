//! Producers that note what was acknowledged. A value begins with `aborted` if its transaction is never committed.

use super::cluster::{Cluster, SECOND};
use ottla_client::{NewRecord, Transactional};
use ottla_sim::Random;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// An acknowledged record. The broker names no offset for a batch that it had from an earlier attempt.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Acknowledged {
    pub(super) topic: &'static str,
    pub(super) value: String,
    pub(super) offset: Option<i64>,
}

/// What the writers share with the story. They end when it is calm.
#[derive(Default)]
pub(super) struct Ledger {
    pub(super) acknowledged: Mutex<BTreeSet<Acknowledged>>,
    pub(super) is_calm: AtomicBool,
}

/// Writes a record every few hundred milliseconds.
pub(super) async fn write(cluster: Cluster, topic: &'static str, ledger: Arc<Ledger>) {
    let mut random = cluster.sim.random(topic);
    let producer = cluster.client("writers").await.producer().set("delivery.timeout.ms", 30_000).start().await.unwrap();
    for number in (0..).take_while(|_| !ledger.is_calm.load(Ordering::Relaxed)) {
        let value = format!("plain {number:04}");
        if let Ok(receipt) = producer.send(NewRecord::to(topic).value(&value)).await {
            ledger.acknowledged.lock().insert(Acknowledged { topic, value, offset: receipt.offset });
        }
        cluster.sim.sleep(Duration::from_millis(random.below(800))).await;
    }
}

/// Writes transactions that span several segments, and aborts some.
pub(super) async fn transact(cluster: Cluster, topic: &'static str, ledger: Arc<Ledger>) {
    let mut random = cluster.sim.random("transactions");
    let client = cluster.client("writers").await;
    let mut producer = None;
    for number in (0..).take_while(|_| !ledger.is_calm.load(Ordering::Relaxed)) {
        if producer.is_none() {
            producer = client.transactional("writer").set("transaction.timeout.ms", 15_000).start().await.ok();
        }
        let Some(own) = &mut producer else { continue };
        match transaction(&cluster, own, topic, number, &mut random).await {
            Some(committed) => ledger.acknowledged.lock().extend(committed),
            None => producer = None,
        }
        cluster.sim.sleep(SECOND).await;
    }
}

/// Returns the committed records, or None after a failure.
async fn transaction(
    cluster: &Cluster,
    producer: &mut Transactional,
    topic: &'static str,
    number: u32,
    random: &mut Random,
) -> Option<Vec<Acknowledged>> {
    let commits = random.coin();
    let transaction = producer.begin().await.ok()?;
    let mut records = Vec::new();
    for part in 0..2 {
        let value = format!("{} {number} {part}", if commits { "committed" } else { "aborted" });
        let offset = transaction.send(NewRecord::to(topic).value(&value)).await.ok()?.offset;
        records.push(Acknowledged { topic, value, offset });
        cluster.sim.sleep(Duration::from_millis(random.below(2_500))).await;
    }
    if commits {
        return transaction.commit().await.ok()?.is_committed().then_some(records);
    }
    cluster.sim.meet("aborted transaction");
    transaction.abort().await.ok().map(|()| Vec::new())
}
