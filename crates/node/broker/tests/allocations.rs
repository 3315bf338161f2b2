//! What three brokers allocate for each partition in a round of replication. The count covers the process, so this is its only test.
#![expect(unsafe_code, reason = "a global allocator that counts can only be declared so")]

#[allow(dead_code, unused_imports, unreachable_pub, reason = "each test program uses a part of it")]
#[macro_use]
mod raw;
#[path = "sockets/three_nodes.rs"]
mod three_nodes;

use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use raw::Client;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicI32, Ordering};
use three_nodes::ThreeNodes;

const PARTITIONS: i32 = 128;
/// A ticket, a copy for each of three readers, and an append on each follower make six. The requests themselves take the rest.
const PER_PARTITION_MAX: i32 = 9;
/// Only a few rounds of a hundred have no fetch in the middle of their request.
const ROUNDS_MAX: usize = 3000;

static ALLOCATIONS: AtomicI32 = AtomicI32::new(0);

thread_local! {
    static IS_CLIENT: Cell<bool> = const { Cell::new(false) };
}

struct CountingAllocator;

// SAFETY: every call goes to the system's allocator unchanged, and counting allocates nothing.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.fetch_add(i32::from(!IS_CLIENT.get()), Ordering::Relaxed);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Returns the allocations for one batch in each partition, or None if a partition does not serve yet.
fn round(client: &mut Client, batch: &[u8]) -> Option<i32> {
    ALLOCATIONS.store(0, Ordering::Relaxed);
    let data = |index| PartitionProduceData { index, records: Some(Records::Bytes(batch)) };
    let topic = TopicProduceData {
        name: "t".into(),
        partition_data: (0..PARTITIONS).map(data).collect(),
        ..Default::default()
    };
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data: vec![topic], ..Default::default() };
    let written = call!(client, Produce 12, request, ProduceResponse);
    let wanted = written.responses[0].partition_responses.iter().map(|it| {
        let (partition, fetch_offset) = (it.index, it.base_offset);
        (it.error_code == 0).then(|| FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        })
    });
    let topic = FetchTopic { topic: "t".into(), partitions: wanted.collect::<Option<_>>()?, ..Default::default() };
    let request = FetchRequest { topics: vec![topic], ..Default::default() };
    client.send(ApiKey::Fetch, 12, 1, |out, version| request.encode(out, version));
    let (_, bytes) = raw::open(&client.receive()?, ApiKey::Fetch, 12, |body, version| {
        let read = FetchResponse::decode(body, version).expect("the response is whole");
        read.responses[0].partitions.iter().filter_map(|it| it.records).map(|it| it.bytes().len()).sum::<usize>()
    });
    assert_eq!(bytes, batch.len() * PARTITIONS as usize);
    Some(ALLOCATIONS.load(Ordering::Relaxed))
}

#[test]
fn round_allocates_a_few_times_for_each_partition() {
    IS_CLIENT.set(true);
    let nodes = ThreeNodes::start(1, false);
    let mut client = Client::connect(nodes.address(1));
    let assigned = |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: vec![1, 2, 3] };
    let assignments = (0..PARTITIONS).map(assigned).collect();
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        configs: Vec::new(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
    let mut batch = BatchBuilder::new(Offset(0));
    batch.append(&NewRecord { timestamp: -1, value: Some(b"value"), ..NewRecord::default() }).unwrap();
    let batch = batch.finish();

    // Timers, and a fetch in the middle of a request, can only add to a round. So one round within the limit proves it.
    let mut least = i32::MAX;
    for count in std::iter::repeat_with(|| round(&mut client, &batch)).flatten().take(ROUNDS_MAX) {
        least = least.min(count);
        if least <= PER_PARTITION_MAX * PARTITIONS {
            break;
        }
    }

    assert!(least <= PER_PARTITION_MAX * PARTITIONS, "{least} allocations for {PARTITIONS} partitions");
    nodes.stop();
}
