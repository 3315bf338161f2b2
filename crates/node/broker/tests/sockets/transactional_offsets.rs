//! Offsets that are committed in transactions, through a whole broker: they count if and only if their transaction is
//! committed, also if the broker is killed in between.
#![expect(clippy::disallowed_methods, reason = "a test waits in real time for markers")]

use crate::raw::{Client, Fixture};
use ottla_messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::end_txn::{EndTxnRequest, EndTxnResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::offset_fetch as of;
use ottla_messages::txn_offset_commit as toc;
use ottla_wire::{ErrorCode, Uuid};
use std::time::{Duration, Instant};

const SETTINGS: [(&str, &str); 2] =
    [("transaction.state.log.num.partitions", "2"), ("offsets.topic.num.partitions", "2")];
const ID: &str = "copier";
const GROUP: &str = "readers";
const NONE: i16 = 0;
/// Longest time that a coordinator or a marker may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// A producer id with its epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Who(i64, i16);

/// A client of one transactional id that reads the topic `t` for a group.
struct Copier {
    client: Client,
    topic: Uuid,
    who: Who,
}

/// Repeats what is refused for the moment, and returns the code that is none of those.
fn again(mut request: impl FnMut() -> i16) -> i16 {
    let passing = [
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::NOT_COORDINATOR,
        ErrorCode::CONCURRENT_TRANSACTIONS,
    ];
    let since = Instant::now();
    loop {
        let code = request();
        if !passing.iter().any(|passing| passing.code() == code) || since.elapsed() > PATIENCE {
            return code;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

impl Copier {
    fn new(fixture: &Fixture, topic: Uuid) -> Copier {
        let mut client = Client::connect(fixture.address);
        for (key_type, key) in [(1, ID), (0, GROUP)] {
            let found = again(|| {
                let keys = vec![key.into()];
                let request = FindCoordinatorRequest { key_type, coordinator_keys: keys, ..Default::default() };
                call!(client, FindCoordinator 4, request, FindCoordinatorResponse).coordinators[0].error_code
            });
            assert_eq!(found, NONE);
        }
        Copier { client, topic, who: Who(-1, -1) }
    }

    fn init(&mut self) {
        let code = again(|| {
            let request = InitProducerIdRequest {
                transactional_id: Some(ID.into()),
                transaction_timeout_ms: 60_000,
                ..InitProducerIdRequest::default()
            };
            let answer = self.client.call(
                ApiKey::InitProducerId,
                5,
                |out, version| request.encode(out, version),
                |body, version| InitProducerIdResponse::decode(body, version).expect("whole"),
            );
            self.who = Who(answer.producer_id, answer.producer_epoch);
            answer.error_code
        });
        assert_eq!(code, NONE);
    }

    /// AddOffsetsToTxn, which clients of `transaction.version` 2 do not send.
    fn add_offsets(&mut self) -> i16 {
        let Who(producer_id, producer_epoch) = self.who;
        again(|| {
            let request = AddOffsetsToTxnRequest {
                transactional_id: ID.into(),
                producer_id,
                producer_epoch,
                group_id: GROUP.into(),
            };
            self.client.call(
                ApiKey::AddOffsetsToTxn,
                4,
                |out, version| request.encode(out, version),
                |body, version| AddOffsetsToTxnResponse::decode(body, version).expect("whole").error_code,
            )
        })
    }

    fn commit(&mut self, version: i16, who: Who, offset: i64) -> i16 {
        again(|| {
            let partition = toc::TxnOffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
            let topic = toc::TxnOffsetCommitRequestTopic {
                name: "t".into(),
                topic_id: if version >= 6 { self.topic } else { Uuid::ZERO },
                partitions: vec![partition],
            };
            let request = toc::TxnOffsetCommitRequest {
                transactional_id: ID.into(),
                group_id: GROUP.into(),
                producer_id: who.0,
                producer_epoch: who.1,
                topics: vec![topic],
                ..Default::default()
            };
            let answer = call!(self.client, TxnOffsetCommit version, request, toc::TxnOffsetCommitResponse);
            answer.topics[0].partitions[0].error_code
        })
    }

    fn end(&mut self, version: i16, committed: bool) {
        let Who(producer_id, producer_epoch) = self.who;
        let code = again(|| {
            let request = EndTxnRequest { transactional_id: ID.into(), producer_id, producer_epoch, committed };
            let answer = self.client.call(
                ApiKey::EndTxn,
                version,
                |out, version| request.encode(out, version),
                |body, version| EndTxnResponse::decode(body, version).expect("whole"),
            );
            if version >= 5 && answer.error_code == NONE {
                self.who = Who(answer.producer_id, answer.producer_epoch);
            }
            answer.error_code
        });
        assert_eq!(code, NONE);
    }

    /// The group's offset; readers that require a stable one get UNSTABLE_OFFSET_COMMIT while a transaction may change it.
    fn fetch(&mut self, require_stable: bool) -> (i16, i64) {
        let topic = of::OffsetFetchRequestTopics { name: "t".into(), partition_indexes: vec![0], ..Default::default() };
        let group =
            of::OffsetFetchRequestGroup { group_id: GROUP.into(), topics: Some(vec![topic]), ..Default::default() };
        let request = of::OffsetFetchRequest { groups: vec![group], require_stable, ..Default::default() };
        let answer = call!(self.client, OffsetFetch 9, request, of::OffsetFetchResponse);
        let group = &answer.groups[0];
        let partition = group.topics.first().map(|topic| &topic.partitions[0]);
        partition.map_or((group.error_code, -1), |partition| (partition.error_code, partition.committed_offset))
    }

    /// The group's offset once no transaction may change it.
    fn stable(&mut self) -> i64 {
        let since = Instant::now();
        loop {
            match self.fetch(true) {
                (NONE, offset) => return offset,
                (code, _) => assert_eq!(code, ErrorCode::UNSTABLE_OFFSET_COMMIT.code()),
            }
            assert!(since.elapsed() < PATIENCE, "the transaction does not end");
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

fn start() -> (Fixture, Copier) {
    let fixture = Fixture::start(&SETTINGS);
    let mut client = Client::connect(fixture.address);
    let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    let id = call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].topic_id;
    let mut copier = Copier::new(&fixture, id);
    copier.init();
    (fixture, copier)
}

#[test]
fn offsets_count_if_their_transaction_is_committed() {
    let (_fixture, mut copier) = start();
    // Versions that join the transaction by themselves, and those before.
    for (version, end) in [(0, 2), (3, 4), (4, 4), (5, 5), (6, 5)] {
        let base = i64::from(version) * 10;
        for (offset, committed) in [(base + 1, true), (base + 2, false)] {
            if version < 5 {
                assert_eq!(copier.add_offsets(), NONE, "version {version}");
            }
            let who = copier.who;
            assert_eq!(copier.commit(version, who, offset), NONE, "version {version}");
            assert_eq!(copier.fetch(true).0, ErrorCode::UNSTABLE_OFFSET_COMMIT.code());
            copier.end(end, committed);
            assert_eq!(copier.stable(), base + 1, "version {version}, committed: {committed}");
        }
    }
}

#[test]
fn offsets_outside_of_a_transaction_are_refused() {
    let (_fixture, mut copier) = start();
    let who = copier.who;
    // The group has not been added.
    assert_eq!(copier.commit(3, who, 1), ErrorCode::INVALID_TXN_STATE.code());
    assert_eq!(copier.commit(4, who, 1), ErrorCode::TRANSACTION_ABORTABLE.code());
    assert_eq!(copier.commit(5, who, 5), NONE);
    copier.end(5, true);
    assert_eq!(copier.stable(), 5);
    // A late request of the transaction that has ended, which had the epoch before.
    assert_eq!(copier.commit(5, who, 3), ErrorCode::INVALID_PRODUCER_EPOCH.code());
    assert_eq!(copier.fetch(true), (NONE, 5));
    let older = copier.who;
    copier.init();
    assert_eq!(copier.commit(5, older, 4), ErrorCode::INVALID_PRODUCER_EPOCH.code());
    assert_eq!(copier.fetch(true), (NONE, 5));
}

#[test]
fn transaction_outlives_the_broker_between_its_steps() {
    let (mut fixture, mut copier) = start();
    let mut expected = -1;
    for (round, committed) in [(1, true), (2, false), (3, true)] {
        let who = copier.who;
        assert_eq!(copier.commit(5, who, round), NONE);
        // Its offsets are pending when the broker goes down, ...
        fixture = Fixture::start_in(fixture.kill(), &SETTINGS);
        copier = Copier { who, ..Copier::new(&fixture, copier.topic) };
        assert_eq!(again(|| copier.fetch(true).0), ErrorCode::UNSTABLE_OFFSET_COMMIT.code());
        copier.end(5, committed);
        // ... and its markers may not be written when it goes down again.
        let who = copier.who;
        fixture = Fixture::start_in(fixture.kill(), &SETTINGS);
        copier = Copier { who, ..Copier::new(&fixture, copier.topic) };
        expected = if committed { round } else { expected };
        let code = again(|| copier.fetch(true).0);
        assert!([NONE, ErrorCode::UNSTABLE_OFFSET_COMMIT.code()].contains(&code), "the coordinator is loaded");
        assert_eq!(copier.stable(), expected, "round {round}");
    }
}
