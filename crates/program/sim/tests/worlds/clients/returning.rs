//! A copier that loses its partitions in the middle of a step, and has them back before that step ends.

use super::checker::check_copies;
use super::cluster::Cluster;
use super::story::{COPIES, ORDERS, SECOND, World, create, records};
use super::writer::write;
use ottla_client::admin::Topic;
use ottla_client::{ExactlyOnce, NewRecord};
use ottla_sim::Sim;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

async fn join(world: &World, node: &str) -> ExactlyOnce {
    let work = world.client(node).await.exactly_once("copiers").topics([ORDERS]);
    work.set("auto.offset.reset", "earliest").start().await.unwrap()
}

/// Copies until nothing has come for half a minute.
async fn copy_all(world: &World, work: &mut ExactlyOnce) {
    loop {
        let step = tokio::select! {
            biased;
            step = work.next() => step.unwrap().unwrap(),
            () = world.sim.sleep(30 * SECOND) => return,
        };
        for record in step.records() {
            let copy = NewRecord::to(COPIES).key(record.key.unwrap()).value(record.value.unwrap());
            drop(step.enqueue(copy).await.unwrap());
        }
        step.commit().await.unwrap();
    }
}

#[test]
fn step_of_lost_partitions_does_not_bring_back_what_another_member_has_copied() {
    lose_partitions_in_a_step(1, false);
}

#[test]
fn partition_that_is_lost_during_its_revocation_is_not_copied_twice() {
    // The seed decides which partition the step has.
    (0..4).for_each(|seed| lose_partitions_in_a_step(seed, true));
}

fn lose_partitions_in_a_step(seed: u64, is_revoking: bool) {
    Sim::run(seed, async move |sim: Sim| {
        let cluster = Cluster::start(&sim, 1);
        let calm = Arc::new(AtomicBool::new(true));
        let address = cluster.address().into();
        let world = World { sim: sim.clone(), checker: Arc::default(), calm, is_classic: false, address };
        let admin = world.client("admin").await;
        for topic in [ORDERS, COPIES] {
            create(&world, &admin, Topic::named(topic)).await;
        }
        write(world.clone(), ORDERS, 0, 20).await;

        let mut first = join(&world, "first").await;
        let step = first.next().await.unwrap().unwrap();
        let cut_off = || sim.network().block(&sim.node("first"), &cluster.nodes[0]);
        if !is_revoking {
            cut_off();
        }
        let mut second = join(&world, "second").await;
        sim.sleep(3 * SECOND).await;
        cut_off();
        copy_all(&world, &mut second).await;
        second.close().await.unwrap();
        sim.network().heal();
        sim.sleep(60 * SECOND).await;
        assert!(!step.commit().await.unwrap());
        copy_all(&world, &mut first).await;

        check_copies(&records(&admin, ORDERS).await, &records(&admin, COPIES).await);
    });
}
