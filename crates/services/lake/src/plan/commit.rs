//! The manifests and the summary of a new snapshot.

use super::names::written_ms;
use crate::format::manifest::{Content, DataFile, Entry, Status};
use crate::format::manifest_list::{FieldRange, ManifestFile};
use crate::format::metadata::Properties;
use crate::format::partition::{Literal, Partitioning};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One of our manifests with fewer files is written again together with new files, so that few manifests exist.
const SMALL_ENTRIES: usize = 64;

/// A manifest with its files that are in the table.
#[derive(Clone)]
pub(crate) struct Manifest {
    pub(crate) file: ManifestFile,
    pub(crate) entries: Arc<[Entry]>,
}

/// The files that a snapshot adds and removes.
#[derive(Clone, Default)]
pub(crate) struct Change {
    pub(crate) added: Vec<Added>,
    pub(crate) removed: BTreeSet<String>,
    /// Whether the table has the same rows afterwards.
    pub(crate) is_rewrite: bool,
}

#[derive(Clone)]
pub(crate) struct Added {
    pub(crate) file: Arc<DataFile>,
    /// The sequence number of its rows, if they are older than the snapshot.
    pub(crate) sequence: Option<i64>,
}

/// The numbers of a new snapshot.
#[derive(Clone, Copy)]
pub(crate) struct Numbers {
    pub(crate) snapshot: i64,
    pub(crate) sequence: i64,
}

/// What one manifest may hold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Class {
    has_deletes: bool,
    pub(crate) spec: i32,
}

pub(crate) struct Plan {
    pub(crate) kept: Vec<Manifest>,
    pub(crate) written: BTreeMap<Class, Vec<Entry>>,
}

impl From<Arc<DataFile>> for Added {
    fn from(file: Arc<DataFile>) -> Added {
        Added { file, sequence: None }
    }
}

pub(crate) fn plan(manifests: &[Manifest], change: &Change, numbers: Numbers) -> Plan {
    let Numbers { snapshot, sequence } = numbers;
    let mut written = BTreeMap::<Class, Vec<Entry>>::new();
    for Added { file, sequence: older } in &change.added {
        let class = Class { has_deletes: file.content != Content::Rows, spec: file.partition.spec };
        let entry = Entry {
            status: Status::Added,
            snapshot,
            sequence: older.unwrap_or(sequence),
            file_sequence: sequence,
            file: file.clone(),
        };
        written.entry(class).or_default().push(entry);
    }
    let mut kept = Vec::new();
    for manifest in manifests.iter().filter(|manifest| !manifest.entries.is_empty()) {
        let class = Class { has_deletes: manifest.file.has_deletes, spec: manifest.file.spec };
        let is_removed = |entry: &Entry| change.removed.contains(&entry.file.path);
        let is_small = manifest.entries.len() < SMALL_ENTRIES && written_ms(&manifest.file.path).is_some();
        if !((is_small && written.contains_key(&class)) || manifest.entries.iter().any(is_removed)) {
            kept.push(manifest.clone());
            continue;
        }
        written.entry(class).or_default().extend(manifest.entries.iter().map(|entry| match is_removed(entry) {
            true => Entry { status: Status::Deleted, snapshot, ..entry.clone() },
            false => Entry { status: Status::Existing, ..entry.clone() },
        }));
    }
    // Readers that take files in this order show the oldest rows first.
    written.values_mut().for_each(|entries| entries.sort_by_key(|entry| entry.sequence));
    Plan { kept, written }
}

/// Returns a written manifest as the manifest list names it.
pub(crate) fn describe(
    path: String,
    bytes: usize,
    entries: &[Entry],
    partitioning: &Partitioning,
    numbers: Numbers,
) -> Manifest {
    let live: Arc<[Entry]> = entries.iter().filter(|entry| entry.status != Status::Deleted).cloned().collect();
    let mut counts = [0; 6];
    for entry in entries {
        let at = [Status::Added, Status::Existing].iter().position(|status| *status == entry.status).unwrap_or(2);
        counts[at] += 1;
        counts[at + 3] += entry.file.rows;
    }
    let ranges = partitioning.sources.iter().enumerate().map(|(at, source)| {
        let values = entries.iter().filter_map(|entry| entry.file.partition.values.get(at));
        let present = values.clone().filter(|value| **value != Literal::Null);
        let bytes = |value: Option<&Literal>| value?.serialize(source.transform.result(source.primitive));
        FieldRange {
            has_null: present.clone().count() < values.count(),
            lower: bytes(present.clone().min()),
            upper: bytes(present.max()),
        }
    });
    let file = ManifestFile {
        path,
        bytes: bytes as i64,
        spec: partitioning.spec.spec_id,
        has_deletes: entries.iter().any(|entry| entry.file.content != Content::Rows),
        sequence: numbers.sequence,
        min_sequence: live.iter().map(|entry| entry.sequence).min().unwrap_or(numbers.sequence),
        snapshot: numbers.snapshot,
        counts,
        ranges: Some(ranges.collect()),
    };
    Manifest { file, entries: live }
}

/// Returns Iceberg's summary of a snapshot.
pub(crate) fn summary(change: &Change, plan: &Plan) -> Properties {
    let mut counts = BTreeMap::<&str, i64>::new();
    let mut count = |names: [&'static str; 3], file: &DataFile| {
        for (name, number) in names.into_iter().zip([1, file.rows, file.bytes]) {
            *counts.entry(name).or_default() += number;
        }
    };
    let kept = plan.kept.iter().flat_map(|manifest| manifest.entries.iter()).map(|entry| (Status::Existing, entry));
    for (status, Entry { file, .. }) in kept.chain(plan.written.values().flatten().map(|entry| (entry.status, entry))) {
        match (status, file.content) {
            (Status::Added, Content::Rows) => count(["added-data-files", "added-records", "added-files-size"], file),
            (Status::Added, _) => count(["added-delete-files", "added-position-deletes", "added-files-size"], file),
            (Status::Deleted, Content::Rows) => {
                count(["deleted-data-files", "deleted-records", "removed-files-size"], file)
            }
            (Status::Deleted, _) => {
                count(["removed-delete-files", "removed-position-deletes", "removed-files-size"], file)
            }
            (Status::Existing, _) => {}
        }
        match (status, file.content) {
            (Status::Deleted, _) => {}
            (_, Content::Rows) => count(["total-data-files", "total-records", "total-files-size"], file),
            (_, Content::PositionDeletes) => {
                count(["total-delete-files", "total-position-deletes", "total-files-size"], file)
            }
            (_, Content::EqualityDeletes) => {
                count(["total-delete-files", "total-equality-deletes", "total-files-size"], file)
            }
        }
    }
    for name in [
        "total-data-files",
        "total-records",
        "total-files-size",
        "total-delete-files",
        "total-position-deletes",
        "total-equality-deletes",
    ] {
        counts.entry(name).or_default();
    }
    let deletes_rows = !change.removed.is_empty() || counts.contains_key("added-delete-files");
    let operation = match (change.is_rewrite, deletes_rows, counts.contains_key("added-data-files")) {
        (true, ..) => "replace",
        (false, false, _) => "append",
        (false, true, true) => "overwrite",
        (false, true, false) => "delete",
    };
    let counts = counts.into_iter().map(|(name, number)| (name.to_owned(), number.to_string()));
    counts.chain([("operation".to_owned(), operation.to_owned())]).collect_tree()
}
