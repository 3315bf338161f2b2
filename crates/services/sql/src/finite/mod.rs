//! A `SELECT` that ends. It can sort, nest, rank and join as in a database, within one budget of memory and time.
//!
//! ```text
//! scans ─► joins ─► WHERE ─► GROUP BY ─► HAVING ─► OVER ─► EXPLODE ─► outputs ─► DISTINCT, ORDER BY ─► LIMIT
//! ```
//! `plan` builds a tree of operators, `rewrite` makes it cheaper, and `run` pushes rows through it. Windows and joins by time are a leaf of that tree, which
//! runs the topology of a stored query.

mod conditions;
mod operators;
mod plan;
mod rewrite;
mod run;

pub(crate) use operators::{FiniteStatement, HashJoin, RecordBounds, RowOperator, RowStep, SelectedKeys, TopicScan};
pub(crate) use plan::{FinitePlanner, PlannedSelect, QuerySources, SystemRows};
pub(crate) use run::{EarlyEnd, FiniteRun, Flow, ReadEvent, TopicRecords, rollup_levels, subtotal_keys, with_ranks};
