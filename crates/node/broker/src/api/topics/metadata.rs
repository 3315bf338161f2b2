//! Metadata: brokers, topics, partitions and leaders. Missing topics are created if both client and broker allow it
//! (KIP-4, KIP-78, KIP-112, KIP-320, KIP-430, KIP-516).

use crate::api::audit;
use crate::api::call::Call;
use crate::api::cluster::nodes::{self, Serving};
use crate::api::cluster::rights;
use crate::api::context::RequestContext;
use ottla_messages::metadata::{
    self, MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::{NewTopic, check_topic_name};
use ottla_metadata::image::{NO_LEADER, Partition};
use ottla_metadata::internal::{self, is_internal_topic};
use ottla_metadata::{BrokerConfig, Image, Topic};
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for creating a missing topic.
const AUTO_CREATE_MAX: Duration = Duration::from_secs(10);
/// Describing this many partitions is heavy work.
const HEAVY_PARTITIONS: usize = 2_000;

type Asking<'a> = Call<'a, MetadataRequest<'a>>;
type ResponseTopic<'a> = MetadataResponseTopic<'a>;

/// Returns the topics asked for, or all.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Asking<'a>) -> MetadataResponse<'a> {
    let request = &call.request;
    let topics = match wanted(&call) {
        Wanted::Invalid(code) => return invalid(request, code),
        Wanted::All => {
            if has_many_partitions(&cx.cluster.image()) {
                cx.host.before_heavy_work().await;
            }
            all(cx, &call)
        }
        Wanted::Named(names) => named(cx, &call, &names).await,
        Wanted::Identified(ids) => identified(cx, &call, &ids),
    };
    let image = cx.cluster.image();
    let brokers = brokers(cx, &call, &image);
    let asked = request.include_cluster_authorized_operations;
    MetadataResponse {
        controller_id: cx.cluster.forwarder(brokers.iter().map(|broker| broker.node_id)),
        brokers,
        cluster_id: Some(cx.cluster.control.cluster_id().to_owned().into())
            .filter(|id: &std::borrow::Cow<'_, str>| !id.is_empty()),
        topics,
        cluster_authorized_operations: if asked { rights::on_cluster(cx, call.peer) } else { rights::NOT_ASKED },
        ..MetadataResponse::default()
    }
}

/// The requested topics.
enum Wanted<'a> {
    All,
    Named(BTreeSet<&'a str>),
    Identified(BTreeSet<Uuid>),
    /// Ids, or topics without a name, in a version that has no topic ids; topics with neither name nor id in any version.
    Invalid(ErrorCode),
}

fn wanted<'a>(call: &'a Asking<'_>) -> Wanted<'a> {
    let Some(topics) = &call.request.topics else { return Wanted::All };
    if topics.is_empty() && !call.version.can(metadata::NULL_MEANS_ALL) {
        return Wanted::All;
    }
    let ids: BTreeSet<Uuid> = topics.iter().map(|topic| topic.topic_id).filter(|id| !id.is_zero()).collect();
    let names: BTreeSet<&str> = topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
    let is_plain = ids.is_empty() && topics.iter().all(|topic| topic.name.is_some());
    if !is_plain && !call.version.can(metadata::TOPIC_IDS) {
        return Wanted::Invalid(ErrorCode::INVALID_REQUEST);
    }
    if topics.iter().any(|topic| topic.name.is_none() && topic.topic_id.is_zero()) {
        return Wanted::Invalid(ErrorCode::UNKNOWN_SERVER_ERROR);
    }
    if ids.is_empty() { Wanted::Named(names) } else { Wanted::Identified(ids) }
}

/// Rejects the whole request. Most versions have no top-level error code, so each topic carries the error.
fn invalid<'a>(request: &MetadataRequest<'_>, code: ErrorCode) -> MetadataResponse<'a> {
    let topics = request.topics.iter().flatten();
    let named = topics.map(|topic| (topic.name.clone().unwrap_or_default().into_owned(), topic.topic_id));
    let topics = named.map(|(name, id)| ResponseTopic { topic_id: id, is_internal: false, ..error(&name, code) });
    MetadataResponse { topics: topics.collect(), error_code: code.code(), ..MetadataResponse::default() }
}

fn has_many_partitions(image: &Image) -> bool {
    image.topics().try_fold(HEAVY_PARTITIONS, |left, topic| left.checked_sub(topic.partitions.len())).is_none()
}

/// Topics that the caller may not see are left out.
fn all<'a>(cx: &RequestContext, call: &Asking<'_>) -> Vec<ResponseTopic<'a>> {
    let image = cx.cluster.image();
    let seen = image.topics().filter(|topic| call.sees(cx, Resource::Topic(&topic.name)));
    seen.map(|topic| shown(cx, call, &image, topic)).collect()
}

fn identified<'a>(cx: &RequestContext, call: &Asking<'_>, ids: &BTreeSet<Uuid>) -> Vec<ResponseTopic<'a>> {
    let image = cx.cluster.image();
    // A broker without a controller reads the leaders this way. The same right lets it fetch all records.
    let is_node = cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster);
    let answer = |id: &Uuid| match image.topic_by_id(id) {
        Some(topic) if is_node || call.may(cx, Resource::Topic(&topic.name)) => shown(cx, call, &image, topic),
        Some(_) => by_id(*id, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        None => by_id(*id, ErrorCode::UNKNOWN_TOPIC_ID),
    };
    ids.iter().map(answer).collect()
}

fn by_id<'a>(id: Uuid, code: ErrorCode) -> ResponseTopic<'a> {
    ResponseTopic { error_code: code.code(), name: None, topic_id: id, ..ResponseTopic::default() }
}

async fn named<'a>(cx: &RequestContext, call: &Asking<'_>, names: &BTreeSet<&str>) -> Vec<ResponseTopic<'a>> {
    let may_see = |name: &&&str| call.sees(cx, Resource::Topic(name));
    let missing: Vec<&str> = {
        let image = cx.cluster.image();
        names.iter().filter(may_see).filter(|name| image.topic(name).is_none()).copied().collect()
    };
    let refused = if missing.is_empty() { BTreeMap::new() } else { create(cx, call, &missing).await };
    let image: Arc<Image> = cx.cluster.image().clone();
    let mut topics = Vec::with_capacity(names.len());
    let asks_for_rights = call.request.include_topic_authorized_operations && !call.request.allow_auto_topic_creation;
    for name in names {
        let is_allowed = match asks_for_rights {
            true => cx.access.reports(call.peer, Operation::Describe, Resource::Topic(name)),
            false => call.may(cx, Resource::Topic(name)),
        };
        if !is_allowed {
            topics.push(ResponseTopic { is_internal: false, ..error(name, ErrorCode::TOPIC_AUTHORIZATION_FAILED) });
            continue;
        }
        topics.push(match image.topic(name) {
            Some(topic) => shown(cx, call, &image, topic),
            None => error(name, refused.get(*name).copied().unwrap_or_else(|| why_missing(name))),
        });
    }
    topics
}

fn why_missing(name: &str) -> ErrorCode {
    match check_topic_name(name) {
        Ok(()) => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        Err(_) => ErrorCode::INVALID_TOPIC_EXCEPTION,
    }
}

/// Creates missing topics if client and broker allow it. Returns the errors of topics that were not created.
async fn create(cx: &RequestContext, call: &Asking<'_>, missing: &[&str]) -> BTreeMap<String, ErrorCode> {
    let mut refused = BTreeMap::new();
    // Versions without the flag always allow creation.
    if !cx.config.topics.auto_create || !call.request.allow_auto_topic_creation {
        return refused;
    }
    let mut topics = Vec::new();
    for name in missing {
        let may_create = cx.access.shows(call.peer, Operation::Create, Resource::Cluster)
            || cx.access.allows(call.peer, Operation::Create, Resource::Topic(name));
        if !may_create {
            refused.insert((*name).to_owned(), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        } else if let Some(topic) = internal::find(name) {
            // Only its writers create the audit topic.
            if *topic != internal::AUDIT {
                cx.cluster.make_internal_topic(topic).await;
            }
        } else if check_topic_name(name).is_ok() {
            topics.push(on_demand(&cx.config, name));
        }
    }
    if topics.is_empty() {
        return refused;
    }
    let Ok(outcomes) = audit::create_topics(call.peer, &topics, AUTO_CREATE_MAX).await else { return refused };
    for (name, outcome) in outcomes {
        match outcome {
            Ok(_) => tracing::info!(topic = name, "topic created since a client asked for it"),
            // Another request created the topic first, and it will appear soon.
            Err(refusal) if refusal.code == ErrorCode::TOPIC_ALREADY_EXISTS => {
                refused.insert(name, ErrorCode::LEADER_NOT_AVAILABLE);
            }
            // As in Kafka, a client over its quota retries until the topic exists.
            Err(refusal) if refusal.code == ErrorCode::THROTTLING_QUOTA_EXCEEDED => {
                refused.insert(name, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
            }
            Err(refusal) => {
                // The response has no place for the name of the rule.
                if refusal.code == ErrorCode::POLICY_VIOLATION && call.peer.is_first_warning() {
                    tracing::warn!(
                        topic = name,
                        reason = refusal.message,
                        "a topic that a client asks for is not created"
                    );
                }
                refused.insert(name, refusal.code);
            }
        }
    }
    refused
}

/// Returns a topic to create on demand. Sizes that this broker's file does not set are left to the controller (-1).
fn on_demand(config: &BrokerConfig, name: &str) -> NewTopic {
    let is_set = |setting| config.given.contains_key(setting);
    NewTopic {
        name: name.to_owned(),
        partitions: if is_set("num.partitions") { config.topics.partitions } else { -1 },
        replication_factor: if is_set("default.replication.factor") { config.topics.replication_factor } else { -1 },
        ..NewTopic::default()
    }
}

fn error<'a>(name: &str, code: ErrorCode) -> ResponseTopic<'a> {
    ResponseTopic {
        error_code: code.code(),
        name: Some(name.to_owned().into()),
        is_internal: is_internal_topic(name),
        ..ResponseTopic::default()
    }
}

/// Returns the brokers that serve, or else this one. A response without brokers makes librdkafka forget all addresses,
/// and it then never connects again.
fn brokers<'a>(cx: &RequestContext, call: &Asking<'_>, image: &Image) -> Vec<MetadataResponseBroker<'a>> {
    let mut brokers = Vec::new();
    for broker in image.brokers().filter(|broker| !broker.fenced) {
        let Some(address) = nodes::address(cx, call.peer, broker) else { continue };
        brokers.push(MetadataResponseBroker {
            node_id: broker.id.0,
            host: address.host.into(),
            port: address.port.into(),
            rack: broker.rack.clone().map(Into::into),
        });
    }
    if brokers.is_empty() {
        let address = nodes::own_address(cx, call.peer);
        brokers.push(MetadataResponseBroker {
            node_id: cx.config.node_id.0,
            host: address.host.into(),
            port: address.port.into(),
            rack: cx.config.rack.clone().map(Into::into),
        });
    }
    brokers
}

fn shown<'a>(cx: &RequestContext, call: &Asking<'_>, image: &Image, topic: &Topic) -> ResponseTopic<'a> {
    let serving = Serving::new(image, &call.peer.listener);
    let partitions =
        topic.partitions.iter().map(|(index, partition)| shown_partition(call, &serving, *index, partition));
    let asked = call.request.include_topic_authorized_operations;
    ResponseTopic {
        error_code: ErrorCode::NONE.code(),
        name: Some(topic.name.to_string().into()),
        topic_id: topic.id,
        is_internal: is_internal_topic(&topic.name),
        partitions: partitions.collect(),
        topic_authorized_operations: if asked {
            rights::on_topic(cx, call.peer, &topic.name)
        } else {
            rights::NOT_ASKED
        },
    }
}

fn shown_partition(
    call: &Asking<'_>,
    serving: &Serving<'_>,
    index: PartitionIndex,
    partition: &Partition,
) -> MetadataResponsePartition {
    let has_leader = serving.has(partition.leader);
    let offline_replicas = serving.offline(partition);
    let (mut replica_nodes, mut isr_nodes) = (partition.replicas.numbers(), partition.isr.numbers());
    let mut code = if has_leader {
        ErrorCode::NONE
    } else if serving.knows(partition.leader) && call.version.can(metadata::LISTENER_NOT_FOUND) {
        ErrorCode::LISTENER_NOT_FOUND
    } else {
        ErrorCode::LEADER_NOT_AVAILABLE
    };
    // The oldest version expects an error if unavailable brokers are omitted.
    if !call.version.can(metadata::UNAVAILABLE_BROKERS_LEFT_OUT) {
        let before = replica_nodes.len() + isr_nodes.len();
        replica_nodes.retain(|id| serving.has(ottla_wire::ids::BrokerId(*id)));
        isr_nodes.retain(|id| serving.has(ottla_wire::ids::BrokerId(*id)));
        if has_leader && replica_nodes.len() + isr_nodes.len() < before {
            code = ErrorCode::REPLICA_NOT_AVAILABLE;
        }
    }
    MetadataResponsePartition {
        error_code: code.code(),
        partition_index: index.0,
        leader_id: if has_leader { partition.leader.0 } else { NO_LEADER.0 },
        leader_epoch: partition.leader_epoch.0,
        replica_nodes,
        isr_nodes,
        offline_replicas,
    }
}
