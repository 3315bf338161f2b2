//! Clients that leak connections, send slowly, or leave early.

use super::{Scene, holds, holds_unless, new_topic, produce};
use crate::tests::raw::frame;
use crate::tests::several::replicated::{log_of, until_whole};
use crate::tests::several::{NAMES, SECOND, shown};
use bytes::BytesMut;
use futures_util::future::join_all;
use ottla_host::net::Stream;
use ottla_host::planted::Bug;
use ottla_messages::api::ApiKey;
use ottla_sim::Sim;
use std::future::poll_fn;
use std::io::IoSlice;

/// A quarter of it is for the requests of clients.
const MEMORY: usize = 4 << 20;

impl Scene {
    async fn with_little_memory(sim: Sim) -> Scene {
        Scene::start(sim, |node| node.disk().limits().set_memory_bytes(MEMORY)).await
    }

    /// Sends bytes on a new connection, and returns it.
    async fn send(&self, at: usize, mut bytes: &[u8]) -> Box<dyn Stream> {
        let mut stream = self.client.host().net.connect(NAMES[at], 9092).await.unwrap();
        while !bytes.is_empty() {
            bytes = &bytes[poll_fn(|task| stream.poll_write(task, &[IoSlice::new(bytes)])).await.unwrap()..];
        }
        stream
    }

    fn produce_frame(&self, bytes: usize) -> Vec<u8> {
        frame(ApiKey::Produce, 9, 1, |out, version| produce("t", &self.batch(bytes)).encode(out, version))
    }
}

#[test]
fn leaked_connections_keep_neither_logs_nor_a_restarted_follower_out() {
    holds_unless(Bug::UncountedConnections, async |sim| {
        let scene = Scene::start(sim, |node| node.disk().limits().set_descriptors(256)).await;
        let leader = scene.leader().await;
        let steady = scene.connect(leader).await;
        let mut leaked = join_all((0..300).map(|_| scene.send(leader, &[]))).await;
        scene.sim.sleep(10 * SECOND).await;
        assert_eq!(scene.write_on(&steady, "t", 100).await, Some(0));
        scene.restart((leader + 1) % NAMES.len());
        for _ in 0..300 {
            leaked.push(scene.send(leader, &[]).await);
            scene.sim.sleep(SECOND / 20).await;
        }
        until_whole(&scene.sim, &scene.client).await;
        assert_eq!((scene.write(100).await, scene.write_on(&steady, "t", 100).await), (None, Some(1)));
        drop(leaked);
        assert_eq!(scene.until_written("t").await, 2);
    });
}

#[test]
fn lack_of_descriptors_is_no_failed_disk() {
    holds_unless(Bug::UncountedConnections, async |sim| {
        let scene = Scene::start(sim, |_| {}).await;
        let steady = scene.connect(scene.leader().await).await;
        scene.nodes.iter().for_each(|node| node.disk().limits().set_descriptors(1));
        assert_eq!(scene.write_on(&steady, "t", 100).await, None);
        scene.sim.sleep(20 * SECOND).await;
        scene.nodes.iter().for_each(|node| node.disk().limits().set_descriptors(1024));
        until_whole(&scene.sim, &scene.client).await;
        assert_eq!(scene.until_written("t").await, 0);
    });
}

#[test]
fn stalled_producers_stay_within_the_memory_and_are_closed() {
    holds_unless(Bug::FixedRequestMemory, async |sim| {
        let scene = Scene::with_little_memory(sim).await;
        let leader = scene.leader().await;
        let request = scene.produce_frame(200_000);
        let stalled = join_all((0..30).map(|_| scene.send(leader, &request[..180_000]))).await;
        scene.sim.sleep(SECOND).await;
        let begun = scene.sim.now();
        assert_eq!(scene.write(100).await, Some(0));
        assert!(scene.sim.now().since(begun) < SECOND, "a small request does not wait");
        assert_eq!(scene.until("a large request passes", async || scene.write(900_000).await).await, 1);
        for mut stream in stalled {
            let read = poll_fn(|task| stream.poll_read(task, &mut BytesMut::new()));
            assert!(matches!(scene.client.host().within(60 * SECOND, read).await, Some(Ok(0))));
        }
    });
}

#[test]
fn writes_that_wait_for_a_follower_hold_no_memory() {
    holds_unless(Bug::StarvedFollower, async |sim| {
        let scene = Scene::with_little_memory(sim).await;
        let leader = scene.leader().await;
        // A follower that is not connected yet would wait for its connection timeout after the block.
        assert_eq!(scene.write(100).await, Some(0));
        let producers = join_all((0..30).map(|_| scene.connect(leader))).await;
        scene.sim.network().block(&scene.nodes[(leader + 1) % NAMES.len()], &scene.nodes[leader]);
        let writes = join_all(producers.iter().map(|producer| scene.write_on(producer, "t", 60_000)));
        let pause = async {
            scene.sim.sleep(SECOND).await;
            assert!(log_of(&scene.nodes[leader], 0).len() > 30 * 60_000, "all are appended");
            scene.sim.network().heal();
        };
        let (mut offsets, ()) = tokio::join!(writes, pause);
        offsets.sort();
        assert_eq!(offsets, (1..=30).map(Some).collect::<Vec<_>>());
    });
}

#[test]
fn request_is_forwarded_although_its_client_has_closed() {
    holds_unless(Bug::DroppedRequest, async |sim| {
        let scene = Scene::start(sim, |_| {}).await;
        for (at, name) in NAMES.into_iter().enumerate() {
            scene
                .send(at, &frame(ApiKey::CreateTopics, 7, 1, |out, version| new_topic(name).encode(out, version)))
                .await;
        }
        scene.sim.sleep(2 * SECOND).await;
        assert_eq!(shown(&scene.sim, &scene.client, "a").await.into_keys().collect::<Vec<_>>(), ["a", "b", "c", "t"]);
    });
}

#[test]
fn requests_behind_a_response_that_cannot_be_sent_are_carried_out() {
    holds(async |sim| {
        let scene = Scene::start(sim, |_| {}).await;
        scene.send(scene.leader().await, &scene.produce_frame(1_000).repeat(100)).await;
        scene.sim.sleep(2 * SECOND).await;
        assert_eq!(scene.write(100).await, Some(100));
    });
}
