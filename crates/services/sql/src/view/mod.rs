//! Materialized views. A view has the rows that its `SELECT` gives over the records that it has read.
//!
//! ```text
//! records, NOW() ─► operators ─► result ─► topic          plan turns the operators of the SELECT into those of the view
//!                       └── state ──┘
//! ```
//! This is the model of DBSP (Budiu and others, VLDB 2023): a change is a row with a weight, and an update is -1 and +1.

mod engine;
mod memory;
mod operators;
mod plan;
mod planted;
mod published;
mod repair;
mod result;
mod state;

pub(crate) use engine::{FailedRows, PROGRESS_KEY, ViewEngine, ViewRows};
#[cfg(test)]
pub(crate) use memory::MemoryCommit;
pub(crate) use memory::{MemoryStore, MemoryView};
pub(crate) use operators::{InputRecord, Publication, ViewClock};
pub(crate) use plan::{PackedPlan, StoredPlan, ViewPlan, text_signature};
#[cfg(test)]
pub(crate) use planted::ViewBug;
pub(crate) use state::{RowChange, StateRow, UnwrittenRows, ViewStore};
