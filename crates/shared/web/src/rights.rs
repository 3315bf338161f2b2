//! The rights of a user on topics, and so on their subjects. The brokers are asked as that user, so any authorizer decides.

use crate::login::User;
use ottla_client::admin::{AclFilter, Authorized, Operation, Operations, ResourceKind};
use ottla_client::{Admin, Client, RequestError, Route};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_net::http::Request;
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const TOPIC_CHARS_MAX: usize = 249;
const CREATION_CHECK_MS: i32 = 10_000;
/// The longest wait for the answer to one question about rights. A client alone would try for a minute.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Who has sent an admitted request. It is an extension of the request.
#[derive(Clone)]
pub(crate) enum Caller {
    /// No ACLs hold for it.
    Trusted,
    User(Arc<User>),
}

/// What a user may do with the subjects of a topic.
///
/// Brokers report no operations for a topic that does not exist. There, the right to describe it stands for `Read`, and
/// the right to create it for `Write` and `Configure`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Right {
    /// Read or Write on the topic, because producers read schemas too.
    Read,
    /// Write on the topic.
    Write,
    /// AlterConfigs on the topic.
    Configure,
    /// Delete on the topic.
    Delete,
}

/// The rights of one request's caller, as far as they were needed.
///
/// A pure handler calls [`Rights::has`], which notes what is unknown. Its driver then calls [`Rights::learn`], and runs the
/// handler again.
#[derive(Default)]
pub struct Rights {
    /// Without a caller there is no right.
    caller: Option<Caller>,
    /// None for a right that is wanted and unknown. A leaf lock.
    known: Mutex<BTreeMap<(String, Right), Option<bool>>>,
}

impl Rights {
    /// Returns the rights of the caller that [`crate::Access`] has admitted.
    #[must_use]
    pub fn of(request: &Request) -> Rights {
        Rights { caller: request.extensions().get().cloned(), ..Rights::default() }
    }

    /// Returns the rights of a user.
    #[must_use]
    pub fn of_user(user: Arc<User>) -> Rights {
        Rights { caller: Some(Caller::User(user)), ..Rights::default() }
    }

    /// Returns rights that allow everything.
    #[must_use]
    pub fn all() -> Rights {
        Rights { caller: Some(Caller::Trusted), ..Rights::default() }
    }

    /// Returns whether the caller is known to have a right.
    pub fn has(&self, topic: &str, right: Right) -> bool {
        match self.caller {
            None => false,
            Some(Caller::Trusted) => true,
            Some(Caller::User(_)) => *self.known.lock().entry((topic.to_owned(), right)).or_default() == Some(true),
        }
    }

    /// Asks the brokers for the rights that [`Rights::has`] did not know. Returns whether there were any.
    ///
    /// # Errors
    /// The brokers do not respond.
    pub async fn learn(&self) -> Result<bool, RequestError> {
        let Some(Caller::User(user)) = &self.caller else { return Ok(false) };
        let wanted: Vec<(String, Right)> =
            self.known.lock().iter().filter(|(_, has)| has.is_none()).map(|(wanted, _)| wanted.clone()).collect();
        if wanted.is_empty() {
            return Ok(false);
        }
        let operations = in_time(user, operations(&user.client, &wanted)).await?;
        let needs_rehearsal = |(topic, right): &(String, Right)| {
            operations.get(topic) == Some(&None) && matches!(right, Right::Write | Right::Configure)
        };
        // The brokers audit a rehearsal that they deny, so it waits until the other rights have proved insufficient.
        let rehearses = wanted.iter().all(needs_rehearsal);
        for (topic, right) in wanted {
            let has = match (operations.get(&topic), right) {
                (Some(None), Right::Write | Right::Configure) if !rehearses => {
                    self.known.lock().remove(&(topic, right));
                    continue;
                }
                (Some(Some(bits)), right) => right.operations().iter().any(|one| bits >> (*one as i8) & 1 == 1),
                (Some(None), Right::Read) => true,
                (Some(None), Right::Write | Right::Configure) => {
                    in_time(user, may_create(&user.client, &topic)).await?
                }
                (Some(None), Right::Delete) | (None, _) => false,
            };
            self.known.lock().insert((topic, right), Some(has));
        }
        Ok(true)
    }

    /// Returns whether the caller has a right, and asks the brokers if that is unknown.
    ///
    /// # Errors
    /// The brokers do not respond.
    pub async fn check(&self, topic: &str, right: Right) -> Result<bool, RequestError> {
        while !self.has(topic, right) && self.learn().await? {}
        Ok(self.has(topic, right))
    }

    /// Returns the caller's operations on the state of a service, as [`state_rights`] does.
    ///
    /// # Errors
    /// The brokers do not respond.
    pub async fn on_state(&self, topic: Option<&str>) -> Result<Operations, RequestError> {
        match &self.caller {
            None => Ok(Operations::NONE),
            Some(Caller::Trusted) => Ok(Operations::ALL),
            Some(Caller::User(user)) => in_time(user, state_rights(&user.client.admin(), topic)).await,
        }
    }
}

impl Right {
    /// Returns the name of the operation that an ACL needs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Right::Read => "Read",
            Right::Write => "Write",
            Right::Configure => "AlterConfigs",
            Right::Delete => "Delete",
        }
    }

    fn operations(self) -> &'static [Operation] {
        match self {
            Right::Read => &[Operation::Read, Operation::Write],
            Right::Write => &[Operation::Write],
            Right::Configure => &[Operation::AlterConfigs],
            Right::Delete => &[Operation::Delete],
        }
    }
}

fn in_time<T>(
    user: &User,
    question: impl Future<Output = Result<T, RequestError>>,
) -> impl Future<Output = Result<T, RequestError>> {
    let question = Box::pin(question);
    async move {
        let late = || RequestError::Refused {
            subject: "the check of a right".into(),
            code: ErrorCode::REQUEST_TIMED_OUT,
            message: Some(format!("no broker has responded within {} s", ANSWER_WITHIN.as_secs())),
        };
        user.host.within(ANSWER_WITHIN, question).await.unwrap_or_else(|| Err(late()))
    }
}

/// Returns a bit for each allowed operation (KIP-430) of each topic that the client may describe; None for a missing topic.
async fn operations(
    client: &Client,
    wanted: &[(String, Right)],
) -> Result<BTreeMap<String, Option<i32>>, RequestError> {
    let named = wanted.iter().map(|(name, _)| MetadataRequestTopic { name: Some(name.into()), ..Default::default() });
    let request = MetadataRequest {
        topics: Some(named.collect()),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..MetadataRequest::default()
    };
    let reply = client.call(&Route::Any, &request).await?;
    let mut found = BTreeMap::new();
    for topic in reply.body().map_err(unreadable)?.topics {
        let bits = match ErrorCode::from_code(topic.error_code) {
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => None,
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => continue,
            _ => Some(topic.topic_authorized_operations),
        };
        found.insert(topic.name.unwrap_or_default().into_owned(), bits);
    }
    Ok(found)
}

/// Rehearses the creation of a topic.
async fn may_create(client: &Client, topic: &str) -> Result<bool, RequestError> {
    let topic = CreatableTopic { name: topic.into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: CREATION_CHECK_MS, validate_only: true };
    let reply = client.call(&Route::Controller, &request).await?;
    let response = reply.body().map_err(unreadable)?;
    let topic = response.topics.first();
    match topic.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |topic| ErrorCode::from_code(topic.error_code)) {
        // The brokers check these only for a client that may create the topic.
        ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS | ErrorCode::POLICY_VIOLATION => Ok(true),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::INVALID_TOPIC_EXCEPTION => Ok(false),
        code => Err(RequestError::Refused { subject: "the check of a right".into(), code, message: None }),
    }
}

fn unreadable(error: ottla_wire::DecodeError) -> RequestError {
    let message = Some(error.to_string());
    RequestError::Refused { subject: "the check of a right".into(), code: ErrorCode::CORRUPT_MESSAGE, message }
}

/// Returns the topic of a subject: `orders` for `orders-value`, `orders-key` and `:.test:orders-com.shop.Order`.
#[must_use]
pub fn topic_of_subject(subject: &str) -> Option<&str> {
    let name = subject.strip_prefix(':').and_then(|rest| rest.rsplit(':').next()).unwrap_or(subject);
    let (topic, part) = name.rsplit_once('-')?;
    let is_legal = topic.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let is_file = part.contains('/') || [".proto", ".json", ".avsc"].iter().any(|ending| part.ends_with(ending));
    (is_legal && !is_file && (1..=TOPIC_CHARS_MAX).contains(&topic.len())).then_some(topic)
}

/// Returns a client's operations on the topic that stores the state of a service. A standalone worker has no such topic. It
/// is then only for those who may alter the cluster, because they could grant themselves any right.
///
/// # Errors
/// The brokers do not respond.
pub async fn state_rights(admin: &Admin, topic: Option<&str>) -> Result<Operations, RequestError> {
    if let Some(topic) = topic {
        match admin.describe(Authorized::topic(topic)).await {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => return Ok(Operations::NONE),
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {}
            rights => return rights,
        }
    }
    let is_admin = admin.describe(Authorized::cluster()).await?.allows(Operation::Alter);
    Ok(if is_admin { Operations::ALL } else { Operations::NONE })
}

/// Returns whether the cluster has an authorizer. The client needs no right for this.
///
/// # Errors
/// The brokers do not respond.
pub async fn has_authorizer(admin: &Admin) -> Result<bool, RequestError> {
    // Without an authorizer, everybody has every right. Asking for them causes no denial in the audit.
    if !admin.describe(Authorized::cluster()).await?.allows(Operation::Describe) {
        return Ok(true);
    }
    match admin.list(AclFilter::all().kind(ResourceKind::Cluster)).await {
        Err(error) if error.code() == Some(ErrorCode::SECURITY_DISABLED) => Ok(false),
        Err(error) if error.code() != Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => Err(error),
        Ok(_) | Err(_) => Ok(true),
    }
}

#[cfg(test)]
mod tests {
    use super::topic_of_subject;

    #[test]
    fn subject_belongs_to_the_topic_before_its_last_hyphen() {
        for subject in ["eu-orders-value", "eu-orders-key", "eu-orders-com.shop.Order", ":.::.a-b:eu-orders-value"] {
            assert_eq!(topic_of_subject(subject), Some("eu-orders"), "{subject}");
        }
        for subject in
            ["com.shop.Order", "my-shop/order.proto", "shop-types.proto", "a b-value", "-value", ":.a-b:", ""]
        {
            assert_eq!(topic_of_subject(subject), None, "{subject}");
        }
    }
}
