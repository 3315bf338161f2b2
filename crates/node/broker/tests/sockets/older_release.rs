//! A directory that the first release wrote (format 1) opens whole after a power loss.
//!
//! `data/format-1.gz` holds its files: for each run of 4,096-byte blocks that are not all zeros a line `path size at len`
//! and then the bytes. The broker had durable acks and was killed. Then the power loss was made up: `changes-0` lost all
//! batches but the first and `__consumer_offsets-0` all, so that only `.ottla-journal` has them.
//!
//! `data/format-1-compacted.gz` is from the binary of commit 7c1737e, in the same way. Its `.ottla-boot` has a mount id, and
//! its journal records a compaction of `changes-0`. The boot id was replaced, `orders-0` was cut inside its second batch,
//! and the other active segments were emptied.

use crate::raw::{self, Client, Fixture};
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::metadata::{MetadataRequest, MetadataResponse};
use ottla_messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord, Producer, ValidBatch};
use ottla_wire::codec::{Codec, decompress};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ErrorCode, Records};
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const PACKED: &[u8] = include_bytes!("data/format-1.gz");
const PACKED_COMPACTED: &[u8] = include_bytes!("data/format-1-compacted.gz");
const UNPACKED_MAX: usize = 1 << 20;
/// Round trips after which a coordinator that is loaded within milliseconds will not come any more.
const TRIES: usize = 100_000;

fn unpack(packed: &[u8], to: &Path) {
    let mut bytes = Vec::new();
    decompress(Codec::Gzip, packed, UNPACKED_MAX, &mut bytes).expect("it is gzip");
    let mut rest = &bytes[..];
    while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
        let line = std::str::from_utf8(&rest[..end]).expect("a line is text");
        let words: Vec<&str> = line.split(' ').collect();
        let number = |at: usize| words[at].parse::<u64>().expect("a number");
        let (data, after) = rest[end + 1..].split_at(usize::try_from(number(3)).expect("it is short"));
        rest = after;
        let path = to.join(words[0]);
        fs::create_dir_all(path.parent().expect("it lies in a directory")).expect("a directory can be made");
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&path).expect("it can be made");
        file.set_len(number(1)).expect("it can grow");
        file.write_all_at(data, number(2)).expect("it can be written");
    }
}

fn values(client: &mut Client, topic: &'static str, partition: i32) -> Vec<(i64, String)> {
    let partition = FetchPartition { partition, partition_max_bytes: 1 << 20, ..FetchPartition::default() };
    let topic = FetchTopic { topic: topic.into(), partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..FetchRequest::default() };
    client.send(ApiKey::Fetch, 12, 5, |out, version| request.encode(out, version));
    let answer = client.receive().expect("an answer");
    raw::open(&answer, ApiKey::Fetch, 12, |body, version| {
        let response = FetchResponse::decode(body, version).expect("whole");
        let data = &response.responses[0].partitions[0];
        assert_eq!(data.error_code, 0);
        let Some(Records::Bytes(bytes)) = data.records else { panic!("no records") };
        let mut all = Vec::new();
        for batch in Batches::new(bytes) {
            let (_, bytes) = batch.expect("a whole batch");
            let (batch, mut scratch) = (ValidBatch::trusted(bytes).expect("its CRC is right"), Vec::new());
            for record in batch.records(&mut scratch, UNPACKED_MAX).expect("it can be decompressed") {
                let record = record.expect("a record");
                let value = String::from_utf8(record.value.expect("a value").to_vec()).expect("text");
                all.push((record.offset.0, value));
            }
        }
        all
    })
    .1
}

/// Error code and base offset of two records of the producer that the first release knew.
fn produce(client: &mut Client, base_sequence: i32) -> (ErrorCode, i64) {
    let producer = Producer { id: ProducerId(0), epoch: ProducerEpoch(0), base_sequence };
    let mut builder = BatchBuilder::new(Offset(0)).producer(producer);
    for _ in 0..2 {
        let record = NewRecord { timestamp: 1, key: Some(b"k"), value: Some(b"new"), ..NewRecord::default() };
        builder.append(&record).expect("a small record fits");
    }
    let bytes = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&bytes)) };
    let topic = TopicProduceData { name: "changes".into(), partition_data: vec![data], ..TopicProduceData::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 5000, topic_data: vec![topic], ..ProduceRequest::default() };
    let response = call!(client, Produce 12, request, ProduceResponse);
    let answer = &response.responses[0].partition_responses[0];
    (ErrorCode::from_code(answer.error_code), answer.base_offset)
}

fn committed(client: &mut Client) -> Vec<(i64, String)> {
    for _ in 0..TRIES {
        let topic = OffsetFetchRequestTopic { name: "orders".into(), partition_indexes: vec![0, 1] };
        let request = OffsetFetchRequest {
            group_id: "readers".into(),
            topics: Some(vec![topic]),
            ..OffsetFetchRequest::default()
        };
        let response = call!(client, OffsetFetch 7, request, OffsetFetchResponse);
        if response.error_code == 0 {
            let partitions = &response.topics[0].partitions;
            let told =
                partitions.iter().map(|one| (one.committed_offset, one.metadata.as_deref().unwrap_or("").to_owned()));
            return told.collect();
        }
    }
    panic!("the coordinator does not load");
}

#[test]
fn a_directory_of_the_first_release_opens_whole() {
    let dir = tempfile::tempdir().unwrap();
    unpack(PACKED, dir.path());
    let settings = [("offsets.topic.num.partitions", "1"), ("offsets.topic.replication.factor", "1")];
    let fixture = Fixture::start_in(dir, &settings);
    let mut client = Client::connect(fixture.address);

    let response = call!(client, Metadata 12, MetadataRequest { topics: None, ..Default::default() }, MetadataResponse);
    let topics = response.topics.iter().map(|topic| (topic.name.as_deref().unwrap_or(""), topic.partitions.len()));
    let mut topics: Vec<_> = topics.collect();
    topics.sort_unstable();
    assert_eq!(topics, [("__consumer_offsets", 1), ("changes", 1), ("orders", 2)]);

    for partition in 0..2 {
        let expected = (0..10).map(|at| (at, format!("order {partition}-{}-{}", at / 2, at % 2)));
        assert_eq!(values(&mut client, "orders", partition), expected.collect::<Vec<_>>());
    }
    let changes: Vec<_> = values(&mut client, "changes", 0);
    let expected = (0..6).map(|at| (at, if at % 2 == 0 { "a" } else { "b" }.to_owned()));
    assert_eq!(changes, expected.collect::<Vec<_>>(), "the journal had what the log had lost");
    assert_eq!(committed(&mut client), [(4, "half".to_owned()), (10, String::new())]);

    assert_eq!(produce(&mut client, 4), (ErrorCode::NONE, 4), "a batch sent again is known");
    assert_eq!(produce(&mut client, 9).0, ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_eq!(produce(&mut client, 6), (ErrorCode::NONE, 6));
}

#[test]
fn a_directory_with_a_journalled_compaction_opens_whole() {
    let dir = tempfile::tempdir().unwrap();
    unpack(PACKED_COMPACTED, dir.path());
    let fixture = Fixture::start_in(dir, &[("offsets.topic.num.partitions", "1")]);
    let mut client = Client::connect(fixture.address);
    assert_eq!(values(&mut client, "orders", 0), [0, 1, 2].map(|at| (at, format!("order {at}"))));
    assert_eq!(values(&mut client, "changes", 0)[0], (1, "new".to_owned()), "the compacted record stays removed");
    assert_eq!(committed(&mut client), [(3, String::new()), (0, String::new())]);
    #[expect(clippy::disallowed_methods, reason = "the test reads what the broker has written")]
    let active = fs::read(fixture.dir.path().join("changes-0/00000000000000000002.log")).unwrap();
    assert_eq!(ValidBatch::trusted(&active).unwrap().base_offset(), Offset(2));
}
