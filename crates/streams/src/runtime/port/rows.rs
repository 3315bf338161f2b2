//! The rows of stores as text, for readers who do not know their types.

use super::report::View;
use crate::runtime::KeyHost;
use crate::runtime::query::{QueryError, Reading, Rows};
use crate::runtime::topics::TaskId;
use crate::runtime::worker::Shared;
use crate::serve::{Age, Found};
use crate::stores::{Bases, Row, Store, StoreKind, StoreSpec, session_rows, window_rows};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::partition_of_key;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde_json::{Value, json};
use std::ops::Bound;
use std::sync::Arc;

/// Rows of one page.
const PAGE_ROWS: usize = 100;
const MOVING: &str =
    "the task of the key moves to another instance: try again, or add stale=true to take what a standby has";

impl Shared {
    /// Returns which instance has the bytes of a key. None as long as the task of the key moves.
    pub(in crate::runtime) fn host_of(&self, spec: &StoreSpec, key: &[u8]) -> Option<KeyHost> {
        let plan = &*self.common.topology.0;
        let group = plan.group_with(&spec.name)?;
        if plan.is_global(&plan.groups[group]) {
            return Some(KeyHost { server: self.options.server.clone(), is_this: true, partition: 0 });
        }
        let partition = partition_of_key(key, self.common.shape.newest().groups[group].tasks)?;
        let (holder, server) = self.hosts.of(TaskId { group, partition })?;
        Some(KeyHost { server, is_this: holder == self.process, partition })
    }

    /// Returns a store that rows can be shown of. Joins and suppressions keep rows that mean nothing to others.
    fn shown(&self, name: &str) -> Option<&StoreSpec> {
        self.common.topology.0.stores.iter().filter(|spec| is_shown(spec)).find(|spec| spec.name == name)
    }

    fn read(
        &self,
        store: &str,
        age: Age,
        reading: impl Fn(&Store) -> Rows + Send + Sync + 'static,
    ) -> Result<Rows, QueryError> {
        let reading: Reading = Arc::new(reading);
        match age {
            Age::Newest => self.queries.newest(store, &reading),
            Age::Stale => self.queries.stale(store, &reading),
        }
    }
}

fn is_shown(spec: &StoreSpec) -> bool {
    match spec.kind {
        StoreKind::Rows | StoreKind::Versioned(_) | StoreKind::Windows(_) | StoreKind::Sessions(_) => true,
        StoreKind::Waiting(_)
        | StoreKind::Records(_)
        | StoreKind::Unmatched
        | StoreKind::Withheld
        | StoreKind::Subscriptions => false,
    }
}

impl View {
    /// Returns the names of the stores.
    pub(in crate::runtime) fn names(&self) -> String {
        let stores = self.0.common.topology.0.stores.iter().filter(|spec| is_shown(spec));
        let names: Vec<&str> = stores.map(|spec| spec.name.as_str()).collect();
        format!("{:#}\n", json!({ "stores": names }))
    }

    /// Returns the rows of a key, which are several for windows and sessions. A standby returns what it has if the rows may be old.
    pub(in crate::runtime) fn row(&self, store: &str, key: &[u8], age: Age) -> Found {
        let Some(spec) = self.0.shown(store) else { return Found::Missing };
        let elsewhere = match self.0.host_of(spec, key) {
            Some(holder) if holder.is_this => None,
            // Ports of other machines that only these reach may have the address of this one. It would lead to itself for ever.
            Some(holder) if holder.server.is_empty() || holder.server == self.0.options.server => Some(Found::Unnamed),
            Some(holder) => Some(Found::Elsewhere(holder.server)),
            None => Some(Found::Later(MOVING.to_owned())),
        };
        match (elsewhere, age) {
            (None, _) => self.row_here(spec, key, age),
            (Some(elsewhere), Age::Newest) => elsewhere,
            (Some(elsewhere), Age::Stale) => match self.row_here(spec, key, age) {
                Found::Page(rows) => Found::Page(rows),
                Found::Missing | Found::Later(_) | Found::Elsewhere(_) | Found::Unnamed => elsewhere,
            },
        }
    }

    fn row_here(&self, spec: &StoreSpec, key: &[u8], age: Age) -> Found {
        let bytes = key.to_vec();
        let rows = self.0.read(&spec.name, age, move |store| match store.spec.kind {
            StoreKind::Windows(_) => window_rows(store, &bytes, 0, i64::MAX),
            StoreKind::Sessions(_) => session_rows(store, &bytes, 0, i64::MAX),
            _ => store.with(&bytes, |row| (bytes.clone(), row.clone())).into_iter().collect(),
        });
        match rows {
            Ok(rows) if rows.is_empty() => Found::Missing,
            Ok(rows) => Found::Page(page(spec, &rows, None)),
            Err(error) => Found::Later(error.to_string()),
        }
    }

    /// Returns the rows of this instance behind a key, and where the next page begins.
    pub(in crate::runtime) fn rows(&self, store: &str, after: Option<Vec<u8>>, age: Age) -> Found {
        let Some(spec) = self.0.shown(store) else { return Found::Missing };
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        match self.0.read(store, age, move |store| store.page(&from, &Bound::Unbounded, PAGE_ROWS)) {
            Ok(mut rows) => {
                rows.truncate(PAGE_ROWS);
                let last = rows.last().filter(|_| rows.len() == PAGE_ROWS);
                let stale = if age == Age::Stale { "&stale=true" } else { "" };
                let next = last.map(|(key, _)| format!("/stores/{store}?after={}{stale}", escaped(key)));
                Found::Page(page(spec, &rows, next.as_deref()))
            }
            Err(error) => Found::Later(error.to_string()),
        }
    }
}

fn page(spec: &StoreSpec, rows: &Rows, next: Option<&str>) -> String {
    let formats = Store::new(spec.clone(), String::new(), None, Bases::default());
    let row = |(key, row): &(Vec<u8>, Row)| {
        let (key, window) = formats.split(key);
        let mut shown = json!({ "key": shown(key), "value": shown(&row.value) });
        if let Some((start, end)) = window {
            shown["window"] = json!([start, end]);
        }
        shown
    };
    let rows: Vec<Value> = rows.iter().map(row).collect();
    format!("{:#}\n", json!({ "rows": rows, "next": next }))
}

/// Returns bytes as what they most likely are: JSON, a text, a number, or else base64.
fn shown(bytes: &[u8]) -> Value {
    let text = std::str::from_utf8(bytes).ok().filter(|text| !text.chars().any(char::is_control));
    let document = text.filter(|text| text.starts_with(['{', '['])).and_then(|text| serde_json::from_str(text).ok());
    match (document, text, <[u8; 8]>::try_from(bytes)) {
        (Some(document), _, _) => document,
        (None, Some(text), _) => json!(text),
        (None, None, Ok(number)) => json!(i64::from_be_bytes(number)),
        (None, None, Err(_)) => json!(STANDARD.encode(bytes)),
    }
}

/// Returns bytes as a part of an address.
fn escaped(bytes: &[u8]) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    percent_encode(bytes, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::{escaped, shown};
    use serde_json::json;

    #[test]
    fn bytes_are_shown_as_what_they_most_likely_are() {
        assert_eq!(shown(b"{\"a\":1}"), json!({ "a": 1 }));
        assert_eq!(shown("Zürich".as_bytes()), json!("Zürich"));
        assert_eq!(shown(&7i64.to_be_bytes()), json!(7));
        assert_eq!(shown(&[0, 1]), json!("AAE="));
        assert_eq!(escaped("a/ü".as_bytes()), "a%2F%C3%BC");
    }
}
