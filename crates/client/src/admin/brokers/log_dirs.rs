//! Log directories of brokers, and moving replicas between them.

use crate::admin::brokers::Brokers;
use crate::admin::{Admin, Alter, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::partition::TopicPartition;
use ottla_messages::alter_replica_log_dirs::{AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest};
use ottla_messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResult};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;

/// The log directories of brokers.
#[derive(Clone, Debug)]
pub struct LogDirs {
    /// None for all brokers.
    brokers: Option<Vec<BrokerId>>,
}

/// A log directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogDir {
    /// Its path on the broker's machine.
    pub path: String,
    /// Why the broker cannot use it.
    pub error: Option<ErrorCode>,
    /// Size of its disk, None if the broker does not tell.
    pub total_bytes: Option<i64>,
    /// Free space of its disk, None if the broker does not tell.
    pub usable_bytes: Option<i64>,
    /// Replicas in it.
    pub replicas: Vec<ReplicaSize>,
}

/// A replica in a log directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaSize {
    /// The partition.
    pub place: TopicPartition,
    /// Bytes of its segments.
    pub bytes: i64,
    /// Offsets between its end and the high watermark, or the end of the replica that it is to replace.
    pub offset_lag: i64,
    /// Whether it is to replace a replica in another directory of the same broker.
    pub is_future: bool,
}

/// A replica on a broker, to be moved.
#[derive(Clone, Debug)]
pub struct Replica {
    place: TopicPartition,
    broker: BrokerId,
    dir: String,
}

impl LogDirs {
    /// The log directories of all brokers.
    #[must_use]
    pub fn all() -> LogDirs {
        LogDirs { brokers: None }
    }

    /// The log directories of these brokers.
    pub fn of(brokers: impl IntoIterator<Item = BrokerId>) -> LogDirs {
        LogDirs { brokers: Some(brokers.into_iter().collect()) }
    }
}

impl Replica {
    /// The replica of a partition on `broker`, which is to be in the log directory `dir`.
    pub fn of(place: TopicPartition, broker: BrokerId, dir: impl Into<String>) -> Replica {
        Replica { place, broker, dir: dir.into() }
    }
}

impl Describe for LogDirs {
    type Description = BTreeMap<BrokerId, Result<Vec<LogDir>, RequestError>>;

    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let brokers = match self.brokers {
            Some(brokers) => brokers,
            None => admin.list(Brokers::all()).await?.iter().map(|broker| broker.id).collect(),
        };
        let mut dirs = BTreeMap::new();
        for broker in brokers {
            dirs.insert(broker, dirs_of(admin, broker).await);
        }
        Ok(dirs)
    }
}

async fn dirs_of(admin: &Admin, broker: BrokerId) -> Result<Vec<LogDir>, RequestError> {
    let reply = admin.ask(&Route::Broker(broker), &DescribeLogDirsRequest { topics: None }).await?;
    let response = read(&reply)?;
    // Every broker has a log directory. Before Kafka 3.2, the response has no error code, and a refusal is an empty list.
    let is_refused = response.error_code == 0 && response.results.is_empty();
    let code = if is_refused { ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code() } else { response.error_code };
    item(format_args!("log directories of broker {broker}"), code, None)?;
    Ok(response.results.iter().map(log_dir).collect())
}

fn log_dir(dir: &DescribeLogDirsResult<'_>) -> LogDir {
    let mut replicas = Vec::new();
    for topic in &dir.topics {
        replicas.extend(topic.partitions.iter().map(|replica| ReplicaSize {
            place: TopicPartition::new(topic.name.as_ref(), replica.partition_index),
            bytes: replica.partition_size,
            offset_lag: replica.offset_lag,
            is_future: replica.is_future_key,
        }));
    }
    LogDir {
        path: dir.log_dir.to_string(),
        error: Some(ErrorCode::from_code(dir.error_code)).filter(|code| code.is_error()),
        total_bytes: Some(dir.total_bytes).filter(|bytes| *bytes >= 0),
        usable_bytes: Some(dir.usable_bytes).filter(|bytes| *bytes >= 0),
        replicas,
    }
}

impl Alter for Replica {
    type Altered = ();

    /// Ends when the broker has begun to copy. [`LogDirs`] shows how far it is.
    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        let topic =
            AlterReplicaLogDirTopic { name: self.place.topic.as_str().into(), partitions: vec![self.place.partition] };
        let dirs = vec![AlterReplicaLogDir { path: self.dir.as_str().into(), topics: vec![topic] }];
        let reply = admin.ask(&Route::Broker(self.broker), &AlterReplicaLogDirsRequest { dirs }).await?;
        let response = read(&reply)?;
        let subject = format!("replica of {} on broker {}", self.place, self.broker);
        let result = response.results.iter().flat_map(|topic| &topic.partitions).next();
        item(&subject, result.ok_or_else(|| missing(&subject))?.error_code, None)
    }
}
