//! A damaged object gives an error, and never wrong records.

use crate::world::{LOCAL, Segment, consume, read_from, run};
use ottla_objects::testing::Rates;
use ottla_tier::storage::RemoteError;
use std::time::Duration;

/// The bytes of a batch that hold its leader epoch. No checksum of Kafka's covers them.
const EPOCH: std::ops::Range<usize> = 12..16;

#[test]
fn any_changed_byte_of_the_log_gives_an_error_behind_intact_batches() {
    run("", async |mut world| {
        let segment = world.upload(Segment::of(64, [64, 66, 68], 1)).await;
        let size = segment.bytes.len() / 3;
        for (at, bit) in
            (0..segment.bytes.len()).filter(|at| !EPOCH.contains(&(at % size))).flat_map(|at| [(at, 1), (at, 64)])
        {
            let mut damaged = segment.bytes.clone();
            damaged[at] ^= bit;
            world.replace(&world.key(".log"), damaged).await;
            world.restart();
            let (bytes, error) = consume(&world.host, &world.storage, &[&segment], 64).await;
            assert!(
                matches!(error, Some(RemoteError::Damaged(_))) && bytes == segment.bytes[..at / size * size],
                "byte {at}: {error:?}"
            );
        }
    });
}

#[test]
fn any_changed_byte_of_manifest_or_indexes_gives_an_error_or_the_right_result() {
    run("compression.enabled=true", async |mut world| {
        let segment = world.upload(Segment::of(0, [0, 2, 4], 1)).await;
        let aborted = world.storage.aborted(&segment.name).await.unwrap();
        for suffix in [".rsm-manifest", ".indexes"] {
            let intact = world.object(suffix).await.to_vec();
            for at in 0..intact.len() {
                let mut damaged = intact.clone();
                damaged[at] ^= 1;
                world.replace(&world.key(suffix), damaged).await;
                world.restart();
                let (bytes, error) = consume(&world.host, &world.storage, &[&segment], 3).await;
                assert!(error.is_some() || bytes == segment.bytes_from(3), "{suffix} {at}");
                assert!(
                    !world.storage.aborted(&segment.name).await.is_ok_and(|found| found != aborted),
                    "{suffix} {at}"
                );
            }
            world.replace(&world.key(suffix), intact).await;
        }
    });
}

#[test]
fn index_that_points_behind_an_offset_does_not_skip_records() {
    run(LOCAL, async |world| {
        let mut segment = Segment::new(0, 200);
        segment.indexes.offset = [10_u32, 150 * 1079].map(u32::to_be_bytes).concat().into();
        let segment = world.upload(segment).await;
        assert!(matches!(world.storage.read(&segment.name, &read_from(20)).await, Err(RemoteError::Damaged(_))));
    });
}

#[test]
fn short_object_is_damage() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 20)).await;
        world.replace(&world.key(".log"), segment.bytes[..18 * 1079].to_vec()).await;
        assert!(matches!(consume(&world.host, &world.storage, &[&segment], 0).await.1, Some(RemoteError::Damaged(_))));
    });
}

#[test]
fn damage_on_the_way_is_mended_by_one_more_download() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 2)).await;
        let damaged = [&segment.bytes[..100], &[9], &segment.bytes[101..]].concat();
        world.replace(&world.key(".log"), damaged).await;
        world.slow_down();
        world.host.within(Duration::from_millis(1), world.storage.read(&segment.name, &read_from(0))).await;
        world.host.sleep(Duration::from_millis(100)).await;
        world.replace(&world.key(".log"), segment.bytes.clone()).await;
        assert_eq!(world.storage.read(&segment.name, &read_from(0)).await.unwrap().bytes, segment.bytes);
    });
}

#[test]
fn lasting_damage_is_reported_by_a_slow_store_too_and_ends_with_a_repair() {
    run("", async |world| {
        let segment = world.upload(Segment::new(0, 2)).await;
        world.replace(&world.key(".log"), vec![1; segment.bytes.len()]).await;
        world.faults.set_rates(Rates { delay: Duration::from_secs(2), ..Rates::default() });
        let before = world.faults.requests();
        for _ in 0..10 {
            assert!(matches!(
                consume(&world.host, &world.storage, &[&segment], 0).await.1,
                Some(RemoteError::Damaged(_))
            ));
        }
        assert_eq!(world.faults.requests() - before, 4);
        world.replace(&world.key(".log"), segment.bytes.clone()).await;
        world.host.sleep(Duration::from_secs(10)).await;
        assert_eq!(consume(&world.host, &world.storage, &[&segment], 0).await, (segment.bytes.clone(), None));
    });
}
