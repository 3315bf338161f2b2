//! The store has the only copy, so no lost file and no setting of one node may cost its records.

use super::checks::until_tidy;
use super::scenes::{TOPIC, play};
use ottla_client::admin::{At, Records, Topic};
use ottla_client::{NewRecord, TopicPartition};
use ottla_objects::{Key, Store};
use ottla_sim::Crash;
use ottla_wire::ids::BrokerId;

const METADATA: &str = "__remote_log_metadata-0 __remote_log_metadata-1";
const EPOCHS: &str = "t-0/leader-epoch-checkpoint";
const STARTS: &str = "log-start-offset-checkpoint";

#[test]
fn objects_give_back_epochs_metadata_start_and_end_but_no_deleted_record() {
    play(1, "", async |scene| {
        scene.set("segment.ms=3000 local.retention.ms=3000").await;
        scene.offload("deleted a").await;
        scene.client.admin().delete(Records::before(TopicPartition::new(TOPIC, 0), 1)).await.unwrap();
        scene.sleep(4).await;
        let mut expected = "1:a".to_owned();
        let all = format!("{METADATA} {STARTS} t-0");
        for (lost, offset) in
            [&all, EPOCHS, METADATA, STARTS, &format!("{EPOCHS} {METADATA} {STARTS}")].into_iter().zip(2..)
        {
            scene.cluster.restart_without(0, lost);
            scene.offload("b").await;
            expected += &format!(" {offset}:b");
            assert_eq!(scene.records().await, expected, "without {lost}");
        }
        until_tidy(&scene.cluster, &scene.client).await;
    });
}

#[test]
fn shorter_default_of_one_broker_deletes_nothing() {
    play(3, "", async |scene| {
        scene.client.admin().delete(Topic::named(TOPIC)).await.unwrap();
        scene.client.admin().create(Topic::named(TOPIC).placed([BrokerId(1)])).await.unwrap();
        scene.write("a b").await;
        *scene.cluster.further.lock() = "log.retention.ms=2000";
        scene.cluster.nodes[2].crash(Crash::Process);
        (0..2).for_each(|at| scene.cluster.restart(at));
        scene.sleep(30).await;
        assert_eq!(scene.records().await, "0:a 1:b");
        scene.cluster.restart(2);
        scene.until_objects(0).await;
    });
}

#[test]
fn expired_records_leave_the_disk_while_the_store_is_away() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        scene.cluster.faults.set_away(true);
        scene.write("b c").await;
        scene.set("retention.ms=5000").await;
        scene.cluster.until("the disk is empty", async || scene.cluster.local_start(0, TOPIC) == Some(3)).await;
        scene.cluster.faults.set_away(false);
        scene.until_objects(0).await;
    });
}

#[test]
fn largest_timestamp_is_found_in_the_store() {
    play(1, "", async |scene| {
        scene.offload("a b").await;
        assert_eq!(scene.offset(At::Newest).await, Some(1));
    });
}

#[test]
fn leader_that_lost_its_newest_segments_continues_behind_the_remote_records() {
    for is_stopped in [false, true] {
        play(1, "", async |scene| {
            scene.set("local.retention.ms=3600000").await;
            scene.write("a b c d").await;
            scene.sleep(10).await;
            assert_eq!(scene.offset(At::LatestTiered).await, Some(2));
            if is_stopped {
                scene.cluster.stop.notify_one();
                scene.sleep(30).await;
            }
            let is_lost = |name: &String| name.split('.').next().unwrap().parse().is_ok_and(|base: i64| base > 0);
            let lost = scene.cluster.files(0, "t-0").into_iter().filter(is_lost).map(|name| format!("t-0/{name}"));
            scene.cluster.restart_without(0, &lost.collect::<Vec<_>>().join(" "));
            scene.write("e").await;
            assert_eq!(scene.records().await, "0:a 1:b 2:c 3:e");
        });
    }
}

#[test]
fn lost_objects_of_other_topics_stop_no_copy() {
    play(1, "", async |scene| {
        scene.offload("a").await;
        let producer = scene.client.producer().start().await.unwrap();
        let others = ["a", "b", "c", "d", "e", "f", "u", "v", "w", "x", "y", "z"];
        for topic in others {
            scene.cluster.create(&scene.client, topic, "").await;
        }
        for _ in 0..2 {
            producer.send_all(&others.map(|topic| NewRecord::to(topic).value("x"))).await.unwrap();
            scene.sleep(8).await;
        }
        for name in others.iter().flat_map(|topic| scene.cluster.objects(topic)) {
            scene.cluster.store.delete(&Key::new(name).unwrap()).await.unwrap();
        }
        scene.offload("b").await;
    });
}
