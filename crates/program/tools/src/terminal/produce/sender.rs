//! Sends records, and keeps account of which lines were written.
//!
//! The producer is idempotent and waits for all replicas by default, so retries neither double nor reorder records.

use super::destination::Destination;
use super::draft::Draft;
use crate::clients::{Producer, Settings, Written};
use crate::connection::{Properties, Trouble, set_option};
use crate::failure::Failure;
use ottla_client::{Client, NewRecord};
use std::ops::RangeInclusive;

const BATCH_BYTES: usize = 256 << 10;
const BUFFER_BYTES: usize = 8 << 20;

/// A producer for one topic.
pub(super) struct Sender<'a> {
    topic: &'a str,
    producer: Producer<u64>,
    account: Account,
}

/// How the records have ended, in the order of their lines.
#[derive(Default)]
pub(super) struct Account {
    pub(super) written: i64,
    /// The line of the last record before which all were written.
    last_line: u64,
    /// Why the first record was not acknowledged.
    pub(super) refusal: Option<String>,
    /// The lines behind that record which were on their way already, and were written. The buffer bounds their number.
    later: Vec<RangeInclusive<u64>>,
    is_after_refused: bool,
}

impl<'a> Sender<'a> {
    /// The producer shares the client of the checks, which has the user's settings and is connected already.
    pub(super) fn start(
        client: &Client,
        topic: &'a str,
        mut settings: Properties,
        destination: &Destination<'_>,
    ) -> Result<Sender<'a>, Failure> {
        let given = settings.clone();
        for (name, bytes) in [
            ("batch.size", BATCH_BYTES.min(destination.batch_bytes_max)),
            ("buffer.memory", BUFFER_BYTES.max(destination.record_bytes_max)),
            ("max.request.size", destination.record_bytes_max),
        ] {
            set_option(&mut settings, name, None::<usize>, &bytes.to_string());
        }
        let mut added = Settings::read(topic.to_owned(), settings)?;
        added.settings.retain(|name, _| !given.contains_key(name));
        Ok(Sender { topic, producer: Producer::start_with(client.clone(), added)?, account: Account::default() })
    }

    /// Puts a record into its batch. Fails as soon as any record was refused; the account has the reason.
    pub(super) fn send(&mut self, line: u64, draft: &Draft<'_>) -> Result<(), Failure> {
        let mut record = NewRecord::to(self.topic).key(draft.key.as_deref()).value(draft.value.as_deref());
        for header in &draft.headers {
            record = record.raw_header(&header.name, header.value.as_deref());
        }
        if let Some(partition) = draft.partition {
            record = record.partition(partition);
        }
        if let Some(timestamp) = draft.timestamp {
            record = record.timestamp(timestamp);
        }
        let listener = &mut |line, end: Result<Written, &Trouble>| self.account.enter(line, end);
        match self.producer.enqueue(record, line) {
            Ok(()) => self.producer.poll(listener),
            Err(trouble) => {
                self.producer.flush(listener);
                listener(line, Err(&trouble));
            }
        }
        if self.account.refusal.is_some() { Err(Failure::silent()) } else { Ok(()) }
    }

    /// Waits for the end of every record.
    pub(super) fn finish(mut self) -> Account {
        self.producer.flush(&mut |line, end| self.account.enter(line, end));
        self.account
    }
}

impl Account {
    fn enter(&mut self, line: u64, end: Result<Written, &Trouble>) {
        match end {
            Ok(_) if self.refusal.is_some() => {
                let first = self.later.pop_if(|_| !self.is_after_refused).map_or(line, |lines| *lines.start());
                self.later.push(first..=line);
                self.is_after_refused = false;
            }
            Ok(_) => {
                self.written += 1;
                self.last_line = line;
            }
            Err(trouble) => {
                self.is_after_refused = true;
                self.refusal.get_or_insert_with(|| format!("Line {line} was not acknowledged: {}", trouble.text()));
            }
        }
    }

    /// Returns what a run that has ended early leaves in the topic, and how to continue it.
    pub(super) fn remains(&self, unit: &str) -> String {
        let before = match self.last_line {
            0 => "No record before that was written.".to_owned(),
            line => {
                format!("The records up to {unit} {line} are written; --from-line {} continues behind them.", line + 1)
            }
        };
        let later: Vec<String> = self.later.iter().map(|lines| format!("{}-{}", lines.start(), lines.end())).collect();
        if later.is_empty() {
            return before;
        }
        format!("{before} These later {unit}s are written too, so take them out first: {}", later.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::{Account, Failure, Trouble, Written};

    #[test]
    fn lines_that_were_written_behind_a_refusal_are_named() {
        let written = Written { partition: 0, offset: 0, latency: std::time::Duration::ZERO };
        let trouble = Trouble::Broken(Failure::silent());
        let mut account = Account::default();
        (1..=7).for_each(|line| account.enter(line, if line % 3 == 0 { Err(&trouble) } else { Ok(written) }));
        assert!(account.remains("line").contains("--from-line 3 ") && account.remains("line").ends_with(": 4-5, 7-7"));
    }
}
