//! A bare `SELECT`. It reads its topics without a group, and runs its operators in this thread.

use super::catalog_topic::CATALOG_TOPIC;
use super::dispatch::SqlSession;
use super::postgres::PostgresSources;
use super::records::{ClusterRecords, TableAccess};
use crate::bare::{ResultSink, list, text};
use crate::define::{Definer, TopicCatalog};
use crate::error::{Checked, SqlError};
use crate::expression::NameUses;
use crate::finite::{FinitePlanner, FiniteRun, PlannedSelect};
use crate::plan::{Grouping, Purpose, QueryPlan};
use crate::settings::{ERRORS_AS_NULL, TOLERANCE};
use crate::syntax::tree::{Dialect, Select};
use crate::topology::{Execution, Surroundings, bare_topology};
use std::cell::RefCell;
use std::sync::Arc;

impl SqlSession {
    pub(super) fn surroundings(&self) -> Surroundings {
        let is_lenient = self.settings.is(&ERRORS_AS_NULL, "true");
        Surroundings { schemas: self.topics.schemas.clone(), masks: self.topics.masks.clone(), is_lenient }
    }

    pub(super) fn finite_plan<'a>(
        &'a self,
        definer: Definer<'a>,
        select: &Select,
        uses: &'a RefCell<NameUses>,
    ) -> Checked<PlannedSelect<'a>> {
        let planned = |definer| {
            let now_ms = self.topics.now_ms();
            let planner = match select.dialect {
                Dialect::Ottla => FinitePlanner::new(definer, now_ms),
                Dialect::Postgres => FinitePlanner::new(PostgresSources { definer, topics: &self.topics }, now_ms),
            };
            let planned = planner.reporting(uses).planned(select)?;
            let statement = &planned.statement;
            statement.histories().into_iter().try_for_each(|topic| self.refuse_hidden_table(topic))?;
            if select.dialect == Dialect::Postgres {
                statement.histories().into_iter().try_for_each(|topic| self.topics.refuse_possible_view(topic))?;
            }
            Ok(planned)
        };
        self.topics.with_searches(uses, || definer.or_narrow(planned))
    }

    fn first_following_plan(
        &self,
        definer: Definer<'_>,
        select: &Select,
        uses: &RefCell<NameUses>,
    ) -> Checked<QueryPlan> {
        let types = definer.catalog.types();
        let planned = |it: Definer<'_>| self.following_plan(select, it.sources(select, Purpose::Bare)?, &types, uses);
        let plan = self.topics.with_searches(uses, || definer.or_narrow(planned))?;
        if plan.grouping.iter().flat_map(Grouping::aggregators).any(|(site, _)| !site.keeps_positions()) {
            plan.sources.iter().try_for_each(|source| self.refuse_hidden_table(&source.relation.topic))?;
        }
        Ok(plan)
    }

    /// The operators of a stream would count each replaced row of such a table.
    fn refuse_hidden_table(&self, topic: &str) -> Checked<()> {
        if self.topics.is_hidden_table(topic) {
            return Err(SqlError::new(format!(
                "the topic {topic} has the changes of a stored table; leave EMIT, WINDOW and WITHIN out, or get the right Read on {CATALOG_TOPIC}"
            )));
        }
        Ok(())
    }

    pub(super) fn explain_select(
        &self,
        definer: Definer<'_>,
        select: &Select,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let uses = RefCell::default();
        let (columns, operators): (Vec<_>, _) = if select.emit.is_some() {
            let plan = Arc::new(self.first_following_plan(definer, select, &uses)?);
            let (surroundings, budget) = (self.surroundings(), self.budget());
            let (topology, _) =
                bare_topology(plan.clone(), Execution::Following, &surroundings, budget, Arc::default(), |_, _| {})?;
            (plan.outputs.iter().map(|it| vec![text(&it.name), text(&it.value.of)]).collect(), topology.describe())
        } else {
            let statement = self.finite_plan(definer, select, &uses)?.statement;
            (
                statement.query.columns.iter().map(|it| vec![text(&it.name), text(&it.of)]).collect(),
                statement.describe(),
            )
        };
        list(out, &["COLUMN", "TYPE"], columns);
        out.done(operators.trim_end());
        Ok(())
    }

    pub(super) fn select(&self, definer: Definer<'_>, select: &Select, out: &mut dyn ResultSink) -> Checked<()> {
        let uses = RefCell::default();
        if select.emit.is_some() {
            let plan = definer.with_gaps(self.first_following_plan(definer, select, &uses)?, select);
            let sources = Vec::from_iter(plan.sources.iter().map(|it| it.relation.clone()));
            self.check_freshness(&sources, definer.catalog, out)?;
            return self.follow(select, (plan, uses.take()), &definer.catalog.types(), out);
        }
        self.run_finite(definer, self.finite_plan(definer, select, &uses)?, select, &uses, out)
    }

    /// Runs a `SELECT` with the catalog of a moment ago. Returns None if it has any other source than the views of that catalog,
    /// because that name may mean a newer view.
    pub(super) fn select_known_views(&self, select: &Select, out: &mut dyn ResultSink) -> Option<Checked<()>> {
        let recent = self.topics.recent_catalog().filter(|_| select.emit.is_none())?;
        recent.catalog.find(&select.from.name).ok()??;
        self.topics.is_catalog_hidden.set(false);
        let definer = self.definer(&recent.catalog);
        let uses = RefCell::default();
        let planned = self.finite_plan(definer, select, &uses).ok()?;
        let has_only_views = planned.planner.sources().iter().all(|(.., source)| source.is_view);
        has_only_views.then(|| self.run_finite(definer, planned, select, &uses, out))
    }

    fn run_finite<'a>(
        &'a self,
        definer: Definer<'a>,
        mut planned: PlannedSelect<'a>,
        select: &Select,
        uses: &'a RefCell<NameUses>,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let budget = self.budget();
        let tables = TableAccess { catalog: definer.catalog, connect: &*self.connect, budget: &budget };
        let run = FiniteRun {
            records: &ClusterRecords::new(&self.topics).with_warnings().with_tables(tables),
            surroundings: self.surroundings(),
            budget: budget.clone(),
            skips: self.settings.is(&TOLERANCE, "all"),
        };
        let sources = Vec::from_iter(planned.planner.sources().into_iter().map(|(.., source)| source));
        self.check_freshness(&sources, definer.catalog, out)?;
        loop {
            match run.select(planned, select, out) {
                // A subquery can meet a field that no sample has. It runs before the first row is shown.
                Err(error) if self.topics.search(&NameUses::default(), error.unknown_name)? => {
                    planned = self.finite_plan(definer, select, uses)?;
                }
                outcome => return outcome,
            }
        }
    }
}
