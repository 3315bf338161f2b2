//! Our Streams library and Kafka Streams beside each other: the same programs on the same input, broker and settings.

mod application;
mod input;
mod programs;
mod progress;

use std::path::PathBuf;
use std::process::Command;

use ottla_client::admin::Topics;
use ottla_client::{Client, Topic, Wait};

use crate::clients::{median, output};
use crate::failure::{Doing, Failure, Result, said};
use crate::server::{Kind, Server, layout};
pub(crate) use application::Application;
use input::Input;
use programs::Program;

/// Programs with much work for each record get one of so many records.
const HEAVY: u64 = 5;
/// Records for the warm-up: one for so many measured ones.
const MEASURED_FOR_WARM: u64 = 3;

/// Arguments of `streams`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Programs.
    #[arg(long, value_delimiter = ',', default_value = "filter,words,keys,invoices")]
    programs: Vec<Program>,
    /// Brokers.
    #[arg(long, value_delimiter = ',', default_value = "ottla")]
    servers: Vec<Kind>,
    /// Measured records of `filter` and `keys`. The other programs get a fifth of them. A third more comes before, to warm up.
    #[arg(long, default_value_t = 6_000_000)]
    records: u64,
    /// Partitions of each topic.
    #[arg(long, default_value_t = 4)]
    partitions: i32,
    /// Time between two commits.
    #[arg(long, default_value_t = 1000)]
    commit_interval_ms: u64,
    /// Rounds, each library in turn.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Folder for the broker's data and the applications' state.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// Who runs the program.
#[derive(Clone, Copy, Debug)]
enum Library {
    Ottla,
    Kafka,
}

/// What an application has needed for its measured records.
#[derive(Clone, Copy, Debug)]
struct Needed {
    records: u64,
    seconds: f64,
    cpu_seconds: f64,
    resident: f64,
}

/// The runs of both libraries.
#[derive(Default)]
struct Runs {
    ottla: Vec<Needed>,
    kafka: Vec<Needed>,
}

/// Measures and prints lines for each program on each broker.
pub(crate) fn run(options: &Options) -> Result<()> {
    for kind in &options.servers {
        let folder = crate::scratch_folder(options.folder.as_deref())?;
        let mut settings = kind.settings().to_vec();
        settings.push(("group.initial.rebalance.delay.ms", "0"));
        let mut server = Server::prepare_with(*kind, &folder.path().join("server"), &settings)?;
        server.format()?;
        server.start()?;
        let client = Client::connect(&server.address().to_string()).wait().map_err(said)?;
        let bench =
            Bench { options, client, address: server.address().to_string(), state: folder.path().join("state") };
        println!("broker: {}, {} rounds", kind.name(), options.rounds);
        options.programs.iter().try_for_each(|program| bench.measure(*program))?;
        server.stop()?;
    }
    Ok(())
}

/// A broker, and what runs on it.
struct Bench<'a> {
    options: &'a Options,
    client: Client,
    address: String,
    /// State of the application that runs.
    state: PathBuf,
}

impl Bench<'_> {
    fn measure(&self, program: Program) -> Result<()> {
        let measured = match program {
            Program::Filter | Program::Keys => self.options.records,
            Program::Words | Program::Invoices => self.options.records / HEAVY,
        };
        let warm = (measured / MEASURED_FOR_WARM).max(1);
        let mut written = warm + measured.max(1);
        let input = Input { client: &self.client, partitions: self.options.partitions };
        input.write(program, written)?;
        let (mut runs, mut restores) = (Runs::default(), Runs::default());
        for round in 0..self.options.rounds {
            for library in [Library::Ottla, Library::Kafka] {
                let id = format!("{}-{}-{round}", program.name(), library.name());
                for output in ["out", "abroad"] {
                    input::create(&self.client, &format!("{id}-{output}"), self.options.partitions)?;
                }
                runs.of(library).push(self.run(library, (program, &id), warm..written)?);
                if program == Program::Keys {
                    // The application begins without state. It can process the new records once the table is restored.
                    input.write_last_amounts()?;
                    let new = u64::from(self.options.partitions.unsigned_abs());
                    let restored = self.run(library, (program, &id), 0..new)?;
                    restores.of(library).push(Needed { records: written, ..restored });
                    written += new;
                }
                self.delete_topics(&id)?;
            }
        }
        runs.print(program.name());
        if program == Program::Keys {
            restores.print("restore");
        }
        Ok(())
    }

    /// Runs an application that measures the records of a range.
    fn run(&self, library: Library, (program, id): (Program, &str), range: std::ops::Range<u64>) -> Result<Needed> {
        let application = Application {
            program,
            address: self.address.clone(),
            id: id.to_owned(),
            state: self.state.clone(),
            commit_interval_ms: self.options.commit_interval_ms,
            warm: range.start * input::steps(program),
            total: range.end * input::steps(program),
        };
        std::fs::create_dir_all(&self.state).doing("create the folder for state")?;
        let said = output(library.command()?.args(application.words()))?;
        std::fs::remove_dir_all(&self.state).doing("delete the application's state")?;
        let numbers: Vec<f64> = said.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [seconds, cpu_seconds, resident] = numbers[..] else {
            return Err(Failure::Said(format!("{id} has measured {said:?}")));
        };
        let records = range.end - range.start;
        eprintln!("{id}: {records} records after {seconds:.2} s, {cpu_seconds:.2} s of CPU");
        Ok(Needed { records, seconds, cpu_seconds, resident })
    }

    /// Deletes the topics of an application, those that it has made itself too.
    fn delete_topics(&self, id: &str) -> Result<()> {
        let admin = self.client.admin();
        let topics = admin.list(Topics::all()).wait().map_err(said)?;
        let own = topics.into_iter().filter(|topic| topic.name.starts_with(&format!("{id}-")));
        own.into_iter().try_for_each(|topic| admin.delete(Topic::named(topic.name)).wait().map(drop).map_err(said))
    }
}

impl Library {
    fn name(self) -> &'static str {
        match self {
            Library::Ottla => "ottla",
            Library::Kafka => "kafka",
        }
    }

    /// Returns the command that runs a program, without its arguments.
    fn command(self) -> Result<Command> {
        match self {
            Library::Ottla => {
                let mut command = Command::new(std::env::current_exe().doing("find this program")?);
                command.arg("application");
                Ok(command)
            }
            Library::Kafka => {
                let sources = layout::repository().join("bench/clients/streams");
                let mut command = layout::java_with("streams", Some(&sources))?;
                command.arg("Application");
                Ok(command)
            }
        }
    }
}

impl Runs {
    fn of(&mut self, library: Library) -> &mut Vec<Needed> {
        match library {
            Library::Ottla => &mut self.ottla,
            Library::Kafka => &mut self.kafka,
        }
    }

    /// Prints the medians, and how many times as much Kafka Streams needs.
    fn print(&self, name: &str) {
        let medians = |runs: &[Needed]| {
            let of = |figure: fn(&Needed) -> f64| median(runs.iter().map(figure));
            [
                of(|run| run.cpu_seconds * 1e6 / run.records as f64),
                of(|run| run.seconds),
                of(|run| run.records as f64 / run.seconds),
                of(|run| run.resident / 1e6),
            ]
        };
        let (ottla, kafka) = (medians(&self.ottla), medians(&self.kafka));
        for (library, [cpu, seconds, rate, resident]) in [("Ottla Streams", ottla), ("Kafka Streams", kafka)] {
            println!(
                "{name:<9} {library}  {cpu:7.3} s of CPU per million records  {rate:>9.0} records/s  {seconds:6.2} s  {resident:5.0} MB"
            );
        }
        let [cpu, seconds, _, resident] = [0, 1, 2, 3].map(|at| kafka[at] / ottla[at]);
        println!(
            "{name:<9} Kafka Streams needs {cpu:.1} times the CPU, {seconds:.1} times the time, {resident:.1} times the memory"
        );
    }
}
