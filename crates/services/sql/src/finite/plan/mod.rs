//! Plans a `SELECT` that ends. Apart from looking up its sources, planning is pure.

mod block;
mod bound;
mod from;
mod inputs;
mod ordering;
mod planner;
mod subqueries;

pub(crate) use planner::{FinitePlanner, PlannedSelect, QuerySources, SystemRows};
