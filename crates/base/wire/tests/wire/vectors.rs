//! Batches that other implementations wrote are read, and ours are theirs byte for byte where no codec is between.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use ottla_wire::batch::{
    BatchBuilder, BatchHeader, ControlKind, DoorRules, EndTxn, Header, NewRecord, Producer, StoredBatches,
    StoredHeader, ValidBatch,
};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

/// Written by data/Batches.java with the classes of Apache Kafka 4.4.
const JAVA: &str = include_str!("../data/batches-4.4.txt");
/// The same records, written by kafka-python 3.0.12.
const PYTHON: &str = include_str!("../data/batches-kafka-python.txt");
/// Messages in formats 0 and 1, written by data/legacy/Segment.java.
const LEGACY: &[u8] = include_bytes!("../data/legacy/00000000000000000000.log");
const TIME: i64 = 1_700_000_000_000;
const PRODUCER: Producer = Producer { id: ProducerId(9), epoch: ProducerEpoch(3), base_sequence: 5 };

fn vectors(text: &str) -> Vec<(&str, Vec<u8>)> {
    text.lines()
        .map(|line| {
            let (name, hex) = line.split_once(' ').unwrap();
            (name, data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap())
        })
        .collect()
}

fn java(name: &str) -> Vec<u8> {
    vectors(JAVA).into_iter().find(|(found, _)| *found == name).unwrap().1
}

fn filled(mut builder: BatchBuilder) -> Vec<u8> {
    let value = [b'v'; 300];
    let headers = [
        Header { key: b"h", value: None },
        Header { key: b"h", value: Some(b"x") },
        Header { key: b"", value: Some(b"") },
    ];
    for record in [
        NewRecord { timestamp: TIME, ..NewRecord::default() },
        NewRecord { timestamp: TIME + 5, key: Some(b"k"), value: Some(b""), headers: &headers },
        NewRecord { timestamp: TIME - 7, key: Some(b""), value: Some(&value), headers: &[] },
    ] {
        builder.append(&record).unwrap();
    }
    builder.finish()
}

/// Everything that a reader sees, as text.
fn listed(bytes: &[u8]) -> Vec<String> {
    let mut scratch = Vec::new();
    let records = ValidBatch::trusted(bytes).unwrap().records(&mut scratch, 1 << 20).unwrap();
    records
        .map(|record| {
            let record = record.unwrap();
            let headers: Vec<_> = record.headers.iter().collect();
            format!("{} {} {:?} {:?} {headers:?}", record.offset, record.timestamp, record.key, record.value)
        })
        .collect()
}

#[test]
fn our_uncompressed_batches_are_those_of_java() {
    let plain = BatchBuilder::new(Offset(0));
    assert_eq!(filled(plain), java("none"));
    let idempotent = || BatchBuilder::new(Offset(12)).leader_epoch(LeaderEpoch(7)).producer(PRODUCER);
    assert_eq!(filled(idempotent()), java("idempotent"));
    assert_eq!(filled(idempotent().transactional()), java("transactional"));
    assert_eq!(filled(BatchBuilder::new(Offset(3)).append_time(TIME + 100)), java("append-time"));
}

#[test]
fn our_end_of_a_transaction_is_that_of_java() {
    let producer = Producer { base_sequence: -1, ..PRODUCER };
    let end = EndTxn { coordinator_epoch: 11 };
    let ours = BatchBuilder::end_of_transaction(producer, ControlKind::Commit, end, TIME);
    let batch = ValidBatch::trusted(&ours).unwrap();
    let stamp = batch.stamp(Offset(40), LeaderEpoch(7));
    assert_eq!([stamp.bytes(), batch.rest_after(&stamp)].concat(), java("commit"));
}

#[test]
fn compressed_batches_of_others_pass_the_door_and_read_alike() {
    let expected = listed(&filled(BatchBuilder::new(Offset(0))));
    for (name, bytes) in vectors(JAVA).into_iter().chain(vectors(PYTHON)) {
        let Some(codec) = Codec::from_name(name) else { continue };
        let batch = ValidBatch::check(&bytes, &DoorRules::default(), TIME).unwrap();
        assert_eq!((batch.codec(), batch.max_timestamp()), (codec, TIME + 5));
        assert_eq!(listed(&bytes), expected, "{name}");
    }
}

#[test]
fn headers_of_our_compressed_batches_are_those_of_java() {
    for codec in Codec::ALL {
        let ours = filled(BatchBuilder::new(Offset(0)).compression(Compression::of(codec)));
        let theirs = java(codec.name());
        let facts = |bytes: &[u8]| BatchHeader::read(bytes).unwrap().bytes()[21..].to_vec();
        assert_eq!(facts(&ours), facts(&theirs), "{codec}");
        assert_eq!(listed(&ours), listed(&theirs), "{codec}");
    }
}

#[test]
fn the_crc_is_castagnolis() {
    assert_eq!(crc32c::crc32c(b"123456789"), 0xe306_9283);
    for (name, bytes) in vectors(JAVA).into_iter().chain(vectors(PYTHON)) {
        assert_eq!(BatchHeader::read(&bytes).unwrap().crc(), crc32c::crc32c(&bytes[21..]), "{name}");
    }
    let batch = java("gzip");
    for end in 0..batch.len() {
        assert_eq!(crc_fast::crc32_iscsi(&batch[..end]), crc32c::crc32c(&batch[..end]));
    }
}

#[test]
fn old_messages_keep_their_records_in_format_2() {
    let mut offsets = Vec::new();
    for (header, bytes) in StoredBatches::new(LEGACY).map(Result::unwrap) {
        let bytes = header.to_current(bytes).unwrap();
        let batch = ValidBatch::trusted(&bytes).unwrap();
        assert_eq!((batch.last_offset(), batch.max_timestamp()), (header.last_offset(), header.max_timestamp()));
        for record in batch.records(&mut Vec::new(), 1000).unwrap().map(Result::unwrap) {
            let n = record.offset.0;
            let time = 1_500_000_000_000 + if (24..27).contains(&n) { 26 } else { n };
            assert_eq!(record.timestamp, if n < 12 { -1 } else { time });
            assert_eq!(record.key, Some(format!("k{}", n % 5).as_bytes()));
            assert_eq!(record.value, (n != 31).then_some(format!("v{n}").as_bytes()));
            offsets.push(n);
        }
    }
    assert!(offsets.into_iter().eq((0..28).chain(30..32)));
}

#[test]
fn incomplete_old_message_at_the_end_is_no_error() {
    for end in 0..LEGACY.len() {
        assert!(StoredBatches::new(&LEGACY[..end]).all(|batch| batch.is_ok()), "{end}");
    }
}

#[test]
fn changed_old_message_is_refused_or_becomes_a_valid_batch() {
    let convert = |bytes: &[u8]| StoredHeader::read(bytes)?.to_current(bytes).map(|bytes| bytes.to_vec());
    for (_, message) in StoredBatches::new(LEGACY).map(Result::unwrap) {
        for (at, mask) in (0..message.len()).flat_map(|at| [(at, 1), (at, 0x7f), (at, 0x80)]) {
            let mut bytes = message.to_vec();
            bytes[at] ^= mask;
            assert!(at < 12 || convert(&bytes).is_err(), "the checksum covers byte {at}");
            let crc = crc_fast::crc32_iso_hdlc(&bytes[16..]);
            bytes[12..16].copy_from_slice(&crc.to_be_bytes());
            if let Ok(batch) = convert(&bytes) {
                assert_eq!(ValidBatch::trusted(&batch).unwrap().find(|_, _| false), Ok(None));
            }
        }
    }
}
