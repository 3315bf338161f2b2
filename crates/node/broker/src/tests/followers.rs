//! A leader and its follower, as brokers whose images are set by hand.

use super::raw::{Client, Fixture, open};
use super::records::{TOPIC, batch, produce, produce_request, show, with_partitions};
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, ReplicaState};
use ottla_messages::produce::ProduceResponse;
use ottla_messages::records::metadata::{BrokerEndpoint, MetadataRecord, PartitionRecord, RegisterBrokerRecord};
use ottla_wire::ids::Offset;
use std::time::Duration;

const UNKNOWN_LEADER_EPOCH: i16 = 75;
const FENCED_LEADER_EPOCH: i16 = 74;
const OFFSET_OUT_OF_RANGE: i16 = 1;
/// Leader epoch of the partition.
const EPOCH: i32 = 3;

/// This broker leads a partition that broker 2 follows.
fn leader() -> Fixture {
    let partition = PartitionRecord { replicas: vec![1, 2], isr: vec![1, 2], ..PartitionRecord::default() };
    with_partitions(Fixture::start(&[]), vec![partition])
}

/// The response to a follower's fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Answer {
    code: i16,
    watermark: i64,
    records: bool,
    /// Epoch and end offset where the logs diverge.
    diverging: Option<(i32, i64)>,
}

/// Fetches as a broker whose log ends at `offset` with records of `last_epoch`.
fn follow(client: &mut Client, broker: i32, epoch: i32, (offset, last_epoch): (i64, i32)) -> Answer {
    let partition = FetchPartition {
        current_leader_epoch: epoch,
        fetch_offset: offset,
        last_fetched_epoch: last_epoch,
        partition_max_bytes: 1 << 20,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic_id: TOPIC, partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest {
        replica_state: ReplicaState { replica_id: broker, replica_epoch: 5 },
        max_bytes: 1 << 20,
        topics: vec![topic],
        ..FetchRequest::default()
    };
    client.send(ApiKey::Fetch, 16, 1, |out, version| request.encode(out, version));
    let answer = client.receive().expect("an answer");
    let (_, found) = open(&answer, ApiKey::Fetch, 16, |cursor, version| {
        let response = FetchResponse::decode(cursor, version).expect("a response");
        let data = &response.responses[0].partitions[0];
        let diverging = &data.diverging_epoch;
        Answer {
            code: data.error_code,
            watermark: data.high_watermark,
            records: data.records.is_some_and(|records| !records.bytes().is_empty()),
            diverging: (diverging.epoch >= 0).then_some((diverging.epoch, diverging.end_offset)),
        }
    });
    found
}

#[test]
fn a_batch_with_acks_all_is_answered_once_the_follower_fetches_behind_it() {
    let fixture = leader();
    let (mut writer, mut follower) = (Client::connect(fixture.address), Client::connect(fixture.address));
    assert_eq!(
        follow(&mut follower, 2, EPOCH, (0, -1)),
        Answer { code: 0, watermark: 0, records: false, diverging: None }
    );
    let (one, two) = (batch(&[b"one"]), batch(&[b"two"]));
    for (id, records) in [(1, &one), (2, &two)] {
        let request = produce_request(-1, 0, records);
        writer.send(ApiKey::Produce, 9, id, |out, version| request.encode(out, version));
    }
    // The record is in the log, but stays uncommitted until the follower has it.
    let mut seen = follow(&mut follower, 2, EPOCH, (0, -1));
    while !seen.records {
        seen = follow(&mut follower, 2, EPOCH, (0, -1));
    }
    assert_eq!(seen.watermark, 0);
    for (id, behind) in [(1, 1), (2, 2)] {
        // The response has the watermark that the request itself has moved.
        let mut seen = follow(&mut follower, 2, EPOCH, (behind, EPOCH));
        while seen.code == OFFSET_OUT_OF_RANGE {
            seen = follow(&mut follower, 2, EPOCH, (behind, EPOCH));
        }
        assert_eq!((seen.code, seen.watermark), (0, behind));
        let answer = writer.receive().expect("an answer");
        let answered = open(&answer, ApiKey::Produce, 9, |cursor, version| {
            let response = ProduceResponse::decode(cursor, version).expect("a response");
            let answer = &response.responses[0].partition_responses[0];
            (answer.error_code, answer.base_offset)
        });
        assert_eq!(answered, (id, (0, behind - 1)));
    }
}

#[test]
fn a_fetch_that_does_not_fit_the_leader_is_refused_by_the_rule_it_breaks() {
    let fixture = leader();
    let mut client = Client::connect(fixture.address);
    assert_eq!(follow(&mut client, 3, EPOCH, (0, -1)).code, UNKNOWN_LEADER_EPOCH, "no replica that is known");
    assert_eq!(follow(&mut client, 2, EPOCH + 1, (0, -1)).code, UNKNOWN_LEADER_EPOCH);
    assert_eq!(follow(&mut client, 2, EPOCH - 1, (0, -1)).code, FENCED_LEADER_EPOCH);
    assert_eq!(follow(&mut client, 2, EPOCH, (7, -1)).code, OFFSET_OUT_OF_RANGE);
    let parted = follow(&mut client, 2, EPOCH, (7, EPOCH));
    assert_eq!((parted.code, parted.diverging), (0, Some((EPOCH, 0))), "the leader's log ends before");
}

/// Returns a registered broker that is reached where the fixture listens.
fn registered(id: i32, fixture: &Fixture) -> MetadataRecord<'static> {
    let endpoint = BrokerEndpoint {
        name: "PLAINTEXT".into(),
        host: "127.0.0.1".into(),
        port: fixture.address.port(),
        ..BrokerEndpoint::default()
    };
    MetadataRecord::RegisterBroker(RegisterBrokerRecord {
        broker_id: id,
        end_points: vec![endpoint],
        fenced: false,
        ..RegisterBrokerRecord::default()
    })
}

/// Returns the batches of the partition, as a broker has them on its disk.
fn log_of(fixture: &Fixture) -> Vec<u8> {
    let host = fixture.runtime.as_ref().expect("running").host();
    let read = host.disk.read(&fixture.dir.path().join("t-0/00000000000000000000.log"), 1 << 20);
    read.expect("a disk that works").unwrap_or_default()
}

#[test]
fn a_follower_copies_every_byte_and_lets_the_leader_commit() {
    let brokers = [Fixture::start(&[]), Fixture::start(&[("node.id", "2")])];
    let cluster = || brokers.iter().zip(1..).map(|(broker, id)| registered(id, broker)).collect();
    for broker in &brokers {
        let partition = PartitionRecord { replicas: vec![1, 2], isr: vec![1, 2], ..PartitionRecord::default() };
        show(broker, cluster(), vec![partition]);
    }
    let mut client = Client::connect(brokers[0].address);
    for offset in 0..20 {
        assert_eq!(produce(&mut client, 0, &batch(&[b"copied"])), (0, offset), "acks=all waits for the follower");
    }
    assert!(!log_of(&brokers[0]).is_empty());
    assert!(log_of(&brokers[0]) == log_of(&brokers[1]), "what is committed is the same on both");
    let (runtime, follower) = (brokers[1].runtime.as_ref(), brokers[1].broker.as_ref().expect("running"));
    let host = runtime.expect("running").host();
    let partition =
        follower.server.cx.partitions.topic("t").expect("it is here").partition(0).expect("it is open").clone();
    let watermarks = std::iter::repeat_with(|| {
        let later = host.clock.monotonic() + Duration::from_millis(20);
        runtime.expect("running").block_on(host.tasks.sleep_until(later));
        partition.watermark()
    });
    assert!(watermarks.take(500).any(|watermark| watermark == Offset(20)), "the follower hears what is committed");
}
