//! The S3 sink, with the class name, the settings and the object names of Confluent's `S3SinkConnector`.
//!
//! The open files of a partition close together. That is a cut. Why each record is in exactly one object:
//! - The files of a cut follow from its records and from one clock time, and the name of each has its first offset.
//! - The end and the clock time of a cut are announced, and so committed, before any of its files is uploaded.
//! - The group's offset passes a cut only after all its uploads.
//! - A successor repeats the announced cut, so it replaces objects by equal ones. So does a late upload of a former owner.

mod cuts;
mod format;
mod names;
mod options;
mod schemas;
mod settings;
mod spool;
#[cfg(test)]
mod tests;
mod time;
mod upload;
mod writer;

use options::Options;
use ottla_connector::class::Configured;
use ottla_connector::{About, Connector, Done, Fault, Sink, TopicPartition, host};
use ottla_objects::{Bucket, Key, Store, StoreError};
use settings::S3SinkSettings;
use spool::Memory;
use std::sync::Arc;
use std::time::Duration;
use upload::Uploads;
use writer::PartitionWriter;

/// A store that needs longer is taken as away. The task starts, and its status shows the wait.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

struct S3Sink {
    options: Arc<Options>,
    memory: Arc<Memory>,
    uploads: Arc<Uploads>,
}

/// Returns the class of the S3 sink.
#[must_use]
pub fn s3_sink() -> Connector {
    Connector::sink::<S3Sink>()
}

impl S3Sink {
    fn new(options: Options, store: Arc<dyn Store>) -> S3Sink {
        S3Sink {
            memory: Arc::new(Memory::new(options.memory_bytes)),
            uploads: Arc::new(Uploads::new(store, options.part_bytes, options.first_pause)),
            options: Arc::new(options),
        }
    }
}

impl Sink for S3Sink {
    const ABOUT: About = About {
        name: "S3Sink",
        java: &["io.confluent.connect.s3.S3SinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const JAVA_TASK: Option<&'static str> = Some("io.confluent.connect.s3.S3SinkTask");
    const FETCH_AHEAD_BYTES: Option<usize> = Some(8 << 20);
    type Settings = Configured<S3SinkSettings>;
    type Writer = PartitionWriter;

    async fn open(Configured { rows, given }: Self::Settings) -> Done<S3Sink> {
        let host = host();
        let options = Options::new(&rows, &given)?;
        let store = Bucket::encrypted(&host, rows.store()?, &rows.encryption()?).map_err(Fault::stuck)?;
        let probe = Key::new("ottla-probe").expect("the name is plain");
        if let Some(Err(StoreError::Refused(why))) =
            host.within(PROBE_TIMEOUT, Box::pin(store.find_bucket(&probe))).await
        {
            return Err(Fault::Stuck(why));
        }
        Ok(S3Sink::new(options, Arc::new(store)))
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(PartitionWriter, Option<i64>)> {
        let cutter = cuts::Cutter::new(self.options.clone(), partition.clone(), self.memory.clone())?;
        Ok((PartitionWriter::new(cutter, self.memory.clone(), self.uploads.clone()), None))
    }

    fn is_exactly_once(&self) -> bool {
        true
    }
}
