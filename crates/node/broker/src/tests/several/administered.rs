//! Requests whose outcome depends on which node receives them.

use super::replicated::{partitions, produce, producer_id};
use super::separate::Cluster;
use super::{SECOND, ask, format_disk, start_with};
use ottla_client::{Connection, Identity};
use ottla_messages::controller_registration::ControllerRegistrationRequest;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_messages::describe_producers::{DescribeProducersRequest, TopicRequest};
use ottla_messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ottla_messages::unregister_controller::UnregisterControllerRequest;
use ottla_messages::{alter_configs as whole, incremental_alter_configs as incremental};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

#[test]
fn topic_created_on_demand_has_the_sizes_of_the_brokers_file() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, vec![("num.partitions", "4"), ("default.replication.factor", "2")]).await;
        let created = partitions(&cluster.sim, &cluster.connect(1).await).await.expect("the broker responds");
        assert_eq!(created.iter().map(|(_, in_sync)| *in_sync).collect::<Vec<_>>(), [2; 4]);
    });
}

#[test]
fn every_replica_describes_its_producers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2]]).await;
        let id = producer_id(&sim, &cluster.client).await;
        assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
        let request =
            DescribeProducersRequest { topics: vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }] };
        for (broker, expected) in [(1, (0, 1)), (2, (0, 1)), (3, (ErrorCode::NOT_LEADER_OR_FOLLOWER.code(), 0))] {
            let reply = cluster.call(broker, 0, &request).await;
            let partition = &reply.body().expect("a whole response").topics[0].partitions[0];
            assert_eq!((partition.error_code, partition.active_producers.len()), expected, "broker {broker}");
        }
    });
}

#[test]
fn only_a_registered_controller_without_a_vote_can_be_unregistered() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        let (host, deadline) = (cluster.client.host(), sim.now() + SECOND);
        let controller =
            Connection::open(&host, ("d", 9093), &Identity::new("former"), deadline).await.expect("it listens");
        let former = ControllerRegistrationRequest { controller_id: 9, ..Default::default() };
        controller.call(&former, None, deadline).await.expect("it responds");
        for (controller_id, code) in
            [(4, ErrorCode::INVALID_REQUEST), (9, ErrorCode::NONE), (9, ErrorCode::CONTROLLER_ID_NOT_REGISTERED)]
        {
            let reply = cluster.call(1, 0, &UnregisterControllerRequest { controller_id }).await;
            assert_eq!(reply.body().expect("a whole response").error_code, code.code());
        }
    });
}

#[test]
fn cordoned_broker_gets_no_new_partitions_even_after_a_restart() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, Vec::new()).await;
        let cordon = async |dirs| cluster.set(&ConfigResource::broker(BrokerId(1)), "cordoned.log.dirs", dirs).await;
        assert_eq!(cordon("/other").await, ErrorCode::INVALID_REQUEST);
        assert_eq!(cordon("*").await, ErrorCode::NONE);
        assert_eq!(cluster.create("t", &[&[1]]).await, ErrorCode::INVALID_REPLICA_ASSIGNMENT);
        cluster.broker(1).crash(Crash::Process);
        cluster.broker(1).restart();
        cluster.start_broker(1);
        cluster.sim.sleep(15 * SECOND).await;
        assert_eq!(cluster.create("t", &[&[1]]).await, ErrorCode::INVALID_REPLICA_ASSIGNMENT);
        assert_eq!((cordon("").await, cluster.create("t", &[&[1]]).await), (ErrorCode::NONE, ErrorCode::NONE));
    });
}

#[test]
fn sole_broker_is_cordoned_by_its_file_as_soon_as_it_serves() {
    Sim::run(1, async |sim: Sim| {
        let (node, client) = (sim.node("a"), sim.node("client"));
        format_disk(&node, 1);
        start_with(&node, 1, vec![("controller.quorum.voters", "1@a:9093"), ("cordoned.log.dirs", "*")]);
        let connection = loop {
            match ask(&sim, &client, "a").await {
                Some(connection) => break connection,
                None => sim.sleep(SECOND / 100).await,
            }
        };
        let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, validate_only: false };
        let reply = connection.call(&request, None, sim.now() + SECOND).await.expect("it responds");
        assert_eq!(reply.body().unwrap().topics[0].error_code, ErrorCode::INVALID_REPLICATION_FACTOR.code());
    });
}

#[test]
fn reassignments_are_listed_without_a_controller() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.controller.crash(Crash::Process);
        let begun = sim.now();
        let reply = cluster.call(1, 0, &ListPartitionReassignmentsRequest::default()).await;
        assert_eq!(reply.body().expect("a whole response").error_code, 0);
        assert!(sim.now().since(begun) < 5 * SECOND);
    });
}

/// Broker 1 refuses the first two changes. The controller would accept them, and refuses only the last one.
const CHANGES: [(i8, &str, &str, &str); 4] = [
    (ConfigResource::BROKER, "1", "log.cleaner.threads", "9"),
    (ConfigResource::BROKER, "2", "log.cleaner.threads", "2"),
    (ConfigResource::TOPIC, "t", "retention.ms", "5"),
    (ConfigResource::TOPIC, "missing", "retention.ms", "5"),
];

/// Sends changes to broker 1 in one request, and returns their error codes.
async fn alter(cluster: &Cluster, changes: &[(i8, &str, &str, &str)], is_incremental: bool) -> Vec<i16> {
    if is_incremental {
        let resources = changes.iter().map(|&(resource_type, resource, name, value)| {
            let config =
                incremental::AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) };
            incremental::AlterConfigsResource { resource_type, resource_name: resource.into(), configs: vec![config] }
        });
        let request =
            incremental::IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only: false };
        let reply = cluster.call(1, 1, &request).await;
        return reply.body().expect("a whole response").responses.iter().map(|one| one.error_code).collect();
    }
    let resources = changes.iter().map(|&(resource_type, resource, name, value)| {
        let config = whole::AlterableConfig { name: name.into(), value: Some(value.into()) };
        whole::AlterConfigsResource { resource_type, resource_name: resource.into(), configs: vec![config] }
    });
    let reply =
        cluster.call(1, 0, &whole::AlterConfigsRequest { resources: resources.collect(), validate_only: false }).await;
    reply.body().expect("a whole response").responses.iter().map(|one| one.error_code).collect()
}

async fn is_stored(cluster: &Cluster, (resource_type, resource, name, value): (i8, &str, &str, &str)) -> bool {
    let configuration_keys = Some(vec![name.into()]);
    let resources = vec![DescribeConfigsResource { resource_type, resource_name: resource.into(), configuration_keys }];
    let reply = cluster.call(1, 4, &DescribeConfigsRequest { resources, ..Default::default() }).await;
    reply.body().expect("a whole response").results[0].configs[0].value.as_deref() == Some(value)
}

#[test]
fn only_changes_that_the_broker_accepts_reach_the_controller() {
    for is_incremental in [true, false] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = Cluster::start(sim, Vec::new()).await;
            cluster.create("t", &[&[1]]).await;
            let (invalid, unknown) = (ErrorCode::INVALID_REQUEST.code(), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code());
            assert_eq!(alter(&cluster, &[CHANGES[0], CHANGES[3]], is_incremental).await, [invalid, unknown]);
            assert_eq!(alter(&cluster, &CHANGES, is_incremental).await, [invalid, invalid, 0, unknown]);
            cluster.sim.sleep(SECOND).await;
            assert_eq!([is_stored(&cluster, CHANGES[0]).await, is_stored(&cluster, CHANGES[2]).await], [false, true]);
        });
    }
}
