//! `ottla console-share-consumer`: prints the records of a queue, as `kafka-console-share-consumer` does.

use crate::clients::member::{self, failure};
use crate::clients::{Record, Stop};
use crate::connection::Properties;
use crate::failure::{Failure, While};
use crate::output;
use crate::records::console_consumer::{Formatter, Formatting, deprecated};
use ottla_client::{Acknowledgement, ShareConsumer, ShareRecord, Wait};
use std::collections::BTreeSet;
use std::io::{ErrorKind, Write};
use std::time::{Duration, Instant};

/// The group and the client id without options that name them.
const NAME: &str = "console-share-consumer";
/// How long to wait for a record before signals are looked at again.
const POLL: Duration = Duration::from_millis(200);

/// Print the records of a topic as a member of a share group.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    bootstrap_server: String,
    /// The topic to read.
    #[arg(long)]
    topic: Option<String>,
    /// The share group; console-share-consumer without it. A new group starts at the end of the topic.
    #[arg(long)]
    group: Option<String>,
    /// Records to print before ending.
    #[arg(long, allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// Milliseconds without a record after which to end.
    #[arg(long, allow_negative_numbers = true)]
    timeout_ms: Option<i64>,
    /// Reject each record instead of accepting it.
    #[arg(long)]
    reject: bool,
    /// Release each record instead of accepting it, so that it is delivered again.
    #[arg(long)]
    release: bool,
    /// Reject a record that its deserializer cannot read, instead of ending.
    #[arg(long)]
    reject_message_on_error: bool,
    /// A setting of the consumer, `max.poll.records=10`; may be repeated.
    #[arg(long)]
    command_property: Vec<String>,
    /// The same under its old name.
    #[arg(long)]
    consumer_property: Vec<String>,
    /// A file with settings of the consumer; --command-property goes before it.
    #[arg(long)]
    command_config: Option<String>,
    /// The same under its old name.
    #[arg(long)]
    consumer_config: Option<String>,
    #[command(flatten)]
    formatting: Formatting,
    /// Print shutdown_complete at the end, for Kafka's system tests.
    #[arg(long)]
    enable_systest_events: bool,
}

/// Prints records until the count, the timeout, Ctrl-C or SIGTERM ends it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let topic = arguments.topic.as_deref().ok_or_else(|| Failure::new("--topic is a required argument"))?;
    let acknowledgement = arguments.acknowledgement()?;
    let (group, settings) = arguments.settings()?;
    let printer = Printer { arguments, formatter: arguments.formatting.formatter()?, acknowledgement };
    let client = member::connect(&arguments.bootstrap_server, &settings, arguments.patience())?;
    let stop = Stop::listen()?;
    let mut queue = member::join(&client, [&group, topic], &settings)?;
    let mut printed = 0;
    let ended = printer.read(&mut queue, &stop, &mut printed);
    member::leave(queue);
    output::note(format_args!("Processed a total of {printed} messages"));
    if arguments.enable_systest_events {
        output::line("shutdown_complete");
    }
    ended
}

struct Printer<'a> {
    arguments: &'a Arguments,
    formatter: Formatter,
    acknowledgement: Acknowledgement,
}

impl Printer<'_> {
    fn read(&self, queue: &mut ShareConsumer, stop: &Stop, printed: &mut u64) -> Result<(), Failure> {
        let wanted = self.arguments.max_messages.and_then(|count| u64::try_from(count).ok()).unwrap_or(u64::MAX);
        let (patience, mut last) = (self.arguments.patience(), Instant::now());
        while *printed < wanted && !stop.is_asked() && last.elapsed() <= patience {
            let Some(record) = queue.next_within(POLL.min(patience)).wait().map_err(failure)? else { continue };
            *printed += 1;
            if !self.print(record)? {
                break;
            }
            last = Instant::now();
        }
        Ok(())
    }

    /// Acknowledges a record once it is printed. Returns false if nobody reads the output; the record is released then.
    fn print(&self, record: ShareRecord<'_>) -> Result<bool, Failure> {
        let shown = Record { epoch: None, delivery_count: Some(record.delivery_count()), ..Record::from(*record) };
        let mut line = Vec::new();
        if let Err(why) = self.formatter.write(&shown, &mut line) {
            if !self.arguments.reject_message_on_error {
                return Err(Failure::new(format!("{why} (--reject-message-on-error rejects such records)")));
            }
            output::note(format_args!("Error processing message, rejecting this message: {why}"));
            record.reject();
            return Ok(true);
        }
        let mut screen = std::io::stdout().lock();
        match screen.write_all(&line).and_then(|()| screen.flush()) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                output::note("Unable to write to standard out, closing consumer.");
                return Ok(false);
            }
            written => written.during(|| "write to standard output".to_owned())?,
        }
        record.acknowledge(self.acknowledgement);
        Ok(true)
    }
}

impl Arguments {
    fn acknowledgement(&self) -> Result<Acknowledgement, Failure> {
        match (self.reject, self.release) {
            (true, true) => Err(Failure::new("At most one of --reject and --release may be specified.")),
            (true, false) => Ok(Acknowledgement::Reject),
            (false, true) => Ok(Acknowledgement::Release),
            (false, false) => Ok(Acknowledgement::Accept),
        }
    }

    /// Returns how long to wait for a record. Negative means for ever.
    fn patience(&self) -> Duration {
        self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map_or(Duration::MAX, Duration::from_millis)
    }

    /// Returns the group and the consumer's settings.
    fn settings(&self) -> Result<(String, Properties), Failure> {
        deprecated(&self.consumer_property, &self.command_property, "consumer-property", "command-property")?;
        deprecated(
            self.consumer_config.as_slice(),
            self.command_config.as_slice(),
            "consumer-config",
            "command-config",
        )?;
        let mut settings = member::settings(self.consumer_config.as_deref().or(self.command_config.as_deref()), &[])?;
        let pairs = member::settings(None, &[&self.consumer_property[..], &self.command_property[..]].concat())?;
        let named = [self.group.as_ref(), settings.get("group.id"), pairs.get("group.id")];
        let mut groups: BTreeSet<String> = named.into_iter().flatten().cloned().collect();
        if groups.len() > 1 {
            let groups: Vec<String> = groups.iter().map(|group| format!("'{group}'")).collect();
            return Err(Failure::new(format!(
                "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
                 '--consumer-config') do not match. Detected group ids: {}",
                groups.join(", ")
            )));
        }
        settings.extend(pairs);
        settings.entry("client.id".to_owned()).or_insert_with(|| NAME.to_owned());
        Ok((groups.pop_first().unwrap_or_else(|| NAME.to_owned()), settings))
    }
}
