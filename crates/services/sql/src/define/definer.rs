//! Checks a statement that defines something against the catalog, and decides what has to be created for it.

use super::entries::{CatalogEntry, SqlCatalog};
use crate::catalog::{Partitioner, Relation, check_relation};
use crate::error::Checked;
use crate::expression::BindingRules;
use crate::finite::QuerySources;
use crate::formats::SchemaStore;
use crate::plan::{GapRule, Purpose, QueryPlan, check_running, plan_by};
use crate::settings::QuerySettings;
use crate::stored::{QueryChains, SourceOrigin, StoredQuery, TableHistories};
use crate::syntax::Statement;
use crate::syntax::tree::{DropRelation, Identifier, IfExists, Select, TypeSyntax};
use crate::types::{NamedTypes, SqlType, TimeRules};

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
    pub(super) fn unchanged(entry: &CatalogEntry) -> Definition {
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
