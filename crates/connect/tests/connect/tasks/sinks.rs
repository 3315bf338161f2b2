use super::connectors::Table;
use super::world::{World, numbers, until};
use ottla_client::Lag;
use ottla_client::admin::Group;
use ottla_connect::Record;
use ottla_connect::testing::write_with_crashes;
use ottla_host::metric::{Registry, Scrape};
use ottla_testing::{ApiKey, ErrorCode};

const TABLE: &str = "Table directory=DIR topics=t";
pub(super) const DEAD: &str = "errors.tolerance=all errors.deadletterqueue.topic.name=dead \
    errors.deadletterqueue.topic.replication.factor=1 errors.deadletterqueue.context.headers.enable=true";

async fn world_with(values: &str) -> World {
    let world = World::start().await;
    world.topics.create("t", 2).await;
    world.topics.send("t", 0, values).await;
    world
}

#[tokio::test]
async fn offset_of_the_target_wins_over_that_of_the_group() {
    let world = world_with("a crash b crash c").await;
    let _task = world.run(TABLE);
    assert_eq!(world.lines("t-0", 5).await, ["0:a", "1:crash", "2:b", "3:crash", "4:c"]);
}

#[tokio::test]
async fn slow_writer_keeps_its_order_and_delays_no_other_partition() {
    let world = world_with("a wait b c d").await;
    let _task = world.run(&format!("{TABLE} consumer.override.max.poll.records=1"));
    world.lines("t-0", 1).await;
    world.topics.send("t", 1, "x y").await;
    assert_eq!((world.lines("t-1", 2).await.len(), world.lines("t-0", 1).await.len()), (2, 1));
    world.append("go", "");
    assert_eq!(world.lines("t-0", 5).await, ["0:a", "1:wait", "2:b", "3:c", "4:d"]);
}

#[tokio::test]
async fn records_that_are_put_off_hold_up_no_commit_no_dead_letter_and_no_rebalance() {
    let (world, config) = (world_with("a 13 later b").await, format!("{TABLE} {DEAD} tasks.max=2"));
    let (first, _) = world.run(&config);
    let admin = world.topics.client.admin();
    let lags = async || admin.describe(Lag::of("connect-Table")).await.unwrap_or_default();
    until("a commit within the batch", async || lags().await.iter().any(|lag| lag.committed == 2)).await;
    let committed = admin.describe(ottla_client::Offsets::of("connect-Table")).await.unwrap();
    assert_eq!(committed.values().find(|it| it.offset == 2).unwrap().leader_epoch, Some(0));
    assert_eq!(world.topics.values("dead", 1).await, ["13"]);
    let _second = world.run_task(1, world.config(&config));
    let group = async || admin.describe(Group::named("connect-Table")).await.unwrap();
    until("both have a partition", async || {
        group().await.members.iter().filter(|it| it.assigned.len() == 1).count() == 2
    })
    .await;
    world.topics.send("t", 0, "c").await;
    world.append("go", "");
    assert_eq!(world.lines("t-0", 4).await, ["0:a", "2:later", "3:b", "4:c"]);
    first.stop().await;
}

#[tokio::test]
async fn look_ahead_leaves_a_topic_out() {
    let world = world_with("a").await;
    world.topics.create("hidden", 1).await;
    world.topics.send("hidden", 0, "b").await;
    let _task = world.run("FileStreamSink file=DIR/out topics.regex=(?!hidden)[ht].*");
    assert_eq!(world.lines("out", 1).await, ["a"]);
    let group = world.topics.client.admin().describe(Group::named("connect-FileStreamSink")).await.unwrap();
    let reads = |topic| group.members[0].assigned.iter().any(|place| place.topic == topic);
    assert!(reads("t") && !reads("hidden"));
}

#[tokio::test]
async fn topic_on_which_the_pattern_gives_up_fails_the_task() {
    let world = World::start().await;
    world.topics.create(&"a".repeat(60), 1).await;
    let (_task, news) = world.run(r"FileStreamSink file=DIR/out topics.regex=(?<a>a*)*\k<a>(?!a)b");
    news.fails_with("topics.regex fails on the topic aaa").await;
}

#[tokio::test]
async fn rebalances_repeat_no_line() {
    let (world, config) = (world_with("0 1").await, "FileStreamSink file=DIR/out topics.regex=t+ tasks.max=2");
    world.topics.send("t", 1, "2 3").await;
    let (first, _) = world.run(config);
    world.lines("out", 4).await;
    let (_second, admin) = (world.run_task(1, world.config(config)), world.topics.client.admin());
    let group = async || admin.describe(Group::named("connect-FileStreamSink")).await.unwrap();
    until("two members", async || group().await.members.len() == 2 && group().await.state == "Stable").await;
    world.topics.send("t", 0, "4").await;
    first.stop().await;
    world.topics.send("t", 1, "5").await;
    let mut lines = world.lines("out", 6).await;
    lines.sort();
    assert_eq!(lines, numbers(0..6));
}

#[tokio::test]
async fn lag_reaches_zero_behind_markers_and_filtered_records() {
    let world = World::start().await;
    let _source = world.run("Counter targets=t");
    world.topics.values("t", 10).await;
    let (_sink, admin) =
        (world.run(&format!("{TABLE} transforms=f transforms.f.type=Filter")), world.topics.client.admin());
    let lags = async || admin.describe(Lag::of("connect-Table")).await.unwrap_or_default();
    until("no lag", async || lags().await.iter().any(|lag| lag.committed > 10 && lag.records == 0)).await;
    assert!(world.lines("t-0", 0).await.is_empty());
}

#[tokio::test]
async fn bad_records_of_each_stage_become_dead_letters_although_the_first_write_fails() {
    let world = world_with("1 {broken [2] 13 3").await;
    let refusal = world.broker.answer_for(("dead", 0), ApiKey::Produce, ErrorCode::INVALID_TIMESTAMP);
    let stages = "value.converter=Json value.converter.schemas.enable=false transforms=c transforms.c.type=Cast$Value \
        transforms.c.spec=int8 consumer.override.max.poll.records=1";
    let _task = world.run(&format!("{TABLE} {DEAD} {stages}"));
    assert_eq!((world.lines("t-0", 2).await.join(" ").as_str(), refusal.met()), ("0:1 4:3", 1));
    let letters = world.topics.records("dead", 0).await;
    let letters = letters
        .iter()
        .map(|it| [&it.value, &it.headers["__connect.errors.offset"], &it.headers["__connect.errors.stage"]]);
    assert_eq!(
        letters.collect::<Vec<_>>(),
        [["{broken", "1", "VALUE_CONVERTER"], ["[2]", "2", "TRANSFORMATION"], ["13", "3", "TASK_PUT"]]
    );
    let (metrics, runner) = (Registry::new(), world.runner.clone());
    metrics.register(Box::new(move |scrape: &mut Scrape<'_>| runner.scrape(scrape)));
    assert!(metrics.text(Default::default()).contains("rejected_records_total{connector=\"Table\",task=\"0\"} 1\n"));
}

#[tokio::test]
async fn dead_letters_survive_a_fault_behind_the_commit_of_the_target() {
    let world = world_with("a 14 14 crash b").await;
    let _task = world.run(&format!("{TABLE} {DEAD}"));
    assert_eq!(world.lines("t-0", 3).await, ["0:a", "3:crash", "4:b"]);
    assert_eq!(world.topics.values("dead", 2).await, ["14", "14"]);
}

#[tokio::test]
async fn target_that_refuses_every_record_gets_them_all_later() {
    let world = world_with("a a a").await;
    world.append("broken", "");
    let config = format!("{TABLE} errors.tolerance=all");
    let (first, _) = world.run(&config);
    let admin = world.topics.client.admin();
    let lags = async || admin.describe(Lag::of("connect-Table")).await.unwrap_or_default();
    let is_at = async |offset| lags().await.iter().any(|lag| lag.committed == offset);
    until("a few records pass for bad ones", async || is_at(3).await).await;
    first.stop().await;
    let (_second, news) = world.run(&config);
    world.topics.send("t", 0, &["a"; 27].join(" ")).await;
    until("the offset returns", async || is_at(0).await).await;
    assert!(news.waits.lock().contains("refuses every record of t-0 from offset 0: it is broken"));
    std::fs::remove_file(world.directory.path().join("broken")).unwrap();
    assert_eq!(world.lines("t-0", 30).await, Vec::from_iter((0..30).map(|at| format!("{at}:a"))));
    until("the wait ends", async || news.waits.lock().is_empty()).await;
}

#[tokio::test]
async fn refusals_of_all_partitions_count_together_and_each_has_one_dead_letter() {
    let world = world_with("a b c d e f").await;
    world.topics.send("t", 1, "a b c d e f").await;
    world.append("broken", "");
    let (_task, news) = world.run(&format!("{TABLE} {DEAD}"));
    until("both partitions wait", async || news.waits.lock().lines().count() == 2).await;
    world.topics.send("t", 0, "g").await;
    until("a retry", async || world.topics.values("dead", 13).await.contains(&"g".into())).await;
    std::fs::remove_file(world.directory.path().join("broken")).unwrap();
    assert_eq!(world.lines("t-0", 7).await[0], "0:a");
    assert_eq!(world.topics.values("dead", 0).await.len(), 13);
}

#[tokio::test]
async fn rejected_record_fails_the_task_without_tolerance() {
    let world = world_with("1 13 3").await;
    let (_task, news) = world.run(TABLE);
    news.fails_with("t-0: the target rejects offset 1: unlucky").await;
    assert_eq!(world.lines("t-0", 1).await, ["0:1"]);
}

#[tokio::test]
async fn outage_of_a_registry_makes_no_dead_letters() {
    let (world, config) = (world_with("a unknown b").await, format!("{TABLE} {DEAD} value.converter=Registered"));
    let (_impatient, news) = world.run(&format!("{config} errors.restart.max=0"));
    news.fails_with("the registry is down").await;
    let _patient = world.run(&format!("{config} errors.retry.timeout=60000 errors.retry.delay.max.ms=1"));
    assert_eq!(world.lines("t-0", 2).await, ["0:a", "2:b"]);
    assert_eq!(world.topics.values("dead", 0).await, ["unknown"]);
}

#[tokio::test]
async fn crash_test_leaves_each_record_once_in_a_target_with_offsets() {
    let (directory, records) = (tempfile::tempdir().unwrap(), ["a", "b", "c"].map(|value| Record::new("t", value)));
    write_with_crashes::<Table>(&[("directory", directory.path().to_str().unwrap())], &records).await.unwrap();
    assert_eq!(std::fs::read_to_string(directory.path().join("t-0")).unwrap(), "0:a\n1:b\n2:c\n");
}
