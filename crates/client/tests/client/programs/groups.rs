//! Members of groups.

use crate::programs::world::{PROTOCOLS, World, read, within};
use ottla_client::{Batch, Start};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

#[tokio::test]
async fn group_goes_on_where_the_last_consumer_has_finished() {
    for protocol in PROTOCOLS {
        let world = World::new(&format!("goes-on-{}", protocol.1), 1).await;
        world.write(0, 0..10).await;
        let mut first = world.join(protocol).await;
        assert_eq!(read(&mut first, 4).await, [0, 1, 2, 3]);
        // Nobody has asked for the record behind 3, so that it is not finished.
        first.close().await.unwrap();
        let mut second = world.join(protocol).await;
        assert_eq!(read(&mut second, 7).await, [3, 4, 5, 6, 7, 8, 9]);
        second.commit().await.unwrap();
        second.close().await.unwrap();
        world.write(0, 10..12).await;
        let mut third = world.join(protocol).await;
        assert_eq!(read(&mut third, 2).await, [10, 11]);
    }
}

#[tokio::test]
async fn two_members_share_the_partitions_and_lose_no_record() {
    for protocol in PROTOCOLS {
        let world = World::new(&format!("shared-{}", protocol.1), 4).await;
        let mut first = world.join(protocol).await;
        world.write(0, [0]).await;
        assert_eq!(read(&mut first, 1).await, [0]);
        let is_done = AtomicBool::new(false);
        let second = async {
            let mut second = world.join(protocol).await;
            let values = read(&mut second, 1).await;
            second.commit().await.unwrap();
            let partitions = second.assignment().len();
            second.close().await.unwrap();
            is_done.store(true, Ordering::Relaxed);
            (partitions, values)
        };
        let (mut seen, mut next) = (BTreeSet::new(), 1);
        // The first member asks for records all the time, so that it lets partitions go.
        let others = async {
            while !is_done.load(Ordering::Relaxed) {
                for partition in 0..4 {
                    world.write(partition, [next]).await;
                    next += 1;
                }
                while let Ok(record) = tokio::time::timeout(Duration::from_millis(100), first.next()).await {
                    seen.insert(record.unwrap().unwrap().value::<&str>().unwrap().parse::<u32>().unwrap());
                }
            }
        };
        let ((partitions, values), ()) = within(Box::pin(async { tokio::join!(second, others) })).await;
        assert!((1..=3).contains(&partitions), "{partitions}");
        seen.extend(values);
        while seen.len() < (next - 1) as usize {
            seen.extend(read(&mut first, 1).await);
        }
        while first.assignment().len() < 4 {
            drop(tokio::time::timeout(Duration::from_millis(20), first.next()).await);
        }
    }
}

#[tokio::test]
async fn partitions_are_worked_on_side_by_side_and_each_in_its_order() {
    let world = World::new("side-by-side", 4).await;
    for partition in 0..4 {
        world.write(partition, 0..50).await;
    }
    let seen: Arc<Mutex<BTreeMap<i32, Vec<i64>>>> = Arc::default();
    let log = seen.clone();
    let is_done = async move {
        while log.lock().unwrap().values().map(Vec::len).sum::<usize>() < 200 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let builder =
        world.client.consumer("side-by-side").topics(["side-by-side"]).start_at(Start::Earliest).until(is_done);
    let mut consumer = builder.set("max.poll.records", 7).start().await.unwrap();
    let mut failures = 1;
    let mut work = |batch: Batch| {
        let (log, fails) = (seen.clone(), std::mem::take(&mut failures) == 1);
        async move {
            tokio::task::yield_now().await;
            if fails {
                return Err("the first one fails");
            }
            let offsets = batch.records().map(|record| record.offset);
            log.lock().unwrap().entry(batch.partition()).or_default().extend(offsets);
            Ok(())
        }
    };
    let failed = within(consumer.run(3, &mut work)).await.unwrap_err();
    assert_eq!(failed.to_string(), "the first one fails");
    within(consumer.run(3, &mut work)).await.unwrap();
    let in_order: Vec<i64> = (0..50).collect();
    assert!(seen.lock().unwrap().values().all(|offsets| *offsets == in_order), "{seen:?}");
    let all = consumer.assignment();
    consumer.close().await.unwrap();
    let reader = world.client.consumer("side-by-side").start().await.unwrap();
    let committed = reader.committed(&all).await.unwrap();
    assert_eq!(committed.values().map(|one| one.offset).collect::<Vec<_>>(), [50; 4]);
}
