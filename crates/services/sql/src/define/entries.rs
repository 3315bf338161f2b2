//! All that statements have defined, and its records in the catalog topic.
//!
//! The key of a record is `relation NAME`, `type NAME` or `insert QUERY`. Its value is JSON: `statement` is what was typed,
//! `definition` is a statement that needs no registry and no setting, and `query` is the config of the connector. A view has
//! `view` instead of `definition`, because no statement can declare all its types.
//! [`EndedQueries`] has the records `delay TOPIC`.

use crate::catalog::{Relation, declared};
use crate::error::{Checked, ErrorClass, SqlError, suggestion};
use crate::settings::QuerySettings;
use crate::stored::{EndedQueries, QueryChains, StoredQuery};
use crate::syntax::tree::{CreateRelation, Dialect, Identifier, IfExists, StatementTree};
use crate::syntax::{parse, quoted_name};
use crate::types::{NamedTypes, SqlType};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

#[derive(Clone, Default, Debug)]
pub(crate) struct CatalogEntry {
    /// The statement that has made it.
    pub(crate) statement: String,
    pub(crate) relation: Option<Relation>,
    pub(crate) named_type: Option<(String, SqlType)>,
    pub(crate) query: Option<StoredQuery>,
}

#[derive(Clone, Default, Debug)]
pub(crate) struct SqlCatalog {
    /// An entry that cannot be read fails only the statements that use it.
    entries: BTreeMap<String, Checked<CatalogEntry>>,
    ended: EndedQueries,
}

impl CatalogEntry {
    pub(crate) fn key(&self) -> String {
        match (&self.relation, &self.named_type) {
            (Some(relation), _) => format!("relation {}", relation.name),
            (None, Some((name, _))) => format!("type {name}"),
            (None, None) => format!("insert {}", self.query.as_ref().map_or("", |query| &query.name)),
        }
    }

    pub(crate) fn json(&self) -> String {
        let of_type = self.named_type.as_ref().map(|(name, of)| format!("CREATE TYPE {} AS {of}", quoted_name(name)));
        let definition = self.relation.iter().filter(|it| !it.is_view).map(Relation::definition).chain(of_type).next();
        let mut entry = json!({ "statement": self.statement, "definition": definition, "query": self.query.as_ref().map(StoredQuery::config) });
        if let Some(view) = self.relation.as_ref().filter(|relation| relation.is_view) {
            entry["view"] = json!(view);
        }
        entry.to_string()
    }

    pub(crate) fn of_json(bytes: &[u8]) -> Checked<CatalogEntry> {
        let json: Json = serde_json::from_slice(bytes).map_err(SqlError::new)?;
        let statement = json["statement"].as_str().ok_or_else(|| SqlError::new("it has no statement"))?.to_owned();
        let config = serde_json::from_value::<Option<_>>(json["query"].clone()).map_err(SqlError::new)?;
        let query = config.as_ref().map(StoredQuery::of_config).transpose()?;
        let relation = serde_json::from_value(json["view"].clone()).map_err(SqlError::new)?;
        let mut entry = CatalogEntry { statement, relation, query, named_type: None };
        for definition in parse(json["definition"].as_str().unwrap_or_default())? {
            let none = NamedTypes::new();
            match definition.tree {
                StatementTree::Create(it) => {
                    entry.relation = Some(declared(&it, &none, &QuerySettings::default(), None)?)
                }
                StatementTree::CreateType { name, of, .. } => {
                    entry.named_type = Some((name.name(), SqlType::resolve(&of, &none)?))
                }
                _ => return Err(SqlError::new("its definition is no CREATE")),
            }
        }
        Ok(entry)
    }

    /// Returns its statement, behind the one that selects its dialect.
    pub(crate) fn script(&self) -> String {
        self.query.as_ref().map_or(Dialect::Ottla, |query| query.select.dialect).script(&self.statement)
    }

    /// Returns whether the entry was made by this statement, apart from spaces, comments, `OR REPLACE` and `IF NOT EXISTS`.
    pub(crate) fn is_made_by(&self, tree: &StatementTree) -> bool {
        let plain = |tree: &StatementTree| match tree {
            StatementTree::Create(it) => {
                StatementTree::Create(CreateRelation { if_exists: IfExists::Fail, ..it.clone() })
            }
            other => other.clone(),
        };
        parse(&self.script()).is_ok_and(|own| own.first().is_some_and(|own| plain(&own.tree) == plain(tree)))
    }
}

impl SqlCatalog {
    /// Applies a record of the catalog topic.
    pub(crate) fn apply(&mut self, key: &str, value: Option<&[u8]>) {
        if self.ended.apply(key, value) {
            return;
        }
        let damaged = |why| SqlError::new(format!("the definition of the {key} cannot be read: {why}"));
        match value {
            Some(value) => self.entries.insert(key.to_owned(), CatalogEntry::of_json(value).map_err(damaged)),
            None => self.entries.remove(key),
        };
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &CatalogEntry> {
        self.entries.values().flatten()
    }

    pub(crate) fn unreadable(&self) -> impl Iterator<Item = &SqlError> {
        self.entries.values().filter_map(|entry| entry.as_ref().err())
    }

    pub(crate) fn relations(&self) -> impl Iterator<Item = &Relation> {
        self.entries().filter_map(|entry| entry.relation.as_ref())
    }

    pub(crate) fn queries(&self) -> impl Iterator<Item = (&CatalogEntry, &StoredQuery)> {
        self.entries().filter_map(|entry| Some((entry, entry.query.as_ref()?)))
    }

    pub(crate) fn chains(&self) -> QueryChains<'_> {
        QueryChains {
            queries: self.queries().map(|(_, query)| query).filter(|query| query.view.is_none()).collect(),
            ended: &self.ended,
        }
    }

    pub(crate) fn types(&self) -> NamedTypes {
        self.entries().filter_map(|entry| entry.named_type.clone()).collect()
    }

    /// Returns the entry of the stream or table with exactly this name.
    pub(crate) fn exact(&self, name: &str) -> Checked<Option<&CatalogEntry>> {
        self.entries.get(&format!("relation {name}")).map(|entry| entry.as_ref().map_err(Clone::clone)).transpose()
    }

    /// Returns the entry of the stream or table that a name means.
    pub(crate) fn find(&self, name: &Identifier) -> Checked<Option<&CatalogEntry>> {
        let names: Vec<&str> = self.entries.keys().filter_map(|key| key.strip_prefix("relation ")).collect();
        name.position(names.iter().copied()).map_or(Ok(None), |at| self.exact(names[at]))
    }

    pub(crate) fn relation(&self, name: &Identifier) -> Checked<&Relation> {
        self.find(name)?.and_then(|entry| entry.relation.as_ref()).ok_or_else(|| self.unknown(name))
    }

    pub(crate) fn unknown(&self, name: &Identifier) -> SqlError {
        let hint = suggestion(&name.typed, self.relations().map(|relation| relation.name.as_str()));
        name.span.error(format!("there is no stream, table or view {name}{hint}")).of_class(ErrorClass::UnknownRelation)
    }
}
