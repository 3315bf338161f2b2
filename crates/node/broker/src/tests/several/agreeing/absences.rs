//! A replica misses a tombstone and the ends of two transactions.

use super::{COMPACT, ReplicaWorld, catches};
use crate::tests::several::elected::elect_unclean;
use crate::tests::several::machines::reported;
use crate::tests::several::planned::reassign;
use crate::tests::several::{DIR, SECOND};
use ottla_host::planted::{self, Bug};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};

pub(super) const ONE_BATCH_A_FETCH: (&str, &str) = ("replica.fetch.max.bytes", "1");

/// Stops the fetches of broker 3 from broker 1 at the moment when `has_begun` holds.
pub(super) async fn stall(world: &ReplicaWorld, has_begun: impl Fn() -> bool) {
    while !has_begun() {
        world.cluster.sim.sleep(SECOND / 20_000).await;
    }
    world.cluster.sim.network().block(world.cluster.broker(1), world.cluster.broker(3));
}

/// Writes a value of which the disk of broker 3 can hold only one copy.
pub(super) async fn leave_no_room_for_a_new_copy(world: &ReplicaWorld) {
    world.cluster.set(&ConfigResource::topic("t"), "min.cleanable.dirty.ratio", "0").await;
    world.put("large", Some(&"x".repeat(900_000))).await;
    world.cluster.broker(3).disk().set_capacity(1_600_000);
}

#[test]
fn tombstones_wait_for_an_absent_replica_and_go_after_its_return() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim.clone(), &[3, 1, 2], &[COMPACT]).await;
        world.interrupt(world.cluster.stop_broker(3)).await;
        world.work(15).await;
        world.elect(&[2, 1, 3]).await;
        assert!(
            [1, 2].iter().all(|id| world.find(*id, "deleted").is_some() && world.find(*id, "to be erased").is_none())
        );
        assert_eq!(reported(&world.cluster, 2, "deletion-hold ").await.as_deref(), Some("3 t-0"));
        world.restart(3).await;
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
        world.work(8).await;
        assert_eq!([1, 2, 3].map(|id| world.find(id, "deleted")), [None, None, None]);
    });
}

#[test]
fn slow_new_replica_gets_every_tombstone() {
    catches(Bug::UnheldDeletion, async |sim: Sim| {
        let world = ReplicaWorld::start(sim.clone(), &[1, 2], &[COMPACT, ONE_BATCH_A_FETCH]).await;
        let stall = stall(&world, || world.find(3, "to be erased").is_some());
        world.interrupt(async { tokio::join!(reassign(&world.cluster, 0, &[1, 2, 3]), stall) }).await;
        world.work(15).await;
        sim.network().heal();
        world.sleep(10).await;
        world.dissenters(&[3, 1, 2]).await
    });
}

#[test]
fn replica_from_an_old_snapshot_is_copied_anew() {
    let story = async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2, 3], &[COMPACT]).await;
        let snapshot = world.interrupt(async { world.files(3, "") }).await;
        world.work(15).await;
        world.cluster.stop_broker(3).await;
        world.cluster.stop_broker(1).await;
        world.restart(1).await;
        world.elect(&[1, 2, 3]).await;
        let disk = world.cluster.broker(3).host().disk;
        world.files(3, "").iter().for_each(|(path, _)| disk.remove_file(path).unwrap());
        snapshot.iter().for_each(|(path, bytes)| disk.replace(path, bytes, true).unwrap());
        world.restart(3).await;
        assert!(!world.has_stray(3));
        world.dissenters(&[3, 1, 2]).await
    };
    catches(Bug::UnprovenGap, story);
    catches(Bug::ForgottenPurge, story);
}

#[test]
fn replica_is_copied_anew_only_without_proof_and_when_both_copies_fit() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 3], &[COMPACT]).await;
        leave_no_room_for_a_new_copy(&world).await;
        world.cluster.stop_broker(3).await;
        world.work(8).await;
        world.cluster.stop_broker(1).await;
        world.restart(1).await;
        world.restart(3).await;
        assert_eq!(world.state().await, (1, 2), "a restart of the leader causes no new copy");
        world.cluster.stop_broker(3).await;
        world.work(8).await;
        world.forget_gaps(1).await;
        world.restart(3).await;
        assert_eq!(world.state().await, (1, 1));
        world.cluster.broker(3).disk().set_capacity(1 << 30);
        world.sleep(10).await;
        assert_eq!(world.dissenters(&[3, 1]).await, [0; 0]);
    });
}

#[test]
fn replica_leads_with_all_its_records_if_it_is_elected_during_its_new_copy() {
    catches(Bug::EarlyNewCopy, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 3], &[COMPACT, ONE_BATCH_A_FETCH]).await;
        for key in 0..6 {
            world.put(&key.to_string(), Some(&"x".repeat(70_000))).await;
        }
        let surviving = world.committed.lock().clone();
        world.cluster.stop_broker(3).await;
        world.work(8).await;
        world.forget_gaps(1).await;
        world.cluster.start_broker(3);
        let dir = std::path::Path::new(DIR).join("t-0");
        let size = |name| world.cluster.broker(3).host().disk.stat(&dir.join(name)).unwrap().map_or(0, |it| it.len);
        stall(&world, || size("00000000000000000000.log.cleaned") > 0 || size("00000000000000000000.log") < 400_000)
            .await;
        world.cluster.stop_broker(1).await;
        elect_unclean(&world.cluster).await;
        *world.committed.lock() = surviving;
        world.cluster.sim.network().heal();
        world.restart(1).await;
        assert_eq!(world.files(3, ".cleaned"), []);
        world.dissenters(&[3, 1]).await
    });
}

/// Adds broker 3, and elects broker 2 when broker 3 has copied `value` from broker 1.
async fn change_leader_during_first_copy(world: &ReplicaWorld, value: &str) {
    tokio::join!(reassign(&world.cluster, 0, &[1, 2, 3]), stall(world, || world.find(3, value).is_some()));
    world.cluster.broker(1).crash(Crash::Process);
    world.sleep(12).await;
    world.cluster.broker(1).restart();
    world.cluster.sim.network().heal();
    world.restart(1).await;
}

#[test]
fn first_copy_continues_under_the_next_leader() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2], &[COMPACT, ONE_BATCH_A_FETCH]).await;
        leave_no_room_for_a_new_copy(&world).await;
        world.put("a", Some("kept")).await;
        world.put("b", Some("kept")).await;
        world.interrupt(async {}).await;
        world.work(15).await;
        assert_eq!(world.find(2, "deleted"), None);
        change_leader_during_first_copy(&world, "xxxx").await;
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn first_copy_begins_again_under_a_leader_that_has_purged_its_tombstones() {
    catches(Bug::MixedFirstCopy, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2], &[COMPACT, ONE_BATCH_A_FETCH]).await;
        world.cluster.stop_broker(1).await;
        world.cluster.start_broker_on(world.cluster.broker(1), 1, ("log.cleaner.min.compaction.lag.ms", "3600000"));
        world.sleep(8).await;
        world.elect(&[1, 2]).await;
        world.interrupt(async {}).await;
        world.work(15).await;
        change_leader_during_first_copy(&world, "to be erased").await;
        world.dissenters(&[3, 1, 2]).await
    });
}

/// Broker 3 is down with a record that the partition has lost, after `seconds` of further work. Broker 2 leads.
async fn after_unclean_election(sim: Sim, seconds: u32) -> ReplicaWorld {
    let world = ReplicaWorld::start(sim, &[3, 2], &[COMPACT]).await;
    world.put("order", Some("first")).await;
    let surviving = world.committed.lock().clone();
    world.cluster.stop_broker(2).await;
    world.put("order", Some("only copy")).await;
    world.work(seconds).await;
    world.cluster.stop_broker(3).await;
    world.restart(2).await;
    elect_unclean(&world.cluster).await;
    *world.committed.lock() = surviving;
    world
}

#[test]
fn value_returns_if_an_unclean_election_has_lost_its_successor() {
    Sim::run(1, async |sim: Sim| {
        let world = after_unclean_election(sim, 8).await;
        assert_eq!(world.find(3, "first"), None);
        world.work(1).await;
        world.restart(3).await;
        assert_eq!(world.dissenters(&[3, 2]).await, [0; 0]);
        assert!(world.has_stray(3), "the former log has the only copy of a record");
    });
}

#[test]
fn stray_log_with_the_only_copy_stays_beside_a_compacted_leader() {
    let stays = async |sim: Sim| {
        let world = after_unclean_election(sim, 0).await;
        world.work(12).await;
        reassign(&world.cluster, 0, &[1, 2]).await;
        world.sleep(3).await;
        world.elect(&[1, 2]).await;
        world.restart(3).await;
        world.sleep(20).await;
        world.has_stray(3)
    };
    assert!(Sim::run(1, stays).answer);
    let _planted = planted::plant(Bug::TrustedEpochs);
    assert!(!Sim::run(1, stays).answer);
}
