//! Copies of a cluster's disks, which start beside it or in its place.

use super::checks::{read, until_tidy};
use super::cluster::{Cluster, SECOND, alter};
use super::scenes::{Scene, TOPIC, play};
use super::story::FAULTY;
use super::writers::{Ledger, write};
use crate::Totals;
use ottla_client::admin::{At, Configs, Topic};
use ottla_guard::{Notes, WATCH};
use ottla_metadata::tier_notes::TOKENS;
use ottla_objects::testing::Rates;
use ottla_sim::{Crash, Random, Sim};
use ottla_wire::ids::BrokerId;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A snapshot of a random moment starts at another one, and tries to delete all records. The live cluster loses none.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    let live = Cluster::start(&sim, if random.chance(300_000) { 3 } else { 1 }, "log.roll.ms=5000");
    let admin = live.client("admin").await;
    let ledger = Arc::<Ledger>::default();
    live.create(&admin, TOPIC, &format!("min.insync.replicas={}", live.nodes.len().min(2))).await;
    sim.node("writers").spawn("writer", Box::pin(write(live.clone(), TOPIC, ledger.clone())));
    live.until("a segment is copied", async || !live.objects(TOPIC).is_empty()).await;
    live.faults.set_rates(FAULTY);
    disturb(&live, &mut random).await;
    let snapshot = live.snapshot("copy");
    if random.coin() {
        disturb(&live, &mut random).await;
    }
    let deletes_topic = random.coin();
    let (copy, ()) = tokio::join!(biased; Scene::of_snapshot(snapshot), disturb(&live, &mut random));
    if deletes_topic {
        copy.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
    } else {
        copy.set("retention.ms=1500").await;
    }
    disturb(&copy.cluster, &mut random).await;
    ledger.is_calm.store(true, Ordering::Relaxed);
    live.faults.set_rates(Rates::default());
    sim.sleep(WATCH + 10 * SECOND).await;
    until_tidy(&live, &admin).await;
    let records = read(&live, &admin, TOPIC).await;
    let acknowledged = ledger.acknowledged.lock();
    for one in acknowledged.iter() {
        assert!(one.offset.is_none_or(|offset| records.get(&offset) == Some(&one.value)), "{one:?} is lost");
    }
    Totals { acknowledgements: acknowledged.len() as u64, failures: 0 }
}

/// Lets some time pass, perhaps without the store or without a node.
async fn disturb(cluster: &Cluster, random: &mut Random) {
    let victim = random.coin().then(|| random.index(cluster.nodes.len()));
    let crash = if cluster.nodes.len() > 1 && random.coin() { Crash::Power } else { Crash::Process };
    victim.inspect(|at| cluster.nodes[*at].crash(crash));
    cluster.faults.set_away(random.chance(250_000));
    cluster.sim.sleep(Duration::from_millis(random.below(16_000))).await;
    cluster.faults.set_away(false);
    victim.inspect(|at| cluster.restart(*at));
    cluster.sim.sleep(Duration::from_millis(random.below(4_000))).await;
}

#[test]
fn stale_copy_takes_no_record_until_it_takes_over_and_then_continues_behind_the_store() {
    play(3, "", async |live| {
        live.offload("a").await;
        live.set("local.retention.ms=-1").await;
        live.write("b").await;
        let snapshot = live.cluster.snapshot("copy");
        (0..3).for_each(|at| live.cluster.restart(at));
        live.write("c d lost").await;
        live.until_objects(12).await;
        let copy = Scene::of_snapshot(snapshot).await;
        let take_over = async {
            copy.sleep(5).await;
            assert_eq!(copy.records().await, "0:a 1:b");
            let notes = Notes::parse([r#"{"generation":1}"#]);
            alter(&copy.client, Configs::broker(BrokerId(1)), &format!("{TOKENS}={}", notes.text())).await;
        };
        tokio::join!(biased; copy.write("e"), take_over);
        live.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        copy.set("local.retention.ms=1500").await;
        copy.offload("f").await;
        assert_eq!(copy.records().await, "0:a 1:b 2:c 3:d 4:e 5:f");
        until_tidy(&copy.cluster, &copy.client).await;
    });
}

#[test]
fn copy_that_has_the_last_token_still_continues_behind_later_segments() {
    play(1, "", async |live| {
        live.write("a").await;
        let snapshot = live.cluster.snapshot("copy");
        live.offload("b").await;
        live.cluster.nodes[0].crash(Crash::Power);
        let copy = Scene::of_snapshot(snapshot).await;
        assert_eq!(copy.offset(At::Latest).await, Some(1));
        copy.offload("c").await;
        assert_eq!(copy.records().await, "0:a 1:b 2:c");
    });
}
