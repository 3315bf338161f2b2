//! The number of fetchers changes while records are written.

use super::{Scene, holds, new_topic};
use crate::tests::several::SECOND;
use crate::tests::several::replicated::log_of;

#[test]
fn changed_number_of_fetchers_applies_at_once_and_keeps_every_record() {
    holds(async |sim| {
        let scene = Scene::start(sim, |_| {}).await;
        let mut wide = new_topic("wide");
        wide.topics[0].num_partitions = 24;
        scene.call(0, 7, &wide).await.unwrap();
        let writer = scene.connect(scene.leader().await).await;
        let mut connections = Vec::new();
        for counts in [["2", "1"], ["2", "4"], ["2", "1"]] {
            let change = async {
                for count in counts {
                    scene.configure("num.replica.fetchers", count).await;
                }
            };
            let write = async {
                for _ in 0..30 {
                    scene.write_on(&writer, "t", 100).await.unwrap();
                }
            };
            tokio::join!(change, write);
            scene.sim.sleep(3 * SECOND).await;
            connections.push(scene.nodes.iter().map(|node| node.host().reserves.connections()).sum::<usize>());
        }
        assert!(connections[1] >= connections[0].max(connections[2]) + 6, "{connections:?}");
        assert_eq!(scene.write_on(&writer, "t", 100).await, Some(90));
        assert!(scene.nodes.iter().all(|node| log_of(node, 0) == log_of(&scene.nodes[0], 0)));
    });
}
