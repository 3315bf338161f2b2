//! `ottla console-consumer`: prints the records of topics as they come, alone or as a member of a group.

mod arguments;
mod deserializer;
mod format;
mod formatter;
mod options;

pub(crate) use arguments::Arguments;
pub(super) use arguments::Formatting;
pub(super) use formatter::Formatter;
pub(super) use options::deprecated;

use crate::clients::{Consumer, Options, Record, Subscription};
use crate::failure::{Failure, While};
use crate::output;
use ottla_client::TopicPartition;
use std::io::Write;
use std::time::{Duration, Instant};

/// How long to wait for a record before signals are looked at again.
const POLL: Duration = Duration::from_millis(500);

/// Prints records until the count, the timeout, Ctrl-C or SIGTERM ends it; a member leaves its group then.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    let format = arguments.formatting.formatter()?;
    let mut options = Options::read(&options::settings(arguments)?)?;
    options.connect_timeout = arguments.patience().unwrap_or(Duration::MAX);
    let topic = || arguments.topic.clone().unwrap_or_default();
    let subscription = match (arguments.only()?, &arguments.include) {
        (Some((partition, start)), _) => Subscription::Partition(TopicPartition::new(topic(), partition), start),
        (None, Some(include)) => Subscription::Matching(include.clone()),
        (None, None) => Subscription::Topic(topic()),
    };
    let printer = Printer {
        format,
        left: arguments.max_messages(),
        printed: 0,
        out: Vec::new(),
        skips: arguments.skip_message_on_error,
        unreadable: None,
    };
    let mut consumer = Consumer::start(&arguments.bootstrap_server, subscription, options, |_| {})?;
    let mut session = Session { patience: arguments.patience(), last: Instant::now(), printer };
    let ended = session.read(&mut consumer);
    consumer.end();
    output::note(format_args!("Processed a total of {} messages", session.printer.printed));
    ended
}

/// What prints and when it ends.
struct Session {
    patience: Option<Duration>,
    /// When the last record came.
    last: Instant,
    printer: Printer,
}

struct Printer {
    format: Formatter,
    left: Option<u64>,
    printed: u64,
    out: Vec<u8>,
    /// Whether a record that cannot be read is passed over.
    skips: bool,
    /// Why a record could not be read, after which nothing is printed any more.
    unreadable: Option<String>,
}

impl Printer {
    fn take(&mut self, record: &Record<'_>) -> bool {
        if self.left == Some(0) || self.unreadable.is_some() {
            return false;
        }
        let before = self.out.len();
        if let Err(why) = self.format.write(record, &mut self.out) {
            self.out.truncate(before);
            if !self.skips {
                self.unreadable = Some(why);
                return false;
            }
            output::note(format_args!("Error processing message, skipping this message: {why}"));
        }
        self.printed += 1;
        self.left = self.left.map(|left| left - 1);
        true
    }

    /// Whether somebody still reads what is printed.
    fn show(&mut self) -> Result<bool, Failure> {
        let mut screen = std::io::stdout().lock();
        let shown = screen.write_all(&self.out).and_then(|()| screen.flush());
        self.out.clear();
        match shown {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => {
                output::note("Unable to write to standard out, closing consumer.");
                Ok(false)
            }
            shown => shown.during(|| "write to standard output".to_owned()).map(|()| true),
        }
    }
}

impl Session {
    fn read(&mut self, consumer: &mut Consumer) -> Result<(), Failure> {
        let wait = self.patience.map_or(POLL, |patience| POLL.min(patience));
        while self.printer.left != Some(0) && self.goes_on(consumer) {
            let before = self.printer.printed;
            let printer = &mut self.printer;
            consumer.poll(wait, &mut |record| printer.take(record))?;
            match self.printer.show() {
                Ok(true) => {}
                ended => {
                    consumer.forget();
                    return ended.map(|_| ());
                }
            }
            if let Some(why) = self.printer.unreadable.take() {
                return Err(Failure::new(format!("{why} (--skip-message-on-error passes over such records)")));
            }
            if self.printer.printed > before {
                self.last = Instant::now();
            }
        }
        Ok(())
    }

    fn goes_on(&self, consumer: &Consumer) -> bool {
        !consumer.is_stopped() && self.patience.is_none_or(|patience| self.last.elapsed() <= patience)
    }
}
