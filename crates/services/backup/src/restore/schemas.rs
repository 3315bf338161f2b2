//! Compares the schemas of a backup with those that the target's registry has in its topic. Every id keeps its meaning.

use crate::archive::entries::Entry;
use ottla_host::CollectTree;
use ottla_mirror::registry::context;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The kinds of records, other than versions, that a subject takes along if it is new.
const OF_SUBJECTS: [&str; 3] = ["CONFIG", "MODE", "DELETE_SUBJECT"];

/// A record of the registry's topic.
struct Row<'a> {
    entry: &'a Entry,
    key: Value,
    value: Value,
}

impl Row<'_> {
    fn subject(&self) -> &str {
        self.key["subject"].as_str().unwrap_or_default()
    }

    fn is_version(&self) -> bool {
        self.key["keytype"] == "SCHEMA"
    }

    fn id(&self) -> String {
        format!("{}{}", context(self.subject()), self.value["id"])
    }

    fn version(&self) -> String {
        format!("version {} of {}", self.key["version"], self.subject())
    }

    fn references(&self) -> &[Value] {
        self.value["references"].as_array().map_or(&[], Vec::as_slice)
    }

    fn is_same_schema(&self, other: &Row<'_>) -> bool {
        self.value["schema"] == other.value["schema"] && self.references() == other.references()
    }
}

fn rows(entries: &[Entry]) -> Vec<Row<'_>> {
    let json = |bytes: &[u8]| serde_json::from_slice(bytes).ok();
    entries
        .iter()
        .filter_map(|entry| Some(Row { entry, key: json(&entry.key)?, value: json(entry.value.as_ref()?)? }))
        .collect()
}

/// Returns the records that give the target the wanted subjects with all that they refer to, or why that would change the
/// meaning of an id.
pub(super) fn additions(
    saved: &[Entry],
    present: &[Entry],
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<Vec<Entry>, String> {
    let saved = rows(saved);
    let present = rows(present);
    let versions = || present.iter().filter(|row| row.is_version());
    let by_id: BTreeMap<String, &Row<'_>> = versions().map(|row| (row.id(), row)).collect_tree();
    let by_version: BTreeMap<String, &Row<'_>> = versions().map(|row| (row.version(), row)).collect_tree();
    let mut known: BTreeSet<&str> = present.iter().map(Row::subject).collect_tree();
    // The settings of the whole registry have no subject. They would change a registry that is in use.
    known.extend((!by_id.is_empty()).then_some(""));
    let wanted = with_references(&saved, is_wanted);
    let mut added = Vec::new();
    for row in saved.iter().filter(|row| wanted.contains(row.subject())) {
        if !row.is_version() {
            let is_taken = OF_SUBJECTS.iter().any(|kind| row.key["keytype"] == *kind) && !known.contains(row.subject());
            added.extend(is_taken.then(|| row.entry.clone()));
            continue;
        }
        match (by_id.get(&row.id()), by_version.get(&row.version())) {
            (Some(other), _) if !other.is_same_schema(row) => {
                return Err(format!(
                    "the schema id {} is {} in the backup, and another schema here: {}",
                    row.id(),
                    row.version(),
                    other.version()
                ));
            }
            (None, Some(other)) => {
                return Err(format!(
                    "{} has the schema id {} in the backup, and {} here",
                    row.version(),
                    row.id(),
                    other.id()
                ));
            }
            (Some(_), Some(_)) => {}
            (_, None) => added.push(row.entry.clone()),
        }
    }
    Ok(added)
}

fn with_references(saved: &[Row<'_>], is_wanted: &dyn Fn(&str) -> bool) -> BTreeSet<String> {
    let mut wanted: BTreeSet<String> =
        saved.iter().map(Row::subject).filter(|subject| is_wanted(subject)).map(str::to_owned).collect_tree();
    loop {
        let count = wanted.len();
        for row in saved {
            if wanted.contains(row.subject()) {
                let subjects = row.references().iter().filter_map(|reference| reference["subject"].as_str());
                let scope = |subject: &str| if context(subject).is_empty() { context(row.subject()) } else { "" };
                wanted.extend(subjects.map(|subject| format!("{}{subject}", scope(subject))));
            }
        }
        if wanted.len() == count {
            return wanted;
        }
    }
}

/// Returns the topic of a subject, or None if it is named after a record and may serve any topic.
pub(super) fn topic_of(subject: &str) -> Option<&str> {
    let name = &subject[context(subject).len()..];
    name.strip_suffix("-value").or_else(|| name.strip_suffix("-key"))
}

#[cfg(test)]
mod tests {
    use super::additions;
    use crate::archive::entries::Entry;

    /// Each word is a first version: subject, id, schema, and the subject that it refers to.
    fn registry(words: &str) -> Vec<Entry> {
        let entry = |word: &str| {
            let parts: Vec<&str> = word.split(':').collect();
            let references: Vec<_> =
                parts[3..].iter().map(|subject| serde_json::json!({ "subject": subject })).collect();
            let key = serde_json::json!({ "keytype": "SCHEMA", "subject": parts[0], "version": 1 });
            let value = serde_json::json!({ "id": parts[1].parse::<u8>().unwrap(), "schema": parts[2], "references": references });
            Entry { key: key.to_string().into(), value: Some(value.to_string().into()) }
        };
        words.split_whitespace().map(entry).collect()
    }

    fn added_for_a(present: &str) -> Result<Vec<Entry>, String> {
        additions(&registry("r:1:x a:2:y:r b:3:z"), &registry(present), &|subject| subject == "a")
    }

    #[test]
    fn subject_comes_with_its_references_and_only_once() {
        assert_eq!(added_for_a("c:3:other"), Ok(registry("r:1:x a:2:y:r")));
        assert_eq!(added_for_a("r:1:x a:2:y:r"), Ok(Vec::new()));
    }

    #[test]
    fn id_never_changes_its_meaning() {
        assert!(added_for_a("c:2:other").unwrap_err().starts_with("the schema id 2 is version 1 of a"));
        assert!(added_for_a("a:7:y:r").unwrap_err().ends_with("and 7 here"));
    }
}
