//! Plans a `SELECT`: which fields it reads, how it joins and groups them, and which columns it returns. Planning is pure.
//!
//! ```text
//! sources ─► joins ─► WHERE ─┬─► EXPLODE ─► PARTITION BY ─┬─► outputs
//!                            └─► GROUP BY ─► HAVING ──────┘
//! ```
//! A stored query is planned anew at each start, from its text and the definitions that it was created with. Its state depends on
//! the plan, so a change here that gives such a query other rows, stores or topics needs a new `sql.version`.

mod grouping;
mod joins;
mod outputs;
mod planner;
mod sources;

pub(crate) use grouping::Grouping;
pub(crate) use joins::{JoinMethod, JoinSide, KeyPlacement, PlannedJoin};
pub(crate) use outputs::OutputColumn;
pub(crate) use planner::{Purpose, QueryPlan, plan};
pub(crate) use sources::{PlannedSource, SourceField};
