//! Readers and followers of a tiered topic on three simulated nodes. Every record leaves the disk as soon as it is copied.

mod requests;

use super::{NAMES, SECOND, config, format_disk};
use crate::Broker;
use ottla_objects::Store;
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore, Rates};
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::ErrorCode;
use requests::{EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, PENDING_UPLOAD, Requests, Written};
use std::sync::Arc;
use std::time::Duration;

const SETTINGS: [(&str, &str); 7] = [
    ("remote.log.storage.system.enable", "true"),
    ("rsm.config.storage.root", "/unused"),
    ("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
    ("log.retention.check.interval.ms", "200"),
    ("log.retention.ms", "-1"),
    ("log.local.retention.ms", "1"),
    ("transaction.partition.verification.enable", "false"),
];

/// Three nodes and their store. Node 1 has both partitions of the tiered topic `t`.
struct World {
    sim: Sim,
    nodes: [Node; 3],
    store: Arc<MemoryStore>,
    faults: Faults,
    further: &'static [(&'static str, &'static str)],
    client: Requests,
}

impl World {
    async fn start(sim: Sim, further: &'static [(&'static str, &'static str)]) -> World {
        let nodes = NAMES.map(|name| sim.node(name));
        let client = Requests::new(&sim);
        let world = World { sim, nodes, store: Arc::default(), faults: Faults::default(), further, client };
        world.faults.set_rates(Rates { delay: Duration::from_millis(30), ..Rates::default() });
        for id in 1..=3 {
            format_disk(&world.nodes[id - 1], id);
            world.start_node(id);
        }
        world.client.create().await;
        world
    }

    fn start_node(&self, id: usize) {
        let host = self.nodes[id - 1].host();
        let store = Arc::new(FaultyStore::new(&host, self.store.clone(), self.faults.clone()));
        let config = config(id, &[&SETTINGS, self.further].concat());
        self.nodes[id - 1].spawn("broker", async move {
            let broker = Broker::start_with_store(host, config, store).await.expect("a node starts");
            let _reason = broker.failed().await;
            panic!("node {id} cannot go on");
        });
    }

    /// Waits until ListOffsets returns `offset` for a mark of partition 0.
    async fn until_at(&self, mark: i64, offset: i64) {
        let deadline = self.sim.now() + 60 * SECOND;
        while let listed = self.client.list(mark).await
            && listed != Ok(offset)
        {
            assert!(self.sim.now() < deadline, "ListOffsets {mark} returns {listed:?}, not {offset}");
            self.sim.sleep(SECOND / 10).await;
        }
    }

    /// Writes to partition 0, and waits until that record is in remote storage only.
    async fn offload(&self, written: Written) {
        let offset = self.client.write(0, written).await;
        self.until_at(EARLIEST_LOCAL, offset + 1).await;
    }
}

fn run<F: Future<Output = ()> + Send + 'static>(further: &'static [(&str, &str)], story: fn(World) -> F) {
    Sim::run(1, move |sim| async move { story(World::start(sim, further).await).await });
}

#[test]
fn remote_records_are_found_by_offset_and_by_time() {
    run(&[], |world| async move {
        assert_eq!(world.client.write(1, Written::At(5)).await, 0);
        world.until_at(PENDING_UPLOAD, 0).await;
        assert_eq!(world.client.list(LATEST_TIERED).await, Ok(-1));
        for time in [100, 300, 200] {
            world.offload(Written::At(time)).await;
        }
        for (mark, offset) in [(EARLIEST, 0), (LATEST_TIERED, 2), (PENDING_UPLOAD, 3), (100, 0), (150, 1), (301, -1)] {
            assert_eq!(world.client.list(mark).await, Ok(offset), "{mark}");
        }
        for offset in 0..3 {
            assert_eq!(world.client.fetch(&[(0, offset)]).await[0].batches, [offset]);
        }
        world.client.delete_before(2).await;
        assert_eq!(world.client.list(100).await, Ok(2));
        assert_eq!(world.client.fetch(&[(0, 1)]).await[0].code, ErrorCode::OFFSET_OUT_OF_RANGE);
    });
}

#[test]
fn remote_records_expire_by_the_time_before_a_jump() {
    run(&[], |world| async move {
        world.offload(Written::At(world.nodes[0].host().clock.wall().0)).await;
        world.nodes[0].clock().jump_wall(86_400_000);
        world.client.set_topic("retention.ms", "3600000").await;
        world.sim.sleep(40 * SECOND).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].batches, [0]);
        world.client.set_topic("retention.ms", "1000").await;
        world.until_at(EARLIEST, 1).await;
    });
}

#[test]
fn aborted_transactions_are_listed_whether_their_markers_are_remote_or_local() {
    run(&[], |world| async move {
        world.client.write(0, Written::Transactional(7)).await;
        world.client.write(0, Written::Transactional(8)).await;
        world.sim.sleep(SECOND).await;
        world.client.write(0, Written::At(1)).await;
        world.sim.sleep(SECOND).await;
        world.client.abort(7).await;
        world.sim.sleep(SECOND).await;
        // The marker has the broker's time, and the records before it are much older.
        world.client.set_topic("local.retention.ms", "60000").await;
        world.client.abort(8).await;
        world.until_at(EARLIEST_LOCAL, 3).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].aborted, [7, 8]);
        world.client.set_topic("local.retention.ms", "1").await;
        world.until_at(EARLIEST_LOCAL, 5).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].aborted, [7, 8]);
    });
}

#[test]
fn unreachable_store_delays_only_readers_of_remote_records() {
    run(&[], |world| async move {
        world.offload(Written::At(1)).await;
        world.faults.set_away(true);
        world.client.write(1, Written::At(1)).await;
        let began = world.sim.now();
        let both = world.client.fetch(&[(0, 0), (1, 0)]).await;
        assert_eq!((both[0].code, both[0].batches.len(), both[1].batches.len()), (ErrorCode::NONE, 0, 1));
        assert!(world.sim.now().since(began) < SECOND / 10);
        let alone = world.client.fetch(&[(0, 0)]).await;
        assert_eq!((alone[0].code, alone[0].batches.len()), (ErrorCode::NONE, 0));
        assert!((SECOND / 2..SECOND).contains(&world.sim.now().since(began)));
        assert_eq!(world.client.list(1).await, Err(ErrorCode::REQUEST_TIMED_OUT));
        world.faults.set_away(false);
        world.until_at(1, 0).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].batches, [0]);
    });
}

#[test]
fn remote_partition_gets_on_although_every_fetch_finds_local_records() {
    run(&[], |world| async move {
        world.client.write(0, Written::Transactional(7)).await;
        world.client.abort(7).await;
        world.until_at(EARLIEST_LOCAL, 2).await;
        world.client.set_topic("local.retention.ms", "-1").await;
        world.client.write(1, Written::At(1)).await;
        let deadline = world.sim.now() + SECOND;
        while world.client.fetch(&[(1, 0), (0, 0)]).await[1].batches.is_empty() {
            assert!(world.sim.now() < deadline, "the remote records never come");
            world.sim.sleep(SECOND / 100).await;
        }
    });
}

#[test]
fn lost_objects_are_a_storage_error_and_reset_no_consumer() {
    run(&[], |world| async move {
        world.offload(Written::At(1)).await;
        for key in world.store.keys() {
            world.store.delete(&key).await.expect("memory does not fail");
        }
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].code, ErrorCode::KAFKA_STORAGE_ERROR);
        assert_eq!(world.client.list(1).await, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    });
}

#[test]
fn fetch_over_the_remote_quota_is_empty_until_the_rate_has_fallen() {
    run(&[("remote.log.manager.fetch.max.bytes.per.second", "1")], |world| async move {
        world.offload(Written::At(1)).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].batches, [0]);
        let throttled = world.client.fetch(&[(0, 0)]).await;
        assert_eq!((throttled[0].code, throttled[0].batches.len()), (ErrorCode::NONE, 0));
        world.sim.sleep(12 * SECOND).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].batches, [0]);
    });
}

#[test]
fn replica_that_starts_behind_the_tier_knows_producers_and_transactions_when_it_leads() {
    run(&[], |mut world| async move {
        world.offload(Written::Idempotent(6)).await;
        world.client.write(0, Written::Transactional(7)).await;
        world.sim.sleep(SECOND).await;
        world.client.write(0, Written::Transactional(8)).await;
        world.client.abort(8).await;
        world.client.abort(7).await;
        world.until_at(EARLIEST_LOCAL, 5).await;
        world.client.move_to(2).await;
        world.until_at(LATEST, 5).await;
        world.nodes[1].crash(Crash::Power);
        world.nodes[1].restart();
        world.start_node(2);
        world.until_at(EARLIEST, 0).await;
        assert_eq!(world.client.write(0, Written::Idempotent(6)).await, 0, "the batch is a duplicate");
        assert_eq!(world.client.fetch(&[(0, 1)]).await[0].aborted, [7]);
        world.offload(Written::At(1)).await;
    });
}

#[test]
fn replica_that_starts_inside_a_transaction_indexes_its_abort() {
    run(&[], |mut world| async move {
        world.client.write(0, Written::Transactional(7)).await;
        world.sim.sleep(SECOND).await;
        world.client.set_topic("local.retention.ms", "600000").await;
        world.client.abort(7).await;
        world.until_at(EARLIEST_LOCAL, 1).await;
        world.client.move_to(2).await;
        world.until_at(EARLIEST_LOCAL, 1).await;
        assert_eq!(world.client.fetch(&[(0, 0)]).await[0].aborted, [7]);
    });
}

#[test]
fn empty_replica_leaves_out_all_that_is_copied_if_that_is_enabled() {
    run(&[("follower.fetch.last.tiered.offset.enable", "true")], |mut world| async move {
        world.offload(Written::At(1)).await;
        world.client.set_topic("local.retention.ms", "-1").await;
        world.client.set_topic("segment.ms", "1").await;
        for time in [10, 20, 30] {
            world.client.write(0, Written::At(time)).await;
        }
        world.until_at(PENDING_UPLOAD, 3).await;
        assert_eq!(world.client.list(EARLIEST_LOCAL).await, Ok(1));
        world.client.move_to(2).await;
        world.until_at(EARLIEST_LOCAL, 3).await;
        assert_eq!(world.client.fetch(&[(0, 2)]).await[0].batches, [2]);
    });
}

#[test]
fn follower_deletes_locally_what_the_leader_has_copied() {
    run(&[], |world| async move {
        world.client.assign(&[1, 2]).await;
        world.sim.sleep(2 * SECOND).await;
        let has_first = || world.nodes[1].host().disk.stat("/data/t-0/00000000000000000000.log".as_ref());
        world.faults.set_away(true);
        world.client.write(0, Written::At(1)).await;
        world.sim.sleep(10 * SECOND).await;
        assert!(has_first().expect("the disk works").is_some(), "it is not copied");
        world.faults.set_away(false);
        world.until_at(EARLIEST_LOCAL, 1).await;
        world.sim.sleep(5 * SECOND).await;
        assert!(has_first().expect("the disk works").is_none());
    });
}
