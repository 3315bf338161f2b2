//! What applications find while a topic drains, and which offsets and quotas a failover finds.

use super::scene::{SINGLE, Stage, TOPIC};
use super::site::{SECOND, Site};
use ottla_client::admin::{At, Configs, Group, LogOffsets, Quota, QuotaFilter, Topic};
use ottla_client::{Event, Groups, NewRecord, Offsets, Start, TopicPartition};
use ottla_mirror::status::PartitionState;
use ottla_wire::ErrorCode;

const ALL: Stage = Stage { keys: "topics.include=.*", ..SINGLE };

async fn commit(site: &Site, offset: i64) {
    let offsets = Offsets::of("job").topic(TOPIC, At::Offset(offset));
    site.until("the group commits", async || site.admin.admin().alter(offsets.clone()).await.ok()).await;
}

async fn committed(site: &Site) -> Option<i64> {
    let all = site.until("the offsets are read", async || site.admin.admin().describe(Offsets::of("job")).await.ok());
    all.await.into_values().next().map(|committed| committed.offset)
}

#[test]
fn newcomer_gets_no_end_no_record_and_no_membership_until_the_stop() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.west.set_state(TOPIC, "draining").await;
        scene.west.report(TOPIC, |report| report.state == PartitionState::Draining).await;
        let place = TopicPartition::new(TOPIC, 0);
        let app = scene.west.client("app").await;
        let _member = app.consumer("g").topics([TOPIC]).start().await.unwrap();
        let mut reader = app.reader().start().await.unwrap();
        reader.assign(&[place.clone()].into(), Start::Earliest);
        assert!(matches!(reader.next_event_within(SECOND).await.unwrap(), Some(Event::Assigned(_))));
        assert!(reader.next_event_within(5 * SECOND).await.unwrap().is_none());
        assert_eq!(app.admin().list(Groups::all()).await.unwrap(), []);
        let ends = app.admin().describe(LogOffsets::of([place.clone()], At::Latest)).await.unwrap();
        assert_eq!(ends[&place].as_ref().unwrap_err().code(), Some(ErrorCode::LEADER_NOT_AVAILABLE));
        scene.west.stop(TOPIC).await;
        assert!(matches!(reader.next_event_within(5 * SECOND).await.unwrap(), Some(Event::Records(_))));
    });
}

#[test]
fn records_without_acks_wait_in_their_order() {
    SINGLE.play(async |scene| {
        scene.copy("a").await;
        scene.west.set_state(TOPIC, "draining").await;
        let app = scene.west.client("app").await;
        let producer = app.producer().set("enable.idempotence", false).set("acks", 0).start().await.unwrap();
        for value in ["x", "y"] {
            producer.send(NewRecord::to(TOPIC).value(value)).await.unwrap();
            scene.sleep(20).await;
        }
        scene.west.stop(TOPIC).await;
        scene.sleep(1).await;
        assert_eq!(scene.records().await, "0:a 1:x 2:y");
    });
}

#[test]
fn offsets_wait_for_the_output_of_their_time() {
    ALL.play(async |scene| {
        scene.east.create("out", "").await;
        scene.east.write(TOPIC, "a, b").await;
        commit(&scene.east, 1).await;
        scene.west.until("the offset is copied", async || committed(&scene.west).await).await;
        scene.west.set(Configs::all_brokers(), "mirror.replication.throttled.rate=100").await;
        scene.east.write("out", &["result"; 60].join(", ")).await;
        commit(&scene.east, 2).await;
        scene.west.until("it moves", async || committed(&scene.west).await.filter(|offset| *offset == 2)).await;
        assert_eq!(scene.west.offset("out", At::Latest).await, Some(60));
    });
}

#[test]
fn group_that_passes_a_paused_topic_is_named_also_when_the_source_is_gone() {
    ALL.play(async |scene| {
        scene.east.create("out", "").await;
        scene.west.set_state("out", "paused").await;
        scene.east.write("out", "result").await;
        commit(&scene.east, 0).await;
        scene.west.until("the offset is copied", async || committed(&scene.west).await).await;
        scene.west.cut_from(&scene.east);
        let notes =
            scene.west.until("it fails", async || scene.west.sync(&scene.east).await.filter(|it| it.failure.is_some()));
        assert!(notes.await.all_notes().concat().contains("newer offsets than the copy of out: job."));
    });
}

#[test]
fn deleted_group_and_deleted_switched_topic_stay_deleted() {
    ALL.play(async |scene| {
        scene.east.create("moved", "").await;
        commit(&scene.east, 0).await;
        scene.west.until("the offset is copied", async || committed(&scene.west).await).await;
        scene.west.round(&scene.east, "migrate.ends.moved=0").await;
        scene.west.stop("moved").await;
        scene.west.admin.admin().delete(Topic::named("moved")).await.unwrap();
        scene.east.admin.admin().delete(Group::named("job")).await.unwrap();
        let report = scene.west.round(&scene.east, "").await;
        assert!(
            report.obstacles.is_empty() && report.notes.concat().contains("not copied again: moved."),
            "{report:?}"
        );
        assert_eq!(committed(&scene.west).await, None);
    });
}

#[test]
fn source_that_returns_empty_revokes_nothing() {
    ALL.play(async |scene| {
        scene.east.admin.admin().alter(Quota::user(Some("a")).set("producer_byte_rate", 1e6)).await.unwrap();
        scene.west.round(&scene.east, "").await;
        scene.east.replace(&scene.east.admin.admin().describe(ottla_client::admin::ClusterId).await.unwrap());
        scene.east.create("new", "").await;
        let report = scene.west.round(&scene.east, "").await;
        assert!(report.obstacles.iter().any(|it| it.trouble.cause.contains("has lost all")), "{report:?}");
        assert_eq!(scene.west.admin.admin().list(QuotaFilter::all()).await.unwrap().len(), 1);
    });
}
