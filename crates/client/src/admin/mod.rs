//! The admin client: five verbs, and a noun for each kind of thing in a cluster. A noun says what is meant, the verb what is
//! to become of it, and both together which result there is.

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
pub use groups::dead_letters::{DeadLetters, NotSent, RedriveError, SentBack, WhyNotSent};
pub use groups::lag::{Lag, PartitionLag};
pub use groups::members::Members;
pub use groups::offsets::Offsets;
pub use groups::share::{DeliveryState, ShareGroup, ShareOffset, ShareOffsets, ShareRange, ShareState};
pub use groups::streams::{
    StreamsGroup, StreamsGroupDescription, StreamsMemberDescription, Subtopology, TaskProgress, Tasks,
};
pub use groups::{Group, GroupDescription, GroupListing, Groups, MemberDescription};
pub use hanging::HangingTransactions;
pub use topics::elections::Election;
pub use topics::log_offsets::{At, LogOffset, LogOffsets};
pub use topics::positions::{Correction, PlannedOffset, Positions};
pub use topics::ranges::{RangeError, RangeReader};
pub use topics::records::Records;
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
use crate::cluster::{Cluster, RequestError, Route};
use crate::connection::{CallError, Reply};
use crate::partition::TopicPartition;
use ottla_messages::api::{Api, Request};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// Errors after which the same request may succeed a moment later, perhaps at another broker.
const PASSING: [ErrorCode; 5] = [
    ErrorCode::NOT_CONTROLLER,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::CONCURRENT_TRANSACTIONS,
];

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

    /// Sends a request until the answer is final or time is up.
    async fn ask<R: Request>(&self, route: &Route, request: &R) -> Result<Reply<R::Api>, RequestError> {
        self.ask_in(None, route, request).await
    }

    /// Like [`Admin::ask`], in a version that is not above `at_most`. The answer comes back as it is, because results borrow
    /// from it.
    async fn ask_in<R: Request>(
        &self,
        at_most: Option<ApiVersion>,
        route: &Route,
        request: &R,
    ) -> Result<Reply<R::Api>, RequestError> {
        let cluster = self.cluster();
        let deadline = cluster.deadline();
        let mut failures = 0;
        loop {
            let error = match self.once(at_most, route, request).await {
                Ok(reply) => {
                    let response = read(&reply)?;
                    let has_moved = matches!(route, Route::Leader(..)).then_some(ErrorCode::NOT_LEADER_OR_FOLLOWER);
                    let mut passing = PASSING.into_iter().chain(has_moved);
                    let Some(code) = passing.find(|code| R::Api::has_error(&response, *code)) else {
                        drop(response);
                        return Ok(reply);
                    };
                    RequestError::Refused { subject: route.to_string(), code, message: None }
                }
                Err(error) if error.may_pass() => error,
                Err(error) => return Err(error),
            };
            cluster.moved(route);
            failures += 1;
            cluster.wait_to_retry(failures, deadline, error).await?;
        }
    }

    /// Sends a request to every broker. If one leaves meanwhile, all are asked again, because others have then what it had.
    async fn ask_all<R: Request>(&self, request: &R) -> Result<Vec<(BrokerId, Reply<R::Api>)>, RequestError> {
        let cluster = self.cluster();
        let deadline = cluster.deadline();
        let mut failures = 0;
        'again: loop {
            let mut replies = Vec::new();
            for broker in self.list(Brokers::all()).await? {
                match self.ask(&Route::Broker(broker.id), request).await {
                    Ok(reply) => replies.push((broker.id, reply)),
                    Err(error) if error.code() == Some(ErrorCode::BROKER_NOT_AVAILABLE) => {
                        failures += 1;
                        cluster.wait_to_retry(failures, deadline, error).await?;
                        continue 'again;
                    }
                    Err(error) => return Err(error),
                }
            }
            return Ok(replies);
        }
    }

    /// Sends a request once. A broker that is not in the cluster is not waited for.
    async fn once<R: Request>(
        &self,
        at_most: Option<ApiVersion>,
        route: &Route,
        request: &R,
    ) -> Result<Reply<R::Api>, RequestError> {
        let cluster = self.cluster();
        if let Route::Broker(id) = route
            && !cluster.metadata().brokers.contains_key(id)
        {
            cluster.load().await?;
        }
        let deadline = cluster.answer_until(cluster.deadline());
        let connection = cluster.shared(route, deadline).await?;
        Ok(connection.call(request, at_most, deadline).await?)
    }

    /// Time that a broker may take for a request that is sent now, in ms.
    fn timeout_ms(&self) -> i32 {
        let cluster = self.cluster();
        let left = cluster.answer_until(cluster.deadline()) - cluster.now();
        i32::try_from(left.as_millis()).unwrap_or(i32::MAX)
    }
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
