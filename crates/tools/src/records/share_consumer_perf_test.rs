//! `ottla share-consumer-perf-test`: how fast a queue is read, as `kafka-share-consumer-perf-test` measures it.

use crate::clients::Stop;
use crate::clients::member::{self, failure};
use crate::connection::{Properties, renamed};
use crate::failure::Failure;
use crate::output;
use crate::when::{formatted, now_ms};
use ottla_client::{ShareConsumer, Wait};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long a consumer waits for a record before it looks at the common count again.
const POLL: Duration = Duration::from_millis(20);

/// Measure how fast a share group reads records.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("count").required(true).args(["num_records", "messages"]))]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    bootstrap_server: String,
    /// The topic to read.
    #[arg(long)]
    topic: String,
    /// The share group. A new group starts at the end of the topic, unless its share.auto.offset.reset says otherwise.
    #[arg(long, default_value = "perf-share-consumer")]
    group: String,
    /// Bytes that one response has at most.
    #[arg(long, default_value_t = 1024 * 1024)]
    fetch_size: i32,
    /// A setting of the consumers, `max.poll.records=1000`; may be repeated.
    #[arg(long)]
    command_property: Vec<String>,
    /// Accepted; the system sizes the buffers of a connection.
    #[arg(long)]
    socket_buffer_size: Option<i32>,
    /// A file with settings of the consumers.
    #[arg(long)]
    command_config: Option<String>,
    /// The same under its old name.
    #[arg(long = "consumer.config", hide = true)]
    consumer_config: Option<String>,
    /// Accepted; there are no metrics of a Java client.
    #[arg(long)]
    print_metrics: bool,
    /// Print a line for each interval and consumer.
    #[arg(long)]
    show_detailed_stats: bool,
    /// Print a line for each consumer at the end.
    #[arg(long)]
    show_consumer_stats: bool,
    /// Milliseconds without a record after which to end.
    #[arg(long, default_value_t = 10_000)]
    timeout: u32,
    /// How many records to read.
    #[arg(long)]
    num_records: Option<u64>,
    /// The same under its old name.
    #[arg(long, hide = true)]
    messages: Option<u64>,
    /// Milliseconds between two lines.
    #[arg(long, default_value_t = 5000)]
    reporting_interval: u32,
    /// How times are printed, in the letters of Java's SimpleDateFormat. They are in UTC.
    #[arg(long, default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,
    /// Leave out the line with the names of the columns.
    #[arg(long)]
    hide_header: bool,
    /// How many consumers share the load.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    threads: u16,
}

/// What was read up to a time in ms since 1970.
#[derive(Clone, Copy, Default)]
struct Sum {
    records: u64,
    bytes: u64,
    at: i64,
}

/// What the consumers of a measurement have in common.
struct Race<'a> {
    arguments: &'a Arguments,
    wanted: u64,
    read: AtomicU64,
    start: Sum,
    stop: Stop,
}

/// Reads the records and prints the rates.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let members = arguments.members()?;
    if !arguments.hide_header {
        output::line(
            "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms",
        );
    }
    let mut queues = Vec::new();
    for settings in &members {
        let client =
            member::connect(&arguments.bootstrap_server, settings, Duration::from_millis(arguments.timeout.into()))?;
        queues.push(member::join(&client, [&arguments.group, &arguments.topic], settings)?);
    }
    let (wanted, stop) = (arguments.num_records.or(arguments.messages).unwrap_or(0), Stop::listen()?);
    let race =
        &Race { arguments, wanted, read: AtomicU64::new(0), start: Sum { at: now_ms(), ..Sum::default() }, stop };
    let sums = std::thread::scope(|scope| {
        let threads: Vec<_> =
            queues.into_iter().zip(1..).map(|(queue, number)| scope.spawn(move || race.run(queue, number))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("a panic ends the process"))
            .collect::<Result<Vec<Sum>, _>>()
    })?;
    race.report(&members, &sums);
    Ok(())
}

impl Race<'_> {
    fn run(&self, mut queue: ShareConsumer, number: u32) -> Result<Sum, Failure> {
        let (mut sum, mut reported, mut read_at) = (self.start, self.start, self.start.at);
        let patience = i64::from(self.arguments.timeout);
        while self.read.load(Ordering::Relaxed) < self.wanted && sum.at - read_at <= patience && !self.stop.is_asked() {
            let before = sum.records;
            take_response(&mut queue, &mut sum)?;
            sum.at = now_ms();
            if sum.records > before {
                self.read.fetch_add(sum.records - before, Ordering::Relaxed);
                read_at = sum.at;
            }
            if self.arguments.show_detailed_stats
                && sum.at - reported.at >= i64::from(self.arguments.reporting_interval)
            {
                output::line(format_args!("{} for share consumer {number}", self.line(reported, sum)));
                reported = sum;
            }
        }
        member::leave(queue);
        Ok(sum)
    }

    fn report(&self, members: &[Properties], sums: &[Sum]) {
        let add = |all: Sum, one: &Sum| Sum {
            records: all.records + one.records,
            bytes: all.bytes + one.bytes,
            at: all.at.max(one.at),
        };
        let all = sums.iter().fold(self.start, add);
        for ((settings, sum), number) in
            members.iter().zip(sums).zip(1..).filter(|_| self.arguments.show_consumer_stats)
        {
            let (id, line) = (&settings["client.id"], self.line(self.start, Sum { at: all.at, ..*sum }));
            output::line(format_args!("Share consumer {number} having client id {id} consumption metrics- {line}"));
        }
        if all.records < self.wanted {
            output::line(format_args!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use \
                 the --timeout option to increase the timeout.",
                self.arguments.timeout
            ));
        }
        output::line(self.line(self.start, all));
    }

    /// Returns the totals of `until`, and the rates between the two sums.
    fn line(&self, since: Sum, until: Sum) -> String {
        let megabytes = |bytes: u64| bytes as f64 / (1024.0 * 1024.0);
        let seconds = (until.at - since.at).max(1) as f64 / 1000.0;
        format!(
            "{}, {}, {:.4}, {:.4}, {:.4}, {}, {}",
            formatted(since.at, &self.arguments.date_format),
            formatted(until.at, &self.arguments.date_format),
            megabytes(until.bytes),
            megabytes(until.bytes - since.bytes) / seconds,
            (until.records - since.records) as f64 / seconds,
            until.records,
            until.at - since.at
        )
    }
}

/// Counts and accepts the records of the next response.
fn take_response(queue: &mut ShareConsumer, sum: &mut Sum) -> Result<(), Failure> {
    let take = async {
        let mut left = None;
        while left != Some(0) {
            let Some(record) = queue.next_within(POLL).await? else { break };
            sum.records += 1;
            sum.bytes += (record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len)) as u64;
            record.accept();
            left = Some(left.map_or_else(|| queue.buffered(), |left| left - 1));
        }
        Ok::<(), ottla_client::ConsumeError>(())
    };
    take.wait().map_err(failure)
}

impl Arguments {
    /// Returns the settings of each consumer.
    fn members(&self) -> Result<Vec<Properties>, Failure> {
        if self.messages.is_some() {
            output::line("Warning: --messages is deprecated. Use --num-records instead.");
        }
        let names = ["command-config", "consumer.config"];
        let file = renamed(names, self.command_config.as_deref(), self.consumer_config.as_deref())?;
        let mut settings = member::settings(file, &self.command_property)?;
        settings.insert("fetch.max.bytes".to_owned(), self.fetch_size.to_string());
        let id = settings.remove("client.id").unwrap_or_else(|| "perf-share-consumer-client".to_owned());
        let of_thread = |number| {
            let id = if self.threads == 1 { id.clone() } else { format!("{id}-{number}") };
            settings.clone().into_iter().chain([("client.id".to_owned(), id)]).collect()
        };
        Ok((1..=self.threads).map(of_thread).collect())
    }
}
