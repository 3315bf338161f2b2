//! Controllers join the voter set automatically, even after returning with an empty disk.

use super::{DIR, LOGIN, NAMES, SASL, SECOND, ask, format_for, start_with};
use ottla_client::{Connection, Identity, Security};
use ottla_messages::describe_cluster::DescribeClusterRequest;
use ottla_messages::describe_quorum::{DescribeQuorumRequest, RequestPartitionData, RequestTopicData};
use ottla_raft::format::Quorum;
use ottla_raft::state::ids::Endpoint;
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::path::Path;

fn begin(node: &Node, id: usize) {
    let settings = vec![
        ("controller.quorum.voters", ""),
        ("controller.quorum.bootstrap.servers", "a:9093,b:9093,c:9093"),
        ("controller.quorum.auto.join.enable", "true"),
    ];
    start_with(node, id, settings);
}

/// Returns the voter ids and directories according to a broker.
pub(super) async fn voters(sim: &Sim, client: &Node, broker: &str) -> BTreeMap<i32, Uuid> {
    let Some(connection) = ask(sim, client, broker).await else { return BTreeMap::new() };
    let partition = RequestPartitionData { partition_index: 0 };
    let topic = RequestTopicData { topic_name: "__cluster_metadata".into(), partitions: vec![partition] };
    let request = DescribeQuorumRequest { topics: vec![topic] };
    let Ok(reply) = connection.call(&request, None, sim.now() + SECOND).await else { return BTreeMap::new() };
    let response = reply.body().expect("an answer is whole");
    let partitions = response.topics.first().map_or(&[][..], |topic| &topic.partitions);
    let voters = partitions.iter().flat_map(|partition| &partition.current_voters);
    voters.map(|voter| (voter.replica_id, voter.replica_directory_id)).collect()
}

/// Returns how many controllers have registered, according to the metadata log of the founder.
async fn registered(sim: &Sim, client: &Node) -> usize {
    let settings =
        BTreeMap::from([("security.protocol", SASL), ("sasl.mechanism", "PLAIN"), ("sasl.jaas.config", LOGIN)]);
    let security = Security::read(&|name| settings.get(name).map(|value| (*value).to_owned()));
    let identity = Identity::new("admin").secured(security.expect("the settings are right"));
    let connection = Connection::open(&client.host(), ("a", 9093), &identity, sim.now() + SECOND).await;
    let request = DescribeClusterRequest { endpoint_type: 2, ..DescribeClusterRequest::default() };
    let reply = connection.expect("it takes the login").call(&request, None, sim.now() + SECOND).await;
    reply.expect("it responds").body().expect("a whole response").brokers.len()
}

#[test]
fn controllers_join_the_quorum_by_themselves_and_again_with_an_empty_disk() {
    Sim::run(1, async |sim: Sim| {
        let nodes = NAMES.map(|name| sim.node(name));
        let own = Endpoint { listener: "CONTROLLER".to_owned(), host: "a".to_owned(), port: 9093 };
        format_for(&nodes[0], 1, Quorum::Standalone(vec![own]));
        format_for(&nodes[1], 2, Quorum::Joining);
        format_for(&nodes[2], 3, Quorum::Joining);
        for (node, id) in nodes.iter().zip(1..) {
            begin(node, id);
        }
        let client = sim.node("client");
        let deadline = sim.now() + 60 * SECOND;
        let mut joined = voters(&sim, &client, "a").await;
        while joined.len() < NAMES.len() {
            assert!(sim.now() < deadline, "only {joined:?} have a vote after a minute");
            sim.sleep(SECOND).await;
            joined = voters(&sim, &client, "a").await;
        }
        sim.sleep(10 * SECOND).await;
        assert_eq!(registered(&sim, &client).await, NAMES.len(), "the founder and those that have joined");
        nodes[2].crash(Crash::Process);
        nodes[2].restart();
        nodes[2].host().disk.remove_dir_all(Path::new(DIR)).expect("a disk that works");
        format_for(&nodes[2], 3, Quorum::Joining);
        begin(&nodes[2], 3);
        let deadline = sim.now() + 60 * SECOND;
        loop {
            let now = voters(&sim, &client, "a").await;
            if now.len() == NAMES.len() && now[&3] != joined[&3] {
                break;
            }
            assert!(sim.now() < deadline, "the new directory has no vote after a minute: {now:?}");
            sim.sleep(SECOND).await;
        }
    });
}
