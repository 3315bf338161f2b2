//! What a mirror does while it copies, one failure at a time.

use super::batches;
use super::scene::{SINGLE, Scene, Stage, TOPIC, TRIPLE, catches};
use super::site::{SECOND, Site};
use ottla_client::admin::{Acl, At, Configs, Operation, Records, ResourceKind, Topic};
use ottla_client::{Start, TopicPartition};
use ottla_host::planted::Bug;
use ottla_metadata::mirror::{self, key};
use ottla_mirror::status::PartitionState;
use ottla_sim::Crash;
use ottla_wire::ErrorCode;

const COMPACTED: Stage = Stage {
    topic: "cleanup.policy=compact segment.ms=1000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=20000",
    ..SINGLE
};

async fn delete_before(scene: &Scene, offset: i64) {
    scene.east.admin.admin().delete(Records::before(TopicPartition::new(TOPIC, 0), offset)).await.unwrap();
}

#[test]
fn mirror_topic_is_an_equal_copy_that_clients_cannot_change() {
    SINGLE.play(async |scene| {
        scene.copy("a b, c").await;
        let (west, admin) = (&scene.west, scene.west.admin.admin());
        assert_eq!(west.send(TOPIC, "x", None).await, Err(ErrorCode::POLICY_VIOLATION));
        let grown = admin.alter(Topic::named(TOPIC).partitions(2)).await;
        assert_eq!(grown.unwrap_err().code(), Some(ErrorCode::POLICY_VIOLATION));
        let deleted = admin.delete(Records::before(TopicPartition::new(TOPIC, 0), 1)).await;
        assert!(format!("{deleted:?}").contains("POLICY_VIOLATION"), "{deleted:?}");
        scene.east.write(TOPIC, "d").await;
        scene.sim.sleep(SECOND / 50).await;
        assert_eq!(west.stored(0, TOPIC), scene.east.stored(0, TOPIC), "a waiting fetch returns at once");
        west.report(TOPIC, |report| report.high_watermark == 4 && report.lag_records == Some(0)).await;
    });
}

#[test]
fn lag_grows_while_the_source_is_unreachable_or_the_topic_is_paused() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.sleep(20).await;
        assert!(scene.west.reports().await[TOPIC].lag_ms < Some(1_000), "an idle source is no lag");
        scene.east.nodes[0].crash(Crash::Process);
        let report = scene.west.report(TOPIC, |report| report.lag_ms > Some(15_000)).await;
        assert_eq!(report.state, PartitionState::Mirroring);
        assert!(report.trouble.unwrap().cause.contains("cannot be reached"));
        scene.west.set_state(TOPIC, "paused").await;
        scene.east.restart(0);
        scene.east.write(TOPIC, "b").await;
        let report = scene.west.report(TOPIC, |report| report.lag_ms > Some(25_000)).await;
        assert_eq!((report.state, report.lag_records), (PartitionState::Paused, None), "unknown is not zero");
        assert_eq!(scene.records().await, "0:a");
        scene.west.set_state(TOPIC, "mirroring").await;
        scene.west.report(TOPIC, |report| report.high_watermark == 2 && report.lag_ms < Some(1_000)).await;
    });
}

#[test]
fn another_cluster_at_the_address_of_the_source_is_not_copied() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.east.replace("otherAAAAAAAAAAAAAAAAQ");
        scene.west.failure(TOPIC, "another cluster, otherAAAAAAAAAAAAAAAAQ").await;
        scene.west.stop(TOPIC).await;
        scene.west.write(TOPIC, "b").await;
        assert_eq!(scene.records().await, "0:a 1:b");
    });
}

#[test]
fn copy_outlives_a_topic_that_is_deleted_and_created_again() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.east.admin.admin().delete(Topic::named(TOPIC)).await.unwrap();
        scene.west.failure(TOPIC, "does not exist").await;
        scene.east.create(TOPIC, "").await;
        scene.east.write(TOPIC, "x, y").await;
        scene.west.failure(TOPIC, "created again").await;
        scene.west.recover(TOPIC).await;
        scene.sleep(6).await;
        assert_eq!(scene.records().await, "0:a");
    });
}

#[test]
fn adopted_topic_with_other_records_is_not_mixed_with_the_source() {
    SINGLE.play(async |scene| {
        scene.east.write(TOPIC, "a, b").await;
        scene.west.create(TOPIC, "").await;
        scene.west.write(TOPIC, "x").await;
        scene.west.set(Configs::topic(TOPIC), &scene.west.settings_for(&scene.east, TOPIC).await).await;
        scene.west.failure(TOPIC, "another record at offset 0").await;
        assert_eq!(scene.records().await, "0:x");
    });
}

/// The source loses all but its first batch, and goes on with other records.
async fn lose_tail(scene: &Scene) {
    let first = scene.east.stored(0, TOPIC)[&0].len();
    scene.west.cut_from(&scene.east);
    scene.east.restart_with(TOPIC, |bytes| bytes.truncate(first));
    scene.east.write(TOPIC, "x, y, z").await;
    scene.sim.network().heal();
}

#[test]
fn records_that_the_source_has_lost_stay_until_a_recovery() {
    catches(&[Bug::UncheckedSource], || {
        TRIPLE.play(async |scene| {
            scene.copy("a, b, c").await;
            lose_tail(scene).await;
            assert_eq!(scene.west.failure(TOPIC, "offsets 1 to 2").await.diverges_at, Some(1));
            assert_eq!(scene.records().await, "0:a 1:b 2:c");
            scene.west.recover(TOPIC).await;
            scene.until_equal().await;
            assert!((0..3).all(|at| scene.west.stored(at, TOPIC) == scene.east.stored(0, TOPIC)));
            lose_tail(scene).await;
            scene.west.failure(TOPIC, "offsets 1 to 3").await;
        });
    });
}

#[test]
fn consumer_gets_the_records_that_a_recovery_puts_below_its_position() {
    SINGLE.play(async |scene| {
        scene.copy("a, b, c").await;
        let mut reader = scene.west.admin.reader().topics([TOPIC]).start_at(Start::Earliest).start().await.unwrap();
        for offset in 0..3 {
            assert_eq!(reader.next().await.unwrap().unwrap().offset, offset);
        }
        lose_tail(scene).await;
        scene.west.failure(TOPIC, "offsets 1 to 2").await;
        // The consumer learns of the new leader epoch before the truncation, and fetches only when the log is long again.
        reader.pause(&reader.assignment());
        scene.west.cut_from(&scene.east);
        scene.west.recover(TOPIC).await;
        scene.sleep(8).await;
        scene.sim.network().heal();
        scene.until_equal().await;
        reader.resume(&reader.assignment());
        assert_eq!(reader.next().await.unwrap().unwrap().value, Some(&b"x"[..]));
    });
}

#[test]
fn unclean_mirror_truncates_without_a_recovery() {
    Stage { keys: "mirror.unclean.leader.election.enable=true", ..SINGLE }.play(async |scene| {
        scene.copy("a, b, c").await;
        lose_tail(scene).await;
        scene.until_equal().await;
        assert_eq!(scene.records().await, "0:a 1:x 2:y 3:z");
    });
}

#[test]
fn log_start_follows_the_source_also_inside_a_batch_and_past_the_end() {
    TRIPLE.play(async |scene| {
        scene.east.write(TOPIC, "a, b c d").await;
        delete_before(scene, 2).await;
        scene.copy("e").await;
        assert_eq!(scene.records().await, "2:c 3:d 4:e");
        scene.west.set_state(TOPIC, "paused").await;
        scene.sleep(1).await;
        scene.east.write(TOPIC, "f, g, h").await;
        delete_before(scene, 7).await;
        scene.west.set_state(TOPIC, "mirroring").await;
        scene.until_equal().await;
        assert_eq!(scene.records().await, "7:h");
    });
}

#[test]
fn mirror_with_its_own_retention_keeps_records_and_fails_at_a_gap() {
    Stage { keys: "topic.properties.exclude=retention.*", ..SINGLE }.play(async |scene| {
        scene.copy("a, b").await;
        delete_before(scene, 2).await;
        scene.west.restart(0);
        scene.east.write(TOPIC, "c").await;
        scene.west.report(TOPIC, |report| report.high_watermark == 3).await;
        scene.west.set_state(TOPIC, "paused").await;
        scene.east.write(TOPIC, "d, e").await;
        delete_before(scene, 4).await;
        scene.west.set_state(TOPIC, "mirroring").await;
        scene.west.failure(TOPIC, "offsets 3 to 3").await;
        assert_eq!(scene.records().await, "0:a 1:b 2:c");
    });
}

/// Writes to the source until compaction has removed the record at an offset there.
async fn compact_away(scene: &Scene, offset: i64) {
    let is_gone = async || {
        scene.east.write(TOPIC, "filler").await;
        scene.sleep(2).await;
        batches::records(&scene.east.batches(TOPIC).await).iter().all(|record| record.offset != offset).then_some(())
    };
    scene.east.until("the record is compacted", is_gone).await;
}

#[test]
fn gaps_are_copied_unless_tombstones_may_be_gone() {
    COMPACTED.play(async |scene| {
        scene.east.write(TOPIC, "a, k, a").await;
        compact_away(scene, 0).await;
        scene.start().await;
        let end = scene.east.offset(TOPIC, At::Latest).await.unwrap();
        scene.west.report(TOPIC, |report| report.high_watermark == end).await;
        assert!(scene.records().await.starts_with("1:k 2:a"));
        scene.west.nodes[0].crash(Crash::Process);
        scene.east.write(TOPIC, "-k").await;
        compact_away(scene, end).await;
        scene.west.restart(0);
        scene.west.failure(TOPIC, "delete.retention.ms").await;
        scene.west.recover(TOPIC).await;
        scene.west.report(TOPIC, |report| report.high_watermark > end && report.trouble.is_none()).await;
    });
}

#[test]
fn recovery_brings_back_what_compaction_has_dropped_for_the_removed_records() {
    Stage { nodes: 3, ..COMPACTED }.play(async |scene| {
        let (east, west) = (&scene.east, &scene.west);
        scene.copy("k, other").await;
        west.stop(TOPIC).await;
        west.write(TOPIC, "-k").await;
        let is_dropped = async || {
            west.write(TOPIC, "filler").await;
            scene.sleep(2).await;
            (0..3).all(|at| !west.stored(at, TOPIC).contains_key(&0)).then_some(())
        };
        west.until("every replica has dropped the first record", is_dropped).await;
        let away = (west.leader(TOPIC).await + 1) % 3;
        west.nodes[away].crash(Crash::Process);
        west.set(Configs::topic(TOPIC), &west.settings_for(east, TOPIC).await).await;
        west.failure(TOPIC, "lacks the records at offsets 2 to").await;
        west.recover(TOPIC).await;
        scene.until_equal().await;
        west.restart(away);
        let agree = async || (0..3).all(|at| west.stored(at, TOPIC) == east.stored(0, TOPIC)).then_some(());
        west.until("all replicas have the first record again", agree).await;
    });
}

#[test]
fn absent_replica_drops_a_removed_record_that_lies_in_a_gap_of_the_source() {
    // With a minimum of three, the high watermark stays below the replica's end until it has returned.
    for (returns_after_stop, min_insync) in [(false, 2), (true, 2), (false, 3)] {
        Stage { nodes: 3, ..COMPACTED }.play(async |scene| {
            let (east, west) = (&scene.east, &scene.west);
            scene.copy("a, lost").await;
            // The checkpoint of the high watermark covers both records afterwards.
            scene.sleep(10).await;
            west.set(Configs::topic(TOPIC), &format!("min.insync.replicas={min_insync}")).await;
            let leader = west.leader(TOPIC).await;
            let away = (leader + 1) % 3;
            west.nodes[away].crash(Crash::Process);
            let first = east.stored(0, TOPIC)[&0].len();
            west.cut_from(east);
            east.restart_with(TOPIC, |bytes| bytes.truncate(first));
            east.write(TOPIC, "x, x").await;
            compact_away(scene, 1).await;
            scene.sim.network().heal();
            west.failure(TOPIC, "offsets 1 to 1").await;
            west.recover(TOPIC).await;
            let table = |site: &Site, at| batches::table(&site.stored(at, TOPIC));
            west.until("the leader has recovered", async || (table(west, leader) == table(east, 0)).then_some(()))
                .await;
            if returns_after_stop {
                west.stop(TOPIC).await;
            }
            west.restart(away);
            let is_back = async || west.describe(TOPIC).await.filter(|topic| topic.partitions[0].isr.len() == 3);
            west.until("the replica is in sync", is_back).await;
            assert_eq!(table(west, away), table(east, 0), "min.insync.replicas={min_insync}");
        });
    }
}

#[test]
fn recovery_brings_back_what_was_deleted_with_the_removed_records() {
    TRIPLE.play(async |scene| {
        let (east, west) = (&scene.east, &scene.west);
        scene.copy("a, b").await;
        west.stop(TOPIC).await;
        west.write(TOPIC, "x, y").await;
        west.admin.admin().delete(Records::before(TopicPartition::new(TOPIC, 0), 3)).await.unwrap();
        east.write(TOPIC, "c").await;
        west.set(Configs::topic(TOPIC), &west.settings_for(east, TOPIC).await).await;
        west.failure(TOPIC, "lacks the records at offsets 3 to 3").await;
        west.recover(TOPIC).await;
        scene.until_equal().await;
        let agree = async || (0..3).all(|at| west.stored(at, TOPIC) == east.stored(0, TOPIC)).then_some(());
        west.until("all replicas have the first records again", agree).await;
    });
}

#[test]
fn damaged_batch_fails_the_partition_after_the_batches_before_it() {
    SINGLE.play(async |scene| {
        scene.east.write(TOPIC, "a, b").await;
        scene.east.change_segment(TOPIC, |bytes| *bytes.iter_mut().nth_back(1).unwrap() ^= 1);
        scene.start().await;
        scene.west.failure(TOPIC, "damaged batch at offset 1").await;
        assert_eq!(scene.records().await, "0:a");
    });
}

#[test]
fn new_leader_goes_on_at_its_own_end_and_keeps_the_epochs_of_the_source() {
    catches(&[Bug::MirrorEpoch, Bug::SourceWatermark], || {
        TRIPLE.play(async |scene| {
            scene.copy("a, b").await;
            let leader = scene.block_followers().await;
            scene.east.write(TOPIC, "c").await;
            scene.sleep(1).await;
            assert_eq!(scene.west.stored(leader, TOPIC).len(), 3);
            assert_eq!(scene.west.offset(TOPIC, At::Latest).await, Some(2), "only the replicas here commit");
            scene.west.nodes[leader].crash(Crash::Power);
            scene.sim.network().heal();
            scene.east.write(TOPIC, "d").await;
            scene.until_equal().await;
            scene.west.restart(leader);
            let is_equal = async || (scene.west.stored(leader, TOPIC) == scene.east.stored(0, TOPIC)).then_some(());
            scene.west.until("the replicas agree", is_equal).await;
        });
    });
}

#[test]
fn partition_goes_on_after_a_slow_write_while_the_others_of_its_link_are_idle() {
    Stage { brokers: "ottla.durable.acks=true", ..SINGLE }.play(async |scene| {
        scene.east.create("idle", "").await;
        scene.west.create("idle", &scene.west.settings_for(&scene.east, "idle").await).await;
        scene.copy("a").await;
        scene.sleep(2).await;
        scene.west.nodes[0].disk().stall_lane("journal", SECOND);
        scene.east.write(TOPIC, "b").await;
        scene.sleep(3).await;
        scene.east.write(TOPIC, "c").await;
        scene.until_equal().await;
    });
}

#[test]
fn throttle_limits_what_a_broker_fetches() {
    SINGLE.play(async |scene| {
        scene.west.set(Configs::all_brokers(), &format!("{}=2000", mirror::THROTTLED_RATE)).await;
        scene.east.write(TOPIC, &vec!["x".repeat(1_000); 40].join(", ")).await;
        scene.start().await;
        scene.sleep(10).await;
        assert!((5..25).contains(&scene.west.offset(TOPIC, At::Latest).await.unwrap()));
        scene.west.admin.admin().alter(Configs::all_brokers().unset(mirror::THROTTLED_RATE)).await.unwrap();
        scene.sleep(2).await;
        assert_eq!(scene.west.offset(TOPIC, At::Latest).await, Some(40));
    });
}

#[test]
fn mirror_topics_need_the_right_to_alter_the_cluster_and_secrets_stay_hidden() {
    let brokers = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true";
    Stage { brokers, keys: "ssl.key.password=hush", ..SINGLE }.play(async |scene| {
        scene.copy("a").await;
        let (west, admin) = (&scene.west, scene.west.admin.admin());
        assert_eq!(west.setting(Configs::all_brokers(), &key("east", "ssl.key.password")).await, None);
        assert_eq!(
            west.setting(Configs::all_brokers(), &key("east", "bootstrap.servers")).await.unwrap(),
            "east1:9092"
        );
        admin.create(Acl::allow("User:*").to(Operation::All)).await.unwrap();
        admin
            .create(Acl::deny("User:*").to(Operation::AlterConfigs).on(ResourceKind::Cluster, "kafka-cluster"))
            .await
            .unwrap();
        west.try_set(Configs::topic(TOPIC), "segment.ms=90000").await.unwrap();
        let stopped = west.try_set(Configs::topic(TOPIC), "ottla.mirror.state=stopping").await;
        assert_eq!(stopped.unwrap_err().code(), Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED));
        let created = admin.create(Topic::named("u").set(mirror::NAME, "east").set(mirror::STATE, "mirroring")).await;
        assert_eq!(created.unwrap_err().code(), Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED));
    });
}
