//! `ottla console-consumer`: prints the records of topics as they come, alone or as a member of a group.

mod arguments;

pub(crate) use arguments::Arguments;

use super::printing::{Formatter, show};
use crate::clients::{Consumer, Options, Record, Subscription};
use crate::failure::Failure;
use crate::output;
use ottla_client::TopicPartition;
use std::time::{Duration, Instant};

/// How long to wait for a record before signals are looked at again.
const POLL: Duration = Duration::from_millis(500);

/// Prints records until the count, the timeout, Ctrl-C or SIGTERM ends it; a member leaves its group then.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    let printing = &arguments.printing;
    let format = printing.formatter()?;
    let mut options = Options::read(&arguments.settings()?)?;
    options.connect_timeout = printing.patience();
    let topic = || printing.topic.clone().unwrap_or_default();
    let subscription = match (arguments.only()?, &arguments.include) {
        (Some((partition, start)), _) => Subscription::Partition(TopicPartition::new(topic(), partition), start),
        (None, Some(include)) => Subscription::Matching(include.clone()),
        (None, None) => Subscription::Topic(topic()),
    };
    let printer = Printer {
        format,
        wanted: printing.wanted(),
        printed: 0,
        out: Vec::new(),
        skips: arguments.skip_message_on_error,
        unreadable: None,
    };
    let brokers = printing.bootstrap.servers(&options.settings)?;
    let mut consumer = Consumer::start(&brokers, subscription, options, |_| {})?;
    let mut session = Session { patience: printing.patience(), last: Instant::now(), printer };
    let ended = session.read(&mut consumer);
    consumer.end();
    output::note(format_args!("Processed a total of {} messages", session.printer.printed));
    ended
}

/// What prints and when it ends.
struct Session {
    patience: Duration,
    /// When the last record came.
    last: Instant,
    printer: Printer,
}

struct Printer {
    format: Formatter,
    wanted: u64,
    printed: u64,
    out: Vec<u8>,
    /// Whether a record that cannot be read is passed over.
    skips: bool,
    /// Why a record could not be read, after which nothing is printed any more.
    unreadable: Option<String>,
}

impl Printer {
    fn take(&mut self, record: &Record<'_>) -> bool {
        if self.printed == self.wanted || self.unreadable.is_some() {
            return false;
        }
        let before = self.out.len();
        if let Err(why) = self.format.write(record, &mut self.out) {
            self.out.truncate(before);
            if !self.skips || self.format.lacks_registry() {
                self.unreadable = Some(why);
                return false;
            }
            output::note(format_args!("Error processing message, skipping this message: {why}"));
        }
        self.printed += 1;
        true
    }
}

impl Session {
    fn read(&mut self, consumer: &mut Consumer) -> Result<(), Failure> {
        let wait = POLL.min(self.patience);
        while self.printer.printed < self.printer.wanted
            && !consumer.is_stopped()
            && self.last.elapsed() <= self.patience
        {
            let before = self.printer.printed;
            let printer = &mut self.printer;
            consumer.poll(wait, &mut |record| printer.take(record))?;
            match show(&self.printer.out) {
                Ok(true) => self.printer.out.clear(),
                ended => {
                    consumer.forget();
                    return ended.map(|_| ());
                }
            }
            if let Some(why) = self.printer.unreadable.take() {
                let advice = if self.printer.format.lacks_registry() {
                    ""
                } else {
                    " (--skip-message-on-error passes over such records)"
                };
                return Err(Failure::new(why + advice));
            }
            if self.printer.printed > before {
                self.last = Instant::now();
            }
        }
        Ok(())
    }
}
