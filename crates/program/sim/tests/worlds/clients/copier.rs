//! Exactly-once work: records are copied to another topic, by members that die and steps that are dropped.

use super::story::{COPIES, ORDERS, World};
use ottla_client::{ExactlyOnce, ExactlyOnceError, NewRecord, TransactionError};
use ottla_sim::Random;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Copies for ever.
pub(super) async fn copy(world: World, copier: u32, life: u32) {
    let mut random = world.sim.random(&format!("copier {copier}, life {life}"));
    loop {
        let client = world.client(&format!("copier-{copier}")).await;
        let work = client.exactly_once("copiers").topics([ORDERS]).set("auto.offset.reset", "earliest");
        let work = work.set("transaction.timeout.ms", 5_000).set("max.poll.records", 10);
        if let Ok(mut work) = work.set("request.timeout.ms", 2_000).start().await {
            let error = steps(&world, copier, &mut work, &mut random).await;
            world.sim.tell(|| format!("copier {copier} begins anew: {error:?}"));
        }
        world.sim.sleep(Duration::from_millis(500)).await;
    }
}

/// Copies until that cannot go on.
async fn steps(world: &World, copier: u32, work: &mut ExactlyOnce, random: &mut Random) -> Option<ExactlyOnceError> {
    loop {
        let step = match work.next().await {
            Ok(step) => step?,
            Err(ExactlyOnceError::Transaction(TransactionError::Unsettled(_))) => continue,
            Err(error) => return Some(error),
        };
        world.sim.tell(|| {
            let offsets = step.records().map(|record| (record.partition, record.offset));
            format!("copier {copier} has {:?}", Vec::from_iter(offsets))
        });
        for record in step.records() {
            let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
            // A record that cannot be written fails the step, which the commit reports.
            drop(step.enqueue(NewRecord::to(COPIES).key(key).value(value)).await);
        }
        world.sim.sleep(Duration::from_millis(random.below(100))).await;
        if !world.calm.load(Ordering::Relaxed) && random.chance(150_000) {
            world.sim.meet("dropped step");
            continue;
        }
        let outcome = step.commit().await;
        world.sim.tell(|| format!("copier {copier} commits: {outcome:?}"));
        match outcome {
            Ok(true) => {}
            Ok(false) => world.sim.meet("aborted step"),
            Err(ExactlyOnceError::Transaction(TransactionError::Unsettled(_))) => world.sim.meet("step without an end"),
            Err(error) => return Some(error),
        }
    }
}
