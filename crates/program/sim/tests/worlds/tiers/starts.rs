//! Where a log starts after a crash or the loss of its directory, and what it knows there.

use super::scenes::{TOPIC, play};
use super::tripwire::{Step, Wire};
use ottla_client::TopicPartition;
use ottla_client::admin::{At, Producers, Records, Topic};
use ottla_host::planted::{Bug, plant};
use ottla_sim::Crash;
use ottla_wire::ids::BrokerId;

const RARE_CHECKPOINTS: &str = "log.flush.start.offset.checkpoint.interval.ms=3600000";

#[test]
fn log_start_stays_behind_deleted_segments_after_a_crash() {
    play(1, RARE_CHECKPOINTS, async |scene| {
        scene.offload("a b c").await;
        *scene.cluster.wire.lock() = Wire::Before(Step { verb: "delete", suffix: "" });
        scene.set("retention.bytes=100").await;
        scene.sleep(5).await;
        assert_eq!((scene.offset(At::Earliest).await, scene.cluster.objects(TOPIC).len()), (Some(1), 9));
        scene.set("retention.bytes=-1").await;
        scene.cluster.restart(0);
        scene.until_objects(6).await;
        assert_eq!(scene.records().await, "1:b 2:c");
        scene.client.admin().delete(Records::before(TopicPartition::new(TOPIC, 0), 2)).await.unwrap();
        scene.until_objects(3).await;
    });
}

#[test]
fn log_start_is_right_from_the_first_answer_after_retention_and_a_crash() {
    play(1, RARE_CHECKPOINTS, async |scene| {
        scene.offload("a b c").await;
        scene.set("retention.bytes=100").await;
        scene.until_objects(6).await;
        scene.cluster.nodes[0].crash(Crash::Process);
        scene.cluster.restart(0);
        let first = std::sync::Mutex::new(None);
        let answers = async || {
            let offset = scene.offset(At::Earliest).await;
            *first.lock().unwrap() = offset;
            offset.is_some()
        };
        scene.cluster.until("the partition has a leader", answers).await;
        assert_eq!(first.into_inner().unwrap(), Some(1));
    });
}

#[test]
fn acknowledged_deletion_of_records_survives_a_crash() {
    play(1, RARE_CHECKPOINTS, async |scene| {
        scene.offload("a b c").await;
        scene.client.admin().delete(Records::before(TopicPartition::new(TOPIC, 0), 2)).await.unwrap();
        scene.cluster.nodes[0].crash(Crash::Power);
        scene.cluster.faults.set_away(true);
        scene.cluster.restart(0);
        scene.cluster.until("the partition has a leader", async || scene.offset(At::Earliest).await.is_some()).await;
        assert_eq!(scene.offset(At::Earliest).await, Some(2));
    });
}

#[test]
fn expired_records_stay_deleted_if_tiering_is_enabled_between_a_crash_and_the_restart() {
    play(3, RARE_CHECKPOINTS, async |scene| {
        let cluster = &scene.cluster;
        scene.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        let topic = Topic::named(TOPIC).placed([BrokerId(1)]).set("remote.storage.enable", false);
        scene.client.admin().create(topic.set("retention.bytes", 100)).await.unwrap();
        scene.write("a b c").await;
        assert_eq!(cluster.local_start(0, TOPIC), Some(1));
        cluster.nodes[0].crash(Crash::Process);
        scene.sleep(15).await;
        scene.set("remote.storage.enable=true retention.bytes=-1").await;
        cluster.restart(0);
        assert_eq!(scene.records().await, "1:b 2:c");
    });
}

#[test]
fn follower_that_starts_behind_remote_records_knows_their_producers() {
    for is_planted in [false, true] {
        let _planted = is_planted.then(|| plant(Bug::IgnoredRemoteSnapshot));
        play(3, "", async |scene| {
            let admin = scene.client.admin();
            scene.offload("a b").await;
            let leader = admin.describe(Topic::named(TOPIC)).await.unwrap().partitions[0].leader;
            let at = usize::from(leader == Some(BrokerId(1)));
            scene.cluster.restart_without(at, "t-0");
            scene.sleep(20).await;
            assert_eq!(scene.cluster.local_start(at, TOPIC), Some(2));
            let of_follower = Producers::of([TopicPartition::new(TOPIC, 0)]).at(BrokerId(at as i32 + 1));
            let producers = admin.describe(of_follower).await.unwrap();
            let sequences = producers.into_values().flat_map(Result::unwrap).map(|producer| producer.last_sequence);
            assert_eq!(sequences.collect::<Vec<_>>(), if is_planted { vec![] } else { vec![1] });
        });
    }
}
