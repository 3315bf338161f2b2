//! `ottla console-share-consumer`: prints the records of a queue, as `kafka-console-share-consumer` does.

use super::printing::{Formatter, Printing, show};
use crate::clients::member;
use crate::clients::{Record, Stop};
use crate::failure::Failure;
use crate::output;
use ottla_client::{Acknowledgement, ShareConsumer, ShareRecord, Wait};
use std::time::{Duration, Instant};

/// The group and the client id without options that name them.
const NAME: &str = "console-share-consumer";
/// How long to wait for a record before signals are looked at again.
const POLL: Duration = Duration::from_millis(200);

/// Print the records of a topic as a member of a share group.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    printing: Printing,
    /// The share group; console-share-consumer without it. A new group starts at the end of the topic.
    #[arg(long)]
    group: Option<String>,
    /// Reject each record instead of accepting it.
    #[arg(long)]
    reject: bool,
    /// Release each record instead of accepting it, so that it is delivered again.
    #[arg(long)]
    release: bool,
    /// Reject a record that its deserializer cannot read, instead of ending.
    #[arg(long)]
    reject_message_on_error: bool,
    /// The old name of --command-config.
    #[arg(long)]
    consumer_config: Option<String>,
    /// Print shutdown_complete at the end, for Kafka's system tests.
    #[arg(long)]
    enable_systest_events: bool,
}

/// Prints records until the count, the timeout, Ctrl-C or SIGTERM ends it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let printing = &arguments.printing;
    let topic = printing.topic.as_deref().ok_or_else(|| Failure::new("--topic is a required argument"))?;
    let acknowledgement = arguments.acknowledgement()?;
    let mut settings =
        printing.settings(arguments.group.as_ref(), "consumer-config", arguments.consumer_config.as_deref())?;
    settings.entry("client.id".to_owned()).or_insert_with(|| NAME.to_owned());
    let group = settings.get("group.id").map_or(NAME, String::as_str);
    let printer = Printer { arguments, formatter: printing.formatter()?, acknowledgement };
    let client = printing.bootstrap.client(&settings, printing.patience())?;
    let stop = Stop::listen()?;
    let mut queue = member::join(&client, [group, topic], &settings)?;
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
        let wanted = self.arguments.printing.wanted();
        let (patience, mut last) = (self.arguments.printing.patience(), Instant::now());
        while *printed < wanted && !stop.is_asked() && last.elapsed() <= patience {
            let Some(record) = queue.next_within(POLL.min(patience)).wait().map_err(Failure::of)? else { continue };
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
            if self.formatter.lacks_registry() {
                return Err(Failure::new(why));
            }
            if !self.arguments.reject_message_on_error {
                return Err(Failure::new(format!("{why} (--reject-message-on-error rejects such records)")));
            }
            output::note(format_args!("Error processing message, rejecting this message: {why}"));
            record.reject();
            return Ok(true);
        }
        if !show(&line)? {
            return Ok(false);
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
}
