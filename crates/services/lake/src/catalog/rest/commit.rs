//! The requirements and the updates of a commit.

use crate::format::metadata::{MAIN, Metadata, Update};
use serde_json::{Value as Json, json};

pub(super) fn requirements(base: &Metadata, update: &Update) -> Vec<Json> {
    let head = base.current().map(|current| current.snapshot_id);
    let mut all = vec![
        json!({"type": "assert-table-uuid", "uuid": base.table_uuid}),
        json!({"type": "assert-ref-snapshot-id", "ref": MAIN, "snapshot-id": head}),
        json!({"type": "assert-current-schema-id", "current-schema-id": base.current_schema_id}),
    ];
    if update.schema.is_some() {
        all.push(json!({"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.last_column_id}));
    }
    if update.spec.is_some() {
        all.push(json!({"type": "assert-default-spec-id", "default-spec-id": base.default_spec_id}));
        all.push(
            json!({"type": "assert-last-assigned-partition-id", "last-assigned-partition-id": base.last_partition_id}),
        );
    }
    // Removing a snapshot also removes its references, so none may have moved onto one.
    for (name, reference) in base.refs.iter().filter(|(name, _)| !update.expired.is_empty() && *name != MAIN) {
        all.push(json!({"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": reference["snapshot-id"]}));
    }
    all
}

pub(super) fn updates(base: &Metadata, update: &Update) -> Vec<Json> {
    let mut all = Vec::new();
    if let Some(schema) = &update.schema {
        all.push(json!({"action": "add-schema", "schema": schema, "last-column-id": update.last_column_id}));
        all.push(json!({"action": "set-current-schema", "schema-id": -1}));
    }
    if let Some(spec) = &update.spec {
        let is_new = base.spec(spec.spec_id).is_none();
        all.extend(is_new.then(|| json!({"action": "add-spec", "spec": spec})));
        all.push(json!({"action": "set-default-spec", "spec-id": if is_new { -1 } else { spec.spec_id }}));
    }
    if let Some(snapshot) = &update.snapshot {
        let mut main = base.main_at(snapshot.snapshot_id);
        main["action"] = json!("set-snapshot-ref");
        main["ref-name"] = json!(MAIN);
        all.extend([json!({"action": "add-snapshot", "snapshot": snapshot}), main]);
    }
    all.extend(
        (!update.properties.is_empty()).then(|| json!({"action": "set-properties", "updates": update.properties})),
    );
    for (name, reference) in &base.refs {
        let has_expired = reference["snapshot-id"].as_i64().is_some_and(|id| update.expired.contains(&id));
        all.extend(has_expired.then(|| json!({"action": "remove-snapshot-ref", "ref-name": name})));
    }
    // Older catalogs take only one snapshot in such an update.
    all.extend(update.expired.iter().map(|id| json!({"action": "remove-snapshots", "snapshot-ids": [id]})));
    all
}
