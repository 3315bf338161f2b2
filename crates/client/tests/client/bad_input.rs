//! Bad input ends in an error within its timeout, which says what to do.

use ottla_client::admin::{Configs, LogOffsets};
use ottla_client::{At, Client, ConsumeError, NewRecord, SendError, Start, TableError, Topic, TopicPartition};
use ottla_testing::{ApiKey, Broker, ErrorCode, Node};
use ottla_wire::batch::{self, Batches};
use std::os::unix::fs::FileExt;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// A TLS record with the alert that a handshake is expected.
const ALERT: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 10];

async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(30), future).await.expect("it ends in time")
}

fn assert_says(error: impl std::fmt::Display, parts: &[&str]) {
    let error = error.to_string();
    for part in parts {
        assert!(error.contains(part), "{part:?} is not in {error:?}");
    }
}

async fn refused(address: &str) -> String {
    within(Client::config().bootstrap(address).connect_timeout(Duration::ZERO).connect())
        .await
        .err()
        .expect("nobody serves it")
        .to_string()
}

#[tokio::test]
async fn port_without_a_broker_is_named() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    drop(listener);
    assert_says(refused(&address).await, &[&address, "Is a broker running there?"]);
}

#[tokio::test]
async fn port_that_speaks_tls_is_recognized() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
        stream.write_all(&ALERT).await.unwrap();
        stream
    };
    let (error, _stream) = tokio::join!(refused(&address), serve);
    assert_says(error, &[&address, "speaks TLS"]);
}

#[tokio::test]
async fn topic_that_does_not_exist_is_an_error_after_max_block_ms() {
    let broker = Broker::with(&[("auto.create.topics.enable", "false")]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    let producer = client.producer().set("max.block.ms", 4000).start().await.unwrap();
    let error = within(producer.send(NewRecord::to("nobody").value("v"))).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
    assert_says(error, &["topic nobody", "create it first"]);
}

#[tokio::test]
async fn record_that_is_too_large_names_the_limit() {
    let broker = Broker::with(&[("message.max.bytes", "2000")]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let error = within(producer.send(NewRecord::to("t").value(vec![0_u8; 2 << 20].as_slice()))).await.unwrap_err();
    assert_says(error, &["too large", "max.request.size allows 1048576"]);
    let error = within(producer.send(NewRecord::to("t").value(vec![0_u8; 5000].as_slice()))).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::MESSAGE_TOO_LARGE));
}

#[tokio::test]
async fn full_buffer_is_an_error_after_max_block_ms() {
    let broker = Broker::start().await;
    let client = Client::connect(broker.address()).await.unwrap();
    let producer = client.producer().set("buffer.memory", 100_000).set("max.block.ms", 4000).start().await.unwrap();
    producer.send(NewRecord::to("t").value("first")).await.unwrap();
    broker.stall(ApiKey::Produce).always();
    let value = vec![0_u8; 40_000];
    let full = within(async {
        loop {
            if let Err(error) = producer.enqueue(NewRecord::to("t").value(value.as_slice())).await {
                return error;
            }
        }
    });
    let error = full.await;
    assert!(matches!(error, SendError::Full { memory: 100_000 }), "{error:?}");
    assert_says(error, &["set buffer.memory higher"]);
}

/// Writes five batches of one record to the topic `t`, and changes the fourth on the disk.
#[expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "it is a part of the test, and no part of the client"
)]
async fn with_damaged_batch(node: &Node, damage: fn(&mut [u8])) -> Client {
    let client = Client::connect(&node.address.to_string()).await.unwrap();
    client.admin().create(Topic::named("t").partitions(1)).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for _ in 0..5 {
        producer.send(NewRecord::to("t").value("value")).await.unwrap();
    }
    let path = node.dir.path().join("t-0/00000000000000000000.log");
    let mut log = std::fs::read(&path).unwrap();
    let size = Batches::new(&log).next().unwrap().unwrap().1.len();
    damage(&mut log[3 * size..4 * size]);
    std::fs::OpenOptions::new().write(true).open(path).unwrap().write_all_at(&log, 0).unwrap();
    client
}

fn break_checksum(bytes: &mut [u8]) {
    bytes[batch::HEADER_SIZE] ^= 1;
}

/// Makes the length of the record negative under a checksum that fits.
fn break_record(bytes: &mut [u8]) {
    break_checksum(bytes);
    let crc = batch::crc(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
}

#[test]
fn records_before_a_damaged_batch_come_before_its_error() {
    for damage in [break_checksum, break_record] {
        let node = Node::start(&[]);
        node.runtime.as_ref().unwrap().block_on(within(async {
            let client = with_damaged_batch(&node, damage).await;
            let mut reader = client.reader().topics(["t"]).start_at(Start::Earliest).start().await.unwrap();
            for offset in 0..3 {
                assert_eq!(reader.next().await.unwrap().unwrap().offset, offset);
            }
            assert!(matches!(reader.next().await, Err(ConsumeError::Corrupt { offset: 3, .. })));
            let Err(ConsumeError::Corrupt { place, offset: 3, .. }) = reader.next().await else {
                panic!("it is skipped")
            };
            reader.seek(&place, Start::Offset(4));
            assert_eq!(reader.next().await.unwrap().unwrap().offset, 4);
        }));
    }
}

#[test]
fn step_before_a_damaged_batch_comes_before_its_error() {
    let node = Node::start(&[("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")]);
    node.runtime.as_ref().unwrap().block_on(within(async {
        let client = with_damaged_batch(&node, break_checksum).await;
        let mut work =
            client.exactly_once("g").topics(["t"]).set("auto.offset.reset", "earliest").start().await.unwrap();
        let step = work.next().await.unwrap().unwrap();
        assert_eq!(step.records().count(), 3);
        step.commit().await.unwrap();
        assert_says(work.next().await.err().unwrap(), &["t-0 cannot be read at offset 3"]);
    }));
}

#[tokio::test]
async fn offsets_are_asked_again_only_of_a_leader_that_has_not_learnt_of_its_partition() {
    let broker = Broker::start().await;
    let admin = Client::connect(broker.address()).await.unwrap().admin();
    admin.create(Topic::named("new").partitions(1)).await.unwrap();
    let fault = broker.answer(ApiKey::ListOffsets, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    let places = [TopicPartition::new("new", 0), TopicPartition::new("new", 1)];
    let ends = within(admin.describe(LogOffsets::of(places.clone(), At::Latest))).await.unwrap();
    assert_eq!(places.map(|place| ends[&place].is_ok()), [true, false]);
    assert_eq!(fault.met(), 1);
}

#[tokio::test]
async fn admin_request_leaves_a_silent_connection_for_a_new_one() {
    let broker = Broker::start().await;
    let config = Client::config().set("bootstrap.servers", broker.address()).set("request.timeout.ms", 1000);
    let admin = config.connect().await.unwrap().admin();
    let fault = broker.stall(ApiKey::DescribeConfigs);
    within(admin.describe(Configs::all_brokers())).await.unwrap();
    assert_eq!(fault.met(), 1);
}

#[tokio::test]
async fn read_to_the_end_waits_for_a_broker_that_has_not_learnt_of_the_topic() {
    let broker = Broker::with(&[("auto.create.topics.enable", "false")]).await;
    let client = Client::connect(broker.address()).await.unwrap();
    let admin = client.admin();
    let mut reader = client.reader().start().await.unwrap();
    reader.assign(&[TopicPartition::new("new", 0)].into(), Start::Offset(0));
    let reading = reader.read_to_end(|_| Ok::<(), TableError>(()));
    let (read, created) = tokio::join!(biased; reading, admin.create(Topic::named("new").partitions(1)));
    created.unwrap();
    read.unwrap();
}
