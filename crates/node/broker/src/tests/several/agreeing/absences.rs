//! A replica misses a tombstone and the ends of two transactions.

use super::{COMPACT, ReplicaWorld, catches};
use crate::tests::several::SECOND;
use crate::tests::several::elected::elect_unclean;
use crate::tests::several::machines::reported;
use crate::tests::several::planned::reassign;
use ottla_host::planted::{self, Bug};
use ottla_sim::Sim;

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
        world.cluster.start_broker(3);
        while world.state().await.1 < 3 {
            assert!(!world.has_stray(3), "the leader's proof saves a new copy");
        }
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
        world.work(8).await;
        assert_eq!([1, 2, 3].map(|id| world.find(id, "deleted")), [None, None, None]);
    });
}

#[test]
fn slow_new_replica_gets_every_tombstone() {
    catches(Bug::UnheldDeletion, async |sim: Sim| {
        let world = ReplicaWorld::start(sim.clone(), &[1, 2], &[COMPACT, ("replica.fetch.max.bytes", "1")]).await;
        let stall = async {
            while world.find(3, "to be erased").is_none() {
                sim.sleep(SECOND / 20_000).await;
            }
            sim.network().block(world.cluster.broker(1), world.cluster.broker(3));
        };
        world.interrupt(async { tokio::join!(reassign(&world.cluster, 0, &[1, 2, 3]), stall) }).await;
        world.work(15).await;
        sim.network().heal();
        world.sleep(10).await;
        world.dissenters(&[3, 1, 2]).await
    });
}

#[test]
fn replica_from_an_old_snapshot_is_copied_anew() {
    catches(Bug::UnprovenGap, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2, 3], &[COMPACT]).await;
        let snapshot = world.interrupt(async { world.files(3, "") }).await;
        world.work(15).await;
        world.cluster.stop_broker(3).await;
        let disk = world.cluster.broker(3).host().disk;
        world.files(3, "").iter().for_each(|(path, _)| disk.remove_file(path).unwrap());
        snapshot.iter().for_each(|(path, bytes)| disk.replace(path, bytes, true).unwrap());
        world.restart(3).await;
        assert!(!world.has_stray(3));
        world.dissenters(&[3, 1, 2]).await
    });
}

#[test]
fn replica_is_copied_anew_only_when_both_copies_fit() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 3], &[COMPACT]).await;
        world.put("large", Some(&"x".repeat(900_000))).await;
        world.cluster.stop_broker(3).await;
        world.work(8).await;
        world.cluster.stop_broker(1).await;
        world.restart(1).await;
        world.cluster.broker(3).disk().set_capacity(1_600_000);
        world.restart(3).await;
        assert_eq!((world.state().await, world.has_stray(3)), ((1, 1), false));
        world.cluster.broker(3).disk().set_capacity(1 << 30);
        world.sleep(10).await;
        assert_eq!(world.dissenters(&[3, 1]).await, [0; 0]);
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
