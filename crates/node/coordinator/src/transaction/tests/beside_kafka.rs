//! Records as Apache Kafka 4.4 writes them (`TransactionLog.keyToBytes` and `valueToBytes`), byte for byte.

use super::super::command::Producer;
use super::super::record::{decode, encode};
use super::super::state::{State, Transaction};
use data_encoding::HEXLOWER;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeSet;

const KEY: &str = "0000000d6f72646572732d777269746572";

/// State, level of `transaction.version`, and the value.
const VALUES: [(&str, i16, &str); 8] = [
    ("empty", 0, "0000000000000000000700000000ea6000ffffffff0000018bcfe56800ffffffffffffffff"),
    (
        "ongoing",
        0,
        "0000000000000000000700000000ea60010000000100066f726465727300000001000000030000018bcfe568010000018bcfe56800",
    ),
    ("complete", 0, "0000000000000000000700000000ea6004000000000000018bcfe568030000018bcfe56800"),
    ("empty", 1, "0001000000000000000700000000ea6000000000018bcfe56800ffffffffffffffff0100080000000000000007"),
    ("empty", 2, "0001000000000000000700000000ea6000000000018bcfe56800ffffffffffffffff0100080000000000000007"),
    (
        "ongoing",
        2,
        "0001000000000000000700000000ea600102076f72646572730200000003000000018bcfe568010000018bcfe56800\
         020008000000000000000702020002",
    ),
    (
        "prepare",
        2,
        "000100000000000000077fff0000ea600202076f72646572730200000003000000018bcfe568020000018bcfe56800\
         03000800000000000000070108000000000000000802020002",
    ),
    (
        "complete",
        2,
        "0001000000000000000800000000ea6004010000018bcfe568030000018bcfe56800020008000000000000000702020002",
    ),
];

const START_MS: i64 = 1_700_000_000_000;

/// The transaction whose record Kafka has written.
fn transaction(state: &str, level: i16) -> Transaction {
    let partitions = BTreeSet::from([("orders".into(), 3)]);
    let empty = Transaction {
        state: State::Empty,
        producer: Producer { id: ProducerId(7), epoch: ProducerEpoch(0) },
        previous_id: ProducerId(if level == 0 { -1 } else { 7 }),
        next_id: None,
        last_epoch: None,
        timeout_ms: 60_000,
        partitions: BTreeSet::new(),
        start_ms: -1,
        updated_ms: START_MS,
        level: 0,
    };
    let ongoing = Transaction {
        state: State::Ongoing,
        partitions,
        start_ms: START_MS,
        updated_ms: START_MS + 1,
        level: if level == 2 { 2 } else { 0 },
        ..empty
    };
    let last = Producer { id: ProducerId(7), epoch: ProducerEpoch(i16::MAX) };
    let next = Producer { id: ProducerId(if level == 0 { 7 } else { 8 }), epoch: ProducerEpoch(0) };
    match state {
        "empty" => empty,
        "ongoing" => ongoing,
        "prepare" => Transaction {
            state: State::PrepareCommit,
            producer: last,
            next_id: Some(ProducerId(8)),
            updated_ms: START_MS + 2,
            ..ongoing
        },
        "complete" => Transaction {
            state: State::CompleteCommit,
            producer: next,
            partitions: BTreeSet::new(),
            updated_ms: START_MS + 3,
            ..ongoing
        },
        other => panic!("{other} is no state"),
    }
}

#[test]
fn records_have_kafkas_bytes() {
    for (state, level, expected) in VALUES {
        let written = transaction(state, level);
        let (key, value) = encode("orders-writer", Some(&written), level).unwrap();
        let value = value.unwrap();
        assert_eq!(
            (HEXLOWER.encode(&key).as_str(), HEXLOWER.encode(&value).as_str()),
            (KEY, expected),
            "{state} at level {level}"
        );
        let read = decode(&key, Some(&value)).unwrap();
        assert_eq!(read, Some(("orders-writer".into(), Some(written))), "{state} at level {level}");
    }
}

#[test]
fn records_of_later_releases_are_skipped_and_broken_ones_refused() {
    let (key, value) = encode("a", Some(&transaction("ongoing", 2)), 2).unwrap();
    let value = value.unwrap();
    let mut later = value.clone();
    later[1] = 9;
    assert_eq!(decode(&key, Some(&later)), Ok(None));
    assert_eq!(decode(&[0, 9, 1, 2, 3], Some(&value)), Ok(None));
    let mut unknown_state = value.clone();
    unknown_state[16] = 99;
    assert!(decode(&key, Some(&unknown_state)).unwrap_err().to_string().contains("status 99"));
    for length in 0..value.len() {
        assert!(decode(&key, Some(&value[..length])).is_err(), "a value of {length} bytes is cut");
    }
}
