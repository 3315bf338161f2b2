//! Kafka Streams as a library: describe how topics become topics, test it without a broker, run it beside one.
#![forbid(unsafe_code)]

mod chain;
mod driver;
mod dsl;
mod operators;
mod plan;
mod runtime;
mod serve;
mod stores;
mod task;

pub use chain::{CalendarWindows, ChangeHistory, Timer, UnknownZone};
pub use chain::{
    Cause, Closes, Data, Decision, Failure, Header, Headers, JoinWindows, ProcessError, RawRecord, Record, Session,
    SessionWindows, SlidingWindows, TimeWindows, UnlimitedWindows, Windowed,
};
pub use driver::{StoredRow, TestDriver, TestSettings};
pub use dsl::{CogroupWindows, CogroupedKStream, SessionWindowedCogroupedKStream, TimeWindowedCogroupedKStream};
pub use dsl::{
    GlobalKTable, KGroupedStream, KGroupedTable, KStream, KTable, StateStore, Store, StreamsBuilder, Written,
};
pub use dsl::{SessionWindowedKStream, TimeWindowedKStream, Windows};
pub use operators::{
    Context, Forward, ForwardValues, KeyValueStore, Opening, Processor, ReadOnlyStore, Schedule, Suppressed,
};
pub use ottla_client::{Closing, DataError, Decode, Encode, Encoded, Place, json};
pub use plan::{AutoOffsetReset, Optimize, Topology, TopologyError};
pub use runtime::{IntegrityError, KeyHost, LocalRows, LocalStore, QueryError, ShapeError, Streams, StreamsError};
pub use runtime::{Lineage, TimeReport, TopicWriter};
pub use runtime::{Restore, RestoreStage, Running, State, StoreLag, Uncaught};
pub use serve::Refusal;
pub use stores::StateError;
#[doc(hidden)]
pub use {
    chain::is_table_change,
    driver::InProcess,
    dsl::Opened,
    operators::{Finder, Finding, RawSink, Use},
    runtime::{
        ApplicationProgress, Hosting, KeptRows, KeyIndex, KeyOffsets, MemoryApplication, MemoryCluster, ProgressEditor,
        ProgressReader, progress_topic,
    },
};
