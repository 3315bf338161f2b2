//! Plans a view over the types that its sources may have later, because its plan outlasts the records that it was made from.
//!
//! A `SELECT` that meets a fraction in an integer of plain JSON begins again with a `DOUBLE`. A view cannot, because its first records
//! may be gone. So it has each such field as a [`SqlType::InferredInteger`], whose state also holds fractions.

use super::definer::Definer;
use crate::catalog::Relation;
use crate::error::{Checked, Span};
use crate::expression::NameUses;
use crate::finite::FinitePlanner;
use crate::formats::numeric_struct;
use crate::syntax::Statement;
use crate::syntax::tree::Select;
use crate::types::{SqlType, TimeRules};
use crate::view::StoredPlan;
use std::cell::RefCell;

pub(super) struct PlannedView {
    pub(super) plan: StoredPlan,
    /// Each name in the query, whether it has quotes, and its relation.
    pub(super) sources: Vec<(String, bool, Relation)>,
    uses: NameUses,
}

impl Definer<'_> {
    /// `holds_fractions` returns whether the topic of the view can have a fraction in a `BIGINT`.
    pub(super) fn plan_view(
        &self,
        statement: &Statement<'_>,
        select: &Select,
        holds_fractions: impl Fn(&PlannedView) -> bool,
    ) -> Checked<PlannedView> {
        let widened = self.planned(select, SqlType::InferredInteger)?;
        let is_inferred = |(name, of): &(String, SqlType)| {
            widened.uses.has(name) && of.contains(|it| *it == SqlType::InferredInteger)
        };
        let mut inferred = widened.sources.iter().map(|(.., it)| it).filter(|it| it.is_inferred());
        let topic = inferred.find(|it| it.value.columns.iter().any(is_inferred)).map(|it| it.topic.clone());
        let obstacle = match topic {
            Some(topic) if widened.uses.divides_inferred => {
                Some((topic, "divides them. Cast what it divides to DOUBLE or DECIMAL"))
            }
            Some(topic) if !holds_fractions(&widened) => {
                Some((topic, "writes a schema. Cast those that may have a fraction to DOUBLE or DECIMAL"))
            }
            Some(_) | None => None,
        };
        let mut view = if obstacle.is_some() { self.planned(select, SqlType::BigInt)? } else { widened };
        let of_integers = obstacle.map(|(topic, why)| {
            format!("The first fraction among the integers of {topic} stops the view, because it {why}.")
        });
        let of_nulls = self.null_warnings(statement, &view);
        view.plan.warnings.extend(of_integers.into_iter().chain(of_nulls));
        Ok(view)
    }

    /// Plans with this type for the integers of plain JSON.
    fn planned(&self, select: &Select, integers: SqlType) -> Checked<PlannedView> {
        let is_exact = self.times == TimeRules::Exact;
        let adapt = move |mut relation: Relation| {
            let is_inferred = relation.is_inferred();
            let is_undeclared = relation.is_undeclared();
            let adapted = |leaf: &SqlType| match leaf {
                SqlType::BigInt if is_inferred && is_exact => integers.clone(),
                // The result of an earlier release has this struct.
                SqlType::Numeric if is_undeclared && !is_exact => numeric_struct(),
                other => other.clone(),
            };
            relation.value.map_types(|of| of.with_leaves(&adapted));
            if !is_undeclared {
                self.add_schema_times(&mut relation);
            }
            relation
        };
        let uses = RefCell::default();
        let planner = FinitePlanner::of_view(*self).adapting(&adapt).reporting(&uses);
        let plan = StoredPlan::of(&planner.statement(select)?).map_err(|error| error.or_at(select.span))?;
        Ok(PlannedView { plan, sources: planner.sources(), uses: uses.take() })
    }

    /// Returns a warning for each field that has no type yet, unless the statement gives it one with a cast.
    fn null_warnings(&self, statement: &Statement<'_>, PlannedView { sources, uses, .. }: &PlannedView) -> Vec<String> {
        let uncast =
            Vec::from_iter(uses.texts.keys().map(|&[start, end]| statement.part(Span { start, end }).to_lowercase()));
        let is_read_as_text = |path: &Vec<String>| match path.iter().position(|name| !uses.found.contains(name)) {
            _ if path.first().is_some_and(|column| uses.starred.contains(column)) => true,
            Some(unnamed) => unnamed > 0,
            None => path.last().is_some_and(|name| uncast.iter().any(|text| text.contains(&name.to_lowercase()))),
        };
        let mut warnings = Vec::new();
        for Relation { topic, .. } in sources.iter().map(|(.., it)| it).filter(|it| it.is_inferred()) {
            warnings.extend(self.topics.null_fields(topic).into_iter().filter(is_read_as_text).map(|path| {
                format!("The field {} of {topic} has had no value yet, so the view reads each later one as a text. To choose its type, cast it.", path.join("."))
            }));
        }
        warnings
    }
}
