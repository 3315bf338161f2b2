//! Two writers back up a cluster under faults, with a short retention. It is lost at any moment, and restored under faults.

use super::vault::Vault;
use crate::mirrors::batches;
use crate::mirrors::site::{SECOND, Site};
use crate::mirrors::writers::{self, Ledger, PLAIN, TABLE};
use ottla_backup::restore::Wish;
use ottla_client::{NewRecord, Offsets};
use ottla_objects::testing::Rates;
use ottla_sim::{Random, Sim, seeds};
use ottla_wire::batch::ValidBatch;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const COPIES: &str = "copies";
const GROUP: &str = "copiers";
const WRITERS: [&str; 2] = ["backup1", "backup2"];
const RATES: Rates = Rates {
    busy: 10,
    lost_response: 10,
    late: 10,
    repeated: 10,
    damaged: 10,
    late_max: Duration::from_secs(5),
    delay: Duration::from_millis(30),
};

/// What was acknowledged by each time.
type Promises = BTreeMap<i64, BTreeSet<String>>;

#[test]
fn restored_cluster_equals_the_lost_one_up_to_its_last_point() {
    for seed in seeds(1) {
        Sim::run(seed, async |sim| Box::pin(story(sim)).await);
    }
}

async fn story(sim: Sim) {
    let mut random = sim.random("faults");
    let east = Site::start(&sim, "east", 3, "").await;
    east.create(PLAIN, "").await;
    east.create(COPIES, "").await;
    east.create(TABLE, "cleanup.policy=compact segment.ms=3000 min.cleanable.dirty.ratio=0").await;
    let mut vault = Vault::new(&sim);
    vault.schedule.interval = SECOND;
    vault.schedule.retention_ms = Some(40_000);
    vault.point(&east).await;
    vault.faults.set_rates(RATES);
    let promises = Box::pin(live(&east, &vault, &mut random)).await;
    WRITERS.iter().chain(&["writers0"]).for_each(|node| sim.node(node).restart());
    sim.sleep(RATES.late_max).await;
    let original = east.batches(PLAIN).await;
    east.nodes.iter().for_each(ottla_sim::Node::restart);
    vault.faults.set_rates(Rates::default());
    let summary = vault.summary().await;
    let lacks: Vec<_> = summary.lacks.iter().map(|lack| format!("The newest point is incomplete. {lack}")).collect();
    assert_eq!(vault.verify().await, lacks);
    assert_eq!(summary.incidents, []);

    let west = Site::start(&sim, "west", 3, "").await;
    vault.faults.set_rates(RATES);
    let interrupted = Box::pin(vault.restore(&west, Wish::default()));
    sim.node("operator").host().within(Duration::from_millis(random.below(1200)), interrupted).await;
    west.restart(random.below(3) as usize);
    west.until("the restore ends", async || vault.restore(&west, Wish::default()).await.ok()).await;

    let mut restored = west.batches(PLAIN).await;
    // The abort marker of a transaction that was open is the only new batch.
    restored.pop_last();
    // A point may withdraw a commit marker.
    let is_marker = |bytes: &[u8]| ValidBatch::trusted(bytes).unwrap().is_control();
    let is_equal = |(offset, bytes): (&i64, &Vec<u8>)| {
        original[offset] == *bytes || (is_marker(bytes) && is_marker(&original[offset]))
    };
    assert!(
        restored.keys().eq(original.keys().take(restored.len())) && restored.iter().all(is_equal),
        "the batches differ"
    );
    let values = west.read(PLAIN).await;
    assert!(values.values().all(|value| !value.starts_with("aborted")));
    let promised = promises.range(..summary.current_ms).next_back().unwrap().1;
    assert!(
        !summary.lacks.is_empty() || promised.is_subset(&values.values().cloned().collect()),
        "a record is missing"
    );
    assert_eq!(batches::table(&west.batches(TABLE).await).len(), 4);
    check_group(&west, &values).await;
    west.write(PLAIN, "new").await;
}

async fn live(east: &Site, vault: &Vault, random: &mut Random) -> Promises {
    let ledger = Ledger::default();
    writers::start(east, 0, &ledger).spawn("copier", Box::pin(copy(east.clone())));
    WRITERS.iter().for_each(|node| drop(vault.start(east, node)));
    let mut promises = Promises::new();
    for second in 0..70 + random.below(20) {
        promises.insert(east.sim.wall().0, ledger.lock().clone());
        east.sim.sleep(SECOND).await;
        match random.below(25) {
            _ if second < 25 => {}
            0 => east.restart(random.below(3) as usize),
            1 | 2 => drop(vault.start(east, WRITERS[random.below(2) as usize])),
            _ => {}
        }
    }
    promises
}

/// Copies each committed record exactly once.
async fn copy(site: Site) {
    let client = site.client("writers0").await;
    loop {
        let work = client.exactly_once(GROUP).topics([PLAIN]).set("auto.offset.reset", "earliest");
        let mut work = work.set("transaction.timeout.ms", 5_000).start().await;
        while let Ok(work) = &mut work
            && let Ok(Some(step)) = work.next().await
        {
            for record in step.records() {
                drop(step.enqueue(NewRecord::to(COPIES).value(record.value.unwrap_or_default())).await);
            }
            drop(step.commit().await);
        }
        site.sim.sleep(SECOND).await;
    }
}

async fn check_group(west: &Site, input: &BTreeMap<i64, String>) {
    let offsets =
        west.until("the group is read", async || west.admin.admin().describe(Offsets::of(GROUP)).await.ok()).await;
    let position = offsets.into_values().next().unwrap().offset;
    let output: BTreeSet<String> = west.read(COPIES).await.into_values().collect();
    assert_eq!(input.range(..position).find(|(_, value)| !output.contains(*value)), None, "the group is at {position}");
}
