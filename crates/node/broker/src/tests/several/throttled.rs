//! A replica that has much to copy does so at the speed that the operator allows (KIP-73).

use super::replicated::{BY_NAME, partitions, until_whole, whole_cluster};
use super::{NAMES, SECOND, ask, start};
use ottla_client::Connection;
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use std::time::Duration;

const RECORD_BYTES: usize = 60_000;
/// In all 3 MB.
const RECORDS: usize = 50;
/// Bytes per second. Kafka's 11 one-second samples allow an additional burst.
const RATE: &str = "100000";

async fn produce(sim: &Sim, leader: &Connection) {
    let mut builder = BatchBuilder::new(Offset(0));
    let record = NewRecord { timestamp: 1, value: Some(&[7; RECORD_BYTES]), ..NewRecord::default() };
    builder.append(&record).expect("a small record");
    let records = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![data], ..TopicProduceData::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..ProduceRequest::default() };
    let reply = leader.call(&request, BY_NAME, sim.now() + 20 * SECOND).await.expect("the leader is alive");
    let response = reply.body().expect("an answer is whole");
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

pub(super) async fn set(
    sim: &Sim,
    broker: &Connection,
    resource: (i8, &'static str),
    values: [(&'static str, &'static str); 2],
) {
    let config = |(name, value): (&'static str, &'static str)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let resource = AlterConfigsResource {
        resource_type: resource.0,
        resource_name: resource.1.into(),
        configs: values.map(config).into(),
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let reply = broker.call(&request, None, sim.now() + 20 * SECOND).await.expect("all is well");
    assert_eq!(reply.body().expect("an answer is whole").responses[0].error_code, 0);
}

/// Returns how long a returning broker takes to replicate 3 MB.
async fn catch_up(sim: &Sim, nodes: &[Node; 3], client: &Node, is_throttled: bool) -> Duration {
    let any = ask(sim, client, NAMES[0]).await.expect("all is well");
    if is_throttled {
        let rates = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
        set(sim, &any, (ConfigResource::BROKER, ""), rates.map(|name| (name, RATE))).await;
        let replicas = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
        set(sim, &any, (ConfigResource::TOPIC, "t"), replicas.map(|name| (name, "*"))).await;
    }
    let leader = partitions(sim, &any).await.expect("all is well")[0].0 - 1;
    let lags = (leader + 1) % NAMES.len();
    nodes[lags].crash(Crash::Process);
    let to_leader = ask(sim, client, NAMES[leader]).await.expect("it is alive");
    for _ in 0..RECORDS {
        produce(sim, &to_leader).await;
    }
    nodes[lags].restart();
    start(&nodes[lags], lags + 1);
    let begun = sim.now();
    loop {
        let in_sync = partitions(sim, &to_leader).await.map_or(0, |partitions| partitions[0].1);
        if in_sync == NAMES.len() {
            return sim.now().since(begun);
        }
        assert!(sim.now().since(begun) < 120 * SECOND, "a throttled replica comes to its end");
        sim.sleep(SECOND / 10).await;
    }
}

#[test]
fn a_throttled_replica_takes_its_time_while_it_is_out_of_sync() {
    Sim::run(1, async |sim: Sim| {
        let (nodes, client) = whole_cluster(&sim).await;
        let free = catch_up(&sim, &nodes, &client, false).await;
        until_whole(&sim, &client).await;
        let throttled = catch_up(&sim, &nodes, &client, true).await;
        println!("free {free:?}, throttled {throttled:?}");
        assert!(free < 10 * SECOND && throttled > free + 10 * SECOND, "free {free:?}, throttled {throttled:?}");
    });
}
