//! Pushes rows through the operators of a `SELECT` that ends, in the caller's thread.

mod changes;
mod executor;
mod frames;
mod groups;
mod joins;
mod ranks;
mod scans;
mod sorted_frames;
mod sorting;
mod statement;

pub(crate) use executor::{EarlyEnd, Flow, ReadEvent, TopicRecords};
pub(crate) use groups::{rollup_levels, subtotal_keys};
pub(crate) use ranks::with_ranks;
pub(crate) use statement::FiniteRun;
