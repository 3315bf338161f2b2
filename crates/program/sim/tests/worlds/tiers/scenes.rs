//! Single faults with a known outcome, among them those by which Kafka loses records or leaves objects.

use super::checks::{metadata, offset, read, replay, segments, until_tidy};
use super::cluster::{Cluster, SECOND, alter};
use super::tripwire::{Step, Wire};
use ottla_broker::Broker;
use ottla_client::admin::{At, Configs, Records, Topic};
use ottla_client::{Client, NewRecord, Producer, TopicPartition};
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_objects::testing::Rates;
use ottla_sim::{Crash, Sim};
use ottla_tier::SegmentState;
use ottla_tier::record::Change;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

pub(super) const TOPIC: &str = "t";
const AFTER_MANIFEST: Wire = Wire::After(Step { verb: "put", suffix: ".rsm-manifest" });

/// A cluster with the tiered topic `t`.
pub(super) struct Scene {
    pub(super) cluster: Cluster,
    pub(super) client: Client,
    producer: Producer,
}

pub(super) fn play(nodes: usize, further: &'static str, story: impl AsyncFnOnce(&Scene)) {
    Sim::run(1, async |sim| {
        let cluster = Cluster::start(&sim, nodes, further);
        let client = cluster.client("client").await;
        cluster.create(&client, TOPIC, "").await;
        let producer = client.producer().start().await.unwrap();
        story(&Scene { cluster, client, producer }).await;
    });
}

impl Scene {
    /// Starts the nodes of a snapshot, and connects to them.
    pub(super) async fn of_snapshot(cluster: Cluster) -> Scene {
        (0..cluster.nodes.len()).for_each(|at| cluster.run(at));
        // Until its brokers have registered, its metadata has the addresses of the original.
        cluster.sim.sleep(20 * SECOND).await;
        let client = cluster.client(&format!("client-{}", cluster.nodes[0].name())).await;
        Scene { producer: client.producer().start().await.unwrap(), cluster, client }
    }

    /// Writes each word as a record in a segment of its own.
    pub(super) async fn write(&self, words: &str) {
        for word in words.split(' ') {
            self.producer.send(NewRecord::to(TOPIC).value(word)).await.unwrap();
            self.sleep(2).await;
        }
    }

    /// Like [`Scene::write`], and waits until no running node has the records on its disk.
    pub(super) async fn offload(&self, words: &str) {
        self.write(words).await;
        let end = self.offset(At::Latest).await;
        let has_left = |at: usize| self.cluster.nodes[at].is_down() || self.cluster.local_start(at, TOPIC) == end;
        self.cluster
            .until("the records have left the disks", async || (0..self.cluster.nodes.len()).all(has_left))
            .await;
    }

    pub(super) async fn sleep(&self, seconds: u32) {
        self.cluster.sim.sleep(seconds * SECOND).await;
    }

    pub(super) async fn offset(&self, at: At) -> Option<i64> {
        offset(&self.client, &TopicPartition::new(TOPIC, 0), at).await
    }

    /// Returns the records as `offset:value`.
    pub(super) async fn records(&self) -> String {
        let records = read(&self.cluster, &self.client, TOPIC).await;
        records.iter().map(|(offset, value)| format!("{offset}:{value}")).collect::<Vec<_>>().join(" ")
    }

    pub(super) async fn set(&self, settings: &str) {
        alter(&self.client, Configs::topic(TOPIC), settings).await;
    }

    pub(super) async fn until_objects(&self, count: usize) {
        self.cluster.until("the store has so many objects", async || self.cluster.objects(TOPIC).len() == count).await;
    }

    /// Writes a record, and returns the node whose copy of it stands at `wire`.
    async fn trip(&self, wire: Wire, word: &str) -> usize {
        *self.cluster.wire.lock() = wire;
        self.write(word).await;
        self.cluster.until("a copy is held", async || matches!(*self.cluster.wire.lock(), Wire::Tripped(_))).await;
        let Wire::Tripped(at) = *self.cluster.wire.lock() else { unreachable!("it was just seen") };
        at
    }

    /// Returns the number of copies that were started.
    async fn copies(&self) -> usize {
        let records = metadata(&self.cluster, &self.client).await;
        records.iter().filter(|record| matches!(record.change, Change::Segment(_))).count()
    }
}

#[test]
fn leader_that_lost_its_partition_continues_behind_the_remote_records() {
    for nodes in [1, 3] {
        play(nodes, "", async |scene| {
            scene.offload("a b c").await;
            scene.cluster.faults.set_away(true);
            (0..nodes).for_each(|at| scene.cluster.restart_without(at, "t-0"));
            scene.sleep(30).await;
            assert_eq!(scene.offset(At::Latest).await, None, "it waits for the store");
            scene.cluster.faults.set_away(false);
            scene.offload("d").await;
            assert_eq!(scene.records().await, "0:a 1:b 2:c 3:d");
        });
    }
}

#[test]
fn empty_cleanup_policy_keeps_remote_records_for_ever() {
    play(1, "", async |scene| {
        scene.set("cleanup.policy= retention.ms=5000").await;
        scene.offload("a b").await;
        scene.sleep(20).await;
        assert_eq!(scene.records().await, "0:a 1:b");
        scene.set("cleanup.policy=delete").await;
        scene.until_objects(0).await;
        assert_eq!(scene.offset(At::Earliest).await, Some(2));
    });
}

#[test]
fn store_that_is_away_delays_no_producer_and_costs_no_record() {
    play(1, "ottla.tier.leftover.delay.ms=3600000", async |scene| {
        scene.offload("a").await;
        scene.cluster.faults.set_away(true);
        for word in ["b", "c"] {
            assert!(scene.producer.send(NewRecord::to(TOPIC).value(word)).await.unwrap().latency < SECOND / 10);
            scene.sleep(120).await;
        }
        assert_eq!(scene.cluster.local_start(0, TOPIC), Some(1));
        scene.cluster.faults.set_away(false);
        scene.offload("d").await;
        assert_eq!(scene.records().await, "0:a 1:b 2:c 3:d");
        assert_eq!(scene.copies().await, 4, "every attempt has the same id");
    });
}

#[test]
fn delayed_and_repeated_requests_do_not_damage_a_copy() {
    play(1, "", async |scene| {
        let rates = Rates { late: 200, repeated: 500, lost_response: 100, late_max: 5 * SECOND, ..Rates::default() };
        scene.cluster.faults.set_rates(rates);
        scene.offload("a b c").await;
        scene.cluster.faults.set_rates(Rates::default());
        scene.sleep(5).await;
        until_tidy(&scene.cluster, &scene.client).await;
        assert_eq!(scene.records().await, "0:a 1:b 2:c");
    });
}

#[test]
fn object_that_arrives_after_the_deletion_of_its_segment_is_deleted_again() {
    play(1, "", async |scene| {
        scene.set("retention.ms=1500").await;
        scene.cluster.faults.set_rates(Rates { repeated: 1000, late_max: 15 * SECOND, ..Rates::default() });
        scene.write("a b c").await;
        scene.cluster.faults.set_rates(Rates::default());
        scene.sleep(15).await;
        until_tidy(&scene.cluster, &scene.client).await;
        assert_eq!(scene.cluster.objects(TOPIC).len(), 0);
    });
}

#[test]
fn copy_of_a_killed_leader_is_replaced_and_then_deleted() {
    play(3, "", async |scene| {
        let at = scene.trip(AFTER_MANIFEST, "a").await;
        scene.cluster.nodes[at].crash(Crash::Process);
        scene.until_objects(6).await;
        until_tidy(&scene.cluster, &scene.client).await;
        assert_eq!((scene.cluster.objects(TOPIC).len(), scene.records().await.as_str()), (3, "0:a"));
    });
}

#[test]
fn former_leader_that_finishes_late_removes_its_objects() {
    play(3, "", async |scene| {
        let cluster = &scene.cluster;
        let at = scene.trip(Wire::Before(Step { verb: "put", suffix: ".log" }), "a").await;
        for other in (0..3).filter(|other| *other != at) {
            cluster.sim.network().block(&cluster.nodes[at], &cluster.nodes[other]);
            cluster.sim.network().block(&cluster.nodes[other], &cluster.nodes[at]);
        }
        scene.until_objects(3).await;
        scene.sleep(30).await;
        *cluster.wire.lock() = Wire::Slack;
        scene.sleep(2).await;
        cluster.sim.network().heal();
        until_tidy(cluster, &scene.client).await;
        assert_eq!((cluster.objects(TOPIC).len(), scene.records().await.as_str()), (3, "0:a"));
    });
}

#[test]
fn unclean_leader_serves_its_own_history_and_keeps_the_other() {
    play(3, "", async |scene| {
        let cluster = &scene.cluster;
        scene.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        let topic = Topic::named(TOPIC).placed([BrokerId(1), BrokerId(2)]).set("unclean.leader.election.enable", true);
        scene.client.admin().create(topic.set("local.retention.ms", -1)).await.unwrap();
        scene.write("a").await;
        cluster.nodes[1].crash(Crash::Process);
        scene.write("b c d").await;
        scene.until_objects(9).await;
        cluster.nodes[0].crash(Crash::Process);
        cluster.restart(1);
        scene.write("x").await;
        scene.set("local.retention.ms=1500").await;
        cluster.until("the records have left the disk", async || cluster.local_start(1, TOPIC) == Some(2)).await;
        scene.sleep(30).await;
        assert_eq!((cluster.objects(TOPIC).len(), scene.records().await.as_str()), (12, "0:a 1:x"));
    });
}

#[test]
fn topic_that_is_deleted_while_its_broker_is_down_leaves_no_object() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        scene.trip(AFTER_MANIFEST, "b").await;
        scene.cluster.faults.set_away(true);
        scene.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        scene.cluster.restart(0);
        scene.cluster.faults.set_away(false);
        scene.sleep(10).await;
        assert_eq!(scene.cluster.objects(TOPIC).len(), 6, "a broker that has not seen the deletion waits");
        scene.until_objects(0).await;
        scene.sleep(5).await;
        assert_eq!(replay(metadata(&scene.cluster, &scene.client).await).entries().count(), 0);
    });
}

#[test]
fn deleted_topic_loses_its_objects_at_once_and_its_successor_keeps_its_own() {
    play(1, "ottla.tier.leftover.delay.ms=3600000", async |scene| {
        scene.offload("a b").await;
        scene.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        scene.cluster.create(&scene.client, TOPIC, "").await;
        scene.offload("c").await;
        scene.until_objects(3).await;
        assert_eq!(scene.records().await, "0:c");
    });
}

#[test]
fn disabled_copies_leave_the_remote_part_readable_and_disabled_tiering_deletes_it() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        scene.set("remote.log.copy.disable=true local.retention.ms=-1").await;
        scene.write("b c").await;
        assert_eq!((scene.cluster.objects(TOPIC).len(), scene.records().await.as_str()), (3, "0:a 1:b 2:c"));
        scene.set("remote.storage.enable=false remote.log.delete.on.disable=true").await;
        scene.until_objects(0).await;
        assert_eq!(scene.records().await, "1:b 2:c");
        scene.set("remote.storage.enable=true remote.log.copy.disable=false local.retention.ms=1500").await;
        scene.offload("d").await;
        assert_eq!(scene.records().await, "1:b 2:c 3:d");
    });
}

#[test]
fn restart_takes_the_checkpoint_and_needs_only_the_end_of_the_metadata_topic() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        scene.sleep(25).await;
        alter(&scene.client, Configs::topic(REMOTE_LOG_METADATA), "retention.ms=1").await;
        scene.sleep(5).await;
        assert!(metadata(&scene.cluster, &scene.client).await.is_empty());
        alter(&scene.client, Configs::topic(REMOTE_LOG_METADATA), "retention.ms=-1").await;
        scene.offload("b").await;
        scene.cluster.restart(0);
        assert_eq!(scene.records().await, "0:a 1:b");
    });
}

#[test]
fn start_with_another_prefix_copies_nothing_and_keeps_the_local_segments() {
    play(1, "", async |scene| {
        scene.offload("a b").await;
        *scene.cluster.further.lock() = "rsm.config.key.prefix=mistyped/";
        scene.cluster.restart(0);
        scene.write("c d").await;
        scene.sleep(30).await;
        assert_eq!((scene.copies().await, scene.cluster.local_start(0, TOPIC)), (2, Some(2)));
        *scene.cluster.further.lock() = "";
        scene.cluster.restart(0);
        scene.offload("e").await;
        assert_eq!(scene.records().await, "0:a 1:b 2:c 3:d 4:e");
    });
}

#[test]
fn metadata_topic_is_neither_deleted_nor_grown_nor_trimmed_while_a_topic_is_tiered() {
    play(1, "", async |scene| {
        let admin = scene.client.admin();
        scene.offload("a").await;
        let deleted = admin.delete(Topic::named(REMOTE_LOG_METADATA)).await.unwrap_err();
        let grown = admin.alter(Topic::named(REMOTE_LOG_METADATA).partitions(9)).await.unwrap_err();
        for error in [deleted, grown] {
            assert!(error.to_string().contains("tiered topics such as t"), "{error}");
        }
        let shard = TopicPartition::new(REMOTE_LOG_METADATA, 0);
        let trim = async || admin.delete(Records::all_of(shard.clone())).await.unwrap().remove(&shard).unwrap();
        assert_eq!(trim().await.unwrap_err().code(), Some(ErrorCode::POLICY_VIOLATION));
        assert_eq!(scene.records().await, "0:a");
        admin.delete(Topic::named(TOPIC)).await.unwrap();
        scene.sleep(1).await;
        trim().await.unwrap();
        admin.delete(Topic::named(REMOTE_LOG_METADATA)).await.unwrap();
    });
}

#[test]
fn foreign_record_in_the_metadata_topic_stops_nothing() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        for index in 0..2 {
            scene.producer.send(NewRecord::to(REMOTE_LOG_METADATA).partition(index).value("hello")).await.unwrap();
        }
        scene.offload("b").await;
        scene.cluster.restart_without(0, "ottla-remote-log-metadata");
        assert_eq!(scene.records().await, "0:a 1:b");
    });
}

#[test]
fn oversized_custom_metadata_ends_the_copies_and_keeps_the_segments() {
    let further =
        "remote.log.metadata.custom.metadata.max.bytes=1 rsm.config.custom.metadata.fields.include=OBJECT_KEY";
    play(1, further, async |scene| {
        scene.write("a b c").await;
        let state = replay(metadata(&scene.cluster, &scene.client).await);
        assert_eq!(segments(&state, TOPIC).map(|one| one.state).collect::<Vec<_>>(), [SegmentState::CopyStarted]);
        assert_eq!((scene.cluster.objects(TOPIC).len(), scene.cluster.local_start(0, TOPIC)), (0, Some(0)));
    });
}

#[test]
fn lost_acknowledgement_of_a_record_neither_repeats_it_nor_the_copy() {
    play(3, "", async |scene| {
        let cluster = &scene.cluster;
        let admin = scene.client.admin();
        scene.offload("a").await;
        let shards = admin.describe(Topic::named(REMOTE_LOG_METADATA)).await.unwrap().partitions;
        let apart = (1..=3).map(BrokerId).find(|id| shards.iter().all(|shard| shard.leader != Some(*id)));
        admin.delete(Topic::named(TOPIC)).await.unwrap();
        admin.create(Topic::named(TOPIC).placed(apart)).await.unwrap();
        let at = scene.trip(AFTER_MANIFEST, "b").await;
        let others = || (0..3).filter(|other| *other != at).map(|other| &cluster.nodes[other]);
        others().for_each(|other| cluster.sim.network().block(other, &cluster.nodes[at]));
        *cluster.wire.lock() = Wire::Slack;
        scene.sleep(1).await;
        others().for_each(|other| cluster.sim.network().reset(other, &cluster.nodes[at]));
        cluster.sim.network().heal();
        cluster.until("the record has left the disk", async || cluster.local_start(at, TOPIC) == Some(1)).await;
        let is_finish =
            |change: &Change| matches!(change, Change::Update(one) if one.state == SegmentState::CopyFinished);
        let finishes = metadata(cluster, &scene.client).await.iter().filter(|record| is_finish(&record.change)).count();
        assert_eq!((scene.copies().await, finishes), (2, 2));
    });
}

#[test]
fn settings_that_would_hide_remote_records_stop_the_start() {
    for (setting, reason) in [
        ("remote.log.storage.system.enable=false ottla.remote.storage.default=false", "You have to delete all topics"),
        ("rlmm.config.remote.log.metadata.topic.num.partitions=3", "__remote_log_metadata has 2 partitions"),
    ] {
        play(1, "", async |scene| {
            scene.offload("a").await;
            let node = &scene.cluster.nodes[0];
            node.restart();
            let started = Box::pin(Broker::start(node.host(), scene.cluster.config(0, setting))).await;
            assert!(started.is_err_and(|error| error.to_string().starts_with(reason)), "{setting}");
            scene.sleep(1).await;
        });
    }
}
