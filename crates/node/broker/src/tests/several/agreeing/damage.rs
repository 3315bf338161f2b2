//! Bytes of stored batches flip.

use super::{COMPACT, DELETE, ReplicaWorld, VERIFY_OFTEN, catches};
use crate::tests::several::SECOND;
use crate::tests::several::machines::reported;
use crate::tests::several::planned::reassign;
use ottla_host::disk::{Open, write_all_at};
use ottla_host::planted::Bug;
use ottla_log::dir::names::LEADER_EPOCHS;
use ottla_metadata::ConfigResource;
use ottla_sim::Sim;
use ottla_wire::batch::StoredBatches;
use std::path::PathBuf;

/// Brokers 1 and 2 have a closed segment with two values and an aborted transaction. Nothing is compacted.
async fn written(sim: Sim, settings: &[(&'static str, &'static str)]) -> ReplicaWorld {
    let slow = [("log.roll.ms", "5000"), ("log.cleaner.min.compaction.lag.ms", "3600000")];
    let world = ReplicaWorld::start(sim, &[1, 2], &[&slow, settings].concat()).await;
    world.put("a", Some("first")).await;
    world.put("b", Some("second")).await;
    world.interrupt(async {}).await;
    world.work(7).await;
    world
}

fn damage(world: &ReplicaWorld, id: usize, value: &str) {
    let (path, position) = world.find(id, value).unwrap();
    world.flip(id, &path, position);
}

/// Returns the file of the batch that has this value, and the position where the batch starts.
fn find_batch(world: &ReplicaWorld, id: usize, value: &str) -> (PathBuf, usize) {
    let (path, position) = world.find(id, value).unwrap();
    let bytes = world.cluster.broker(id).host().disk.read(&path, 1 << 20).unwrap().unwrap();
    let sizes = StoredBatches::new(&bytes).map(|batch| batch.unwrap().1.len());
    let starts = sizes.scan(0, |end, size| Some(std::mem::replace(end, *end + size)));
    (path, starts.filter(|start| *start < position).last().unwrap())
}

/// Leaves too little of the first batch to recognize it.
fn erase_first_header(world: &ReplicaWorld, id: usize) {
    let (path, _) = world.find(id, "first").unwrap();
    (0..30).for_each(|position| world.flip(id, &path, position));
}

#[test]
fn leader_hands_over_and_is_repaired_when_a_new_replica_stalls() {
    for policy in [DELETE, COMPACT] {
        catches(Bug::UnnoticedStall, async |sim: Sim| {
            let world = written(sim, &[policy]).await;
            damage(&world, 1, "second");
            reassign(&world.cluster, 0, &[1, 2, 3]).await;
            world.sleep(15).await;
            if world.state().await == (2, 3) { world.dissenters(&[1, 2, 3]).await } else { vec![3] }
        });
    }
}

#[test]
fn unread_damage_is_repaired_with_its_aborted_transactions() {
    for policy in [DELETE, COMPACT] {
        Sim::run(1, async |sim: Sim| {
            let world = written(sim, &[policy, VERIFY_OFTEN]).await;
            erase_first_header(&world, 2);
            world.sleep(16).await;
            assert_eq!(world.dissenters(&[2, 1]).await, [0; 0]);
        });
    }
}

#[test]
fn damaged_epoch_is_repaired_although_a_start_has_taken_the_epochs_from_the_batches() {
    // The first byte of the epoch makes it negative, and the others too high. An epoch begins at "first" and at "third".
    for (policy, value, byte) in
        [(DELETE, "first", 12), (COMPACT, "first", 15), (COMPACT, "third", 12), (DELETE, "second", 13)]
    {
        Sim::run(1, async |sim: Sim| {
            let world = written(sim, &[policy, VERIFY_OFTEN]).await;
            world.elect(&[2, 1]).await;
            world.put("c", Some("third")).await;
            world.work(7).await;
            world.cluster.stop_broker(1).await;
            let (path, start) = find_batch(&world, 1, value);
            let disk = world.cluster.broker(1).host().disk;
            let intact = disk.read(&path, 1 << 20).unwrap().unwrap();
            world.flip(1, &path, start + byte);
            disk.remove_file(&path.with_file_name(LEADER_EPOCHS)).unwrap();
            world.restart(1).await;
            world.work(16).await;
            assert!(world.files(1, ".log").contains(&(path, intact)), "byte {byte} of {value} is not repaired");
            assert_eq!(world.dissenters(&[1, 2]).await, [0; 0], "byte {byte} of {value}");
        });
    }
}

#[test]
fn repair_of_a_segment_takes_no_epoch_from_its_source_against_an_intact_header() {
    Sim::run(1, async |sim: Sim| {
        let world = written(sim, &[DELETE, VERIFY_OFTEN]).await;
        world.elect(&[2, 1]).await;
        world.put("c", Some("third")).await;
        world.work(7).await;
        let (path, _) = find_batch(&world, 1, "third");
        let stored = || world.cluster.broker(1).host().disk.read(&path, 1 << 20).unwrap().unwrap();
        let intact = stored();
        let (source_path, start) = find_batch(&world, 2, "third");
        let source = world.cluster.broker(2).host().disk.open(&source_path, Open::Write).unwrap();
        let epoch_position = start as u64 + 12;
        let right_epoch = source.read_new(4, epoch_position).unwrap();
        // An earlier epoch is plausible, so the source does not notice this damage.
        write_all_at(&*source, &0_i32.to_be_bytes(), epoch_position).unwrap();
        damage(&world, 1, "third");
        let damaged = stored();
        world.sleep(16).await;
        assert!(reported(&world.cluster, 1, "damaged t-0").await.is_some());
        assert_eq!(stored(), damaged);

        write_all_at(&*source, &right_epoch, epoch_position).unwrap();
        world.sleep(120).await;
        assert_eq!(stored(), intact);
    });
}

#[test]
fn repaired_segment_has_its_aborted_transactions_before_the_next_verification() {
    for policy in [DELETE, COMPACT] {
        catches(Bug::ForgottenRepairedAbort, async |sim: Sim| {
            let world = written(sim, &[policy]).await;
            let header = || world.files(1, "00000.log").first().map(|(_, bytes)| bytes[..30].to_vec());
            let intact = header();
            erase_first_header(&world, 1);
            let read = async {
                world.read().await;
                world.sleep(16).await;
            };
            let has_index_at_once = async {
                for _ in (0..1600).take_while(|_| header() != intact) {
                    world.cluster.sim.sleep(SECOND / 100).await;
                }
                !world.files(1, ".txnindex").is_empty()
            };
            if tokio::join!(read, has_index_at_once).1 { world.dissenters(&[1, 2]).await } else { vec![1] }
        });
    }
}

#[test]
fn reader_gets_no_aborted_record_from_a_damaged_index_and_has_it_rebuilt() {
    Sim::run(1, async |sim: Sim| {
        let world = written(sim, &[DELETE]).await;
        let before = world.files(1, ".txnindex");
        world.flip(1, &before[0].0, 9);
        assert_eq!(world.read().await, Some(world.committed.lock().clone()));
        world.sleep(3).await;
        assert_eq!((world.files(1, ".txnindex"), world.state().await), (before, (1, 2)));
    });
}

#[test]
fn consumer_that_fails_far_behind_its_first_offset_gets_the_batch_repaired() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2], &[DELETE, ("log.segment.bytes", "1048576")]).await;
        for _ in 0..7 {
            world.put("large", Some(&"x".repeat(900_000))).await;
        }
        world.put("last", Some("far behind")).await;
        damage(&world, 1, "far behind");
        for _ in 0..3 {
            world.read().await;
            world.sleep(4).await;
        }
        assert!(world.read().await.is_some() && world.find(1, "far behind").is_some());
    });
}

#[test]
fn repair_takes_each_batch_from_a_replica_that_has_it_intact() {
    for policy in [DELETE, COMPACT] {
        catches(Bug::UncheckedRepair, async |sim: Sim| {
            let world = written(sim, &[policy]).await;
            damage(&world, 1, "first");
            damage(&world, 2, "second");
            for _ in 0..8 {
                world.read().await;
                world.sleep(3).await;
            }
            world.dissenters(&[1, 2]).await
        });
    }
}

#[test]
fn damage_without_an_intact_source_stays_and_is_reported_after_a_restart() {
    for policy in [DELETE, COMPACT] {
        Sim::run(1, async |sim: Sim| {
            let world = written(sim, &[policy]).await;
            damage(&world, 1, "first");
            damage(&world, 2, "first");
            let stored = || [1, 2].map(|id| world.files(id, "00000.log"));
            let before = stored();
            for _ in 0..5 {
                assert_eq!(world.read().await, None);
                world.sleep(3).await;
            }
            world.cluster.stop_broker(1).await;
            world.restart(1).await;
            world.sleep(8).await;
            let report = reported(&world.cluster, 1, "damaged t-0 /data/t-0/00000000000000000000.log").await.unwrap();
            assert!(
                report.contains("from byte 0, within offsets 0 to") && report.contains("no other replica"),
                "{report}"
            );
            assert_eq!(stored(), before);
        });
    }
}

#[test]
fn new_replica_takes_no_damaged_offset_for_a_gap() {
    Sim::run(1, async |sim: Sim| {
        let world = written(sim, &[DELETE]).await;
        let (path, _) = world.find(1, "first").unwrap();
        let file = world.cluster.broker(1).host().disk.open(&path, Open::Write).unwrap();
        write_all_at(&*file, &2_i64.to_be_bytes(), 0).unwrap();
        reassign(&world.cluster, 0, &[1, 2, 3]).await;
        world.sleep(15).await;
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn repair_keeps_the_last_copy_of_a_record_that_its_source_has_lost() {
    catches(Bug::CopiedHole, async |sim: Sim| {
        let world = written(sim, &[COMPACT, VERIFY_OFTEN]).await;
        world.cluster.stop_broker(1).await;
        let (path, bytes) = world.files(1, "00000.log").remove(0);
        let first_batch = ottla_wire::batch::StoredHeader::read(&bytes).unwrap().size();
        world.cluster.broker(1).host().disk.replace(&path, &bytes[..first_batch], true).unwrap();
        world.restart(1).await;
        erase_first_header(&world, 2);
        world.sleep(20).await;
        let report = reported(&world.cluster, 2, "damaged t-0").await.unwrap_or_default();
        let is_kept = world.find(2, "second").is_some() && report.contains("broker 1 lacks the record at offset 1");
        world.sleep(60).await;
        world.elect(&[2, 1]).await;
        world.sleep(17).await;
        assert_eq!(world.state().await.0 == 1, is_kept, "a damaged replica hands over whenever it is elected");
        if is_kept { vec![] } else { vec![2] }
    });
}

#[test]
fn segment_that_was_compacted_under_a_former_policy_is_repaired() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 2], &[COMPACT, VERIFY_OFTEN]).await;
        world.put("a", Some("first")).await;
        world.work(8).await;
        world.cluster.set(&ConfigResource::topic("t"), "cleanup.policy", "delete").await;
        world.work(3).await;
        damage(&world, 2, "first");
        world.sleep(12).await;
        erase_first_header(&world, 2);
        world.sleep(16).await;
        assert_eq!(world.dissenters(&[2, 1]).await, [0; 0]);
    });
}
