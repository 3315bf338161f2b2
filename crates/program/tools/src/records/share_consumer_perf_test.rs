//! `ottla share-consumer-perf-test`: how fast a queue is read, as `kafka-share-consumer-perf-test` measures it.

use super::reading_speed::{Measuring, Race, Sum};
use crate::clients::{Stop, member};
use crate::connection::{Properties, set_option};
use crate::failure::Failure;
use crate::output;
use ottla_client::{ShareConsumer, Wait};
use ottla_host::CollectTree;
use std::time::Duration;

/// How long a consumer waits for a record before it looks at the common count again.
const POLL: Duration = Duration::from_millis(20);

/// Measure how fast a share group reads records.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    measuring: Measuring,
    /// The topic to read.
    #[arg(long)]
    topic: String,
    /// The share group. A new group starts at the end of the topic, unless its share.auto.offset.reset says otherwise.
    #[arg(long, default_value = "perf-share-consumer")]
    group: String,
    /// Bytes that one response has at most; 1048576 without it.
    #[arg(long)]
    fetch_size: Option<i32>,
    /// Print a line for each consumer at the end.
    #[arg(long)]
    show_consumer_stats: bool,
    /// How many consumers share the load.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    threads: u16,
}

/// Reads the records and prints the rates.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let measuring = &arguments.measuring;
    let members = arguments.members()?;
    if !measuring.hide_header {
        output::line(
            "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms",
        );
    }
    let mut queues = Vec::new();
    for settings in &members {
        let client = measuring.bootstrap.client(settings, measuring.patience())?;
        queues.push(member::join(&client, [&arguments.group, &arguments.topic], settings)?);
    }
    let stop = &Stop::listen()?;
    let race = &measuring.start();
    let sums = std::thread::scope(|scope| {
        let spawn = |(queue, number)| scope.spawn(move || read(race, stop, queue, number));
        let threads: Vec<_> = queues.into_iter().zip(1..).map(spawn).collect();
        let sums = threads.into_iter().map(|thread| thread.join().expect("a panic ends the process"));
        sums.collect::<Result<Vec<Sum>, _>>()
    })?;
    report(race, if arguments.show_consumer_stats { &members } else { &[] }, &sums);
    Ok(())
}

fn read(race: &Race<'_>, stop: &Stop, mut queue: ShareConsumer, number: u32) -> Result<Sum, Failure> {
    let sum = race.run(
        |sum| take_response(&mut queue, sum).map(|()| !stop.is_asked()),
        |earlier, sum| output::line(format_args!("{} for share consumer {number}", line(race, earlier, sum))),
    )?;
    member::leave(queue);
    Ok(sum)
}

/// Prints a line for each of `members`, and the total of `sums`.
fn report(race: &Race<'_>, members: &[Properties], sums: &[Sum]) {
    let all = Sum {
        records: sums.iter().map(|sum| sum.records).sum(),
        bytes: sums.iter().map(|sum| sum.bytes).sum(),
        elapsed: sums.iter().map(|sum| sum.elapsed).max().unwrap_or_default(),
    };
    for ((settings, sum), number) in members.iter().zip(sums).zip(1..) {
        let id = &settings["client.id"];
        let line = line(race, Sum::default(), Sum { elapsed: all.elapsed, ..*sum });
        output::line(format_args!("Share consumer {number} having client id {id} consumption metrics- {line}"));
    }
    race.warn_of_missing_records();
    output::line(line(race, Sum::default(), all));
}

/// Returns the totals of `until`, and the rates between the two sums.
fn line(race: &Race<'_>, since: Sum, until: Sum) -> String {
    let interval = until.since(since);
    let ms = until.elapsed.as_millis() - since.elapsed.as_millis();
    let seconds = ms.max(1) as f64 / 1000.0;
    format!(
        "{}, {}, {:.4}, {:.4}, {:.4}, {}, {ms}",
        race.time(since),
        race.time(until),
        until.megabytes(),
        interval.megabytes() / seconds,
        interval.records as f64 / seconds,
        until.records
    )
}

/// Counts and accepts the records of the next response.
fn take_response(queue: &mut ShareConsumer, sum: &mut Sum) -> Result<(), Failure> {
    let take = async {
        let mut left = None;
        while left != Some(0) {
            let Some(record) = queue.next_within(POLL).await? else { break };
            sum.count(record.key, record.value);
            record.accept();
            left = Some(left.map_or_else(|| queue.buffered(), |left| left - 1));
        }
        Ok::<(), ottla_client::ConsumeError>(())
    };
    take.wait().map_err(Failure::of)
}

impl Arguments {
    /// Returns the settings of each consumer.
    fn members(&self) -> Result<Vec<Properties>, Failure> {
        let mut settings = self.measuring.settings()?;
        set_option(&mut settings, "fetch.max.bytes", self.fetch_size, "1048576");
        if let Some(written) = settings.remove("group.id").filter(|written| *written != self.group) {
            let group = &self.group;
            output::note(format_args!("WARN The test reads in {group}. Add --group {written} to read in that one."));
        }
        let id = settings.remove("client.id").unwrap_or_else(|| "perf-share-consumer-client".to_owned());
        let of_thread = |number| {
            let id = if self.threads == 1 { id.clone() } else { format!("{id}-{number}") };
            settings.clone().into_iter().chain([("client.id".to_owned(), id)]).collect_tree()
        };
        Ok((1..=self.threads).map(of_thread).collect())
    }
}
