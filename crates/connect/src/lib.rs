//! Kafka Connect: workers, converters, transforms, and all that the author of a connector imports.
//!
//! A [`Source`] makes a [`Reader`] for each of its partitions, and a [`Sink`] makes a [`Writer`] for each topic partition.
//! The runtime owns tasks, offsets, retries, conversion and transactions. After any fault it drops the readers or writers,
//! and new ones start at the last committed position.
#![forbid(unsafe_code)]

mod assign;
mod author;
#[doc(hidden)]
pub mod catalogue;
mod config;
mod connectors;
pub mod convert;
pub mod data;
mod herd;
mod options;
mod plugin;
mod rest;
mod store;
#[doc(hidden)]
pub mod task;
pub mod testing;
mod transform;
mod waits;
mod worker;

pub use author::context::{background, begin_wait, host, sleep};
pub use author::sink::{Batch, Sink, Writer};
pub use author::source::{Reader, Room, Source};
pub use author::waits::Wait;
pub use author::{About, Done, Fault, KAFKA_VERSION, Properties};
pub use data::{Data, Record, Schema, Value};
pub use options::Mode;
/// The Kafka client, for a connector that reads or writes other topics than its own.
pub use ottla_client as client;
pub use ottla_client::TopicPartition;
pub use ottla_host::metric::{Metric, Unit};
pub use ottla_host::setting::{Kind, Setting, Settings, Valid, Width};
pub use ottla_host::settings;
pub use plugin::old_name::OldName;
pub use worker::{LOGGERS, RunningWorker, Worker, WorkerError};
