//! What the stores hold in the end.

use crate::judge::scenario::Scenario;
use crate::judge::text::token;
use ottla_streams::TestDriver;
use std::collections::BTreeSet;

/// Returns `= STORE KEY VALUE @TIMESTAMP` for each row, store by store. Stores that joins keep for themselves are seen in their
/// changelogs only.
pub(crate) fn stored(driver: &TestDriver, scenario: &Scenario, description: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for store in stores(description) {
        let first = lines.len();
        for row in driver.rows(&store) {
            let (mut key, value) = (token(Some(&row.key)), token(Some(&row.value)));
            if let Some((start, end)) = row.window {
                key = format!("{key}@{start}/{end}");
            }
            lines.push(match row.timestamp.filter(|_| !scenario.declares(&store)) {
                Some(timestamp) => format!("= {store} {key} {value} @{timestamp}"),
                None => format!("= {store} {key} {value}"),
            });
        }
        lines[first..].sort();
    }
    lines
}

/// Returns the stores that a description names.
fn stores(description: &str) -> BTreeSet<String> {
    let lists = description.lines().filter_map(|line| line.split_once("(stores: [")?.1.strip_suffix("])"));
    lists.flat_map(|list| list.split(", ")).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}
