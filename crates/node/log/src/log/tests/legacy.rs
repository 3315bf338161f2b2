//! Logs with messages in formats 0 and 1.

use super::compaction::{compact, compacted, flush, limits};
use super::world::{NOW, World, fill, records, small};
use crate::LogConfig;
use crate::log::Log;
use ottla_host::{Disk as _, WallClock};
use ottla_sim::Crash;
use ottla_wire::batch::Batches;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::path::Path;

/// Written by Apache Kafka's classes; `Segment.java` next to it lists the records.
const SEGMENT: &[u8] = include_bytes!("../../../../../base/wire/tests/data/legacy/00000000000000000000.log");
const TIME: i64 = 1_500_000_000_000;
const FILE: &str = "/d/t-0/00000000000000000000.log";

fn replicated(world: &World) -> Log {
    let mut log = world.create();
    assert_eq!(log.append_as_follower(LeaderEpoch(0), NOW, SEGMENT).unwrap().end, Offset(32));
    log
}

fn offsets(log: &Log, from: i64) -> Vec<i64> {
    records(log, from, 100).into_iter().map(|(offset, _)| offset).collect()
}

fn written() -> impl Iterator<Item = i64> {
    (0..28).chain(30..32)
}

fn first_file(world: &World) -> Vec<u8> {
    world.disk.read(Path::new(FILE), 1 << 20).unwrap().unwrap()
}

#[test]
fn old_messages_stay_unchanged_after_every_kind_of_stop() {
    for crash in [None, Some(Crash::Process), Some(Crash::Power)] {
        let world = World::new(small());
        let mut log = replicated(&world);
        flush(&mut log).unwrap();
        match crash {
            Some(crash) => super::recovery::again(&world, crash),
            None => world.close(log),
        }
        assert!(offsets(&world.open(), 0).into_iter().eq(written()), "{crash:?}");
        assert_eq!(first_file(&world), SEGMENT);
    }
}

#[test]
fn old_messages_are_found_by_offset_and_timestamp() {
    let world = World::new(LogConfig { segment_bytes: 400, ..small() });
    world.close(replicated(&world));
    let log = world.open();
    for from in 0..32 {
        assert!(offsets(&log, from).into_iter().eq(written().filter(|offset| *offset >= from)), "{from}");
    }
    let found = |time| log.view().offset_for_timestamp(TIME + time).unwrap().map(|found| found.offset.0);
    assert_eq!([0, 13, 19, 25, 28, 32].map(found), [Some(12), Some(13), Some(19), Some(24), Some(30), None]);
    assert_eq!(log.view().offset_of_max_timestamp().unwrap().unwrap().offset, Offset(31));
}

#[test]
fn first_leader_epoch_starts_after_the_old_messages() {
    let world = World::new(small());
    let mut log = replicated(&world);
    fill(&mut log, 1);
    for _ in 0..2 {
        world.close(log);
        log = world.open();
        assert_eq!([31, 32].map(|offset| log.view().epoch_of(Offset(offset))), [None, Some(LeaderEpoch(1))]);
        world.disk.remove_file(Path::new("/d/t-0/leader-epoch-checkpoint")).unwrap();
    }
}

#[test]
fn truncation_removes_a_whole_wrapper() {
    let mut log = replicated(&World::new(small()));
    log.truncate_to(Offset(19), NOW).unwrap();
    assert_eq!(log.view().end(), Offset(18));
}

#[test]
fn follower_refuses_an_old_message_with_a_wrong_checksum() {
    let (mut log, mut bytes) = (World::new(small()).create(), SEGMENT.to_vec());
    bytes[SEGMENT.len() - 5] ^= 1;
    assert!(log.append_as_follower(LeaderEpoch(0), NOW, &bytes).is_err());
    assert_eq!(log.view().end(), Offset(31));
}

#[test]
fn compaction_rewrites_old_messages_in_format_2_and_later_removes_their_tombstones() {
    let world = World::new(compacted());
    let mut log = replicated(&world);
    for (now, left) in [(TIME, &[23, 24, 27, 30, 31][..]), (TIME + 5000, &[23, 24, 27, 30])] {
        fill(&mut log, 1);
        log.roll(NOW).unwrap();
        flush(&mut log).unwrap();
        compact(&mut log, limits(100), WallClock(now)).unwrap().unwrap();
        assert_eq!(offsets(&log, 0), left);
        assert!(Batches::new(&first_file(&world)).all(|batch| batch.is_ok()));
    }
}
