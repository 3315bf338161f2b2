//! A source in the east with the topic `t`, and its mirror in the west.

use super::site::{SECOND, Site};
use ottla_client::admin::At;
use ottla_host::planted::{self, Bug};
use ottla_sim::Sim;
use std::panic::{UnwindSafe, catch_unwind};

pub(super) const TOPIC: &str = "t";

/// What a scene begins with.
#[derive(Clone, Copy)]
pub(super) struct Stage {
    /// Nodes in the west.
    pub(super) nodes: usize,
    /// Their further settings.
    pub(super) brokers: &'static str,
    /// Further keys of the mirror.
    pub(super) keys: &'static str,
    /// Settings of the topic on both sides.
    pub(super) topic: &'static str,
}

pub(super) const SINGLE: Stage = Stage { nodes: 1, brokers: "", keys: "", topic: "" };
pub(super) const TRIPLE: Stage = Stage { nodes: 3, ..SINGLE };

pub(super) struct Scene {
    pub(super) sim: Sim,
    pub(super) east: Site,
    pub(super) west: Site,
    stage: Stage,
}

impl Stage {
    /// Plays a story. The topic exists only in the east, until [`Scene::start`].
    pub(super) fn play(self, story: impl AsyncFnOnce(&Scene)) {
        Sim::run(1, async |sim| {
            let east = Site::start(&sim, "east", 1, "").await;
            let west = Site::start(&sim, "west", self.nodes, self.brokers).await;
            east.create(TOPIC, self.topic).await;
            west.link(&east, self.keys).await;
            Box::pin(story(&Scene { sim, east, west, stage: self })).await;
        });
    }
}

/// Plays a scene, and then checks that each of the bugs makes it fail.
pub(super) fn catches(bugs: &[Bug], scene: impl Fn() + UnwindSafe + Copy) {
    scene();
    for bug in bugs {
        let _planted = planted::plant(*bug);
        assert!(catch_unwind(scene).is_err(), "{bug:?} is not caught");
    }
}

impl Scene {
    /// Creates the mirror topic.
    pub(super) async fn start(&self) {
        let settings = self.west.settings_for(&self.east, TOPIC).await;
        self.west.create(TOPIC, &format!("{settings} {}", self.stage.topic)).await;
    }

    /// Writes batches in the east, starts the mirror topic, and waits until it has them.
    pub(super) async fn copy(&self, batches: &str) {
        self.east.write(TOPIC, batches).await;
        self.start().await;
        self.until_equal().await;
    }

    /// Waits until both sides have the same start, end and batches.
    pub(super) async fn until_equal(&self) {
        let state = async |site: &Site| {
            Some((
                site.offset(TOPIC, At::Earliest).await?,
                site.offset(TOPIC, At::Latest).await?,
                site.fetch(TOPIC).await?,
            ))
        };
        self.west
            .until("the logs are equal", async || (state(&self.west).await? == state(&self.east).await?).then_some(()))
            .await;
    }

    /// Returns the committed records in the west as `offset:value`.
    pub(super) async fn records(&self) -> String {
        let records = self.west.read(TOPIC).await;
        records.iter().map(|(offset, value)| format!("{offset}:{value}")).collect::<Vec<_>>().join(" ")
    }

    /// Cuts the followers of the mirror topic off from its leader, which it returns.
    pub(super) async fn block_followers(&self) -> usize {
        let leader = self.west.leader(TOPIC).await;
        for follower in self.west.nodes.iter().filter(|node| node.name() != self.west.nodes[leader].name()) {
            self.sim.network().block(follower, &self.west.nodes[leader]);
        }
        leader
    }

    pub(super) async fn sleep(&self, seconds: u32) {
        self.sim.sleep(seconds * SECOND).await;
    }
}
