//! Plans a view over the types that its sources may have later, because its plan outlasts the records that it was made from.
//!
//! A `SELECT` that meets a fraction in an integer of plain JSON begins again with a `DOUBLE`. A view cannot, because its first records
//! may be gone. So it has each such field as a [`SqlType::InferredInteger`], whose state also holds fractions.
//! Where that type cannot serve, the field is a `BIGINT`, or in the dialect `postgresql` a `numeric`.
//!
//! A declared time may have microseconds, which a schema with ms drops. Two keys would then share their bytes. So a column that
//! becomes such a key is read in ms.

use super::definer::Definer;
use super::times::open_times;
use crate::catalog::Relation;
use crate::error::{Checked, Span};
use crate::expression::NameUses;
use crate::finite::FinitePlanner;
use crate::formats::numeric_struct;
use crate::stored::ViewDefinition;
use crate::syntax::Statement;
use crate::syntax::tree::{Dialect, Select};
use crate::types::{SqlType, TimeRules};
use crate::view::StoredPlan;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct PlannedView {
    pub(super) plan: StoredPlan,
    /// Each name in the query, whether it has quotes, and its relation.
    pub(super) sources: Vec<(String, bool, Relation)>,
    uses: NameUses,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SourceColumn {
    topic: String,
    name: String,
}

/// An integer in a topic with plain JSON.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct IntegerField {
    column: SourceColumn,
    /// The position among the integers within that column.
    position: usize,
}

impl Definer<'_> {
    /// `target` returns the result that a plan would have, or None if the view cannot have one.
    pub(super) fn plan_view(
        &self,
        statement: &Statement<'_>,
        select: &Select,
        before: Option<&ViewDefinition>,
        target: impl Fn(&PlannedView) -> Option<Relation>,
    ) -> Checked<PlannedView> {
        let obstacle = |view: &PlannedView| {
            let division = view.uses.divides_inferred.then_some("divides it by an integer");
            division
                .or_else(|| target(view).is_none_or(|it| !holds_fractions(&it)).then_some("writes it with a schema"))
        };
        let unheld_keys = |view: &PlannedView| target(view).map_or(0, |it| unheld_key_times(&it));
        let mut view = self.planned(select, &|_| SqlType::InferredInteger, &BTreeSet::new())?;
        // Each field is tried alone, so that it does not keep the fractions of all others out.
        let mut whole = BTreeMap::new();
        for field in obstacle(&view).map(|_| inferred_integers(&view)).unwrap_or_default() {
            let alone = |own: &IntegerField| if *own == field { SqlType::InferredInteger } else { SqlType::BigInt };
            whole.extend(obstacle(&self.planned(select, &alone, &BTreeSet::new())?).map(|why| (field, why)));
        }
        let is_numeric = select.dialect == Dialect::Postgres && !before.is_some_and(has_whole_integers);
        let type_of = |field: &IntegerField| match whole.contains_key(field) {
            true if is_numeric => SqlType::Numeric,
            true => SqlType::BigInt,
            false => SqlType::InferredInteger,
        };
        let mut cut = BTreeSet::new();
        let unheld = unheld_keys(&view);
        for column in used_open_times(&view).into_iter().filter(|_| unheld > 0) {
            if unheld_keys(&self.planned(select, &type_of, &BTreeSet::from([column.clone()]))?) < unheld {
                cut.insert(column);
            }
        }
        if !whole.is_empty() || !cut.is_empty() {
            view = self.planned(select, &type_of, &cut)?;
        }
        let of_integers = BTreeSet::from_iter(whole.iter().filter(|_| !is_numeric).map(|(IntegerField { column: SourceColumn { topic, name }, .. }, why)| {
            format!("The first fraction in {name} of {topic} stops the view, because it {why}. If one can occur, cast it to DOUBLE or DECIMAL.")
        }));
        let of_times = cut.iter().map(|SourceColumn { topic, name }| {
            format!("The view reads {name} of {topic} in milliseconds, because its key has no microseconds. FORMAT='JSON' keeps them.")
        });
        let of_nulls = self.null_warnings(statement, &view);
        view.plan.warnings.extend(of_integers.into_iter().chain(of_times).chain(of_nulls));
        Ok(view)
    }

    /// `type_of` returns the type of an integer of plain JSON. The times in the columns `cut` lose their fractions.
    fn planned(
        &self,
        select: &Select,
        type_of: &dyn Fn(&IntegerField) -> SqlType,
        cut: &BTreeSet<SourceColumn>,
    ) -> Checked<PlannedView> {
        let is_exact = self.times == TimeRules::Exact;
        let adapt = move |mut relation: Relation| {
            let is_undeclared = relation.is_undeclared();
            if is_exact && relation.is_inferred() {
                map_integers(&mut relation, type_of);
            }
            // The result of an earlier release has this struct.
            let adapted = |leaf: &SqlType| match leaf {
                SqlType::Numeric if is_undeclared && !is_exact => numeric_struct(),
                other => other.clone(),
            };
            relation.value.map_types(|of| of.with_leaves(&adapted));
            if !is_undeclared {
                self.add_schema_times(&mut relation);
            }
            let Relation { topic, key, value, .. } = &mut relation;
            for (name, of) in key.columns.iter_mut().chain(&mut value.columns) {
                if cut.iter().any(|it| it.topic == *topic && it.name == *name) {
                    *of = of.cut();
                }
            }
            relation
        };
        let uses = RefCell::default();
        let planner = FinitePlanner::of_view(*self).adapting(&adapt).reporting(&uses);
        let plan = StoredPlan::of(&planner.statement(select)?).map_err(|error| error.or_at(select.span))?;
        Ok(PlannedView { plan, sources: planner.sources(), uses: uses.take() })
    }

    /// Returns a warning for each field that has no type yet, unless the statement gives it one with a cast.
    fn null_warnings(
        &self,
        statement: &Statement<'_>,
        PlannedView { plan, sources, uses }: &PlannedView,
    ) -> Vec<String> {
        let uncast =
            Vec::from_iter(uses.texts.keys().map(|&[start, end]| statement.part(Span { start, end }).to_lowercase()));
        let is_read_as_text = |path: &Vec<String>| match path.iter().position(|name| !uses.found.contains(name)) {
            _ if path.first().is_some_and(|column| uses.starred.contains(column)) => true,
            Some(unnamed) => unnamed > 0 && plan.columns.iter().any(|it| has_field(&it.of, &path[unnamed])),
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

fn has_field(of: &SqlType, name: &str) -> bool {
    matches!(of, SqlType::Struct(fields) if fields.iter().any(|(own, _)| own == name))
        || of.parts().into_iter().any(|part| has_field(part, name))
}

/// Returns whether a stored view reads an integer of plain JSON as a `BIGINT`. Its next computation has to keep its schemas.
fn has_whole_integers(view: &ViewDefinition) -> bool {
    let mut columns = view.sources.iter().filter(|(.., it)| it.is_inferred()).flat_map(|(.., it)| &it.value.columns);
    columns.any(|(_, of)| of.contains(|leaf| *leaf == SqlType::BigInt))
}

/// Gives each integer of a topic's plain JSON its type.
fn map_integers(Relation { topic, value, .. }: &mut Relation, type_of: &dyn Fn(&IntegerField) -> SqlType) {
    for (name, of) in &mut value.columns {
        let next = Cell::new(0);
        let field = || IntegerField {
            column: SourceColumn { topic: topic.clone(), name: name.clone() },
            position: next.replace(next.get() + 1),
        };
        *of = of.with_leaves(&|leaf| match leaf {
            SqlType::BigInt | SqlType::InferredInteger => type_of(&field()),
            other => other.clone(),
        });
    }
}

/// Returns the integers of plain JSON in the columns that a view uses.
fn inferred_integers(view: &PlannedView) -> BTreeSet<IntegerField> {
    let fields = RefCell::new(BTreeSet::new());
    for (.., source) in view.sources.iter().filter(|(.., it)| it.is_inferred()) {
        map_integers(&mut source.clone(), &|it| {
            fields.borrow_mut().extend(view.uses.has(&it.column.name).then(|| it.clone()));
            SqlType::BigInt
        });
    }
    fields.into_inner()
}

fn used_open_times(view: &PlannedView) -> BTreeSet<SourceColumn> {
    let columns = view.sources.iter().flat_map(|(.., source)| open_times(source).map(move |name| (source, name)));
    let used = columns.filter(|(_, name)| view.uses.has(name));
    used.map(|(source, name)| SourceColumn { topic: source.topic.clone(), name: name.clone() }).collect()
}

/// Counts the key columns whose times may have a fraction that the key, or its copy in the value, does not hold.
fn unheld_key_times(Relation { key, value, .. }: &Relation) -> usize {
    let is_held = key.encoding.format.has_fractions() && value.encoding.format.has_fractions();
    key.columns.iter().filter(|(_, of)| !is_held && of.contains(SqlType::is_fractional)).count()
}

/// Returns whether each column can have a fraction that its type does not announce.
fn holds_fractions(view: &Relation) -> bool {
    let is_open = |(_, of): &(String, SqlType)| of.contains(SqlType::has_any_scale);
    [&view.key, &view.value].iter().all(|it| it.encoding.format.has_fractions() || !it.columns.iter().any(is_open))
}
