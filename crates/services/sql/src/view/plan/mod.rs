//! Turns the operators of a `SELECT` that ends into those of a view. It is pure.
//!
//! ```text
//! SELECT ─► lower ─► StoredPlan ─► the config of the view ─► running ─► ViewPlan
//! ```

mod clock;
mod graph;
mod groups;
mod inputs;
mod joins;
mod keys;
mod lower;
mod running;
mod signature;
mod steps;
mod stored;

pub(crate) use running::ViewPlan;
pub(crate) use signature::text_signature;
pub(crate) use stored::{PackedPlan, StoredPlan};
