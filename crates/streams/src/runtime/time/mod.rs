//! Time by stamps and watermarks (`ottla.time.model`), with which results depend only on the input topics.
//!
//! ```text
//! input ─► clock: stamp, bound ─► waiting rows, in order ─► operators ─► header: stamp, origin, watermark
//!               ▲                                               │
//!               └── probe: offsets and ends ◄── commit: saved ──┘
//! ```
//!
//! The watermark of a task promises that it sends no smaller stamp. It reaches the readers of its topics in two ways:
//! - In the header of each row, as the minimum that all tasks of the stage had committed before the row was written. All rows with
//!   smaller stamps stand before that row, so this way works at any place in a backlog.
//! - In the metadata of committed offsets. A probe reads the offsets first and the ends of the partitions afterwards. A reader adopts
//!   that watermark when it has read up to those ends. So it also learns of a writer that sends nothing to its partition.
//!
//! A row that waits for its turn is in no store. The committed offset stays before it, and it is read again after a restart.
//!
//! An idle input holds back only rows that are younger than a quarter of `ottla.time.idle.ms`. That is the one rule which uses the
//! clock: if an idle partition then gets an older row, that row is processed at the watermark, and is counted.

mod changelogs;
mod clock;
mod lookups;
mod planted;
mod probe;
mod saved;
mod stages;
mod survey;
mod timeline;
mod waiting;

pub(super) use changelogs::compact_changelogs;
pub(super) use clock::{ArrivedRecord, InputClock, InputRole, RowTime};
pub(super) use lookups::LookupGate;
#[cfg(test)]
pub(super) use planted::TimeBug;
pub(super) use probe::TimeProbe;
pub(super) use saved::SavedTime;
pub use stages::{Lineage, TopicWriter};
pub(super) use stages::{StageGraph, writer_id};
pub(super) use survey::{ProbeSample, SampleHistory, TimeSurvey};
pub(super) use timeline::{InputStep, TaskTimeline};
pub(super) use waiting::StampedRow;

use super::hosting::Hosting;
use std::path::PathBuf;

/// `ottla.time.model`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TimeModel {
    /// Each task has its own stream time.
    Kafka,
    /// Rows wait for their turn before joins and sessions.
    Watermarks,
    /// Rows wait for their turn before every store.
    Ordered,
}

/// What all tasks with stamps have in common.
pub(super) struct TimeRules {
    pub(super) orders_all: bool,
    /// Time after which a partition whose stamp does not rise is idle.
    pub(super) idle_ms: i64,
    /// `ottla.time.table.lead.ms`.
    pub(super) table_lead_ms: i64,
    pub(super) stages: StageGraph,
    /// Where rows wait that do not fit into memory.
    pub(super) spill_dir: PathBuf,
    pub(super) hosting: Hosting,
}

impl TimeRules {
    /// Returns the time between two probes while anything changes. With a single input, no row waits for a probe.
    fn probe_interval_ms(&self) -> i64 {
        let inputs: usize = self.stages.stages.iter().map(|stage| stage.inputs.len()).sum();
        (self.idle_ms / if inputs > 1 { 20 } else { 8 }).clamp(10, 250)
    }

    /// Returns for how long a row waits for idle inputs.
    pub(super) fn patience_ms(&self) -> i64 {
        self.idle_ms / 4
    }
}

/// What the time of an instance's tasks looks like.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TimeReport {
    /// What has held rows or windows back for several seconds, as the end of the sentence "It waits for …".
    pub waits_for: Option<String>,
    /// Rows that an idle partition has delivered behind the watermark, or behind a deletion with a later timestamp. They were
    /// processed as if they had that time.
    pub behind_watermark: u64,
}
