//! Which versions of the source's schema registry are imported or deleted here.

use crate::registry::{Config, Schemas, Version, context};
use crate::status::Trouble;
use ottla_host::CollectTree;
use serde_json::Value;
use std::collections::BTreeMap;

/// The changes that make our registry follow the source's.
#[derive(Default, Debug)]
pub(crate) struct Changes<'a> {
    /// Versions to send, by ascending id. The registry itself refuses one whose id has other content.
    pub(crate) import: Vec<&'a Version>,
    /// Versions to soft-delete after the imports, by descending id, so that no reference is in the way.
    pub(crate) delete: Vec<&'a Version>,
    pub(crate) conflicts: Vec<Trouble>,
}

/// The number of ids that stay unused when a registry takes new schemas again.
const GAP: i32 = 10_000;

/// Compares the versions of both registries. `is_verified` knows the versions whose texts differ only in their form.
pub(crate) fn changes<'a>(
    source: &'a [Version],
    ours: &[Version],
    is_verified: impl Fn(&Version) -> bool,
) -> Changes<'a> {
    let ours: BTreeMap<(&str, i32), &Version> =
        ours.iter().map(|own| ((&*own.subject, own.version), own)).collect_tree();
    let mut changes = Changes::default();
    for wanted in source {
        let own = ours.get(&(&*wanted.subject, wanted.version));
        if let Some(own) = own.filter(|own| own.id != wanted.id) {
            let Version { subject, version, id, .. } = wanted;
            let cause =
                format!("Version {version} of subject {subject} has the id {id} on the source and {} here.", own.id);
            let remedy = format!(
                "Records may use the id {}, so save its text first. If the source lacks that id, import the text there \
                 under it and a new subject. Once the source has the same text for it, delete only this version here for \
                 good. Before that, move the versions that reference it in the same way, with references to the new \
                 subject.",
                own.id
            );
            changes.conflicts.push(Trouble::new(cause, remedy));
            continue;
        }
        let is_there = own.is_some_and(|own| {
            (own.schema == wanted.schema || is_verified(wanted)) && (wanted.is_deleted || !own.is_deleted)
        });
        if !is_there {
            changes.import.push(wanted);
        }
        if wanted.is_deleted && !(is_there && own.is_some_and(|own| own.is_deleted)) {
            changes.delete.push(wanted);
        }
    }
    changes.import.sort_by_key(|version| version.id);
    changes.delete.sort_by_key(|version| std::cmp::Reverse(version.id));
    changes
}

/// Groups versions, which come by ascending id, into steps. A version is in a later step than the earlier versions of its
/// subject and of the subjects that it references, so the versions of one step can be sent at the same time.
pub(crate) fn steps<'a>(versions: impl IntoIterator<Item = &'a Version>) -> Vec<Vec<&'a Version>> {
    let mut steps: Vec<Vec<&Version>> = Vec::new();
    // A reference may leave its context out, so subjects count by their last part.
    let name = |subject: &'a str| subject.rsplit(':').next().unwrap_or(subject);
    let mut next_steps: BTreeMap<&str, usize> = BTreeMap::new();
    for version in versions {
        let references = version.references.iter().filter_map(Value::as_array).flatten();
        let subjects = references.filter_map(|reference| reference["subject"].as_str()).chain([&*version.subject]);
        let step = subjects.filter_map(|subject| next_steps.get(name(subject)).copied()).max().unwrap_or(0);
        next_steps.insert(name(&version.subject), step + 1);
        steps.resize_with(steps.len().max(step + 1), Vec::new);
        steps[step].push(version);
    }
    steps
}

/// Returns a version whose import leaves a gap behind the ids of a context. Records that were copied may have ids which
/// the source gave out after the last copy of its schemas, and no other schema may get those.
pub(crate) fn gap(ours: &[Version], scope: &str) -> Version {
    let highest = ours.iter().filter(|own| context(&own.subject) == scope).map(|own| own.id).max().unwrap_or(0);
    let id = highest.saturating_add(GAP);
    Version {
        subject: format!("{scope}_ottla-gap-{id}"),
        version: 1,
        id,
        schema: format!(r#"{{"type":"record","name":"OttlaGap{id}","fields":[]}}"#),
        schema_type: None,
        references: None,
        metadata: None,
        rule_set: None,
        is_deleted: true,
    }
}

/// Returns the remedy for a version that the registry here has refused.
pub(crate) fn remedy(refused: &Version, ours: &[Version]) -> String {
    let has_id = |own: &&Version| own.id == refused.id && context(&own.subject) == context(&refused.subject);
    match ours.iter().find(has_id) {
        Some(own) => format!(
            "Subject {} has that id here, in version {}. Save its text, and delete that version here for good only if no \
             record uses it. Such records would be decoded with the source's schema.",
            own.subject, own.version
        ),
        None => "Remove that cause in one of the registries.".to_owned(),
    }
}

/// Returns the settings of a scope that differ, with the source's values. Null stands for a setting that it lacks.
pub(crate) fn config_changes(source: &Schemas, ours: &Schemas, scope: &str) -> Config {
    let own = ours.configs.get(scope);
    let mut changes = source.configs.get(scope).cloned().unwrap_or_default();
    // A registry shows its default level wherever it shows a config.
    let shows_level = scope.is_empty() || !changes.is_empty();
    for name in own.into_iter().flat_map(Config::keys).filter(|name| !shows_level || *name != "compatibilityLevel") {
        changes.entry(name.clone()).or_insert(Value::Null);
    }
    changes.retain(|name, value| own.and_then(|own| own.get(name)) != Some(value));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads versions of one subject such as `1:7:a`, with number, id and text. A `-` at the end marks a deleted one.
    fn versions(text: &str) -> Vec<Version> {
        let version = |word: &str| {
            let parts: Vec<&str> = word.trim_end_matches('-').split(':').collect();
            let json = format!(r#"{{"subject":"s","version":{},"id":{},"schema":"{}"}}"#, parts[0], parts[1], parts[2]);
            Version { is_deleted: word.ends_with('-'), ..serde_json::from_str(&json).unwrap() }
        };
        text.split_whitespace().map(version).collect()
    }

    fn plan(source: &str, ours: &str) -> String {
        let source = versions(source);
        let changes = changes(&source, &versions(ours), |version| version.schema == "verified");
        let ids = |versions: &[&Version]| versions.iter().map(|version| version.id).collect::<Vec<_>>();
        format!("{:?} {:?} {}", ids(&changes.import), ids(&changes.delete), changes.conflicts.len())
    }

    #[test]
    fn missing_versions_are_imported_by_id_and_deleted_ones_are_deleted_again() {
        assert_eq!(plan("1:9:a 2:7:b- 3:8:c- 4:5:d-", "3:8:c 4:5:d-"), "[7, 9] [8, 7] 0");
    }

    #[test]
    fn version_waits_only_for_its_own_subject_and_its_references() {
        let mut all = versions("1:1:a 2:2:b 1:3:c 1:4:d");
        all[2].subject = "other".into();
        all[3].subject = "user".into();
        all[3].references = Some(serde_json::json!([{ "subject": ":.:s", "version": 2 }]));
        let ids = |step: &Vec<&Version>| Vec::from_iter(step.iter().map(|version| version.id));
        assert_eq!(Vec::from_iter(steps(&all).iter().map(ids)), [vec![1, 3], vec![2], vec![4]]);
    }

    #[test]
    fn version_with_another_id_is_a_conflict() {
        assert_eq!(plan("1:7:a", "1:8:a"), "[] [] 1");
        let conflicts = changes(&versions("1:7:a"), &versions("1:8:a"), |_| false).conflicts;
        assert!(
            conflicts[0].remedy.starts_with("Records may use the id 8, so save its text first."),
            "this may be its only copy"
        );
    }

    #[test]
    fn other_text_under_the_same_id_is_put_to_the_registry_once() {
        assert_eq!(plan("1:7:a 2:8:verified", "1:7:x 2:8:y"), "[7] [] 0");
    }

    #[test]
    fn context_is_the_qualifier_of_a_subject() {
        assert_eq!([":.eu:orders", "orders", ":.broken"].map(context), [":.eu:", "", ""]);
    }
}
