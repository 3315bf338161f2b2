//! `ottla producer-perf-test`: how fast records are taken, as `kafka-producer-perf-test` measures it.

mod payload;
mod stats;

use super::numbers::Numbers;
use super::pace::Pace;
use crate::clients::{Producer, Settings, Written};
use crate::connection::{Trouble, renamed};
use crate::failure::{Failure, While};
use crate::output;
use crate::properties;
use crate::when::now_ms;
use ottla_host::Runtime;
use ottla_metadata::random_uuid;
use ottla_wire::batch::NewRecord;
use payload::{Keys, Values};
use stats::Stats;
use std::time::{Duration, Instant};

/// Default of --transaction-duration-ms.
const TRANSACTION_DURATION_MS: u64 = 3000;

/// Measure how fast records are taken.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("payload").required(true).args(["record_size", "payload_file", "payload_monotonic"]))]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, short = 'b')]
    bootstrap_server: Option<String>,
    /// The topic to send to.
    #[arg(long)]
    topic: String,
    /// How many records to send.
    #[arg(long)]
    num_records: u64,
    /// Bytes of each value, which are random letters.
    #[arg(long)]
    record_size: Option<usize>,
    /// A file whose lines are the values.
    #[arg(long)]
    payload_file: Option<String>,
    /// The number of each record is its value.
    #[arg(long)]
    payload_monotonic: bool,
    /// A regular expression for what is between two values in --payload-file.
    #[arg(long, default_value = "\\n")]
    payload_delimiter: String,
    /// Records per second at most; -1 for no limit.
    #[arg(long, allow_negative_numbers = true)]
    throughput: f64,
    /// Settings of the producer, `linger.ms=10 batch.size=32768`.
    #[arg(long, num_args = 1.., visible_alias = "producer-props")]
    command_property: Vec<String>,
    /// A file with settings of the producer.
    #[arg(long)]
    command_config: Option<String>,
    /// The same under its old name.
    #[arg(long = "producer.config", hide = true)]
    producer_config: Option<String>,
    /// Accepted; there are no metrics of a Java client.
    #[arg(long)]
    print_metrics: bool,
    /// Records that the second summary leaves out.
    #[arg(long, default_value_t = 0)]
    warmup_records: u64,
    /// Milliseconds between two lines.
    #[arg(long, default_value_t = 5000)]
    reporting_interval: u64,
    /// How many different keys there are.
    #[arg(long)]
    record_key_range: Option<u32>,
    /// How keys are spread.
    #[arg(long, value_enum, default_value = "none")]
    key_distribution: Keys,
    /// The same seed sends the same records.
    #[arg(long, default_value_t = 0)]
    random_seed: u64,
    /// Write in transactions under this id, which replaces the setting transactional.id.
    #[arg(long)]
    transactional_id: Option<String>,
    /// Write in transactions, and commit each after so many milliseconds; 3000 if only an id is given.
    #[arg(long)]
    transaction_duration_ms: Option<u64>,
}

/// Sends the records and prints rates and latencies.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    let mut values = arguments.values()?;
    let mut producer = arguments.producer()?;
    let transaction = Duration::from_millis(arguments.transaction_duration_ms.unwrap_or(TRANSACTION_DURATION_MS));
    let mut begun = None;
    let (mut numbers, range) = (Numbers::new(arguments.random_seed), arguments.record_key_range.unwrap_or(1));
    let mut measured = Measured::new(arguments);
    let pace = Pace::new(arguments.throughput);
    for index in 0..arguments.num_records {
        let key = arguments.key_distribution.next(index, range, &mut numbers);
        let value = values.next(index, &mut numbers);
        let record = NewRecord { timestamp: now_ms(), key: key.as_deref(), value: Some(value), headers: &[] };
        let sent = Sent { at: Instant::now(), bytes: value.len() };
        measured.begin(index);
        producer.add(&record, sent, &mut |sent, written| measured.take(&sent, written))?;
        if sent.at - *begun.get_or_insert(sent.at) >= transaction {
            producer.commit()?;
            begun = None;
        }
        if producer.due().is_some_and(|due| due <= sent.at) {
            producer.poll(&mut |sent, written| measured.take(&sent, written));
        }
        pace.keep(index + 1);
    }
    producer.commit()?;
    producer.flush(&mut |sent, written| measured.take(&sent, written));
    measured.print();
    Ok(())
}

/// When a record was handed over, and its size.
#[derive(Clone, Copy)]
struct Sent {
    at: Instant,
    bytes: usize,
}

/// The figures of all records, and of those after the warm-up.
struct Measured {
    all: Stats,
    steady: Option<Stats>,
    warmup: u64,
    records: u64,
    interval: Duration,
    /// An error that repeats for each record is printed once.
    last_error: String,
}

impl Measured {
    fn new(arguments: &Arguments) -> Measured {
        let (warmup, records) = (arguments.warmup_records, arguments.num_records);
        if warmup > 0 {
            output::line(format_args!(
                "Warmup first {warmup} records. Steady state results will print after the complete test summary."
            ));
        }
        let interval = Duration::from_millis(arguments.reporting_interval);
        Measured {
            all: Stats::new(records, interval, "", Instant::now()),
            steady: None,
            warmup,
            records,
            interval,
            last_error: String::new(),
        }
    }

    /// Begins the second count with the first record after the warm-up.
    fn begin(&mut self, index: u64) {
        if self.warmup > 0 && index == self.warmup {
            let records = self.records - self.warmup;
            self.steady = Some(Stats::new(records, self.interval, " steady state", Instant::now()));
        }
    }

    fn take(&mut self, sent: &Sent, written: Result<Written, &Trouble>) {
        match written {
            Ok(written) => {
                let (latency, at) = (written.latency, sent.at + written.latency);
                let line = self.all.add(latency, sent.bytes, at);
                let steady = self.steady.as_mut().map(|steady| steady.add(latency, sent.bytes, at));
                if let Some(line) = steady.unwrap_or(line) {
                    output::line(line);
                }
            }
            Err(trouble) => {
                let text = trouble.to_string();
                if text != self.last_error {
                    output::note(&text);
                    self.last_error = text;
                }
            }
        }
    }

    fn print(&mut self) {
        let now = Instant::now();
        output::line(self.all.total(now));
        if let Some(steady) = &mut self.steady {
            output::line(steady.total(now));
        }
    }
}

impl Arguments {
    /// Refuses what makes no sense, in the words of Kafka's tool.
    fn check(&self) -> Result<(), Failure> {
        let refusals = [
            (self.num_records == 0, "--num-records should be greater than zero."),
            (
                self.warmup_records >= self.num_records,
                "The value for --warmup-records must be strictly fewer than the number of records in the test, \
                 --num-records.",
            ),
            (self.record_size == Some(0), "--record-size should be greater than zero."),
            (self.transaction_duration_ms == Some(0), "--transaction-duration-ms should be greater than zero."),
            (self.reporting_interval == 0, "--reporting-interval should be greater than zero."),
            (self.record_key_range == Some(0), "--record-key-range should be greater than zero."),
            (
                self.key_distribution != Keys::None && self.record_key_range.is_none(),
                "--record-key-range is required when --key-distribution is 'range' or 'random'.",
            ),
            (
                self.key_distribution == Keys::None && self.record_key_range.is_some(),
                "--key-distribution must be 'range' or 'random' when --record-key-range is specified.",
            ),
        ];
        match refusals.into_iter().find(|(refused, _)| *refused) {
            Some((_, text)) => Err(Failure::new(text)),
            None => Ok(()),
        }
    }

    fn values(&self) -> Result<Values, Failure> {
        match (&self.payload_file, self.record_size) {
            (Some(path), _) => Values::file(path, &self.payload_delimiter),
            (None, Some(size)) => Ok(Values::Letters(vec![0; size])),
            (None, None) => Ok(Values::Counted(Vec::new())),
        }
    }

    fn producer(&self) -> Result<Producer<Sent>, Failure> {
        let names = ["command-config", "producer.config"];
        let file = renamed(names, self.command_config.as_deref(), self.producer_config.as_deref())?;
        let mut settings = crate::connection::properties(file)?;
        for text in &self.command_property {
            let (key, value) = properties::pair(text).map_err(|_| Failure::new(format!("Invalid property: {text}")))?;
            settings.insert(key, value);
        }
        if let Some(address) = &self.bootstrap_server {
            settings.insert("bootstrap.servers".to_owned(), address.clone());
        }
        settings.entry("client.id".to_owned()).or_insert_with(|| "perf-producer-client".to_owned());
        let made_up = self.transaction_duration_ms.map(|_| random_transactional_id()).transpose()?;
        let id = self.transactional_id.clone().or(settings.remove("transactional.id")).or(made_up);
        let settings = Settings::read(self.topic.clone(), settings)?;
        match id {
            Some(id) => Producer::start_transactional(settings, &id),
            None => Producer::start(settings),
        }
    }
}

fn random_transactional_id() -> Result<String, Failure> {
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    Ok(format!("performance-producer-{}", random_uuid(&*runtime.host().chance)))
}
