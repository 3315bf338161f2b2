//! What clients meet at a broker that does not serve yet, or not any more.

use super::separate::Cluster;
use super::{NAMES, SECOND, format_disk, start};
use ottla_messages::metadata::MetadataRequest;
use ottla_messages::unregister_broker::UnregisterBrokerRequest;
use ottla_sim::{Crash, Sim};
use std::io::ErrorKind;

#[test]
fn broker_refuses_connections_until_it_serves() {
    Sim::run(1, async |sim: Sim| {
        let nodes = NAMES.map(|name| sim.node(name));
        let net = sim.node("client").host().net;
        let error_at = async |port| net.connect(NAMES[0], port).await.err().map(|error| error.kind());
        nodes.iter().zip(1..).for_each(|(node, id)| format_disk(node, id));
        start(&nodes[0], 1);
        sim.sleep(3 * SECOND).await;
        assert_eq!((error_at(9092).await, error_at(9093).await), (Some(ErrorKind::ConnectionRefused), None));
        start(&nodes[1], 2);
        sim.sleep(10 * SECOND).await;
        assert_eq!(error_at(9092).await, None);
    });
}

#[test]
fn metadata_names_the_asked_broker_if_none_serves() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, Vec::new()).await;
        [2, 3].into_iter().for_each(|id| cluster.broker(id).crash(Crash::Process));
        cluster.call(1, 0, &UnregisterBrokerRequest { broker_id: 1 }).await;
        cluster.sim.sleep(15 * SECOND).await;
        let reply = cluster.call(1, 12, &MetadataRequest::default()).await;
        let brokers = reply.body().expect("a whole response").brokers;
        let brokers: Vec<_> = brokers.iter().map(|broker| (broker.node_id, &*broker.host, broker.port)).collect();
        assert_eq!(brokers, [(1, "a", 9092)]);
    });
}
