//! The producer against a simulated broker that refuses, falls silent and loses answers, and takes a batch only in its
//! place of the sequence.

use super::{NewRecord, Producer, SendError};
use crate::client::Client;
use ottla_host::Host;
use ottla_host::net::Stream;
use ottla_messages::api::ApiKey;
use ottla_messages::api_versions::{ApiVersion as Served, ApiVersionsResponse};
use ottla_messages::frame::Head;
use ottla_messages::init_producer_id::InitProducerIdResponse;
use ottla_messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_messages::produce::{PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse};
use ottla_sim::Sim;
use ottla_wire::batch::ValidBatch;
use ottla_wire::frame::split;
use ottla_wire::{Encoder, ErrorCode};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io::IoSlice;
use std::sync::Arc;
use std::time::Duration;

const PARTITIONS: usize = 2;

/// What a broker does instead of its work.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    /// It writes nothing and says this.
    Refuse(ErrorCode),
    /// It writes, and the connection breaks before the answer.
    Lose,
    /// The connection breaks before anything is written.
    Cut,
}

#[derive(Default)]
struct Log {
    epoch: i16,
    next: i32,
    values: Vec<String>,
}

#[derive(Default)]
struct Broker {
    logs: [Log; PARTITIONS],
    /// Faults by the number of the produce request.
    faults: BTreeMap<usize, Fault>,
    requests: usize,
    batch_bytes_max: usize,
    largest: usize,
}

impl Broker {
    /// Writes a batch if it is in its place of the sequence, as a leader does.
    fn write(&mut self, partition: i32, bytes: &[u8]) -> (ErrorCode, i64) {
        if bytes.len() > self.batch_bytes_max {
            return (ErrorCode::MESSAGE_TOO_LARGE, -1);
        }
        self.largest = self.largest.max(bytes.len());
        let batch = ValidBatch::trusted(bytes).unwrap();
        let log = &mut self.logs[usize::try_from(partition).unwrap()];
        if batch.has_producer_id() {
            let (epoch, sequence) = (batch.producer_epoch().0, batch.base_sequence());
            assert!(epoch >= log.epoch, "an older epoch is never used again");
            let expected = if epoch > log.epoch { 0 } else { log.next };
            if sequence < expected {
                return (ErrorCode::DUPLICATE_SEQUENCE_NUMBER, -1);
            }
            if sequence > expected {
                return (ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, -1);
            }
            (log.epoch, log.next) = (epoch, expected + batch.record_count());
        }
        let offset = i64::try_from(log.values.len()).unwrap();
        let mut scratch = Vec::new();
        let records = batch.records(&mut scratch, 1 << 20).unwrap();
        log.values.extend(records.map(|record| String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap()));
        (ErrorCode::NONE, offset)
    }

    /// Answers a request; None breaks the connection.
    fn answer(&mut self, frame: &[u8]) -> Option<Vec<u8>> {
        let (head, mut body) = Head::read(frame).unwrap();
        let mut out = Encoder::new();
        match head.api {
            ApiKey::ApiVersions => {
                let keys = [ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::InitProducerId, ApiKey::Produce];
                let served = keys.map(|key| {
                    let versions = key.info().versions;
                    Served { api_key: key.into(), min_version: versions.min, max_version: versions.max.min(12) }
                });
                let response = ApiVersionsResponse { api_keys: served.to_vec(), ..Default::default() };
                head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
            }
            ApiKey::Metadata => {
                let request = MetadataRequest::decode(&mut body, head.version).unwrap();
                let response = metadata(&request);
                head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
            }
            ApiKey::InitProducerId => {
                let response = InitProducerIdResponse { producer_id: 7, ..Default::default() };
                head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
            }
            other => {
                assert_eq!(other, ApiKey::Produce);
                let request = ProduceRequest::decode(&mut body, head.version).unwrap();
                let response = self.produce(&request)?;
                if request.acks != 0 {
                    head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
                }
            }
        }
        Some(out.into_parts().0)
    }

    fn produce<'r>(&mut self, request: &ProduceRequest<'r>) -> Option<ProduceResponse<'r>> {
        let fault = self.faults.remove(&self.requests);
        self.requests += 1;
        let mut responses = Vec::new();
        for topic in &request.topic_data {
            let mut partition_responses = Vec::new();
            for data in &topic.partition_data {
                let (code, base_offset) = match fault {
                    Some(Fault::Cut) => return None,
                    Some(Fault::Refuse(code)) => (code, -1),
                    Some(Fault::Lose) | None => self.write(data.index, data.records.unwrap().bytes()),
                };
                let error_code = code.code();
                let written =
                    PartitionProduceResponse { index: data.index, error_code, base_offset, ..Default::default() };
                partition_responses.push(written);
            }
            responses.push(TopicProduceResponse {
                name: topic.name.clone(),
                partition_responses,
                ..Default::default()
            });
        }
        (fault != Some(Fault::Lose)).then(|| ProduceResponse { responses, ..Default::default() })
    }
}

fn metadata<'r>(request: &MetadataRequest<'r>) -> MetadataResponse<'r> {
    let broker = MetadataResponseBroker { node_id: 1, host: "server".into(), port: 9092, ..Default::default() };
    let topics = request.topics.iter().flatten().map(|topic| {
        let is_there = topic.name.as_deref() == Some("a");
        let code = if is_there { ErrorCode::NONE } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION };
        let partitions = (0..if is_there { PARTITIONS as i32 } else { 0 })
            .map(|partition_index| MetadataResponsePartition { partition_index, leader_id: 1, ..Default::default() });
        let partitions = partitions.collect();
        MetadataResponseTopic { name: topic.name.clone(), error_code: code.code(), partitions, ..Default::default() }
    });
    MetadataResponse { brokers: vec![broker], topics: topics.collect(), ..Default::default() }
}

async fn serve(host: Host, broker: Arc<Mutex<Broker>>) {
    let mut listener = host.net.listen("0.0.0.0:9092".parse().unwrap(), 16).unwrap();
    while let Ok(stream) = poll_fn(|cx| listener.poll_accept(cx)).await {
        host.tasks.spawn("connection", Box::pin(talk(stream, broker.clone())));
    }
}

async fn talk(mut stream: Box<dyn Stream>, broker: Arc<Mutex<Broker>>) {
    let mut buffer = bytes::BytesMut::new();
    while let Ok(1..) = poll_fn(|cx| stream.poll_read(cx, &mut buffer)).await {
        let mut rest = &buffer[..];
        let mut answers = VecDeque::new();
        while let Some(frame) = split(&mut rest, 1 << 22).unwrap() {
            let answer = broker.lock().answer(frame);
            answers.push_back(answer);
        }
        let left = rest.len();
        buffer = buffer.split_off(buffer.len() - left);
        for answer in answers {
            let Some(answer) = answer else { return };
            let mut bytes = &answer[..];
            while !bytes.is_empty() {
                let Ok(count) = poll_fn(|cx| stream.poll_write(cx, &[IoSlice::new(bytes)])).await else { return };
                bytes = &bytes[count..];
            }
        }
    }
}

/// Runs a story with a producer that has these settings besides short pauses.
fn with_producer(
    seed: u64,
    faults: &[(usize, Fault)],
    settings: &[(&str, &str)],
    story: impl AsyncFnOnce(&Sim, Producer, Arc<Mutex<Broker>>),
) {
    Sim::run(seed, async |sim: Sim| {
        let faults = faults.iter().copied().collect();
        let broker = Arc::new(Mutex::new(Broker { faults, batch_bytes_max: 1 << 20, ..Broker::default() }));
        let (server, node) = (sim.node("server"), sim.node("client"));
        server.spawn("broker", serve(server.host(), broker.clone()));
        sim.sleep(Duration::from_millis(1)).await;
        let client = Client::config().bootstrap("server:9092").host(node.host()).connect().await.unwrap();
        let config = client.producer();
        let producer = settings.iter().fold(config, |config, (name, value)| config.set(name, value)).start().await;
        story(&sim, producer.unwrap(), broker).await;
    });
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

/// Sends numbers to both partitions in turn, in batches of one record, and expects each once and in its order.
async fn sends_numbers_once(producer: &Producer, broker: &Mutex<Broker>) {
    let values = numbers(40);
    let mut deliveries = Vec::new();
    for value in &values {
        for partition in 0..PARTITIONS as i32 {
            let record = NewRecord::to("a").partition(partition).value(value);
            deliveries.push(producer.enqueue(record).await.unwrap());
        }
    }
    producer.flush().await.unwrap();
    for (delivery, index) in deliveries.into_iter().zip(0..) {
        let receipt = delivery.await.unwrap();
        assert!(receipt.offset.is_none_or(|offset| offset == index / 2), "{receipt}");
    }
    for log in &broker.lock().logs {
        assert_eq!(log.values, values);
    }
}

#[test]
fn records_are_written_once_and_in_order_whatever_fails() {
    let kinds = [
        Fault::Refuse(ErrorCode::NOT_ENOUGH_REPLICAS),
        Fault::Refuse(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        Fault::Lose,
        Fault::Cut,
    ];
    for seed in 0..60 {
        // Every seed has its own pattern of faults.
        let at = |index: usize| (seed as usize * 7 + index * index * 3) % 30;
        let faults: Vec<_> = (0..8).map(|index| (at(index), kinds[(index + seed as usize) % kinds.len()])).collect();
        let settings = [("batch.size", "1"), ("linger.ms", "0")];
        with_producer(seed, &faults, &settings, async |_, producer, broker| {
            sends_numbers_once(&producer, &broker).await;
        });
    }
}

#[test]
fn large_batches_beside_small_ones_are_written_once_whatever_fails() {
    let faults = [(1, Fault::Lose), (3, Fault::Cut), (6, Fault::Refuse(ErrorCode::NOT_ENOUGH_REPLICAS))];
    let values: Vec<String> = (0..12).map(|at| format!("{at:02}").repeat([20_000, 30_000, 5][at % 3])).collect();
    with_producer(1, &faults, &[("batch.size", "1")], async |_, producer, broker| {
        for round in values.chunks(4) {
            for partition in 0..PARTITIONS as i32 {
                for value in round {
                    drop(producer.enqueue(NewRecord::to("a").partition(partition).value(value)).await.unwrap());
                }
            }
            producer.flush().await.unwrap();
        }
        assert!(broker.lock().logs.iter().all(|log| log.values == values));
    });
}

#[test]
fn batches_grow_while_others_are_on_their_way() {
    with_producer(1, &[], &[], async |_, producer, broker| {
        sends_numbers_once(&producer, &broker).await;
        assert!(broker.lock().requests <= 4, "{} requests", broker.lock().requests);
    });
}

#[test]
fn awaited_record_leaves_at_once() {
    with_producer(1, &[], &[], async |sim, producer, _| {
        producer.send(NewRecord::to("a").value("warm")).await.unwrap();
        let begun = sim.now();
        producer.send(NewRecord::to("a").key("k").value("v")).await.unwrap();
        assert!(sim.now().since(begun) < Duration::from_millis(5));
    });
}

#[test]
fn batch_that_is_too_large_is_split_until_it_fits() {
    with_producer(1, &[], &[("linger.ms", "1000"), ("batch.size", "100000")], async |_, producer, broker| {
        broker.lock().batch_bytes_max = 300;
        let values = numbers(100);
        let records: Vec<_> = values.iter().map(|value| NewRecord::to("a").partition(0).value(value)).collect();
        let receipts = producer.send_all(&records).await.unwrap();
        assert_eq!(receipts.last().unwrap().offset, Some(99));
        assert_eq!(broker.lock().logs[0].values, values);
        let error = producer.send(NewRecord::to("a").value("x".repeat(400))).await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::MESSAGE_TOO_LARGE));
        assert!(producer.flush().await.is_err() && producer.flush().await.is_ok(), "a failure is reported once");
        producer.send(NewRecord::to("a").value("small")).await.unwrap();
    });
}

#[test]
fn failure_names_what_is_wrong() {
    let settings = [("request.timeout.ms", "1000"), ("delivery.timeout.ms", "3000"), ("max.block.ms", "500")];
    with_producer(1, &[], &[&settings[..], &[("buffer.memory", "1000")]].concat(), async |sim, producer, broker| {
        let text = |error: SendError| error.to_string();
        let unknown = producer.send(NewRecord::to("nowhere").value("x")).await.unwrap_err();
        assert!(text(unknown).starts_with("topic nowhere: it does not exist"));
        let outside = producer.send(NewRecord::to("a").partition(9).value("x")).await.unwrap_err();
        assert_eq!(text(outside), "there is no partition a-9: the topic has 2");
        let large = producer.send(NewRecord::to("a").value("x".repeat(2000))).await.unwrap_err();
        assert!(text(large).ends_with("buffer.memory allows 1000"));
        let always = (0..1000).map(|request| (request, Fault::Refuse(ErrorCode::NOT_ENOUGH_REPLICAS)));
        broker.lock().faults = always.collect();
        let begun = sim.now();
        let first = producer.enqueue(NewRecord::to("a").value("x".repeat(900))).await.unwrap();
        let full = producer.enqueue(NewRecord::to("a").value("x".repeat(900))).await.err().unwrap();
        assert!(text(full).starts_with("1000 bytes of records wait"));
        let late = text(first.await.unwrap_err());
        assert!(late.contains("within delivery.timeout.ms; the record was not written. The last error"), "{late}");
        assert!(sim.now().since(begun) < Duration::from_secs(4));
    });
}

#[test]
fn buffer_reuse_changes_no_record_that_is_still_on_its_way() {
    let settings = [("request.timeout.ms", "1000"), ("delivery.timeout.ms", "1000"), ("linger.ms", "0")];
    with_producer(1, &[], &settings, async |sim, producer, broker| {
        producer.send(NewRecord::to("a").partition(0).value("warm")).await.unwrap();
        sim.network().block(&sim.node("client"), &sim.node("server"));
        let late = producer.enqueue(NewRecord::to("a").partition(0).value("late")).await.unwrap();
        assert!(late.await.is_err());
        sim.network().heal();
        // Its memory is free by now, and other records take it.
        for value in ["one", "two", "six"] {
            producer.send(NewRecord::to("a").partition(1).value(value)).await.unwrap();
        }
        sim.sleep(Duration::from_secs(1)).await;
        let broker = broker.lock();
        assert_eq!(broker.logs[1].values, ["one", "two", "six"]);
        assert!(broker.logs[0].values == ["warm"] || broker.logs[0].values == ["warm", "late"]);
    });
}

#[test]
fn without_acknowledgement_records_still_arrive() {
    with_producer(1, &[], &[("acks", "0")], async |sim, producer, broker| {
        let receipt = producer.send(NewRecord::to("a").partition(1).value("x")).await.unwrap();
        assert_eq!(receipt.to_string(), "a-1");
        sim.sleep(Duration::from_secs(1)).await;
        assert_eq!(broker.lock().logs[1].values, ["x"]);
    });
}

#[test]
fn dropped_producer_still_writes_what_it_has_accepted() {
    with_producer(1, &[], &[("linger.ms", "10000")], async |sim, producer, broker| {
        drop(producer.enqueue(NewRecord::to("a").partition(0).value("x")).await.unwrap());
        drop(producer);
        sim.sleep(Duration::from_secs(1)).await;
        assert_eq!(broker.lock().logs[0].values, ["x"]);
    });
}

#[test]
fn pause_before_a_retry_doubles_up_to_the_maximum() {
    let faults: Vec<_> = (0..=6).map(|number| (number, Fault::Refuse(ErrorCode::NOT_ENOUGH_REPLICAS))).collect();
    with_producer(1, &faults, &[], async |sim, producer, broker| {
        let begun = sim.now();
        producer.send(NewRecord::to("a").partition(0).value("0")).await.unwrap();
        let expected: u128 = [100, 200, 400, 800, 1000, 1000, 1000][..broker.lock().requests - 1].iter().sum();
        let taken = sim.now().since(begun).as_millis();
        assert!((expected * 8 / 10..expected * 13 / 10).contains(&taken), "{taken} ms");
    });
}

#[test]
fn client_waits_for_a_broker_as_long_as_it_is_told() {
    Sim::run(1, async |sim: Sim| {
        let (server, node, begun) = (sim.node("server"), sim.node("client"), sim.now());
        let up = server.host().tasks.sleep_until(begun + Duration::from_secs(600));
        let serving = serve(server.host(), Arc::default());
        server.spawn("broker", async move {
            up.await;
            serving.await;
        });
        let config = || Client::config().bootstrap("server:9092").host(node.host());
        let error = config().connect().await.err().unwrap().to_string();
        assert!(error.contains("Is a broker running there?"), "{error}");
        assert!((58..=62).contains(&sim.now().since(begun).as_secs()));
        config().connect_timeout(Duration::MAX).connect().await.unwrap();
    });
}
