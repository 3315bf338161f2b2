//! What reads return, and what they cost in round trips and memory.

use crate::world::{BLOCK, ENCRYPTED, LOCAL, PACKED, Segment, consume, read_from, run};
use futures_util::FutureExt;
use futures_util::future::join_all;
use ottla_objects::testing::Rates;
use ottla_tier::storage::{Read, RemoteError};
use ottla_wire::ids::Offset;
use std::time::Duration;

const CACHE: &str = "/.ottla-tier-cache";

#[test]
fn every_layout_returns_each_offset_and_time() {
    for settings in [
        "",
        LOCAL,
        ENCRYPTED,
        PACKED,
        "compression.enabled=true chunk.size=100000",
        "compression.enabled=true chunk.size=700",
    ] {
        run(settings, async |world| {
            let segment = world.upload(Segment::new(1000, 200)).await;
            for from in [1399, 1000, 1001, 1123, 1124, 1300] {
                let (bytes, error) = consume(&world.host, &world.storage, &[&segment], from).await;
                assert!(error.is_none() && bytes == segment.bytes_from(from), "{settings} {from} {error:?}");
                let found = world.storage.find_time(&segment.name, from * 10 - 5, Offset(0)).await.unwrap().unwrap();
                assert_eq!((found.offset, found.timestamp), (Offset(from), from * 10));
            }
            assert_eq!(
                world.storage.find_time(&segment.name, 0, Offset(1201)).await.unwrap().unwrap().offset,
                Offset(1201)
            );
            assert_eq!(world.storage.find_time(&segment.name, 14_000, Offset(0)).await, Ok(None));
            assert_eq!(world.storage.indexes(&segment.name).await.unwrap(), segment.indexes);
            assert_eq!(world.storage.aborted(&segment.name).await.unwrap().len(), 1);
        });
    }
}

#[test]
fn read_keeps_its_limits() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 10)).await;
        let count = async |read: Read| world.storage.read(&segment.name, &read).await.unwrap().bytes.len() / 1079;
        assert_eq!(count(read_from(0)).await, 3);
        assert_eq!(count(Read { upto: Offset(5), ..read_from(0) }).await, 2);
        assert_eq!(count(Read { max_bytes: 10, ..read_from(0) }).await, 1);
        assert_eq!(count(Read { max_bytes: 10, at_least_one: false, ..read_from(0) }).await, 0);
        assert!(world.storage.read(&segment.name, &read_from(20)).await.unwrap().is_segment_end);
    });
}

#[test]
fn gaps_of_a_formerly_compacted_log_are_no_damage() {
    run("", async |world| {
        let segment = world.upload(Segment::of(0, (1..200).map(|number| number * 5), 500)).await;
        assert!(consume(&world.host, &world.storage, &[&segment], 0).await == (segment.bytes.clone(), None));
        assert_eq!(
            world.storage.read(&segment.name, &Read { max_bytes: 1, ..read_from(703) }).await.unwrap().end_offset,
            Offset(707)
        );
    });
}

#[test]
fn first_record_takes_one_round_trip_and_two_after_a_seek() {
    for (settings, from, expected) in [("", 0, 1), (PACKED, 0, 1), ("", 380, 2), (LOCAL, 380, 2)] {
        run(settings, async |world| {
            let segment = world.upload(Segment::new(0, 200)).await;
            world.slow_down();
            assert_eq!(
                world.round_trips(world.storage.read(&segment.name, &read_from(from))).await,
                expected,
                "{settings}"
            );
        });
    }
}

#[test]
fn sequential_reader_has_many_blocks_in_flight_and_downloads_each_once() {
    run("", async |world| {
        let first = world.upload(Segment::new(0, 1000)).await;
        let second = world.upload(Segment::new(2000, 1000)).await;
        world.slow_down();
        let blocks = 2 * first.bytes.len().div_ceil(BLOCK) as u128;
        let before = world.faults.requests();
        let round_trips = world.round_trips(consume(&world.host, &world.storage, &[&first, &second], 0)).await;
        assert!(round_trips <= blocks / 7, "{round_trips} round trips for {blocks} blocks");
        assert_eq!(u128::from(world.faults.requests() - before), blocks + 2);
        assert_eq!(world.host.disk.stat(CACHE.as_ref()).unwrap(), None);
    });
}

#[test]
fn readers_of_one_segment_share_its_downloads() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 100)).await;
        world.slow_down();
        let before = world.faults.requests();
        let segments = [&segment];
        join_all((0..20).map(|_| consume(&world.host, &world.storage, &segments, 0))).await;
        assert_eq!(world.faults.requests() - before, segment.bytes.len().div_ceil(BLOCK) as u64 + 1);
    });
}

#[test]
fn hundred_cold_readers_stay_within_the_memory_and_all_finish() {
    for (settings, value_bytes) in [("", 500), ("", 20_000), ("compression.enabled=true chunk.size=50000", 500)] {
        run(settings, async |world| {
            let make = |number: i64| {
                world.upload(Segment::of(
                    number * 1000,
                    (0..30_000 / value_bytes as i64).map(|at| number * 1000 + 2 * at),
                    value_bytes,
                ))
            };
            let segments = join_all((0..100).map(make)).await;
            world.slow_down();
            let read = async |segment: &Segment| {
                consume(&world.host, &world.storage, &[segment], segment.name.start_offset.0).await
                    == (segment.bytes.clone(), None)
            };
            let mut all = Box::pin(join_all(segments.iter().map(read)));
            let results = loop {
                assert!(world.storage.counters().memory_bytes <= 16 * BLOCK as u64);
                if let Some(results) = world.host.within(Duration::from_millis(10), &mut all).await {
                    break results;
                }
            };
            assert!(results.iter().all(|is_whole| *is_whole));
            assert!(
                world.storage.counters().downloaded_bytes
                    < 2 * world.storage.counters().uploaded_bytes + 100 * BLOCK as u64
            );
            world.host.sleep(Duration::from_secs(15)).await;
            assert_eq!(world.storage.counters().memory_bytes, 0);
        });
    }
}

#[test]
fn reader_that_never_waits_gets_its_records_by_repeating() {
    run("", async |world| {
        let segment = world.upload(Segment::of(0, [0, 2, 4], 200_000)).await;
        world.slow_down();
        let mut polls = 0..100;
        let batches = loop {
            match world.storage.read(&segment.name, &read_from(3)).now_or_never() {
                Some(batches) => break batches.unwrap(),
                None => world.host.sleep(Duration::from_millis(polls.next().map(|_| 50).unwrap())).await,
            }
        };
        assert_eq!(batches.end_offset, Offset(4));
    });
}

#[test]
fn store_that_is_away_gets_few_requests_and_reads_resume() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 2)).await;
        world.faults.set_away(true);
        let before = world.faults.requests();
        for _ in 0..100 {
            assert!(matches!(world.storage.read(&segment.name, &read_from(0)).await, Err(RemoteError::Unavailable(_))));
            world.host.sleep(Duration::from_millis(20)).await;
        }
        assert!(world.faults.requests() - before <= 6);
        world.faults.set_away(false);
        world.faults.set_rates(Rates::default());
        world.host.sleep(Duration::from_secs(1)).await;
        assert_eq!(world.storage.read(&segment.name, &read_from(0)).await.unwrap().bytes, segment.bytes);
    });
}

#[test]
fn second_download_fills_the_cache_file_and_a_filling_disk_deletes_it() {
    run("fetch.chunk.cache.size=200000", async |world| {
        let segment = world.upload(Segment::new(0, 100)).await;
        let mut requests = Vec::new();
        for _ in 0..6 {
            let before = world.faults.requests();
            assert!(consume(&world.host, &world.storage, &[&segment], 0).await == (segment.bytes.clone(), None));
            requests.push(world.faults.requests() - before);
            world.host.sleep(Duration::from_secs(60)).await;
        }
        assert_eq!([requests[0], requests[1], requests[5]], [8, 7, 0]);
        world.node.disk().set_capacity(segment.bytes.len() as u64 * 2 + 20_000);
        world.host.sleep(Duration::from_secs(3)).await;
        assert_eq!(world.host.disk.stat(CACHE.as_ref()).unwrap(), None);
    });
}
