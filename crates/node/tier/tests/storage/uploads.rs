//! Uploads and deletions.

use crate::world::{ENCRYPTED, LOCAL, PACKED, Segment, consume, run};
use ottla_host::planted::{Bug, plant};
use ottla_objects::testing::Rates;
use ottla_tier::storage::{Limits, RemoteError};
use std::time::Duration;

#[test]
fn second_attempt_writes_the_same_bytes() {
    run(PACKED, async |world| {
        let upload = world.prepare(&Segment::new(0, 20));
        let mut attempts = Vec::new();
        for _ in 0..2 {
            world.storage.upload(&upload).await.unwrap();
            attempts.push([
                world.object(".log").await,
                world.object(".indexes").await,
                world.object(".rsm-manifest").await,
            ]);
        }
        assert_eq!(attempts[0], attempts[1]);
        assert!(!attempts[0][1].windows(8).any(|bytes| bytes == b"snapshot"));
    });
}

#[test]
fn delayed_request_of_the_first_attempt_damages_nothing_unless_the_data_key_changes() {
    for is_planted in [false, true] {
        let _planted = is_planted.then(|| plant(Bug::ChangedDataKey));
        run(ENCRYPTED, async |world| {
            let segment = Segment::new(0, 4);
            let upload = world.prepare(&segment);
            world.faults.set_rates(Rates { late: 1000, late_max: Duration::from_secs(3600), ..Rates::default() });
            world.storage.upload(&upload).await.unwrap_err();
            world.faults.set_rates(Rates::default());
            world.storage.upload(&upload).await.unwrap();
            world.host.sleep(Duration::from_secs(3600)).await;
            assert_eq!(consume(&world.host, &world.storage, &[&segment], 0).await.0 != segment.bytes, is_planted);
        });
    }
}

#[test]
fn lost_response_fails_the_attempt_and_is_shown_until_a_success() {
    run("", async |world| {
        let upload = world.prepare(&Segment::new(0, 2));
        world.faults.set_rates(Rates { lost_response: 1000, ..Rates::default() });
        assert!(matches!(world.storage.upload(&upload).await, Err(RemoteError::Unavailable(_))));
        assert_eq!(world.storage.trouble().unwrap(), "the response was lost");
        world.faults.set_rates(Rates::default());
        assert_eq!((world.storage.upload(&upload).await, world.storage.trouble()), (Ok(None), None));
    });
}

#[test]
fn damaged_local_segment_is_not_copied() {
    run("", async |world| {
        let mut segment = Segment::new(0, 5);
        segment.bytes[3000] ^= 1;
        let result = world.storage.upload(&world.prepare(&segment)).await;
        assert!(matches!(&result, Err(RemoteError::Local(text)) if text.contains("byte 2158")), "{result:?}");
        assert_eq!((world.store.keys(), world.storage.trouble()), (vec![], None));
    });
}

#[test]
fn batches_across_the_pieces_of_an_upload_stay_whole() {
    run("compression.enabled=true chunk.size=1000000", async |world| {
        let segment = world.upload(Segment::of(0, [0, 2, 4], 2_200_000)).await;
        let batches = world.storage.read(&segment.name, &crate::world::read_from(3)).await.unwrap();
        assert!(batches.bytes == segment.bytes_from(2)[..segment.bytes.len() / 3]);
    });
}

#[test]
fn quota_spreads_uploads_over_time() {
    run("", async |world| {
        world.storage.set_limits(Limits { copy_bytes_per_second: 10_000, downloads: 10 });
        let began = world.host.clock.monotonic();
        world.upload(Segment::new(0, 100)).await;
        let expected = world.storage.counters().uploaded_bytes / 10_000;
        assert_eq!((world.host.clock.monotonic() - began).as_secs(), expected);
    });
}

#[test]
fn heuristic_compresses_only_uncompressed_segments() {
    run("compression.enabled=true compression.heuristic.enabled=true", async |world| {
        let segment = world.upload(Segment::new(0, 20)).await;
        assert!(world.object(".log").await.len() < segment.bytes.len() / 4);
        let mut compressed = Segment::new(0, 1);
        // The codec is gzip, and the CRC is that of the changed batch.
        compressed.bytes[22] = 1;
        let crc = ottla_wire::batch::crc(&compressed.bytes[21..]);
        compressed.bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        assert_eq!(world.upload(compressed).await.bytes, world.object(".log").await);
    });
}

#[test]
fn deletion_leaves_nothing_and_can_be_repeated() {
    for settings in ["key.prefix=a/b-", LOCAL] {
        run(settings, async |world| {
            let segment = world.upload(Segment::new(0, 2)).await;
            world.storage.aborted(&segment.name).await.unwrap();
            for _ in 0..2 {
                assert_eq!((world.storage.delete(&segment.name).await, world.store.keys()), (Ok(()), vec![]));
            }
            assert!(matches!(world.storage.aborted(&segment.name).await, Err(RemoteError::Missing(_))));
        });
    }
}
