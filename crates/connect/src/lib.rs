//! Kafka Connect: workers, converters, transforms, and all that the author of a connector imports.
//!
//! A [`Source`] makes a [`Reader`] for each of its partitions, and a [`Sink`] makes a [`Writer`] for each topic partition.
//! The runtime owns tasks, offsets, retries, conversion and transactions. After any fault it drops the readers or writers,
//! and new ones start at the last committed position.
#![forbid(unsafe_code)]

mod assign;
#[doc(hidden)]
pub mod catalogue;
mod config;
mod connectors;
mod herd;
mod options;
mod plugin;
mod rest;
mod store;
#[doc(hidden)]
pub mod task;
mod transform;
mod worker;

#[doc(hidden)]
pub use config::rows::shared as connector_settings;
pub use options::Mode;
#[doc(hidden)]
pub use options::WORKER_SETTINGS;
pub use ottla_connector::{
    About, Batch, Connector, Data, Done, Fault, KAFKA_VERSION, Kind, Metric, OldName, Properties, Reader, Record, Room,
    Schema, Setting, Settings, Sink, Source, TopicPartition, Unit, Valid, Value, Wait, Width, Writer, background,
    begin_wait, client, convert, data, host, settings, sleep, testing,
};
pub use worker::{LOGGERS, RunningWorker, Worker, WorkerError};
