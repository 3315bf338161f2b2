//! Tests the table's order, and calls every row in every version as an unauthorized client.

mod audit;
mod groups;
mod questions;
mod share_questions;

use super::{Begun, On, Row, TABLE, serve};
use crate::api::call::{Outcome, Work};
use crate::api::context::RequestContext;
use crate::api::meters::Meters;
use crate::api::session::{ClientSession, ListenerKind};
use crate::security::authentication::Identity;
use crate::storage::Storage;
use ottla_host::Runtime;
use ottla_messages::api::ApiKey;
use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord};
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use questions::Question;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn rows_are_sorted_and_on_listeners_that_the_definition_names() {
    let order = |row: &Row| (i16::from(row.key), row.is_on(ListenerKind::Controller));
    assert!(TABLE.windows(2).all(|pair| order(&pair[0]) < order(&pair[1])));
    for row in TABLE {
        let listeners = row.key.info().listeners;
        assert!(listeners.broker || !row.is_on(ListenerKind::Broker), "{}", row.key);
        assert!(listeners.controller || !row.is_on(ListenerKind::Controller), "{}", row.key);
    }
}

/// Error codes of failed authorization.
const DENIALS: [ErrorCode; 5] = [
    ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
    ErrorCode::TOPIC_AUTHORIZATION_FAILED,
    ErrorCode::GROUP_AUTHORIZATION_FAILED,
    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
];

/// Returns Kafka's error for an unauthorized client, or None if any client gets a response that omits protected data.
fn expected(row: &Row, version: ApiVersion) -> Option<ErrorCode> {
    if row.on == On::Controller {
        return Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    Some(match row.key {
        ApiKey::ApiVersions | ApiKey::DescribeCluster | ApiKey::ListGroups | ApiKey::ListTransactions => return None,
        ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry => return None,
        // These requests precede authorization.
        ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => return None,
        // Older versions have no place for a code: the list of directories is empty.
        ApiKey::DescribeLogDirs if version.0 < 3 => return None,
        // From version 4 on only brokers send it.
        ApiKey::AddPartitionsToTxn if version.0 >= 4 => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ApiKey::AddPartitionsToTxn
        | ApiKey::AddOffsetsToTxn
        | ApiKey::TxnOffsetCommit
        | ApiKey::EndTxn
        | ApiKey::DescribeTransactions => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ApiKey::CreateDelegationToken
        | ApiKey::RenewDelegationToken
        | ApiKey::ExpireDelegationToken
        | ApiKey::DescribeDelegationToken => ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
        ApiKey::FindCoordinator
        | ApiKey::ShareGroupHeartbeat
        | ApiKey::ShareGroupDescribe
        | ApiKey::ShareFetch
        | ApiKey::ShareAcknowledge
        | ApiKey::DescribeShareGroupOffsets
        | ApiKey::AlterShareGroupOffsets
        | ApiKey::DeleteShareGroupOffsets
        | ApiKey::OffsetCommit
        | ApiKey::OffsetFetch
        | ApiKey::OffsetDelete
        | ApiKey::JoinGroup
        | ApiKey::SyncGroup
        | ApiKey::Heartbeat
        | ApiKey::LeaveGroup
        | ApiKey::DescribeGroups
        | ApiKey::ConsumerGroupHeartbeat
        | ApiKey::ConsumerGroupDescribe
        | ApiKey::StreamsGroupHeartbeat
        | ApiKey::StreamsGroupDescribe
        | ApiKey::StreamsGroupTopologyDescriptionUpdate
        | ApiKey::DeleteGroups => ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ApiKey::Produce
        | ApiKey::Fetch
        | ApiKey::ListOffsets
        | ApiKey::Metadata
        | ApiKey::CreateTopics
        | ApiKey::DeleteTopics
        | ApiKey::DeleteRecords
        | ApiKey::OffsetForLeaderEpoch
        | ApiKey::DescribeConfigs
        | ApiKey::AlterConfigs
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::CreatePartitions
        | ApiKey::DescribeProducers
        | ApiKey::DescribeTopicPartitions => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        _ => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    })
}

fn about(key: ApiKey, version: ApiVersion, name: &'static str, id: Uuid) -> Question {
    share_questions::about(key, version, name, id).unwrap_or_else(|| questions::about(key, version, name, id))
}

/// Sends a request to a listener as an anonymous client.
fn answer(runtime: &Runtime, cx: &Arc<RequestContext>, row: &Row, question: &Question) -> Result<Vec<u8>, String> {
    let kind = if row.on == On::Controller { ListenerKind::Controller } else { ListenerKind::Broker };
    let address = "127.0.0.1:9".parse().expect("an address");
    let peer =
        Arc::new(ClientSession::new(cx.clone(), Identity::ANONYMOUS, (address, address), kind, "PLAINTEXT".into()));
    let work = Work { peer, slot: 0, frame: question.frame.clone(), buffer: Vec::new(), stopwatch: None };
    let Begun { future, .. } = serve(work, &Meters::new(TABLE)).expect("the row serves it");
    match runtime.block_on(future) {
        Outcome::Answer(answer) => Ok(answer.bytes),
        Outcome::Silence | Outcome::Detached(_) => Err("no answer".to_owned()),
        Outcome::Close(reason) => Err(reason),
    }
}

fn contains(bytes: &[u8], what: &[u8]) -> bool {
    bytes.windows(what.len()).any(|window| window == what)
}

/// Returns a broker without directories and quorum, whose ACLs are those of its image.
pub(in crate::api) fn cx(runtime: &Runtime) -> Arc<RequestContext> {
    let texts = [
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.bootstrap.servers", "127.0.0.1:0"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ];
    let texts = texts.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let config = BrokerConfig::parse(&texts).expect("valid settings");
    let config = Arc::new(config);
    let storage = Storage::new(runtime.host(), config.clone(), (Vec::new(), false)).expect("no directory is read");
    let cluster = crate::cluster::Cluster::new(&runtime.host(), &config);
    Arc::new(RequestContext::new(Arc::new(cluster), Arc::new(storage), None))
}

#[test]
fn every_version_of_every_api_refuses_who_has_no_rights_and_tells_nothing() {
    let runtime = Runtime::start(1).expect("threads");
    let cx = cx(&runtime);
    let mut image = Image::default();
    let id = Uuid(*b"id of that topic");
    let topic = MetadataRecord::Topic(TopicRecord { name: "secret".into(), topic_id: id });
    let partition = PartitionRecord { topic_id: id, replicas: vec![1], isr: vec![1], leader: 1, ..Default::default() };
    image.apply(&[topic, MetadataRecord::Partition(partition)]).expect("records fit");
    for (name, feature_level) in [("group.version", 1), ("share.version", 2), ("streams.version", 1)] {
        let feature = FeatureLevelRecord { name: name.into(), feature_level };
        image.apply(&[MetadataRecord::FeatureLevel(feature)]).expect("the feature is known");
    }
    cx.cluster.image_cell.store(Arc::new(image));
    let mut faults = Vec::new();
    for row in TABLE {
        let versions = row.key.info().versions;
        for version in (versions.min..=versions.max).map(ApiVersion) {
            let place = format!("{} version {}", row.key, version.0);
            let question = about(row.key, version, "secret", id);
            let known = match answer(&runtime, &cx, row, &question) {
                Ok(known) => known,
                Err(reason) => {
                    faults.push(format!("{place}: {reason}"));
                    continue;
                }
            };
            let denials = DENIALS.into_iter().filter(|code| (question.has_error)(&known, version, *code));
            let (denials, expected) = (denials.collect::<Vec<_>>(), Vec::from_iter(expected(row, version)));
            if denials != expected {
                faults.push(format!("{place} answers {denials:?}, not {expected:?}"));
            }
            let is_named = contains(&question.frame, b"secret");
            if !is_named && contains(&known, b"secret") {
                faults.push(format!("{place} tells the name"));
            }
            if !contains(&question.frame, &id.0) && contains(&known, &id.0) {
                faults.push(format!("{place} tells the id"));
            }
            if is_named {
                let unknown = answer(&runtime, &cx, row, &about(row.key, version, "absent", id)).unwrap_or_default();
                let shape = |bytes: &[u8], name: &[u8]| bytes.len() - usize::from(contains(bytes, name)) * name.len();
                if shape(&known, b"secret") != shape(&unknown, b"absent") {
                    faults.push(format!("{place} tells whether it exists"));
                }
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    drop(cx);
    runtime.stop(Duration::from_secs(1));
}
