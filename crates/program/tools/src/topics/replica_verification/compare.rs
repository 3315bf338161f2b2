//! Compares replicas record by record, or key by key if they are compacted.

use super::reader::{RecordDigest, ReplicaProblem, ReplicaReader};
use std::collections::BTreeMap;

/// Most comparisons of a compacted partition that is being written.
const ROUNDS_MAX: usize = 5;

/// The newest record of each key that is not deleted.
type KeyTable = BTreeMap<u64, RecordDigest>;
/// What each replica has in the place of one record.
type RecordVersions = Vec<Option<RecordDigest>>;

/// Compares all records.
pub(super) fn records(readers: &mut [ReplicaReader<'_>]) -> Result<(), ReplicaProblem> {
    let end = highest_end(readers)?;
    loop {
        let versions: RecordVersions =
            readers.iter_mut().map(|reader| reader.next_before(end)).collect::<Result<_, _>>()?;
        if differ(&versions) {
            return Err(ReplicaProblem::Differs(format!(
                "the records differ. At the first difference, {}",
                describe(readers, &versions)
            )));
        }
        if versions.iter().all(Option::is_none) {
            return Ok(());
        }
    }
}

/// Compares the newest value of each key. A replica may have dropped a value for the sake of a record behind the compared end. So a
/// difference counts only if the records written since then leave it as it is.
pub(super) fn tables(readers: &mut [ReplicaReader<'_>]) -> Result<(), ReplicaProblem> {
    let mut tables = vec![KeyTable::new(); readers.len()];
    let mut former = BTreeMap::new();
    for _ in 0..ROUNDS_MAX {
        let end = highest_end(readers)?;
        for (reader, table) in readers.iter_mut().zip(&mut tables) {
            read_into(table, reader, end)?;
        }
        let found = differences(&tables);
        let mut lasting = found.iter().filter(|(key, versions)| former.get(*key) == Some(*versions));
        if let Some((_, versions)) = lasting.next() {
            let count = 1 + lasting.count();
            return Err(ReplicaProblem::Differs(format!(
                "keys that differ: {count}. For one of them, {}",
                describe(readers, versions)
            )));
        }
        if found.is_empty() {
            return Ok(());
        }
        former = found;
    }
    Err(ReplicaProblem::Changing)
}

fn highest_end(readers: &mut [ReplicaReader<'_>]) -> Result<i64, ReplicaProblem> {
    readers.iter_mut().try_fold(0, |end, reader| Ok(reader.stable_end()?.max(end)))
}

fn read_into(table: &mut KeyTable, reader: &mut ReplicaReader<'_>, end: i64) -> Result<(), ReplicaProblem> {
    while let Some(record) = reader.next_before(end)? {
        // Compaction removes records without a key.
        let Some(key) = record.key else { continue };
        if record.is_tombstone {
            table.remove(&key);
        } else {
            table.insert(key, record);
        }
    }
    Ok(())
}

fn differences(tables: &[KeyTable]) -> BTreeMap<u64, RecordVersions> {
    let versions = |key: &u64| (*key, tables.iter().map(|table| table.get(key).copied()).collect::<RecordVersions>());
    tables.iter().flat_map(KeyTable::keys).map(versions).filter(|(_, versions)| differ(versions)).collect()
}

fn differ(versions: &[Option<RecordDigest>]) -> bool {
    versions.windows(2).any(|pair| pair[0] != pair[1])
}

fn describe(readers: &[ReplicaReader<'_>], versions: &[Option<RecordDigest>]) -> String {
    let parts = readers.iter().zip(versions).map(|(ReplicaReader { broker, .. }, version)| match version {
        Some(record) => format!(
            "broker {broker} has offset {} (hash {:08x})",
            record.offset,
            (record.content ^ record.key.unwrap_or(0)) >> 32
        ),
        None => format!("broker {broker} has no record"),
    });
    parts.collect::<Vec<_>>().join(", ")
}
