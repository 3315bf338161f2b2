//! `ottla verifiable-share-consumer`: reads a queue and prints what happens as lines of JSON, as
//! `kafka-verifiable-share-consumer` does.

use super::events::{data, print};
use crate::clients::member;
use crate::clients::{Record, Stop};
use crate::connection::{Bootstrap, required};
use crate::failure::Failure;
use clap::ValueEnum;
use ottla_client::admin::Configs;
use ottla_client::{Acknowledgement, ShareConsumer, ShareRecord, TopicPartition, Wait};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long to wait for a record before signals are looked at again.
const POLL: Duration = Duration::from_millis(200);

/// Read as a member of a share group and print what happens as lines of JSON.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", required))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The topic to read.
    #[arg(long)]
    topic: String,
    /// The share group.
    #[arg(long)]
    group_id: String,
    /// How many acknowledgements to have confirmed; -1 to read until a signal ends it.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// Print each record.
    #[arg(long)]
    verbose: bool,
    /// In every mode, the acknowledgements of a response are confirmed before the next fetch.
    #[arg(long, default_value = "auto", ignore_case = true, value_parser = ["auto", "sync", "async"])]
    acknowledgement_mode: String,
    /// A cycle of acknowledgements, of which a record's offset selects one. After renew, the next one follows.
    #[arg(long, value_delimiter = ',', ignore_case = true)]
    ack_pattern: Vec<Entry>,
    /// earliest or latest: sets share.auto.offset.reset of the group.
    #[arg(long, default_value = "")]
    offset_reset_strategy: String,
}

/// An entry of --ack-pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Entry {
    Accept,
    Release,
    Reject,
    Renew,
}

/// The records of one response: for each partition the offsets, each with its acknowledgement.
type Round = BTreeMap<i32, Vec<(i64, Acknowledgement)>>;

/// Reads until the count or a signal ends it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    let settings = arguments.bootstrap.properties()?;
    print("startup_complete", json!({}));
    let client = arguments.bootstrap.client(&settings, Duration::MAX)?;
    let strategy = arguments.offset_reset_strategy.to_ascii_lowercase();
    if !strategy.is_empty() {
        client.admin().alter(Configs::group(&arguments.group_id).set("share.auto.offset.reset", &strategy)).wait()?;
        print("offset_reset_strategy_set", json!({ "offsetResetStrategy": strategy }));
    }
    let stop = Stop::listen()?;
    let mut queue = member::join(&client, [&arguments.group_id, &arguments.topic], &settings)?;
    let ended = arguments.read(&mut queue, &stop);
    if stop.is_asked() {
        print("shutdown_requested", json!({}));
    }
    member::leave(queue);
    print("shutdown_complete", json!({}));
    ended
}

impl Arguments {
    fn check(&self) -> Result<(), Failure> {
        if self.ack_pattern.is_empty() {
            return Ok(());
        }
        if self.acknowledgement_mode.eq_ignore_ascii_case("auto") {
            return Err(Failure::new(
                "--ack-pattern requires --acknowledgement-mode to be 'sync' or 'async', not 'auto'",
            ));
        }
        if self.ack_pattern.iter().all(|entry| *entry == Entry::Renew) {
            return Err(Failure::new("--ack-pattern must contain at least one non-RENEW type"));
        }
        Ok(())
    }

    fn read(&self, queue: &mut ShareConsumer, stop: &Stop) -> Result<(), Failure> {
        let (wanted, mut confirmed) = (usize::try_from(self.max_messages).unwrap_or(usize::MAX), 0);
        while confirmed < wanted && !stop.is_asked() {
            let mut round = Round::new();
            while let Some(record) = queue.next_within(POLL).wait().map_err(Failure::of)? {
                round.entry(record.partition).or_default().push((record.offset, self.decide(record)));
                if queue.buffered() == 0 {
                    break;
                }
            }
            if !round.is_empty() {
                print("records_consumed", self.summary(&round));
                confirmed += self.commit(queue, round);
            }
        }
        Ok(())
    }

    fn decide(&self, record: ShareRecord<'_>) -> Acknowledgement {
        if self.verbose {
            print("record_data", data(&self.topic, &Record::from(*record)));
        }
        let first = record.offset.checked_rem(self.ack_pattern.len() as i64).and_then(|at| usize::try_from(at).ok());
        let mut entries = self.ack_pattern.iter().cycle().skip(first.unwrap_or(0));
        let acknowledgement = loop {
            match entries.next() {
                None | Some(Entry::Accept) => break Acknowledgement::Accept,
                Some(Entry::Release) => break Acknowledgement::Release,
                Some(Entry::Reject) => break Acknowledgement::Reject,
                Some(Entry::Renew) => record.renew(),
            }
        };
        record.acknowledge(acknowledgement);
        acknowledgement
    }

    /// Prints the result of each partition, and returns how many acknowledgements are confirmed.
    fn commit(&self, queue: &mut ShareConsumer, round: Round) -> usize {
        let failed = queue.commit().wait().err().map(|error| error.partitions).unwrap_or_default();
        let mut confirmed = 0;
        for (partition, records) in round {
            let mut counts = BTreeMap::<String, usize>::new();
            records.iter().for_each(|(_, kind)| *counts.entry(format!("{kind:?}").to_uppercase()).or_default() += 1);
            let (count, mut event) = (records.len(), self.summary(&Round::from([(partition, records)])));
            let error = failed.get(&TopicPartition::new(&self.topic, partition));
            event["success"] = json!(error.is_none());
            match error {
                Some(code) => event["error"] = json!(code.text()),
                None if self.ack_pattern.is_empty() => {}
                None => event["ackTypeCounts"] = json!(counts),
            }
            confirmed += if error.is_none() { count } else { 0 };
            print("offsets_acknowledged", event);
        }
        confirmed
    }

    fn summary(&self, round: &Round) -> Value {
        let partitions = round.iter().map(|(partition, records)| {
            let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
            json!({ "topic": self.topic, "partition": partition, "count": offsets.len(), "offsets": offsets })
        });
        json!({ "count": round.values().map(Vec::len).sum::<usize>(), "partitions": partitions.collect::<Vec<_>>() })
    }
}
