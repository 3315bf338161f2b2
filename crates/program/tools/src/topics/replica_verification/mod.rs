//! `ottla replica-verification`: compares the committed records of all replicas, and ends.

mod compare;
mod reader;

use crate::connection::Bootstrap;
use crate::failure::{Failure, While};
use crate::output;
use crate::when::now_ms;
use ottla_client::admin::{Configs, PartitionDescription, Topics};
use ottla_client::{Admin, TopicPartition, Wait, pipelined};
use ottla_java::pattern::Pattern;
use reader::{ReplicaProblem, ReplicaReader};

/// The partitions that are compared side by side. Each holds one fetch of every replica.
const PARTITIONS_AT_ONCE: usize = 32;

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

/// What the brokers may remove from a topic, each at its own time.
struct CleanupPolicy {
    is_compacted: bool,
    /// Retention may have deleted records with timestamps up to this one.
    expired_until_ms: i64,
}

impl CleanupPolicy {
    fn of<'a>(setting: impl Fn(&str) -> Option<&'a str>) -> CleanupPolicy {
        let policy = setting("cleanup.policy").unwrap_or("delete");
        let limit = |name| setting(name)?.parse::<i64>().ok().filter(|limit| *limit >= 0 && policy.contains("delete"));
        let expired_until_ms = match (limit("retention.bytes"), limit("retention.ms")) {
            (Some(_), _) => i64::MAX,
            (None, Some(ms)) => now_ms().saturating_sub(ms),
            (None, None) => i64::MIN,
        };
        CleanupPolicy { is_compacted: policy.contains("compact"), expired_until_ms }
    }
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
    let mut topics = Vec::new();
    for topic in admin.list(Topics::all()).wait()? {
        if pattern.matches(&topic.name).during(|| format!("match the topic {}", topic.name))? {
            topics.push(topic);
        }
    }
    let mut policies = Vec::new();
    for settings in pipelined(topics.iter().map(|topic| admin.describe(Configs::topic(&topic.name)))).wait() {
        let settings = settings?;
        policies.push(CleanupPolicy::of(|name| settings.iter().find(|it| it.name == name)?.value.as_deref()));
    }
    let mut partitions = Vec::new();
    for (topic, policy) in topics.iter().zip(&policies) {
        partitions
            .extend(topic.partitions.iter().map(|it| (TopicPartition::new(&topic.name, it.partition), it, policy)));
    }
    let mut outcomes = Vec::new();
    for some in partitions.chunks(PARTITIONS_AT_ONCE) {
        std::thread::scope(|scope| {
            let threads = Vec::from_iter(
                some.iter().map(|(name, partition, policy)| scope.spawn(|| verify(&admin, name, partition, policy))),
            );
            for ((name, ..), thread) in some.iter().zip(threads) {
                let outcome = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
                outcomes.push(outcome.inspect_err(|problem| output::line(format_args!("{name}: {problem}"))));
            }
        });
    }
    if outcomes.is_empty() { Err(Failure::new(format!("no topic matches {text:?}"))) } else { Ok(outcomes) }
}

fn verify(
    admin: &Admin,
    name: &TopicPartition,
    partition: &PartitionDescription,
    policy: &CleanupPolicy,
) -> Result<(), ReplicaProblem> {
    let (mut in_sync, absent): (Vec<_>, Vec<_>) = partition
        .replicas
        .iter()
        .copied()
        .partition(|id| partition.isr.contains(id) && !partition.offline.contains(id));
    in_sync.sort_unstable();
    let mut readers: Vec<_> =
        in_sync.iter().map(|id| ReplicaReader::open(admin, name, *id)).collect::<Result<_, _>>()?;
    if let Some(leader) = partition.leader {
        skip_deleted(&mut readers, ReplicaReader::open(admin, name, leader)?, policy)?;
    }
    if policy.is_compacted { compare::tables(&mut readers) } else { compare::records(&mut readers) }?;
    match absent.first() {
        None => Ok(()),
        Some(broker) if partition.offline.contains(broker) => Err(ReplicaProblem::Offline(*broker)),
        Some(broker) => Err(ReplicaProblem::OutOfSync(*broker)),
    }
}

/// Skips the records that the leader has deleted, and the expired ones that a follower has deleted. A follower that starts even
/// later has lost segments, which the comparison then finds.
fn skip_deleted(
    readers: &mut [ReplicaReader<'_>],
    mut leader: ReplicaReader<'_>,
    policy: &CleanupPolicy,
) -> Result<(), ReplicaProblem> {
    let mut start = readers.iter().map(|reader| reader.next).fold(leader.next, i64::max);
    while let Some(record) = leader.next_before(start)? {
        if record.timestamp > policy.expired_until_ms {
            start = record.offset;
        }
    }
    for reader in readers {
        reader.next = reader.next.max(start);
    }
    Ok(())
}
