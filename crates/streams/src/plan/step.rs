//! What the user has called, in order. Names are given when the topology is built, as they can be set afterwards.

use super::physical::Target;
use super::{Maker, Windowing};
use crate::chain::JoinWindows;
use crate::stores::StoreKind;
use std::time::Duration;

/// Number of a call.
pub(crate) type StepId = usize;

/// What the user has said about an operator after calling it.
#[derive(Clone, Default, Debug)]
pub(crate) struct Naming {
    /// Name of the operator.
    pub(crate) processor: Option<String>,
    /// Name of the store.
    pub(crate) store: Option<String>,
    pub(crate) unlogged: bool,
    pub(crate) uncached: bool,
    pub(crate) in_memory: bool,
    /// Whether only the last row of each window is handed on.
    pub(crate) emits_final: bool,
    /// For how long the table keeps old versions of its rows.
    pub(crate) history_ms: Option<i64>,
    /// For how long records of a stream wait for late rows of a table.
    pub(crate) grace_ms: Option<i64>,
    /// For how long the rows of windows stay.
    pub(crate) retention_ms: Option<i64>,
    /// After which silence windows close by the clock.
    pub(crate) idle_ms: Option<i64>,
    /// Whether equal keys are in one partition, although the step may have changed them.
    pub(crate) is_partitioned: bool,
    /// Whether a join by a foreign key keeps a copy of its table beside the responses.
    pub(crate) copies_rows: bool,
    /// Partitions of a repartition topic.
    pub(crate) partitions: Option<i32>,
    /// Sink that chooses the partitions itself.
    pub(crate) sink: Option<Maker>,
    /// Where a source begins without a committed offset.
    pub(crate) reset: Option<AutoOffsetReset>,
}

/// A call and its names.
pub(crate) struct Step {
    pub(crate) operation: Operation,
    pub(crate) naming: Naming,
}

impl Step {
    /// Returns a call that was made behind this step, but belongs behind another one.
    pub(super) fn misplaced(&self) -> Option<&'static str> {
        let Naming { partitions, sink, reset, copies_rows, .. } = &self.naming;
        let is_repartition = matches!(self.operation, Operation::Repartition { .. });
        let has_topic = matches!(self.operation, Operation::Sink { to: Target::Topic(_), .. });
        let is_source = matches!(self.operation, Operation::Stream { .. } | Operation::Table { .. });
        let is_foreign_join = matches!(self.operation, Operation::JoinForeign(_));
        let calls = [
            (*copies_rows && !is_foreign_join, "in_time_order() belongs behind a join by a foreign key"),
            (partitions.is_some() && !is_repartition, "partitions() belongs behind repartition()"),
            (sink.is_some() && !is_repartition && !has_topic, "partitioned_by() belongs behind repartition() or to()"),
            (reset.is_some() && !is_source, "offset_reset() belongs behind stream() or table()"),
        ];
        calls.into_iter().find(|(is_misplaced, _)| *is_misplaced).map(|(_, call)| call)
    }
}

/// Where a source begins in partitions of which the application has committed no offset (`auto.offset.reset`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AutoOffsetReset {
    /// At the first record.
    Earliest,
    /// At the next record to come.
    Latest,
    /// At the first record of this last while.
    ByDuration(Duration),
    /// Nowhere: the application stops with an error.
    None,
}

/// Makers of a repartition topic: the filter before it, its sink and its source.
#[derive(Clone)]
pub(crate) struct Shuffle {
    /// Lets every record pass.
    pub(crate) pass: Maker,
    /// Drops records without a key.
    pub(crate) keyed: Maker,
    pub(crate) sink: Maker,
    pub(crate) source: Maker,
}

/// What was called, and on which results.
pub(crate) enum Operation {
    Stream {
        topics: Vec<String>,
        entry: Maker,
    },
    /// A stream of all topics whose names match.
    Matching {
        pattern: String,
        entry: Maker,
    },
    Table {
        topic: String,
        entry: Maker,
        table: Maker,
    },
    GlobalTable {
        topic: String,
        entry: Maker,
        table: Maker,
        /// Whether its rows are the records of the topic. Otherwise a closure makes them.
        is_copy: bool,
    },
    /// A store for processors.
    Store {
        kind: StoreKind,
        /// Size of the windows in its keys, if they have any.
        window_ms: Option<i64>,
    },
    /// One operator behind a stream.
    Transform {
        of: StepId,
        prefix: &'static str,
        changes: Effect,
        make: Maker,
    },
    Process {
        of: StepId,
        prefix: &'static str,
        changes: Effect,
        /// Steps with the stores that it uses.
        stores: Vec<StepId>,
        make: Maker,
    },
    Split {
        of: StepId,
        branches: usize,
        split: Maker,
        branch: Maker,
    },
    /// One result of the split before it.
    Branch {
        of: StepId,
        index: usize,
    },
    Merge {
        left: StepId,
        right: StepId,
        make: Maker,
    },
    Repartition {
        of: StepId,
        shuffle: Shuffle,
    },
    Sink {
        of: StepId,
        to: Target,
        make: Maker,
    },
    ToTable {
        of: StepId,
        shuffle: Shuffle,
        make: Maker,
    },
    GroupBy {
        of: StepId,
        make: Maker,
    },
    GroupByKey {
        of: StepId,
    },
    Aggregate {
        group: StepId,
        prefix: &'static str,
        windows: Option<Windowing>,
        shuffle: Shuffle,
        make: Maker,
    },
    JoinTable {
        of: StepId,
        table: StepId,
        left: bool,
        shuffle: Shuffle,
        make: Maker,
    },
    JoinGlobal {
        of: StepId,
        left: bool,
        make: Maker,
    },
    Cogroup(Box<Cogrouped>),
    JoinForeign(Box<JoinForeign>),
    JoinStreams(Box<JoinStreams>),
    JoinTables {
        tables: [StepId; 2],
        /// Which sides are emitted without a partner.
        keeps: [bool; 2],
        make: [Maker; 3],
    },
    /// A table whose changes are held back.
    Suppress {
        of: StepId,
        until_close: bool,
        make: Maker,
    },
    /// A table computed row by row from another one.
    Derive {
        of: StepId,
        prefix: &'static str,
        /// Steps with the stores that it uses beside its own.
        stores: Vec<StepId>,
        make: Maker,
    },
    ToStream {
        of: StepId,
        make: Maker,
    },
    GroupTable {
        of: StepId,
        make: Maker,
    },
    AggregateTable {
        group: StepId,
        prefix: &'static str,
        sink: Maker,
        source: Maker,
        make: Maker,
    },
}

/// Groups that share an aggregate.
pub(crate) struct Cogrouped {
    /// The groups, with the operators that change the shared rows.
    pub(crate) parts: Vec<(StepId, Shuffle, Maker)>,
    pub(crate) windows: Option<Windowing>,
    pub(crate) merge: Maker,
}

/// A join of a table with the rows that its own rows name: the way of the subscriptions, and the way of the answers.
pub(crate) struct JoinForeign {
    pub(crate) table: StepId,
    pub(crate) foreign: StepId,
    pub(crate) register: Maker,
    pub(crate) sink: Maker,
    pub(crate) source: Maker,
    pub(crate) receive: Maker,
    pub(crate) meet: Maker,
    pub(crate) update: Maker,
    pub(crate) response_sink: Maker,
    pub(crate) response_source: Maker,
    pub(crate) resolve: Maker,
    /// A join with a copy of its table has this sink too, and the next two in the place of the last two.
    pub(crate) copy_sink: Maker,
    pub(crate) copied_source: Maker,
    pub(crate) resolve_copied: Maker,
    pub(crate) output: Maker,
}

/// A join of two streams.
pub(crate) struct JoinStreams {
    pub(crate) left: StepId,
    pub(crate) right: StepId,
    /// Which sides are emitted without a partner.
    pub(crate) keeps: [bool; 2],
    pub(crate) windows: JoinWindows,
    pub(crate) shuffles: [Shuffle; 2],
    pub(crate) keep: [Maker; 2],
    pub(crate) meet: [Maker; 2],
    pub(crate) merge: Maker,
    /// Joins the stream with itself, with one store.
    pub(crate) alone: Option<Maker>,
}

/// What an operator does to records, as far as repartition topics are concerned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    Nothing,
    NewValue,
    /// The key may have changed, so the record may belong to another partition.
    NewKey,
}
