//! The metadata file of a table. What Ottla does not know is kept as it is.

use super::fields::{self, Field};
use super::partition::Spec;
use super::progress::{OFFSETS, OFFSETS_BEFORE, Progress};
use ottla_host::CollectTree;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// The branch that Ottla writes.
pub(crate) const MAIN: &str = "main";
/// The property with which a catalog deletes the metadata files that have left the table's log.
pub(crate) const DELETES_VERSIONS: &str = "write.metadata.delete-after-commit.enabled";

pub(crate) type Properties = BTreeMap<String, String>;

/// The first fields tell any two versions apart.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Metadata {
    pub(crate) format_version: i32,
    pub(crate) table_uuid: String,
    pub(crate) last_updated_ms: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current_snapshot_id: Option<i64>,
    #[serde(default)]
    pub(crate) last_sequence_number: i64,
    pub(crate) location: String,
    pub(crate) last_column_id: i32,
    pub(crate) current_schema_id: i32,
    pub(crate) schemas: Vec<Json>,
    pub(crate) default_spec_id: i32,
    pub(crate) partition_specs: Vec<Spec>,
    pub(crate) last_partition_id: i32,
    #[serde(default)]
    pub(crate) properties: Properties,
    #[serde(default)]
    pub(crate) refs: Map<String, Json>,
    #[serde(default)]
    pub(crate) snapshots: Vec<Snapshot>,
    #[serde(default)]
    snapshot_log: Vec<LogEntry>,
    #[serde(flatten)]
    other: Map<String, Json>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Snapshot {
    pub(crate) snapshot_id: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) parent_snapshot_id: Option<i64>,
    #[serde(default)]
    pub(crate) sequence_number: i64,
    pub(crate) timestamp_ms: i64,
    pub(crate) manifest_list: String,
    #[serde(default)]
    pub(crate) summary: Properties,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) schema_id: Option<i32>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct LogEntry {
    timestamp_ms: i64,
    snapshot_id: i64,
}

/// What one commit changes.
#[derive(Clone, Default)]
pub(crate) struct Update {
    /// The new current schema, with its id.
    pub(crate) schema: Option<Json>,
    pub(crate) last_column_id: i32,
    /// The new default spec, which the table may have had before.
    pub(crate) spec: Option<Spec>,
    /// The new head of `main`.
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) properties: Properties,
    pub(crate) expired: BTreeSet<i64>,
}

impl Metadata {
    /// Returns the metadata of a table without snapshots.
    pub(crate) fn new(uuid: &str, location: &str, fields: &[Field], properties: &Properties, now_ms: i64) -> Metadata {
        let metadata = json!({
            "format-version": 2, "table-uuid": uuid, "last-updated-ms": now_ms, "location": location,
            "last-column-id": fields::last_id(fields), "current-schema-id": 0, "schemas": [fields::schema_json(0, fields)],
            "default-spec-id": 0, "partition-specs": [Spec::default()], "last-partition-id": 999,
            "default-sort-order-id": 0, "sort-orders": [{"order-id": 0, "fields": []}], "properties": properties,
        });
        serde_json::from_value(metadata).expect("the text above has every field")
    }

    pub(crate) fn schema(&self) -> &Json {
        let current = self.schemas.iter().find(|schema| schema["schema-id"] == self.current_schema_id);
        current.unwrap_or(&Json::Null)
    }

    pub(crate) fn number(&self, property: &str) -> Option<i64> {
        self.properties.get(property)?.trim().parse().ok()
    }

    /// Returns whether a property is set, and is not true.
    pub(crate) fn forbids(&self, property: &str) -> bool {
        self.properties.get(property).is_some_and(|text| !text.trim().eq_ignore_ascii_case("true"))
    }

    /// Returns whether a partition spec or a sort order, also a former one, names a column.
    pub(crate) fn arranges_by(&self, id: i32) -> bool {
        let mut sorted = self.list("sort-orders").filter_map(|order| order["fields"].as_array()).flatten();
        sorted.any(|field| field["source-id"] == id) || self.partition_sources().any(|source| source == id)
    }

    /// Returns the time of the oldest metadata file that a catalog still names.
    pub(crate) fn oldest_version_ms(&self) -> Option<i64> {
        self.list("metadata-log").filter_map(|entry| entry["timestamp-ms"].as_i64()).min()
    }

    fn list(&self, name: &str) -> impl Iterator<Item = &Json> {
        self.other.get(name).and_then(Json::as_array).into_iter().flatten()
    }

    fn partition_sources(&self) -> impl Iterator<Item = i32> {
        self.partition_specs.iter().flat_map(|spec| &spec.fields).map(|field| field.source_id)
    }

    /// Returns the newest schema with all columns of a spec. Another program may have dropped them since.
    pub(crate) fn schema_of(&self, spec: &Spec) -> &Json {
        fn has(of: &Json, id: i32) -> bool {
            of["fields"].as_array().into_iter().flatten().any(|field| field["id"] == id || has(&field["type"], id))
        }
        let mut all = [self.schema()].into_iter().chain(self.schemas.iter().rev());
        all.find(|schema| spec.fields.iter().all(|field| has(schema, field.source_id))).unwrap_or(self.schema())
    }

    pub(crate) fn next_schema_id(&self) -> i32 {
        self.schemas.iter().filter_map(|schema| schema["schema-id"].as_i64()).max().unwrap_or(0) as i32 + 1
    }

    pub(crate) fn spec(&self, id: i32) -> Option<&Spec> {
        self.partition_specs.iter().find(|spec| spec.spec_id == id)
    }

    pub(crate) fn snapshot(&self, id: i64) -> Option<&Snapshot> {
        self.snapshots.iter().rev().find(|snapshot| snapshot.snapshot_id == id)
    }

    /// Returns the head of `main`.
    pub(crate) fn current(&self) -> Option<&Snapshot> {
        self.snapshot(self.current_snapshot_id?)
    }

    /// Returns the head of `main` and its ancestors, as far as they are kept.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = &Snapshot> {
        let all = std::iter::successors(self.current(), |snapshot| self.snapshot(snapshot.parent_snapshot_id?));
        all.take(self.snapshots.len())
    }

    /// Returns the progress of the newest snapshot that has one. The property stands in if those have expired.
    pub(crate) fn progress(&self) -> serde_json::Result<Progress> {
        let text = self.ancestors().find_map(|snapshot| snapshot.summary.get(OFFSETS));
        text.or_else(|| self.progress_before_rollback())
            .or(self.properties.get(OFFSETS))
            .map_or(Ok(Progress::default()), |text| serde_json::from_str(text))
    }

    /// After a rollback to another program's snapshot, the property is too new. Our first snapshot after that one knows better.
    fn progress_before_rollback(&self) -> Option<&String> {
        let main: BTreeSet<i64> = self.ancestors().map(|snapshot| snapshot.snapshot_id).collect_tree();
        let branches_off = |snapshot: &&Snapshot| {
            let parents =
                std::iter::successors(snapshot.parent_snapshot_id, |id| self.snapshot(*id)?.parent_snapshot_id);
            parents.take(self.snapshots.len()).any(|id| main.contains(&id))
        };
        let ours = self.snapshots.iter().filter(|snapshot| snapshot.summary.contains_key(OFFSETS_BEFORE));
        ours.filter(branches_off).min_by_key(|snapshot| snapshot.sequence_number)?.summary.get(OFFSETS_BEFORE)
    }

    /// Returns the next version.
    pub(crate) fn updated(&self, update: &Update, now_ms: i64) -> Metadata {
        let mut next = self.clone();
        next.last_updated_ms = now_ms.max(self.last_updated_ms + 1);
        next.last_column_id = self.last_column_id.max(update.last_column_id);
        next.properties.extend(update.properties.clone());
        if let Some(schema) = &update.schema {
            next.current_schema_id = self.next_schema_id();
            next.schemas.push(schema.clone());
        }
        if let Some(spec) = &update.spec {
            next.default_spec_id = spec.spec_id;
            next.last_partition_id =
                spec.fields.iter().map(|field| field.field_id).fold(self.last_partition_id, i32::max);
            next.partition_specs.extend(self.spec(spec.spec_id).is_none().then(|| spec.clone()));
        }
        if let Some(snapshot) = &update.snapshot {
            next.add_snapshot(snapshot);
        }
        if !update.expired.is_empty() {
            next.expire(&update.expired);
        }
        next
    }

    fn add_snapshot(&mut self, snapshot: &Snapshot) {
        let Snapshot { snapshot_id, timestamp_ms, .. } = *snapshot;
        self.current_snapshot_id = Some(snapshot_id);
        self.last_sequence_number = snapshot.sequence_number;
        self.last_updated_ms = self.last_updated_ms.max(timestamp_ms);
        self.refs.insert(MAIN.to_owned(), self.main_at(snapshot_id));
        self.snapshots.push(snapshot.clone());
        self.snapshot_log.push(LogEntry { timestamp_ms, snapshot_id });
    }

    /// Returns the reference `main` with another head.
    pub(crate) fn main_at(&self, snapshot_id: i64) -> Json {
        let mut main =
            self.refs.get(MAIN).filter(|main| main.is_object()).cloned().unwrap_or(json!({"type": "branch"}));
        main["snapshot-id"] = json!(snapshot_id);
        main
    }

    fn expire(&mut self, expired: &BTreeSet<i64>) {
        self.snapshots.retain(|snapshot| !expired.contains(&snapshot.snapshot_id));
        // A gap in the log would send a query by time to the wrong snapshot.
        let last_gone = self.snapshot_log.iter().rposition(|entry| expired.contains(&entry.snapshot_id));
        self.snapshot_log.drain(..last_gone.map_or(0, |at| at + 1));
        self.refs.retain(|_, reference| reference["snapshot-id"].as_i64().is_none_or(|id| !expired.contains(&id)));
        let of_specs = self.partition_specs.iter().filter_map(|spec| self.schema_of(spec)["schema-id"].as_i64());
        let of_snapshots = self.snapshots.iter().filter_map(|snapshot| snapshot.schema_id).map(i64::from);
        let used: BTreeSet<i64> = of_snapshots.chain(of_specs).collect_tree();
        let is_used = |id: i64| id >= self.current_schema_id.into() || used.contains(&id);
        self.schemas.retain(|schema| schema["schema-id"].as_i64().is_none_or(is_used));
        for name in ["statistics", "partition-statistics"] {
            if let Some(Json::Array(files)) = self.other.get_mut(name) {
                files.retain(|file| file["snapshot-id"].as_i64().is_none_or(|id| !expired.contains(&id)));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Metadata, OFFSETS, OFFSETS_BEFORE, Properties, Snapshot, Update};

    fn offsets(next: i64) -> String {
        format!(r#"{{"topic-id":"t","partitions":{{"0":[{next},0]}}}}"#)
    }

    fn with(metadata: &Metadata, id: i64, summary: Properties) -> Metadata {
        let properties = summary.clone().into_iter().filter(|(name, _)| name == OFFSETS).collect();
        let snapshot = Snapshot {
            snapshot_id: id,
            parent_snapshot_id: metadata.current_snapshot_id,
            sequence_number: id,
            timestamp_ms: id,
            manifest_list: String::new(),
            summary,
            schema_id: None,
        };
        metadata.updated(&Update { snapshot: Some(snapshot), properties, ..Update::default() }, id)
    }

    #[test]
    fn rollback_to_a_foreign_snapshot_returns_to_its_offsets_although_ours_have_expired() {
        let next = |metadata: &Metadata| metadata.progress().unwrap().partitions[&0].offset;
        let ours =
            with(&Metadata::new("u", "/t", &[], &Properties::new(), 0), 1, [(OFFSETS.into(), offsets(5))].into());
        let foreign =
            with(&ours, 2, Properties::new()).updated(&Update { expired: [1].into(), ..Update::default() }, 2);
        let mut later = with(&foreign, 3, [(OFFSETS.into(), offsets(9)), (OFFSETS_BEFORE.into(), offsets(5))].into());
        assert_eq!([next(&foreign), next(&later)], [5, 9]);
        later.current_snapshot_id = Some(2);
        assert_eq!(next(&later), 5);
    }
}
