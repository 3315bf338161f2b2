//! Reads only those records of a table that `WHERE key = …` can select.
//!
//! The query still gets records of the topic, read with the user's login, and applies its masks and its whole `WHERE` to them.

use super::dispatch::SqlSession;
use crate::catalog::{Partitioner, Relation};
use crate::define::SqlCatalog;
use crate::error::Checked;
use crate::finite::SelectedKey;
use crate::stored::{INDEXING_TASK, KeyLocation, TableKeys};
use data_encoding::BASE64URL_NOPAD;
use ottla_client::Client;
use ottla_client::data::Part;
use ottla_net::http::Method;
use ottla_search::Cursor;
use ottla_search::ordered::{Merge, Step};
use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};

/// So many offsets are read as fast as a worker responds.
const SCANNED_OFFSETS_MAX: i64 = 2000;
/// Located records that are closer than this are read by the same fetches.
const GAP_OFFSETS_MAX: i64 = 1000;

/// The records of one key of a table.
pub(super) struct KeyRead {
    topic: String,
    keys: TableKeys,
    wanted: Vec<u8>,
    offsets: KeyRanges,
}

#[derive(PartialEq, Debug)]
enum KeyRanges {
    /// Whole partitions, which are merged as a scan does it.
    Scanned(Cursor),
    /// The records that an index names, and the rest of their partition from `rest.start` on.
    Located { partition: i32, offsets: BTreeSet<i64>, rest: Range<i64> },
}

impl SqlSession {
    /// Returns the read of one key, or None if the whole topic has to be scanned.
    pub(super) fn key_read(
        &self,
        SelectedKey { table, values }: &SelectedKey,
        catalog: &SqlCatalog,
    ) -> Checked<Option<KeyRead>> {
        // A masked key is compared as its placeholder.
        let is_masked = self.topics.masks.as_ref().is_some_and(|masks| masks(&table.topic).touches(Part::Key));
        let Some(keys) = TableKeys::of(table).filter(|_| !is_masked) else { return Ok(None) };
        let Some(wanted) = keys.of_values(values) else { return Ok(None) };
        let query = catalog.exact(&table.name)?.and_then(|entry| entry.query.as_ref());
        let topic = self.topics.existing(&table.topic)?;
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let partitioner = table.partitioner.or(query.map(|_| Partitioner::Murmur2));
        let home = partitioner.and_then(|partitioner| partitioner.partition(&wanted, count));
        let mut all = self.topics.offsets(&topic)?.wanted;
        let mut locations = None;
        if let Some(query) = query.filter(|_| all.count() > SCANNED_OFFSETS_MAX) {
            locations = self.locate(&query.name, &wanted);
            locations.take_if(|found| found.iter().any(|it| it.topic_id != topic.id.to_string()));
            // The index may be ahead of the earlier ends.
            all = self.topics.offsets(&topic)?.wanted;
        }
        let offsets = ranges(all, home, is_placed(table, count), locations.as_deref());
        Ok(Some(KeyRead { topic: table.topic.clone(), keys, wanted, offsets }))
    }

    /// Asks the worker that runs a query. Without its response, the topic is scanned, which gives the same rows.
    fn locate(&self, query: &str, key: &[u8]) -> Option<Vec<KeyLocation>> {
        let action = format!("/tasks/{INDEXING_TASK}/locations?key={}", BASE64URL_NOPAD.encode(key));
        serde_json::from_value(self.connect.call(Method::GET, query, &action, None).ok()??).ok()
    }
}

/// Whether a key has always belonged to the same partition.
fn is_placed(table: &Relation, partitions: i32) -> bool {
    table.partitions == partitions
}

/// Chooses what is read of `all` offsets. `home` is the partition of the key.
fn ranges(mut all: Cursor, home: Option<i32>, is_placed: bool, locations: Option<&[KeyLocation]>) -> KeyRanges {
    let is_elsewhere = |it: &KeyLocation| Some(it.partition) != home && !it.offsets.is_empty();
    let Some(home) = home.filter(|_| is_placed && !locations.is_some_and(|all| all.iter().any(is_elsewhere))) else {
        return KeyRanges::Scanned(all);
    };
    all.0.retain(|(partition, _)| *partition == home);
    let location = locations.into_iter().flatten().find(|it| it.partition == home);
    match (location, &all.0[..]) {
        (Some(location), [(_, log)]) if (log.start..=log.end).contains(&location.end) => {
            let offsets = location.offsets.iter().copied().filter(|offset| (log.start..location.end).contains(offset));
            KeyRanges::Located { partition: home, offsets: offsets.collect(), rest: location.end..log.end }
        }
        _ => KeyRanges::Scanned(all),
    }
}

impl KeyRanges {
    /// Returns what is read, one after the other.
    fn cursors(&self) -> Vec<Cursor> {
        let (partition, offsets, rest) = match self {
            KeyRanges::Scanned(all) => return vec![all.clone()],
            KeyRanges::Located { partition, offsets, rest } => (*partition, offsets, rest),
        };
        let mut ranges: Vec<Range<i64>> = Vec::new();
        for range in offsets.iter().map(|offset| *offset..offset + 1).chain([rest.clone()]).filter(|it| !it.is_empty())
        {
            match ranges.last_mut() {
                Some(last) if range.start - last.end < GAP_OFFSETS_MAX => last.end = range.end,
                Some(_) | None => ranges.push(range),
            }
        }
        ranges.into_iter().map(|range| Cursor(vec![(partition, range)])).collect()
    }

    /// A record between two located ones may be a row whose deletion is not read.
    fn has(&self, offset: i64) -> bool {
        match self {
            KeyRanges::Scanned(_) => true,
            KeyRanges::Located { offsets, rest, .. } => offset >= rest.start || offsets.contains(&offset),
        }
    }
}

impl KeyRead {
    /// Like [`Merge::run`], with only the records of the key.
    pub(super) fn run<T>(
        mut self,
        client: &Client,
        take: &mut dyn FnMut(Step<'_>) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T>, ottla_client::RequestError> {
        let mut form = Vec::new();
        for cursor in self.offsets.cursors() {
            let flow = Merge::new(client, &[(&self.topic, &cursor)], true).run(&mut |step| {
                let Step::Record(record) = &step else { return take(step) };
                let own = record.key.and_then(|key| key.get(..key.len().checked_sub(self.keys.window_bytes)?));
                form.clear();
                let is_wanted = own.and_then(|own| self.keys.append(own, &mut form)).is_some() && form == self.wanted;
                if is_wanted && self.offsets.has(record.offset) { take(step) } else { ControlFlow::Continue(()) }
            })?;
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

#[cfg(test)]
mod tests;
