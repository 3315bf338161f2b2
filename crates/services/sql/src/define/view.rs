//! The definition of a materialized view: its sources as they are now, its topic, and whether it may replace an earlier one.

use super::definer::{Definer, Definition, TopicShape};
use super::entries::CatalogEntry;
use super::view_sources::PlannedView;
use crate::catalog::{Relation, RelationOptions, check_relation};
use crate::error::{Checked, Span, SqlError};
use crate::finite::FinitePlanner;
use crate::formats::{NameCase, PartEncoding, PartLayout, ProtobufNulls, RecordFormat};
use crate::settings::{ERRORS_AS_NULL, NULLS, TASKS, TOPIC_PREFIX};
use crate::stored::{StoredQuery, ViewDefinition};
use crate::syntax::tree::{CreateRelation, Dialect, Identifier, RelationKind, Select, StatementTree};
use crate::syntax::{Statement, parse};
use crate::types::SqlType;
use crate::view::{PackedPlan, StoredPlan};
use ottla_client::data::Part;
use std::collections::BTreeSet;

/// For so long, the topic of a view keeps a row that was replaced.
pub(crate) const VIEW_COMPACTION_LAG_MS: u32 = 120_000;

const OPTIONS: [&str; 9] = [
    "KAFKA_TOPIC",
    "PARTITIONS",
    "REPLICAS",
    "FORMAT",
    "KEY_FORMAT",
    "VALUE_FORMAT",
    "KEY_SCHEMA_FULL_NAME",
    "VALUE_SCHEMA_FULL_NAME",
    "ACCEPT_LOSS",
];

/// The active segment is never compacted, so it is closed early. The lag lets a reader finish with the commit at which it has begun.
const TOPIC_SETTINGS: [(&str, u32); 3] =
    [("segment.bytes", 64 << 20), ("segment.ms", 60_000), ("min.compaction.lag.ms", VIEW_COMPACTION_LAG_MS)];

/// The name of the key of a view whose columns have no unique key.
const OWN_KEY: &str = "ROWKEY";

/// What a statement asks of a view.
pub(super) struct ViewRequest<'a> {
    pub(super) statement: &'a Statement<'a>,
    pub(super) create: &'a CreateRelation,
    pub(super) old: Option<&'a CatalogEntry>,
    pub(super) accepts_loss: bool,
}

impl Definer<'_> {
    /// Returns the definition for `REFRESH`, which is that of the view's statement with a new computation.
    pub(crate) fn refresh(&self, name: &Identifier, options: RelationOptions<'_>) -> Checked<Definition> {
        options.refuse_others(&["ACCEPT_LOSS"], "REFRESH")?;
        let old = self.catalog.find(name)?.ok_or_else(|| self.catalog.unknown(name))?;
        let no_view = || name.span.error(format!("{name} is no materialized view, or was terminated"));
        let script = old.script();
        let statements = parse(&script)?;
        let Some(statement @ Statement { tree: StatementTree::Create(create), .. }) = statements.first() else {
            return Err(no_view());
        };
        let view = old.query.as_ref().and_then(|query| query.view.as_ref()).ok_or_else(no_view)?;
        for (typed, is_quoted, Relation { topic, .. }) in &view.sources {
            let source = Identifier { typed: typed.clone(), is_quoted: *is_quoted, span: name.span };
            let declared = self.catalog.find(&source)?.and_then(|entry| entry.relation.as_ref());
            let now = declared.map_or_else(|| self.topics.topic_named(&source), |it| Ok(Some(it.topic.clone())))?;
            if let Some(now) = now.filter(|now| now != topic) {
                return Err(name.span.error(format!(
                    "{name} reads the topic {topic}, but {source} now means the topic {now}; repeat its statement with OR REPLACE, and with the source that you mean in backquotes"
                )));
            }
        }
        let accepts_loss = options.flag("ACCEPT_LOSS")?.unwrap_or(false);
        // The places in an error are those of the stored statement.
        self.view(&ViewRequest { statement, create, old: Some(old), accepts_loss })
            .map_err(|error| name.span.error(error))
    }

    /// Returns whether the settings of this session give a stored view other rows.
    pub(super) fn changes_rows(&self, old: &StoredQuery) -> bool {
        let new = self.settings.over(&old.settings);
        old.view.is_some() && [&NULLS, &ERRORS_AS_NULL].iter().any(|row| !new.is(row, old.settings.text(row)))
    }

    pub(super) fn view(&self, request: &ViewRequest<'_>) -> Checked<Definition> {
        // The earlier rules would give other values than PostgreSQL does.
        if request.old.is_none() && is_postgres(request.create) {
            return self.define_view(request);
        }
        self.or_earlier_times(request.old, |definer| definer.define_view(request))
    }

    fn define_view(&self, request: &ViewRequest<'_>) -> Checked<Definition> {
        let ViewRequest { statement, create, old, .. } = *request;
        let span = create.name.span;
        let select = create.select.as_ref().ok_or_else(|| span.error("a view needs AS SELECT"))?;
        if select.emit.is_some() {
            return Err(select.span.error("a view always follows its sources, so leave out EMIT"));
        }
        let options = RelationOptions::new(&create.properties)?;
        options.refuse_others(&OPTIONS, "a view")?;
        let before = old.map(|old| stored_view(old, span)).transpose()?;
        let mut settings =
            before.map_or_else(|| self.settings.clone(), |(query, _)| self.settings.over(&query.settings));
        settings.set(TASKS.name, None)?;
        let definer = Definer { settings: &settings, ..*self };
        let before = before.map(|(_, view)| view);
        let relation_of =
            |it: &PlannedView| definer.view_relation(create, &it.plan, &it.sources, before.map(|view| &view.target));
        let planned = definer.plan_view(statement, select, before, |it| relation_of(it).ok())?;
        let mut target = relation_of(&planned)?;
        let PlannedView { plan, sources, .. } = planned;
        if before.is_some_and(|before| before.times() != self.times && changes_units(&before.target, &target)) {
            return Err(span.error("the readers of the view would get its times in another unit"));
        }
        // A name without quotes finds a view in any case of its letters.
        if before.is_none()
            && let Some(topic) = self.topics.topic_named(&Identifier { is_quoted: false, ..create.name.clone() })?
            && topic != target.topic
        {
            return Err(span.error(format!("the view would hide the topic {topic} from queries; give it another name")));
        }
        let topic =
            self.view_topic(&mut target, options, &sources[0].2.topic, before).map_err(|error| error.or_at(span))?;
        let mut view = ViewDefinition {
            sources,
            target,
            computation: self.topics.now_ms(),
            origins: Default::default(),
            has_cut_times: false,
            plan: Some(PackedPlan::of(&plan).map_err(|error| error.or_at(select.span))?),
        };
        self.add_origins(&mut view, &plan, before, request.accepts_loss).map_err(|error| error.or_at(span))?;
        let mut query = definer.unchecked_query(statement, select, view.relations(), view.target.clone())?;
        old.and_then(|old| old.query.as_ref()).into_iter().for_each(|old| query.name.clone_from(&old.name));
        let relation = Some(view.target.clone());
        let query = Some(query.with_view(view));
        let entry = CatalogEntry { statement: statement.text().to_owned(), relation, query, named_type: None };
        Ok(Definition { entry, replaced: old.cloned(), topic })
    }

    fn view_relation(
        &self,
        create: &CreateRelation,
        plan: &StoredPlan,
        sources: &[(String, bool, Relation)],
        before: Option<&Relation>,
    ) -> Checked<Relation> {
        let options = RelationOptions::new(&create.properties)?;
        let name = create.name.name();
        let written = |of: &SqlType| match of {
            SqlType::Json { .. } if is_postgres(create) => of.clone(),
            _ if of.has_json() || *of == SqlType::CalendarInterval => of.declarable(),
            _ => of.uncut(),
        };
        let columns = Vec::from_iter(plan.columns.iter().map(|it| (it.name.clone(), it.of.with_leaves(&written))));
        let key = key_columns(plan, &columns, before);
        // A sink that reads the sources needs a schema, and gets it in the same way.
        let formats = || sources.iter().map(|(.., source)| source.value.encoding.format);
        let usual = formats().find(|it| it.has_registry()).or(formats().find(|it| *it == RecordFormat::ConnectJson));
        let layout = |part, columns| {
            let usual = before.map(|it| it.part(part).encoding.format).or(usual).unwrap_or(RecordFormat::Json);
            view_layout(part, options.format(part)?.unwrap_or(usual), columns, options)
                .map_err(|error| error.or_at(create.name.span))
        };
        let own_key = (0..)
            .map(|number| OWN_KEY.to_owned() + &"_".repeat(number))
            .find(|key| columns.iter().all(|(name, _)| !name.eq_ignore_ascii_case(key)));
        let mut relation = Relation {
            topic: options
                .text("KAFKA_TOPIC")
                .map(str::to_owned)
                .or(before.map(|it| it.topic.clone()))
                .unwrap_or_else(|| format!("{}{name}", self.settings.text(&TOPIC_PREFIX))),
            kind: RelationKind::Table,
            is_read_only: false,
            is_view: true,
            partitions: 0,
            is_key_implicit: key.is_none(),
            key: layout(Part::Key, key.unwrap_or_else(|| Vec::from_iter(own_key.map(|key| (key, SqlType::String)))))?,
            value: layout(Part::Value, columns)?,
            headers: Vec::new(),
            json_columns: Vec::new(),
            window: None,
            time: None,
            partitioner: None,
            has_delayed_rows: false,
            captured: None,
            name,
        };
        cut_unheld_fractions(&mut relation);
        relation.name_avro_key();
        check_relation(&relation, create.name.span)?;
        before
            .map_or(Ok(()), |before| check_replacement(before, &mut relation))
            .map_err(|error| error.or_at(create.name.span))?;
        Ok(relation)
    }

    /// A view deletes the keys that it does not have, so it never takes a topic with the records of others.
    fn view_topic(
        &self,
        target: &mut Relation,
        options: RelationOptions<'_>,
        source: &str,
        before: Option<&ViewDefinition>,
    ) -> Checked<Option<super::MissingTopic>> {
        let topic = target.topic.clone();
        if before.is_none() && self.topics.has_records(&topic)? {
            return Err(SqlError::new(format!(
                "the topic {topic} has records already; delete it, or name another WITH (KAFKA_TOPIC='…')"
            )));
        }
        let is_new = self.topics.shape(&topic)?.is_none();
        if before.is_none() && !is_new && !self.topics.origin(&topic)?.is_compacted {
            return Err(SqlError::new(format!(
                "the topic {topic} must have cleanup.policy=compact, or it would lose the rows of the view"
            )));
        }
        let partitions = before.map_or(1, |view| view.target.partitions);
        let usual = self.topics.shape(source)?.map(|shape| TopicShape { partitions, ..shape });
        let mut missing = self.missing_topic(target, options, usual)?;
        missing
            .iter_mut()
            .for_each(|it| it.settings.extend(TOPIC_SETTINGS.map(|(name, value)| (name, value.to_string()))));
        if before.is_some() && !is_new {
            target.partitions = partitions;
        }
        Ok(missing)
    }

    /// Notes where the computation begins, and refuses one that would lack records which the view has counted.
    fn add_origins(
        &self,
        view: &mut ViewDefinition,
        plan: &StoredPlan,
        before: Option<&ViewDefinition>,
        accepts_loss: bool,
    ) -> Checked<()> {
        self.check_cycle(view)?;
        for topic in plan.topics() {
            let mut origin = self.topics.origin(topic)?;
            origin.is_compacted &= plan.reads_history(topic);
            let earlier = before.and_then(|view| view.origins.get(topic)).filter(|_| !accepts_loss);
            if let Some(loss) = earlier.and_then(|earlier| earlier.loss(topic, &origin)) {
                return Err(SqlError::new(format!(
                    "{loss}, so the view may lose rows that it has now; to compute it from the records that are left, add WITH (ACCEPT_LOSS=true) behind its name"
                )));
            }
            view.origins.insert(topic.clone(), origin);
        }
        view.computation = before.map_or(1, |before| before.computation + 1).max(view.computation);
        Ok(())
    }

    fn check_cycle(&self, view: &ViewDefinition) -> Checked<()> {
        let mut open = Vec::from_iter(view.relations().into_iter().map(|source| source.topic));
        let mut seen = BTreeSet::new();
        while let Some(topic) = open.pop() {
            if topic == view.target.topic {
                return Err(SqlError::new(format!(
                    "the view would read its own topic {topic}, also through other queries"
                )));
            }
            let writers =
                self.catalog.queries().filter(|(_, query)| query.target.topic == topic && seen.insert(&query.name));
            open.extend(writers.flat_map(|(_, query)| query.sources.iter().map(|source| source.topic.clone())));
        }
        Ok(())
    }

    /// Adds to the refusal of a stored query that a view would take its `SELECT`.
    pub(super) fn with_view_hint(&self, error: SqlError, select: &Select) -> SqlError {
        let statement = FinitePlanner::of_view(*self).statement(select);
        let is_view = statement.is_ok_and(|statement| StoredPlan::of(&statement).is_ok());
        if is_view { error.with_sentence("CREATE MATERIALIZED VIEW can store this query as it is") } else { error }
    }
}

fn is_postgres(create: &CreateRelation) -> bool {
    create.select.as_ref().is_some_and(|select| select.dialect == Dialect::Postgres)
}

/// A schema with ms drops the microseconds of a value. Two keys would become one in that way, so such a row fails instead.
fn cut_unheld_fractions(Relation { key, value, .. }: &mut Relation) {
    let whole = |of: &SqlType| if of.is_fractional() { of.declarable() } else { of.clone() };
    for (name, of) in value.columns.iter_mut().filter(|_| !value.encoding.format.has_fractions()) {
        if key.columns.iter().all(|(own, _)| own != name) {
            *of = of.with_leaves(&whole);
        }
    }
}

fn changes_units(before: &Relation, after: &Relation) -> bool {
    let is_finer = |(_, of): &(String, SqlType)| of.contains(SqlType::counts_micros);
    before.columns().any(|old| after.columns().any(|new| old.0 == new.0 && is_finer(old) != is_finer(new)))
}

fn stored_view(entry: &CatalogEntry, span: Span) -> Checked<(&StoredQuery, &ViewDefinition)> {
    let view = entry.query.as_ref().and_then(|query| Some((query, query.view.as_ref()?)));
    view.ok_or_else(|| span.error("OR REPLACE cannot make a view of a stream or a table; DROP it, and create it anew"))
}

/// Returns the columns of the key, or None if the view needs a key of its own. A replaced view keeps a key that still is one.
fn key_columns(
    plan: &StoredPlan,
    columns: &[(String, SqlType)],
    before: Option<&Relation>,
) -> Option<Vec<(String, SqlType)>> {
    let is_former =
        |at: &usize| before.is_some_and(|it| it.key.columns.iter().any(|(name, _)| *name == columns[*at].0));
    let former = BTreeSet::from_iter((0..columns.len()).filter(is_former));
    let holds_keys = |at: &usize| !columns[*at].1.contains(|of| matches!(of, SqlType::Map(..)));
    let key = match before {
        Some(before) if before.is_key_implicit => return None,
        Some(_) if plan.keys.iter().any(|key| key.is_subset(&former)) => &former,
        Some(_) | None => plan.keys.iter().find(|key| key.iter().all(holds_keys))?,
    };
    (!key.is_empty()).then(|| key.iter().map(|at| columns[*at].clone()).collect())
}

/// Each part is a record with named fields, so that it can hold a null.
fn view_layout(
    part: Part,
    format: RecordFormat,
    columns: Vec<(String, SqlType)>,
    options: RelationOptions<'_>,
) -> Checked<PartLayout> {
    if !format.has_names() {
        return Err(SqlError::new(format!(
            "a view has no format {}; use JSON, CONNECT_JSON, AVRO, PROTOBUF or JSON_SR",
            format.name()
        )));
    }
    let nulls = (format == RecordFormat::Protobuf).then_some(ProtobufNulls::Optional);
    let encoding = options.encoding(part, PartEncoding { nulls, case: NameCase::Exact, ..PartEncoding::of(format) })?;
    Ok(PartLayout { encoding, columns })
}

/// Checks that the readers of a view, and its new columns, can read both its old and its new records.
fn check_replacement(before: &Relation, after: &mut Relation) -> Checked<()> {
    let refusal = |what: String| {
        Err(SqlError::new(format!("a view cannot {what}; DROP it with DELETE TOPIC, and create it anew")))
    };
    let names = |it: &Relation| Vec::from_iter(it.key.columns.iter().map(|(name, _)| name.clone())).join(", ");
    let formats = |it: &Relation| [&it.key, &it.value].map(|part| part.encoding.format);
    if before.topic != after.topic || formats(before) != formats(after) {
        return refusal("change its topic or its format".to_owned());
    } else if names(before) != names(after) {
        return refusal(format!("change its key from ({}) to ({})", names(before), names(after)));
    }
    for (name, of) in &before.value.columns {
        match after.value.columns.iter().find(|(own, _)| own == name) {
            None => {
                return Err(SqlError::new(format!(
                    "a view cannot lose its column {name}; list its columns in OR REPLACE with CAST(NULL AS {of}) AS {name}, or DROP it with DELETE TOPIC, and create it anew"
                )));
            }
            Some((_, new)) if !of.widens_to(new) => {
                return refusal(format!("change its column {name} from {of} to {new}"));
            }
            Some(_) => {}
        }
    }
    // The bytes of a key contain the id of its schema.
    for part in [Part::Key, Part::Value]
        .into_iter()
        .filter(|part| before.part(*part).columns == after.part(*part).columns)
        .collect::<Vec<_>>()
    {
        after.part_mut(part).encoding.schema_id = before.part(part).encoding.schema_id;
    }
    Ok(())
}
