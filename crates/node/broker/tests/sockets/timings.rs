//! The stages of requests as clients and scrapes get them.

use crate::raw::{Client, Fixture};
use ottla_client::admin::{Timings, TimingsDescription};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResponse};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;

/// Starts a broker, and writes to partition 0 of a topic twice and to a partition that does not exist once.
fn written() -> (Fixture, Client) {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let topic =
        CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..CreatableTopic::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { value: Some(b"v"), ..NewRecord::default() }).expect("it fits");
    let batch = builder.finish();
    for index in [0, 0, 7] {
        let partition = PartitionProduceData { index, records: Some(Records::Bytes(&batch)) };
        let topic = TopicProduceData { name: "t".into(), partition_data: vec![partition], ..Default::default() };
        let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() };
        call!(client, Produce 9, request, ProduceResponse);
    }
    (fixture, client)
}

fn timings(client: &mut Client, keys: Option<&'static str>) -> Option<TimingsDescription> {
    let configuration_keys = keys.map(|key| vec![key.into()]);
    let resource = DescribeConfigsResource { resource_type: 4, resource_name: "1".into(), configuration_keys };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = call!(client, DescribeConfigs 4, request, DescribeConfigsResponse);
    let found = response.results[0].configs.iter().find(|config| config.name == Timings::KEY);
    found.and_then(|config| config.value.as_deref()).map(TimingsDescription::parse)
}

#[test]
fn timings_are_described_only_if_they_are_named() {
    let (_fixture, mut client) = written();
    assert_eq!(timings(&mut client, None), None);
    let described = timings(&mut client, Some(Timings::KEY)).expect("they were named");
    assert_eq!(described.requests.iter().map(|times| times.count).sum::<u64>(), 3);
    assert!(described.requests.iter().all(|times| times.request == "Produce" && times.micros[2] > 0));
    assert_eq!(described.waits, [], "a broker without followers waits for none");
}

#[test]
fn scrape_has_stages_errors_and_the_state_of_the_isr() {
    let (fixture, mut client) = written();
    // The response to a further request proves that the earlier ones are counted.
    timings(&mut client, None);
    for (series, expected) in [
        ("kafka_network_requestmetrics_localtimems_count{request=\"Produce\"}", 3.0),
        ("kafka_network_requestmetrics_errors_total{request=\"Produce\",error=\"UNKNOWN_TOPIC_OR_PARTITION\"}", 1.0),
        ("kafka_cluster_partition_atminisr{topic=\"t\",partition=\"0\"}", 1.0),
        ("kafka_server_replicamanager_underminisrpartitioncount", 0.0),
        ("kafka_controller_kafkacontroller_activebrokercount", 1.0),
        ("kafka_server_raftmetrics_current_state{current_state=\"leader\"}", 1.0),
    ] {
        assert_eq!(fixture.metric(series), Some(expected), "{series}");
    }
    assert_eq!(fixture.metric("ottla_traces_total{outcome=\"sent\"}"), None, "traces are off by default");
}
