//! The coordinator of a group shows its lag in all partitions, whichever brokers have them.

use super::SECOND;
use super::separate::Cluster;
use crate::tests::records::produce_request;
use ottla_messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_metadata::internal::OFFSETS;
use ottla_net::http::HttpEndpoint;
use ottla_sim::{Crash, Sim};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;

/// Broker 1 coordinates. It leads partition 0, follows partition 1, and has no replica of the others.
const REPLICAS: [&[i32]; 4] = [&[1, 2], &[2, 1], &[2, 3], &[3, 2]];
const AGES_MINUTES: [i64; 3] = [30, 20, 10];

/// Starts a cluster in which the group `g` has read one of the three records of each partition.
async fn lagging(sim: Sim) -> Cluster {
    let cluster = Cluster::start(sim, vec![("ottla.http.listener", "0.0.0.0:9404")]).await;
    cluster.create("t", &REPLICAS).await;
    cluster.create(OFFSETS.name, &[&[1]]).await;
    let (mut builder, now) = (BatchBuilder::new(Offset(0)), cluster.client.host().clock.wall().0);
    for age in AGES_MINUTES {
        let record = NewRecord { timestamp: now - age * 60_000, value: Some(b"v"), ..NewRecord::default() };
        builder.append(&record).expect("it fits");
    }
    let batch = builder.finish();
    for (index, replicas) in (0..).zip(REPLICAS) {
        let reply = cluster.call(replicas[0] as usize, 9, &produce_request(-1, index, &batch)).await;
        assert_eq!(reply.body().expect("a whole response").responses[0].partition_responses[0].error_code, 0);
    }
    let read =
        |partition_index| OffsetCommitRequestPartition { partition_index, committed_offset: 1, ..Default::default() };
    let topic =
        OffsetCommitRequestTopic { name: "t".into(), partitions: (0..4).map(read).collect(), ..Default::default() };
    cluster.call(1, 8, &OffsetCommitRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() }).await;
    cluster.sim.sleep(SECOND).await;
    cluster
}

/// Returns the values of a metric on a node, in the order of the partitions.
async fn shown(cluster: &Cluster, node: &str, name: &str) -> Vec<i64> {
    let endpoint = HttpEndpoint::new(&format!("http://{node}:9404/metrics"), &|_| None).expect("it is a URL");
    let page = endpoint.get(&cluster.client.host()).await.expect("the node has metrics");
    let (page, start) = (String::from_utf8_lossy(&page), format!("kafka_{name}{{"));
    let value = |line: &str| line.rsplit(' ').next()?.parse::<f64>().ok().map(|value| value as i64);
    page.lines().filter(|line| line.starts_with(&start)).filter_map(value).collect()
}

async fn minutes(cluster: &Cluster) -> Vec<i64> {
    shown(cluster, "a", "consumergroup_lag_seconds").await.into_iter().map(|seconds| seconds / 60).collect()
}

#[test]
fn coordinator_alone_shows_the_lag_in_partitions_of_all_brokers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = lagging(sim).await;
        assert_eq!(
            (shown(&cluster, "a", "consumergroup_lag").await, shown(&cluster, "a", "consumergroup_lag_sum").await),
            (vec![2; 4], vec![8])
        );
        assert_eq!(minutes(&cluster).await, [20; 4]);
        assert_eq!(
            [shown(&cluster, "b", "consumergroup_lag").await, shown(&cluster, "c", "consumergroup_lag").await],
            [[0; 0]; 2]
        );
    });
}

#[test]
fn age_is_that_of_the_first_record_that_the_leader_still_has() {
    Sim::run(1, async |sim: Sim| {
        let cluster = lagging(sim).await;
        let partitions = vec![DeleteRecordsPartition { partition_index: 3, offset: 2 }];
        let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
        cluster.call(3, 2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;
        assert_eq!(minutes(&cluster).await, [20, 20, 20, 10]);
    });
}

#[test]
fn partitions_without_a_leader_are_left_out() {
    Sim::run(1, async |sim: Sim| {
        let cluster = lagging(sim).await;
        [2, 3].into_iter().for_each(|id| cluster.broker(id).crash(Crash::Process));
        cluster.sim.sleep(30 * SECOND).await;
        assert_eq!(
            (shown(&cluster, "a", "consumergroup_lag").await, minutes(&cluster).await),
            (vec![2; 2], vec![20; 2])
        );
    });
}

#[test]
fn silent_leader_costs_only_the_lag_in_its_own_partitions() {
    Sim::run(1, async |sim: Sim| {
        let cluster = lagging(sim).await;
        cluster.sim.network().block(cluster.broker(3), cluster.broker(1));
        assert_eq!(
            (shown(&cluster, "a", "consumergroup_lag").await, minutes(&cluster).await),
            (vec![2; 3], vec![20; 3])
        );
    });
}

#[test]
fn only_the_leader_shows_the_end_of_a_partition() {
    Sim::run(1, async |sim: Sim| {
        let (cluster, mut ends) = (lagging(sim).await, Vec::new());
        for node in ["b", "c"] {
            ends.push(shown(&cluster, node, "topic_partition_current_offset").await);
        }
        assert_eq!(ends, [vec![3, 3], vec![3]]);
    });
}
