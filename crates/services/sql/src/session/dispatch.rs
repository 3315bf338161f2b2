//! A session, and which code carries out each statement.

use super::cache::SessionCache;
use super::catalog_topic::{CATALOG_TOPIC, CatalogSnapshot};
use super::postgres::dropping_rows;
use super::topics::ClusterTopics;
use super::workers::ConnectApi;
use crate::bare::ResultSink;
use crate::budget::{MemoryLimits, QueryBudget};
use crate::catalog::RelationOptions;
use crate::define::{Definer, SqlCatalog};
use crate::error::{Checked, SqlError};
use crate::formats::RemoteSchemas;
use crate::functions::SqlFunction;
use crate::settings::{MEMORY, QuerySettings};
use crate::syntax::Statement;
use crate::syntax::tree::{Dialect, StatementTree};
use crate::topology::ColumnMasks;
use crate::types::TimeRules;
use ottla_client::Client;
use ottla_client::admin::Operation;
use ottla_schema::client::RegistryClient;
use ottla_wire::ErrorCode;
use std::cell::RefCell;
use std::sync::Arc;

/// Returns why a topic must not be changed.
pub type TopicProtection = Box<dyn Fn(&str) -> Option<String> + Send>;

/// The servers of a session. Each is called with the login of its user, so a statement can do only what that user can.
pub struct SqlEndpoints {
    /// The brokers.
    pub client: Client,
    /// The schema registry.
    pub registry: Option<Arc<RegistryClient>>,
    /// The URL of that registry without a login, for a worker that knows none.
    pub registry_url: Option<String>,
    /// The workers that run stored queries.
    pub connect: Box<dyn ConnectApi>,
    /// Returns the fields of a topic that no expression may see. A query over such a topic cannot be stored.
    pub masks: Option<ColumnMasks>,
    /// Returns why no statement may write to a topic or delete it, if that is so.
    pub protection: Option<TopicProtection>,
}

/// The settings of one user, and the servers on which that user's statements run.
pub struct SqlSession {
    pub(super) topics: ClusterTopics,
    pub(super) connect: Box<dyn ConnectApi>,
    pub(super) registry_url: Option<String>,
    pub(super) settings: QuerySettings,
    pub(super) protection: Option<TopicProtection>,
    /// The most memory that `SET` may give to a bare `SELECT`.
    pub(super) memory: MemoryLimits,
}

impl SqlSession {
    /// Returns a session with the default settings. It sends no request before its first statement.
    pub fn new(endpoints: SqlEndpoints) -> SqlSession {
        let SqlEndpoints { client, registry, registry_url, connect, masks, protection } = endpoints;
        let schemas = Arc::new(RemoteSchemas { host: client.host().clone(), client: registry });
        let topics = ClusterTopics {
            created: RefCell::default(),
            client,
            cache: Arc::default(),
            schemas,
            masks,
            samples: RefCell::default(),
            is_catalog_hidden: false.into(),
            view_changed_at: None.into(),
            stop: None,
        };
        let memory = MemoryLimits { query_bytes: usize::MAX, process_bytes: usize::MAX };
        SqlSession { topics, connect, registry_url, settings: QuerySettings::default(), protection, memory }
    }

    /// Returns it with what other sessions of the same login have learned.
    #[must_use]
    pub fn sharing(mut self, cache: Arc<SessionCache>) -> SqlSession {
        self.topics.cache = cache;
        self
    }

    /// Does what `SET` does.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SqlError> {
        self.settings.set(name, Some(value))
    }

    /// Carries a statement out. After an error, nothing of it has been created.
    pub fn execute(&mut self, statement: &Statement<'_>, out: &mut dyn ResultSink) -> Result<(), SqlError> {
        if let StatementTree::Set { name, value } = &statement.tree {
            return self.settings.set(name, value.as_deref()).map_err(|error| error.or_at(statement.span));
        }
        self.topics.samples.take();
        if let StatementTree::Select(select) = &statement.tree {
            let of_views = self.select_known_views(select, out);
            return of_views
                .unwrap_or_else(|| self.select(self.definer(&self.snapshot(statement, out)?.catalog), select, out));
        }
        // Other statements decide by the present topics, and may change them.
        self.topics.forget();
        let outcome = self.administer(statement, Arc::unwrap_or_clone(self.snapshot(statement, out)?), out);
        self.topics.outlast_recent_catalogs();
        self.topics.forget();
        outcome
    }

    fn administer(
        &self,
        statement: &Statement<'_>,
        mut snapshot: CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let catalog = &snapshot.catalog;
        let definer = self.definer(catalog);
        match &statement.tree {
            StatementTree::Create(create) if create.is_view => {
                self.define(self.searched(|| definer.create(statement, create))?, &mut snapshot, out)
            }
            StatementTree::Refresh(name, options) => self.define(
                self.searched(|| definer.refresh(name, RelationOptions::new(options)?))?,
                &mut snapshot,
                out,
            ),
            StatementTree::Create(create) => self.define(definer.create(statement, create)?, &mut snapshot, out),
            StatementTree::InsertSelect { target, select } => {
                self.define(definer.insert_select(statement, target, select)?, &mut snapshot, out)
            }
            StatementTree::CreateType { name, of, if_exists } => {
                self.define(definer.create_type(statement, name, of, *if_exists)?, &mut snapshot, out)
            }
            StatementTree::InsertValues(rows) => self.insert(definer, rows, out),
            StatementTree::Drop(drop) => {
                let drop = &match statement.dialect {
                    Dialect::Ottla => drop.clone(),
                    Dialect::Postgres => dropping_rows(definer, drop)?,
                };
                self.drop_relation(definer.dropped(drop)?.cloned().as_ref(), drop, &mut snapshot, out)
            }
            StatementTree::DropType { name, may_be_missing } => {
                self.drop_type(name, *may_be_missing, &mut snapshot, out)
            }
            StatementTree::Control(action, name) => {
                if statement.dialect == Dialect::Postgres {
                    self.check_control(catalog, name)?;
                }
                self.control(*action, name, &mut snapshot, out)
            }
            StatementTree::Show(listed) => self.show(*listed, catalog, out),
            StatementTree::Describe(name) => super::listings::describe(definer, name, out),
            StatementTree::DescribeFunction(name) => super::listings::describe_function(name, out),
            StatementTree::ExplainQuery(name) => self.explain_query(catalog, name, out),
            StatementTree::ExplainSelect(select) => self.explain_select(definer, select, out),
            StatementTree::Set { .. } | StatementTree::Select(_) => unreachable!("`execute` carries these out"),
            StatementTree::AssertRow(_) | StatementTree::AssertDeletion(_) | StatementTree::AssertNoMore(_) => {
                Err(statement.span.error("ASSERT belongs into a file for ottla sql test"))
            }
        }
    }

    /// Returns the names of streams, tables, topics, columns and functions, for completion.
    pub fn words(&self) -> Vec<String> {
        let catalog = self.topics.read_catalog().unwrap_or_default().catalog;
        let columns =
            catalog.relations().flat_map(|relation| relation.columns().map(|(name, _)| name).chain([&relation.name]));
        let functions = SqlFunction::all().map(|function| function.name.to_owned());
        columns.cloned().chain(self.topics.names().unwrap_or_default()).chain(functions).collect()
    }

    /// Returns whether the login lacks the right to read the streams, tables and queries.
    pub fn is_catalog_denied(&self) -> bool {
        match self.topics.describe(CATALOG_TOPIC) {
            Err(error) => error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            Ok(topic) => topic.is_some() && self.topics.check_right(CATALOG_TOPIC, Operation::Read).is_err(),
        }
    }

    /// Reads the catalog. A user who may not read it can still select from topics.
    pub(super) fn snapshot(
        &self,
        statement: &Statement<'_>,
        out: &mut dyn ResultSink,
    ) -> Checked<Arc<CatalogSnapshot>> {
        self.topics.is_catalog_hidden.set(false);
        match self.topics.present_catalog() {
            Err(_) if !statement.changes_cluster() && self.is_catalog_denied() => {
                self.topics.is_catalog_hidden.set(true);
                out.warn(&format!(
                    "This login may not read {CATALOG_TOPIC}, so each name means a topic. The topic of a view or a declared table also has its replaced rows; AS OF NOW behind its name leaves those out."
                ));
                Ok(Arc::default())
            }
            read => read.map_err(|why| SqlError::new(format!("the catalog in {CATALOG_TOPIC} cannot be read: {why}"))),
        }
    }

    pub(super) fn definer<'a>(&'a self, catalog: &'a SqlCatalog) -> Definer<'a> {
        Definer {
            catalog,
            settings: &self.settings,
            topics: &self.topics,
            schemas: &*self.topics.schemas,
            has_narrow_sums: false,
            times: TimeRules::Exact,
        }
    }

    pub(super) fn budget(&self) -> Arc<QueryBudget> {
        let query_bytes = self.settings.text(&MEMORY).parse().unwrap_or(usize::MAX).min(self.memory.query_bytes);
        let mut limits = MemoryLimits { query_bytes, ..self.memory };
        if self.settings.has_fitted_memory() {
            limits.process_bytes = limits.process_bytes.min(self.topics.client.host().reserves.memory_bytes());
        }
        QueryBudget::within(limits, self.topics.stop.clone()).into()
    }
}
