//! The statements that change a cluster.
//!
//! The catalog is written before a connector is created, and is changed after a connector is deleted. So every query that runs
//! has an entry, also if the session was killed. The same statement then completes what is missing, and `DROP` finds all of it.

use super::catalog_topic::CatalogSnapshot;
use super::dispatch::SqlSession;
use super::listings::queries_named;
use super::postgres::check_own_topic;
use super::topics::WAIT_MAX;
use super::warnings::narrow_reader_warnings;
use crate::bare::ResultSink;
use crate::catalog::Relation;
use crate::define::{CatalogEntry, Definition, MissingTopic, SqlCatalog, TopicCatalog};
use crate::error::{Checked, SqlError};
use crate::settings::{DEAD_LETTERS, OFFSET_RESET};
use crate::stored::{REGISTRY_URL, StoredQuery, group_of};
use crate::syntax::tree::{DropRelation, Identifier, QueryAction, RelationKind};
use crate::topology::TargetFraming;
use ottla_client::admin::Operation;
use ottla_client::data::Part;
use ottla_client::{At, Offsets, Wait};
use ottla_net::http::Method;
use serde_json::json;

/// What a statement has created so far.
#[derive(Default)]
struct CreatedParts {
    topics: Vec<String>,
    /// The parts of the target whose subjects are new.
    subjects: Vec<Part>,
    has_entry: bool,
}

impl SqlSession {
    pub(super) fn define(
        &self,
        mut definition: Definition,
        snapshot: &mut CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        check_own_topic(&definition)?;
        let title = title(&definition.entry);
        let (mut is_missing, mut is_outdated) = (false, false);
        if let Some(query) = &definition.entry.query {
            self.check_rights(query)?;
            let running = self.connect.call(Method::GET, &query.name, "/config", None)?;
            is_missing = running.is_none();
            // A session may have been killed between its change of the catalog and that of the connector.
            is_outdated = running.is_none_or(|config| !query.is_run_by(&config));
        }
        if let Some(old) =
            definition.replaced.as_ref().and_then(|old| old.relation.as_ref()).filter(|_| !definition.is_unchanged())
        {
            self.check_owner(old)?;
        }
        if definition.is_unchanged() && !is_outdated {
            out.done(&format!("The {title} exists already."));
            return Ok(());
        }
        if let (Some(query @ StoredQuery { view: None, .. }), None) = (&definition.entry.query, &definition.replaced) {
            self.check_backlog(query, &snapshot.catalog.chains())?;
        }
        let has_records = |topic: &str| self.topics.has_records(topic).unwrap_or(true);
        let narrow_readers = narrow_reader_warnings(&definition, &snapshot.catalog);
        let warnings =
            definition.entry.query.as_ref().map(|it| snapshot.catalog.chains().join_warnings(it, &has_records));
        let mut created = CreatedParts::default();
        if let Err(error) = self.create(&mut definition, snapshot, &mut created, out) {
            return Err(match self.take_back(&definition, snapshot, &created, out) {
                Ok(()) => error,
                Err(second) => SqlError::new(format!(
                    "{error}. The {title} is created in part, because {second}. Repeat the statement, or DROP it"
                )),
            });
        }
        self.warn_of(&definition, out);
        warnings.iter().flatten().chain(&narrow_readers).for_each(|warning| out.warn(warning));
        let verb = match definition.replaced.as_ref().filter(|_| !is_missing) {
            None => "Created",
            Some(old)
                if old.statement == definition.entry.statement
                    && computation(old) != computation(&definition.entry) =>
            {
                "Refreshed"
            }
            Some(_) => "Replaced",
        };
        let topic =
            definition.entry.relation.map(|relation| format!(" on the topic {}", relation.topic)).unwrap_or_default();
        out.done(&format!("{verb} the {title}{topic}."));
        Ok(())
    }

    /// The query runs with the login of the worker, so its creator has to have the rights that it uses.
    fn check_rights(&self, query: &StoredQuery) -> Checked<()> {
        for source in &query.sources {
            self.topics.check_right(&source.topic, Operation::Read)?;
            if self.topics.masks.as_ref().is_some_and(|masks| !masks(&source.topic).is_empty()) {
                return Err(SqlError::new(format!(
                    "{} has masked fields, which a stored query would copy without their masks",
                    source.topic
                )));
            }
        }
        Ok(())
    }

    /// Other people rely on what a name means, so only somebody who may read its topic changes that.
    fn check_owner(&self, relation: &Relation) -> Checked<()> {
        self.topics
            .describe(&relation.topic)?
            .map_or(Ok(()), |_| self.topics.check_right(&relation.topic, Operation::Read))
    }

    pub(super) fn check_change(&self, topic: &str, operation: Operation) -> Checked<()> {
        match self.protection.as_ref().and_then(|protection| protection(topic)) {
            Some(why) => Err(SqlError::new(format!("{topic} is protected. {why}"))),
            None => self.topics.check_right(topic, operation),
        }
    }

    fn create(
        &self,
        definition: &mut Definition,
        snapshot: &mut CatalogSnapshot,
        created: &mut CreatedParts,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        if let Some(topic) = &definition.topic {
            self.topics.forget_ended(snapshot, &topic.name)?;
            self.create_topic(topic, created)?;
        }
        if let Some(query) = &definition.entry.query {
            self.prepare_outputs(query, created)?;
        }
        definition.entry.register_schemas(&*self.topics.schemas)?;
        let entry = &definition.entry;
        entry.query.iter().try_for_each(|query| self.framing(&query.target, out).map(drop))?;
        self.topics.write_catalog(snapshot, &entry.key(), Some(&entry.json()))?;
        created.has_entry = true;
        let Some(query) = &entry.query else { return Ok(()) };
        if let Some(view) = &query.view {
            self.put_connector(query)?;
            return self.await_rows(query, view, definition.replaced.is_none(), out);
        }
        if query.settings.is(&OFFSET_RESET, "latest") && definition.replaced.is_none() {
            self.begin_at_ends(query, snapshot, out)?;
        }
        self.put_connector(query)?;
        if definition.replaced.is_none() { self.await_start(query, out) } else { Ok(()) }
    }

    /// With committed offsets, the query begins here however late its first task starts. Its tables have their history by then.
    fn begin_at_ends(&self, query: &StoredQuery, snapshot: &CatalogSnapshot, out: &mut dyn ResultSink) -> Checked<()> {
        let client = &self.topics.client;
        let tables = snapshot.catalog.chains().checked_tables(query, &self.topics.schemas)?;
        // The creator may lack the right to read the offsets. The task checks the gaps in any case.
        if !self.topics.wait_until(|| Ok(tables.iter().all(|it| !matches!(it.gaps(client).wait(), Ok((_, false))))))? {
            out.warn(&format!("A joined table has not begun to write every change within {WAIT_MAX:?}."));
        }
        let streams = query.sources.iter().filter(|source| source.kind == RelationKind::Stream);
        let ends = streams.fold(Offsets::of(group_of(&query.name)), |ends, it| ends.topic(&it.topic, At::Latest));
        client.admin().alter(ends).wait()?;
        Ok(())
    }

    /// The schemas of `target` are registered already.
    pub(super) fn framing(&self, target: &Relation, out: &mut dyn ResultSink) -> Checked<TargetFraming> {
        let style = target.style(&self.topics.client).wait();
        style.doubt.iter().for_each(|doubt| out.warn(doubt));
        Ok(TargetFraming::checked(target, style, &*self.topics.schemas)?)
    }

    fn create_topic(
        &self,
        MissingTopic { name, shape, settings }: &MissingTopic,
        created: &mut CreatedParts,
    ) -> Checked<()> {
        created.topics.extend(self.topics.create(name, *shape, settings)?.then(|| name.clone()));
        Ok(())
    }

    /// Creates the topic for dead letters, checks the rights to write, and notes which subjects will be new.
    fn prepare_outputs(&self, query: &StoredQuery, created: &mut CreatedParts) -> Checked<()> {
        let target = &query.target;
        self.check_change(&target.topic, Operation::Write)?;
        let dead_letters = query.settings.text(&DEAD_LETTERS);
        if !dead_letters.is_empty() {
            if let (None, Some(shape)) = (self.topics.shape(dead_letters)?, self.topics.shape(&target.topic)?) {
                self.create_topic(
                    &MissingTopic { name: dead_letters.to_owned(), shape, settings: Vec::new() },
                    created,
                )?;
            }
            self.check_change(dead_letters, Operation::Write)?;
        }
        for part in parts_with_schemas(target) {
            if self.topics.schemas.latest(&target.topic, part)?.is_none() {
                created.subjects.push(part);
            }
        }
        Ok(())
    }

    fn put_connector(&self, query: &StoredQuery) -> Checked<()> {
        let mut config = query.config();
        config.extend(self.registry_url.clone().map(|url| (REGISTRY_URL.name.to_owned(), url)));
        self.connect.call(Method::PUT, &query.name, "/config", Some(&json!(config))).map(drop)
    }

    fn await_start(&self, query: &StoredQuery, out: &mut dyn ResultSink) -> Checked<()> {
        let has_started = self.topics.wait_until(|| match self.connect.state(&query.name)? {
            failed if failed.state == "FAILED" => Err(SqlError::new(format!("the query cannot run: {}", failed.trace))),
            other => Ok(other.state == "RUNNING"),
        })?;
        if !has_started {
            out.warn(&format!("The query has not started within {WAIT_MAX:?}. SHOW QUERIES has its state."));
        }
        Ok(())
    }

    /// Removes what a failed statement has created. It deletes only topics and subjects that did not exist before it.
    fn take_back(
        &self,
        definition: &Definition,
        snapshot: &mut CatalogSnapshot,
        created: &CreatedParts,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let Definition { entry, replaced, .. } = definition;
        if created.has_entry {
            if let (Some(query), None) = (&entry.query, replaced) {
                // A login that may not create the connector may not delete it either.
                if self.connect.call(Method::GET, &query.name, "", None)?.is_some() {
                    self.terminate(query, snapshot, out)?;
                }
            }
            self.topics.write_catalog(snapshot, &entry.key(), replaced.as_ref().map(CatalogEntry::json).as_deref())?;
        } else if self.topics.read_catalog().is_ok_and(|now| now.catalog.entries().any(|it| it.key() == entry.key())) {
            // Another session has created the same name, and may use the same topic.
            return Ok(());
        }
        for (query, part) in
            entry.query.iter().flat_map(|query| created.subjects.iter().map(move |part| (query, *part)))
        {
            self.topics.schemas.delete(&query.target.topic, part)?;
        }
        created.topics.iter().try_for_each(|topic| self.topics.delete(topic))
    }

    pub(super) fn drop_relation(
        &self,
        entry: Option<&CatalogEntry>,
        drop: &DropRelation,
        snapshot: &mut CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let Some((entry, relation)) = entry.and_then(|entry| Some((entry, entry.relation.as_ref()?))) else {
            out.done(&format!(
                "There is no {} {}.",
                if drop.is_view { "view".to_owned() } else { drop.kind.to_string() },
                drop.name
            ));
            return Ok(());
        };
        let topic = &relation.topic;
        self.topics.check_right(super::CATALOG_TOPIC, Operation::Write)?;
        self.check_owner(relation)?;
        if drop.deletes_topic && self.topics.describe(topic)?.is_some() {
            self.check_change(topic, Operation::Delete)?;
        }
        if let Some(query) = &entry.query {
            self.terminate(query, snapshot, out)?;
        }
        if drop.deletes_topic {
            parts_with_schemas(relation).try_for_each(|part| self.topics.schemas.delete(topic, part))?;
            self.topics.delete(topic)?;
            self.topics.forget_ended(snapshot, topic)?;
        }
        self.topics.write_catalog(snapshot, &entry.key(), None)?;
        let fate = if drop.deletes_topic { "is deleted" } else { "stays" };
        out.done(&format!("Dropped the {}. Its topic {topic} {fate}.", title(entry)));
        Ok(())
    }

    pub(super) fn drop_type(
        &self,
        name: &Identifier,
        may_be_missing: bool,
        snapshot: &mut CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        match (snapshot.catalog.types().contains_key(&name.name()), may_be_missing) {
            (true, _) => self.topics.write_catalog(snapshot, &format!("type {}", name.name()), None)?,
            (false, true) => {}
            (false, false) => return Err(name.span.error(format!("there is no type {name}"))),
        }
        out.done(&format!("Dropped the type {}.", name.name()));
        Ok(())
    }

    /// Demands the rights of `DROP`, because a worker without a login would let each client of the listener pause a query.
    pub(super) fn check_control(&self, catalog: &SqlCatalog, name: &Identifier) -> Checked<()> {
        self.topics.check_right(super::CATALOG_TOPIC, Operation::Write)?;
        let mut queries = queries_named(catalog, name)?.into_iter().filter_map(|entry| entry.query.as_ref());
        queries.try_for_each(|query| self.check_owner(&query.target))
    }

    pub(super) fn control(
        &self,
        action: QueryAction,
        name: &Identifier,
        snapshot: &mut CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let entries: Vec<CatalogEntry> = queries_named(&snapshot.catalog, name)?.into_iter().cloned().collect();
        for (entry, query) in entries.iter().filter_map(|entry| Some((entry, entry.query.as_ref()?))) {
            let missing =
                || SqlError::new(format!("Connect does not have the query {}; repeat its statement", query.name));
            let verb = match action {
                QueryAction::Pause => self.connect.call(Method::PUT, &query.name, "/pause", None)?.map(|_| "Paused"),
                QueryAction::Resume => {
                    self.connect.call(Method::PUT, &query.name, "/resume", None)?.ok_or_else(missing)?;
                    self.connect
                        .call(Method::POST, &query.name, "/restart?includeTasks=true&onlyFailed=true", None)?
                        .map(|_| "Resumed")
                }
                QueryAction::Terminate => {
                    self.topics.check_right(super::CATALOG_TOPIC, Operation::Write)?;
                    self.terminate(query, snapshot, out)?;
                    let rest = entry.relation.as_ref().map(|_| CatalogEntry { query: None, ..entry.clone() }.json());
                    self.topics.write_catalog(snapshot, &entry.key(), rest.as_deref()).map(|()| Some("Terminated"))?
                }
            };
            out.done(&format!("{} the query {}.", verb.ok_or_else(missing)?, query.name));
        }
        Ok(())
    }
}

fn parts_with_schemas(relation: &Relation) -> impl Iterator<Item = Part> {
    let has_schema =
        |part: &Part| relation.part(*part).encoding.format.has_registry() && !relation.part(*part).columns.is_empty();
    [Part::Key, Part::Value].into_iter().filter(has_schema)
}

fn computation(entry: &CatalogEntry) -> Option<i64> {
    Some(entry.query.as_ref()?.view.as_ref()?.computation)
}

fn title(entry: &CatalogEntry) -> String {
    match (&entry.relation, &entry.query) {
        (Some(relation), _) => format!("{} {}", relation.noun(), relation.name),
        (None, Some(query)) => format!("query {}", query.name),
        (None, None) => entry.key(),
    }
}
