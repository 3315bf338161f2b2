//! Tasks with much state move between instances, while the others go on.

use super::{Bench, Running};
use crate::plan::Optimize;
use crate::runtime::topics::TaskId;
use crate::stores::Place;
use crate::{Streams, StreamsBuilder, Topology};
use ottla_client::admin::{Group, LogOffsets, Records};
use ottla_client::group::{Share, Standing, Subscriber, Topics};
use ottla_client::{Assignor, At, Closing, NewRecord, Start, TopicPartition};
use ottla_host::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The sub-topology that counts.
const COUNTS: usize = 1;

/// Returns the partitions that an instance counts.
pub(super) fn counted(running: &Running) -> BTreeSet<i32> {
    running.shared.moves.running().iter().filter(|task| task.group == COUNTS).map(|task| task.partition).collect()
}

fn partition_of(running: &Running, word: &str) -> i32 {
    loop {
        if let Some(host) = running.host_of("counts", &word.to_owned()).unwrap() {
            return host.partition;
        }
        std::thread::yield_now();
    }
}

#[test]
fn a_running_task_goes_on_while_another_one_is_restored() {
    let bench = Bench::new();
    let running = bench.start();
    bench.say("a b c d e f");
    ["a", "b", "c", "d", "e", "f"].iter().for_each(|word| bench.wait_for(word, 1));
    let slow = partition_of(&running, "a");
    let other = ["b", "c", "d", "e", "f"].into_iter().find(|word| partition_of(&running, word) != slow).unwrap();
    running.close().unwrap();

    // An open transaction makes the changelog of one task endless for those that restore it.
    let writer = bench.client.transactional("slow").set("transaction.timeout.ms", 900_000);
    let mut writer = bench.runtime.block_on(writer.start()).unwrap();
    let open = bench.runtime.block_on(async {
        let open = writer.begin().await.unwrap();
        let record = NewRecord::to("app-counts-changelog").partition(slow).key("a").value(99i64);
        open.send(record).await.unwrap();
        open
    });
    let running = bench.streams().set("acceptable.recovery.lag", 0).start().unwrap();
    bench.say(other);
    bench.wait_for(other, 2);
    assert!(running.shared.moves.restoring().contains_key(&TaskId { group: COUNTS, partition: slow }));
    assert!(!counted(&running).contains(&slow));
    bench.say("a");
    bench.runtime.block_on(open.abort()).unwrap();
    bench.wait_for("a", 2);
    bench.say(other);
    bench.wait_for(other, 3);
    running.close().unwrap();
}

#[test]
fn state_is_restored_anew_if_the_changelog_loses_records_meanwhile() {
    let bench = Bench::new();
    let running = bench.start();
    bench.say("a");
    bench.wait_for("a", 1);
    let partition = partition_of(&running, "a");
    running.close().unwrap();

    let changelog = TopicPartition::new("app-counts-changelog", partition);
    let row = |count: i64| NewRecord::to("app-counts-changelog").partition(partition).key("a").value(count);
    let end = LogOffsets::of([changelog.clone()], At::Latest);
    let ends = bench.runtime.block_on(bench.client.admin().describe(end)).unwrap();
    let end = ends[&changelog].as_ref().unwrap().unwrap().offset;
    // A restore waits for the open transaction, and the records behind it are deleted up to the last one.
    let writer = bench.client.transactional("slow").set("transaction.timeout.ms", 900_000);
    let mut writer = bench.runtime.block_on(writer.start()).unwrap();
    let open = bench.runtime.block_on(async {
        let open = writer.begin().await.unwrap();
        open.send(row(99)).await.unwrap();
        let others = bench.client.producer().start().await.unwrap();
        others.send(row(5)).await.unwrap();
        others.send(row(6)).await.unwrap();
        open
    });
    let running = bench.streams().set("acceptable.recovery.lag", 0).start().unwrap();
    let task = TaskId { group: COUNTS, partition };
    while running.shared.moves.restoring().get(&task) != Some(&3) {
        std::thread::yield_now();
    }
    let deleted = Records::before(changelog, end + 2);
    bench.runtime.block_on(async {
        bench.client.admin().delete(deleted).await.unwrap();
        open.abort().await.unwrap();
    });
    bench.say("a");
    bench.wait_for("a", 7);
    running.close().unwrap();
}

#[test]
fn a_task_moves_once_its_state_is_on_the_other_instance() {
    let bench = Bench::new();
    let start = || {
        let streams = bench.streams().set("acceptable.recovery.lag", 1).set("max.warmup.replicas", 1);
        streams.set("probing.rebalance.interval.ms", 100).start().unwrap()
    };
    let first = start();
    let words: Vec<String> = (0..60).map(|number| format!("word{number}")).collect();
    bench.say(&words.join(" "));
    words.iter().for_each(|word| bench.wait_for(word, 1));
    let second = start();
    while counted(&second).is_empty() {
        std::thread::yield_now();
    }
    // It has followed the changelog, so that no task had more to restore than the acceptable lag.
    assert!(second.shared.restored.load(Ordering::Relaxed) <= 3);
    bench.say(&words.join(" "));
    words.iter().for_each(|word| bench.wait_for(word, 2));
    first.close().unwrap();
    bench.say(&words.join(" "));
    words.iter().for_each(|word| bench.wait_for(word, 3));
    second.close().unwrap();
}

#[test]
fn a_static_member_stays_in_the_group_unless_it_is_to_leave() {
    let bench = Bench::new();
    let start = || bench.streams().set("group.instance.id", "one").start().unwrap();
    let members = || {
        let group = bench.runtime.block_on(bench.client.admin().describe(Group::named("app"))).unwrap();
        group.members.into_iter().map(|member| member.instance.unwrap()).collect::<Vec<_>>()
    };
    for (count, closing, expected) in [(1, Closing::Usual, vec!["one-1"]), (2, Closing::Leave, vec![])] {
        let running = start();
        bench.say("a");
        bench.wait_for("a", count);
        running.close_with(closing).unwrap();
        assert_eq!(members(), expected);
    }
    // Any other member leaves, unless it is to stay.
    for (count, closing, expected) in [(3, Closing::Usual, 0), (4, Closing::Stay, 1)] {
        let running = bench.start();
        bench.say("a");
        bench.wait_for("a", count);
        running.close_with(closing).unwrap();
        let group = bench.runtime.block_on(bench.client.admin().describe(Group::named("app"))).unwrap();
        assert_eq!(group.members.len(), expected);
    }
}

/// Leaves all tasks without a member, as the first half of a hand-over does for some.
struct WithholdingAssignor;

impl Assignor for WithholdingAssignor {
    fn name(&self) -> &'static str {
        "ottla-stream"
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        None
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        Box::pin(async { Ok(members.iter().map(|it| (it.member.clone(), Share::default())).collect()) })
    }
}

#[test]
fn static_member_that_was_killed_in_a_hand_over_has_the_tasks_shared_out() {
    let bench = Bench::new();
    bench.create("app-counts-repartition", 3);
    bench.runtime.block_on(async {
        let topics = ["app-counts-repartition", "lines"];
        let consumer = bench.client.consumer("app").topics(topics).set("group.instance.id", "one-1");
        let mut consumer = consumer.assignor(Arc::new(WithholdingAssignor)).start().await.unwrap();
        while consumer.committer().is_none() {
            consumer.next_event_within(Duration::from_millis(10)).await.unwrap();
        }
        consumer.at_close(Closing::Stay);
        consumer.close().await.unwrap();
    });
    let _running = bench.streams().set("group.instance.id", "one").start().unwrap();
    bench.wait_for("first", 1);
}

/// Answers with rows of a table, whose topic is also its changelog.
fn answers() -> Topology {
    let builder = StreamsBuilder::new();
    let rows = builder.table::<String, String>("rows");
    builder.stream::<String, String>("asks").join_table(&rows, |_, _, row| row.clone()).to("answers");
    builder.build_optimized(Optimize::ALL).unwrap()
}

#[test]
fn a_standby_follows_an_input_that_is_also_the_changelog() {
    let bench = Bench::new();
    let send = |topic: &str, key: &str, value: &str| {
        bench.runtime.block_on(async {
            let producer = bench.client.producer().start().await.unwrap();
            producer.send(NewRecord::to(topic).key(key).value(value)).await.unwrap();
        });
    };
    let keys: Vec<String> = (0..12).map(|number| format!("key{number}")).collect();
    keys.iter().for_each(|key| send("rows", key, key));
    send("asks", "nobody", "");
    send("answers", "nobody", "");
    let start = |name: &str| {
        let streams =
            Streams::new("answers", answers()).bootstrap(bench.broker.address()).set("commit.interval.ms", 50);
        let directory = bench.state.path().join(name);
        streams.set("num.standby.replicas", 1).set("state.dir", directory.display()).start().unwrap()
    };
    let (first, second) = (start("one"), start("two"));
    let places = (0..3).map(|partition| TopicPartition::new("rows", partition));
    let ends = bench.runtime.block_on(bench.client.admin().describe(LogOffsets::of(places, At::Latest))).unwrap();
    let has_all = |running: &Running| {
        let (state, store) = (running.shared.state.as_ref().unwrap(), &running.shared.common.topology.0.stores[0].name);
        ends.iter().all(|(place, end)| {
            let known = state.checkpoint(Place { store, partition: place.partition });
            end.as_ref().unwrap().unwrap().offset == known.map_or(0, |known| known.offset)
        })
    };
    while !has_all(&first) || !has_all(&second) {
        std::thread::yield_now();
    }
    let restored = second.shared.restored.load(Ordering::Relaxed);
    first.close().unwrap();
    keys.iter().for_each(|key| send("asks", key, ""));
    bench.runtime.block_on(async {
        let mut reader = bench.client.reader().topics(["answers"]).start_at(Start::Earliest).start().await.unwrap();
        let mut open: BTreeSet<String> = keys.iter().cloned().collect();
        while !open.is_empty() {
            let record = reader.next().await.unwrap().unwrap();
            open.remove(&record.value::<String>().unwrap());
        }
    });
    assert_eq!(second.shared.restored.load(Ordering::Relaxed), restored);
    second.close().unwrap();
}
