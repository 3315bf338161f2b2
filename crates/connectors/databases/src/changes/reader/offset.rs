//! The fields of the offset that concern snapshots: ours, and those that Debezium reads and writes.

use super::signal::expression;
use crate::changes::database::Offset;
use crate::changes::snapshot::{Cut, FirstProgress, Kind, Progress, Request};
use ottla_connector::{Done, Fault};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The copier's progress, as text, because Kafka allows no nested values in an offset.
const PROGRESS: &str = "ottla_snapshot";
/// The progress of the first snapshot.
const FIRST: &str = "ottla_first_copy";
/// The transactions whose changes the first snapshot contains.
const CUT: &str = "ottla_cut";
/// It is set if the offset has no position, because no changes were streamed.
pub(super) const UNSTREAMED: &str = "ottla_unstreamed";
/// The next offset in the topic of signals.
pub(super) const NEXT_SIGNAL: &str = "ottla_next_signal";

/// A table of an incremental snapshot that Debezium has begun.
#[derive(Deserialize)]
struct Collection {
    #[serde(rename = "incremental_snapshot_collections_id")]
    id: String,
    #[serde(rename = "incremental_snapshot_collections_additional_condition")]
    condition: Option<String>,
}

/// Returns the stored progress. The tables of an incremental snapshot of Debezium are copied from their start.
pub(super) fn progress(offset: &Offset) -> Done<Progress> {
    let mut progress: Progress = parse(offset, PROGRESS)?.unwrap_or_default();
    let collections: Vec<Collection> = parse(offset, "incremental_snapshot_collections")?.unwrap_or_default();
    let id = offset.get("incremental_snapshot_correlation_id").and_then(Json::as_str).unwrap_or_default();
    let mut request = Request { id: id.to_owned(), kind: Kind::Incremental, ..Request::default() };
    for Collection { id, condition } in collections {
        let name = id.replace('"', "");
        // Debezium may write the database before the schema.
        let short = name.split_once('.').map(|(_, rest)| rest).filter(|rest| rest.contains('.')).unwrap_or(&name);
        let tables = expression(&format!("\"{name}\"|\"{short}\"")).map_err(Fault::Stuck)?;
        request.conditions.extend(condition.filter(|text| !text.is_empty()).map(|text| (tables.clone(), text)));
        request.tables.push(tables);
    }
    progress.requests.extend((!request.tables.is_empty()).then_some(request));
    Ok(progress)
}

pub(super) fn first(offset: &Offset) -> Done<Option<FirstProgress>> {
    parse(offset, FIRST)
}

pub(super) fn cut(offset: &Offset) -> Done<Option<Cut>> {
    parse(offset, CUT)
}

/// Returns whether the offset was written in the middle of an initial snapshot.
pub(super) fn is_in_snapshot(offset: &Offset) -> bool {
    let is = |name: &str, word: &str| offset.get(name).is_some_and(|value| value.to_string().trim_matches('"') == word);
    let is_complete = is("snapshot_completed", "true") || is("last_snapshot_record", "true");
    (is("snapshot", "INITIAL") || is("snapshot", "true")) && !is_complete
}

/// Stores the progress. During an initial snapshot, the offset makes Debezium begin one of its own.
pub(super) fn save(progress: &Progress, first: Option<&FirstProgress>, cut: Option<&Cut>, offset: &mut Offset) -> Done {
    offset.retain(|name, _| {
        !matches!(name.as_str(), "snapshot" | "snapshot_completed" | "last_snapshot_record" | PROGRESS | FIRST | CUT)
            && !name.starts_with("incremental_snapshot_")
    });
    if first.is_some() || progress.is_initial() {
        offset.extend([("snapshot".to_owned(), "INITIAL".into()), ("snapshot_completed".to_owned(), false.into())]);
    }
    store(offset, PROGRESS, Some(progress).filter(|progress| **progress != Progress::default()))?;
    store(offset, FIRST, first)?;
    store(offset, CUT, cut)
}

fn store(offset: &mut Offset, name: &str, value: Option<&impl Serialize>) -> Done {
    offset.extend(value.map(serde_json::to_string).transpose()?.map(|text| (name.to_owned(), text.into())));
    Ok(())
}

fn parse<'a, T: Deserialize<'a>>(offset: &'a Offset, name: &str) -> Done<Option<T>> {
    let parsed = offset.get(name).and_then(Json::as_str).map(serde_json::from_str).transpose();
    parsed
        .map_err(|error| Fault::Stuck(format!("the field {name} of the stored offset is damaged ({error}); remove it")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::TableId;
    use serde_json::json;

    fn offset(json: Json) -> Offset {
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn only_an_incomplete_initial_snapshot_counts() {
        assert!(is_in_snapshot(&offset(json!({"snapshot": "INITIAL", "snapshot_completed": false}))));
        assert!(is_in_snapshot(&offset(json!({"snapshot": true, "last_snapshot_record": false}))));
        assert!(!is_in_snapshot(&offset(json!({"snapshot": "INITIAL", "snapshot_completed": true}))));
        assert!(!is_in_snapshot(&offset(json!({"snapshot": true, "last_snapshot_record": true}))));
        assert!(!is_in_snapshot(&offset(json!({"snapshot": "INCREMENTAL", "snapshot_completed": false}))));
    }

    #[test]
    fn first_snapshot_in_chunks_goes_on_behind_its_last_chunk() {
        let text = r#"{"requests":[{"id":"6fdadde0-f14a-40d9-9d20-80b4098777fc","kind":"First","tables":[".*"],"stopped":[],
            "conditions":[],"place":{"table":{"namespace":"public","name":"b"},"key":["id"],"after":["761"],"rows":761},
            "rows":761}],"is_paused":false,"cover":null}"#;
        let stored =
            offset(json!({"lsn": 1, "snapshot": "INITIAL", "snapshot_completed": false, "ottla_snapshot": text}));
        let taken = progress(&stored).unwrap();
        let tables = ["a", "b", "c"].map(|name| TableId::new("public", name));
        assert_eq!(taken.requests[0].select(tables.to_vec()), tables[1..]);
        assert_eq!(serde_json::to_value(taken).unwrap(), serde_json::from_str::<Json>(text).unwrap());
        assert_eq!(first(&stored).unwrap(), None);
    }

    #[test]
    fn incremental_snapshot_of_debezium_is_taken_over_once_and_unknown_fields_stay() {
        let tables = json!([{"incremental_snapshot_collections_id": "shop.public.a"}]).to_string();
        let mut stored = offset(json!({"incremental_snapshot_collections": tables, "later": 1}));
        let taken = progress(&stored).unwrap();
        let selected = taken.requests[0].select(vec![TableId::new("public", "a"), TableId::new("public", "b")]);
        assert_eq!(selected, [TableId::new("public", "a")]);
        save(&taken, None, None, &mut stored).unwrap();
        assert_eq!((progress(&stored).unwrap(), &stored["later"]), (taken, &json!(1)));
    }
}
