//! Producers commit without a pause to three topics on three brokers, while points are taken with the default settings.

use super::vault::Vault;
use crate::mirrors::site::{SECOND, Site};
use ottla_backup::restore::Wish;
use ottla_backup::writer::Coverage;
use ottla_client::{NewRecord, Topic};
use ottla_host::planted::{Bug, plant};
use ottla_sim::net::NetRates;
use ottla_sim::{Sim, seeds};
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

const TOPICS: [&str; 3] = ["a", "b", "c"];
const PRODUCERS: [&str; 4] = ["p", "q", "r", "s"];
const POINTS: usize = 2;

/// The values whose commits were acknowledged.
type CommitLedger = Arc<Mutex<BTreeSet<String>>>;

async fn produce(site: Site, id: &'static str, ledger: CommitLedger) {
    let mut producer = site.client("producers").await.transactional(id).set("linger.ms", 0).start().await.unwrap();
    for number in 0.. {
        let value = format!("{id}{number}-{}", site.sim.wall().0);
        let transaction = producer.begin().await.unwrap();
        for topic in TOPICS {
            drop(transaction.enqueue(NewRecord::to(topic).value(&value)).await.unwrap());
        }
        assert!(transaction.commit().await.unwrap().is_committed());
        ledger.lock().insert(value);
    }
}

/// Returns the time of a point that was taken under load, with the values that it has to have.
async fn busy_point(site: &Site, vault: &Vault) -> (i64, BTreeSet<String>) {
    let ledger = CommitLedger::default();
    let node = site.sim.node("producers");
    PRODUCERS.iter().for_each(|id| drop(node.spawn("producer", Box::pin(produce(site.clone(), id, ledger.clone())))));
    site.until("all producers commit", async || (ledger.lock().len() > 2 * PRODUCERS.len()).then_some(())).await;
    let promised = ledger.lock().clone();
    vault.writer(site, "operator").once(Coverage::NewRecords).await.unwrap();
    node.restart();
    (vault.summary().await.newest_ms, promised)
}

fn story(seed: u64, transaction_version: i16) {
    Sim::run(seed, async |sim| {
        let features = [("transaction.version".to_owned(), transaction_version)].into();
        let site = Site::start_with(&sim, "east", 3, "", features).await;
        for (topic, broker) in TOPICS.into_iter().zip(1..) {
            let create = async || site.admin.admin().create(Topic::named(topic).placed([BrokerId(broker)])).await.ok();
            site.until("the topic exists", create).await;
        }
        sim.sleep(SECOND).await;
        // Fewer transactions fit into the writer's pauses on a slow network, so the test takes less time.
        sim.network().set_rates(NetRates { delay_max: SECOND / 100, ..NetRates::default() });
        let vault = Vault::new(&sim);
        for point in 0..POINTS {
            let (time_ms, promised) = Box::pin(busy_point(&site, &vault)).await;
            let mut shown = Vec::new();
            for topic in TOPICS {
                let name = format!("{topic}{point}");
                let wish = Wish {
                    topic: Some(topic.into()),
                    new_name: Some(name.clone()),
                    until_ms: Some(time_ms),
                    ..Wish::default()
                };
                let notes = vault.restore(&site, wish).await.unwrap();
                assert!(!notes.contains("only some of its partitions"), "{notes}");
                shown.push(site.read(&name).await.into_values().collect::<BTreeSet<_>>());
            }
            assert!(shown.iter().all(|values| *values == shown[0]), "a transaction of point {point} is torn");
            assert!(promised.is_subset(&shown[0]), "a transaction from before point {point} is missing");
        }
    });
}

#[test]
fn transaction_with_its_own_epoch_is_restored_whole_or_not_at_all() {
    seeds(1).for_each(|seed| story(seed, 2));
}

#[test]
fn point_that_withdraws_no_marker_tears_a_transaction() {
    let _planted = plant(Bug::TornTransaction);
    assert!((0..20).any(|seed| std::panic::catch_unwind(|| story(seed, 2)).is_err()));
}

#[test]
fn transaction_of_the_first_protocol_is_restored_whole_or_not_at_all() {
    seeds(1).for_each(|seed| story(seed, 0));
}
