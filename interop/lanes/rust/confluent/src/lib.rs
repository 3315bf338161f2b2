//! Starts the producers and consumers of `confluent-kafka` for the programs in `bin`.

use bytes::Bytes;
use confluent_kafka::common::Error;
use confluent_kafka::common::serialization::{ByteArraySerializer, BytesDeserializer};
use confluent_kafka::consumer::{ConsumerConfig, KafkaConsumer};
use confluent_kafka::producer::{Callback, KafkaProducer, ProducerConfig, RecordMetadata};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};

static ACKNOWLEDGED: AtomicU64 = AtomicU64::new(0);

/// Only this type of producer takes borrowed keys and values, which saves two allocations for each record.
pub type BytesProducer = KafkaProducer<Vec<u8>, Vec<u8>>;

/// Prints the client's warnings, which explain a failed lane.
struct WarningLogger;

/// Returns a producer, which is idempotent by default.
pub fn producer(address: &str, mut settings: HashMap<String, String>) -> Result<BytesProducer, Error> {
    settings.insert("bootstrap.servers".into(), address.into());
    KafkaProducer::new(ProducerConfig::new(&settings)?, ByteArraySerializer::new(), ByteArraySerializer::new())
}

/// Returns a member of a group. Its keys and values share the memory of the fetch response.
pub fn consumer(
    address: &str,
    group: &str,
    mut settings: HashMap<String, String>,
) -> Result<KafkaConsumer<Bytes, Bytes>, Error> {
    settings.insert("bootstrap.servers".into(), address.into());
    settings.insert("group.id".into(), group.into());
    // The client refuses the classic protocol.
    settings.insert("group.protocol".into(), "consumer".into());
    settings.insert("auto.offset.reset".into(), "earliest".into());
    KafkaConsumer::new(ConsumerConfig::new(&settings)?, BytesDeserializer::new(), BytesDeserializer::new())
}

/// Returns a callback that counts an acknowledged record, and ends the process at a failed record.
///
/// `flush` reports no failures, so each record needs a callback. This callback captures nothing and is not allocated.
pub fn counting_callback() -> Box<dyn Callback> {
    Box::new(|_: Option<&RecordMetadata>, error: Option<&Error>| {
        if let Some(error) = error {
            eprintln!("the producer gave up a record: {error}");
            std::process::exit(1);
        }
        ACKNOWLEDGED.fetch_add(1, Ordering::Relaxed);
    })
}

/// Returns the number of records that the callbacks of this process have counted.
pub fn acknowledged() -> u64 {
    ACKNOWLEDGED.load(Ordering::Relaxed)
}

/// Sends the client's warnings to the standard error.
pub fn log_warnings() {
    log::set_logger(&WarningLogger).expect("a program sets its logger once");
    log::set_max_level(log::LevelFilter::Warn);
}

impl log::Log for WarningLogger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.level() <= log::Level::Warn
    }

    fn log(&self, record: &log::Record<'_>) {
        eprintln!("{} {}", record.level(), record.args());
    }

    fn flush(&self) {}
}
