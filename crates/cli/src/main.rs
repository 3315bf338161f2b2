//! `ottla`: the broker and its tools in one program.

mod arguments;
mod configuration;
mod connection;
mod container;
mod failure;
mod output;
mod properties;
mod records;
mod server;
mod text;
mod tools;
mod when;

use arguments::{Arguments, Command};
use failure::Failure;
use ottla_host::real::{refuse_huge_pages, refuse_name_plugins};
use server::{QuickStart, Started};
use std::ffi::OsString;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    ottla_host::panics::abort_on_panic();
    refuse_huge_pages();
    refuse_name_plugins();
    let arguments = match arguments::parse(std::env::args_os()) {
        Ok(arguments) => arguments,
        Err(error) => return arguments::report(&error),
    };
    match run(arguments) {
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
        Some(Command::Container(arguments)) => container::run(&arguments),
        Some(Command::ServerStop(stop)) => server::stop(&stop, started),
        Some(Command::Secure(secure)) => tools::secure::run(&secure),
        Some(Command::ConnectDistributed(arguments)) => server::connect::distributed(&arguments),
        Some(Command::ConnectStandalone(arguments)) => server::connect::standalone(&arguments),
        Some(Command::Console(arguments)) => server::console::run(&arguments),
        Some(Command::SchemaRegistry(arguments)) => server::registry::run(&arguments),
        Some(Command::KafkaRest(arguments)) => server::rest::run(&arguments),
        Some(Command::Links(arguments)) => arguments::shell::link(&arguments),
        Some(Command::Completions(arguments)) => {
            arguments::shell::complete(&arguments);
            Ok(())
        }
        Some(Command::Storage(storage)) => tools::storage::run(&storage),
        Some(Command::Topics(topics)) => tools::topics::run(&topics),
        Some(Command::Transactions(transactions)) => tools::transactions::run(&transactions),
        Some(Command::ConsoleProducer(producer)) => tools::console_producer::run(&producer),
        Some(Command::ConsoleConsumer(consumer)) => tools::console_consumer::run(&consumer),
        Some(Command::StreamsGroups(groups)) => tools::streams_groups::run(&groups),
        Some(Command::ConsumerGroups(groups)) => tools::consumer_groups::run(&groups),
        Some(Command::ShareGroups(arguments)) => tools::share::groups::run(&arguments),
        Some(Command::ConsoleShareConsumer(arguments)) => tools::share::console::run(&arguments),
        Some(Command::ShareConsumerPerfTest(arguments)) => tools::share::perf_test::run(&arguments),
        Some(Command::VerifiableShareConsumer(arguments)) => tools::share::verifiable::run(&arguments),
        Some(Command::Groups(groups)) => tools::groups::run(&groups),
        Some(Command::GetOffsets(offsets)) => tools::get_offsets::run(&offsets),
        Some(Command::DumpLog(dump)) => tools::dump_log::run(&dump),
        Some(Command::Acls(arguments)) => tools::acls::run(&arguments),
        Some(Command::BrokerApiVersions(arguments)) => tools::broker_api_versions::run(&arguments),
        Some(Command::ClientMetrics(arguments)) => tools::client_metrics::run(&arguments),
        Some(Command::Cluster(arguments)) => tools::cluster::run(&arguments),
        Some(Command::Configs(arguments)) => tools::configs::run(&arguments),
        Some(Command::DelegationTokens(arguments)) => tools::delegation_tokens::run(&arguments),
        Some(Command::DeleteRecords(arguments)) => tools::delete_records::run(&arguments),
        Some(Command::Features(arguments)) => tools::features::run(&arguments),
        Some(Command::LeaderElection(arguments)) => tools::leader_election::run(&arguments),
        Some(Command::LogDirs(arguments)) => tools::log_dirs::run(&arguments),
        Some(Command::MetadataQuorum(arguments)) => tools::metadata_quorum::run(&arguments),
        Some(Command::ReassignPartitions(arguments)) => tools::reassign_partitions::run(&arguments),
        Some(Command::StreamsApplicationReset(arguments)) => tools::streams_application_reset::run(&arguments),
        Some(Command::WhySlow(arguments)) => tools::why_slow::run(&arguments),
        Some(Command::Balance(arguments)) => tools::balance::run(&arguments),
        Some(Command::Drain(arguments)) => tools::balance::drain::run(&arguments),
        Some(Command::Explain(arguments)) => tools::balance::explain::run(&arguments),
        Some(Command::SafeToStop(arguments)) => tools::safe_to_stop::run(&arguments),
        Some(Command::ConsumerPerfTest(arguments)) => tools::consumer_perf_test::run(&arguments),
        Some(Command::E2eLatency(arguments)) => tools::e2e_latency::run(&arguments),
        Some(Command::ProducerPerfTest(arguments)) => tools::producer_perf_test::run(&arguments),
        Some(Command::VerifiableConsumer(arguments)) => tools::verifiable_consumer::run(&arguments),
        Some(Command::VerifiableProducer(arguments)) => tools::verifiable_producer::run(&arguments),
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

/// A process with several nodes is no broker: it starts a process for each, and ends when the last of them has stopped.
fn quickly(quick: QuickStart) -> Option<Started> {
    (quick.nodes == 1).then_some(Started::Quickly(quick))
}
