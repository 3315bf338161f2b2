//! Debezium's signals, which start, stop, pause and resume snapshots.

use crate::changes::config::patterns::Patterns;
use crate::changes::database::Row;
use crate::changes::snapshot::{Copier, Kind, Request};
use serde::Deserialize;
use serde_json::Value as Json;

/// The most requests that wait, because the offset stores them.
const REQUESTS_MAX: usize = 1000;

#[derive(Deserialize, Debug)]
pub(super) struct Signal {
    #[serde(default)]
    id: Option<String>,
    #[serde(rename = "type")]
    action: String,
    #[serde(default)]
    data: Json,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "kebab-case")]
struct Details {
    data_collections: Vec<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    additional_conditions: Vec<Condition>,
    message: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Condition {
    data_collection: String,
    filter: String,
}

impl Signal {
    /// Reads a row of the signal table, whose columns are the id, the type and the data.
    pub(super) fn of_row(row: &Row) -> Result<Signal, String> {
        let [id, action, data] = row.as_slice() else {
            return Err("the signal table must have three columns".to_owned());
        };
        let data = data.as_str().filter(|data| !data.trim().is_empty()).map_or(Ok(Json::Null), serde_json::from_str);
        let action = action.as_str().unwrap_or_default().trim().to_owned();
        let data = data.map_err(|error| format!("its data is no JSON: {error}"))?;
        Ok(Signal { id: id.as_str().map(str::to_owned), action, data })
    }

    pub(super) fn apply(self, copier: &mut Copier) -> Result<(), String> {
        let details =
            Option::<Details>::deserialize(self.data).map_err(|error| format!("its data is wrong: {error}"))?;
        let details = details.unwrap_or_default();
        match self.action.as_str() {
            "execute-snapshot" if copier.progress().requests.len() >= REQUESTS_MAX => {
                return Err(format!("{REQUESTS_MAX} snapshots are waiting"));
            }
            "execute-snapshot" => copier.add(details.request(self.id.unwrap_or_default())?),
            "stop-snapshot" => copier.stop(&expressions(&details.data_collections)?),
            "pause-snapshot" => copier.pause(),
            "resume-snapshot" => copier.resume(),
            "log" => tracing::info!(text = details.message, "a signal has arrived"),
            // Debezium writes these around its own chunks.
            "snapshot-window-open" | "snapshot-window-close" => {}
            other => return Err(format!("its type {other} is unknown")),
        }
        Ok(())
    }
}

impl Details {
    fn request(self, id: String) -> Result<Request, String> {
        let kind = match self.kind.as_deref().unwrap_or("incremental").to_ascii_lowercase().as_str() {
            "incremental" => Kind::Incremental,
            "blocking" => Kind::Blocking,
            other => return Err(format!("its type of snapshot is {other}, but must be incremental or blocking")),
        };
        if self.data_collections.is_empty() {
            return Err("its data has no data-collections".to_owned());
        }
        let mut conditions = Vec::new();
        for Condition { data_collection, filter } in self.additional_conditions {
            conditions.push((expression(&data_collection)?, filter));
        }
        Ok(Request { id, kind, tables: expressions(&self.data_collections)?, conditions, ..Request::default() })
    }
}

fn expressions(collections: &[String]) -> Result<Vec<String>, String> {
    collections.iter().map(|collection| expression(collection)).collect()
}

/// Returns the expression for a collection, whose parts are literal if they stand in quotes.
pub(super) fn expression(collection: &str) -> Result<String, String> {
    let parts = collection.trim().split('"').enumerate();
    let expression: String =
        parts.map(|(at, part)| if at % 2 == 1 { ottla_java::pattern::quote(part) } else { part.into() }).collect();
    Patterns::of([&expression]).map(|_| expression)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::TableId;
    use crate::changes::snapshot::Limits;

    fn obey(signals: &[&str]) -> Result<Vec<String>, String> {
        let limits = Limits { initial_rows: 1, incremental_rows: 1, touched_bytes: 1 };
        let mut copier = Copier::new(Default::default(), limits);
        signals.iter().try_for_each(|signal| serde_json::from_str::<Signal>(signal).unwrap().apply(&mut copier))?;
        let tables = ["b", "a+", "aa"].map(|name| TableId::new("s", name)).into();
        Ok(copier.request().map(|it| it.select(tables)).into_iter().flatten().map(|table| table.name).collect())
    }

    #[test]
    fn signals_choose_stop_and_pause_tables() {
        let all = r#"{"type": "execute-snapshot", "data": {"data-collections": ["S..*"], "type": "INCREMENTAL"}}"#;
        let stop = r#"{"type": "stop-snapshot", "data": {"data-collections": ["\"s\".\"a+\""]}}"#;
        assert_eq!(obey(&[all]).unwrap(), ["a+", "aa", "b"]);
        assert_eq!(obey(&[all, stop]).unwrap(), ["aa", "b"]);
        assert!(obey(&[all, r#"{"type": "stop-snapshot"}"#]).unwrap().is_empty());
        assert!(obey(&[all, r#"{"type": "pause-snapshot"}"#]).unwrap().is_empty());
        assert_eq!(obey(&[all, r#"{"type": "pause-snapshot"}"#, r#"{"type": "resume-snapshot"}"#]).unwrap().len(), 3);
    }

    #[test]
    fn wrong_signal_changes_nothing() {
        assert_eq!(obey(&[r#"{"type": "execute-snapshot"}"#]).unwrap_err(), "its data has no data-collections");
        assert!(obey(&[r#"{"type": "execute-snapshot", "data": {"data-collections": ["("]}}"#]).is_err());
    }
}
