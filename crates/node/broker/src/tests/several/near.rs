//! Consumers read from a replica in their own rack, and see there only what is committed (KIP-392).

use super::replicated::{BY_NAME, create, partitions, produce, producer_id, until_whole};
use super::{NAMES, SECOND, ask, format_disk, start_with};
use ottla_client::Connection;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_sim::{Sim, seeds};
use ottla_wire::ErrorCode;
use ottla_wire::batch::Batches;

const RACKS: [&str; 3] = ["r1", "r2", "r3"];
const SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// A consumer's fetch result for partition 0.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Fetched {
    pub(super) code: ErrorCode,
    preferred: i32,
    /// Offset after the last record, or the fetch offset if no record came.
    end: i64,
}

pub(super) async fn fetch(sim: &Sim, broker: &Connection, offset: i64, rack: &'static str) -> Fetched {
    let partition = FetchPartition { fetch_offset: offset, partition_max_bytes: 1 << 20, ..FetchPartition::default() };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics: vec![topic],
        rack_id: rack.into(),
        ..FetchRequest::default()
    };
    let reply = broker.call(&request, BY_NAME, sim.now() + 5 * SECOND).await.expect("the broker is alive");
    let data = &reply.body().expect("an answer is whole").responses[0].partitions[0];
    let records = data.records.map_or(&[][..], |records| records.bytes());
    let last = Batches::new(records).filter_map(Result::ok).last();
    Fetched {
        code: ErrorCode::from_code(data.error_code),
        preferred: data.preferred_read_replica,
        end: last.map_or(offset, |(batch, _)| batch.last_offset().0 + 1),
    }
}

#[test]
fn a_consumer_reads_from_the_replica_in_its_rack_only_what_is_committed() {
    for seed in seeds(2) {
        Sim::run(seed, async |sim: Sim| {
            let nodes = NAMES.map(|name| sim.node(name));
            for ((node, id), rack) in nodes.iter().zip(1..).zip(RACKS) {
                format_disk(node, id);
                start_with(node, id, vec![("broker.rack", rack), ("replica.selector.class", SELECTOR)]);
            }
            let client = sim.node("client");
            create(&sim, &client).await;
            until_whole(&sim, &client).await;
            let any = ask(&sim, &client, NAMES[0]).await.expect("all is well");
            let leader = partitions(&sim, &any).await.expect("all is well")[0].0 - 1;
            let (near, far) = ((leader + 1) % 3, (leader + 2) % 3);
            let id = producer_id(&sim, &client).await;
            let to_leader = ask(&sim, &client, NAMES[leader]).await.expect("all is well");
            let to_near = ask(&sim, &client, NAMES[near]).await.expect("all is well");
            for sequence in 0..5 {
                produce(&sim, &to_leader, 0, id, sequence).await.expect("all is well");
            }
            sim.sleep(SECOND).await;
            let sent_on = Fetched { code: ErrorCode::NONE, preferred: near as i32 + 1, end: 0 };
            assert_eq!(fetch(&sim, &to_leader, 0, RACKS[near]).await, sent_on);
            let all = || Fetched { code: ErrorCode::NONE, preferred: -1, end: 5 };
            assert_eq!(fetch(&sim, &to_leader, 0, RACKS[leader]).await, all());
            assert_eq!(fetch(&sim, &to_leader, 0, "elsewhere").await, all());
            assert_eq!(fetch(&sim, &to_near, 0, RACKS[near]).await, all());
            // One follower is partitioned away. The other one has the next record, but must hide it from consumers.
            sim.network().block(&nodes[far], &nodes[leader]);
            assert_eq!(produce(&sim, &to_leader, 0, id, 5).await, None, "it is not committed in time");
            assert_eq!(fetch(&sim, &to_near, 0, RACKS[near]).await, all(), "seed {seed}");
            sim.network().heal();
            while fetch(&sim, &to_near, 5, RACKS[near]).await.end < 6 {
                sim.sleep(SECOND / 10).await;
            }
            assert_eq!(fetch(&sim, &to_near, 9, RACKS[near]).await.code, ErrorCode::OFFSET_OUT_OF_RANGE);
        });
    }
}
