//! Fences writers by the order of the topic itself, so that no transaction is needed and Confluent's nodes can take part.
//!
//! A writer begins with a NOOP. The offset of that record is the writer's epoch, which each of its records carries. A record
//! counts only if no other NOOP lies between the two. So its writer had read everything before it, whatever the election said.

use super::{Selection, Skipped, Store, field};
use crate::record::{Key, Record, subject};

/// The header with the writer's epoch, as decimal text. Records of Confluent's nodes lack it, and always count.
pub(crate) const EPOCH_HEADER: &str = "ottla.writer.epoch";

/// A record of the topic.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub(crate) offset: i64,
    pub(crate) timestamp_ms: i64,
    pub(crate) epoch: Option<i64>,
    pub(crate) key: &'a [u8],
    pub(crate) value: Option<&'a [u8]>,
}

impl Store {
    /// Returns the offset of the newest NOOP.
    pub(crate) fn epoch(&self) -> Option<i64> {
        self.epoch
    }

    /// Begins a new epoch at a NOOP, and refuses a record of an older one.
    pub(super) fn admit(&mut self, key: &Key, entry: Entry<'_>) -> Result<(), Skipped> {
        if *key == Key::Noop {
            self.epoch = Some(entry.offset);
            return Ok(());
        }
        if entry.epoch.is_none() || entry.epoch >= self.epoch {
            self.fenced.remove(key);
            return Ok(());
        }
        if let (Key::Schema(subject, _), Some(Ok(id))) = (key, entry.value.map(|value| field(value, "id"))) {
            // Confluent's nodes apply the record, so its id is in use there.
            self.versions.reserve(subject::context(subject), id);
        }
        self.fenced.insert(key.clone());
        Err(Skipped::Fenced)
    }

    /// Returns records that replace the skipped ones with the valid state of their keys, because compaction keeps the newest.
    pub(crate) fn repairs(&self) -> Vec<Record> {
        self.disputed.union(&self.fenced).flat_map(|key| self.valid_records(key)).collect()
    }

    fn valid_records(&self, key: &Key) -> Vec<Record> {
        let valid = match key {
            Key::Schema(subject, number) => self.versions.get(subject, *number, Selection::All).map(Record::version),
            Key::Config(scope) => self.configs.get(scope).map(|config| Record::config(scope, config)),
            Key::Mode(scope) => self.modes.get(scope).map(|mode| Record::mode(scope, *mode)),
            Key::Context(name) => self.contexts.contains(name).then(|| Record::context(name)),
            Key::MaxId(context) => Some(Record::max_id(context, self.versions.max_id(context))),
            // The tombstone also removes an earlier, valid deletion. So each version first gets a record with its own state.
            Key::DeleteSubject(subject) => {
                let versions = self.versions.of(subject, Selection::All).map(Record::version);
                return versions.chain(self.tombstones(key)).collect();
            }
            Key::ClearSubject(_) | Key::Noop => None,
        };
        valid.map_or_else(|| self.tombstones(key), |record| vec![record])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Mode;
    use std::collections::BTreeMap;

    /// A record with its offset and its writer's epoch.
    type Written = (i64, Option<i64>, Record);

    fn version(number: i32, id: i32, kind: &str) -> Record {
        let value = format!(r#"{{"version":{number},"id":{id},"schema":"\"{kind}\""}}"#);
        Record { key: Key::Schema("s".into(), number).encode(), value: Some(value.into()) }
    }

    fn replay<'a>(topic: impl IntoIterator<Item = &'a Written>) -> Store {
        let mut store = Store::default();
        for &(offset, epoch, ref record) in topic {
            let (key, value) = (&record.key[..], record.value.as_deref());
            drop(store.apply(Entry { offset, timestamp_ms: 7, epoch, key, value }));
        }
        store
    }

    fn compacted(topic: &[Written]) -> Vec<&Written> {
        let newest: BTreeMap<_, _> = topic.iter().map(|written| (&written.2.key, written.0)).collect();
        topic.iter().filter(|(offset, _, record)| newest[&record.key] == *offset && record.value.is_some()).collect()
    }

    fn content(store: &Store) -> (Vec<Record>, Mode, usize) {
        let versions = store.versions.of("s", Selection::All).map(Record::version).collect();
        (versions, store.mode("s"), store.contexts().count())
    }

    #[test]
    fn record_of_an_older_epoch_changes_nothing_before_and_after_compaction() {
        let late = [
            version(2, 7, "string"),
            version(3, 7, "string"),
            Record { value: None, ..version(2, 2, "long") },
            Record::mode("s", Mode::Import),
            Record::delete_subject("s", 2),
            Record::clear_subject("s"),
            Record::context(".late"),
        ];
        for late in late {
            let mut topic = vec![
                (0, None, Record::noop()),
                (1, Some(0), version(1, 1, "int")),
                (2, Some(0), Record::delete_subject("s", 1)),
                (3, None, Record::noop()),
                (4, Some(3), version(2, 2, "long")),
                (5, Some(3), Record::mode("s", Mode::Readonly)),
            ];
            let valid = content(&replay(&topic));
            topic.push((6, Some(0), late));
            assert_eq!(content(&replay(&topic)), valid);
            topic.extend((7..).zip(replay(&topic).repairs()).map(|(offset, repair)| (offset, Some(3), repair)));
            assert_eq!(replay(&topic).repairs(), []);
            assert_eq!(content(&replay(compacted(&topic))), valid);
        }
    }

    #[test]
    fn record_without_an_epoch_always_counts() {
        let store = replay(&[(0, None, Record::noop()), (1, None, version(1, 1, "int"))]);
        assert!(store.versions.has("s", Selection::Live));
    }

    #[test]
    fn id_of_a_fenced_record_is_not_given_again() {
        let topic = [(0, None, Record::noop()), (1, None, Record::noop()), (2, Some(0), version(1, 7, "int"))];
        assert_eq!(replay(&topic).versions.max_id(subject::DEFAULT_CONTEXT), 7);
    }
}
