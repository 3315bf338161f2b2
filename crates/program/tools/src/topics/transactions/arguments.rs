//! Options of `ottla transactions`, as `kafka-transactions` names them.

use crate::connection::{Bootstrap, required};

/// Analyze transactions, and recover from those that hang.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", required))]
pub struct Arguments {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    #[command(subcommand)]
    pub(super) command: Command,
}

/// What to do.
#[derive(clap::Subcommand, Debug)]
pub(super) enum Command {
    /// List transactions.
    List(List),
    /// Describe the state of an active transactional id.
    Describe(Describe),
    /// Describe the states of active producers of a partition.
    DescribeProducers(DescribeProducers),
    /// Abort a hanging transaction (requires administrative privileges).
    Abort(Abort),
    /// Find hanging transactions.
    FindHanging(FindHanging),
    /// Abort the ongoing transaction of a transactional id (requires administrative privileges).
    #[command(name = "forceTerminateTransaction", alias = "force-terminate")]
    ForceTerminateTransaction(ForceTerminate),
}

#[derive(clap::Args, Debug)]
pub(super) struct List {
    /// Only transactions that have been running for longer than so many ms; all if it is negative.
    #[arg(long, allow_negative_numbers = true)]
    pub(super) duration_filter: Option<i64>,
    /// Only transactional ids that match this regular expression.
    #[arg(long)]
    pub(super) transactional_id_pattern: Option<String>,
}

#[derive(clap::Args, Debug)]
pub(super) struct Describe {
    /// The transactional id.
    #[arg(long)]
    pub(super) transactional_id: String,
}

#[derive(clap::Args, Debug)]
pub(super) struct DescribeProducers {
    /// Id of the broker whose replica is described; the leader without it.
    #[arg(long)]
    pub(super) broker_id: Option<i32>,
    /// The topic.
    #[arg(long)]
    pub(super) topic: String,
    /// The partition.
    #[arg(long)]
    pub(super) partition: i32,
}

#[derive(clap::Args, Debug)]
pub(super) struct Abort {
    /// The topic.
    #[arg(long)]
    pub(super) topic: String,
    /// The partition.
    #[arg(long)]
    pub(super) partition: i32,
    /// Offset at which the transaction begins.
    #[arg(long)]
    pub(super) start_offset: Option<i64>,
    /// Producer id; for brokers older than 3.0, with the epochs.
    #[arg(long)]
    pub(super) producer_id: Option<i64>,
    /// Producer epoch.
    #[arg(long)]
    pub(super) producer_epoch: Option<i16>,
    /// Coordinator epoch.
    #[arg(long, allow_negative_numbers = true)]
    pub(super) coordinator_epoch: Option<i32>,
}

#[derive(clap::Args, Debug)]
pub(super) struct FindHanging {
    /// Id of the broker to search.
    #[arg(long)]
    pub(super) broker_id: Option<i32>,
    /// Longest transaction timeout in minutes: only older transactions can hang.
    #[arg(long, default_value_t = 15)]
    pub(super) max_transaction_timeout: i32,
    /// Only this topic (required with `--partition`).
    #[arg(long)]
    pub(super) topic: Option<String>,
    /// Only this partition.
    #[arg(long)]
    pub(super) partition: Option<i32>,
}

#[derive(clap::Args, Debug)]
pub(super) struct ForceTerminate {
    /// The transactional id.
    #[arg(long = "transactionalId", alias = "transactional-id")]
    pub(super) transactional_id: String,
}
