//! Records: written, read from any place, and hidden if their transaction was aborted.

use crate::programs::world::{World, read, within};
use ottla_client::{CommitError, Event, NewRecord, Partitions, Start};
use std::time::Duration;

#[tokio::test]
async fn records_of_every_codec_come_back_whole_and_in_order() {
    let world = World::new("codecs", 1).await;
    let mut reader = world.client.reader().topics(["codecs"]).start_at(Start::Earliest).start().await.unwrap();
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let producer = world.client.producer().set("compression.type", codec).start().await.unwrap();
        for number in 0..1000 {
            let record = NewRecord::to("codecs").key(number).value(codec).header("h", b"x").header("h", b"");
            drop(producer.enqueue(record).await.unwrap());
        }
        producer.close().await.unwrap();
        for number in 0..1000 {
            let record = within(reader.next()).await.unwrap().unwrap();
            assert_eq!((record.key::<i32>().unwrap(), record.value::<&str>().unwrap()), (number, codec));
            let headers: Vec<_> = record.headers.iter().map(|header| (header.key, header.value)).collect();
            assert_eq!(headers, [(&b"h"[..], Some(&b"x"[..])), (&b"h"[..], Some(&b""[..]))]);
        }
    }
}

#[tokio::test]
async fn reader_seeks_pauses_and_finds_offsets_by_time() {
    let world = World::new("sought", 2).await;
    world.write(0, 0..5).await;
    world.write(1, 10..12).await;
    let (zero, one) = (world.place(0), world.place(1));
    let mut reader = world.client.reader().start().await.unwrap();
    reader.assign(&Partitions::from([zero.clone()]), Start::Offset(3));
    assert_eq!(read(&mut reader, 2).await, [3, 4]);
    assert!(reader.seek(&zero, Start::Time(0)) && !reader.seek(&one, Start::Earliest));
    assert_eq!(read(&mut reader, 1).await, [0]);
    reader.pause(&Partitions::from([zero.clone()]));
    reader.assign(&Partitions::from([one.clone()]), Start::Earliest);
    assert_eq!(read(&mut reader, 2).await, [10, 11], "the rest of a batch in hand waits as well");
    reader.resume(&Partitions::from([zero.clone()]));
    assert_eq!(read(&mut reader, 4).await, [1, 2, 3, 4]);
    assert_eq!((reader.lag(&zero), reader.position(&zero).unwrap().offset), (Some(0), 5));
    assert!(matches!(reader.commit().await, Err(CommitError::NoGroup)));
}

#[tokio::test]
async fn lag_is_known_of_a_partition_that_was_given_up_and_taken_back_without_news() {
    let world = World::new("taken-back", 1).await;
    world.write(0, 0..3).await;
    let place = world.place(0);
    let places = Partitions::from([place.clone()]);
    let mut reader = world.client.reader().start().await.unwrap();
    reader.assign(&places, Start::Offset(3));
    for _ in 0..2 {
        let known = async {
            while reader.lag(&place) != Some(0) {
                let event = reader.next_event_within(Duration::from_millis(20)).await.unwrap();
                assert!(!matches!(event, Some(Event::Records(_))), "{event:?}");
            }
        };
        tokio::time::timeout(Duration::from_secs(60), known).await.expect("the broker says where the log ends");
        // The broker holds a fetch, whose answer is for what was assigned before.
        reader.unassign(&places);
        reader.assign(&places, Start::Offset(3));
        assert_eq!(reader.lag(&place), None);
    }
}

#[tokio::test]
async fn read_committed_shows_no_aborted_record_and_positions_pass_them() {
    let world = World::new("aborted", 1).await;
    let place = world.place(0);
    let record = |value| NewRecord::to(&world.topic).partition(0).value(value);
    let mut producer = world.client.transactional("aborting-writer").start().await.unwrap();
    for (value, is_committed) in [("1", true), ("2", false), ("3", true), ("4", false)] {
        let transaction = producer.begin().await.unwrap();
        transaction.send(record(value)).await.unwrap();
        if is_committed {
            assert!(transaction.commit().await.unwrap().is_committed());
        } else {
            transaction.abort().await.unwrap();
        }
    }
    let mut reader = world.client.reader().set("isolation.level", "read_committed").start().await.unwrap();
    reader.assign(&Partitions::from([place.clone()]), Start::Earliest);
    assert_eq!(read(&mut reader, 2).await, [1, 3]);
    // Four records and four markers; nothing is left to read behind the last aborted one.
    while reader.position(&place).unwrap().offset < 8 {
        let event = reader.next_event_within(Duration::from_millis(20)).await.unwrap();
        assert!(!matches!(event, Some(Event::Records(_))), "{event:?}");
    }
    assert_eq!(reader.lag(&place), Some(0));
}

#[tokio::test]
async fn own_partitioner_chooses_for_records_that_name_no_partition() {
    let world = World::new("own-partitioner", 3).await;
    let by_length = |_: &str, key: Option<&[u8]>, count: i32| Some(count - i32::try_from(key?.len()).ok()?);
    let producer = world.client.producer().partitioner(by_length).start().await.unwrap();
    let record = |key| NewRecord::to(&world.topic).key(key).value("x");
    for (record, partition) in [(record("a"), 2), (record("abc"), 0), (record("a").partition(1), 1)] {
        assert_eq!(producer.send(record).await.unwrap().partition, partition);
    }
    assert!(matches!(producer.send(record("")).await, Err(ottla_client::SendError::NoPartition { count: 3, .. })));
    producer.send(NewRecord::to(&world.topic).value("x")).await.unwrap();
}

#[tokio::test]
async fn statistics_show_the_backlog_of_a_producer_and_the_traffic_of_its_client() {
    let world = World::new("statistics", 1).await;
    let producer = world.client.producer().set("linger.ms", 60_000).start().await.unwrap();
    drop(producer.enqueue(NewRecord::to(&world.topic).value(&"x".repeat(5000))).await.unwrap());
    let waiting = producer.statistics();
    assert!(waiting.records == 1 && waiting.waiting_batches == 1 && waiting.waiting_bytes >= 5000, "{waiting:?}");
    producer.flush().await.unwrap();
    let brokers = world.client.statistics();
    let is_used = |it: &ottla_client::BrokerStatistics| it.connects > 0 && it.bytes_sent > 5000 && it.responses > 0;
    assert!(brokers.values().any(is_used), "{brokers:?}");
}
