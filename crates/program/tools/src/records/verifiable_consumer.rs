//! `ottla verifiable-consumer`: reads as a member of a group and prints what happens as lines of JSON, as
//! `kafka-verifiable-consumer` does.

use super::events::{data, print};
use crate::clients::{Change, Consumer, Options, Record, Subscription};
use crate::connection::{Bootstrap, required, set_option};
use crate::failure::Failure;
use ottla_client::TopicPartition;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the broker may hold an empty answer.
const POLL: Duration = Duration::from_millis(500);

/// Read as a member of a group and print what happens as lines of JSON.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", required))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The topic to read.
    #[arg(long)]
    topic: String,
    /// classic or consumer; classic without it.
    #[arg(long)]
    group_protocol: Option<String>,
    /// The broker's assignor, with the protocol consumer.
    #[arg(long)]
    group_remote_assignor: Option<String>,
    /// The group.
    #[arg(long)]
    group_id: String,
    /// The name of a static member.
    #[arg(long)]
    group_instance_id: Option<String>,
    /// How many records to read; -1 to read until a signal ends it.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// Milliseconds until a member without heartbeats is gone, with the protocol classic.
    #[arg(long)]
    session_timeout: Option<i32>,
    /// Print each record.
    #[arg(long)]
    verbose: bool,
    /// Commit now and then instead of after each batch.
    #[arg(long)]
    enable_autocommit: bool,
    /// Accepted; leaving the group takes one request.
    #[arg(long)]
    close_timeout: Option<i32>,
    /// earliest, latest or none: where to start where the group has no offset; earliest without it.
    #[arg(long)]
    reset_policy: Option<String>,
    /// The class that shares the partitions, with the protocol classic; RangeAssignor without it.
    #[arg(long)]
    assignment_strategy: Option<String>,
    /// The same under its old name.
    #[arg(long = "consumer.config", hide = true)]
    consumer_config: Option<String>,
}

/// What one round has brought of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Range {
    count: u64,
    first: i64,
    last: i64,
}

/// Reads until the count or a signal ends it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let options = Options::read(&arguments.settings()?)?;
    print("startup_complete", json!({}));
    let subscription = Subscription::Topic(arguments.topic.clone());
    let brokers = arguments.bootstrap.servers(&options.settings)?;
    let mut consumer = Consumer::start(&brokers, subscription, options, told)?;
    let ended = read(arguments, &mut consumer);
    if consumer.is_stopped() {
        print("shutdown_requested", json!({}));
    }
    consumer.end();
    print("shutdown_complete", json!({}));
    ended
}

fn told(change: Change) {
    match change {
        Change::Assigned(partitions) => print("partitions_assigned", json!({ "partitions": places(&partitions) })),
        Change::Revoked(partitions) => print("partitions_revoked", json!({ "partitions": places(&partitions) })),
    }
}

fn places(partitions: &BTreeSet<TopicPartition>) -> Vec<Value> {
    partitions.iter().map(|place| json!({ "topic": place.topic, "partition": place.partition })).collect()
}

fn read(arguments: &Arguments, consumer: &mut Consumer) -> Result<(), Failure> {
    let mut left = u64::try_from(arguments.max_messages).unwrap_or(u64::MAX);
    while left > 0 && !consumer.is_stopped() {
        let mut ranges: BTreeMap<i32, Range> = BTreeMap::new();
        consumer.poll(POLL, &mut |record| {
            if left == 0 {
                return false;
            }
            left -= 1;
            let Record { partition, offset, .. } = *record;
            let range = ranges.entry(partition).or_insert(Range { count: 0, first: offset, last: offset });
            *range = Range { count: range.count + 1, last: offset, ..*range };
            if arguments.verbose {
                print("record_data", data(&arguments.topic, record));
            }
            true
        })?;
        if ranges.is_empty() {
            continue;
        }
        let count: u64 = ranges.values().map(|range| range.count).sum();
        let summary = |(partition, range): (&i32, &Range)| {
            json!({
                "topic": arguments.topic, "partition": partition, "count": range.count, "minOffset": range.first,
                "maxOffset": range.last
            })
        };
        let partitions: Vec<Value> = ranges.iter().map(summary).collect();
        print("records_consumed", json!({ "count": count, "partitions": partitions }));
        if !arguments.enable_autocommit {
            commit(arguments, consumer, &ranges);
        }
    }
    Ok(())
}

fn commit(arguments: &Arguments, consumer: &mut Consumer, ranges: &BTreeMap<i32, Range>) {
    let committed = consumer.commit();
    let offset = |(partition, range): (&i32, &Range)| json!({ "topic": arguments.topic, "partition": partition, "offset": range.last + 1 });
    let offsets: Vec<Value> = ranges.iter().map(offset).collect();
    let event = match committed {
        Ok(()) => json!({ "offsets": offsets, "success": true }),
        Err(error) => json!({ "offsets": offsets, "error": error.to_string(), "success": false }),
    };
    print("offsets_committed", event);
}

impl Arguments {
    fn settings(&self) -> Result<BTreeMap<String, String>, Failure> {
        let mut settings = self.bootstrap.properties_or("consumer.config", self.consumer_config.as_deref())?;
        set_option(&mut settings, "group.protocol", self.group_protocol.as_ref(), "classic");
        set_option(&mut settings, "auto.offset.reset", self.reset_policy.as_ref(), "earliest");
        set_option(&mut settings, "enable.auto.commit", self.enable_autocommit.then_some(true), "false");
        let is_modern = settings.get("group.protocol").is_some_and(|name| name.eq_ignore_ascii_case("consumer"));
        if !is_modern {
            let range = "org.apache.kafka.clients.consumer.RangeAssignor";
            set_option(&mut settings, "partition.assignment.strategy", self.assignment_strategy.as_ref(), range);
        }
        let given = [
            ("group.remote.assignor", self.group_remote_assignor.clone().filter(|_| is_modern)),
            ("session.timeout.ms", self.session_timeout.map(|ms| ms.to_string())),
            ("group.id", Some(self.group_id.clone())),
            ("group.instance.id", self.group_instance_id.clone()),
        ];
        settings.extend(given.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
        Ok(settings)
    }
}
