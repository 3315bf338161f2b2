//! The command line: one program, a subcommand per tool, and the names of Kafka's scripts through argv[0].

mod classes;
mod dashes;
mod help;
pub(crate) mod shell;
mod verbs;

use crate::failure::Failure;
use crate::output;
use crate::server::console::ConsoleArguments;
use crate::server::{QuickStart, ServerArguments, ServiceArguments, StopArguments, connect};
use crate::tools::{safe_to_stop, secure, storage, tier};
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use ottla_tools::Tool;
use ottla_tools::common::{self, Caller, Common};
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

/// Kafka's script names (with or without `.sh`), each with its subcommand and its class for `kafka-run-class`.
/// Packages are left out, because most classes have moved between releases.
const SCRIPTS: &[(&str, &str, Option<&str>)] = &[
    ("connect-distributed", "connect-distributed", Some("ConnectDistributed")),
    ("connect-mirror-maker", "connect-mirror-maker", None),
    ("connect-standalone", "connect-standalone", Some("ConnectStandalone")),
    ("kafka-server-start", "server", Some("Kafka")),
    ("kafka-server-stop", "server-stop", None),
    ("kafka-storage", "storage", Some("StorageTool")),
    ("kafka-rest-start", "kafka-rest", None),
    ("schema-registry-start", "schema-registry", None),
    ("kafka-topics", "topics", Some("TopicCommand")),
    ("kafka-transactions", "transactions", Some("TransactionsCommand")),
    ("kafka-console-producer", "console-producer", Some("ConsoleProducer")),
    ("kafka-console-consumer", "console-consumer", Some("ConsoleConsumer")),
    ("kafka-consumer-groups", "consumer-groups", Some("ConsumerGroupCommand")),
    ("kafka-share-groups", "share-groups", Some("ShareGroupCommand")),
    ("kafka-console-share-consumer", "console-share-consumer", Some("ConsoleShareConsumer")),
    ("kafka-share-consumer-perf-test", "share-consumer-perf-test", Some("ShareConsumerPerformance")),
    ("kafka-verifiable-share-consumer", "verifiable-share-consumer", Some("VerifiableShareConsumer")),
    ("kafka-groups", "groups", Some("GroupsCommand")),
    ("kafka-get-offsets", "get-offsets", Some("GetOffsetShell")),
    ("kafka-dump-log", "dump-log", Some("DumpLogSegments")),
    ("kafka-acls", "acls", Some("AclCommand")),
    ("kafka-broker-api-versions", "broker-api-versions", Some("BrokerApiVersionsCommand")),
    ("kafka-client-metrics", "client-metrics", Some("ClientMetricsCommand")),
    ("kafka-cluster", "cluster", Some("ClusterTool")),
    ("kafka-configs", "configs", Some("ConfigCommand")),
    ("kafka-delegation-tokens", "delegation-tokens", Some("DelegationTokenCommand")),
    ("kafka-delete-records", "delete-records", Some("DeleteRecordsCommand")),
    ("kafka-features", "features", Some("FeatureCommand")),
    ("kafka-leader-election", "leader-election", Some("LeaderElectionCommand")),
    ("kafka-log-dirs", "log-dirs", Some("LogDirsCommand")),
    ("kafka-metadata-quorum", "metadata-quorum", Some("MetadataQuorumCommand")),
    ("kafka-reassign-partitions", "reassign-partitions", Some("ReassignPartitionsCommand")),
    ("kafka-streams-application-reset", "streams-application-reset", Some("StreamsResetter")),
    ("kafka-streams-groups", "streams-groups", Some("StreamsGroupCommand")),
    ("kafka-consumer-perf-test", "consumer-perf-test", Some("ConsumerPerformance")),
    ("kafka-e2e-latency", "e2e-latency", Some("EndToEndLatency")),
    ("kafka-producer-perf-test", "producer-perf-test", Some("ProducerPerformance")),
    ("kafka-verifiable-consumer", "verifiable-consumer", Some("VerifiableConsumer")),
    ("kafka-verifiable-producer", "verifiable-producer", Some("VerifiableProducer")),
    (
        "kafka-avro-console-consumer",
        "console-consumer --formatter=io.confluent.kafka.formatter.AvroMessageFormatter",
        None,
    ),
    (
        "kafka-avro-console-producer",
        "console-producer --line-reader=io.confluent.kafka.formatter.AvroMessageReader",
        None,
    ),
    (
        "kafka-protobuf-console-consumer",
        "console-consumer --formatter=io.confluent.kafka.formatter.protobuf.ProtobufMessageFormatter",
        None,
    ),
    (
        "kafka-protobuf-console-producer",
        "console-producer --line-reader=io.confluent.kafka.formatter.protobuf.ProtobufMessageReader",
        None,
    ),
    (
        "kafka-json-schema-console-consumer",
        "console-consumer --formatter=io.confluent.kafka.formatter.json.JsonSchemaMessageFormatter",
        None,
    ),
    (
        "kafka-json-schema-console-producer",
        "console-producer --line-reader=io.confluent.kafka.formatter.json.JsonSchemaMessageReader",
        None,
    ),
];

/// How the names of Kafka's scripts begin; a link with such a name never starts a broker by accident.
const SCRIPT_FAMILIES: [&str; 5] = ["kafka-", "connect-", "schema-registry-", "zookeeper-", "trogdor"];

/// The version of Apache Kafka whose tools these are; scripts read it as the first word of `--version`.
const KAFKA_VERSION: &str = "4.4.0";

/// Apache Kafka's platform in one program. Without a command, it starts a broker on 127.0.0.1:9092 in ./ottla-data, with
/// a schema registry, Connect, a REST proxy and the console.
///
/// A link to this program with the name of one of Kafka's scripts, such as kafka-topics.sh, is that tool.
#[derive(Parser, Debug)]
#[command(name = "ottla", version, propagate_version = true, infer_long_args = true)]
#[command(args_conflicts_with_subcommands = true, mut_subcommands(common::with_json), arg(common::profile_option()))]
pub(crate) struct Arguments {
    /// What to do.
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    /// How the broker starts that no command is needed for.
    #[command(flatten)]
    pub(crate) quick: QuickStart,
    /// What `--profile` and `--json` mean for the command.
    #[arg(skip)]
    pub(crate) common: Common,
}

/// The tools.
#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Start the whole platform for this machine, formatting its directory on the first start (the same as no command).
    Start(QuickStart),
    /// Start a broker or controller from a Kafka server.properties.
    Server(ServerArguments),
    /// Start a node, a registry, a worker or a proxy in a container, with settings from its variables.
    Container(crate::container::Arguments),
    /// Stop the brokers that this user runs on this machine.
    ServerStop(StopArguments),
    /// Make certificates, an administrator and a server.properties for a start with encryption, logins and rights.
    Secure(secure::Arguments),
    /// Start a Connect worker of a group from Kafka's connect-distributed.properties.
    ConnectDistributed(connect::WorkerArguments),
    /// Start a single Connect worker with its connectors from Kafka's connect-standalone.properties.
    ConnectStandalone(connect::StandaloneArguments),
    /// Show a Kafka cluster from 3.0 on in the browser.
    Console(ConsoleArguments),
    /// Start a schema registry from Confluent's schema-registry.properties.
    SchemaRegistry(ServiceArguments),
    /// Start a REST proxy from Confluent's kafka-rest.properties.
    KafkaRest(ServiceArguments),
    /// Write the topics of any Kafka cluster to Iceberg tables, from a properties file.
    Lake(crate::server::lake::Arguments),
    /// Make links to this program with the names of Kafka's scripts.
    Links(shell::LinkArguments),
    /// Print the script by which a shell completes the commands and options of this program.
    Completions(shell::CompletionArguments),
    /// Format and inspect storage directories.
    Storage(storage::Arguments),
    /// Print what tiered topics have on the disks and in the store, and whether their copies keep up.
    Tier(tier::Arguments),
    /// Say whether a broker may be stopped while clients go on.
    SafeToStop(safe_to_stop::Arguments),
    /// The tools that are only clients of a cluster.
    #[command(flatten)]
    Tool(Tool),
}

/// Why there is nothing to run.
#[derive(Debug)]
pub(crate) enum Unparsed {
    /// The user asked for the help text or the version, or the arguments are wrong.
    Usage(clap::Error),
    /// The user asked a tool for its version.
    ToolVersion,
    /// The program was called by the name of a script of Kafka whose tool it does not have.
    NoTool(String),
    /// `kafka-run-class` was called without the class of a tool. Holds the text for the user.
    NoClass(String),
    /// `--profile` or `--json` cannot be used.
    Common(Failure),
}

/// Parses the arguments, the program's own name included.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Arguments, Unparsed> {
    let mut arguments = classes::as_script(arguments.into_iter().collect()).map_err(Unparsed::NoClass)?;
    let caller = by_script_name(&mut arguments)?;
    let profile = common::take_profile(&mut arguments);
    let command = help::grouped(Arguments::command());
    dashes::double(&command, &mut arguments);
    verbs::into_options(&command, &mut arguments);
    let chosen =
        common::apply_profile(&command, &mut arguments, profile.as_deref(), caller).map_err(Unparsed::Common)?;
    let is_tool = arguments.get(1).is_some_and(|first| !first.as_encoded_bytes().starts_with(b"-"));
    let matches = command.try_get_matches_from(arguments).map_err(|error| match error.kind() {
        ErrorKind::DisplayVersion if is_tool => Unparsed::ToolVersion,
        _ => Unparsed::Usage(error),
    })?;
    let common = Common::read(&matches, chosen, caller).map_err(Unparsed::Common)?;
    Ok(Arguments { common, ..Arguments::from_arg_matches(&matches).map_err(Unparsed::Usage)? })
}

/// Prints a usage error, the help text or a version. Usage errors exit with 1, as Kafka's tools do.
pub(crate) fn report(unparsed: &Unparsed) -> ExitCode {
    match unparsed {
        Unparsed::Usage(error) => {
            // Nothing is left to tell the user when even the terminal refuses the text.
            drop(error.print());
            if error.use_stderr() { ExitCode::FAILURE } else { ExitCode::SUCCESS }
        }
        Unparsed::ToolVersion => {
            output::line(format_args!("{KAFKA_VERSION} (ottla {})", env!("CARGO_PKG_VERSION")));
            ExitCode::SUCCESS
        }
        Unparsed::NoClass(text) => {
            output::note(text);
            ExitCode::FAILURE
        }
        Unparsed::Common(failure) => {
            output::note(failure);
            ExitCode::FAILURE
        }
        Unparsed::NoTool(script) => {
            let known: Vec<&str> = SCRIPTS.iter().map(|(name, ..)| *name).collect();
            output::note(format_args!(
                "{script} is a link to ottla {}, which does not have this tool. It has {}.",
                env!("CARGO_PKG_VERSION"),
                known.join(", ")
            ));
            ExitCode::FAILURE
        }
    }
}

/// Puts the subcommand in when the program was called by the name of one of Kafka's scripts.
fn by_script_name(arguments: &mut Vec<OsString>) -> Result<Caller, Unparsed> {
    let name = arguments.first().and_then(|first| Path::new(first).file_name()).and_then(|name| name.to_str());
    let script = name.map(|name| name.strip_suffix(".sh").unwrap_or(name)).unwrap_or_default();
    if let Some((_, command, _)) = SCRIPTS.iter().find(|(known, ..)| script == *known) {
        // A usage line then shows `ottla topics`, which can be typed, instead of `kafka-topics.sh topics`.
        arguments.splice(..1, ["ottla"].into_iter().chain(command.split(' ')).map(OsString::from));
        return Ok(Caller::Script);
    }
    if SCRIPT_FAMILIES.iter().any(|family| script.starts_with(family)) {
        return Err(Unparsed::NoTool(name.unwrap_or_default().to_owned()));
    }
    Ok(Caller::Ottla)
}

#[cfg(test)]
mod tests {
    use super::{Arguments, Command, Tool, Unparsed, parse};
    use clap::CommandFactory;
    use std::ffi::OsString;

    fn tried(line: &str) -> Result<Arguments, Unparsed> {
        parse(line.split(' ').map(OsString::from))
    }

    fn parsed(line: &str) -> Arguments {
        tried(line).unwrap()
    }

    #[test]
    fn the_declarations_hold_together() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_names_of_kafkas_scripts_choose_the_tool() {
        let topics = parsed("/opt/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092");
        assert!(matches!(topics.command, Some(Command::Tool(Tool::Topics(_)))));
        assert!(matches!(parsed("kafka-server-start server.properties").command, Some(Command::Server(_))));
        assert!(matches!(parsed("kafka-server-start.sh -daemon server.properties").command, Some(Command::Server(_))));
        assert!(matches!(parsed("kafka-server-stop.sh --node-id=1").command, Some(Command::ServerStop(_))));
    }

    #[test]
    fn a_script_without_a_tool_starts_nothing() {
        for script in ["kafka-no-such-tool.sh", "/opt/kafka/bin/kafka-jmx.sh --one-time true", "connect-plugin-path.sh"]
        {
            assert!(matches!(tried(script), Err(Unparsed::NoTool(_))), "{script}");
        }
    }

    #[test]
    fn every_tool_tells_kafkas_version() {
        for tool in ["kafka-topics.sh --version", "kafka-server-start.sh --version", "ottla dump-log --version"] {
            assert!(matches!(tried(tool), Err(Unparsed::ToolVersion)), "{tool}");
        }
        assert!(matches!(tried("ottla --version"), Err(Unparsed::Usage(_))));
    }

    #[test]
    fn options_without_a_command_start_a_broker() {
        let start = parsed("ottla --listen 0.0.0.0:9092");
        assert!(start.command.is_none());
        assert_eq!(start.quick.listen, "0.0.0.0:9092");
        assert!(parsed("ottla").command.is_none());
        assert!(matches!(parsed("ottla start --durable").command, Some(Command::Start(start)) if start.durable));
    }
}
