//! Decides what `CREATE` and `INSERT … SELECT` add to the catalog, and which topic they need.

use super::definer::{Definer, Definition, MissingTopic, TopicShape};
use super::derived::{check_replacement, derived, widen_sums};
use super::entries::CatalogEntry;
use super::view::ViewRequest;
use crate::catalog::{Relation, RelationOptions, check_relation, declared};
use crate::error::{Checked, SqlError};
use crate::formats::RecordFormat;
use crate::plan::Purpose;
use crate::settings::{HISTORY, JOIN_WAIT, QuerySettings, SUM_TYPE};
use crate::stored::{NEWEST_VERSION, StoredQuery, connector_prefix};
use crate::syntax::Statement;
use crate::syntax::tree::{CreateRelation, Identifier, IfExists, RelationKind, Select};
use crate::types::SqlType;
use ottla_client::data::Part;
use std::hash::{BuildHasher, RandomState};

impl Definer<'_> {
    pub(crate) fn create(&self, statement: &Statement<'_>, create: &CreateRelation) -> Checked<Definition> {
        let name = &create.name;
        let old = self.catalog.exact(&name.name())?;
        let is_repeated =
            old.is_some_and(|old| old.is_made_by(&statement.tree) && old.query.is_some() == create.select.is_some());
        match (old, create.if_exists) {
            (Some(old), IfExists::Keep) => return Ok(Definition::unchanged(old)),
            (Some(old), IfExists::Fail) if is_repeated => return Ok(Definition::unchanged(old)),
            (Some(old), IfExists::Replace)
                if is_repeated && old.query.as_ref().is_some_and(|it| !self.changes_rows(it)) =>
            {
                return self.with_settings(old);
            }
            (Some(_), IfExists::Fail) => {
                return Err(name
                    .span
                    .error(format!("{name} exists with another definition; use CREATE OR REPLACE, or DROP it")));
            }
            (None, _) | (Some(_), IfExists::Replace) => {}
        }
        let accepts_loss = RelationOptions::new(&create.properties)?.flag("ACCEPT_LOSS")?;
        match (create.is_view, accepts_loss) {
            (true, _) => self.view(&ViewRequest { statement, create, old, accepts_loss: accepts_loss == Some(true) }),
            (false, Some(_)) => Err(name.span.error("only a view has the option ACCEPT_LOSS")),
            (false, None) => self.or_earlier_times(old, |it| it.or_narrow(|it| it.create_anew(statement, create, old))),
        }
    }

    fn create_anew(
        &self,
        statement: &Statement<'_>,
        create: &CreateRelation,
        old: Option<&CatalogEntry>,
    ) -> Checked<Definition> {
        let mut entry = CatalogEntry { statement: statement.text().to_owned(), ..CatalogEntry::default() };
        let topic = match &create.select {
            None => self.declare(create, &mut entry)?,
            Some(select) => {
                let planned = || self.stored_plan(select, self.sources(select, Purpose::Stored)?);
                let derived = self.with_sum_type(create, select, old).and_then(|settings| {
                    Definer { settings: &settings, ..*self }.derive(statement, create, select, &mut entry)
                });
                derived.map_err(|error| if planned().is_err() { self.with_view_hint(error, select) } else { error })?
            }
        };
        if let Some(old) = old {
            check_replacement(old, &mut entry).map_err(|error| error.or_at(create.name.span))?;
        }
        Ok(Definition { entry, replaced: old.cloned(), topic })
    }

    /// Returns a query as it is, with the settings that this session has set.
    fn with_settings(&self, old: &CatalogEntry) -> Checked<Definition> {
        let mut same = Definition::unchanged(old);
        same.entry.query.iter_mut().for_each(|query| query.settings = self.settings.over(&query.settings));
        // The committed order of the rows depends on it.
        let lead_ms = |entry: &CatalogEntry| entry.query.as_ref().map(StoredQuery::table_lead_ms);
        if lead_ms(&same.entry) != lead_ms(old) {
            return Err(SqlError::new(format!("a query keeps its {}; DROP it, and create it anew", JOIN_WAIT.name)));
        }
        if let Some(query) = same
            .entry
            .query
            .as_mut()
            .filter(|it| it.view.is_none() && self.settings.is_set(&SUM_TYPE) && old.relation.is_some())
        {
            widen_sums(query)?;
        }
        Ok(same)
    }

    /// Returns the settings for a result. Unless the session decides, its sums keep the types that its readers know. They also keep
    /// their types where a function needs an `INT`.
    fn with_sum_type(
        &self,
        create: &CreateRelation,
        select: &Select,
        old: Option<&CatalogEntry>,
    ) -> Checked<QuerySettings> {
        let mut settings = self.settings.clone();
        if settings.is_set(&SUM_TYPE) || select.group_by.is_empty() {
            return Ok(settings);
        }
        let sources = self.sources(select, Purpose::Stored)?;
        let wide = self.stored_plan(select, sources);
        let is_narrow = match (old.and_then(|old| old.query.as_ref()), wide) {
            (Some(old), _) => !old.settings.is(&SUM_TYPE, "wide"),
            (None, Err(_)) => true,
            (None, Ok(plan)) => {
                let Relation { topic, value, .. } =
                    derived(create, &plan, RelationOptions::new(&create.properties)?, &settings)?;
                let format = value.encoding.format;
                value.encoding.schema_id.is_some()
                    || format == RecordFormat::Kafka
                    || format.has_registry() && self.schemas.latest(&topic, Part::Value)?.is_some()
            }
        };
        settings.set(SUM_TYPE.name, is_narrow.then_some("argument"))?;
        Ok(settings)
    }

    fn declare(&self, create: &CreateRelation, entry: &mut CatalogEntry) -> Checked<Option<MissingTopic>> {
        let mut relation = declared(create, &self.catalog.types(), self.settings, Some(self.schemas))?;
        let options = RelationOptions::new(&create.properties)?;
        let names_message =
            ["VALUE_SCHEMA_ID", "VALUE_SCHEMA_FULL_NAME"].iter().any(|name| options.find(name).is_some());
        if relation.value.encoding.format == RecordFormat::Protobuf && !names_message {
            self.follow_message(&mut relation, &create.name);
            check_relation(&relation, create.name.span)?;
        }
        let topic = self.missing_topic(&mut relation, options, None).map_err(|error| error.or_at(create.name.span))?;
        entry.relation = Some(relation);
        Ok(topic)
    }

    /// Only the records say which message of a Protobuf file they are. Without readable ones, it is the first.
    fn follow_message(&self, Relation { topic, value, .. }: &mut Relation, name: &Identifier) {
        let topic = Identifier { typed: topic.clone(), ..name.clone() };
        let Ok(Some(Relation { value: mut sampled, .. })) = self.topics.undeclared(&topic, Purpose::Stored) else {
            return;
        };
        sampled.make_declarable();
        if value.encoding.schema_id.is_some() && value.encoding.schema_id == sampled.encoding.schema_id {
            value.columns.clone_from(&sampled.columns);
        }
        if value.columns.iter().all(|(own, _)| sampled.columns.iter().any(|(field, _)| field.eq_ignore_ascii_case(own)))
        {
            value.encoding.full_name = sampled.encoding.full_name;
        }
    }

    fn derive(
        &self,
        statement: &Statement<'_>,
        create: &CreateRelation,
        select: &Select,
        entry: &mut CatalogEntry,
    ) -> Checked<Option<MissingTopic>> {
        let sources = self.sources(select, Purpose::Stored)?;
        let plan = self.stored_plan(select, sources.clone())?;
        let options = RelationOptions::new(&create.properties)?;
        let mut target = derived(create, &plan, options, self.settings)?;
        self.limit_digits(select, &mut target);
        self.choose_precision(&mut target, &sources)?;
        let span = create.name.span;
        let is_new = self.catalog.exact(&target.name)?.is_none() && options.find("KAFKA_TOPIC").is_none();
        if is_new && self.topics.has_records(&target.topic)? {
            let topic = &target.topic;
            return Err(span.error(format!(
                "the topic {topic} has records already; delete it, or add to it WITH (KAFKA_TOPIC='{topic}')"
            )));
        }
        let usual = self.topics.shape(&sources[0].topic)?;
        let mut topic = self.missing_topic(&mut target, options, usual).map_err(|error| error.or_at(span))?;
        let retention_ms =
            select.window.and_then(|window| window.retention_ms).filter(|_| options.find("RETENTION_MS").is_none());
        topic
            .iter_mut()
            .for_each(|topic| topic.settings.extend(retention_ms.map(|ms| ("retention.ms", ms.to_string()))));
        entry.query = Some(self.query(statement, select, sources, target.clone())?);
        target.map_types(SqlType::declarable);
        entry.relation = Some(target);
        Ok(topic)
    }

    /// Sets the partitions of a relation, and returns its topic if that has to be created.
    pub(super) fn missing_topic(
        &self,
        relation: &mut Relation,
        options: RelationOptions<'_>,
        usual: Option<TopicShape>,
    ) -> Checked<Option<MissingTopic>> {
        let name = relation.topic.clone();
        let partitions = options.positive("PARTITIONS")?;
        let error = |text: String| Err(SqlError::new(text));
        let partitions = match (self.topics.shape(&name)?, partitions.or(usual.map(|usual| usual.partitions))) {
            (Some(TopicShape { partitions: has, .. }), _) if partitions.is_some_and(|given| given != has) => {
                return error(format!("the topic {name} has {has} partitions; correct or remove PARTITIONS"));
            }
            (Some(existing), _) => {
                relation.partitions = existing.partitions;
                return Ok(None);
            }
            (None, None) => {
                return error(format!("the topic {name} does not exist; to create it, add the option PARTITIONS"));
            }
            (None, Some(partitions)) => partitions,
        };
        relation.partitions = partitions;
        let policy = match (relation.kind, relation.window) {
            (RelationKind::Stream, _) => "delete",
            (RelationKind::Table, None) => "compact",
            (RelationKind::Table, Some(_)) => "compact,delete",
        };
        let mut settings = vec![("cleanup.policy", options.text("CLEANUP_POLICY").unwrap_or(policy).to_lowercase())];
        settings.extend(options.text("RETENTION_MS").map(|ms| ("retention.ms", ms.to_owned())));
        let replicas = options.positive("REPLICAS")?.or(usual.and_then(|usual| usual.replicas));
        Ok(Some(MissingTopic { name, shape: TopicShape { partitions, replicas }, settings }))
    }

    fn query(
        &self,
        statement: &Statement<'_>,
        select: &Select,
        sources: Vec<Relation>,
        target: Relation,
    ) -> Checked<StoredQuery> {
        let query = self.unchecked_query(statement, select, sources, target)?.with_times(self.times)?;
        query.plan()?;
        self.catalog.chains().check_joined_tables(&query).map(|()| query)
    }

    /// Returns a query with a new name, without planning it.
    pub(super) fn unchecked_query(
        &self,
        statement: &Statement<'_>,
        select: &Select,
        sources: Vec<Relation>,
        target: Relation,
    ) -> Checked<StoredQuery> {
        let dead_letters = self.settings.text(&crate::settings::DEAD_LETTERS);
        if let Some(source) =
            sources.iter().find(|source| [&target.topic, dead_letters].contains(&source.topic.as_str()))
        {
            return Err(select.span.error(format!("the query would write to {}, which it reads", source.topic)));
        }
        if dead_letters == target.topic {
            return Err(select.span.error(format!("{dead_letters} cannot have both the results and the dead letters")));
        }
        let mut settings = self.settings.clone();
        if statement.is_joined_later && !settings.is_set(&HISTORY) {
            settings.set(HISTORY.name, Some("true"))?;
        }
        Ok(StoredQuery {
            name: format!("{}{:08x}", connector_prefix(&target.name), RandomState::new().hash_one(0) as u32),
            text: statement.part(select.span).to_owned(),
            select: select.clone(),
            sources,
            target,
            types: self.catalog.types(),
            settings,
            version: NEWEST_VERSION,
            input_delay_ms: 0,
            is_having_replaced: false,
            view: None,
        })
    }

    pub(crate) fn insert_select(
        &self,
        statement: &Statement<'_>,
        name: &Identifier,
        select: &Select,
    ) -> Checked<Definition> {
        if let Some(old) = self.catalog.entries().find(|entry| entry.is_made_by(&statement.tree)) {
            return self.with_settings(old);
        }
        let target = self.writable(name)?;
        if target.kind == RelationKind::Table {
            return Err(name.span.error("INSERT INTO a table from a query is not supported; use CREATE TABLE … AS"));
        }
        let query = |it: Definer<'_>| {
            it.query(statement, select, it.sources(select, Purpose::Stored)?, it.with_latest_schemas(target.clone())?)
        };
        let query = self.or_earlier_times(None, |it| it.or_narrow(query))?;
        let entry =
            CatalogEntry { statement: statement.text().to_owned(), query: Some(query), ..CatalogEntry::default() };
        Ok(Definition { entry, replaced: None, topic: None })
    }
}
