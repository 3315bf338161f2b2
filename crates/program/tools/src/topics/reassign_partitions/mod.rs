//! `ottla reassign-partitions`: moves replicas between brokers and log directories, as `kafka-reassign-partitions` does.

mod execute;
mod generate;
mod moves;
mod plan;
mod state;
mod throttle;
mod verify;

use super::partition_file;
use crate::connection::{Connection, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::RequestError;

/// Move replicas between brokers and log directories.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Propose where the replicas of topics could go, and do nothing.
    #[arg(long)]
    generate: bool,
    /// Begin to move replicas as --reassignment-json-file says.
    #[arg(long)]
    execute: bool,
    /// Print whether the moves are done; if so, remove their throttles.
    #[arg(long)]
    verify: bool,
    /// Cancel moves.
    #[arg(long)]
    cancel: bool,
    /// List the partitions that are moving.
    #[arg(long)]
    list: bool,
    /// The replicas of partitions, `{"partitions":[{"topic":"foo","partition":1,"replicas":[1,2],"log_dirs":["any","/d"]}],"version":1}`;
    /// log_dirs may be left out.
    #[arg(long)]
    reassignment_json_file: Option<String>,
    /// The topics of --generate, `{"topics":[{"topic":"foo"}],"version":1}`.
    #[arg(long)]
    topics_to_move_json_file: Option<String>,
    /// The brokers that --generate may choose, `0,1,2`.
    #[arg(long)]
    broker_list: Option<String>,
    /// Leave racks out of account.
    #[arg(long)]
    disable_rack_aware: bool,
    /// Bytes per second between brokers at most.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    throttle: i64,
    /// Bytes per second between log directories at most.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    replica_alter_log_dirs_throttle: i64,
    /// How long a move between log directories may take to begin, in milliseconds.
    #[arg(long, default_value_t = 10_000)]
    timeout: u64,
    /// Begin although other partitions are moving; also changes their throttle.
    #[arg(long)]
    additional: bool,
    /// Leave the throttles as they are.
    #[arg(long)]
    preserve_throttles: bool,
    /// Refuse to change the number of replicas.
    #[arg(long)]
    disallow_replication_factor_change: bool,
}

/// How an action ends that does not end well. Kafka's tool prints either on standard output.
enum Ended {
    /// The text says all.
    Terse(String),
    /// An exception, which is printed after `Error: `.
    Error(String),
}

impl From<RequestError> for Ended {
    fn from(error: RequestError) -> Ended {
        Trouble::from(error).into()
    }
}

impl From<Trouble> for Ended {
    fn from(trouble: Trouble) -> Ended {
        Ended::Error(trouble.to_string())
    }
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Ended {
        Ended::Error(failure.to_string())
    }
}

/// Does what the one action option says.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    act(arguments).map_err(|ended| {
        match ended {
            Ended::Terse(text) => output::problem(text),
            Ended::Error(text) => output::problem(format_args!("Error: {text}")),
        }
        Failure::silent()
    })
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let read = |path: &Option<String>| partition_file::text(path.as_deref().unwrap_or_default());
    if arguments.list {
        state::print_moving(&arguments.connection.open()?)
    } else if arguments.generate {
        let topics = generate::topics(&read(&arguments.topics_to_move_json_file)?)?;
        let brokers = generate::brokers(arguments.broker_list.as_deref().unwrap_or_default())?;
        generate::run(&arguments.connection.open()?, &topics, &brokers, !arguments.disable_rack_aware)
    } else {
        let plan = plan::Plan::parse(&read(&arguments.reassignment_json_file)?)?;
        if arguments.verify {
            verify::run(&arguments.connection.open()?, &plan, arguments.preserve_throttles)
        } else if arguments.cancel {
            execute::cancel(&arguments.connection.open()?, &plan, arguments)
        } else {
            plan.check()?;
            execute::run(&arguments.connection.open()?, &plan, arguments)
        }
    }
}

impl Arguments {
    /// Refuses what does not belong to the action, in the words of Kafka's tool.
    fn check(&self) -> Result<(), Failure> {
        let actions = [
            ("generate", self.generate),
            ("execute", self.execute),
            ("verify", self.verify),
            ("cancel", self.cancel),
            ("list", self.list),
        ];
        let mut chosen = actions.iter().filter(|(_, given)| *given);
        let (Some((action, _)), None) = (chosen.next(), chosen.next()) else {
            return Err(Failure::new(
                "Command must include exactly one action: --generate, --execute, --verify, --cancel, --list",
            ));
        };
        // Each option with whether it is there, the actions that need it and those that take it.
        let options: [(&str, bool, &[&str], &[&str]); 10] = [
            ("topics-to-move-json-file", self.topics_to_move_json_file.is_some(), &["generate"], &[]),
            ("broker-list", self.broker_list.is_some(), &["generate"], &[]),
            ("reassignment-json-file", self.reassignment_json_file.is_some(), &["execute", "verify", "cancel"], &[]),
            ("bootstrap-controller", self.connection.bootstrap_controller.is_some(), &[], &["cancel", "list"]),
            ("disable-rack-aware", self.disable_rack_aware, &[], &["generate"]),
            ("throttle", self.throttle >= 0, &[], &["execute"]),
            ("replica-alter-log-dirs-throttle", self.replica_alter_log_dirs_throttle >= 0, &[], &["execute"]),
            ("additional", self.additional, &[], &["execute"]),
            ("preserve-throttles", self.preserve_throttles, &[], &["verify", "cancel"]),
            ("disallow-replication-factor-change", self.disallow_replication_factor_change, &[], &["execute"]),
        ];
        for (option, given, needed, taken) in options {
            if !given && needed.contains(action) {
                return Err(Failure::new(format!("Missing required argument \"[{option}]\"")));
            }
            if given && !needed.contains(action) && !taken.contains(action) {
                let text = format!("Option \"[{option}]\" can't be used with action \"[{action}]\"");
                return Err(Failure::new(text));
            }
        }
        Ok(())
    }
}
