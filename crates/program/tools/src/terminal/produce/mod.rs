//! `ottla produce`: writes lines, JSON or CSV to a topic, encoded with its schemas.
//!
//! A file is read twice by the same code, to check the records and then to send them. Neither pass keeps records.

mod arguments;
mod destination;
mod draft;
mod encodings;
mod export_rows;
mod headings;
mod input;
mod json_values;
mod lines;
mod rows;
mod sender;
mod sheet;

pub(crate) use arguments::Arguments;

use crate::clients::Stop;
use crate::connection::{Properties, admin_client, named_brokers};
use crate::failure::Failure;
use crate::output;
use crate::output::progress::{Amount, Progress};
use arguments::Shape;
use destination::Destination;
use draft::{Draft, Fault, Taker};
use encodings::Encodings;
use input::Input;
use ottla_client::Client;
use ottla_health::words::{bytes, exact};
use ottla_schema::client::RULES_DISABLED;
use sender::Sender;
use sheet::Sheet;
use std::io::IsTerminal;

/// The check ends when it has named this many lines.
const FAULTS_MAX: usize = 10;

/// An input with all that turns it into records.
struct Job<'a> {
    arguments: &'a Arguments,
    input: Input,
    /// None unless the input is CSV.
    sheet: Option<Sheet>,
    encodings: Encodings,
    /// The bytes of --literal-key.
    key: Option<Vec<u8>>,
    destination: Destination<'a>,
}

/// Checks and sends the input.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let input = Input::open(arguments.file.as_deref(), arguments.encoding)?;
    let mut settings = arguments.endpoints.settings()?;
    settings.extend(arguments.skip_rules.then(|| (RULES_DISABLED.to_owned(), true.to_string())));
    settings.entry("client.id".to_owned()).or_insert_with(|| "ottla-produce".to_owned());
    let client = admin_client(named_brokers(&settings).unwrap_or_default(), &settings)?;
    if arguments.file.is_none() && !arguments.has_record() && std::io::stdin().is_terminal() {
        output::note("Type a record in each line, and end with Ctrl-D.");
    }
    let mut job = Job::prepare(arguments, input, &client, &settings)?;
    if job.input.is_file() || arguments.dry_run || arguments.has_record() {
        let count = job.check().map_err(|why| Failure::new(format!("{why}\nNothing was sent.").trim_start()))?;
        if arguments.dry_run {
            job.report("Would write", count);
            return Ok(());
        }
    }
    job.destination.create(&client, &settings)?;
    job.report("Wrote", job.send(&client, settings)?);
    Ok(())
}

fn shape(arguments: &Arguments) -> Shape {
    let extension = arguments.file.as_ref().and_then(|file| file.extension()?.to_str()).map(str::to_ascii_lowercase);
    arguments.format.unwrap_or(match extension.as_deref() {
        _ if arguments.has_record() => Shape::Lines,
        _ if arguments.delimiter.is_some() || !arguments.columns.is_empty() => Shape::Csv,
        Some("csv" | "tsv") => Shape::Csv,
        Some("json" | "jsonl" | "ndjson") => Shape::Json,
        _ => Shape::Lines,
    })
}

fn bytes_done(amount: Amount, verb: &str) -> String {
    format!("{} of {} {verb}", bytes(amount.done.cast_signed()), bytes(amount.total.cast_signed()))
}

impl<'a> Job<'a> {
    fn prepare(
        arguments: &'a Arguments,
        mut input: Input,
        client: &Client,
        settings: &Properties,
    ) -> Result<Job<'a>, Failure> {
        if !arguments.dry_run {
            client.connect_for_writes(&arguments.topic);
        }
        let (encodings, destination) = std::thread::scope(|threads| {
            let destination = threads.spawn(|| Destination::describe(client, arguments, settings));
            (
                Encodings::find(arguments, settings, client),
                destination.join().expect("describing a topic does not panic"),
            )
        });
        let encodings = encodings?;
        let destination = destination?;
        let mut sheet = None;
        if shape(arguments) == Shape::Csv {
            input.make_file()?;
            rows::settle_encoding(&mut input)?;
            let progress = Progress::beside_output(|amount| bytes_done(amount, "read"));
            sheet = Some(Sheet::survey(&input, arguments, &encodings.value.encoding, &progress)?);
        }
        let key = arguments.literal_key.as_deref().map(|text| encodings.key(text)).transpose();
        let key = key.map_err(|fault| fault.at("--literal-key"))?;
        Ok(Job { arguments, input, sheet, encodings, key, destination })
    }

    fn read(&self, progress: &Progress, take: Taker<'_>) -> Result<(), Failure> {
        let admit: Taker<'_> = &mut |line, draft| {
            self.input.show(progress, line);
            if line < self.arguments.from_line {
                return Ok(());
            }
            take(line, draft.and_then(|draft| self.complete(draft)))
        };
        if let Some(text) = &self.arguments.literal_value {
            return admit(
                1,
                lines::draft(text.as_bytes(), Shape::Lines, self.arguments.key.as_deref(), &self.encodings),
            );
        }
        match &self.sheet {
            Some(sheet) => sheet.read(&self.input, &self.encodings, admit),
            None if self.arguments.tombstone => admit(1, Ok(Draft::default())),
            None => lines::read(&self.input, shape(self.arguments), self.arguments, &self.encodings, admit),
        }
    }

    /// Gives a record the key and the headers of the options, and the form of the topic.
    fn complete<'d>(&self, draft: Draft<'d>) -> Result<Draft<'d>, Fault> {
        let mut draft = draft.with_key(self.key.as_deref());
        draft.headers.extend_from_slice(&self.arguments.header);
        self.destination.admit(self.encodings.frame(draft)?)
    }

    /// Names the wrong lines, or returns the number of records.
    fn check(&self) -> Result<i64, Failure> {
        let progress = Progress::beside_output(|amount| bytes_done(amount, "checked"));
        let mut records = 0;
        let mut faults = 0;
        self.read(&progress, &mut |line, draft| {
            match draft {
                Ok(_) => records += 1,
                Err(Fault::Run(failure)) => return Err(failure),
                Err(Fault::Line(_)) if faults == FAULTS_MAX => return Err(Failure::new("Further lines are wrong.")),
                Err(fault @ Fault::Line(_)) => {
                    faults += 1;
                    progress.line(self.failure(line, fault));
                }
            }
            Ok(())
        })?;
        if faults == 0 { Ok(records) } else { Err(Failure::silent()) }
    }

    /// Returns the number of records, all of which the brokers have acknowledged.
    fn send(&self, client: &Client, settings: Properties) -> Result<i64, Failure> {
        let mut sender = Sender::start(client, &self.arguments.topic, settings, &self.destination)?;
        // A read from a pipe may wait for ever, so there a signal ends the process at once.
        let stop = self
            .input
            .is_file()
            .then(|| Stop::listen_with_last_words("It is unknown which lines were written."))
            .transpose()?;
        let progress = Progress::beside_output(|amount| bytes_done(amount, "sent"));
        let read = self.read(&progress, &mut |line, draft| {
            if stop.as_ref().is_some_and(Stop::is_asked) {
                return Err(Failure::new("The command was interrupted."));
            }
            sender.send(line, &draft.map_err(|fault| self.failure(line, fault))?)
        });
        let account = sender.finish();
        match account.refusal.clone().or(read.err().map(|failure| failure.to_string())) {
            Some(why) => Err(Failure::new(format!("{why}\n{}", account.remains(self.input.unit.get())))),
            None => Ok(account.written),
        }
    }

    fn failure(&self, line: u64, fault: Fault) -> Failure {
        match self.arguments.has_record() {
            true => fault.at("the record"),
            false => fault.at(&format!("{}, {} {line}", self.input.name, self.input.unit.get())),
        }
    }

    fn report(&self, verb: &str, count: i64) {
        let records = if count == 1 { "record" } else { "records" };
        output::line(format_args!(
            "{verb} {} {records} to {}{}.",
            exact(count),
            self.arguments.topic,
            self.encodings.value.words()
        ));
    }
}
