//! The content of the registry in memory. Only records of the topic change it, so all nodes agree at the same offset.

mod fence;
mod imports;
mod versions;

pub(crate) use fence::{EPOCH_HEADER, Entry};
pub(crate) use versions::{LATEST, Selection, Versions};

use crate::record::subject::{self, DEFAULT_CONTEXT, GLOBAL_SCOPE};
use crate::record::{Config, Key, Mode, Record, Version};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, from_slice};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Default)]
pub(crate) struct Store {
    pub(crate) versions: Versions,
    pub(crate) configs: BTreeMap<String, Config>,
    pub(crate) modes: BTreeMap<String, Mode>,
    /// All contexts but the default one.
    contexts: BTreeSet<String>,
    /// Keys that the topic has with other bytes than [`Key::encode`] returns.
    spellings: BTreeMap<Key, Vec<Vec<u8>>>,
    /// Keys whose newest record was skipped for its id. Compaction would keep that record.
    disputed: BTreeSet<Key>,
    /// Keys whose newest record was skipped for its writer's epoch.
    fenced: BTreeSet<Key>,
    /// The offset of the newest NOOP.
    epoch: Option<i64>,
    /// The registrations and the soft deletions that were read, by the name of their format.
    pub(crate) created: BTreeMap<&'static str, u64>,
    pub(crate) deleted: BTreeMap<&'static str, u64>,
}

/// Why a record has not changed the store.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Skipped {
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] serde_json::Error),
    #[error("its id {0} belongs to another schema")]
    IdTaken(i32),
    #[error("another node had taken over from its writer")]
    Fenced,
}

impl Store {
    /// Applies the next record of the topic.
    pub(crate) fn apply(&mut self, entry: Entry<'_>) -> Result<(), Skipped> {
        let Entry { key: key_bytes, value, timestamp_ms, .. } = entry;
        let Some(key) = Key::decode(key_bytes)? else { return Ok(()) };
        self.admit(&key, entry)?;
        if key.encode() != key_bytes {
            let spellings = self.spellings.entry(key.clone()).or_default();
            spellings.retain(|spelling| spelling != key_bytes);
            spellings.extend(value.map(|_| key_bytes.to_vec()));
        }
        match value {
            Some(value) => self.put(key, value, timestamp_ms)?,
            None => self.remove(key),
        }
        Ok(())
    }

    fn put(&mut self, key: Key, value: &[u8], timestamp_ms: i64) -> Result<(), Skipped> {
        match key {
            Key::Schema(subject, number) => match from_slice(value) {
                Ok(version) => self.put_version(Version { subject, number, timestamp_ms, ..version })?,
                Err(error) => {
                    // Other nodes may be able to read the schema, so that its id is in use.
                    self.versions.reserve(subject::context(&subject), field(value, "id")?);
                    return Err(error.into());
                }
            },
            Key::Config(scope) => {
                let mut config: Config = from_slice(value)?;
                config.unknown.shift_remove("subject");
                self.configs.insert(scope, config);
            }
            Key::Mode(scope) => drop(self.modes.insert(scope, field(value, "mode")?)),
            Key::DeleteSubject(subject) => {
                let last = field(value, "version")?;
                for version in self.versions.of(&subject, Selection::Live).filter(|version| version.number <= last) {
                    *self.deleted.entry(version.schema_type.name()).or_default() += 1;
                }
                self.versions.soft_delete(&subject, last);
            }
            Key::ClearSubject(scope) => {
                let deleted: Vec<Key> =
                    self.versions.cleared_by(&scope, Selection::Deleted).map(Version::key).collect();
                deleted.into_iter().for_each(|key| self.remove(key));
            }
            Key::Context(name) => drop(self.contexts.insert(name)),
            Key::MaxId(context) => self.versions.reserve(&context, field(value, "maxId")?),
            Key::Noop => {}
        }
        Ok(())
    }

    /// The first record with an id decides its schema, so a deposed writer cannot change the meaning of an id.
    fn put_version(&mut self, version: Version) -> Result<(), Skipped> {
        let place = version.key();
        if self
            .versions
            .with_id(version.context(), version.id)
            .next()
            .is_some_and(|first| first.schema != version.schema)
        {
            self.disputed.insert(place);
            return Err(Skipped::IdTaken(version.id));
        }
        self.disputed.remove(&place);
        let counts = if version.deleted { &mut self.deleted } else { &mut self.created };
        *counts.entry(version.schema_type.name()).or_default() += 1;
        self.versions.insert(Version { guid: version.digest(), ..version });
        Ok(())
    }

    fn remove(&mut self, key: Key) {
        match key {
            Key::Schema(subject, number) => {
                self.versions.remove(&subject, number);
                self.disputed.remove(&Key::Schema(subject, number));
            }
            Key::Config(scope) => drop(self.configs.remove(&scope)),
            Key::Mode(scope) => drop(self.modes.remove(&scope)),
            Key::Context(name) => drop(self.contexts.remove(&name)),
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::MaxId(_) | Key::Noop => {}
        }
    }

    /// Returns a tombstone for each spelling of a key. A record in a forgotten spelling would return after compaction.
    pub(crate) fn tombstones(&self, key: &Key) -> Vec<Record> {
        let others = self.spellings.get(key).into_iter().flatten().cloned();
        others.chain([key.encode()]).map(|key| Record { key, value: None }).collect()
    }

    /// Returns the records that delete a version permanently. Its id is never given again, even after compaction.
    pub(crate) fn erasure(&self, version: &Version) -> Vec<Record> {
        let is_highest = version.id == self.versions.max_id(version.context());
        let reservation = is_highest.then(|| Record::max_id(version.context(), version.id));
        reservation.into_iter().chain(self.tombstones(&version.key())).collect()
    }

    /// Exempts the records skipped so far for their ids from [`Store::repairs`]: a start does not rewrite the history of other registries.
    pub(crate) fn forget_disputes(&mut self) {
        self.disputed.clear();
    }

    /// Returns whether a record is a version that the store lacks, as after a race between two writers.
    pub(crate) fn lacks(&self, record: &Record) -> bool {
        let Ok(Some(Key::Schema(subject, number))) = Key::decode(&record.key) else { return false };
        let stored = self.versions.get(&subject, number, Selection::All);
        record.value.is_some() && stored.map(Record::version).as_ref() != Some(record)
    }

    /// Returns all contexts, the default one first.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = &str> {
        std::iter::once(DEFAULT_CONTEXT).chain(self.contexts.iter().map(String::as_str))
    }

    /// Returns the subjects that a read tries in turn. A subject without a context is also looked for in all others.
    pub(crate) fn search_path(&self, subject: &str) -> impl Iterator<Item = String> {
        let count = if subject::context(subject) == DEFAULT_CONTEXT { usize::MAX } else { 1 };
        self.contexts().take(count).map(move |context| subject::within(context, subject))
    }

    /// Returns the config that holds in a scope.
    pub(crate) fn config(&self, scope: &str) -> Config {
        match (self.configs.get(scope), self.configs.get("")) {
            (Some(own), Some(top)) => own.clone().inherit(top),
            (None, _) | (_, None) => nearest(&self.configs, scope).cloned().unwrap_or_default(),
        }
    }

    /// Returns the mode that holds in a scope.
    pub(crate) fn mode(&self, scope: &str) -> Mode {
        let overriding = self.modes.get("").filter(|mode| **mode == Mode::ReadonlyOverride);
        overriding.or_else(|| nearest(&self.modes, scope)).copied().unwrap_or(Mode::Readwrite)
    }
}

/// Returns the entry of a scope, else that of its context, else the global one.
fn nearest<'m, T>(entries: &'m BTreeMap<String, T>, scope: &str) -> Option<&'m T> {
    [scope, &subject::join(subject::context(scope), ""), GLOBAL_SCOPE].into_iter().find_map(|scope| entries.get(scope))
}

fn field<T: DeserializeOwned>(value: &[u8], name: &str) -> serde_json::Result<T> {
    T::deserialize(from_slice::<Map<String, Value>>(value)?.remove(name).unwrap_or_default())
}
