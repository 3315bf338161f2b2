//! `ottla consumer-perf-test`: how fast records are read, as `kafka-consumer-perf-test` measures it.

use crate::clients::{Change, Consumer, Options, Record, Subscription};
use crate::connection::renamed;
use crate::failure::Failure;
use crate::output;
use crate::properties;
use crate::when::{formatted, now_ms};
use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// How long the broker may hold an empty answer.
const POLL: Duration = Duration::from_millis(100);

/// Measure how fast records are read.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("topics").required(true).args(["topic", "include"]))]
#[command(group = clap::ArgGroup::new("count").required(true).args(["num_records", "messages"]))]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    bootstrap_server: String,
    /// The topic to read.
    #[arg(long)]
    topic: Option<String>,
    /// Read all topics that this regular expression matches.
    #[arg(long)]
    include: Option<String>,
    /// The group to read in; a new one without it.
    #[arg(long)]
    group: Option<String>,
    /// Bytes that one answer has of a partition at most.
    #[arg(long, default_value_t = 1024 * 1024)]
    fetch_size: i32,
    /// A setting of the consumer, `group.protocol=consumer`; may be repeated.
    #[arg(long)]
    command_property: Vec<String>,
    /// Start with the next record to come where the group has no offset.
    #[arg(long)]
    from_latest: bool,
    /// Accepted; the system sizes the buffers of a connection.
    #[arg(long)]
    socket_buffer_size: Option<i32>,
    /// A file with settings of the consumer.
    #[arg(long)]
    command_config: Option<String>,
    /// The same under its old name.
    #[arg(long = "consumer.config", hide = true)]
    consumer_config: Option<String>,
    /// Accepted; there are no metrics of a Java client.
    #[arg(long)]
    print_metrics: bool,
    /// Print a line for each interval instead of one for all.
    #[arg(long)]
    show_detailed_stats: bool,
    /// Milliseconds without a record after which to end.
    #[arg(long, default_value_t = 10_000)]
    timeout: u64,
    /// How many records to read.
    #[arg(long)]
    num_records: Option<u64>,
    /// The same under its old name.
    #[arg(long, hide = true)]
    messages: Option<u64>,
    /// Milliseconds between two lines.
    #[arg(long, default_value_t = 5000)]
    reporting_interval: u64,
    /// How times are printed, in the letters of Java's SimpleDateFormat. They are in UTC.
    #[arg(long, default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,
    /// Leave the line with the names of the columns away.
    #[arg(long)]
    hide_header: bool,
}

/// Records and their bytes.
#[derive(Clone, Copy, Default)]
struct Sum {
    records: u64,
    bytes: u64,
}

impl Sum {
    fn megabytes(self) -> f64 {
        self.bytes as f64 / (1024.0 * 1024.0)
    }
}

/// Reads the records and prints the rates.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut options = Options::read(&arguments.settings()?)?;
    if !arguments.hide_header {
        let first = if arguments.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
        output::line(format_args!(
            "{first}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
             fetch.MB.sec, fetch.nMsg.sec"
        ));
    }
    options.connect_timeout = Duration::from_millis(arguments.timeout);
    let subscription = match (&arguments.topic, &arguments.include) {
        (Some(topic), _) => Subscription::Topic(topic.clone()),
        (None, include) => Subscription::Matching(include.clone().unwrap_or_default()),
    };
    let (started, started_ms) = (Instant::now(), now_ms());
    // How long it took until the group gave partitions, which is no time of reading.
    let joined = Rc::new(Cell::new(Duration::ZERO));
    let shared = Rc::clone(&joined);
    let mut consumer = Consumer::start(&arguments.bootstrap_server, subscription, options, move |change| {
        if matches!(change, Change::Assigned(_)) && shared.get().is_zero() {
            shared.set(started.elapsed());
        }
    })?;
    let sum = arguments.read(&mut consumer, &joined)?;
    let elapsed = started.elapsed();
    consumer.end();
    if !arguments.show_detailed_stats {
        let times = format!("{}, {}", arguments.time(started_ms), arguments.time(now_ms()));
        output::line(line(&times, sum, sum, [elapsed, joined.get()]));
    }
    Ok(())
}

/// The columns behind the times: what was read in all, and the rates of the last interval.
fn line(times: &str, total: Sum, interval: Sum, [elapsed, joining]: [Duration; 2]) -> String {
    let fetching = elapsed.saturating_sub(joining);
    let per_second = |amount: f64, time: Duration| if time.is_zero() { 0.0 } else { amount / time.as_secs_f64() };
    let (megabytes, records) = (interval.megabytes(), interval.records as f64);
    format!(
        "{times}, {:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        total.megabytes(),
        per_second(megabytes, elapsed),
        total.records,
        per_second(records, elapsed),
        joining.as_millis(),
        fetching.as_millis(),
        per_second(megabytes, fetching),
        per_second(records, fetching)
    )
}

impl Arguments {
    fn time(&self, ms: i64) -> String {
        formatted(ms, &self.date_format)
    }

    fn read(&self, consumer: &mut Consumer, joined: &Cell<Duration>) -> Result<Sum, Failure> {
        let wanted = self.num_records.or(self.messages).unwrap_or(0);
        let (patience, interval) =
            (Duration::from_millis(self.timeout), Duration::from_millis(self.reporting_interval));
        let (mut sum, mut last) = (Sum::default(), Sum::default());
        let (mut consumed, mut reported) = (Instant::now(), Instant::now());
        let mut joining_told = Duration::ZERO;
        while sum.records < wanted && consumed.elapsed() <= patience && !consumer.is_stopped() {
            let before = sum.records;
            consumer.poll(POLL, &mut |record: &Record<'_>| {
                sum.records += 1;
                sum.bytes += (record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len)) as u64;
                true
            })?;
            if sum.records > before {
                consumed = Instant::now();
            }
            if reported.elapsed() >= interval && self.show_detailed_stats {
                let since = Sum { records: sum.records - last.records, bytes: sum.bytes - last.bytes };
                let joining = joined.get() - joining_told;
                let times = format!("{}, 0", self.time(now_ms()));
                output::line(line(&times, sum, since, [reported.elapsed(), joining]));
                joining_told = joined.get();
                last = sum;
                reported = Instant::now();
            }
        }
        if sum.records < wanted {
            let ms = patience.as_millis();
            output::line(format_args!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({ms} ms) exceeded. You can \
                 use the --timeout option to increase the timeout."
            ));
        }
        Ok(sum)
    }

    fn settings(&self) -> Result<std::collections::BTreeMap<String, String>, Failure> {
        if self.messages.is_some() {
            output::line("Warning: --messages is deprecated. Use --num-records instead.");
        }
        let names = ["command-config", "consumer.config"];
        let file = renamed(names, self.command_config.as_deref(), self.consumer_config.as_deref())?;
        let mut settings = crate::connection::properties(file)?;
        for text in &self.command_property {
            let (key, value) = properties::pair(text).map_err(|error| Failure::new(error.to_string()))?;
            settings.insert(key, value);
        }
        let group = self.group.clone().unwrap_or_else(|| format!("perf-consumer-{}", now_ms() % 100_000));
        let fixed = [
            ("group.id", group),
            ("max.partition.fetch.bytes", self.fetch_size.to_string()),
            ("auto.offset.reset", if self.from_latest { "latest" } else { "earliest" }.to_owned()),
        ];
        settings.extend(fixed.map(|(key, value)| (key.to_owned(), value)));
        settings.entry("client.id".to_owned()).or_insert_with(|| "perf-consumer-client".to_owned());
        Ok(settings)
    }
}

#[cfg(test)]
mod tests {
    use super::{Sum, line};
    use std::time::Duration;

    #[test]
    fn rates_are_those_of_all_time_and_of_the_time_of_reading() {
        let sum = Sum { records: 1000, bytes: 4 * 1024 * 1024 };
        let shown = line("a, b", sum, sum, [Duration::from_secs(4), Duration::from_secs(2)]);
        assert_eq!(shown, "a, b, 4.0000, 1.0000, 1000, 250.0000, 2000, 2000, 2.0000, 500.0000");
    }
}
