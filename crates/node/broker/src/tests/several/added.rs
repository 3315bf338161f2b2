//! A partition that joins or rejoins its follower's fetches does not wait for the end of an idle fetch.

use super::SECOND;
use super::separate::Cluster;
use crate::tests::records::{batch, produce_request};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::metadata::MetadataRequest;
use ottla_sim::Sim;
use ottla_wire::{ApiVersion, ErrorCode};
use std::time::Duration;

/// Returns the time from the creation of a topic to its first acknowledgement, after the cluster was idle for `idle`.
async fn first_acknowledgement(sim: Sim, idle: Duration) -> Duration {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.create("idle", &[&[1, 2, 3]]).await;
    cluster.sim.sleep(idle).await;
    assert_eq!(cluster.create_at_once("t", &[&[1, 2, 3]]).await, ErrorCode::NONE);
    let created = cluster.sim.now();
    let records = batch(&[b"first"]);
    let reply = cluster.call(1, 9, &produce_request(-1, 0, &records)).await;
    assert_eq!(reply.body().expect("a whole response").responses[0].partition_responses[0].error_code, 0);
    assert_eq!([1, 2, 3].map(|id| cluster.batches(id, 0)), [1; 3]);
    cluster.sim.now().since(created)
}

#[test]
fn first_write_to_a_new_partition_does_not_wait_for_the_end_of_an_idle_fetch() {
    for tenths in 0..5 {
        let took = Sim::run(1, async move |sim: Sim| first_acknowledgement(sim, SECOND / 10 * tenths).await).answer;
        assert!(took < SECOND / 10, "{took:?}, after {tenths} tenths of a second");
    }
}

#[test]
fn later_request_ends_the_wait_of_a_follower_but_not_of_a_consumer() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, Vec::new()).await;
        cluster.create("t", &[&[1, 2]]).await;
        let connection = cluster.connect(1).await;
        for (replica_id, expected) in [(2, Duration::ZERO..SECOND), (-1, 5 * SECOND..6 * SECOND)] {
            let partitions = vec![FetchPartition { partition_max_bytes: 1, ..FetchPartition::default() }];
            let topics = vec![FetchTopic { topic: "t".into(), partitions, ..FetchTopic::default() }];
            let fetch =
                FetchRequest { replica_id, max_wait_ms: 5_000, min_bytes: 1, topics, ..FetchRequest::default() };
            let began = cluster.sim.now();
            let waiting = connection.call(&fetch, Some(ApiVersion(12)), began + 60 * SECOND);
            drop(connection.call(&MetadataRequest::default(), None, began));
            let reply = waiting.await.expect("the broker responds");
            assert_eq!(reply.body().expect("a whole response").responses[0].partitions[0].error_code, 0);
            assert!(expected.contains(&cluster.sim.now().since(began)), "replica {replica_id}");
        }
    });
}

#[test]
fn write_is_acknowledged_soon_after_a_slow_follower_has_stored_it() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, vec![("ottla.durable.acks", "true")]).await;
        cluster.create("t", &[&[1, 2], &[1, 2]]).await;
        let stall = Duration::from_millis(200);
        cluster.broker(2).disk().stall_lane("journal", stall);
        let began = cluster.sim.now();
        let reply = cluster.call(1, 9, &produce_request(-1, 0, &batch(&[b"slow"]))).await;
        assert_eq!(reply.body().expect("a whole response").responses[0].partition_responses[0].error_code, 0);
        let took = cluster.sim.now().since(began);
        assert!((stall..stall + SECOND / 20).contains(&took), "{took:?}");
    });
}
