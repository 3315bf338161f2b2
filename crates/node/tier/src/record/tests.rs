use super::{Change, Deletion, DeletionState, Record, Update, partition};
use crate::segment::{RemoteSegment, SegmentState};
use ottla_host::WallClock;
use ottla_log::epochs::EpochStart;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use proptest::prelude::*;

/// What `RemoteLogMetadataSerde` of Apache Kafka 4.4 writes for [`changes`], one record a line.
fn kafkas_bytes() -> Vec<Vec<u8>> {
    let byte = |line: &str, at: usize| u8::from_str_radix(&line[at..at + 2], 16).unwrap();
    include_str!("kafka.txt")
        .lines()
        .map(|line| (0..line.len()).step_by(2).map(|at| byte(line, at)).collect())
        .collect()
}

fn changes() -> [Change; 4] {
    let id = Uuid([7; 16]);
    let broker = BrokerId(2);
    let epochs =
        [(1, 100), (4, 150)].map(|(epoch, start)| EpochStart { epoch: LeaderEpoch(epoch), start: Offset(start) });
    let segment = RemoteSegment {
        id,
        start: Offset(100),
        end: Offset(200),
        max_timestamp: 5000,
        broker,
        event_time: WallClock(6000),
        epochs: epochs.into(),
        size: 4096,
        custom: None,
        state: SegmentState::CopyStarted,
        txn_index_empty: false,
    };
    let custom = Some([1, 2].into());
    [
        Change::Segment(segment.clone()),
        Change::Segment(RemoteSegment { txn_index_empty: true, ..segment }),
        Change::Update(Update { id, state: SegmentState::CopyFinished, broker, event_time: WallClock(7000), custom }),
        Change::Deletion(Deletion { state: DeletionState::Started, broker, event_time: WallClock(8000) }),
    ]
}

#[test]
fn records_have_kafkas_bytes() {
    let topic_id = Uuid(0xf1f2_f3f4_f5f6_f7f8_8182_8384_8586_8701_u128.to_be_bytes());
    for (at, change) in changes().into_iter().enumerate() {
        let record = Record { partition: partition("orders", topic_id, 3), change };
        assert_eq!(record.encode().unwrap(), kafkas_bytes()[at]);
        assert_eq!(Record::decode(&kafkas_bytes()[at]).unwrap(), record);
    }
}

proptest! {
    #[test]
    fn damaged_record_is_refused_or_can_be_written_again(which in 0..4_usize, at: prop::sample::Index, byte: u8) {
        let mut bytes = kafkas_bytes().swap_remove(which);
        let at = at.index(bytes.len());
        prop_assert!(Record::decode(&bytes[..at]).is_err());
        bytes[at] = byte;
        if let Ok(record) = Record::decode(&bytes) {
            prop_assert_eq!(Record::decode(&record.encode().unwrap()).unwrap(), record);
        }
    }
}
