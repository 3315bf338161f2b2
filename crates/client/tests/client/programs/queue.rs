//! A topic as a queue: what becomes of records that workers accept, give back, keep or drop.

use crate::programs::world::{World, within};
use ottla_client::admin::{Configs, Features, ShareGroup, ShareOffsets};
use ottla_client::consume::RunError;
use ottla_client::{Acknowledgement, At, NewRecord, ShareConsumer, ShareConsumerBuilder};
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::{Barrier, oneshot};

/// Returns a topic of `count` numbers with a group that starts at the first; None on Apache Kafka without share groups.
async fn queue(name: &str, count: u32, lock_ms: u32) -> Option<World> {
    let world = World::new(name, 1).await;
    let admin = world.client.admin();
    let is_enabled =
        admin.describe(Features).await.unwrap().get("share.version").is_some_and(|levels| levels.finalized > 0);
    if !is_enabled && std::env::var_os("KAFKA_URL").is_some() {
        return None;
    }
    admin.alter(Configs::group(name).set("share.record.lock.duration.ms", lock_ms)).await.unwrap();
    // A producer waits until Apache Kafka knows the new topic; the admin client does not.
    world.write(0, 0..count).await;
    admin.alter(ShareOffsets::of(name).topic(name, At::Offset(0))).await.unwrap();
    Some(world)
}

fn member(world: &World) -> ShareConsumerBuilder {
    world.client.share_consumer(&world.topic).topics([world.topic.as_str()]).set("fetch.max.wait.ms", 50)
}

/// Returns the offset and the delivery count of the next record, which stays in hand.
async fn next(queue: &mut ShareConsumer) -> (i64, i16) {
    let record = within(queue.next()).await.unwrap().unwrap();
    (record.offset, record.delivery_count())
}

async fn lag(world: &World) -> i64 {
    world.client.admin().describe(ShareOffsets::of(&world.topic)).await.unwrap()[&world.place(0)].lag.unwrap()
}

#[tokio::test]
async fn only_a_released_record_comes_again() {
    let Some(world) = queue("queue-decided", 3, 30_000).await else { return };
    let mut queue = member(&world).start().await.unwrap();
    assert_eq!(next(&mut queue).await, (0, 1));
    within(queue.next()).await.unwrap().unwrap().release();
    within(queue.next()).await.unwrap().unwrap().reject();
    assert_eq!(next(&mut queue).await, (1, 2));
    queue.commit().await.unwrap();
    assert_eq!(lag(&world).await, 0);
    queue.close().await.unwrap();
    assert_eq!(world.client.admin().describe(ShareGroup::named(&world.topic)).await.unwrap().state, "Empty");
}

#[tokio::test]
async fn record_in_hand_is_released_when_the_consumer_is_dropped() {
    let Some(world) = queue("queue-dropped", 2, 60_000).await else { return };
    let mut first = member(&world).start().await.unwrap();
    assert_eq!([next(&mut first).await, next(&mut first).await], [(0, 1), (1, 1)]);
    drop(first);
    assert_eq!(next(&mut member(&world).start().await.unwrap()).await, (1, 2));
}

#[tokio::test]
async fn acceptance_after_the_end_of_the_lock_is_reported() {
    let Some(world) = queue("queue-late", 1, 1000).await else { return };
    let mut late = member(&world).start().await.unwrap();
    next(&mut late).await;
    assert_eq!(next(&mut member(&world).start().await.unwrap()).await, (0, 2));
    let error = late.commit().await.unwrap_err();
    assert!(error.to_string().ends_with("queue-late-0 (INVALID_RECORD_STATE)"), "{error}");
}

#[tokio::test]
async fn run_works_in_parallel_and_renews_the_locks() {
    let Some(world) = queue("queue-run", 4, 8000).await else { return };
    let (stop, stopped) = oneshot::channel::<()>();
    let (stop, all_begun) = (&Mutex::new(Some(stop)), &Barrier::new(4));
    let mut queue = member(&world).until(stopped).start().await.unwrap();
    let work = |_| async move {
        all_begun.wait().await;
        stop.lock().unwrap().take();
        tokio::time::sleep(Duration::from_secs(9)).await;
        Ok::<_, ()>(Acknowledgement::Accept)
    };
    within(queue.run(4, work)).await.unwrap();
    queue.commit().await.unwrap();
    assert_eq!(lag(&world).await, 0);
}

#[tokio::test]
async fn failed_work_ends_the_run_and_releases_its_record() {
    let Some(world) = queue("queue-failed", 1, 60_000).await else { return };
    let mut queue = member(&world).start().await.unwrap();
    assert!(matches!(within(queue.run(2, |_| async { Err("broken") })).await, Err(RunError::Work("broken"))));
    assert_eq!(next(&mut queue).await, (0, 2));
}

#[tokio::test]
async fn parts_of_compressed_batches_and_markers_are_finished() {
    let Some(world) = queue("queue-marked", 0, 30_000).await else { return };
    let mut producer = world.client.transactional(&world.topic).set("compression.type", "lz4").start().await.unwrap();
    for values in [["a", "b", "c"], ["d", "e", "f"]] {
        let transaction = producer.begin().await.unwrap();
        for value in values {
            drop(transaction.enqueue(NewRecord::to(&world.topic).value(value)).await.unwrap());
        }
        assert!(transaction.commit().await.unwrap().is_committed());
    }
    let mut queue =
        member(&world).set("share.acquire.mode", "record_limit").set("max.poll.records", 2).start().await.unwrap();
    let mut values = String::new();
    while values.len() < 6 {
        values += within(queue.next()).await.unwrap().unwrap().value::<&str>().unwrap();
    }
    queue.commit().await.unwrap();
    assert_eq!(values, "abcdef");
    assert!(lag(&world).await <= 1, "only the last marker may be unfinished");
}

#[tokio::test]
async fn settings_of_consumer_groups_are_refused_with_their_remedy() {
    let world = World::new("queue-refused", 1).await;
    let error = member(&world).set("auto.offset.reset", "earliest").start().await.err().unwrap();
    assert!(error.to_string().ends_with("set share.auto.offset.reset on the group"), "{error}");
}

#[tokio::test]
async fn invalid_topic_name_ends_the_consumer() {
    let Some(world) = queue("queue-invalid", 1, 30_000).await else { return };
    let mut queue = world.client.share_consumer("queue-invalid").topics(["no spaces"]).start().await.unwrap();
    let error = within(queue.next()).await.err().unwrap();
    assert!(error.to_string().contains("no spaces"), "{error}");
}
