//! Partitions, and where sources begin, on a cluster.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use ottla_client::admin::Topic;
use ottla_client::{Client, Consumer, Event, NewRecord, Producer, Start};
use ottla_host::Runtime;
use ottla_streams::{AutoOffsetReset, Running, Streams, StreamsBuilder};
use ottla_testing::Broker;
use std::time::Duration;
use tempfile::TempDir;

/// A broker whose topics have three partitions, and a client that looks at the application from outside.
struct Bench {
    broker: Broker,
    client: Client,
    producer: Producer,
    state: TempDir,
}

impl Bench {
    async fn new(topics: &[&str]) -> Bench {
        let broker = Broker::with(&[("num.partitions", "3")]).await;
        let client = Client::connect(broker.address()).await.unwrap();
        let producer = client.producer().start().await.unwrap();
        for topic in topics {
            producer.send(NewRecord::to(topic).key("old").value("before")).await.unwrap();
        }
        Bench { broker, client, producer, state: TempDir::new().unwrap() }
    }

    fn application(&self, builder: &StreamsBuilder) -> Streams {
        let streams = Streams::new("app", builder.build().unwrap()).bootstrap(self.broker.address());
        streams.set("commit.interval.ms", 50).set("state.dir", self.state.path().display())
    }

    fn start(&self, builder: &StreamsBuilder) -> Running {
        self.application(builder).start().unwrap()
    }

    async fn reader(&self, topic: &str) -> Consumer {
        self.client.reader().topics([topic]).start_at(Start::Earliest).start().await.unwrap()
    }
}

#[test]
fn closures_choose_partitions_of_a_repartition_topic_and_of_an_output() {
    let runtime = Runtime::start(1).unwrap();
    let bench = runtime.block_on(Bench::new(&["in", "out"]));
    let builder = StreamsBuilder::new();
    let wide = builder.stream::<String, String>("in").repartition().partitions(5).named("wide");
    wide.partitioned_by(|_, _, partitions| partitions - 1)
        .process_values(&(), |record, (), out| out.forward(format!("{}/{}", record.topic, record.partition)))
        .to("out")
        .partitioned_by(|_, _, partitions| partitions - 2);
    let running = bench.start(&builder);
    runtime.block_on(async {
        let mut reader = bench.reader("out").await;
        loop {
            let record = reader.next().await.unwrap().unwrap();
            if record.value::<String>().unwrap() != "before" {
                assert_eq!(
                    (record.value::<String>().unwrap().as_str(), record.partition),
                    ("app-wide-repartition/4", 1)
                );
                break;
            }
        }
    });
    running.close().unwrap();
}

#[test]
fn a_source_with_the_latest_offset_leaves_out_what_was_there() {
    let runtime = Runtime::start(1).unwrap();
    let bench = runtime.block_on(Bench::new(&["in"]));
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("in").offset_reset(AutoOffsetReset::Latest).to("out");
    runtime.block_on(bench.producer.send(NewRecord::to("out").value("first"))).unwrap();
    let running = bench.start(&builder);
    runtime.block_on(async {
        let mut reader = bench.reader("out").await;
        let mut seen = Vec::new();
        while !seen.contains(&"after".to_owned()) {
            // Only records that come when the source has found its place are read.
            bench.producer.send(NewRecord::to("in").key("new").value("after")).await.unwrap();
            if let Some(Event::Records(held)) = reader.next_event_within(Duration::from_millis(50)).await.unwrap() {
                seen.extend(held.records().map(|record| record.value::<String>().unwrap()));
                held.done();
            }
        }
        assert!(!seen.contains(&"before".to_owned()));
    });
    running.close().unwrap();
}

/// Returns an application that counts the orders of each key in all topics that match.
fn orders() -> StreamsBuilder {
    let builder = StreamsBuilder::new();
    let orders = builder.stream_matching::<String, String>("orders-.*");
    orders.group_by_key().count().named("counts").to("out");
    builder
}

#[test]
fn a_topic_that_appears_while_the_application_runs_is_read_too() {
    let runtime = Runtime::start(1).unwrap();
    let bench = runtime.block_on(Bench::new(&["orders-a"]));
    runtime.block_on(bench.producer.send(NewRecord::to("out").value(0i64))).unwrap();
    let application = bench.application(&orders()).set("metadata.max.age.ms", 100);
    // Each thread is a member of the group, and only one of them looks for topics.
    let running = application.set("num.stream.threads", 2).exactly_once().start().unwrap();
    runtime.block_on(async {
        let mut reader = bench.reader("out").await;
        let mut count = 0;
        while count < 1 {
            count = reader.next().await.unwrap().unwrap().value::<i64>().unwrap();
        }
        bench.producer.send(NewRecord::to("orders-b").key("old").value("later")).await.unwrap();
        bench.producer.send(NewRecord::to("orders-a").key("old").value("again")).await.unwrap();
        while count < 3 {
            count = reader.next().await.unwrap().unwrap().value::<i64>().unwrap();
        }
    });
    running.close().unwrap();
}

#[test]
fn a_topic_that_appears_with_other_partitions_than_its_join_needs_stops_the_application() {
    let runtime = Runtime::start(1).unwrap();
    let bench = runtime.block_on(Bench::new(&["orders-a", "customers", "out"]));
    let builder = StreamsBuilder::new();
    let customers = builder.table::<String, String>("customers");
    let orders = builder.stream_matching::<String, String>("orders-.*");
    orders.left_join_table(&customers, |_, order, _| format!("joined {order}")).to("out");
    let application = bench.application(&builder).set("metadata.max.age.ms", 100);
    let running = std::thread::spawn(move || application.run());
    runtime.block_on(async {
        let mut reader = bench.reader("out").await;
        while reader.next().await.unwrap().unwrap().value::<String>().unwrap() != "joined before" {}
        bench.client.admin().create(Topic::named("orders-b").partitions(1)).await.unwrap();
    });
    let error = running.join().unwrap().unwrap_err().to_string();
    assert!(error.contains("orders-b has 1"), "{error}");
}

#[test]
fn an_application_waits_for_the_first_topic_that_matches() {
    let runtime = Runtime::start(1).unwrap();
    let bench = runtime.block_on(Bench::new(&[]));
    runtime.block_on(bench.producer.send(NewRecord::to("out").value(0i64))).unwrap();
    let running = bench.application(&orders()).set("metadata.max.age.ms", 100).start().unwrap();
    runtime.block_on(async {
        bench.producer.send(NewRecord::to("orders-a").key("new").value("first")).await.unwrap();
        let mut reader = bench.reader("out").await;
        while reader.next().await.unwrap().unwrap().value::<i64>().unwrap() != 1 {}
    });
    running.close().unwrap();
}
