//! `ottla sql`: statements from the command line, from files or from a shell, and tests of them without a broker.

mod interrupt;
mod printer;
mod servers;
mod shell;

pub use servers::store_sql;

use super::endpoints::{ConnectOption, Endpoints};
use super::rest::printable_lines;
use crate::failure::{Failure, While};
use crate::output::{self, counted};
use interrupt::{INTERRUPTED, Interrupt};
use ottla_sql::{CsvMarks, SqlError, SqlSession, Statement, TestRunner, parse};
use printer::{ResultPrinter, ResultStyle};
use std::io::{IsTerminal, Read, stdin};
use std::path::PathBuf;

/// Run SQL on topics, and store queries that keep running. Without statements, it is a shell.
#[derive(clap::Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    /// Statements with semicolons between them; without them and without --file, those of standard input.
    #[arg(value_name = "STATEMENTS", allow_hyphen_values = true, value_parser = not_an_option)]
    statements: Option<String>,
    /// Run the statements of this file. It can be given several times.
    #[arg(long, short, value_name = "FILE", conflicts_with = "statements")]
    file: Vec<PathBuf>,
    /// How rows are printed.
    #[arg(long, value_enum, default_value_t)]
    format: ResultStyle,
    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    json: bool,
    /// In CSV, put no apostrophe before a text that a spreadsheet would run or convert.
    #[arg(long)]
    no_marks: bool,
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(flatten)]
    connect: ConnectOption,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Run the tests of files on their sample rows, without a broker.
    Test {
        /// Files with statements. Those before the first test of a file also run before the tests of later files.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Follow ksqlDB's test runner instead of a cluster: process each row at once, with the default time 0 and `sum.type=argument`.
        #[arg(long)]
        ksqldb_time: bool,
    },
}

/// Statements as they were typed or saved.
struct Script {
    /// The name of its file with a comma, or nothing.
    origin: String,
    text: String,
}

/// Statements may begin with a comment, which has two hyphens and ends with its line.
fn not_an_option(text: &str) -> Result<String, &'static str> {
    if text.starts_with('-') && !text.contains('\n') { Err("there is no such option") } else { Ok(text.to_owned()) }
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if let Some(Command::Test { files, ksqldb_time }) = &arguments.command {
        return test(files, if *ksqldb_time { TestRunner::with_ksqldb_time() } else { TestRunner::default() });
    }
    let scripts = scripts(arguments)?;
    // A mistake in the syntax of the last statement is found before the first one changes anything.
    let parsed = scripts.iter().map(|script| parse(&script.text).map_err(|error| script.failure(&error)));
    let parsed = parsed.collect::<Result<Vec<_>, _>>()?;

    let mut settings = arguments.endpoints.settings()?;
    arguments.connect.add_to(&mut settings);
    let mut session = servers::session(&settings)?;
    let style = if arguments.json { ResultStyle::Json } else { arguments.format };
    let mut printer = ResultPrinter::new(style, Interrupt::listen()?);
    if arguments.no_marks {
        printer.marks = CsvMarks::None;
    }
    if scripts.is_empty() {
        return shell::run(&mut session, &mut printer);
    }
    scripts.iter().zip(parsed).try_for_each(|(script, statements)| script.run(&statements, &mut session, &mut printer))
}

/// Returns no script for a shell.
fn scripts(arguments: &Arguments) -> Result<Vec<Script>, Failure> {
    let unnamed = |text| vec![Script { origin: String::new(), text }];
    if let Some(text) = &arguments.statements {
        return Ok(unnamed(text.clone()));
    }
    if arguments.file.is_empty() && !stdin().is_terminal() {
        let doing = || "read standard input".to_owned();
        let mut bytes = Vec::new();
        stdin().read_to_end(&mut bytes).during(doing)?;
        return Ok(unnamed(ottla_host::text::decode(&bytes).during(doing)?));
    }
    let read = |file: &PathBuf| Ok(Script { origin: format!("{}, ", file.display()), text: crate::text::read(file)? });
    arguments.file.iter().map(read).collect()
}

impl Script {
    /// Stops at the first statement that fails.
    fn run(
        &self,
        statements: &[Statement<'_>],
        session: &mut SqlSession,
        printer: &mut ResultPrinter,
    ) -> Result<(), Failure> {
        for (at, statement) in statements.iter().enumerate() {
            let executed = session.execute(statement, printer);
            let is_whole = printer.finish()?;
            executed.map_err(|error| self.failure(&error))?;
            if printer.interrupt.is_raised() && (!is_whole || at + 1 < statements.len()) {
                let lack = if is_whole { "the later statements have not run" } else { "the result is incomplete" };
                return Err(Failure::new(format!("interrupted; {lack}")).with_code(INTERRUPTED));
            }
        }
        Ok(())
    }

    fn failure(&self, error: &SqlError) -> Failure {
        Failure::new(printable_lines(&format!("{}{}", self.origin, error.in_script(&self.text))))
    }
}

fn test(files: &[PathBuf], mut runner: TestRunner) -> Result<(), Failure> {
    let (mut passed, mut failed) = (0, 0);
    for file in files {
        for outcome in runner.run(&file.display().to_string(), &crate::text::read(file)?) {
            let line = match &outcome.failure {
                None => format!("passed: {}", outcome.name),
                Some(why) => format!("FAILED: {}\n{why}", outcome.name),
            };
            output::line(printable_lines(&line));
            *(if outcome.failure.is_none() { &mut passed } else { &mut failed }) += 1;
        }
    }
    match (passed, failed) {
        (0, 0) => {
            Err(Failure::new("the files have no test; a test has ASSERT statements, or begins with --@test: NAME"))
        }
        (_, 0) => {
            output::line(format_args!("{} passed.", counted(passed, "test")));
            Ok(())
        }
        _ => Err(Failure::new(format!("{failed} of {} failed", counted(passed + failed, "test")))),
    }
}
