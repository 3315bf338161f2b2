//! Replication on three simulated nodes. Brokers are killed, lose power and are partitioned while producers write with
//! acks=all. Acknowledged records appear once and in order, and all replicas end with the same bytes.

use super::{DIR, NAMES, SECOND, ask, format_disk, start};
use ottla_client::Connection;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord, Producer};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ApiVersion, ErrorCode, Records};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const PARTITIONS: i32 = 3;
const ROUNDS: usize = 4;
/// The newest versions that name topics.
pub(super) const BY_NAME: Option<ApiVersion> = Some(ApiVersion(12));

/// Returns the leader and ISR size of each partition according to a broker.
pub(super) async fn partitions(sim: &Sim, connection: &Connection) -> Option<Vec<(usize, usize)>> {
    let topic = MetadataRequestTopic { name: Some("t".into()), ..MetadataRequestTopic::default() };
    let request = MetadataRequest { topics: Some(vec![topic]), ..MetadataRequest::default() };
    let reply = connection.call(&request, None, sim.now() + SECOND).await.ok()?;
    let topics = reply.body().expect("an answer is whole").topics;
    let mut partitions: Vec<_> = topics.first()?.partitions.iter().collect();
    partitions.sort_by_key(|partition| partition.partition_index);
    let leader = |id: i32| usize::try_from(id).unwrap_or(0);
    Some(partitions.iter().map(|partition| (leader(partition.leader_id), partition.isr_nodes.len())).collect())
}

/// Creates the topic, however often that takes.
pub(super) async fn create(sim: &Sim, client: &Node) {
    create_with(sim, client, None).await;
}

async fn create_with(sim: &Sim, client: &Node, min_insync: Option<&'static str>) {
    let config =
        |count: &'static str| CreatableTopicConfig { name: "min.insync.replicas".into(), value: Some(count.into()) };
    loop {
        if let Some(connection) = ask(sim, client, NAMES[0]).await {
            let topic = CreatableTopic {
                name: "t".into(),
                num_partitions: PARTITIONS,
                replication_factor: 3,
                configs: Vec::from_iter(min_insync.map(config)),
                ..CreatableTopic::default()
            };
            let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
            let reply = connection.call(&request, None, sim.now() + 20 * SECOND).await;
            let code = reply.ok().map(|reply| reply.body().expect("an answer is whole").topics[0].error_code);
            if code == Some(0) || code == Some(ErrorCode::TOPIC_ALREADY_EXISTS.code()) {
                return;
            }
        }
        sim.sleep(SECOND / 10).await;
    }
}

pub(super) async fn producer_id(sim: &Sim, client: &Node) -> ProducerId {
    loop {
        if let Some(connection) = ask(sim, client, NAMES[1]).await {
            let request = InitProducerIdRequest {
                transactional_id: None,
                transaction_timeout_ms: 1_000,
                ..InitProducerIdRequest::default()
            };
            if let Ok(reply) = connection.call(&request, None, sim.now() + 5 * SECOND).await {
                let answer = reply.body().expect("an answer is whole");
                if answer.error_code == 0 {
                    return ProducerId(answer.producer_id);
                }
            }
        }
        sim.sleep(SECOND / 10).await;
    }
}

/// Sends the record with this sequence number once. Returns its offset if it was acknowledged.
pub(super) async fn produce(sim: &Sim, leader: &Connection, index: i32, id: ProducerId, sequence: i32) -> Option<i64> {
    let producer = Producer { id, epoch: ProducerEpoch(0), base_sequence: sequence };
    let mut builder = BatchBuilder::new(Offset(0)).producer(producer);
    builder
        .append(&NewRecord { timestamp: 1, value: Some(&[7; 100]), ..NewRecord::default() })
        .expect("a small record");
    let records = builder.finish();
    let data = PartitionProduceData { index, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![data], ..TopicProduceData::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 2_000, topic_data: vec![topic], ..ProduceRequest::default() };
    let reply = leader.call(&request, BY_NAME, sim.now() + 3 * SECOND).await.ok()?;
    let response = reply.body().expect("an answer is whole");
    let answer = &response.responses[0].partition_responses[0];
    let code = ErrorCode::from_code(answer.error_code);
    assert!(code == ErrorCode::NONE || code.retriable(), "partition {index}, record {sequence}: {code}");
    (code == ErrorCode::NONE).then_some(answer.base_offset)
}

/// Produces one record after the other to a partition, each until it is acknowledged.
async fn write(sim: Sim, client: Node, index: i32, acknowledged: Arc<Mutex<[i64; 3]>>) {
    let id = producer_id(&sim, &client).await;
    let mut random = sim.random(&format!("producer {index}"));
    let mut sequence = 0;
    loop {
        if let Some(any) = ask(&sim, &client, NAMES[random.index(NAMES.len())]).await
            && let Some(partitions) = partitions(&sim, &any).await
            && let Some((leader, _)) = partitions.get(index as usize).filter(|(leader, _)| *leader > 0)
            && let Some(leader) = ask(&sim, &client, NAMES[leader - 1]).await
        {
            while let Some(offset) = produce(&sim, &leader, index, id, sequence).await {
                assert_eq!(offset, i64::from(sequence), "partition {index}: a record is lost, doubled or moved");
                sequence += 1;
                acknowledged.lock()[index as usize] = i64::from(sequence);
                sim.sleep(SECOND / 100).await;
            }
        }
        sim.sleep(SECOND / 20).await;
    }
}

/// Starts three nodes whose topic has all replicas in sync, and returns them and a client's machine.
pub(super) async fn whole_cluster(sim: &Sim) -> ([Node; NAMES.len()], Node) {
    let nodes = NAMES.map(|name| sim.node(name));
    for (node, id) in nodes.iter().zip(1..) {
        format_disk(node, id);
        start(node, id);
    }
    let client = sim.node("client");
    create(sim, &client).await;
    until_whole(sim, &client).await;
    (nodes, client)
}

/// Waits until every node reports a full ISR for every partition. Other nodes may not have noticed a crash yet. A
/// restarted node is up to date, because it accepts clients only after it has registered again.
pub(super) async fn until_whole(sim: &Sim, client: &Node) {
    let deadline = sim.now() + 30 * SECOND;
    for name in NAMES {
        while !is_whole(sim, client, name).await {
            assert!(sim.now() < deadline, "not every replica is in sync 30 s after the last fault, says {name}");
            sim.sleep(SECOND / 4).await;
        }
    }
}

pub(super) async fn is_whole(sim: &Sim, client: &Node, name: &str) -> bool {
    let Some(connection) = ask(sim, client, name).await else { return false };
    let partitions = partitions(sim, &connection).await.unwrap_or_default();
    partitions.len() == PARTITIONS as usize && partitions.iter().all(|(leader, isr)| *leader > 0 && *isr == 3)
}

pub(super) fn log_of(node: &Node, index: i32) -> Vec<u8> {
    let path: PathBuf = Path::new(DIR).join(format!("t-{index}/00000000000000000000.log"));
    node.host().disk.read(&path, 64 << 20).expect("a disk that works").expect("the partition has a log")
}

/// Asserts that each partition has at least this many records, once and in order.
fn assert_has_acknowledged(node: &Node, acknowledged: [i64; 3]) {
    for (index, acknowledged) in (0..PARTITIONS).zip(acknowledged) {
        let mut count = 0;
        for batch in Batches::new(&log_of(node, index)) {
            let (batch, _) = batch.expect("a whole batch");
            assert_eq!((batch.base_offset().0, i64::from(batch.base_sequence())), (count, count), "partition {index}");
            count += 1;
        }
        assert!(count >= acknowledged, "partition {index} has {count} of {acknowledged} records");
    }
}

async fn story(sim: Sim, min_insync: Option<&'static str>) -> i64 {
    let nodes = NAMES.map(|name| sim.node(name));
    for (node, id) in nodes.iter().zip(1..) {
        format_disk(node, id);
        start(node, id);
    }
    let (client, watcher) = (sim.node("client"), sim.node("watcher"));
    create_with(&sim, &watcher, min_insync).await;
    let acknowledged = Arc::new(Mutex::new([0; 3]));
    for index in 0..PARTITIONS {
        client.spawn("producer", write(sim.clone(), client.clone(), index, acknowledged.clone()));
    }
    let mut random = sim.random("faults");
    for _ in 0..ROUNDS {
        sim.sleep(Duration::from_millis(500 + random.below(2_000))).await;
        let at = random.index(nodes.len());
        if random.coin() {
            nodes[at].crash(if random.coin() { Crash::Power } else { Crash::Process });
            sim.sleep(Duration::from_millis(random.below(4_000))).await;
            nodes[at].restart();
            start(&nodes[at], at + 1);
        } else {
            sim.network().block(&nodes[at], &nodes[(at + 1) % nodes.len()]);
            sim.sleep(Duration::from_millis(random.below(15_000))).await;
            sim.network().heal();
        }
        until_whole(&sim, &watcher).await;
    }
    client.crash(Crash::Process);
    let deadline = sim.now() + 12 * SECOND;
    sim.sleep(2 * SECOND).await;
    let acknowledged = *acknowledged.lock();
    assert_has_acknowledged(&nodes[0], acknowledged);
    // A follower that connected over a cut link waits for its timeout of 10 s, and can lack an unacknowledged record so long.
    let differs = |index: &i32| nodes.iter().any(|node| log_of(node, *index) != log_of(&nodes[0], *index));
    while let Some(index) = (0..PARTITIONS).find(differs) {
        assert!(sim.now() < deadline, "replicas of partition {index} differ");
        sim.sleep(SECOND / 4).await;
    }
    assert_has_acknowledged(&nodes[0], acknowledged);
    acknowledged.iter().sum()
}

#[test]
fn acknowledged_records_outlive_every_fault_once_and_in_order() {
    for seed in seeds(2) {
        let min_insync = seed.is_multiple_of(2).then_some("2");
        let count = Sim::run(seed, async |sim| story(sim, min_insync).await).answer;
        assert!(count > 300, "seed {seed}: only {count} records were acknowledged");
    }
}
