//! Uploads and deletions.

use crate::world::{LOCAL, PACKED, Segment, run};
use ottla_objects::testing::Rates;
use ottla_tier::storage::{Limits, RemoteError};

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
