//! `/schemas`: reads by id and by GUID.

use crate::record::subject::{self, DEFAULT_CONTEXT};
use crate::record::{Guid, Version};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome};
use crate::rest::options::Listing;
use crate::rest::view::View;
use ottla_host::CollectTree;
use ottla_schema::Format;
use serde_json::json;
use std::collections::BTreeMap;

pub(in crate::rest) fn by_id(call: &Call<'_>) -> Decided {
    let version = find(call)?;
    let max_id = call.flag("fetchMaxId").then(|| call.store.versions.max_id(version.context()));
    Ok(Outcome::json(&View { id: None, max_id, ..View::formatted(call, version)? }))
}

pub(in crate::rest) fn text(call: &Call<'_>) -> Decided {
    Ok(Outcome::text(&View::formatted(call, find(call)?)?.schema))
}

pub(in crate::rest) fn subjects(call: &Call<'_>) -> Decided {
    Ok(call.page(Listing::Subjects, uses(call)?.keys()))
}

pub(in crate::rest) fn versions(call: &Call<'_>) -> Decided {
    let uses = uses(call)?.into_iter().map(|(subject, number)| json!({ "subject": subject, "version": number }));
    Ok(call.page(Listing::Versions, uses))
}

pub(in crate::rest) fn by_guid(call: &Call<'_>) -> Decided {
    with_guid(call).next().ok_or_else(|| RestError::NoId(call.argument("guid").to_owned()))?;
    let version = with_guid(call).find_map(|version| readable(call, version)).ok_or_else(unreadable)?;
    Ok(Outcome::json(&View { subject: None, version: None, id: None, ..View::formatted(call, version)? }))
}

pub(in crate::rest) fn ids(call: &Call<'_>) -> Decided {
    let found = with_guid(call).filter_map(|version| readable(call, version));
    let ids = found.map(|version| json!({ "context": version.context(), "id": version.id }));
    Ok(Outcome::json(&ids.collect::<Vec<_>>()))
}

pub(in crate::rest) fn types(_: &Call<'_>) -> Decided {
    Ok(Outcome::json(&[Format::Json, Format::Protobuf, Format::Avro]))
}

pub(in crate::rest) fn list(call: &Call<'_>) -> Decided {
    let (all, prefix, rule_type) = (&call.store.versions, call.prefix(""), call.parameter("ruleType"));
    let aliases = if call.flag("aliases") { aliases(call, &prefix) } else { BTreeMap::new() };
    let selected = |name| {
        let older = if call.flag("latestOnly") { all.of(name, call.selection()).skip(1).count() } else { 0 };
        all.of(name, call.selection()).skip(older)
    };
    let has_rule =
        |version: &&Version| rule_type.is_empty() || version.rule_set.iter().any(|rules| rules.has_type(rule_type));
    let subjects = all.subjects().filter(|name| subject::has_prefix(name, &prefix) || aliases.contains_key(*name));
    let versions = subjects.filter(|name| call.may_read(name)).flat_map(selected).filter(has_rule);
    Ok(call.page(
        Listing::Schemas,
        versions.map(|version| View { aliases: aliases.get(&version.subject), ..View::stored(version) }),
    ))
}

/// Returns the aliases with a prefix, by their target.
fn aliases<'a>(call: &Call<'a>, prefix: &str) -> BTreeMap<String, Vec<&'a str>> {
    let mut aliases: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for name in call.store.configs.keys().filter(|name| subject::has_prefix(name, prefix) && call.may_read(name)) {
        if let Some(target) = call.alias_target(name) {
            aliases.entry(target).or_default().push(name);
        }
    }
    aliases
}

/// Finds the id of the path. The parameter `subject` selects the context, because each context has its own ids.
fn find<'a>(call: &Call<'a>) -> Result<&'a Version, RestError> {
    let id: i32 = call.argument("id").parse().map_err(|_| RestError::NoRoute)?;
    let (all, hint) = (&call.store.versions, call.resolve(call.parameter("subject")));
    let under =
        |name: String| all.with_id(subject::context(&name), id).filter(|version| version.subject == name).last();
    let found = match subject::split(&hint) {
        (context, "") => all.with_id(context, id).next(),
        (DEFAULT_CONTEXT, _) => {
            call.store.search_path(&hint).find_map(under).or_else(|| all.with_id(DEFAULT_CONTEXT, id).next())
        }
        _ => under(hint.clone()),
    };
    readable(call, found.ok_or_else(|| RestError::NoId(id.to_string()))?).ok_or_else(unreadable)
}

/// Returns this version or another with its id, if the caller may read the subject.
fn readable<'a>(call: &Call<'a>, version: &'a Version) -> Option<&'a Version> {
    let others = call.store.versions.with_id(version.context(), version.id);
    std::iter::once(version).chain(others).find(|version| call.may_read(&version.subject))
}

fn unreadable() -> RestError {
    RestError::Denied("the right Read on a topic whose subject has this schema".to_owned())
}

/// Returns the subjects that use the id of the path, each with its version.
fn uses<'a>(call: &Call<'a>) -> Result<BTreeMap<&'a str, i32>, RestError> {
    let found = find(call)?;
    let uses = call.store.versions.with_id(found.context(), found.id).filter(|version| call.selection().has(version));
    Ok(uses
        .filter(|version| call.may_read(&version.subject))
        .map(|version| (version.subject.as_str(), version.number))
        .collect_tree())
}

/// Returns a version from each context that has the GUID of the path.
fn with_guid<'a>(call: &Call<'a>) -> impl Iterator<Item = &'a Version> {
    let (store, guid) = (call.store, Guid::parse(call.argument("guid")));
    store.contexts().filter_map(move |context| store.versions.with_guid(context, guid?).next())
}
