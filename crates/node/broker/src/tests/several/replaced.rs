//! A broker returns after its replicas have moved, and deletes only the logs whose records the cluster has.

use super::planned::reassign;
use super::replicated::{produce, producer_id};
use super::separate::Cluster;
use super::{DIR, SECOND};
use ottla_messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ottla_messages::delete_topics::DeleteTopicsRequest;
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};

/// Returns a cluster whose broker 1 was killed as the leader of two partitions, and was replaced by broker 3. Broker 2 has the one
/// record of partition 0, and lacks the second record of partition 1.
async fn with_replaced_broker(sim: Sim) -> Cluster {
    let cluster = Cluster::start(sim.clone(), Vec::new()).await;
    cluster.create("t", &[&[1, 2], &[1, 2]]).await;
    let (id, leader) = (producer_id(&sim, &cluster.client).await, cluster.connect(1).await);
    for index in 0..2 {
        assert_eq!(produce(&sim, &leader, index, id, 0).await, Some(0));
    }
    sim.network().block(cluster.broker(1), cluster.broker(2));
    assert_eq!(produce(&sim, &leader, 1, id, 1).await, None);
    cluster.broker(1).crash(Crash::Process);
    sim.sleep(15 * SECOND).await;
    sim.network().heal();
    for index in 0..2 {
        reassign(&cluster, index, &[2, 3]).await;
        assert_eq!(produce(&sim, &cluster.connect(2).await, index, id, 1).await, Some(1));
    }
    sim.sleep(5 * SECOND).await;
    cluster
}

async fn start_again(cluster: &Cluster) {
    cluster.broker(1).restart();
    cluster.start_broker(1);
    cluster.sim.sleep(30 * SECOND).await;
}

/// Returns the partitions of which broker 1 has a directory of any kind.
fn stored(cluster: &Cluster) -> Vec<String> {
    let entries = cluster.broker(1).host().disk.list(DIR.as_ref()).expect("a disk that works");
    entries.iter().filter(|entry| entry.name.starts_with("t-")).map(|entry| entry.name[..3].to_owned()).collect()
}

#[test]
fn former_replica_goes_unless_it_has_a_record_that_the_leader_lacks() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_replaced_broker(sim).await;
        start_again(&cluster).await;
        assert_eq!(stored(&cluster), ["t-1"]);
    });
}

#[test]
fn record_that_the_leader_lacks_stays_until_its_own_retention_has_passed() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_replaced_broker(sim.clone()).await;
        let partitions = vec![DeleteRecordsPartition { partition_index: 1, offset: 2 }];
        let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
        cluster.call(2, 2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;
        start_again(&cluster).await;
        assert_eq!(stored(&cluster), ["t-1"]);
        cluster.set(&ConfigResource::topic("t"), "retention.ms", "10000").await;
        sim.sleep(15 * SECOND).await;
        assert_eq!(stored(&cluster), [""; 0]);
    });
}

#[test]
fn former_replica_stays_while_the_partition_lacks_a_copy() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_replaced_broker(sim.clone()).await;
        cluster.stop_broker(3).await;
        start_again(&cluster).await;
        assert_eq!(stored(&cluster), ["t-0", "t-1"]);
        cluster.start_broker(3);
        sim.sleep(30 * SECOND).await;
        assert_eq!(stored(&cluster), ["t-1"]);
    });
}

#[test]
fn log_of_a_topic_that_the_cluster_does_not_know_stays() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_replaced_broker(sim).await;
        let request = DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 10_000, ..Default::default() };
        cluster.call(2, 4, &request).await;
        start_again(&cluster).await;
        cluster.create("t", &[&[2], &[2]]).await;
        cluster.sim.sleep(30 * SECOND).await;
        assert_eq!(stored(&cluster), ["t-0", "t-1"]);
    });
}
