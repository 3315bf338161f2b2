//! `ottla consumer-perf-test`: how fast records are read, as `kafka-consumer-perf-test` measures it.

use super::reading_speed::{Measuring, Sum};
use crate::clients::{Change, Consumer, Options, Subscription};
use crate::connection::{Properties, set_option};
use crate::failure::Failure;
use crate::output;
use crate::when::now_ms;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// How long the broker may hold an empty answer.
const POLL: Duration = Duration::from_millis(100);

/// Measure how fast records are read.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("topics").required(true).args(["topic", "include"]))]
pub struct Arguments {
    #[command(flatten)]
    measuring: Measuring,
    /// The topic to read.
    #[arg(long)]
    topic: Option<String>,
    /// Read all topics that this regular expression matches.
    #[arg(long)]
    include: Option<String>,
    /// The group to read in; a new one without it.
    #[arg(long)]
    group: Option<String>,
    /// Bytes that one answer has of a partition at most; 1048576 without it.
    #[arg(long)]
    fetch_size: Option<i32>,
    /// Start with the next record to come where the group has no offset.
    #[arg(long)]
    from_latest: bool,
}

/// Reads the records and prints the rates.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let measuring = &arguments.measuring;
    let mut options = Options::read(&arguments.settings()?)?;
    if !measuring.hide_header {
        let first = if measuring.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
        output::line(format_args!(
            "{first}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
             fetch.MB.sec, fetch.nMsg.sec"
        ));
    }
    options.connect_timeout = measuring.patience();
    let subscription = match (&arguments.topic, &arguments.include) {
        (Some(topic), _) => Subscription::Topic(topic.clone()),
        (None, include) => Subscription::Matching(include.clone().unwrap_or_default()),
    };
    let race = measuring.start();
    let started = race.started;
    // How long it took until the group gave partitions, which is no time of reading.
    let joined = Rc::new(Cell::new(Duration::ZERO));
    let shared = Rc::clone(&joined);
    let brokers = measuring.bootstrap.servers(&options.settings)?;
    let mut consumer = Consumer::start(&brokers, subscription, options, move |change| {
        if matches!(change, Change::Assigned(_)) && shared.get().is_zero() {
            shared.set(started.elapsed());
        }
    })?;
    let poll = |sum: &mut Sum| {
        consumer.poll(POLL, &mut |record| {
            sum.count(record.key, record.value);
            true
        })?;
        Ok(!consumer.is_stopped())
    };
    let mut joining_told = Duration::ZERO;
    let sum = race.run(poll, |earlier, sum| {
        output::line(line(&format!("{}, 0", race.time(sum)), sum, sum.since(earlier), joined.get() - joining_told));
        joining_told = joined.get();
    })?;
    race.warn_of_missing_records();
    consumer.end();
    if !measuring.show_detailed_stats {
        output::line(line(&format!("{}, {}", race.time(Sum::default()), race.time(sum)), sum, sum, joined.get()));
    }
    Ok(())
}

/// The columns behind the times: what was read in all, and the rates of the last interval.
fn line(times: &str, total: Sum, interval: Sum, joining: Duration) -> String {
    let elapsed = interval.elapsed;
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
    fn settings(&self) -> Result<Properties, Failure> {
        let mut settings = self.measuring.settings()?;
        // The group of an application's file is never joined, because the test would commit offsets in its place.
        let group = self.group.clone().unwrap_or_else(|| format!("perf-consumer-{}", now_ms() % 100_000));
        if let Some(written) = settings.insert("group.id".to_owned(), group).filter(|_| self.group.is_none()) {
            output::note(format_args!(
                "WARN The test reads in a new group. Add --group {written} to read in that one."
            ));
        }
        set_option(&mut settings, "max.partition.fetch.bytes", self.fetch_size, "1048576");
        set_option(&mut settings, "auto.offset.reset", self.from_latest.then_some("latest"), "earliest");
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
        let sum = Sum { records: 1000, bytes: 4 * 1024 * 1024, elapsed: Duration::from_secs(4) };
        let shown = line("a, b", sum, sum, Duration::from_secs(2));
        assert_eq!(shown, "a, b, 4.0000, 1.0000, 1000, 250.0000, 2000, 2000, 2.0000, 500.0000");
    }
}
