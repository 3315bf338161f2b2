//! The plan of a view as data. `CREATE`, `REFRESH` and `OR REPLACE` store it, and each start runs it without reading the `SELECT`.
//!
//! The state of a view fits only its own operators, and its sources may no longer have the records for a new state. So a better
//! planner must not reach a running view. The JSON of these types is a stored format, and so are the names of all types within them:
//!
//! - A new field has `#[serde(default, skip_serializing_if = "…")]`, and its default means what earlier plans did.
//! - A new way to keep state is a new field or variant. An operator keeps its state layout for each plan that lacks the addition.
//! - An earlier release refuses a plan with an unknown field or variant, so an addition needs no new version.

mod expressions;
mod operators;
mod packed;
#[cfg(test)]
mod tests;

pub(crate) use operators::StoredPlan;
pub(super) use operators::{OPERATORS_MAX, PlanNode, PlanOperator};
pub(crate) use packed::PackedPlan;
