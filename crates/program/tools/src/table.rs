//! The only list of the tools. A tool is a module with `Arguments` and `run`, and a row here.

use crate::failure::Failure;
use crate::{access, backups, cluster, groups, mirrors, output, records, terminal, topics};

macro_rules! tools {
    ($($(#[$help:meta])+ $name:ident => $folder:ident::$module:ident,)+) => {
        /// A tool with its arguments.
        #[derive(clap::Subcommand, Debug)]
        pub enum Tool {
            $($(#[$help])+ $name(Box<$folder::$module::Arguments>),)+
        }

        /// Runs a tool to its end.
        pub fn run(tool: &Tool) -> Result<(), Failure> {
            warn_of_debug_build(tool);
            match tool {
                $(Tool::$name(arguments) => {
                    prepare_output(stringify!($folder));
                    $folder::$module::run(arguments)
                })+
            }
        }
    };
}

fn prepare_output(folder: &str) {
    if folder == "records" {
        output::end_with_reader();
    }
}

fn warn_of_debug_build(tool: &Tool) {
    use Tool::{ConsumerPerfTest, E2eLatency, ProducerPerfTest, ShareConsumerPerfTest};
    let measures = matches!(tool, ConsumerPerfTest(_) | E2eLatency(_) | ProducerPerfTest(_) | ShareConsumerPerfTest(_));
    if let Some(warning) = output::DEBUG_BUILD.filter(|_| measures) {
        output::note(format_args!("This build is {warning}."));
    }
}

tools! {
    /// Create, list, describe, alter and delete topics.
    Topics => topics::topic_command,
    /// Print the Iceberg tables of topics: their delay, their files, and why one has stopped.
    Tables => topics::tables,
    /// Let a cluster that was started from a copy of its disks own its object stores.
    TakeOver => cluster::take_over,
    /// Analyze transactions, and recover from those that hang.
    Transactions => topics::transactions,
    /// Print the offsets of partitions at a time.
    GetOffsets => topics::get_offsets,
    /// Delete the records of partitions below an offset.
    DeleteRecords => topics::delete_records,
    /// Elect new leaders for partitions.
    LeaderElection => topics::leader_election,
    /// Move replicas between brokers and log directories.
    ReassignPartitions => topics::reassign_partitions,
    /// Compare what a consumer with read_committed gets from each replica.
    ReplicaVerification => topics::replica_verification,

    /// Print the records of topics, decoded and filtered, as text, JSON or CSV.
    Consume => terminal::consume,
    /// Write lines, JSON or CSV to a topic, encoded with its schema.
    Produce => terminal::produce,
    /// Run SQL on topics, and store queries that keep running.
    Sql => terminal::sql,
    /// List, show, register, check and delete the schemas of a registry, and set their compatibility.
    Schemas => terminal::subjects,
    /// List, validate, apply, pause, stop, restart and delete connectors, and move their offsets.
    Connectors => terminal::connectors,
    /// Keep the address and the login of a cluster under a name, for --profile.
    Profile => terminal::profile,

    /// Send lines from standard input to a topic.
    ConsoleProducer => records::console_producer,
    /// Print the records of a topic.
    ConsoleConsumer => records::console_consumer,
    /// Print the records of a topic as a member of a share group.
    ConsoleShareConsumer => records::console_share_consumer,
    /// Measure how fast a share group reads records.
    ShareConsumerPerfTest => records::share_consumer_perf_test,
    /// Read as a member of a share group and print what happens as lines of JSON.
    VerifiableShareConsumer => records::verifiable_share_consumer,
    /// Print log segments, indexes, snapshots and metadata.
    DumpLog => records::dump_log,
    /// Measure how fast records are read.
    ConsumerPerfTest => records::consumer_perf_test,
    /// Measure how long records take from a producer to a consumer.
    E2eLatency => records::e2e_latency,
    /// Measure how fast records are taken.
    ProducerPerfTest => records::producer_perf_test,
    /// Read as a member of a group and print what happens as lines of JSON.
    VerifiableConsumer => records::verifiable_consumer,
    /// Send increasing numbers and print which were acknowledged, as lines of JSON.
    VerifiableProducer => records::verifiable_producer,

    /// List, describe and delete consumer groups, and move their offsets.
    ConsumerGroups => groups::consumer_groups,
    /// List, describe, inspect and delete share groups, move their offsets, and send their dead letters back.
    ShareGroups => groups::share_groups,
    /// List groups of every type.
    Groups => groups::groups_command,
    /// Set a Streams application back, so that it reads its input again.
    StreamsApplicationReset => groups::streams_application_reset,
    /// List, describe and delete streams groups, and move their offsets.
    StreamsGroups => groups::streams_groups,

    /// Print which versions of each API the brokers serve.
    BrokerApiVersions => cluster::broker_api_versions,
    /// List, describe, alter and delete subscriptions to the metrics of clients.
    ClientMetrics => cluster::client_metrics,
    /// Print the id, nodes and versions of a cluster, and unregister nodes.
    Cluster => cluster::cluster_tool,
    /// Describe and alter the settings of topics, brokers, users, clients and groups.
    Configs => cluster::configs,
    /// Describe, upgrade, downgrade and disable features.
    Features => cluster::features,
    /// Print the size of each replica in the log directories of brokers.
    LogDirs => cluster::log_dirs,
    /// Describe the quorum of controllers, and add and remove its voters.
    MetadataQuorum => cluster::metadata_quorum,
    /// Plan and make moves that even out replicas, disk use, leaders and traffic between brokers.
    Balance => cluster::balance,
    /// Move all leaders and replicas off a broker, so that it can be switched off.
    Drain => cluster::drain,
    /// Say what needs the operator: ends with 0 if nothing does, 1 if something does, and 2 if that is unknown.
    Health => cluster::health,
    /// Say why a topic or a partition is under-replicated, offline or moving, and what to do.
    Explain => cluster::explain,
    /// Say where the time of requests goes, and what to do about it.
    WhySlow => cluster::why_slow,

    /// Keep a running cluster in a bucket or a directory; list and verify that backup.
    Backup => backups::backup,
    /// Bring a topic or a whole cluster back from a backup, as of a time and at the same offsets.
    Restore => backups::restore,
    /// Copy another cluster into this one, and switch to it without loss.
    Migrate => mirrors::migrate,
    /// Keep read-only copies of the topics of another cluster, and make them writable.
    ClusterMirrors => mirrors::cluster_mirrors,
    /// Print the mirrors that replace the flows of MirrorMaker's mm2.properties.
    ConnectMirrorMaker => mirrors::mirror_maker,

    /// Add, remove and list access control lists.
    Acls => access::acls,
    /// Create, renew, expire and describe delegation tokens.
    DelegationTokens => access::delegation_tokens,
}

#[cfg(test)]
mod tests {
    use crate::common::READINGS;
    use clap::{Command, Subcommand};

    #[test]
    fn each_action_that_lists_or_describes_takes_json() {
        for tool in super::Tool::augment_subcommands(Command::new("ottla")).get_subcommands() {
            let options = tool.get_arguments().filter_map(|option| Some(format!("--{}", option.get_long()?)));
            let actions = options.chain(tool.get_subcommands().map(|action| action.get_name().to_owned()));
            for action in
                actions.filter(|it| matches!(it.trim_start_matches('-').split('-').next(), Some("list" | "describe")))
            {
                let is_listed =
                    READINGS.iter().any(|(name, known)| *name == tool.get_name() && known.contains(&&*action));
                assert!(is_listed, "{tool} {action} needs a row in READINGS");
            }
        }
    }
}
