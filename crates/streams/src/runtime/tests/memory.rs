//! Applications within a small memory budget, and the index of a topic's keys.

use super::{Bench, wait_until};
use crate::{KeyIndex, Streams, StreamsBuilder};
use ottla_client::{NewRecord, Outcome, Renewing, Wait};

fn send(bench: &Bench, topic: &str, records: impl Iterator<Item = (i32, String, Option<String>)>) {
    bench.runtime.block_on(async {
        let producer = bench.client.producer().set("batch.size", 2000).start().await.unwrap();
        for (partition, key, value) in records {
            drop(producer.enqueue(NewRecord::to(topic).partition(partition).key(key).value(value)).await.unwrap());
        }
        producer.flush().await.unwrap();
    });
}

#[test]
fn backlog_beyond_the_budget_is_committed_early_and_no_input_of_a_task_starves() {
    let bench = Bench::new();
    let rows = || (0..600).map(|number| (number % 3, format!("key-{number}"), Some("x".repeat(500))));
    ["left", "right"].into_iter().for_each(|topic| send(&bench, topic, rows()));
    let builder = StreamsBuilder::new();
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    left.merge(&right).group_by_key().count().named("counts");
    let streams = Streams::new("small", builder.build().unwrap()).bootstrap(bench.broker.address());
    let streams = streams.set("state.dir", bench.state.path().display()).set("commit.interval.ms", 3_600_000);
    let running = streams.set("ottla.state.memory.bytes", 64_000).start().unwrap();
    let counts = running.store::<String, i64>("counts").unwrap();
    wait_until(&1200, || counts.all()?.map(|row| Ok(row?.1)).sum::<Result<i64, _>>());
    let committed: i64 = counts.committed().all().unwrap().map(|row| row.unwrap().1).sum();
    assert!(committed > 1000, "{committed}");
    running.close().unwrap();
}

#[test]
fn index_names_the_last_record_of_each_window_and_keeps_a_deletion_in_a_foreign_partition() {
    let bench = Bench::new();
    let home = ottla_client::partition_of_key(b"a", 3).unwrap();
    let record = |partition, key: &str, value: Option<&str>| (partition, key.to_owned(), value.map(str::to_owned));
    let own = [("a1", Some("old")), ("a2", Some("gone")), ("ab1", Some("other")), ("a1", Some("new")), ("a2", None)];
    let foreign = record((home + 1) % 3, "a3", None);
    send(&bench, "windows", own.into_iter().map(|(key, value)| record(home, key, value)).chain([foreign]));
    for _start in 0..2 {
        let index = KeyIndex::open(bench.runtime.host(), bench.state.path(), 1 << 20, "windows", 1).unwrap();
        assert_eq!(index.locate(b"a"), None);
        let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
        let client = &bench.client;
        std::thread::scope(|threads| {
            threads.spawn(|| {
                let mut form = |key: &[u8], out: &mut Vec<u8>| std::io::Write::write_all(out, key).ok();
                index.follow(client, &mut form, stopped).wait().unwrap();
            });
            let mut expected = vec![(0, vec![]); 3];
            (expected[home as usize], expected[(home as usize + 1) % 3]) = ((5, vec![3]), (1, vec![0]));
            wait_until(&expected, || {
                Ok(index.locate(b"a").into_iter().flatten().map(|it| (it.end, it.offsets)).collect())
            });
            drop(stop);
        });
    }
}

#[test]
fn index_passes_the_marker_behind_the_last_record() {
    let bench = Bench::new();
    bench.runtime.block_on(async {
        let mut producer = Renewing::start(bench.client.transactional("writer")).await.unwrap();
        drop(producer.enqueue(NewRecord::to("rows").partition(0).key("a").value("row")).await.unwrap());
        assert!(matches!(producer.commit().await, Ok(Outcome::Committed)));
    });
    let index = KeyIndex::open(bench.runtime.host(), bench.state.path(), 1 << 20, "rows", 0).unwrap();
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let client = &bench.client;
    std::thread::scope(|threads| {
        threads.spawn(|| {
            let mut form = |key: &[u8], out: &mut Vec<u8>| std::io::Write::write_all(out, key).ok();
            index.follow(client, &mut form, stopped).wait().unwrap();
        });
        let first = || index.locate(b"a").into_iter().flatten().next().map(|it| (it.end, it.offsets));
        wait_until(&Some((2, vec![0])), || Ok(first()));
        drop(stop);
    });
}
