//! The requests that moves need, and the admin client that sends them.

use crate::error::Error;
use ottla_client::admin::{
    Acl, AclFilter, Broker, Brokers, Configs, Election, LogDir, LogDirs, Pattern, Reassignment, Reassignments,
    ReplicaLog, ReplicaLogDescription, Replicas, ResourceKind, Setting, Topic, TopicDescription, Topics,
};
use ottla_client::{Admin, RequestError, TopicPartition, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The end of a topic name that no rule is expected to mention.
const UNNAMED: &str = "ottla-any-other-topic";

/// What has settings.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Owner {
    /// A topic.
    Topic(String),
    /// A broker.
    Broker(BrokerId),
}

/// A change of a setting, which is named first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Edit {
    /// Gives it a value.
    Set(&'static str, String),
    /// Removes its value.
    Unset(&'static str),
    /// Adds to its list.
    Append(&'static str, String),
    /// Removes from its list.
    Subtract(&'static str, String),
}

/// A cluster, and the time that passes in it. A topic or broker that is gone has no settings and no log directories, and
/// changes to it succeed. Every call blocks, and fails if the cluster refuses or does not respond.
pub trait Cluster {
    /// Returns the registered brokers.
    fn brokers(&self) -> Result<Vec<Broker>, RequestError>;
    /// Returns all topics, sorted by name.
    fn topics(&self) -> Result<Vec<TopicDescription>, RequestError>;
    /// Returns whether the user may describe every topic, so that [`Cluster::topics`] leaves none out.
    fn shows_all_topics(&self) -> Result<bool, RequestError>;
    /// Returns the brokers outside of the ISR that may lead a partition without loss (KIP-966), then those that last could.
    fn eligible(&self, place: &TopicPartition) -> Result<Vec<BrokerId>, RequestError>;
    /// Returns what a broker holds of a partition. It fails if the broker or the partition is gone.
    fn replica_log(&self, place: &TopicPartition, broker: BrokerId) -> Result<ReplicaLogDescription, RequestError>;
    /// Returns the reassignments under way.
    fn moving(&self) -> Result<BTreeMap<TopicPartition, Reassignment>, RequestError>;
    /// Returns the log directories of a broker.
    fn log_dirs(&self, broker: BrokerId) -> Result<Vec<LogDir>, RequestError>;
    /// Returns the settings of each owner, in the same order.
    fn settings(&self, owners: &[Owner]) -> Result<Vec<Vec<Setting>>, RequestError>;
    /// Changes settings, all or none.
    fn edit(&self, owner: &Owner, edits: &[Edit]) -> Result<(), RequestError>;
    /// Begins reassignments, or cancels those without brokers. Returns the partitions that were refused.
    fn reassign(&self, targets: &[(&TopicPartition, &[BrokerId])]) -> Result<Refused, RequestError>;
    /// Elects the preferred leaders that are in sync.
    fn elect(&self, places: &[TopicPartition]) -> Result<(), RequestError>;
    /// Waits, or returns [`Error::Stopped`] as soon as the user asks for the end.
    fn pause(&self, time: Duration) -> Result<(), Error>;
}

type Refused = Vec<(TopicPartition, RequestError)>;

/// A cluster behind an admin client.
pub struct Remote<'a> {
    /// The client. It needs a runtime on other threads, because calls block this one.
    pub admin: Admin,
    /// Waits for the time, unless the user asks for the end; returns whether the user has.
    pub is_stopped_within: &'a dyn Fn(Duration) -> bool,
}

impl Cluster for Remote<'_> {
    fn brokers(&self) -> Result<Vec<Broker>, RequestError> {
        match self.admin.list(Brokers::all().with_fenced()).wait() {
            // Kafka before 4.0 does not list fenced brokers.
            Err(error) if !error.may_pass() => self.admin.list(Brokers::all()).wait(),
            listed => listed,
        }
    }

    fn topics(&self) -> Result<Vec<TopicDescription>, RequestError> {
        self.admin.list(Topics::all()).wait()
    }

    /// Brokers check the right before the existence. Only rules tell names apart, so one name for each rule and one without a
    /// rule stand for all.
    fn shows_all_topics(&self) -> Result<bool, RequestError> {
        let rules = match self.admin.list(AclFilter::all().kind(ResourceKind::Topic)).wait() {
            Err(error) if error.code() == Some(ErrorCode::SECURITY_DISABLED) => return Ok(true),
            rules => rules?,
        };
        let mut names: BTreeSet<String> = rules.iter().map(name_under).chain([UNNAMED.to_owned()]).collect_tree();
        for topic in self.topics()? {
            names.remove(&topic.name);
        }
        for described in pipelined(names.into_iter().map(|name| self.admin.describe(Topic::named(name)))).wait() {
            match described {
                Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => return Ok(false),
                Err(error) if error.code().is_none() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(true)
    }

    fn eligible(&self, place: &TopicPartition) -> Result<Vec<BrokerId>, RequestError> {
        let partitions = self.admin.describe(Topic::named(&place.topic)).wait()?.partitions;
        let found = partitions.into_iter().filter(|partition| partition.partition == place.partition);
        Ok(found.flat_map(|partition| [partition.eligible, partition.last_eligible]).flatten().flatten().collect())
    }

    fn replica_log(&self, place: &TopicPartition, broker: BrokerId) -> Result<ReplicaLogDescription, RequestError> {
        self.admin.describe(ReplicaLog::of(place.clone(), broker)).wait()
    }

    fn moving(&self) -> Result<BTreeMap<TopicPartition, Reassignment>, RequestError> {
        self.admin.list(Reassignments::all()).wait()
    }

    fn log_dirs(&self, broker: BrokerId) -> Result<Vec<LogDir>, RequestError> {
        let described = self.admin.describe(LogDirs::of([broker])).wait()?.remove(&broker);
        unless_gone(described.unwrap_or(Ok(Vec::new())))
    }

    fn settings(&self, owners: &[Owner]) -> Result<Vec<Vec<Setting>>, RequestError> {
        let mut all = Vec::new();
        // Each broker gets a request of its own, so that one that is gone does not fail the others.
        for batch in owners.chunk_by(|left, right| matches!((left, right), (Owner::Topic(_), Owner::Topic(_)))) {
            let described = self.admin.describe(batch.iter().map(configs).collect::<Vec<_>>()).wait();
            for settings in described.unwrap_or_else(|error| vec![Err(error); batch.len()]) {
                all.push(unless_gone(settings)?);
            }
        }
        Ok(all)
    }

    fn edit(&self, owner: &Owner, edits: &[Edit]) -> Result<(), RequestError> {
        let changed = edits.iter().fold(configs(owner), |configs, edit| match edit {
            Edit::Set(name, value) => configs.set(name, value),
            Edit::Unset(name) => configs.unset(name),
            Edit::Append(name, values) => configs.append(name, values),
            Edit::Subtract(name, values) => configs.subtract(name, values),
        });
        unless_gone(self.admin.alter(changed).wait())
    }

    fn reassign(&self, targets: &[(&TopicPartition, &[BrokerId])]) -> Result<Refused, RequestError> {
        let replicas = targets.iter().fold(Replicas::default(), |all, (place, brokers)| match brokers {
            [] => all.stay((*place).clone()),
            brokers => all.and_of((*place).clone(), brokers.iter().copied()),
        });
        let results = self.admin.alter(replicas).wait()?;
        Ok(results.into_iter().filter_map(|(place, result)| Some((place, result.err()?))).collect())
    }

    fn elect(&self, places: &[TopicPartition]) -> Result<(), RequestError> {
        self.admin.create(Election::preferred().of(places.iter().cloned())).wait().map(drop)
    }

    fn pause(&self, time: Duration) -> Result<(), Error> {
        if (self.is_stopped_within)(time) { Err(Error::Stopped) } else { Ok(()) }
    }
}

/// Returns the name of a topic for which a rule holds.
fn name_under(rule: &Acl) -> String {
    match rule.name.as_str() {
        prefix if rule.pattern == Pattern::Prefixed => format!("{prefix}{UNNAMED}"),
        "*" => UNNAMED.to_owned(),
        name => name.to_owned(),
    }
}

fn configs(owner: &Owner) -> Configs {
    match owner {
        Owner::Topic(name) => Configs::topic(name),
        Owner::Broker(id) => Configs::broker(*id),
    }
}

fn unless_gone<T: Default>(result: Result<T, RequestError>) -> Result<T, RequestError> {
    let gone = [Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION), Some(ErrorCode::BROKER_NOT_AVAILABLE)];
    result.or_else(|error| if gone.contains(&error.code()) { Ok(T::default()) } else { Err(error) })
}
