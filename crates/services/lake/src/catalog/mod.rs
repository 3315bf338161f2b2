//! Where the current version of a table is decided: by the names of its metadata files, or by a foreign REST catalog.

pub(crate) mod path;
pub(crate) mod rest;
pub(crate) mod serve;

use crate::error::TableError;
use crate::format::fields::Field;
use crate::format::metadata::{Metadata, Properties, Update};
use crate::store::Folder;
use path::{PathCatalog, Version};
use rest::RestCatalog;
use std::fmt;
use std::sync::Arc;

/// A name that is safe in a path and in a URL.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct TableName {
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// A version of a table.
#[derive(Clone)]
pub(crate) struct Loaded {
    pub(crate) metadata: Metadata,
    pub(crate) folder: Folder,
    /// Only a table without a foreign catalog has it.
    version: Version,
    pub(crate) grant: Grant,
}

/// What a foreign catalog has handed out with a table.
#[derive(Clone, Default)]
pub(crate) struct Grant {
    /// The token for its commits.
    token: Option<String>,
    /// When the token and the keys of its folder are to be replaced.
    pub(crate) renew_at_ms: Option<i64>,
}

pub(crate) enum Catalog {
    Path(PathCatalog),
    Rest(Arc<RestCatalog>),
}

impl TableName {
    /// Reads `namespace.name`.
    pub(crate) fn parse(text: &str) -> Option<TableName> {
        let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        let is_part = |part: &str| (1..=255).contains(&part.len()) && part.bytes().all(is_letter);
        let (namespace, name) = text.split_once('.').filter(|(namespace, name)| is_part(namespace) && is_part(name))?;
        Some(TableName { namespace: namespace.to_owned(), name: name.to_owned() })
    }

    /// Returns the name of the table with this one's bad records.
    pub(crate) fn of_errors(&self) -> TableName {
        TableName { namespace: self.namespace.clone(), name: format!("{}_errors", self.name) }
    }

    /// Returns its folder in a lake.
    fn folder(&self, lake: &Folder) -> Result<Folder, TableError> {
        let path = lake.path(&format!("{}/{}", self.namespace, self.name));
        lake.at(&path).ok_or_else(|| TableError::Refused(format!("the path {path} is too long; set ottla.lake.table")))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.name)
    }
}

impl Catalog {
    pub(crate) fn is_foreign(&self) -> bool {
        matches!(self, Catalog::Rest(_))
    }

    /// Returns the newest version, or None if there is no such table.
    pub(crate) async fn load(&self, name: &TableName) -> Result<Option<Loaded>, TableError> {
        match self {
            Catalog::Path(catalog) => Box::pin(catalog.load(name)).await,
            Catalog::Rest(catalog) => Box::pin(catalog.load(name)).await,
        }
    }

    /// Creates a table. A foreign catalog may give the fields other ids.
    pub(crate) async fn create(
        &self,
        name: &TableName,
        fields: &[Field],
        properties: &Properties,
    ) -> Result<Loaded, TableError> {
        match self {
            Catalog::Path(catalog) => Box::pin(catalog.create(name, fields, properties)).await,
            Catalog::Rest(catalog) => Box::pin(catalog.create(name, fields, properties)).await,
        }
    }

    /// Commits an update if `base` is still the current version. After an error, it may have happened or may still happen.
    pub(crate) async fn commit(&self, name: &TableName, base: &Loaded, update: &Update) -> Result<Loaded, TableError> {
        match self {
            Catalog::Path(catalog) => Box::pin(catalog.commit(base, update)).await,
            Catalog::Rest(catalog) => Box::pin(catalog.commit(name, base, update)).await,
        }
    }

    /// Completes what a crash may have left undone after the last commit.
    pub(crate) async fn repair(&self, name: &TableName, loaded: &Loaded) -> Result<(), TableError> {
        match self {
            Catalog::Path(catalog) => Box::pin(catalog.repair(name, loaded)).await,
            Catalog::Rest(_) => Ok(()),
        }
    }
}
