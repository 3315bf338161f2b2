//! Renames fields by their paths, which begin with `key` or `value`.

use crate::document::{self, Checked, fields, get};
use crate::json;
use mongodb::bson::{RawBson, RawBsonRef, RawDocument, RawDocumentBuf};
use ottla_connector::{Done, Fault, pattern};
use ottla_java::pattern::{Pattern, Replacement, Search};
use std::collections::BTreeMap;

const NAMES: &str = "field.renamer.mapping";
const PATTERNS: &str = "field.renamer.regexp";

pub(super) enum Rename {
    Names(BTreeMap<String, String>),
    Patterns(Vec<Rule>),
}

pub(super) struct Rule {
    path: Pattern,
    search: Search,
    replacement: Replacement,
}

fn text<'a>(setting: &str, entry: &'a RawDocument, name: &str) -> Done<&'a str> {
    entry.get_str(name).map_err(|_| Fault::Stuck(format!("{setting} must have the text {name} in each entry")))
}

impl Rename {
    pub(super) fn names(given: &str) -> Done<Rename> {
        let pair = |entry: &RawDocumentBuf| {
            Ok((text(NAMES, entry, "oldName")?.to_owned(), text(NAMES, entry, "newName")?.to_owned()))
        };
        json::list_setting(NAMES, given)?.iter().map(pair).collect::<Done<_>>().map(Rename::Names)
    }

    pub(super) fn patterns(given: &str) -> Done<Rename> {
        let invalid = |error| Fault::Stuck(format!("{PATTERNS} is invalid: {error}"));
        let rule = |entry: &RawDocumentBuf| {
            let path = pattern::whole(PATTERNS, text(PATTERNS, entry, "regexp")?).map_err(Fault::stuck)?;
            let search = Search::new(text(PATTERNS, entry, "pattern")?).map_err(invalid)?;
            let replacement = Replacement::new(&search, text(PATTERNS, entry, "replace")?).map_err(invalid)?;
            Ok(Rule { path, search, replacement })
        };
        json::list_setting(PATTERNS, given)?.iter().map(rule).collect::<Done<_>>().map(Rename::Patterns)
    }

    /// As in the original, a renamed field moves to the end, and is dropped if another field has its new name.
    pub(super) fn apply(&self, path: &str, document: &RawDocument) -> Checked<RawDocumentBuf> {
        let mut result = RawDocumentBuf::new();
        let mut moved = Vec::new();
        for (old, value) in fields(document) {
            let new = self.new_name(path, old.as_str())?;
            let value = match value {
                RawBsonRef::Document(inner) => self.apply(&format!("{path}.{new}"), inner)?.into(),
                other => RawBson::from(other),
            };
            if *old == new { result.append(old, value) } else { moved.push((new, value)) }
        }
        for (name, value) in moved {
            if get(&result, &name).is_none() {
                result.append(document::name(&name)?, value);
            }
        }
        Ok(result)
    }

    fn new_name(&self, path: &str, old: &str) -> Checked<String> {
        let path = format!("{path}.{old}");
        match self {
            Rename::Names(names) => Ok(names.get(&path).map_or(old, String::as_str).to_owned()),
            Rename::Patterns(rules) => rules.iter().try_fold(old.to_owned(), |name, rule| {
                Ok(if rule.path.matches(&path)? { rule.search.replace_all(&name, &rule.replacement)? } else { name })
            }),
        }
    }
}
