//! Producers that note what was acknowledged. A value begins with `aborted` if its transaction is never committed.

use super::site::{SECOND, Site};
use ottla_client::{NewRecord, Transactional};
use ottla_sim::Random;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The topic that keeps every record.
pub(super) const PLAIN: &str = "plain";
/// The topic that is compacted on both sides.
pub(super) const TABLE: &str = "table";

/// The values in `PLAIN` that must not be lost.
pub(super) type Ledger = Arc<Mutex<BTreeSet<String>>>;

/// Starts the producers of a round on a node of their own. They end with that node.
pub(super) fn start(site: &Site, round: usize, ledger: &Ledger) -> ottla_sim::Node {
    let node = site.sim.node(&format!("writers{round}"));
    node.spawn("writer", Box::pin(write(site.clone(), round, ledger.clone())));
    node.spawn("transactions", Box::pin(transact(site.clone(), round, ledger.clone())));
    node
}

async fn write(site: Site, round: usize, ledger: Ledger) {
    let mut random = site.sim.random(&format!("writer {round}"));
    let producer = site.client(&format!("writers{round}")).await.producer().set("compression.type", "lz4");
    let producer = producer.start().await.unwrap();
    for number in 0..i32::MAX {
        let value = format!("plain {round} {number}");
        if producer.send(NewRecord::to(PLAIN).value(&value)).await.is_ok() {
            ledger.lock().insert(value.clone());
        }
        drop(producer.send(NewRecord::to(TABLE).key(&random.below(4).to_string()).value(&value)).await);
        site.sim.sleep(Duration::from_millis(random.below(1_000))).await;
    }
}

async fn transact(site: Site, round: usize, ledger: Ledger) {
    let mut random = site.sim.random(&format!("transactions {round}"));
    let client = site.client(&format!("writers{round}")).await;
    let mut producer = None;
    for number in 0..i32::MAX {
        if producer.is_none() {
            producer = client.transactional("writer").set("transaction.timeout.ms", 8_000).start().await.ok();
        }
        if let Some(own) = &mut producer {
            match transaction(&site, own, &format!("{round} {number}"), &mut random).await {
                Some(committed) => ledger.lock().extend(committed),
                None => producer = None,
            }
        }
        site.sim.sleep(SECOND / 2).await;
    }
}

/// Returns the committed values, or None after a failure.
async fn transaction(
    site: &Site,
    producer: &mut Transactional,
    name: &str,
    random: &mut Random,
) -> Option<Vec<String>> {
    let commits = random.coin();
    let transaction = producer.begin().await.ok()?;
    let values = [0, 1].map(|part| format!("{} {name} {part}", if commits { "committed" } else { "aborted" }));
    for value in &values {
        transaction.send(NewRecord::to(PLAIN).value(value)).await.ok()?;
        site.sim.sleep(Duration::from_millis(random.below(1_500))).await;
    }
    if commits {
        return transaction.commit().await.ok()?.is_committed().then(|| values.into());
    }
    transaction.abort().await.ok().map(|()| Vec::new())
}
