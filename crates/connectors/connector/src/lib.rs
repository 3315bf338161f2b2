//! All that the author of a connector imports. `ottla-connect` exports it too, together with the worker.
//!
//! A [`Source`] makes a [`Reader`] for each of its partitions, and a [`Sink`] makes a [`Writer`] for each topic partition.
//! The runtime owns tasks, offsets, retries, conversion and transactions. After any fault it drops the readers or writers,
//! and new ones start at the last committed position.
//!
//! Hidden items serve the worker and may change in any release.
#![forbid(unsafe_code)]

mod author;
#[doc(hidden)]
pub mod changes;
#[doc(hidden)]
pub mod class;
#[doc(hidden)]
pub mod context;
pub mod convert;
pub mod data;
mod old_name;
#[doc(hidden)]
pub mod pattern;
#[doc(hidden)]
pub mod plugin;
#[doc(hidden)]
pub mod progress;
#[doc(hidden)]
pub mod refusals;
#[doc(hidden)]
pub mod secrets;
mod sink;
mod source;
pub mod testing;
#[doc(hidden)]
pub mod waits;

pub use author::{About, Done, Fault, KAFKA_VERSION, Properties};
pub use context::{background, begin_notice, begin_omission, begin_wait, host, report_skipped, sleep};
pub use data::{Data, Record, Schema, Value};
pub use old_name::OldName;
/// The Kafka client, for a connector that reads or writes other topics than its own.
pub use ottla_client as client;
pub use ottla_client::TopicPartition;
pub use ottla_host::metric::{Metric, Unit};
pub use ottla_host::setting::{Kind, Setting, Settings, Valid, Width};
pub use ottla_host::settings;
pub use plugin::Connector;
#[doc(hidden)]
pub use sink::IdentifiedPartition;
pub use sink::{Batch, Sink, Writer};
#[doc(hidden)]
pub use source::Departure;
pub use source::{Reader, Room, Source};
pub use waits::Wait;
