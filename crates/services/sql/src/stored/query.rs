//! A stored query, and its form as the config of a connector.

use super::view::{ViewDefinition, changelog_of_view};
use crate::catalog::{Relation, declared};
use crate::error::{Checked, SqlError};
use crate::expression::BindingRules;
use crate::formats::SchemaStore;
use crate::plan::{HistoryGaps, QueryPlan, plan_by};
use crate::settings::{self, QuerySettings};
use crate::syntax::tree::{Select, StatementTree};
use crate::syntax::{parse, quoted_name};
use crate::topology::{Surroundings, TaskAdditions, stored_topology};
use crate::types::{NamedTypes, SqlType, TimeRules};
use crate::view::{ViewClock, ViewEngine, ViewPlan, ViewRows, ViewStore};
use ottla_client::data::Part;
use ottla_connector::{Done, Fault, Properties};
use ottla_streams::{Decision, Topology};
use std::sync::Arc;

/// The `connector.class` of a stored query.
pub const CONNECTOR_CLASS: &str = "SqlQuery";

/// Says how the statements are planned, and which stores, topics and bytes their state has.
pub(super) const VERSION: &str = "sql.version";
/// The version of a new query, unless it needs [`VERSION_WITH_EXACT_TIMES`].
pub(crate) const NEWEST_VERSION: u8 = VERSION_WITH_PROGRESS;
/// Like [`VERSION_WITH_PROGRESS`], with [`TimeRules::Exact`].
const VERSION_WITH_EXACT_TIMES: u8 = 8;
/// Like [`VERSION_WITH_PROGRESS`], with [`TimeRules::Cut`].
const VERSION_WITH_CUT_TIMES: u8 = 6;
/// The version of a view. An earlier release refuses it, because it would run another plan than the stored one.
const VERSION_OF_VIEWS: u8 = 7;
/// That of a view without a stored plan.
const VERSION_OF_TEXT_VIEWS: u8 = 5;
/// Before it, a query may run on a worker that knows neither a progress topic nor stamps in Base64,
/// and a long window has ksqlDB's default grace.
pub(super) const VERSION_WITH_PROGRESS: u8 = 4;
/// Before it, a join by a foreign key has a cycle of sub-topologies, and no JSON is refused as mixed.
pub(super) const VERSION_WITH_TIMELY_JOINS: u8 = 3;
/// A query of version 1 has the plan of this one. It gets stamps at its next start.
pub(super) const VERSION_WITH_STAMPS: u8 = 2;
pub(super) const STATEMENTS: &str = "sql.statements";
pub(super) const VIEW: &str = "sql.view";
pub(super) const SOURCE_TYPES: &str = "sql.source.types";
pub(super) const INPUT_DELAY: &str = "sql.input.delay.ms";
pub(super) const HAVING_REPLACED: &str = "sql.having.replaced";

/// The digits of a wide sum. Iceberg and most databases take no more.
pub(crate) const SUM_PRECISION: u32 = 38;

/// The settings that the worker reads itself, so that an operator can also change them in Connect.
const OF_WORKER: [&ottla_connector::Setting; 3] = [&settings::TOLERANCE, &settings::DEAD_LETTERS, &settings::TASKS];

#[derive(Clone, Debug)]
pub(crate) struct StoredQuery {
    /// The name of its connector. No other query ever has it, so a new query never finds the offsets or the state of an old one.
    pub(crate) name: String,
    /// The text of its `SELECT`.
    pub(crate) text: String,
    pub(crate) select: Select,
    /// The definitions as they were when the query was created.
    pub(crate) sources: Vec<Relation>,
    pub(crate) target: Relation,
    pub(crate) types: NamedTypes,
    pub(crate) settings: QuerySettings,
    pub(crate) version: u8,
    /// The least delay of its sources' rows. Only queries of version 2 have one.
    pub(crate) input_delay_ms: i64,
    /// Whether the result may have rows that have passed another `HAVING`.
    pub(crate) is_having_replaced: bool,
    /// A materialized view has no topology, and is no part of a chain.
    pub(crate) view: Option<ViewDefinition>,
}

/// Returns the consumer group of a query. It is also the start of the names of its internal topics.
pub(crate) fn group_of(query: &str) -> String {
    format!("connect-{query}")
}

impl StoredQuery {
    pub(crate) fn config(&self) -> Properties {
        let is_used = |name: &str| self.text.to_uppercase().contains(&name.to_uppercase());
        let types = self.types.iter().filter(|(name, _)| is_used(name));
        let mut statements: Vec<String> = self.settings.statements().collect();
        statements.extend(types.map(|(name, of)| format!("CREATE TYPE {} AS {of}", quoted_name(name))));
        let sources = self.sources.iter().filter(|_| self.view.is_none());
        statements.extend(sources.chain([&self.target]).map(Relation::definition));
        statements.push(self.select.dialect.script(&self.text));
        // Connect would replace `${…}` in a literal by the value of a config provider.
        let text = |json: serde_json::Value| json.to_string().replace('$', "\\u0024");
        let statements = text(statements.into());
        let view = self.view.as_ref().map(|view| text(serde_json::json!(view))).unwrap_or_default();
        let relations = Vec::from_iter(self.sources.iter().chain([&self.target]));
        let types_of =
            |(at, part): (usize, Part)| Vec::from_iter(relations[at].part(part).columns.iter().map(|(_, of)| of));
        let source_types = Vec::from_iter(self.typed_parts().into_iter().map(types_of));
        let source_types = if source_types.is_empty() { String::new() } else { text(serde_json::json!(source_types)) };
        let topics: Vec<&str> = self.sources.iter().map(|source| source.topic.as_str()).collect();
        let version = self.version.to_string();
        let own = [
            ("name", &*self.name),
            ("connector.class", CONNECTOR_CLASS),
            (VERSION, &version),
            (STATEMENTS, &statements),
            (VIEW, &view),
            (SOURCE_TYPES, &source_types),
        ];
        let of_worker = OF_WORKER.map(|row| (row.name, self.settings.text(row)));
        let delay = if self.input_delay_ms > 0 { self.input_delay_ms.to_string() } else { String::new() };
        let all = own
            .into_iter()
            .chain(of_worker)
            .chain([(INPUT_DELAY, &*delay), (HAVING_REPLACED, if self.is_having_replaced { "true" } else { "" })])
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        all.filter(|(_, value)| !value.is_empty()).chain([("topics".to_owned(), topics.join(","))]).collect()
    }

    pub(crate) fn of_config(config: &Properties) -> Checked<StoredQuery> {
        let setting = |name: &str| config.get(name).map_or("", |value| value.trim());
        let Ok(version @ 1..=VERSION_WITH_EXACT_TIMES) = setting(VERSION).parse() else {
            return Err(SqlError::new(format!(
                "{VERSION}={} is unknown to this release; upgrade it",
                setting(VERSION)
            )));
        };
        let damaged = |why: &dyn std::fmt::Display| SqlError::new(format!("{STATEMENTS} cannot be used: {why}"));
        let statements: Vec<String> = serde_json::from_str(setting(STATEMENTS)).map_err(|why| damaged(&why))?;
        let is_view = matches!(version, VERSION_OF_TEXT_VIEWS | VERSION_OF_VIEWS);
        let view = is_view.then(|| serde_json::from_str(setting(VIEW))).transpose();
        let view = view.map_err(|why| SqlError::new(format!("{VIEW} cannot be used: {why}")))?;
        let mut query =
            StoredQuery::of_script(&statements.join(";\n"), setting("name"), view).map_err(|why| damaged(&why))?;
        query.version = version.max(VERSION_WITH_STAMPS);
        if !query.typed_parts().is_empty() {
            let misfit = || SqlError::new(format!("{SOURCE_TYPES} does not fit the sources in {STATEMENTS}"));
            query.set_source_types(setting(SOURCE_TYPES)).ok_or_else(misfit)?;
        }
        query.is_having_replaced = setting(HAVING_REPLACED).eq_ignore_ascii_case("true");
        if !setting(INPUT_DELAY).is_empty() {
            query.input_delay_ms =
                setting(INPUT_DELAY).parse().map_err(|_| SqlError::new(format!("{INPUT_DELAY} is no number")))?;
        }
        for row in OF_WORKER {
            let value = Some(setting(row.name)).filter(|value| !value.is_empty() && Some(*value) != row.default.text());
            query.settings.set(row.name, value)?;
        }
        Ok(query)
    }

    fn of_script(script: &str, name: &str, view: Option<ViewDefinition>) -> Checked<StoredQuery> {
        let mut settings = QuerySettings::of_stored_query();
        let mut types = NamedTypes::new();
        let mut sources = Vec::new();
        for statement in parse(script)? {
            match &statement.tree {
                StatementTree::Set { name, value } => settings.set(name, value.as_deref())?,
                StatementTree::CreateType { name, of, .. } => {
                    drop(types.insert(name.name(), SqlType::resolve(of, &types)?))
                }
                StatementTree::Create(_) if let Some(view) = &view => {
                    sources = [view.relations(), vec![view.target.clone()]].concat()
                }
                StatementTree::Create(create) => {
                    sources.push(declared(create, &types, &QuerySettings::default(), None)?)
                }
                StatementTree::Select(select)
                    if sources.len()
                        == view.as_ref().map_or(select.sources().count(), |it| it.relations().len()) + 1 =>
                {
                    let target = sources.remove(sources.len() - 1);
                    let (name, text) = (name.to_owned(), statement.text().to_owned());
                    return Ok(StoredQuery {
                        name,
                        text,
                        select: select.clone(),
                        sources,
                        target,
                        types,
                        settings,
                        version: NEWEST_VERSION,
                        input_delay_ms: 0,
                        is_having_replaced: false,
                        view,
                    });
                }
                _ => break,
            }
        }
        Err(SqlError::new("it must have the definitions of the sources and of the target, and then a SELECT"))
    }

    /// Returns the parts whose types [`SOURCE_TYPES`] has, each with a position among the sources and the target.
    fn typed_parts(&self) -> Vec<(usize, Part)> {
        match self.version {
            VERSION_WITH_CUT_TIMES => (0..self.sources.len()).map(|at| (at, Part::Value)).collect(),
            VERSION_WITH_EXACT_TIMES => {
                (0..=self.sources.len()).flat_map(|at| [(at, Part::Key), (at, Part::Value)]).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Gives the columns the precision of their times, which no statement can declare.
    fn set_source_types(&mut self, json: &str) -> Option<()> {
        let parts = self.typed_parts();
        let all = serde_json::from_str::<Vec<Vec<SqlType>>>(json).ok().filter(|all| all.len() == parts.len())?;
        for ((at, part), types) in parts.into_iter().zip(all) {
            let columns = &mut self.sources.get_mut(at).unwrap_or(&mut self.target).part_mut(part).columns;
            if !types.iter().map(SqlType::declarable).eq(columns.iter().map(|(_, of)| of.declarable())) {
                return None;
            }
            columns.iter_mut().zip(types).for_each(|((_, of), exact)| *of = exact);
        }
        Some(())
    }

    /// Returns a new query with these rules. If its rows do not depend on them, it gets the version that more releases can run.
    pub(crate) fn with_times(mut self, times: TimeRules) -> Checked<StoredQuery> {
        self.version = if times == TimeRules::Cut { VERSION_WITH_CUT_TIMES } else { VERSION_WITH_EXACT_TIMES };
        if times == TimeRules::Coarse || !self.unfitted_plan()?.needs_exact_times() {
            self.version = NEWEST_VERSION;
            self.sources.iter_mut().chain([&mut self.target]).for_each(|it| it.map_types(SqlType::declarable));
        }
        Ok(self)
    }

    pub(crate) fn times(&self) -> TimeRules {
        match (&self.view, self.version) {
            (Some(view), _) => view.times(),
            (None, VERSION_WITH_EXACT_TIMES) => TimeRules::Exact,
            (None, VERSION_WITH_CUT_TIMES) => TimeRules::Cut,
            (None, _) => TimeRules::Coarse,
        }
    }

    /// Returns whether a query with [`TimeRules::Exact`] has the layout of this one's state.
    pub(crate) fn admits_exact_times(&self) -> bool {
        self.version >= VERSION_WITH_PROGRESS
    }

    pub(crate) fn with_view(self, view: ViewDefinition) -> StoredQuery {
        StoredQuery { view: Some(view), version: VERSION_OF_VIEWS, ..self }
    }

    /// Returns whether a connector with this config runs the query as it is.
    pub(crate) fn is_run_by(&self, config: &serde_json::Value) -> bool {
        let own = self.config();
        [STATEMENTS, VIEW, SOURCE_TYPES].iter().all(|name| config[*name].as_str() == own.get(*name).map(String::as_str))
    }

    pub(crate) fn view_plan(&self, clock: ViewClock) -> Checked<ViewPlan> {
        let view = self.view.as_ref().ok_or_else(|| SqlError::new(format!("{} is no view", self.target.name)))?;
        view.plan(&self.select, &self.types, &self.settings, clock)
    }

    /// Returns the operators of a view over a state, which has reached this clock.
    pub(crate) fn view_engine<S: ViewStore + 'static>(
        &self,
        clock: ViewClock,
        schemas: Arc<dyn SchemaStore>,
        rows: ViewRows<S>,
    ) -> Done<ViewEngine<S>> {
        ViewEngine::new(self.view_plan(clock).map_err(Fault::stuck)?, &self.target, &self.settings, schemas, rows)
    }

    /// Returns the topics that have its state.
    pub(crate) fn changelogs(&self, schemas: Arc<dyn SchemaStore>) -> Checked<Vec<String>> {
        let group = group_of(&self.name);
        Ok(if self.view.is_some() {
            vec![changelog_of_view(&group)]
        } else {
            self.topology(schemas)?.changelogs(&group)
        })
    }

    /// Plans the query as its version does.
    pub(crate) fn unfitted_plan(&self) -> Checked<QueryPlan> {
        if self.view.is_some() {
            return Err(SqlError::new(format!("{} is a view, which has no topology", self.target.name)));
        }
        let rules = BindingRules {
            admits_mixed_json: self.version < VERSION_WITH_TIMELY_JOINS,
            times: self.times(),
            ..BindingRules::default()
        };
        let mut plan = plan_by(&self.select, self.sources.clone(), &self.types, rules, &self.settings)?;
        plan.has_timely_foreign_joins = self.version >= VERSION_WITH_TIMELY_JOINS;
        if let Some(grouping) = &mut plan.grouping {
            grouping.has_ksqldb_grace = self.version < VERSION_WITH_PROGRESS;
            grouping.is_having_replaced = self.is_having_replaced;
            // The repartition topic of an earlier build may have rows without an origin. The rows of sessions wait in any case.
            grouping.compares_origins = self.version >= VERSION_WITH_PROGRESS
                && !grouping.has_sessions()
                && grouping.aggregators().any(|(site, _)| site.keeps_positions());
        }
        Ok(plan)
    }

    /// Plans the query, with its outputs in the order and with the types of the target's columns.
    pub(crate) fn plan(&self) -> Checked<QueryPlan> {
        let mut plan = self.unfitted_plan()?;
        let Relation { name, key, value, .. } = &self.target;
        let misfit = |why: String| self.select.span.error(format!("the result does not fit {name}: {why}"));
        let types =
            |columns: &[(String, SqlType)]| Vec::from_iter(columns.iter().map(|(_, of)| of.to_string())).join(", ");
        if plan.kind() != self.target.kind || plan.window().is_some() != self.target.window.is_some() {
            return Err(misfit(format!(
                "it is a {}{}",
                if plan.window().is_some() { "windowed " } else { "" },
                plan.kind()
            )));
        }
        let drops_key = key.columns.is_empty() && plan.keeps_source_key() && self.sources[0].is_key_implicit;
        if types(&plan.keys) != types(&key.columns) && !drops_key {
            return Err(misfit(format!("its key is ({}) instead of ({})", types(&plan.keys), types(&key.columns))));
        }
        // Two groups must not share the bytes of a key.
        for (own, (_, of)) in plan.grouping.iter_mut().flat_map(|it| &mut it.keys).zip(&key.columns) {
            if self.version == VERSION_WITH_EXACT_TIMES && own.of.contains(SqlType::has_micros) {
                *own = own.clone().cast_to(of);
            }
        }
        let mut outputs = std::mem::take(&mut plan.outputs);
        for (column, of) in &value.columns {
            let position =
                |is_it: fn(&str, &str) -> bool| outputs.iter().position(|output| is_it(&output.name, column));
            let at = position(|own, other| own == other).or_else(|| position(str::eq_ignore_ascii_case));
            let mut output = outputs.remove(at.ok_or_else(|| misfit(format!("it has no column {column}")))?);
            let is_literal = output.value.columns().is_empty() && output.value.of.digits().and(of.digits()).is_some();
            // Arithmetic on a wide sum has more digits than its column, so each value is checked.
            let is_limited = matches!(
                (&output.value.of, of),
                (SqlType::Decimal { .. }, SqlType::Decimal { precision: SUM_PRECISION.., .. })
            );
            if !output.value.of.widens_to(of) && !is_literal && !is_limited {
                return Err(misfit(format!("its column {column} is {} instead of {of}", output.value.of)));
            }
            output.value = output.value.cast_to(of);
            plan.outputs.push(output);
        }
        outputs.first().map_or(Ok(plan), |extra| Err(misfit(format!("{name} has no column {}", extra.name))))
    }

    /// Returns what happens to a record that fails.
    pub(crate) fn on_error(&self) -> Decision {
        match self.settings.text(&settings::DEAD_LETTERS) {
            "" if self.settings.is(&settings::TOLERANCE, "all") => Decision::Skip,
            "" => Decision::Fail,
            _ => Decision::DeadLetter,
        }
    }

    /// Returns how far the tables run ahead of the stream that joins them by time.
    pub(crate) fn table_lead_ms(&self) -> i64 {
        let joins_by_time = self.plan().is_ok_and(|plan| !plan.joined_tables().is_empty());
        if joins_by_time { self.settings.number(&settings::JOIN_WAIT) } else { 0 }
    }

    /// Returns the topics of its sources and of its result.
    pub(super) fn topics(&self) -> Vec<String> {
        self.sources.iter().chain([&self.target]).map(|relation| relation.topic.clone()).collect()
    }

    pub(crate) fn topology(&self, schemas: Arc<dyn SchemaStore>) -> Checked<Topology> {
        self.task_topology(schemas, TaskAdditions::default(), HistoryGaps::default())
    }

    /// Returns the topology for a later query, which cannot wait for this one without it.
    pub(super) fn topology_as_writer(&self, schemas: &Arc<dyn SchemaStore>) -> Checked<Topology> {
        self.topology(schemas.clone()).map_err(|why| self.unplanned(&why))
    }

    pub(super) fn unplanned(&self, why: &SqlError) -> SqlError {
        SqlError::new(format!("the query {}, which writes a source, cannot be planned: {why}", self.name))
    }

    pub(super) fn task_topology(
        &self,
        schemas: Arc<dyn SchemaStore>,
        additions: TaskAdditions,
        gaps: HistoryGaps,
    ) -> Checked<Topology> {
        let is_lenient = self.settings.is(&settings::ERRORS_AS_NULL, "true");
        stored_topology(
            Arc::new(QueryPlan { gaps, ..self.plan()? }),
            &self.target,
            &Surroundings { schemas, masks: None, is_lenient },
            additions,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::{STATEMENTS, StoredQuery, VERSION};
    use crate::plan::GapRule;

    #[test]
    fn gap_stops_a_query_of_an_earlier_release_only_if_it_asks_for_that() {
        let rules = |setting: &str| {
            let stream = "CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1)";
            let query =
                StoredQuery::of_script(&format!("{setting} {stream}; {stream}; SELECT v FROM s"), "q", None).unwrap();
            [2, 3].map(|version| StoredQuery { version, ..query.clone() }.gap_rule())
        };
        assert_eq!(rules(""), [GapRule::Count, GapRule::Fail]);
        assert_eq!(rules("SET 'table.history.check'='true';"), [GapRule::Fail; 2]);
        assert_eq!(rules("SET 'table.history.check'='false';"), [GapRule::Ignore; 2]);
    }

    #[test]
    fn only_a_new_daily_window_has_a_day_of_grace() {
        let script = "CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
            CREATE TABLE r (k STRING PRIMARY KEY, n BIGINT)
              WITH (KAFKA_TOPIC='r', VALUE_FORMAT='JSON', PARTITIONS=1, WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 DAY');
            SELECT k, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 DAY) GROUP BY k";
        let query = StoredQuery::of_script(script, "q", None).unwrap();
        let grace_ms = |version| StoredQuery { version, ..query.clone() }.plan().unwrap().grouping?.grace_ms();
        assert_eq!([3, 4].map(grace_ms), [Some(0), Some(86_400_000)]);
    }

    #[test]
    fn only_a_new_query_is_refused_for_mixed_json() {
        let statements = "CREATE STREAM s (v JSON) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
            CREATE STREAM r (w STRING) WITH (KAFKA_TOPIC='r', VALUE_FORMAT='JSON', PARTITIONS=1);
            SELECT JSON_BUILD_OBJECT('a', v, 'b', v || '[]', 'c', CAST(ARRAY[v] AS ARRAY<JSON>)) AS w FROM s";
        let statements = serde_json::json!([statements]).to_string();
        let error = |version| {
            let config = [("name", "q"), (VERSION, version), (STATEMENTS, &*statements)];
            let config = config.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            StoredQuery::of_config(&config).and_then(|query| query.plan()).err().map(|error| error.to_string())
        };
        assert_eq!(error("2"), None);
        assert!(error("3").unwrap().contains("both JSON and other texts"));
    }
}
