//! Replicas move while brokers restart. Every move ends, and no broker claims a loss without a proof.

use super::absences::{ONE_BATCH_A_FETCH, leave_no_room_for_a_new_copy, stall};
use super::{COMPACT, DELETE, ReplicaWorld};
use crate::tests::several::SECOND;
use crate::tests::several::elected::elect_unclean;
use crate::tests::several::machines::reported;
use crate::tests::several::planned::reassign;
use ottla_client::NewRecord;
use ottla_host::reserves::PRODUCER_STATE_BYTES;
use ottla_messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim, seeds};
use ottla_wire::ids::BrokerId;

/// A clean stop, a kill and a power loss.
pub(super) const ENDS: [Option<Crash>; 3] = [None, Some(Crash::Process), Some(Crash::Power)];

impl ReplicaWorld {
    pub(super) async fn end_process(&self, id: usize, crash: Option<Crash>) {
        let Some(crash) = crash else { return self.cluster.stop_broker(id).await };
        self.cluster.broker(id).crash(crash);
        self.cluster.broker(id).restart();
    }

    /// Kills the leader with records that its follower lacks, and waits until that follower leads.
    async fn die_with_uncommitted_records(&self, leader: usize, follower: usize) {
        let network = self.cluster.sim.network();
        network.block(self.cluster.broker(leader), self.cluster.broker(follower));
        let producer = self.client.producer().set("acks", 1).set("enable.idempotence", false).start().await.unwrap();
        for key in 0..16 {
            producer.send(NewRecord::to("t").key(key.to_string()).value("uncommitted")).await.unwrap();
        }
        self.end_process(leader, Some(Crash::Process)).await;
        network.reset(self.cluster.broker(leader), self.cluster.broker(follower));
        network.heal();
        self.sleep(12).await;
    }

    /// Adds broker 1 to the replicas 3 and 2, when compaction has removed the earlier values of the busy key.
    async fn add_replica_after_compaction(&self) {
        self.work(10).await;
        reassign(&self.cluster, 0, &[1, 3, 2]).await;
        self.sleep(3).await;
    }

    /// Returns the brokers for which health would report removed records.
    pub(super) async fn loss_reporters(&self) -> Vec<usize> {
        let mut reporters = Vec::new();
        for id in 1..=3 {
            reporters.extend(reported(&self.cluster, id, "removed ").await.map(|_| id));
        }
        reporters
    }

    pub(super) async fn is_moving(&self) -> bool {
        let request = ListPartitionReassignmentsRequest { topics: None, timeout_ms: 10_000 };
        let reply = self.cluster.call(2, 0, &request).await;
        let response = reply.body().unwrap();
        response.error_code != 0 || !response.topics.is_empty()
    }
}

/// Brokers 1 and 2 have a compacted log, of which the disk of broker 3 can hold only one copy.
async fn before_a_move(sim: Sim) -> ReplicaWorld {
    let world = ReplicaWorld::start(sim, &[1, 2], &[COMPACT, ONE_BATCH_A_FETCH]).await;
    leave_no_room_for_a_new_copy(&world).await;
    // The next records go into another segment.
    world.sleep(2).await;
    world.put("a", Some("kept")).await;
    world.put("b", Some("kept")).await;
    world.interrupt(async {}).await;
    world.work(15).await;
    world
}

async fn stall_move(world: &ReplicaWorld) {
    let disk = world.cluster.broker(3).host().disk;
    let (path, _) = world.find(1, "xxxx").unwrap();
    let has_large_record = || disk.stat(&path).unwrap().is_some_and(|file| file.len > 900_000);
    tokio::join!(reassign(&world.cluster, 0, &[1, 2, 3]), stall(world, has_large_record));
    world.sleep(1).await;
}

#[test]
fn move_ends_after_a_restart_although_two_copies_do_not_fit() {
    for crash in ENDS {
        Sim::run(1, async |sim: Sim| {
            let world = before_a_move(sim.clone()).await;
            stall_move(&world).await;
            // Without broker 2 the new replica is no surplus, so only its own files show that it was never in sync.
            world.cluster.stop_broker(2).await;
            world.end_process(3, crash).await;
            world.forget_gaps(1).await;
            sim.network().heal();
            world.restart(3).await;
            assert!(world.find(3, "kept").is_some() && world.files(3, ".cleaned").is_empty(), "{crash:?}");
            world.restart(2).await;
            assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0], "{crash:?}");
        });
    }
}

#[test]
fn move_continues_where_it_was_after_a_kill() {
    Sim::run(1, async |sim: Sim| {
        let world = before_a_move(sim.clone()).await;
        stall_move(&world).await;
        world.end_process(3, Some(Crash::Process)).await;
        let (path, _) = world.find(3, "xxxx").unwrap();
        let written_at = || world.cluster.broker(3).host().disk.stat(&path).unwrap().unwrap().modified_ms;
        let before = written_at();
        sim.network().heal();
        world.restart(3).await;
        assert_eq!((world.is_moving().await, written_at()), (false, before));
        assert!(world.files(3, "").iter().all(|(path, _)| !path.to_string_lossy().contains("first-copy")));
    });
}

#[test]
fn move_that_an_earlier_release_has_begun_ends_too() {
    Sim::run(1, async |sim: Sim| {
        let world = before_a_move(sim.clone()).await;
        stall_move(&world).await;
        world.cluster.stop_broker(3).await;
        let notes = world.files(3, "").into_iter().filter(|(path, _)| path.to_string_lossy().contains("first-copy"));
        assert_eq!(notes.map(|(path, _)| world.cluster.broker(3).host().disk.remove_file(&path).unwrap()).count(), 1);
        sim.network().heal();
        world.restart(3).await;
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn room_for_a_new_copy_follows_the_size_of_the_leader() {
    // The replica that is copied anew has the large value if the leader lacks it, and the reverse.
    for is_leader_large in [false, true] {
        Sim::run(1, async |sim: Sim| {
            let world = ReplicaWorld::start(sim.clone(), &[1, 3], &[COMPACT]).await;
            world.cluster.set(&ConfigResource::topic("t"), "min.cleanable.dirty.ratio", "0").await;
            let values = ["x".repeat(900_000), "small".to_owned()];
            world.put("value", Some(&values[usize::from(is_leader_large)])).await;
            world.cluster.stop_broker(3).await;
            world.put("value", Some(&values[usize::from(!is_leader_large)])).await;
            world.work(8).await;
            world.forget_gaps(1).await;
            world.cluster.broker(3).disk().set_capacity(if is_leader_large { 800_000 } else { 1_600_000 });
            world.cluster.start_broker(3);
            for _ in 0..2_000 {
                sim.sleep(SECOND / 200).await;
                assert!(!is_leader_large || world.files(3, ".cleaned").is_empty());
            }
            assert_eq!(world.state().await, (1, if is_leader_large { 1 } else { 2 }));
        });
    }
}

#[test]
fn replica_reports_no_loss_to_a_leader_that_lacks_an_epoch_of_superseded_records() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[2, 3], &[COMPACT]).await;
        world.put("constant", Some("kept")).await;
        world.elect(&[3, 2]).await;
        world.work(4).await;
        world.cluster.stop_broker(3).await;
        world.add_replica_after_compaction().await;
        world.elect(&[1, 3, 2]).await;
        world.work(1).await;
        world.restart(3).await;
        assert_eq!((world.state().await, world.loss_reporters().await, world.has_stray(3)), ((1, 3), vec![], false));
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn replica_reports_no_loss_to_a_restarted_leader_that_lacks_all_its_epochs() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[3, 2], &[COMPACT]).await;
        world.work(4).await;
        world.cluster.stop_broker(3).await;
        world.add_replica_after_compaction().await;
        world.cluster.stop_broker(1).await;
        world.restart(1).await;
        world.elect(&[1, 3, 2]).await;
        world.restart(3).await;
        assert_eq!((world.state().await, world.loss_reporters().await, world.has_stray(3)), ((1, 3), vec![], false));
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn uncommitted_records_go_although_their_epoch_seems_to_last_longer_on_a_compacted_leader() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[3, 2], &[COMPACT]).await;
        world.put("constant", Some("kept")).await;
        world.die_with_uncommitted_records(3, 2).await;
        world.add_replica_after_compaction().await;
        world.elect(&[1, 3, 2]).await;
        world.restart(3).await;
        assert_eq!((world.dissenters(&[3, 1, 2]).await, world.loss_reporters().await), (vec![], vec![]));
    });
}

#[test]
fn uncommitted_records_go_although_a_throttled_leader_sends_no_batch() {
    for is_compacted in [true, false] {
        Sim::run(1, async |sim: Sim| {
            let world = ReplicaWorld::start(sim, &[3, 2], &[if is_compacted { COMPACT } else { DELETE }]).await;
            world.put("constant", Some("kept")).await;
            world.die_with_uncommitted_records(3, 2).await;
            world.add_replica_after_compaction().await;
            world.elect(&[1, 3, 2]).await;
            let leader = ConfigResource::broker(BrokerId(1));
            world.cluster.set(&ConfigResource::topic("t"), "leader.replication.throttled.replicas", "*").await;
            world.cluster.set(&leader, "leader.replication.throttled.rate", "1").await;
            // The traffic of the follower in sync uses up the quota.
            tokio::join!(world.work(8), world.restart(3));
            world.cluster.set(&leader, "leader.replication.throttled.rate", "1000000000").await;
            world.sleep(5).await;
            assert_eq!((world.dissenters(&[3, 1, 2]).await, world.loss_reporters().await), (vec![], vec![]));
        });
    }
}

#[test]
fn replica_reports_no_loss_to_a_leader_whose_first_epoch_was_stretched() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[3, 2], &[COMPACT]).await;
        world.work(4).await;
        world.cluster.stop_broker(3).await;
        world.add_replica_after_compaction().await;
        world.cluster.stop_broker(1).await;
        let (path, epochs) = world.files(1, "leader-epoch-checkpoint").remove(0);
        let mut lines: Vec<_> = super::text(&epochs).lines().map(str::to_owned).collect();
        lines[2] = format!("{} 0", lines[2].split(' ').next().unwrap());
        world.cluster.broker(1).host().disk.replace(&path, (lines.join("\n") + "\n").as_bytes(), true).unwrap();
        world.restart(1).await;
        world.elect(&[1, 3, 2]).await;
        world.restart(3).await;
        assert_eq!((world.state().await, world.loss_reporters().await, world.has_stray(3)), ((1, 3), vec![], false));
        assert_eq!(world.dissenters(&[3, 1, 2]).await, [0; 0]);
    });
}

#[test]
fn loss_is_reported_although_the_unclean_leader_has_compacted_its_first_records() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[3, 2], &[COMPACT]).await;
        world.work(2).await;
        world.cluster.stop_broker(2).await;
        world.put("order", Some("only copy")).await;
        world.cluster.stop_broker(3).await;
        world.restart(2).await;
        elect_unclean(&world.cluster).await;
        world.work(10).await;
        world.restart(3).await;
        assert_eq!(world.loss_reporters().await, [3]);
    });
}

#[test]
fn loss_is_reported_if_the_leader_has_records_of_an_older_epoch_in_its_place() {
    Sim::run(1, async |sim: Sim| {
        let world = ReplicaWorld::start(sim, &[1, 3], &[COMPACT]).await;
        world.put("constant", Some("kept")).await;
        world.die_with_uncommitted_records(1, 3).await;
        world.put("order", Some("only copy")).await;
        world.cluster.stop_broker(3).await;
        world.restart(1).await;
        elect_unclean(&world.cluster).await;
        world.restart(3).await;
        assert_eq!((world.state().await, world.loss_reporters().await, world.has_stray(3)), ((1, 2), vec![3], true));
    });
}

#[test]
fn new_replica_forgets_expired_producers_only_beyond_its_memory_for_history() {
    // The smaller share is enough for 200 producers.
    for (share, kept) in [("10000000", 100), ("51200", 80)] {
        Sim::run(1, async |sim: Sim| {
            let expiry = ("producer.id.expiration.check.interval.ms", "600000");
            let world = ReplicaWorld::start(sim, &[1, 2], &[DELETE, expiry, ("ottla.ids.memory.bytes", share)]).await;
            let count = |id| world.cluster.broker(id).host().reserves.producers.bytes() / PRODUCER_STATE_BYTES;
            for job in 0..100 {
                let producer = world.client.producer().start().await.unwrap();
                producer.send(NewRecord::to("t").value(job.to_string()).timestamp(1)).await.unwrap();
            }
            assert_eq!([count(1), count(2)], [100, 100], "a follower in sync has to recognize every retry");
            reassign(&world.cluster, 0, &[1, 2, 3]).await;
            world.sleep(2).await;
            assert_eq!((world.is_moving().await, count(3)), (false, kept));
        });
    }
}

async fn restarts_during_moves(sim: Sim) {
    let mut random = sim.random("faults");
    let world = ReplicaWorld::start(sim.clone(), &[1, 2], &[COMPACT, ONE_BATCH_A_FETCH]).await;
    let mut replicas = [1, 2];
    for round in 0..3 {
        world.put(&format!("round {round}"), Some("kept")).await;
        replicas.reverse();
        world.elect(&replicas).await;
        world.interrupt(async {}).await;
        world.work(6).await;
        let added = 6 - replicas[0] - replicas[1];
        let has_begun = async {
            while world.files(added as usize, ".log").iter().all(|(_, bytes)| bytes.is_empty()) {
                sim.sleep(SECOND / 20_000).await;
            }
            sim.sleep(SECOND * random.below(20) as u32 / 20_000).await;
            // The added broker in half of the cases.
            let victim = if random.coin() { added } else { replicas[random.index(2)] } as usize;
            // The request of the move needs broker 2.
            let crash = ENDS[if victim == 2 { 0 } else { random.index(3) }];
            world.end_process(victim, crash).await;
            victim
        };
        let order = [added, replicas[0], replicas[1]];
        let ((), victim) = tokio::join!(reassign(&world.cluster, 0, &order), has_begun);
        world.work(1 + random.below(12) as u32).await;
        if victim != added as usize && victim != 2 {
            world.elect(&order).await;
        }
        world.restart(victim).await;
        world.sleep(8).await;
        replicas = [added, replicas[random.index(2)]];
        assert_eq!((world.is_moving().await, world.state().await.1), (false, 3), "round {round}");
        assert_eq!(world.dissenters(&order).await, [0; 0], "round {round}");
        world.elect(&replicas).await;
        assert_eq!(world.loss_reporters().await, [0; 0], "round {round}");
        assert!(!(1..=3).any(|id| world.has_stray(id)), "round {round}");
    }
}

#[test]
fn every_move_ends_and_no_broker_claims_a_loss_whichever_broker_restarts() {
    for seed in seeds(4) {
        Sim::run(seed, restarts_during_moves);
    }
}
