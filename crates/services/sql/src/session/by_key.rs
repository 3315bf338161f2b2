//! Reads only those records of a table that `WHERE key = …` or a list of keys can select.
//!
//! The query still gets records of the topic, read with the user's login, and applies its masks and its whole `WHERE` to them.

use super::records::{ClusterRecords, TableAccess};
use crate::catalog::{Partitioner, Relation};
use crate::error::Checked;
use crate::finite::SelectedKeys;
use crate::formats::{PartWriter, SchemaHeaders};
use crate::stored::{KeyLocation, TableKeys};
use ottla_client::data::Part;
use ottla_client::{Client, Record};
use ottla_connector::Value;
use ottla_search::Cursor;
use ottla_search::ordered::{Merge, Step};
use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};

/// So many offsets are read as fast as a worker locates one key.
const SCANNED_OFFSETS_MAX: i64 = 1000;
/// Located records that are closer than this are read by the same fetches.
const GAP_OFFSETS_MAX: i64 = 1000;
/// The size of a fetch is guessed from its offsets. A broker always sends a whole batch.
const RECORD_BYTES: usize = 256;

/// The records of some keys of a table.
pub(super) struct KeyRead {
    topic: String,
    keys: TableKeys,
    wanted: BTreeSet<Vec<u8>>,
    offsets: KeyRanges,
}

/// What is known about the partitions and the offsets of one key.
struct KeyPlaces {
    /// The partition to which it belongs.
    home: Option<i32>,
    locations: Option<Vec<KeyLocation>>,
}

#[derive(PartialEq, Debug)]
enum KeyRanges {
    /// Whole partitions, which are merged as a scan does it.
    Scanned(Cursor),
    Located(Vec<LocatedRecords>),
}

/// The records that an index names, and the rest of their partition.
#[derive(PartialEq, Debug)]
struct LocatedRecords {
    partition: i32,
    offsets: BTreeSet<i64>,
    rest: Range<i64>,
}

impl ClusterRecords<'_> {
    /// Returns the read of some keys, or None if the whole topic has to be scanned.
    pub(super) fn key_read(&self, selected: &SelectedKeys, access: TableAccess<'_>) -> Checked<Option<KeyRead>> {
        let SelectedKeys { table, values } = selected;
        let query = access.catalog.exact(&table.name)?.and_then(|entry| entry.query.as_ref());
        // A masked key is compared as its placeholder. Other producers than a query may use any schema for a key.
        let is_masked = self.topics.masks.as_ref().is_some_and(|masks| masks(&table.topic).touches(Part::Key));
        let keys = TableKeys::of(table, &self.topics.schemas);
        let Some(keys) = keys.filter(|keys| !is_masked && (keys.is_written_form || query.is_some())) else {
            return Ok(None);
        };
        let Some(wanted) = values.iter().map(|key| keys.of_values(key)).collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        // The index tells whether a key exists, so it is only for a login that may read the topic.
        let log = query.map(|_| self.topics.readable_log(&table.topic)).transpose()?.flatten();
        let is_large = log.is_some_and(|log| log.offsets.count() / SCANNED_OFFSETS_MAX > wanted.len() as i64);
        let locate =
            |query: &str| wanted.iter().map(|key| access.connect.locate(query, key)).collect::<Option<Vec<_>>>();
        let mut located = query.filter(|_| is_large).and_then(|query| locate(&query.name)).into_iter().flatten();
        // The ends are read last, because the index may be ahead of earlier ones.
        let (topic, all) = if table.is_view { self.start_of_view(&table.topic) } else { self.start_of(&table.topic) }?;
        let partitioner = table.partitioner.or(query.map(|_| Partitioner::Murmur2));
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let topic_id = topic.id.to_string();
        let places = values.iter().zip(&wanted).map(|(values, form)| {
            let locations = located.next().filter(|found| found.iter().all(|it| it.topic_id == topic_id));
            let written = match keys.is_written_form || count == 1 {
                true => Some(form.clone()),
                // An earlier schema may have put the key elsewhere, which only the index shows.
                false => locations.as_ref().and_then(|_| self.written_key(table, values)),
            };
            KeyPlaces { home: partitioner.zip(written).and_then(|(it, key)| it.partition(&key, count)), locations }
        });
        let offsets = ranges(all, table.partitions == count, &Vec::from_iter(places));
        Ok(Some(KeyRead { topic: table.topic.clone(), keys, wanted: wanted.into_iter().collect(), offsets }))
    }

    fn written_key(&self, table: &Relation, values: &[Value]) -> Option<Vec<u8>> {
        PartWriter::new((&table.topic, Part::Key), &table.key, &*self.topics.schemas).ok()?.write(values).ok()?
    }
}

/// Chooses what is read of `all` offsets. `is_placed` says whether a key has always belonged to the same partition.
fn ranges(mut all: Cursor, is_placed: bool, keys: &[KeyPlaces]) -> KeyRanges {
    let homes = keys.iter().map(|key| key.only_partition().filter(|_| is_placed)).collect::<Option<BTreeSet<i32>>>();
    let Some(homes) = homes else { return KeyRanges::Scanned(all) };
    all.0.retain(|(partition, _)| homes.contains(partition));
    let located = all.0.iter().map(|(partition, log)| LocatedRecords::of(*partition, log, keys)).collect::<Option<_>>();
    located.map_or(KeyRanges::Scanned(all), KeyRanges::Located)
}

impl KeyPlaces {
    fn only_partition(&self) -> Option<i32> {
        let is_elsewhere = |it: &KeyLocation| Some(it.partition) != self.home && !it.offsets.is_empty();
        self.home.filter(|_| !self.locations.iter().flatten().any(is_elsewhere))
    }
}

impl LocatedRecords {
    /// Returns None if the index is missing, or does not fit the log.
    fn of(partition: i32, log: &Range<i64>, keys: &[KeyPlaces]) -> Option<LocatedRecords> {
        let mut located = LocatedRecords { partition, offsets: BTreeSet::new(), rest: log.end..log.end };
        for key in keys.iter().filter(|key| key.home == Some(partition)) {
            let location = key.locations.iter().flatten().find(|it| it.partition == partition);
            let location = location.filter(|it| (log.start..=log.end).contains(&it.end))?;
            located.offsets.extend(location.offsets.iter().filter(|offset| (log.start..location.end).contains(offset)));
            located.rest.start = located.rest.start.min(location.end);
        }
        Some(located)
    }

    fn cursors(&self) -> impl Iterator<Item = Cursor> {
        let records = self.offsets.range(..self.rest.start).map(|offset| *offset..offset + 1);
        let mut ranges: Vec<Range<i64>> = Vec::new();
        for range in records.chain([self.rest.clone()]).filter(|it| !it.is_empty()) {
            match ranges.last_mut() {
                Some(last) if range.start - last.end < GAP_OFFSETS_MAX => last.end = range.end,
                Some(_) | None => ranges.push(range),
            }
        }
        ranges.into_iter().map(|range| Cursor(vec![(self.partition, range)]))
    }
}

impl KeyRanges {
    /// Returns what is read, one after the other.
    fn cursors(&self) -> Vec<Cursor> {
        match self {
            KeyRanges::Scanned(all) => vec![all.clone()],
            KeyRanges::Located(all) => all.iter().flat_map(LocatedRecords::cursors).collect(),
        }
    }

    /// A record between two located ones may be a row whose deletion is not read.
    fn has(&self, Record { partition, offset, .. }: &Record<'_>) -> bool {
        match self {
            KeyRanges::Scanned(_) => true,
            KeyRanges::Located(all) => all
                .iter()
                .any(|it| it.partition == *partition && (*offset >= it.rest.start || it.offsets.contains(offset))),
        }
    }
}

impl KeyRead {
    /// Like [`Merge::run`], with only the records of the keys.
    pub(super) fn run<T>(
        mut self,
        client: &Client,
        take: &mut dyn FnMut(Step<'_>) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T>, ottla_client::RequestError> {
        let mut form = Vec::new();
        for cursor in self.offsets.cursors() {
            let bytes = usize::try_from(cursor.count()).unwrap_or(usize::MAX).saturating_mul(RECORD_BYTES);
            let merge = Merge::new(client, &[(&self.topic, &cursor)], true).fetching_at_most(bytes);
            let flow = merge.run(&mut |step| match &step {
                Step::Record(record) if !self.is_wanted(record, &mut form) => ControlFlow::Continue(()),
                _ => take(step),
            })?;
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// If the registry is down, the query gets the record, and reports that.
    fn is_wanted(&mut self, record: &Record<'_>, form: &mut Vec<u8>) -> bool {
        let own = record.key.and_then(|key| key.get(..key.len().checked_sub(self.keys.window_bytes)?));
        let Some(own) = own.filter(|_| self.offsets.has(record)) else { return false };
        let headers = SchemaHeaders::of(record.headers.iter().map(|header| (header.key, header.value)), Part::Key);
        form.clear();
        self.keys.append(own, headers, form).map_or(true, |is_readable| is_readable && self.wanted.contains(form))
    }
}

#[cfg(test)]
mod tests;
