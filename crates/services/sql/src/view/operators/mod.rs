//! The operators of a view. Each takes changes of its inputs, and passes on the changes of its own rows.
//!
//! An operator retracts only rows that it has passed on, exactly as it passed them. So no row ever has fewer than 0 copies.

mod aggregates;
mod bands;
mod best;
mod changes;
mod clock;
mod exact_sum;
mod flow;
mod groups;
mod joins;
mod lookups;
mod over;
mod partials;
mod scans;
mod sets;
mod stateless;
mod top;
mod touched;

pub(super) use aggregates::ViewAggregate;
pub(super) use bands::JoinBand;
pub(super) use best::BestRowOperator;
pub(super) use changes::ChangeScan;
pub(super) use clock::{ClockOperator, ClockWatch};
pub(super) use flow::{Downstream, KeyedScan, OperatorNode, StepEnd, StepRules, ViewOperator, count_failure, run_at};
pub(crate) use flow::{InputRecord, Publication, ViewClock};
pub(super) use groups::{GroupOperator, GroupOutput, GroupRole};
pub(super) use joins::JoinOperator;
pub(super) use lookups::LookupOperator;
pub(super) use over::OverOperator;
pub(super) use scans::{StreamScan, TableScan};
pub(super) use sets::{SetOperation, UnionAll};
pub(super) use stateless::{OneRow, StatelessStep};
pub(super) use top::{TopOperator, TopRule};
