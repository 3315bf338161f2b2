//! Records that are not in the page cache delay only their readers. The simulated disk fails a test whose task waits for them.

use super::coordinated::{commit_at, offset};
use super::replicated::partitions;
use super::separate::Cluster;
use super::{DIR, SECOND};
use crate::tests::records::{batch, fetch_request, produce_request};
use ottla_client::{Client, Connection, NewRecord, Start};
use ottla_messages::fetch::{FetchPartition, FetchRequest};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::OFFSETS;
use ottla_sim::{FaultRates, Sim};
use ottla_wire::batch::Batches;
use ottla_wire::{ApiVersion, ErrorCode};
use std::ops::Range;

const BATCHES: usize = 8;
const EVERYTHING: Range<u64> = 0..u64::MAX;
/// A part of the names of the threads that read for fetches.
const READERS: &str = "data read ";

/// Starts a cluster whose broker 1 leads so many partitions of `t`, with followers on the other brokers.
async fn start(sim: Sim, count: usize) -> Cluster {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.create("t", &vec![&[1, 2, 3][..]; count]).await;
    cluster
}

async fn fill(cluster: &Cluster, index: i32) {
    for _ in 0..BATCHES {
        let reply = cluster.call(1, 9, &produce_request(-1, index, &batch(&[&[7; 10_000]]))).await;
        assert_eq!(reply.body().unwrap().responses[0].partition_responses[0].error_code, 0);
    }
}

fn evict(cluster: &Cluster, log: &str, bytes: Range<u64>) {
    cluster.broker(1).disk().evict(format!("{DIR}/{log}").as_ref(), bytes);
}

/// Returns a fetch of the first `count` partitions, from offset 1 on.
fn fetch_of(count: i32, max_wait_ms: i32) -> FetchRequest<'static> {
    let mut request = fetch_request(1, max_wait_ms);
    let first = request.topics[0].partitions[0].clone();
    request.topics[0].partitions = (0..count).map(|partition| FetchPartition { partition, ..first }).collect();
    request
}

/// Returns the number of batches of each partition.
async fn fetched(cluster: &Cluster, connection: &Connection, request: &FetchRequest<'_>) -> Vec<usize> {
    let reply = connection.call(request, Some(ApiVersion(11)), cluster.sim.now() + 60 * SECOND).await.unwrap();
    let topics = reply.body().unwrap().responses;
    topics[0].partitions.iter().map(|data| Batches::new(data.records.unwrap().bytes()).count()).collect()
}

#[test]
#[should_panic(expected = "a task waits for the disk")]
fn task_that_waits_for_a_cold_page_fails_the_simulation() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        fill(&cluster, 0).await;
        evict(&cluster, "t-0", EVERYTHING);
        cluster.batches(1, 0);
    });
}

#[test]
fn consumer_gets_no_empty_response_whichever_part_of_its_records_is_cold() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        fill(&cluster, 0).await;
        for bytes in [EVERYTHING, 0..1, 45_000..45_001, 80_000..90_000] {
            evict(&cluster, "t-0", bytes);
            cluster.broker(1).disk().stall_lane(READERS, 3 * SECOND);
            assert_eq!(fetched(&cluster, &cluster.connect(1).await, &fetch_of(1, 500)).await, [BATCHES - 1]);
        }
    });
}

#[test]
fn fetch_returns_its_warm_partitions_and_the_cold_ones_follow() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 2).await;
        fill(&cluster, 0).await;
        fill(&cluster, 1).await;
        evict(&cluster, "t-0", EVERYTHING);
        let connection = cluster.connect(1).await;
        for cold_batches in [0, BATCHES - 1] {
            cluster.broker(1).disk().stall_lane(READERS, SECOND / 4);
            assert_eq!(fetched(&cluster, &connection, &fetch_of(2, 500)).await, [cold_batches, BATCHES - 1]);
            cluster.sim.sleep(SECOND).await;
        }
    });
}

#[test]
fn fetch_without_a_wait_gets_all_partitions_although_no_page_stays_cached() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 12).await;
        for index in 0..12 {
            fill(&cluster, index).await;
        }
        cluster.broker(1).disk().set_rates(FaultRates { cold_read: 1_000_000, ..FaultRates::default() });
        assert_eq!(fetched(&cluster, &cluster.connect(1).await, &fetch_of(12, 0)).await, [BATCHES - 1; 12]);
    });
}

#[test]
fn follower_that_catches_up_from_a_slow_disk_delays_no_other_partition() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 9).await;
        cluster.stop_broker(2).await;
        fill(&cluster, 0).await;
        evict(&cluster, "t-0", EVERYTHING);
        // The verifier also reads where a follower makes no progress.
        for threads in [READERS, "verifier"] {
            cluster.broker(1).disk().stall_lane(threads, 40 * SECOND);
        }
        cluster.start_broker(2);
        for in_sync in [2, 3] {
            cluster.sim.sleep(25 * SECOND).await;
            let expected = [vec![(1, in_sync)], vec![(1, 3); 8]].concat();
            assert_eq!(partitions(&cluster.sim, &cluster.connect(1).await).await, Some(expected));
            for index in 1..9 {
                fill(&cluster, index).await;
            }
        }
    });
}

#[test]
fn committed_readers_and_queues_skip_aborted_records_of_a_cold_log() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        let client = Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.unwrap();
        let mut producer = client.transactional("x").start().await.unwrap();
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to("t").value("aborted")).await.unwrap();
        transaction.abort().await.unwrap();
        cluster.set(&ConfigResource::group("queue"), "share.auto.offset.reset", "by_duration:PT1H").await;
        cluster.set(&ConfigResource::group("queue"), "share.isolation.level", "read_committed").await;
        fill(&cluster, 0).await;
        evict(&cluster, "t-0", EVERYTHING);
        let config =
            client.consumer("g").topics(["t"]).start_at(Start::Earliest).set("isolation.level", "read_committed");
        let mut consumer = config.start().await.unwrap();
        assert_eq!(consumer.next().await.unwrap().unwrap().offset, 2);
        evict(&cluster, "t-0", EVERYTHING);
        let mut queue = client.share_consumer("queue").topics(["t"]).start().await.unwrap();
        assert_eq!(queue.next().await.unwrap().unwrap().offset, 2);
    });
}

#[test]
fn leader_and_follower_append_to_a_quiet_log_while_replays_hold_all_readers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        fill(&cluster, 0).await;
        cluster.sim.sleep(5 * SECOND).await;
        for disk in [1, 2].map(|id| cluster.broker(id).disk()) {
            disk.evict(format!("{DIR}/t-0").as_ref(), 40_000..u64::MAX);
            disk.stall_lane(READERS, 60 * SECOND);
        }
        let reply = cluster.call(1, 9, &produce_request(-1, 0, &batch(&[b"new"]))).await;
        assert_eq!(reply.body().unwrap().responses[0].partition_responses[0].error_code, 0);
    });
}

#[test]
fn lookup_by_time_reads_a_cold_log() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        fill(&cluster, 0).await;
        evict(&cluster, "t-0", EVERYTHING);
        let partitions = vec![ListOffsetsPartition { timestamp: 1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let reply = cluster.call(1, 5, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }).await;
        assert_eq!(reply.body().unwrap().topics[0].partitions[0].timestamp, 1_000);
    });
}

#[test]
fn new_coordinator_loads_a_cold_log() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        cluster.create(OFFSETS.name, &[&[2, 1, 3]]).await;
        assert_eq!(commit_at(&cluster, 2, "g", 7).await, ErrorCode::NONE);
        evict(&cluster, &format!("{}-0", OFFSETS.name), EVERYTHING);
        cluster.stop_broker(2).await;
        cluster.sim.sleep(5 * SECOND).await;
        assert_eq!(offset(&cluster, "g").await, Some(7));
    });
}

#[test]
fn only_records_from_before_a_fetch_are_looked_up_in_the_page_cache() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim, 1).await;
        let disk = cluster.broker(1).disk();
        fill(&cluster, 0).await;
        cluster.sim.sleep(SECOND / 10).await;
        disk.set_rates(FaultRates { cold_read: 1_000_000, ..FaultRates::default() });
        cluster.call(1, 9, &produce_request(-1, 0, &batch(&[b"fresh"]))).await;
        assert_eq!(disk.met().get("cold read"), None);
        cluster.call(1, 11, &fetch_request(BATCHES as i64, 0)).await;
        assert_eq!(disk.met().get("cold read"), Some(&1));
    });
}
