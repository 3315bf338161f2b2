//! `ottla replica-verification`: compares the committed records of all replicas, and ends.

mod compare;
mod reader;

use crate::connection::Bootstrap;
use crate::failure::{Failure, While};
use crate::output;
use ottla_client::admin::{Configs, PartitionDescription, Topics};
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_java::pattern::Pattern;
use reader::{ReplicaProblem, ReplicaReader};

const REPAIR: &str = "Brokers repair damaged batches themselves if another replica has them; see `ottla health`. Otherwise decide \
    which replica is right: the one that was down for long usually is not. Save the other one's directory, remove that replica with \
    `ottla reassign-partitions`, and then add it again.";

/// Compare what a consumer with read_committed gets from each replica.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", |option| option.alias("broker-list")))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Only topics that this regular expression matches. All their records are read from every replica.
    #[arg(long, visible_alias = "topic", default_value = ".*")]
    topics_include: String,
}

/// Prints the first problem of each partition. Fails with 1 if replicas differ, and otherwise with 2 if some were not compared.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let outcomes = verify_topics(arguments).map_err(|failure| failure.with_code(2))?;
    let equal = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    let unknown =
        outcomes.iter().filter(|outcome| outcome.as_ref().is_err_and(ReplicaProblem::is_inconclusive)).count();
    let different = outcomes.len() - equal - unknown;
    output::line(format_args!("Partitions: {equal} equal, {different} different, {unknown} not fully compared."));
    if different > 0 {
        output::line(REPAIR);
        return Err(Failure::silent());
    }
    if unknown > 0 { Err(Failure::silent().with_code(2)) } else { Ok(()) }
}

fn verify_topics(arguments: &Arguments) -> Result<Vec<Result<(), ReplicaProblem>>, Failure> {
    let text = &arguments.topics_include;
    let pattern = Pattern::new(text).during(|| format!("read {text:?} as a regular expression"))?;
    let admin = arguments.bootstrap.admin()?;
    let mut outcomes = Vec::new();
    for topic in admin.list(Topics::all()).wait()? {
        if !pattern.matches(&topic.name).during(|| format!("match the topic {}", topic.name))? {
            continue;
        }
        let settings = admin.describe(Configs::topic(&topic.name)).wait()?;
        let policy =
            settings.iter().find(|setting| setting.name == "cleanup.policy").and_then(|it| it.value.as_deref());
        let compare =
            if policy.is_some_and(|policy| policy.contains("compact")) { compare::tables } else { compare::records };
        for partition in &topic.partitions {
            let name = TopicPartition::new(topic.name.as_str(), partition.partition);
            let outcome = verify(&admin, &name, partition, compare);
            outcomes.push(outcome.inspect_err(|problem| output::line(format_args!("{name}: {problem}"))));
        }
    }
    if outcomes.is_empty() { Err(Failure::new(format!("no topic matches {text:?}"))) } else { Ok(outcomes) }
}

fn verify(
    admin: &Admin,
    name: &TopicPartition,
    partition: &PartitionDescription,
    compare: fn(&mut [ReplicaReader<'_>]) -> Result<(), ReplicaProblem>,
) -> Result<(), ReplicaProblem> {
    let (mut in_sync, absent): (Vec<_>, Vec<_>) = partition
        .replicas
        .iter()
        .copied()
        .partition(|id| partition.isr.contains(id) && !partition.offline.contains(id));
    in_sync.sort_unstable();
    compare(&mut ReplicaReader::at_common_start(admin, name, &in_sync)?)?;
    absent.first().map_or(Ok(()), |broker| Err(ReplicaProblem::OutOfSync(*broker)))
}
