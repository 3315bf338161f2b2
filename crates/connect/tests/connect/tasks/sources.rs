use super::connectors::Counter;
use super::world::{News, World, numbers, until};
use ottla_client::Topic;
use ottla_connect::task::{State, Target};
use ottla_connect::testing::read_with_crashes;
use ottla_testing::{ApiKey, ErrorCode};
use std::sync::Arc;

const FILE: &str = "FileStreamSource file=DIR/in topic=lines";

#[tokio::test]
async fn lines_pass_once_through_pause_and_restart_whatever_their_ends() {
    let world = World::with("value.converter=Json", &[]).await;
    world.topics.create("lines", 1).await;
    world.append("in", "\u{feff}ä\r\n\nb\rhal");
    let ((source, news), (sink, _)) = (world.run(FILE), world.run("FileStreamSink file=DIR/out topics=lines"));
    assert_eq!(world.lines("out", 3).await, ["ä", "", "b"]);
    source.set_target(Target::Paused);
    news.reaches(State::Paused).await;
    world.append("in", "f\n");
    sink.restart();
    assert_eq!(world.topics.values("offsets", 1).await, [r#"{"position":10}"#]);
    source.set_target(Target::Started);
    assert_eq!(world.lines("out", 4).await, ["ä", "", "b", "half"]);
    assert_eq!(
        world.topics.values("lines", 4).await[2],
        r#"{"schema":{"type":"string","optional":false},"payload":"b"}"#
    );
}

#[tokio::test]
async fn aborted_and_unsettled_transactions_neither_lose_nor_double_a_line() {
    let world = World::start().await;
    let _task = world.run(&format!("{FILE} batch.size=7 errors.restart.backoff.max.ms=10"));
    for round in 0..4 {
        let fault = match round {
            0 => world.broker.answer_for(("offsets", 0), ApiKey::Produce, ErrorCode::INVALID_RECORD),
            1 => world.broker.answer_for(("lines", 0), ApiKey::Produce, ErrorCode::INVALID_RECORD),
            2 => world.broker.lose_answer(ApiKey::EndTxn),
            _ => world.broker.answer(ApiKey::EndTxn, ErrorCode::PRODUCER_FENCED),
        };
        let end = (round + 1) * 50;
        world.append("in", &(numbers(end - 50..end).join("\n") + "\n"));
        assert_eq!(world.topics.values("lines", end as usize).await, numbers(0..end));
        assert_eq!(fault.met(), 1);
    }
}

#[tokio::test]
async fn successor_fences_a_task_with_an_open_transaction() {
    let world = World::start().await;
    world.append("in", "0\n1\n");
    let produce = world.broker.delay(ApiKey::Produce, std::time::Duration::ZERO);
    let (zombie, _) =
        world.run(&format!("{FILE} transaction.boundary=interval transaction.boundary.interval.ms=600000"));
    produce.over().await;
    let _successor = world.run(FILE);
    world.topics.values("lines", 2).await;
    zombie.stop().await;
    world.append("in", "2\n");
    assert_eq!(world.topics.values("lines", 3).await, numbers(0..3));
}

#[tokio::test]
async fn refused_transactional_id_means_at_least_once_unless_exactly_once_is_required() {
    let world = World::start().await;
    let refuse = || world.broker.answer(ApiKey::InitProducerId, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    let _refusal = refuse();
    let (_required, news) = world.run("Counter exactly.once.support=required");
    news.fails_with("cannot write exactly once with the transactional id workers-Counter-0").await;
    let _refusal = refuse();
    let (_requested, news) = world.run("Counter receipt=DIR/receipt");
    world.lines("receipt", 10).await;
    assert_eq!(world.topics.values("numbers", 0).await, numbers(0..10));
    assert_eq!(world.topics.values("offsets", 0).await.pop().unwrap(), r#"{"next":10}"#);
    assert_eq!(*news.states.lock(), [State::Running]);
}

#[tokio::test]
async fn partitions_are_spread_over_tasks_which_create_their_topics_by_the_rules() {
    let (world, news) = (World::start().await, Arc::new(News::default()));
    let config = "Counter targets=a,b1,b2 tasks.max=2 end=1 +default.partitions=2 +default.replication.factor=-1 \
        +groups=b +b.include=b.* +b.exclude=b2 +b.partitions=3";
    let _connector = world.runner.start_connector(
        world.config(&config.replace('+', "topic.creation.")),
        Target::Started,
        news.clone(),
    );
    until("two tasks", async || news.tasks.lock().len() == 2).await;
    let _tasks: Vec<_> = (0..).zip(news.tasks.lock().clone()).map(|(id, task)| world.run_task(id, task)).collect();
    assert_eq!(world.topics.values("offsets", 3).await.len(), 3);
    for (topic, partitions) in [("a", 2), ("b1", 3), ("b2", 2)] {
        assert_eq!(
            world.topics.client.admin().describe(Topic::named(topic)).await.unwrap().partitions.len(),
            partitions
        );
    }
}

#[tokio::test]
async fn too_large_record_is_skipped_only_with_tolerance() {
    let (world, config) =
        (World::start().await, format!("{FILE} batch.size=1 producer.override.max.request.size=1000"));
    world.append("in", &format!("0\n{}\n1\n", "x".repeat(1000)));
    let (_strict, news) = world.run(&config);
    news.fails_with("max.request.size is 1000").await;
    assert_eq!(world.topics.values("lines", 1).await, ["0"]);
    let _tolerant = world.run(&format!("{config} errors.tolerance=all"));
    assert_eq!(world.topics.values("lines", 2).await, ["0", "1"]);
}

#[tokio::test]
async fn record_for_an_impossible_topic_is_skipped_only_with_tolerance() {
    let (world, config) = (World::start().await, "Counter end=2 targets=good,b@d");
    let (strict, news) = world.run(config);
    news.fails_with("RegexRouter").await;
    strict.stop().await;
    let _tolerant = world.run(&format!("{config} errors.tolerance=all"));
    assert_eq!(world.topics.values("good", 2).await, ["0", "1"]);
    let is_end = |cursor: &&String| *cursor == r#"{"next":2}"#;
    until("both cursors", async || world.topics.values("offsets", 0).await.iter().filter(is_end).count() == 2).await;
}

#[tokio::test]
async fn record_is_encoded_again_after_a_lookup() {
    let world = World::start().await;
    let _task =
        world.run("Counter end=2 value.converter=Registered errors.retry.timeout=-1 errors.retry.delay.max.ms=1");
    assert_eq!(world.topics.values("numbers", 2).await, ["#0", "#1"]);
}

#[tokio::test]
async fn crash_test_passes_a_sound_source_and_finds_a_wrong_start() {
    assert_eq!(read_with_crashes::<Counter>(&[("targets", "a,b")]).await.unwrap().len(), 20);
    let fault = read_with_crashes::<Counter>(&[("skip", "1")]).await.unwrap_err();
    assert!(fault.to_string().starts_with(r#"record 1 of {"topic":"numbers"}"#), "{fault}");
}
