//! Compares the versions, ids and settings of two registries.

use super::difference::{Comparison, contrast};
use crate::kind::Kind;
use crate::plan::schemas::config_changes;
use crate::registry::{Schemas, Version, context};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

pub(super) fn compare(comparison: &mut Comparison<'_>) {
    let Some((theirs, ours)) = comparison.source.schemas.as_ref().zip(comparison.here.schemas.as_ref()) else { return };
    compare_versions(comparison, theirs, ours);
    let ids: BTreeMap<_, _> = ours.versions.iter().map(|own| ((context(&own.subject), own.id), own)).collect_tree();
    for wanted in &theirs.versions {
        if ids.get(&(context(&wanted.subject), wanted.id)).is_some_and(|own| !own.has_same_text(wanted)) {
            comparison.add(Kind::SchemaText, format!("{} of {}", wanted.id, wanted.subject));
        }
    }
    for scope in theirs.scopes() {
        for key in config_changes(theirs, ours, scope).keys() {
            let value = |schemas: &Schemas| schemas.configs.get(scope)?.get(key).cloned();
            let item = contrast(&format!("{key} of {}", scope_name(scope)), value(theirs), value(ours));
            comparison.add(Kind::SchemaSetting, item);
        }
    }
    for scope in theirs.read_only.symmetric_difference(&ours.read_only) {
        comparison.add(Kind::ReadOnlySubject, scope_name(scope));
    }
}

fn compare_versions(comparison: &mut Comparison<'_>, theirs: &Schemas, ours: &Schemas) {
    let name = |it: &Version| format!("version {} of {}", it.version, it.subject);
    let mut left: BTreeMap<String, &Version> = ours.versions.iter().map(|own| (name(own), own)).collect_tree();
    for wanted in &theirs.versions {
        let name = name(wanted);
        match left.remove(&name) {
            Some(own) if own.id != wanted.id => {
                comparison.add(Kind::SchemaId, contrast(&name, Some(wanted.id), Some(own.id)))
            }
            Some(own) if own.is_deleted == wanted.is_deleted => {}
            Some(_) if wanted.is_deleted => comparison.add(Kind::ExtraSchema, name),
            Some(_) | None => comparison.add(Kind::MissingSchema, name),
        }
    }
    left.into_iter().filter(|(_, own)| !own.is_deleted).for_each(|(name, _)| comparison.add(Kind::ExtraSchema, name));
}

fn scope_name(scope: &str) -> &str {
    if scope.is_empty() { "the whole registry" } else { scope }
}
