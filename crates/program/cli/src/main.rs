//! `ottla`: the broker and its tools in one program.

mod arguments;
mod configuration;
mod container;
mod memory;
mod server;
mod tools;

use arguments::{Arguments, Command};
use container::{RunningServer, ServerRole};
use failure::Failure;
use ottla_host::real::platform::refuse_huge_pages;
use ottla_host::real::refuse_name_plugins;
use ottla_tools::{connection, failure, output, properties, text, when};
use server::OwnProcess;
use server::connect::WorkerArguments;
use server::{QuickStart, Started};
use std::ffi::OsString;
use std::process::ExitCode;

fn main() -> ExitCode {
    ottla_host::panics::abort_on_panic();
    refuse_huge_pages();
    memory::configure();
    refuse_name_plugins();
    let mut arguments = match arguments::parse(std::env::args_os()) {
        Ok(arguments) => arguments,
        Err(error) => return arguments::report(&error),
    };
    match std::mem::take(&mut arguments.common).around(|| run(arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.is_silent() {
                output::note(&failure);
            }
            ExitCode::from(failure.code())
        }
    }
}

fn run(arguments: Arguments) -> Result<(), Failure> {
    match arguments.command {
        None => server::quick_start(&arguments.quick),
        Some(Command::Start(start)) => server::quick_start(&start),
        Some(Command::Server(server)) => server::from_file(&server),
        Some(Command::Container(arguments)) => container::run(&arguments, server_of),
        Some(Command::ServerStop(stop)) => server::stop(&stop, started),
        Some(Command::Secure(secure)) => tools::secure::run(&secure),
        Some(Command::ConnectDistributed(arguments)) => server::connect::distributed(&arguments),
        Some(Command::ConnectStandalone(arguments)) => server::connect::standalone(&arguments),
        Some(Command::Console(arguments)) => server::console::run(&arguments),
        Some(Command::SchemaRegistry(arguments)) => server::registry::run(&arguments),
        Some(Command::KafkaRest(arguments)) => server::rest::run(&arguments),
        Some(Command::Lake(arguments)) => server::lake::run(&arguments),
        Some(Command::Links(arguments)) => arguments::shell::link(&arguments),
        Some(Command::Completions(arguments)) => {
            arguments::shell::complete(&arguments);
            Ok(())
        }
        Some(Command::Storage(storage)) => tools::storage::run(&storage),
        Some(Command::Tier(arguments)) => tools::tier::run(&arguments),
        Some(Command::SafeToStop(arguments)) => tools::safe_to_stop::run(&arguments),
        Some(Command::Tool(tool)) => ottla_tools::run(&tool),
    }
}

/// How a command line of this program starts a broker; None if it runs a tool.
fn started(line: Vec<OsString>) -> Option<Started> {
    let arguments = arguments::parse(line).ok()?;
    match arguments.command {
        None => quickly(arguments.quick),
        Some(Command::Start(quick)) => quickly(quick),
        Some(Command::Server(server)) => Some(Started::FromFile(server)),
        Some(Command::Container(step)) => step.server().map(Started::FromFile),
        Some(_) => None,
    }
}

/// Returns the server that a process of this program runs; None if it runs a tool.
fn server_of(process: &OwnProcess) -> Option<RunningServer> {
    let OwnProcess { line, directory, .. } = process;
    let of_worker = |worker: &WorkerArguments| configuration::settings(&directory.join(&worker.file), &[]);
    let (role, settings) = match arguments::parse(line.clone()).ok()?.command {
        Some(Command::ConnectDistributed(worker)) => (ServerRole::Worker, of_worker(&worker)),
        Some(Command::ConnectStandalone(standalone)) => (ServerRole::Worker, of_worker(&standalone.worker)),
        Some(Command::SchemaRegistry(registry)) => (ServerRole::Registry, registry.settings(directory)),
        Some(Command::KafkaRest(proxy)) => (ServerRole::Proxy, proxy.settings(directory)),
        Some(_) | None => (ServerRole::Node, started(line.clone())?.settings(directory)),
    };
    Some(RunningServer { role, settings })
}

/// A process with several nodes is no broker: it starts a process for each, and ends when the last of them has stopped.
fn quickly(quick: QuickStart) -> Option<Started> {
    // A temporary broker belongs to its test.
    (quick.nodes == 1 && !quick.temporary).then_some(Started::Quickly(quick))
}
