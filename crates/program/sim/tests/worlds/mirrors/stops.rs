//! How a mirror topic becomes an ordinary one, and what groups and producers find there.

use super::scene::{SINGLE, Scene, Stage, TOPIC, TRIPLE, catches};
use super::site::{SECOND, Site};
use ottla_client::admin::{At, Configs, ShareOffsets};
use ottla_client::{NewRecord, Route, TopicPartition};
use ottla_host::planted::Bug;
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_metadata::mirror::{MEMBER_ID, PRODUCER_ID_RANGE, SOURCE_EPOCH};
use ottla_mirror::status::PartitionState;
use ottla_sim::Crash;
use ottla_wire::{ApiVersion, ErrorCode};

/// Leaves the source with a committed record at 0, its marker, and an open transaction at 2.
async fn leave_open(scene: &Scene) {
    let mut producer = scene.east.admin.transactional("open").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to(TOPIC).value("kept")).await.unwrap();
    assert!(transaction.commit().await.unwrap().is_committed());
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to(TOPIC).value("open")).await.unwrap();
    scene.start().await;
    scene.until_equal().await;
    scene.east.nodes[0].crash(Crash::Power);
}

#[test]
fn stop_needs_no_source_and_aborts_open_transactions() {
    SINGLE.play(async |scene| {
        leave_open(scene).await;
        scene.west.stop(TOPIC).await;
        let report = scene.west.report(TOPIC, |report| report.state == PartitionState::Stopped).await;
        assert_eq!(report.aborted.iter().map(|one| one.first_offset).collect::<Vec<_>>(), [2]);
        assert_eq!(report.lag_records, Some(0));
        scene.west.write(TOPIC, "new").await;
        assert_eq!(scene.records().await, "0:kept 4:new");
    });
}

#[test]
fn stop_waits_until_its_markers_are_committed_also_under_the_next_leader() {
    catches(&[Bug::EarlyStop], || {
        TRIPLE.play(async |scene| {
            leave_open(scene).await;
            let west = &scene.west;
            west.set(Configs::topic(TOPIC), "min.insync.replicas=3").await;
            let leader = west.leader(TOPIC).await;
            west.nodes[leader].crash(Crash::Power);
            west.set_state(TOPIC, "stopping").await;
            scene.sleep(30).await;
            assert!(!west.is_stopped(TOPIC).await, "the marker is not committed");
            west.report(TOPIC, |report| report.trouble.as_ref().is_some_and(|one| one.cause.contains("stop waits")))
                .await;
            west.restart(leader);
            west.stop(TOPIC).await;
            assert_eq!(scene.records().await, "0:kept");
        });
    });
}

#[test]
fn new_producer_with_an_id_of_the_source_is_no_duplicate() {
    catches(&[Bug::KeptProducers], || {
        SINGLE.play(async |scene| {
            scene.east.write(TOPIC, "a").await;
            scene.east.send(TOPIC, "old", Some((7, 0))).await.unwrap();
            scene.east.send(TOPIC, "old", Some((8, 0))).await.unwrap();
            scene.copy("b").await;
            scene.west.stop(TOPIC).await;
            scene.west.restart(0);
            let send = async |id| {
                scene.west.until("it is sent", async || scene.west.send(TOPIC, "new", Some((id, 0))).await.ok()).await
            };
            assert_eq!(send(7).await, 4);
            scene.west.restart(0);
            assert_eq!(send(7).await, 4, "a producer of this cluster is remembered");
            assert_eq!(send(8).await, 5);
        });
    });
}

#[test]
fn cluster_with_a_mirror_gives_out_producer_ids_of_its_own() {
    SINGLE.play(async |scene| {
        let write = async || {
            scene.east.admin.producer().start().await.unwrap().send(NewRecord::to(TOPIC).value("a")).await.unwrap()
        };
        let last_id = async || super::batches::first_of_a_producer(&scene.east.batches(TOPIC).await).unwrap();
        write().await;
        assert!(last_id().await < PRODUCER_ID_RANGE);
        scene.east.link(&scene.west, "").await;
        write().await;
        assert!(last_id().await >= PRODUCER_ID_RANGE, "the broker drops the rest of its block");
    });
}

#[test]
fn producers_wait_while_a_topic_drains_and_keep_their_order() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.west.set_state(TOPIC, "draining").await;
        assert_eq!(scene.west.send(TOPIC, "x", Some((9, 0))).await, Err(ErrorCode::NOT_ENOUGH_REPLICAS));
        scene.east.write(TOPIC, "b").await;
        scene.until_equal().await;
        scene.west.stop(TOPIC).await;
        assert_eq!(scene.west.send(TOPIC, "y", Some((9, 1))).await, Err(ErrorCode::NOT_ENOUGH_REPLICAS));
        assert_eq!(scene.west.send(TOPIC, "x", Some((9, 0))).await, Ok(2));
        assert_eq!(scene.west.send(TOPIC, "y", Some((9, 1))).await, Ok(3));
    });
}

async fn commit_copied(site: &Site, offset: i64) -> ErrorCode {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
    let topic_id = site.describe(TOPIC).await.unwrap().id;
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), topic_id, partitions }];
    let request =
        OffsetCommitRequest { group_id: "g".into(), member_id: MEMBER_ID.into(), topics, ..Default::default() };
    let attempt = async || {
        let reply = site.admin.call(&Route::Group("g".to_owned()), &request).await.ok()?;
        Some(ErrorCode::from_code(reply.body().unwrap().topics[0].partitions[0].error_code))
            .filter(|code| !code.retriable())
    };
    site.until("the coordinator responds", attempt).await
}

async fn committed(site: &Site) -> Result<i64, ErrorCode> {
    let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] }]);
    let request = OffsetFetchRequest { group_id: "g".into(), topics, ..Default::default() };
    let connection = site.admin.open(&Route::Group("g".to_owned())).await.unwrap();
    let reply = connection.call(&request, Some(ApiVersion(7)), site.sim.now() + SECOND).await.unwrap();
    let response = reply.body().unwrap();
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::NONE => Ok(response.topics[0].partitions[0].committed_offset),
        code => Err(code),
    }
}

#[test]
fn copied_offsets_wait_for_the_end_of_a_drain_and_cannot_come_late() {
    catches(&[Bug::LateMirrorCommit], || {
        SINGLE.play(async |scene| {
            scene.copy("a, b, c").await;
            let west = &scene.west;
            assert_eq!(commit_copied(west, 1).await, ErrorCode::NONE);
            assert_eq!(committed(west).await, Ok(1));
            west.set_state(TOPIC, "draining").await;
            assert_eq!(committed(west).await, Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
            let mut member = west.admin.consumer("g").topics([TOPIC]).start().await.unwrap();
            assert!(scene.sim.node("operator").host().within(8 * SECOND, member.next()).await.is_none());
            assert_eq!(commit_copied(west, 2).await, ErrorCode::NONE, "members do not keep the last offsets out");
            west.stop(TOPIC).await;
            assert_eq!(commit_copied(west, 0).await, ErrorCode::UNKNOWN_MEMBER_ID);
            assert_eq!(member.next().await.unwrap().unwrap().offset, 2);
        });
    });
}

#[test]
fn consumer_with_a_newer_epoch_than_the_last_batch_is_not_reset() {
    SINGLE.play(async |scene| {
        scene.copy("a, b").await;
        for leader_epoch in [0, 1, 100_000] {
            let partitions = vec![OffsetForLeaderPartition { partition: 0, current_leader_epoch: -1, leader_epoch }];
            let request = OffsetForLeaderEpochRequest {
                replica_id: -1,
                topics: vec![OffsetForLeaderTopic { topic: TOPIC.into(), partitions }],
            };
            let reply = scene.west.admin.call(&Route::Any, &request).await.unwrap();
            let found = &reply.body().unwrap().topics[0].partitions[0];
            assert_eq!((found.leader_epoch, found.end_offset), (0, 2));
        }
    });
}

#[test]
fn mirror_follows_a_source_whose_epochs_jump() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        let north = Site::start(&scene.sim, "north", 1, "").await;
        north.link(&scene.west, "").await;
        north.create(TOPIC, &north.settings_for(&scene.west, TOPIC).await).await;
        north.report(TOPIC, |report| report.high_watermark == 1).await;
        scene.west.stop(TOPIC).await;
        scene.west.write(TOPIC, "b").await;
        north.set(Configs::topic(TOPIC), &format!("{SOURCE_EPOCH}=300000")).await;
        assert_eq!(north.report(TOPIC, |report| report.high_watermark == 2).await.leader_epoch, 400_000);
        assert_eq!(north.batches(TOPIC).await, scene.west.batches(TOPIC).await);
    });
}

#[test]
fn tiered_mirror_topic_feeds_a_share_group_after_the_switch() {
    let brokers = "remote.log.storage.system.enable=true ottla.remote.storage.default=true rsm.config.storage.root=/unused \
        rlmm.config.remote.log.metadata.topic.num.partitions=1 remote.log.manager.task.interval.ms=2000 \
        log.local.retention.ms=1500 group.share.min.heartbeat.interval.ms=1000 group.share.heartbeat.interval.ms=1000";
    Stage { brokers, topic: "segment.ms=1000", ..SINGLE }.play(async |scene| {
        let west = &scene.west;
        scene.copy("a").await;
        for word in ["b", "c", "d"] {
            scene.sleep(2).await;
            scene.east.write(TOPIC, word).await;
        }
        west.until("the first records have left the disk", async || {
            west.offset(TOPIC, At::EarliestLocal).await.filter(|start| *start >= 3)
        })
        .await;
        west.restart(0);
        scene.east.write(TOPIC, "e").await;
        scene.until_equal().await;
        west.set_state(TOPIC, "draining").await;
        let mut queue = west.admin.share_consumer("queue").topics([TOPIC]).start().await.unwrap();
        assert!(scene.sim.node("operator").host().within(5 * SECOND, queue.next()).await.is_none());
        let start = ShareOffsets::of("queue").partition(TopicPartition::new(TOPIC, 0), At::Offset(1));
        west.admin.admin().alter(start).await.unwrap();
        west.stop(TOPIC).await;
        west.write(TOPIC, "f").await;
        for word in ["b", "c", "d", "e", "f"] {
            let record =
                scene.sim.node("operator").host().within(60 * SECOND, queue.next()).await.unwrap().unwrap().unwrap();
            assert_eq!(record.value, Some(word.as_bytes()));
            record.accept();
        }
    });
}
