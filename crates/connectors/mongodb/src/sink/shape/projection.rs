//! Keeps or removes fields by dotted paths with wildcards, by the rules of the original.

use crate::document::{fields, items};
use mongodb::bson::{RawArrayBuf, RawBson, RawBsonRef, RawDocument, RawDocumentBuf};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

pub(super) enum Projection {
    /// The paths and all their parents.
    Allow(BTreeSet<String>),
    Block(Vec<String>),
}

fn paths(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|path| !path.is_empty())
}

/// Returns a value in which `change` has replaced the document, or each document in the array.
pub(super) fn within(value: RawBsonRef<'_>, change: impl Fn(&RawDocument) -> RawDocumentBuf) -> RawBson {
    let one = |value: RawBsonRef<'_>| {
        value.as_document().map_or_else(|| RawBson::from(value), |document| change(document).into())
    };
    value.as_array().map_or_else(|| one(value), |array| items(array).map(one).collect::<RawArrayBuf>().into())
}

impl Projection {
    pub(super) fn allow(list: &str) -> Projection {
        let parents = paths(list).flat_map(|path| path.match_indices('.').map(|(at, _)| &path[..at]));
        Projection::Allow(paths(list).chain(parents).map(str::to_owned).collect_tree())
    }

    pub(super) fn block(list: &str) -> Projection {
        Projection::Block(paths(list).map(str::to_owned).collect())
    }

    pub(super) fn apply(&self, document: &RawDocument) -> RawDocumentBuf {
        match self {
            Projection::Allow(paths) if paths.contains("**") => document.to_owned(),
            Projection::Allow(paths) => allowed(paths, "", document),
            Projection::Block(paths) => paths.iter().fold(document.to_owned(), |rest, path| blocked(path, &rest)),
        }
    }
}

fn allowed(paths: &BTreeSet<String>, prefix: &str, document: &RawDocument) -> RawDocumentBuf {
    let mut kept = RawDocumentBuf::new();
    for (name, value) in fields(document) {
        let path = format!("{prefix}{name}");
        match value {
            _ if !paths.iter().any(|pattern| allows(pattern, &path)) => {}
            RawBsonRef::Document(_) if paths.contains(&format!("{path}.**")) => kept.append(name, value),
            _ => kept.append(name, within(value, |inner| allowed(paths, &format!("{path}."), inner))),
        }
    }
    kept
}

fn allows(pattern: &str, path: &str) -> bool {
    if let Some(start) = pattern.strip_suffix('*').filter(|start| !start.is_empty() && !start.contains('.')) {
        return path.starts_with(start);
    }
    let mut names = path.split('.');
    pattern.split('.').all(|part| names.next().is_some_and(|name| part == name || part == "*"))
        && names.next().is_none()
}

fn blocked(path: &str, document: &RawDocument) -> RawDocumentBuf {
    let (first, rest) = path.split_once('.').map_or((path, None), |(first, rest)| (first, Some(rest)));
    let mut kept = RawDocumentBuf::new();
    for (name, value) in fields(document) {
        match (first, rest) {
            ("**", _) => {}
            ("*", _) if value.as_document().is_none() => {}
            ("*", None) => kept.append(name, value),
            (_, Some(rest)) if first == "*" || name == first => {
                kept.append(name, within(value, |inner| blocked(rest, inner)))
            }
            (_, None) if first.strip_suffix('*').map_or(name == first, |start| name.as_str().starts_with(start)) => {}
            _ => kept.append(name, value),
        }
    }
    kept
}
