//! `ottla e2e-latency`: how long a record takes from a producer to a consumer, as `kafka-e2e-latency` measures it.

use super::numbers::Numbers;
use crate::clients::{Consumer, Options, Record, Subscription};
use crate::clients::{Producer, Settings, Written};
use crate::connection::{Trouble, admin_with, properties};
use crate::failure::Failure;
use crate::output;
use crate::when::now_ms;
use ottla_client::{Admin, Topic, Wait};
use ottla_java::float;
use ottla_wire::batch::{Header, NewRecord};
use ottla_wire::error::ErrorCode;
use std::time::{Duration, Instant};

/// How long a record may take to arrive.
const PATIENCE: Duration = Duration::from_secs(60);
/// A line is printed for every so many records.
const REPORT_EVERY: usize = 1000;

/// Measure how long records take from a producer to a consumer.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// The older form: brokers, topic, number of records, acks, record size, and perhaps a properties file.
    #[arg(hide = true, num_args = 5..=6, conflicts_with_all = ["bootstrap_server", "topic", "num_records", "producer_acks", "record_size"])]
    positional: Vec<String>,
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, short = 'b', required_unless_present = "positional")]
    bootstrap_server: Option<String>,
    /// The topic to use.
    #[arg(long, required_unless_present = "positional")]
    topic: Option<String>,
    /// How many records to send.
    #[arg(long, required_unless_present = "positional")]
    num_records: Option<usize>,
    /// Replicas that must have a record before it counts: 1 or all.
    #[arg(long, required_unless_present = "positional")]
    producer_acks: Option<String>,
    /// Bytes of each value.
    #[arg(long, required_unless_present = "positional")]
    record_size: Option<usize>,
    /// Bytes of each key.
    #[arg(long, default_value_t = 0)]
    record_key_size: usize,
    /// Headers of each record.
    #[arg(long, default_value_t = 0)]
    num_headers: usize,
    /// Bytes of each header's key.
    #[arg(long, default_value_t = 0)]
    record_header_key_size: usize,
    /// Bytes of each header's value; -1 for null.
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    record_header_size: i64,
    /// A file with settings of the producer and the consumer.
    #[arg(long)]
    command_config: Option<String>,
}

/// What is measured.
struct Test {
    brokers: String,
    topic: String,
    records: usize,
    acks: String,
    size: usize,
    config: Option<String>,
}

/// Sends records one by one, each after the one before has arrived.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let test = Test::read(arguments)?;
    let properties = properties(test.config.as_deref())?;
    let with = |fixed: &[(&str, &str)]| {
        let mut settings = properties.clone();
        settings.extend(fixed.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        settings
    };
    create(&admin_with(&test.brokers, &properties)?, &test.topic)?;
    let servers = ("bootstrap.servers", test.brokers.as_str());
    let settings = with(&[servers, ("acks", &test.acks), ("linger.ms", "0"), ("batch.size", "1")]);
    let mut producer = Producer::start(Settings::read(test.topic.clone(), settings)?)?;
    let options = Options::read(&with(&[("auto.offset.reset", "latest")]))?;
    let subscription = Subscription::Topic(test.topic.clone());
    let mut consumer = Consumer::start(&test.brokers, subscription, options, |_| {})?;
    consumer.settle()?;
    let mut numbers = Numbers::new(0);
    let mut latencies = Vec::with_capacity(test.records);
    for index in 0..test.records {
        let record = Parts::new(arguments, test.size, &mut numbers);
        let started = Instant::now();
        record.send(&mut producer)?;
        record.arrives(&mut consumer)?;
        let elapsed = started.elapsed();
        if index.is_multiple_of(REPORT_EVERY) {
            output::line(format_args!("{index}\t{}", float::text(elapsed.as_secs_f64() * 1000.0)));
        }
        latencies.push(elapsed);
    }
    consumer.end();
    for line in summary(&mut latencies) {
        output::line(line);
    }
    Ok(())
}

/// Creates the topic if it does not exist.
fn create(admin: &Admin, topic: &str) -> Result<(), Failure> {
    let described = admin.describe(Topic::named(topic)).wait();
    if described.err().and_then(|error| error.code()) != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        return Ok(());
    }
    output::line(format_args!(
        "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
    ));
    admin.create(Topic::named(topic).partitions(1).replicas(1)).wait()?;
    Ok(())
}

fn summary(latencies: &mut [Duration]) -> [String; 2] {
    let total: f64 = latencies.iter().map(Duration::as_secs_f64).sum();
    latencies.sort_unstable();
    let at = |share: f64| latencies[(share * latencies.len() as f64) as usize].as_millis();
    [
        format!("Avg latency: {:.4} ms", total * 1000.0 / latencies.len() as f64),
        format!("Percentiles: 50th = {}, 99th = {}, 99.9th = {}", at(0.5), at(0.99), at(0.999)),
    ]
}

/// A record in its parts.
struct Parts {
    key: Vec<u8>,
    value: Vec<u8>,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Parts {
    fn new(arguments: &Arguments, size: usize, numbers: &mut Numbers) -> Parts {
        let mut letters = |size: usize| {
            let mut letters = vec![0; size];
            numbers.letters(&mut letters);
            letters
        };
        let (key, value) = (letters(arguments.record_key_size), letters(size));
        let mut headers = Vec::new();
        for _ in 0..arguments.num_headers {
            let name = letters(arguments.record_header_key_size);
            headers.push((name, usize::try_from(arguments.record_header_size).ok().map(&mut letters)));
        }
        Parts { key, value, headers }
    }

    fn send(&self, producer: &mut Producer<()>) -> Result<(), Failure> {
        let headers: Vec<Header<'_>> =
            self.headers.iter().map(|(key, value)| Header { key, value: value.as_deref() }).collect();
        let record =
            NewRecord { timestamp: now_ms(), key: Some(&self.key), value: Some(&self.value), headers: &headers };
        let mut refused = None;
        let mut listener = |(), written: Result<Written, &Trouble>| {
            refused = written.err().map(|trouble| Failure::new(trouble.to_string()));
        };
        producer.add(&record, (), &mut listener)?;
        producer.flush(&mut listener);
        refused.map_or(Ok(()), Err)
    }

    /// Waits for the record, which has to be the only one.
    fn arrives(&self, consumer: &mut Consumer) -> Result<(), Failure> {
        let since = Instant::now();
        let mut found: Vec<bool> = Vec::new();
        while found.is_empty() {
            if since.elapsed() > PATIENCE {
                let ms = PATIENCE.as_millis();
                return Err(Failure::new(format!("poll() timed out before finding a result (timeout:[{ms}ms])")));
            }
            consumer.poll(Duration::from_millis(500), &mut |record| {
                found.push(self.is(record));
                true
            })?;
        }
        match found[..] {
            [true] => Ok(()),
            [false] => Err(Failure::new("The message value read did not match the message value sent")),
            ref more => {
                let text = "Only one result was expected during this test. We found";
                Err(Failure::new(format!("{text} [{}]", more.len())))
            }
        }
    }

    fn is(&self, record: &Record<'_>) -> bool {
        let headers = self.headers.iter().map(|(key, value)| (key.as_slice(), value.as_deref()));
        record.value == Some(&self.value) && record.key == Some(&self.key) && record.headers.iter().copied().eq(headers)
    }
}

impl Test {
    fn read(arguments: &Arguments) -> Result<Test, Failure> {
        let at = |index: usize| arguments.positional.get(index).cloned();
        let number = |index: usize| {
            let text = at(index).unwrap_or_default();
            text.parse().map_err(|_| Failure::new(format!("{text:?} is no number")))
        };
        if !arguments.positional.is_empty() {
            output::line(
                "WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please use \
                 named arguments instead: --bootstrap-server, --topic, --num-records, --producer-acks, --record-size, \
                 --command-config",
            );
        }
        let test = Test {
            brokers: arguments.bootstrap_server.clone().or_else(|| at(0)).unwrap_or_default(),
            topic: arguments.topic.clone().or_else(|| at(1)).unwrap_or_default(),
            records: arguments.num_records.map_or_else(|| number(2), Ok)?,
            acks: arguments.producer_acks.clone().or_else(|| at(3)).unwrap_or_default(),
            size: arguments.record_size.map_or_else(|| number(4), Ok)?,
            config: arguments.command_config.clone().or_else(|| at(5)),
        };
        if !["1", "all"].contains(&test.acks.as_str()) {
            return Err(Failure::new(
                "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please use \
                 '1' or 'all'.",
            ));
        }
        if test.records == 0 {
            return Err(Failure::new("Value for --num-records must be a positive integer."));
        }
        Ok(test)
    }
}

#[cfg(test)]
mod tests {
    use super::summary;
    use std::time::Duration;

    #[test]
    fn the_summary_has_the_average_and_percentiles() {
        let mut latencies: Vec<Duration> = (1..=1000).rev().map(Duration::from_millis).collect();
        let wanted = ["Avg latency: 500.5000 ms", "Percentiles: 50th = 501, 99th = 991, 99.9th = 1000"];
        assert_eq!(summary(&mut latencies), wanted);
    }
}
