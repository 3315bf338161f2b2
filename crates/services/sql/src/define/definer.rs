//! Checks a statement that defines something against the catalog, and decides what has to be created for it.

use super::derived::{check_replacement, derived, widen_sums};
use super::entries::{CatalogEntry, SqlCatalog};
use super::view::ViewRequest;
use crate::catalog::{Partitioner, Relation, RelationOptions, check_relation, declared};
use crate::error::{Checked, SqlError};
use crate::expression::BindingRules;
use crate::finite::QuerySources;
use crate::formats::{RecordFormat, SchemaStore, add_logical_times};
use crate::plan::{GapRule, Purpose, QueryPlan, check_running, plan_by};
use crate::settings::{HISTORY, JOIN_WAIT, QuerySettings, SUM_TYPE};
use crate::stored::{NEWEST_VERSION, QueryChains, SourceOrigin, StoredQuery, TableHistories, connector_prefix};
use crate::syntax::Statement;
use crate::syntax::tree::{CreateRelation, DropRelation, Identifier, IfExists, RelationKind, Select, TypeSyntax};
use crate::types::{NamedTypes, SqlType, TimeRules};
use ottla_client::data::Part;
use std::hash::{BuildHasher, RandomState};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TopicShape {
    pub(crate) partitions: i32,
    /// None stands for the default of the brokers.
    pub(crate) replicas: Option<i16>,
}

/// What the topics of a cluster or of a test are like. No call changes anything.
pub(crate) trait TopicCatalog {
    /// Returns None if the topic does not exist.
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>>;

    fn has_records(&self, topic: &str) -> Checked<bool>;

    /// Returns where an existing topic begins now.
    fn origin(&self, topic: &str) -> Checked<SourceOrigin>;

    fn now_ms(&self) -> i64;

    /// Returns the gaps of the stored tables whose rows reach a topic.
    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories;

    /// Returns a stream for a topic that no statement has declared, or None if no topic has this name.
    fn undeclared(&self, name: &Identifier, purpose: Purpose) -> Checked<Option<Relation>>;

    /// Returns the topic that a query reads under a name which no statement has declared.
    fn topic_named(&self, _name: &Identifier) -> Checked<Option<String>> {
        Ok(None)
    }

    /// Returns the path of each field of an undeclared topic's plain JSON that has been null in all records which were read.
    fn null_fields(&self, _topic: &str) -> Vec<Vec<String>> {
        Vec::new()
    }

    /// Returns whether an undeclared topic belongs to a stored table in a catalog that the login may not read.
    fn is_hidden_table(&self, _topic: &str) -> bool {
        false
    }
}

/// A topic that has to be created.
pub(crate) struct MissingTopic {
    pub(crate) name: String,
    pub(crate) shape: TopicShape,
    pub(crate) settings: Vec<(&'static str, String)>,
}

pub(crate) struct Definition {
    pub(crate) entry: CatalogEntry,
    /// The entry that it replaces. If that is the same, the statement was run before.
    pub(crate) replaced: Option<CatalogEntry>,
    pub(crate) topic: Option<MissingTopic>,
}

#[derive(Clone, Copy)]
pub(crate) struct Definer<'a> {
    pub(crate) catalog: &'a SqlCatalog,
    pub(crate) settings: &'a QuerySettings,
    pub(crate) topics: &'a dyn TopicCatalog,
    pub(crate) schemas: &'a dyn SchemaStore,
    /// Whether sources show their wide sums in the types of the arguments.
    pub(crate) has_narrow_sums: bool,
    pub(crate) times: TimeRules,
}

impl Definition {
    fn unchanged(entry: &CatalogEntry) -> Definition {
        Definition { entry: entry.clone(), replaced: Some(entry.clone()), topic: None }
    }

    pub(crate) fn is_unchanged(&self) -> bool {
        self.replaced.as_ref().is_some_and(|old| old.json() == self.entry.json())
    }
}

impl Definer<'_> {
    /// Returns the stream or table of a name. A declaration hides a topic of the same name.
    pub(crate) fn source(&self, name: &Identifier, purpose: Purpose) -> Checked<Relation> {
        let entry = self.catalog.find(name)?;
        let Some(mut relation) = entry.and_then(|entry| entry.relation.clone()) else {
            return self.topics.undeclared(name, purpose)?.ok_or_else(|| self.catalog.unknown(name));
        };
        if purpose == Purpose::Stored && relation.is_view {
            relation = relation.storable();
            check_relation(&relation, name.span)?;
        } else if self.has_narrow_sums {
            self.narrow(&mut relation, 0);
        }
        self.mark_cut_times(&mut relation, entry.and_then(|entry| entry.query.as_ref()));
        let gone = || name.span.error(format!("the topic {} of {name} does not exist", relation.topic));
        let partitions = self.topics.shape(&relation.topic)?.ok_or_else(gone)?.partitions;
        let has_delayed_rows = purpose != Purpose::Stored && self.catalog.chains().delays(&relation.topic);
        Ok(Relation { partitions, has_delayed_rows, ..relation })
    }

    pub(crate) fn sources(&self, select: &Select, purpose: Purpose) -> Checked<Vec<Relation>> {
        check_running(select)?;
        let mut sources = Vec::new();
        for name in select.sources().map(|source| &source.name) {
            let mut relation = self.source(name, purpose).map_err(|error| error.or_at(name.span))?;
            if purpose == Purpose::Stored && self.times == TimeRules::Coarse {
                relation.value.make_declarable();
            } else if purpose == Purpose::Stored {
                self.add_schema_times(&mut relation);
            }
            // A window closes by the time of all partitions only behind a repartition topic.
            let has_windows = select.window.is_some() || select.joins.iter().any(|join| join.within.is_some());
            // A topic that the statement has named may also have the records of other producers.
            let is_result = |StoredQuery { target, .. }: &StoredQuery| {
                target.name == relation.name && target.topic == target.name && target.partitions == relation.partitions
            };
            let mut created = self.catalog.entries().filter(|it| it.relation.is_some()).flat_map(|it| &it.query);
            if purpose == Purpose::Stored && !has_windows && created.any(is_result) {
                relation.partitioner = Some(Partitioner::Murmur2);
            }
            sources.push(relation);
        }
        Ok(sources)
    }

    pub(super) fn stored_plan(&self, select: &Select, sources: Vec<Relation>) -> Checked<QueryPlan> {
        let rules = BindingRules { times: self.times, ..BindingRules::default() };
        plan_by(select, sources, &self.catalog.types(), rules, self.settings)
    }

    /// Completes the plan of a bare query. Its reader sees a warning beside the rows, so a gap does not stop it by default.
    pub(crate) fn with_gaps(&self, mut plan: QueryPlan, select: &Select) -> QueryPlan {
        let rule = GapRule::Count.unless_set(self.settings);
        plan.gaps.rule = rule;
        for topic in plan.joined_tables().into_iter().filter(|_| rule != GapRule::Ignore) {
            let (histories, are_final) = self.topics.gapped_histories(&topic, &self.catalog.chains());
            // A bare query does not make a table write every change, so one that follows it can meet a new gap at any time.
            let later = (select.emit.is_some() && !are_final).then_some(0..i64::MAX);
            plan.gaps.times.insert(topic, histories.into_iter().map(|history| history.gap).chain(later).collect());
        }
        plan
    }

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

    /// Returns the stream or table into which a statement may insert.
    pub(crate) fn writable(&self, name: &Identifier) -> Checked<Relation> {
        let target = self.catalog.relation(name)?;
        if target.is_view {
            return Err(name.span.error(format!("{name} is a view, so only its query writes it")));
        } else if target.is_read_only || !target.headers.is_empty() {
            return Err(name
                .span
                .error(format!("{name} is a SOURCE or has columns of headers, so it can only be read")));
        }
        self.source(name, Purpose::Stored)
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

    /// Has a relation written with the schemas that its topic has, as far as it names none.
    pub(crate) fn with_latest_schemas(&self, mut relation: Relation) -> Checked<Relation> {
        for part in relation.parts_without_schema() {
            relation.part_mut(part).encoding.schema_id = self.schemas.latest(&relation.topic, part)?;
        }
        self.choose_precision(&mut relation, &[]).map(|()| relation)
    }

    pub(crate) fn create_type(
        &self,
        statement: &Statement<'_>,
        name: &Identifier,
        of: &TypeSyntax,
        if_exists: IfExists,
    ) -> Checked<Definition> {
        let of = SqlType::resolve(of, &self.catalog.types())?;
        let old =
            self.catalog.entries().find(|entry| entry.named_type.as_ref().is_some_and(|(own, _)| *own == name.name()));
        let named_type = Some((name.name(), of));
        match old {
            Some(old) if if_exists == IfExists::Keep || old.named_type == named_type => Ok(Definition::unchanged(old)),
            None if SqlType::primitive(&name.typed.to_uppercase()).is_none() => {
                let entry =
                    CatalogEntry { statement: statement.text().to_owned(), named_type, ..CatalogEntry::default() };
                Ok(Definition { entry, replaced: None, topic: None })
            }
            Some(_) | None => Err(name.span.error(format!("the type {name} exists with another definition"))),
        }
    }

    /// Returns the entry that `DROP` removes. No other query may use it, and `DELETE TOPIC` must not take the topic of another.
    pub(crate) fn dropped(&self, drop: &DropRelation) -> Checked<Option<&CatalogEntry>> {
        let name = &drop.name;
        let Some((entry, relation)) = self.catalog.find(name)?.and_then(|it| Some((it, it.relation.as_ref()?))) else {
            return if drop.may_be_missing { Ok(None) } else { Err(self.catalog.unknown(name)) };
        };
        let is_lost =
            |other: &Relation| other.name == relation.name || drop.deletes_topic && other.topic == relation.topic;
        let others = || self.catalog.entries().filter(|other| other.key() != entry.key());
        let queries = others().filter_map(|other| other.query.as_ref());
        let mut users = queries.filter(|query| query.sources.iter().chain([&query.target]).any(is_lost));
        let fault = if relation.kind != drop.kind || relation.is_view != drop.is_view {
            format!("{name} is a {}", relation.noun())
        } else if let Some(query) = users.next() {
            format!("the query {} uses {name}; first DROP its result, or TERMINATE it", query.name)
        } else if let Some(other) = others().filter_map(|other| other.relation.as_ref()).find(|other| is_lost(other)) {
            format!("{} has the same topic; first DROP it, or leave out DELETE TOPIC", other.name)
        } else if relation.is_read_only && drop.deletes_topic {
            format!("{name} is a SOURCE, so its topic cannot be deleted")
        } else {
            return Ok(Some(entry));
        };
        Err(name.span.error(fault))
    }
}

impl QuerySources for Definer<'_> {
    fn relation(&self, name: &Identifier) -> Checked<Relation> {
        self.source(name, Purpose::Bare)
    }

    fn types(&self) -> NamedTypes {
        self.catalog.types()
    }

    fn settings(&self) -> &QuerySettings {
        self.settings
    }

    fn times(&self) -> TimeRules {
        self.times
    }

    fn with_gaps(&self, plan: QueryPlan, select: &Select) -> QueryPlan {
        Definer::with_gaps(self, plan, select)
    }

    fn is_hidden_table(&self, topic: &str) -> bool {
        self.topics.is_hidden_table(topic)
    }
}

impl Relation {
    fn parts_without_schema(&self) -> Vec<Part> {
        let lacks_schema = |part: &Part| {
            let layout = self.part(*part);
            RecordFormat::has_registry(layout.encoding.format)
                && layout.encoding.schema_id.is_none()
                && !layout.columns.is_empty()
        };
        [Part::Key, Part::Value].into_iter().filter(lacks_schema).collect()
    }

    /// Registers a schema for each part that needs one, and checks that the schemas hold the columns.
    pub(crate) fn register_schemas(&mut self, schemas: &dyn SchemaStore) -> Checked<()> {
        for part in self.parts_without_schema() {
            let mut definition = self.part(part).definition()?;
            // The readers of a stream or a table know its times by their logical types, as ksqlDB writes them.
            if !self.is_view {
                add_logical_times(&mut definition);
            }
            let id = schemas.register(&self.topic, part, definition)?;
            self.part_mut(part).encoding.schema_id = Some(id);
        }
        crate::topology::RecordWriter::new(self, schemas)?;
        Ok(())
    }
}

impl CatalogEntry {
    /// Registers the schemas with which its query writes.
    pub(crate) fn register_schemas(&mut self, schemas: &dyn SchemaStore) -> Checked<()> {
        let Some(query) = &mut self.query else { return Ok(()) };
        query.target.register_schemas(schemas)?;
        query.view.iter_mut().for_each(|view| view.target.clone_from(&query.target));
        self.relation = self.relation.as_ref().map(|_| query.target.clone());
        Ok(())
    }
}
