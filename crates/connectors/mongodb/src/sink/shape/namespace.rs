//! Chooses the database and the collection of a record.

use super::parts::{Parts, Side};
use crate::class;
use crate::document::{Checked, bad, lookup};
use crate::server::{INTERNAL_DATABASES, check_collection, check_database};
use crate::sink::settings::SinkSettings;
use ottla_connector::{Done, Fault};
use std::fmt;
use std::sync::Arc;

const MAPPERS: [(&str, bool); 2] = [("DefaultNamespaceMapper", false), ("FieldPathNamespaceMapper", true)];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Namespace {
    pub(crate) database: Arc<str>,
    pub(crate) collection: Arc<str>,
}

pub(super) struct Mapper {
    database: Arc<str>,
    /// None for the record's topic.
    collection: Option<Arc<str>>,
    database_field: Option<(Side, String)>,
    collection_field: Option<(Side, String)>,
    needs_names: bool,
    offsets: String,
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.database, self.collection)
    }
}

impl Mapper {
    pub(super) fn new(settings: &SinkSettings) -> Done<Mapper> {
        check_database(&settings.database).map_err(|why| Fault::Stuck(format!("database is invalid: {why}")))?;
        let collection = Some(settings.collection.as_str()).filter(|name| !name.is_empty());
        collection
            .map(check_collection)
            .transpose()
            .map_err(|why| Fault::Stuck(format!("collection is invalid: {why}")))?;
        let mut mapper = Mapper {
            database: settings.database.as_str().into(),
            collection: collection.map(Into::into),
            database_field: None,
            collection_field: None,
            needs_names: settings.needs_names,
            offsets: settings.offsets.clone(),
        };
        if class::choose("namespace.mapper", &settings.mapper, "sink.namespace.mapping", &MAPPERS)? {
            mapper.database_field = field("database", &settings.key_database, &settings.value_database)?;
            mapper.collection_field = field("collection", &settings.key_collection, &settings.value_collection)?;
            if mapper.database_field.is_none() && mapper.collection_field.is_none() {
                return Err(Fault::stuck(
                    "namespace.mapper needs a field, for example in namespace.mapper.value.collection.field",
                ));
            }
        }
        Ok(mapper)
    }

    pub(super) fn namespace(&self, parts: &mut Parts<'_>) -> Checked<Namespace> {
        let database = self.named(parts, self.database_field.as_ref())?;
        if let Some(name) = &database {
            check_database(name)
                .map_err(|why| bad(format_args!("the record names the database {name:?}, but {why}")))?;
            if INTERNAL_DATABASES.iter().any(|internal| internal.eq_ignore_ascii_case(name)) {
                return Err(bad(format_args!("the record names the database {name}, which belongs to the server")));
            }
        }
        let collection = self.named(parts, self.collection_field.as_ref())?.or_else(|| self.collection.clone());
        let collection = collection.unwrap_or_else(|| parts.record.topic.clone());
        check_collection(&collection)
            .map_err(|why| bad(format_args!("the record names the collection {collection:?}, but {why}")))?;
        if *collection == self.offsets {
            return Err(bad(format_args!("the record names the collection {collection}, which has the offsets")));
        }
        Ok(Namespace { database: database.unwrap_or_else(|| self.database.clone()), collection })
    }

    fn named(&self, parts: &mut Parts<'_>, field: Option<&(Side, String)>) -> Checked<Option<Arc<str>>> {
        let Some((side, path)) = field else { return Ok(None) };
        match parts.get(*side)?.and_then(|document| lookup(document, path)?.as_str()) {
            None if self.needs_names => {
                Err(bad(format_args!("the {} has no text at {path} for namespace.mapper", side.name())))
            }
            name => Ok(name.map(Into::into)),
        }
    }
}

fn field(part: &str, in_key: &str, in_value: &str) -> Done<Option<(Side, String)>> {
    match (in_key, in_value) {
        ("", "") => Ok(None),
        (path, "") => Ok(Some((Side::Key, path.to_owned()))),
        ("", path) => Ok(Some((Side::Value, path.to_owned()))),
        _ => Err(Fault::Stuck(format!(
            "namespace.mapper.key.{part}.field and namespace.mapper.value.{part}.field exclude each other"
        ))),
    }
}
