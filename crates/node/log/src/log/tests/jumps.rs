//! Leader, follower and recovery forget the same producers where the leader epoch jumps.

use super::world::{NOW, World, batch, of, producer, transactional};
use crate::{Log, LogConfig};
use ottla_wire::ids::{LeaderEpoch, Offset};

/// Appends a batch of one record as a follower.
fn follow(log: &mut Log, epoch: i32, mut batch: Vec<u8>) {
    batch[..8].copy_from_slice(&log.view().end().0.to_be_bytes());
    batch[12..16].copy_from_slice(&epoch.to_be_bytes());
    log.append_as_follower(LeaderEpoch(epoch), NOW, &batch).unwrap();
}

/// Returns a log of epoch 5 in which producer 1 is idle, and producer 2 has an open transaction.
fn copied(world: &World) -> Log {
    let mut log = world.create();
    follow(&mut log, 5, batch(0, 1, 40, producer(1, 0, 0)));
    follow(&mut log, 5, transactional(1, 1, of(2, 0)));
    log
}

fn ids(log: &Log) -> Vec<i64> {
    log.producers().map(|producer| producer.producer_id.0).collect()
}

#[test]
fn follower_and_recovery_forget_idle_producers_at_a_jump() {
    for (epoch, left) in [(100_004, vec![1, 2, 3]), (100_005, vec![2, 3])] {
        let world = World::new(LogConfig::default());
        let mut log = copied(&world);
        follow(&mut log, epoch, batch(2, 1, 40, producer(3, 0, 0)));
        follow(&mut log, epoch + 1, batch(3, 1, 40, None));
        assert_eq!(ids(&log), left);
        drop(log);
        assert_eq!(ids(&world.open()), left);
    }
}

#[test]
fn leader_forgets_again_what_a_snapshot_from_before_the_jump_brings_back() {
    for start in [0, 2] {
        let world = World::new(LogConfig::default());
        let mut log = copied(&world);
        log.write_snapshot(2).unwrap();
        log.raise_start(Offset(start));
        log.assign_epoch(LeaderEpoch(200_000));
        assert_eq!(ids(&log), [2]);
        world.close(log);
        let mut log = world.open();
        log.assign_epoch(LeaderEpoch(200_001));
        assert_eq!(ids(&log), [2]);
    }
}
