//! Expressions whose names are resolved and whose types are checked. `binder` makes them, and `evaluate` computes them.

mod aggregates;
mod binder;
mod calls;
mod coercions;
mod correlated;
mod cut_times;
mod evaluate;
mod interval_days;
mod json_texts;
mod like;
mod postgres;
mod scope;
mod spellings;
mod subqueries;
mod tree;
mod uses;

pub(crate) use binder::{Binder, BindingRules};
pub(crate) use correlated::OUTER_COLUMNS;
pub(crate) use evaluate::{EvaluationRules, may_meet, meets};
pub(crate) use postgres::column_name;
pub(crate) use scope::{ColumnScope, ScopeColumn};
pub(crate) use subqueries::{SubqueryPlanner, SubqueryResult, SubqueryRows, SubqueryUse};
pub(crate) use tree::{Expression, Operator};
pub(crate) use uses::NameUses;
