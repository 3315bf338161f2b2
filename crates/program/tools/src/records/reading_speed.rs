//! What the performance tests of consumers share: their options, and the loop that counts records.

use crate::connection::{Bootstrap, Properties};
use crate::failure::Failure;
use crate::when::{formatted, now_ms};
use crate::{output, properties};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The options of both tests.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("count").required(true).args(["num_records", "messages"]))]
pub(super) struct Measuring {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// A setting of the consumer, `max.poll.records=1000`; may be repeated.
    #[arg(long)]
    command_property: Vec<String>,
    /// Accepted; the system sizes the buffers of a connection.
    #[arg(long)]
    socket_buffer_size: Option<i32>,
    /// The old name of --command-config.
    #[arg(long = "consumer.config", hide = true)]
    consumer_config: Option<String>,
    /// Accepted; there are no metrics of a Java client.
    #[arg(long)]
    print_metrics: bool,
    /// Print a line for each interval.
    #[arg(long)]
    pub(super) show_detailed_stats: bool,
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
    #[arg(long, default_value = "yyyy-MM-dd HH:mm:ss:SSS", value_parser = crate::when::date_pattern)]
    date_format: String,
    /// Leave out the line with the names of the columns.
    #[arg(long)]
    pub(super) hide_header: bool,
}

/// What was read from the start of a measurement until `elapsed`.
#[derive(Clone, Copy, Default)]
pub(super) struct Sum {
    pub(super) records: u64,
    pub(super) bytes: u64,
    pub(super) elapsed: Duration,
}

/// A measurement, which all of its consumers share.
pub(super) struct Race<'a> {
    options: &'a Measuring,
    pub(super) started: Instant,
    started_ms: i64,
    /// The records of all consumers.
    read: AtomicU64,
}

impl Measuring {
    /// Returns the settings of the file, replaced by --command-property.
    pub(super) fn settings(&self) -> Result<Properties, Failure> {
        if self.messages.is_some() {
            output::line("Warning: --messages is deprecated. Use --num-records instead.");
        }
        let mut settings = self.bootstrap.properties_or("consumer.config", self.consumer_config.as_deref())?;
        settings.extend(properties::pairs(&self.command_property)?);
        Ok(settings)
    }

    /// Returns how long to wait for a broker, and for a record.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_millis(self.timeout)
    }

    /// Starts the clock.
    pub(super) fn start(&self) -> Race<'_> {
        Race { options: self, started: Instant::now(), started_ms: now_ms(), read: AtomicU64::new(0) }
    }
}

impl Sum {
    /// Counts a record.
    pub(super) fn count(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) {
        self.records += 1;
        self.bytes += (key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len)) as u64;
    }

    /// Returns what was added after an `earlier` sum.
    pub(super) fn since(self, earlier: Sum) -> Sum {
        Sum {
            records: self.records - earlier.records,
            bytes: self.bytes - earlier.bytes,
            elapsed: self.elapsed - earlier.elapsed,
        }
    }

    pub(super) fn megabytes(self) -> f64 {
        self.bytes as f64 / (1024.0 * 1024.0)
    }
}

impl Race<'_> {
    /// Calls `poll` until enough records are read, the timeout passes, or `poll` returns false.
    /// With --show-detailed-stats, `report` gets the sums at the start and at the end of each interval.
    pub(super) fn run(
        &self,
        mut poll: impl FnMut(&mut Sum) -> Result<bool, Failure>,
        mut report: impl FnMut(Sum, Sum),
    ) -> Result<Sum, Failure> {
        let interval = Duration::from_millis(self.options.reporting_interval);
        let mut sum = Sum { elapsed: self.started.elapsed(), ..Sum::default() };
        let mut reported = sum;
        // The sum at the last poll that returned records.
        let mut counted = sum;
        let mut goes_on = true;
        while goes_on && self.lacks_records() && sum.since(counted).elapsed <= self.options.patience() {
            goes_on = poll(&mut sum)?;
            sum.elapsed = self.started.elapsed();
            if sum.records > counted.records {
                self.read.fetch_add(sum.since(counted).records, Ordering::Relaxed);
                counted = sum;
            }
            if self.options.show_detailed_stats && sum.since(reported).elapsed >= interval {
                report(reported, sum);
                reported = sum;
            }
        }
        Ok(sum)
    }

    fn lacks_records(&self) -> bool {
        self.read.load(Ordering::Relaxed) < self.options.num_records.or(self.options.messages).unwrap_or(0)
    }

    /// Prints a warning if fewer records were read than the options ask for.
    pub(super) fn warn_of_missing_records(&self) {
        if self.lacks_records() {
            output::line(format_args!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use \
                 the --timeout option to increase the timeout.",
                self.options.timeout
            ));
        }
    }

    /// Returns the time of a sum in --date-format.
    pub(super) fn time(&self, sum: Sum) -> String {
        formatted(self.started_ms + sum.elapsed.as_millis() as i64, &self.options.date_format)
    }
}
