//! Plans a `SELECT`: which fields it reads, how it joins and groups them, and which columns it returns. Planning is pure.
//!
//! ```text
//! sources ─► joins ─► WHERE ─┬─► EXPLODE ─► PARTITION BY ─┬─► outputs
//!                            └─► GROUP BY ─► HAVING ──────┘
//! ```
//! A stored query is planned anew at each start, from its text and the definitions that it was created with. Its state depends on
//! the plan, so a change here that gives such a query other rows, stores or topics needs a new `sql.version`.

mod gaps;
mod grouping;
mod joins;
mod outputs;
mod planner;
mod sources;
mod time_texts;

pub(crate) use gaps::{GapRule, HistoryGaps};
pub(crate) use grouping::{Grouping, group_keys};
pub(crate) use joins::{JoinMethod, JoinSide, KeyPlacement, PlannedJoin};
pub(crate) use outputs::postgres_name;
pub(crate) use outputs::{OutputColumn, Projector};
pub(crate) use planner::{QueryPlan, check_running, check_single_row, plan_by};
pub(crate) use sources::{PlannedSource, Purpose, SourceField, reachable_columns};
