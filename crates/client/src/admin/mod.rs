//! The admin client: five verbs, and a noun for each kind of thing in a cluster. A noun says what is meant, the verb what is
//! to become of it, and both together which result there is.

mod ask;
mod brokers;
mod configs;
mod groups;
mod hanging;
mod leaders;
mod topics;
mod transactions;
mod users;

pub use brokers::log_dirs::{LogDir, LogDirs, Replica, ReplicaSize};
pub use brokers::quorum::{Endpoint, Quorum, QuorumDescription, QuorumReplica, Voter};
pub use brokers::reassignments::{Reassignment, Reassignments, Replicas};
pub use brokers::replica_log::{EpochSpan, ReplicaLog, ReplicaLogDescription};
pub use brokers::timings::{RequestTimes, TimeSum, Timings, TimingsDescription};
pub use brokers::{Broker, Brokers, ClusterId, Registration};
pub use configs::documented::{Documented, DocumentedSetting};
pub use configs::features::{Downgrade, Feature, FeatureLevels, Features, Rehearsal};
pub use configs::versions::{ServedApi, Versions, VersionsDescription};
pub use configs::{ConfigKind, ConfigResources, Configs, Setting, SettingSource};
pub use groups::coordinators::Coordinator;
pub use groups::dead_letters::{
    DeadLetters, LeftOut, NotSent, Obstacle, RedriveError, RedriveProgress, SentBack, WhyNotSent,
};
pub use groups::lag::{Lag, PartitionLag};
pub use groups::members::Members;
pub use groups::offsets::Offsets;
pub use groups::pending::PendingOffsets;
pub use groups::share::{DeliveryState, ShareGroup, ShareOffset, ShareOffsets, ShareRange, ShareState};
pub use groups::streams::{
    StreamsGroup, StreamsGroupDescription, StreamsMemberDescription, Subtopology, TaskProgress, Tasks,
};
pub use groups::{Group, GroupDescription, GroupListing, Groups, MemberDescription};
pub use hanging::HangingTransactions;
pub use topics::elections::Election;
pub use topics::epochs::{EpochEnd, LogEpoch};
pub use topics::log_offsets::{At, LogOffset, LogOffsets};
pub use topics::pages::TopicPages;
pub use topics::positions::{Correction, PlannedOffset, Positions};
pub use topics::ranges::{RangeError, RangeReader};
pub use topics::records::Records;
pub use topics::true_ends::{LeaderDoubt, TrueEnd, TrueEnds};
pub use topics::{CreatedTopic, PartitionDescription, Topic, TopicDescription, Topics};
pub use transactions::{
    HangingTransaction, ProducerState, Producers, Transaction, TransactionDescription, TransactionListing, Transactions,
};
pub use users::acls::{Acl, AclFilter, Operation, Pattern, ResourceKind};
pub use users::authorized::{Authorized, Operations};
pub use users::quotas::{Quota, QuotaEntity, QuotaFilter};
pub use users::tokens::{NewToken, Token, TokenExpiry, Tokens};
pub use users::{ScramCredential, User, Users};

use crate::client::Client;
use crate::cluster::{Cluster, RequestError};
use crate::connection::{CallError, Reply};
use crate::partition::TopicPartition;
use ottla_host::BoxFuture;
use ottla_messages::api::Api;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// A result for each partition of a request.
pub type ByPartition<T> = BTreeMap<TopicPartition, Result<T, RequestError>>;

/// Sees and changes what a cluster has. Clones are cheap.
///
/// ```no_run
/// # async fn doc(client: ottla_client::Client) -> Result<(), ottla_client::RequestError> {
/// use ottla_client::admin::{Groups, Lag, Topic};
/// let admin = client.admin();
/// admin.create(Topic::named("orders").partitions(12).set("retention.ms", 604_800_000)).await?;
/// for group in admin.list(Groups::all()).await? {
///     let lag = admin.describe(Lag::of(&group.name)).await?;
///     println!("{} is {}, {} records behind", group.name, group.state, lag.iter().map(|lag| lag.records).sum::<i64>());
/// }
/// # Ok(()) }
/// ```
///
/// A single noun has one result. A `Vec` of nouns is one request, and has a result for each in the same order.
#[derive(Clone)]
pub struct Admin {
    client: Client,
}

impl Client {
    /// Returns the admin client, which shares connections and metadata with this.
    #[must_use]
    pub fn admin(&self) -> Admin {
        Admin { client: self.clone() }
    }
}

/// Nouns that can be listed.
pub trait List {
    /// What there is.
    type Found;
    /// Asks the cluster.
    fn list(self, admin: &Admin) -> impl Future<Output = Result<Self::Found, RequestError>> + Send;
}

/// Nouns that can be described.
pub trait Describe {
    /// What is known of it.
    type Description;
    /// Asks the cluster.
    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Self::Description, RequestError>> + Send;
}

/// Nouns that can be created.
pub trait Create {
    /// What has come of it.
    type Created;
    /// Asks the cluster.
    fn create(self, admin: &Admin) -> impl Future<Output = Result<Self::Created, RequestError>> + Send;
}

/// Nouns that can be altered.
pub trait Alter {
    /// What has come of it.
    type Altered;
    /// Asks the cluster.
    fn alter(self, admin: &Admin) -> impl Future<Output = Result<Self::Altered, RequestError>> + Send;
}

/// Nouns that can be deleted.
pub trait Delete {
    /// What has come of it.
    type Deleted;
    /// Asks the cluster.
    fn delete(self, admin: &Admin) -> impl Future<Output = Result<Self::Deleted, RequestError>> + Send;
}

impl Admin {
    /// Lists what there is of a kind.
    ///
    /// # Errors
    /// Brokers refuse or do not answer within `default.api.timeout.ms`. The same holds for the other verbs.
    pub async fn list<N: List>(&self, noun: N) -> Result<N::Found, RequestError> {
        noun.list(self).await
    }

    /// Describes something.
    ///
    /// # Errors
    /// As for [`list`](Admin::list), or it does not exist.
    pub async fn describe<N: Describe>(&self, noun: N) -> Result<N::Description, RequestError> {
        noun.describe(self).await
    }

    /// Creates something.
    ///
    /// # Errors
    /// As for [`list`](Admin::list), or it exists.
    pub async fn create<N: Create>(&self, noun: N) -> Result<N::Created, RequestError> {
        noun.create(self).await
    }

    /// Creates a topic unless one of its name exists, and returns whether it was created. An existing topic is not changed.
    ///
    /// # Errors
    /// As for [`list`](Admin::list).
    pub async fn create_if_absent(&self, topic: Topic) -> Result<bool, RequestError> {
        match self.create(topic).await {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_ALREADY_EXISTS) => Ok(false),
            created => created.map(|_| true),
        }
    }

    /// Alters what the noun mentions. All else stays as it is.
    ///
    /// # Errors
    /// As for [`list`](Admin::list), or it does not exist.
    pub async fn alter<N: Alter>(&self, noun: N) -> Result<N::Altered, RequestError> {
        noun.alter(self).await
    }

    /// Deletes something.
    ///
    /// # Errors
    /// As for [`list`](Admin::list), or it does not exist.
    pub async fn delete<N: Delete>(&self, noun: N) -> Result<N::Deleted, RequestError> {
        noun.delete(self).await
    }

    fn cluster(&self) -> &Arc<Cluster> {
        self.client.cluster()
    }

    /// Time that a broker may take for a request that is sent now, in ms.
    fn timeout_ms(&self) -> i32 {
        let cluster = self.cluster();
        let left = cluster.answer_until(cluster.deadline()) - cluster.now();
        i32::try_from(left.as_millis()).unwrap_or(i32::MAX)
    }
}

/// Hides the type of a future, so that it is compiled here once, and not in each crate that awaits it.
fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
    Box::pin(future)
}

/// Reads an answer.
fn read<A: Api>(reply: &Reply<A>) -> Result<A::Response<'_>, RequestError> {
    reply.body().map_err(|error| RequestError::Unreadable { peer: "a broker".into(), api: A::KEY, error })
}

/// The result of one item of a request.
fn item(subject: impl Display, code: i16, message: Option<&str>) -> Result<(), RequestError> {
    let code = ErrorCode::from_code(code);
    if !code.is_error() {
        return Ok(());
    }
    let message = message.filter(|message| !message.is_empty()).map(str::to_owned);
    Err(RequestError::Refused { subject: subject.to_string(), code, message })
}

/// The result of an item that the response leaves out.
fn missing(subject: impl Display) -> RequestError {
    let message = Some("The response does not mention it.".to_owned());
    RequestError::Refused { subject: subject.to_string(), code: ErrorCode::UNKNOWN_SERVER_ERROR, message }
}

/// The result of the only item of a request.
fn only<T>(mut results: Vec<Result<T, RequestError>>) -> Result<T, RequestError> {
    results.pop().unwrap_or_else(|| Err(missing("a request for one thing")))
}

/// Whether the broker does not know the API of a request.
fn is_unsupported(error: &RequestError) -> bool {
    matches!(error, RequestError::NoAnswer(CallError::Unsupported { .. }))
        || error.code() == Some(ErrorCode::UNSUPPORTED_VERSION)
}
