//! Our Streams library and Kafka Streams beside each other: the same programs on the same input, broker and settings.

mod application;
mod input;
mod programs;
mod progress;

use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;

use ottla_client::admin::Topics;
use ottla_client::{Client, Topic, Wait};

use crate::clients::median;
use crate::failure::{Doing, Failure, Result, said};
use crate::server::jvm::LineProgram;
use crate::server::process::output;
use crate::server::warm_up::WarmUp;
use crate::server::{Kind, Server};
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
    #[command(flatten)]
    warm_up: WarmUp,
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
        let mut server = Server::prepare(*kind, &folder.path().join("server"))?;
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

/// All runs of one program.
struct Series {
    program: Program,
    /// The measured records of the input.
    records: Range<u64>,
    java: LineProgram,
    turns: u32,
}

/// What a library has needed in a round.
struct Turn {
    run: Needed,
    restore: Option<Needed>,
}

impl Bench<'_> {
    fn measure(&self, program: Program) -> Result<()> {
        let measured = match program {
            Program::Filter | Program::Keys => self.options.records,
            Program::Words | Program::Invoices => self.options.records / HEAVY,
        };
        let warm = (measured / MEASURED_FOR_WARM).max(1);
        let records = warm..warm + measured.max(1);
        self.input().write(program, records.end)?;
        let java = LineProgram::java("streams", "streams", "Application")?;
        let mut series = Series { program, records, java, turns: 0 };
        let name = format!("Kafka Streams in {}", program.name());
        self.options.warm_up.jvm(&name, || Ok(self.turn(Library::Kafka, &mut series)?.run.cpu_seconds))?;
        let mut runs = Runs::default();
        let mut restores = Runs::default();
        for _ in 0..self.options.rounds {
            for library in [Library::Ottla, Library::Kafka] {
                let Turn { run, restore } = self.turn(library, &mut series)?;
                runs.of(library).push(run);
                restores.of(library).extend(restore);
            }
        }
        runs.print(program.name());
        if program == Program::Keys {
            restores.print("restore");
        }
        Ok(())
    }

    fn input(&self) -> Input<'_> {
        Input { client: &self.client, partitions: self.options.partitions }
    }

    /// Runs a new application on the whole input.
    fn turn(&self, library: Library, series: &mut Series) -> Result<Turn> {
        series.turns += 1;
        let id = format!("{}-{}-{}", series.program.name(), library.name(), series.turns);
        for output in ["out", "abroad"] {
            input::create(&self.client, &format!("{id}-{output}"), self.options.partitions)?;
        }
        let run = self.run(library, &id, series.records.clone(), series)?;
        let mut restore = None;
        if series.program == Program::Keys {
            // The application begins without state. It can process the new records once the table is restored.
            self.input().write_last_amounts()?;
            let new = u64::from(self.options.partitions.unsigned_abs());
            restore = Some(Needed { records: series.records.end, ..self.run(library, &id, 0..new, series)? });
            series.records.end += new;
        }
        self.delete_topics(&id)?;
        Ok(Turn { run, restore })
    }

    /// Runs an application that measures the records of a range.
    fn run(&self, library: Library, id: &str, range: Range<u64>, series: &mut Series) -> Result<Needed> {
        let program = series.program;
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
        let own = std::env::current_exe().doing("find this program")?;
        let said = match library {
            Library::Ottla => output(Command::new(own).arg("application").args(application.words()))?,
            Library::Kafka => series.java.run(&application.words())?,
        };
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
