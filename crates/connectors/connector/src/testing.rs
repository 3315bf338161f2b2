//! Tests a connector without a broker, by dropping it after every step as a crash would. Call it on a tokio runtime.

use crate::plugin::{AnyReader, AnySink, AnySource, AnyWriter, OpenWriter};
use crate::{Batch, Done, Fault, OldName, Properties, Record, Room, Settings, Sink, Source, TopicPartition, sleep};
use ottla_host::CollectTree;
use serde_json::Value as Json;
use std::sync::Arc;
use std::time::Duration;

/// A source that has more polls in one partition counts as endless.
const POLLS_MAX: usize = 10_000;
/// The empty batches, one each second, after which a writer must have stored everything.
const EMPTY_BATCHES_MAX: usize = 60;

/// Reads each partition twice, up to its first empty poll: once straight, and once with a crash before and after each
/// commit. Rooms are full with one record. Returns the records.
///
/// # Errors
/// The source has a fault, or the two readings differ in topics or keys or values.
pub async fn read_with_crashes<S: Source>(settings: &[(&str, &str)]) -> Done<Vec<Record>> {
    let (config, mut all) = (properties(S::OLD_NAMES, settings)?, Vec::new());
    let partitions = AnySource::partitions(&S::open(S::Settings::read(&config)?).await?).await?;
    for partition in &partitions {
        let expected = read_straight::<S>(&config, partition).await?;
        let found = read_crashing::<S>(&config, partition, expected.len()).await?;
        let content = |records: &[Record], at| {
            records.get(at).map(|it: &Record| (it.topic.clone(), it.key.clone(), it.value.clone()))
        };
        if let Some(at) = (0..=expected.len()).find(|at| content(&expected, *at) != content(&found, *at)) {
            let (expected, found) = (expected.get(at), found.get(at));
            return Err(Fault::Stuck(format!(
                "record {at} of {partition} is {found:?} after crashes, but {expected:?} without"
            )));
        }
        all.extend(found);
    }
    Ok(all)
}

async fn read_straight<S: Source>(config: &Properties, partition: &Json) -> Done<Vec<Record>> {
    let source = S::open(S::Settings::read(config)?).await?;
    let (mut reader, mut records) = (AnySource::read(&source, partition, None).await?, Vec::new());
    for _ in 0..POLLS_MAX {
        match poll(&mut *reader).await? {
            (polled, None) if polled.is_empty() => return Ok(records),
            (polled, _) => records.extend(polled),
        }
    }
    Err(Fault::Stuck(format!("{partition} has no end within {POLLS_MAX} polls; test with less data")))
}

async fn read_crashing<S: Source>(config: &Properties, partition: &Json, expected: usize) -> Done<Vec<Record>> {
    let (mut committed, mut records) = (None, Vec::new());
    for is_committed in [false, true].repeat(POLLS_MAX) {
        let source = S::open(S::Settings::read(config)?).await?;
        let mut reader = AnySource::read(&source, partition, committed.as_ref()).await?;
        if let Some(cursor) = &committed {
            reader.committed(cursor).await?;
        }
        let (polled, cursor) = poll(&mut *reader).await?;
        if (polled.is_empty() && cursor.is_none()) || records.len() > expected {
            break;
        }
        if is_committed {
            records.extend(polled);
            committed = cursor.or(committed);
        }
    }
    Ok(records)
}

async fn poll(reader: &mut dyn AnyReader) -> Done<(Vec<Record>, Option<Json>)> {
    let mut room = Room::new(1);
    let cursor = reader.poll(&mut room).await?;
    Ok((room.records, cursor))
}

/// Writes records as the offsets 0, 1, … of partition 0 of the first record's topic, with a crash before and after each
/// commit. Afterwards the target of an exactly-once sink has each record once, which the caller checks.
///
/// # Errors
/// The sink has a fault, rejects a record, or never reports all records as stored.
pub async fn write_with_crashes<S: Sink>(settings: &[(&str, &str)], records: &[Record]) -> Done {
    let Some(first) = records.first() else { return Ok(()) };
    let (config, place, last) =
        (properties(S::OLD_NAMES, settings)?, TopicPartition::new(&*first.topic, 0), records.len() as i64);
    let mut committed = 0;
    let mut announcement = None;
    for (end, is_committed) in (1..=last).flat_map(|end| [(end, false), (end, true)]) {
        let sink = S::open(S::Settings::read(&config)?).await?;
        let (mut writer, stored): OpenWriter = AnySink::write(&sink, &place, Some(ottla_wire::Uuid([1; 16]))).await?;
        let wanted = stored.unwrap_or(committed)..end;
        let batch = (0..).zip(records).filter(|(offset, _)| wanted.contains(offset));
        let batch = batch.map(|(offset, record)| (offset, Record { partition: Some(0), ..record.clone() })).collect();
        let safe = put_whole(&mut *writer, Batch::new(batch, end), &mut committed, &mut announcement).await?;
        if is_committed {
            committed = safe.clamp(committed, end);
        }
        for _ in 0..EMPTY_BATCHES_MAX {
            if is_committed && end == last && committed < last {
                sleep(Duration::from_secs(1)).await;
                let empty = Batch::new(Vec::new(), end);
                committed = put_whole(&mut *writer, empty, &mut committed, &mut announcement).await?;
            }
        }
    }
    if committed < last {
        Err(Fault::Stuck(format!("the writer has stored only {committed} of {last} records")))
    } else {
        Ok(())
    }
}

/// Calls `put` until nothing is put off, and commits each new announcement on the way.
async fn put_whole(
    writer: &mut dyn AnyWriter,
    mut batch: Batch,
    committed: &mut i64,
    announcement: &mut Option<Arc<str>>,
) -> Done<i64> {
    batch.announcement.clone_from(announcement);
    loop {
        let safe = writer.put(&mut batch).await?;
        if batch.announcement != *announcement {
            announcement.clone_from(&batch.announcement);
            *committed = safe.clamp(*committed, batch.end);
        }
        if !std::mem::take(&mut batch.is_put_off) {
            return Ok(safe);
        }
    }
}

fn properties(old_names: &[OldName], settings: &[(&str, &str)]) -> Done<Properties> {
    let written = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect_tree();
    OldName::resolve(old_names, &written).map_err(Fault::stuck)
}
