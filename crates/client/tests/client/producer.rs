//! Producers against a real broker in the process of the test.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_client::{Client, NewRecord, Outcome, SendError, Start, Topic, Wait};
use ottla_testing::{ApiKey, Broker, ErrorCode};
use std::time::Duration;

async fn client(broker: &Broker) -> Client {
    Client::connect(broker.address()).await.unwrap()
}

/// Reads the values of a topic that readers of committed records see.
async fn committed(client: &Client, topic: &str, count: usize) -> Vec<String> {
    let mut reader = client.reader().topics([topic]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    reader = reader.until(tokio::time::sleep(Duration::from_secs(20)));
    let mut reader = reader.start().await.unwrap();
    let mut values = Vec::new();
    while values.len() < count
        && let Some(record) = reader.next().await.unwrap()
    {
        values.push(record.value::<String>().unwrap());
    }
    values
}

#[tokio::test]
async fn records_of_every_codec_are_written_in_order() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let producer = client.producer().set("compression.type", codec).start().await.unwrap();
        let mut deliveries = Vec::new();
        for number in 0..1000 {
            let value = format!("value {number}");
            let record = NewRecord::to(codec).partition(0).key(number).value(value).header("h", b"x");
            deliveries.push(producer.enqueue(record).await.unwrap());
        }
        producer.flush().await.unwrap();
        for (delivery, offset) in deliveries.into_iter().zip(0..) {
            assert_eq!(delivery.await.unwrap().offset, Some(offset));
        }
        producer.close().await.unwrap();
    }
    assert_eq!(committed(&client, "zstd", 1000).await.last().unwrap(), "value 999");
}

#[tokio::test]
async fn lost_answers_and_moved_leaders_lead_to_no_duplicate() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let producer = client.producer().start().await.unwrap();
    producer.send(NewRecord::to("a").partition(0).value("first")).await.unwrap();
    broker.lose_answer(ApiKey::Produce).times(2);
    let sent = producer.send(NewRecord::to("a").partition(0).value("second")).await.unwrap();
    assert!(sent.offset.is_none_or(|offset| offset == 1));
    broker.answer(ApiKey::Produce, ErrorCode::NOT_LEADER_OR_FOLLOWER).times(3);
    assert_eq!(producer.send(NewRecord::to("a").partition(0).value("third")).await.unwrap().offset, Some(2));
}

#[test]
fn thread_without_a_runtime_waits() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let broker = runtime.block_on(Broker::start());
    let client = Client::connect(broker.address()).wait().unwrap();
    let producer = client.producer().start().wait().unwrap();
    assert_eq!(producer.send(NewRecord::to("a").value("x")).wait().unwrap().offset, Some(0));
    client.close().wait();
    assert!(matches!(producer.send(NewRecord::to("a").value("x")).wait(), Err(SendError::Closed)));
}

#[tokio::test]
async fn transaction_is_seen_as_a_whole_or_not_at_all() {
    for release in [None, Some("3.9")] {
        let broker = match release {
            Some(release) => Broker::speaking(release).await,
            None => Broker::start().await,
        };
        // A late answer must not be taken for one about the next transaction.
        broker.delay(ApiKey::AddPartitionsToTxn, Duration::from_millis(50)).always();
        let client = client(&broker).await;
        let mut producer = client.transactional("t").start().await.unwrap();
        for (number, commits) in [(0, true), (1, false), (2, true), (3, false), (4, true)] {
            let transaction = producer.begin().await.unwrap();
            for topic in ["a", "b"] {
                transaction.enqueue(NewRecord::to(topic).partition(0).value(number.to_string())).await.unwrap();
            }
            if number == 3 {
                drop(transaction);
            } else if commits {
                assert!(transaction.commit().await.unwrap().is_committed());
            } else {
                transaction.send(NewRecord::to("a").partition(0).value("written, then aborted")).await.unwrap();
                transaction.abort().await.unwrap();
            }
        }
        for topic in ["a", "b"] {
            assert_eq!(committed(&client, topic, 3).await, ["0", "2", "4"], "{release:?}");
        }
    }
}

#[tokio::test]
async fn transactions_end_as_the_coordinator_says_although_its_answer_is_lost() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let mut producer = client.transactional("t").start().await.unwrap();
    // Nothing was sent, so that the coordinator is not asked.
    let fault = broker.lose_answer(ApiKey::EndTxn);
    assert!(producer.begin().await.unwrap().commit().await.unwrap().is_committed());
    assert_eq!(fault.met(), 0);
    for value in ["0", "1"] {
        let transaction = producer.begin().await.unwrap();
        transaction.enqueue(NewRecord::to("a").partition(0).value(value)).await.unwrap();
        assert!(transaction.commit().await.unwrap().is_committed());
    }
    assert_eq!(fault.met(), 1);
    assert_eq!(committed(&client, "a", 2).await, ["0", "1"]);
}

#[tokio::test]
async fn topic_created_again_takes_records_in_their_order() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let producer = client.producer().start().await.unwrap();
    for round in 0..2 {
        let mut deliveries = Vec::new();
        for number in 0..50 {
            let value = format!("{round} {number}");
            deliveries.push(producer.enqueue(NewRecord::to("a").partition(0).value(value)).await.unwrap());
        }
        for (delivery, offset) in deliveries.into_iter().zip(0..) {
            assert_eq!(delivery.await.unwrap().offset, Some(offset));
        }
        if round == 0 {
            client.admin().delete(Topic::named("a")).await.unwrap();
            client.admin().create(Topic::named("a").partitions(1).replicas(1)).await.unwrap();
        }
    }
    assert_eq!(committed(&client, "a", 50).await.last().unwrap(), "1 49");
}

#[tokio::test]
async fn error_in_a_transaction_aborts_it_and_the_next_one_commits() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let mut producer = client.transactional("t").start().await.unwrap();
    let transaction = producer.begin().await.unwrap();
    transaction.send(NewRecord::to("a").partition(0).value("lost")).await.unwrap();
    broker.answer(ApiKey::Produce, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    drop(transaction.enqueue(NewRecord::to("a").partition(0).value("refused")).await.unwrap());
    let Outcome::Aborted(reason) = transaction.commit().await.unwrap() else { panic!("it was committed") };
    assert_eq!(reason.code(), Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED));
    let transaction = producer.begin().await.unwrap();
    transaction.enqueue(NewRecord::to("a").partition(0).value("kept")).await.unwrap();
    assert!(transaction.commit().await.unwrap().is_committed());
    assert_eq!(committed(&client, "a", 1).await, ["kept"]);
}

#[tokio::test]
async fn error_of_a_fenced_producer_ends_it() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let mut older = client.transactional("t").start().await.unwrap();
    let transaction = older.begin().await.unwrap();
    transaction.send(NewRecord::to("a").value("old")).await.unwrap();
    let mut newer = client.transactional("t").start().await.unwrap();
    let error = transaction.commit().await.unwrap_err().to_string();
    assert!(error.starts_with("another producer has started with the transactional id t"), "{error}");
    assert!(older.begin().await.is_err());
    let transaction = newer.begin().await.unwrap();
    transaction.enqueue(NewRecord::to("a").value("new")).await.unwrap();
    assert!(transaction.commit().await.unwrap().is_committed());
    assert_eq!(committed(&client, "a", 1).await, ["new"]);
}

#[tokio::test]
async fn work_is_done_exactly_once_although_steps_fail() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    let producer = client.producer().start().await.unwrap();
    for number in 0..100 {
        drop(producer.enqueue(NewRecord::to("orders").partition(0).value(number.to_string())).await.unwrap());
    }
    producer.flush().await.unwrap();
    let expected: Vec<String> = (0..100).map(|number| format!("{number}!")).collect();
    let mut steps = 0;
    let mut committed_records = 0;
    while committed_records < 100 {
        let work = client.exactly_once("g").topics(["orders"]).set("auto.offset.reset", "earliest");
        let mut work = work.set("max.poll.records", 10).start().await.unwrap();
        // Each member takes a few steps, one of which it drops and one of which is refused.
        for _ in 0..5 {
            if committed_records == 100 {
                break;
            }
            let step = work.next().await.unwrap().unwrap();
            steps += 1;
            let values: Vec<String> = step.records().map(|record| record.value().unwrap()).collect();
            for value in values.iter().take(if steps % 5 == 3 { 1 } else { usize::MAX }) {
                drop(step.enqueue(NewRecord::to("invoices").partition(0).value(format!("{value}!"))).await.unwrap());
            }
            if steps % 5 == 3 {
                continue;
            }
            if steps % 5 == 4 {
                broker.answer(ApiKey::TxnOffsetCommit, ErrorCode::ILLEGAL_GENERATION);
            }
            let is_committed = step.commit().await.unwrap();
            committed_records += if is_committed { values.len() } else { 0 };
        }
        work.close().await.unwrap();
    }
    assert_eq!(committed(&client, "invoices", 100).await, expected);
}

#[tokio::test]
async fn exactly_once_goes_on_after_its_transactional_id_has_expired() {
    let broker = Broker::start().await;
    let client = client(&broker).await;
    client.producer().start().await.unwrap().send(NewRecord::to("orders").value("one")).await.unwrap();
    let work = client.exactly_once("g").topics(["orders"]).set("auto.offset.reset", "earliest");
    let mut work = work.start().await.unwrap();
    for api in [ApiKey::TxnOffsetCommit, ApiKey::EndTxn] {
        broker.answer(api, ErrorCode::INVALID_PRODUCER_ID_MAPPING);
    }
    for (result, is_committed) in [("aborted", false), ("committed", true)] {
        let step = work.next().await.unwrap().unwrap();
        assert_eq!(step.records().count(), 1);
        step.send(NewRecord::to("invoices").partition(0).value(result)).await.unwrap();
        assert_eq!(step.commit().await.unwrap(), is_committed);
    }
    assert_eq!(committed(&client, "invoices", 1).await, ["committed"]);
}

/// The example of `docs/develop/testing.md`.
#[tokio::test]
async fn greeting_is_written_although_the_leader_moves() {
    let broker = Broker::start().await;
    broker.answer(ApiKey::Produce, ErrorCode::NOT_LEADER_OR_FOLLOWER).times(2);
    let client = Client::connect(broker.address()).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let written = producer.send(NewRecord::to("greetings").value("Hello")).await.unwrap();
    assert_eq!(written.offset, Some(0));
}
