//! Streams groups through a broker: internal topics are created with the member's rights, and the feature enables the APIs.
#![expect(clippy::disallowed_methods, reason = "a test waits for a real broker, and not for ever")]

use crate::raw::{Client, Fixture};
use ottla_messages::api::ApiKey;
use ottla_messages::create_acls::{AclCreation, CreateAclsRequest, CreateAclsResponse};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::streams_group_describe::{StreamsGroupDescribeRequest, StreamsGroupDescribeResponse};
use ottla_messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, Subtopology, TopicInfo, Topology,
};
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest, UpdateFeaturesResponse};
use ottla_wire::ErrorCode;
use std::time::{Duration, Instant};

/// Resource types, operations and permissions of ACLs.
const TOPIC: i8 = 2;
const CLUSTER: i8 = 4;
const ALL: i8 = 2;
const CREATE: i8 = 5;
const DESCRIBE: i8 = 8;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// Starts a broker with the topic `in`. Everybody may do everything with a resource that has no ACL.
fn start() -> (Fixture, Client) {
    let fixture = Fixture::start(&[
        ("offsets.topic.num.partitions", "1"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.assignment.interval.ms", "0"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ]);
    let mut client = Client::connect(fixture.address);
    let topic = CreatableTopic { name: "in".into(), num_partitions: 3, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
    let request = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
    drop(call!(client, FindCoordinator 6, request, FindCoordinatorResponse));
    (fixture, client)
}

pub(crate) fn add_acls(client: &mut Client, acls: &[(i8, &'static str, i8, i8)]) {
    let creation = |&(resource_type, name, operation, permission_type): &(i8, &'static str, i8, i8)| AclCreation {
        resource_type,
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: "User:*".into(),
        host: "*".into(),
        operation,
        permission_type,
    };
    let request = CreateAclsRequest { creations: acls.iter().map(creation).collect() };
    assert!(call!(client, CreateAcls 3, request, CreateAclsResponse).results.iter().all(|one| one.error_code == 0));
}

/// Joins the group that is named after its changelog, again and again until the answer is `expected`.
fn join_until(client: &mut Client, (changelog, replication_factor): (&'static str, i16), expected: &str) {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into()],
        state_changelog_topics: vec![TopicInfo { name: changelog.into(), replication_factor, ..Default::default() }],
        ..Default::default()
    };
    let request = StreamsGroupHeartbeatRequest {
        group_id: changelog.into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 30_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let answer = summary(&call!(client, StreamsGroupHeartbeat 1, request.clone(), StreamsGroupHeartbeatResponse));
        if answer.starts_with(expected) {
            return;
        }
        assert!(Instant::now() < deadline, "the answer is {answer}, not {expected}");
    }
}

fn summary(response: &StreamsGroupHeartbeatResponse<'_>) -> String {
    match (ErrorCode::from_code(response.error_code), response.status.iter().flatten().next()) {
        (ErrorCode::NONE, Some(status)) => status.status_detail.to_string(),
        (ErrorCode::NONE, None) => format!("tasks {:?}", response.active_tasks.as_ref().map(|all| &all[0].partitions)),
        (code, _) => code.name().to_owned(),
    }
}

fn describe(client: &mut Client, group: &'static str) -> ErrorCode {
    let request = StreamsGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
    ErrorCode::from_code(
        call!(client, StreamsGroupDescribe 1, request, StreamsGroupDescribeResponse).groups[0].error_code,
    )
}

#[test]
fn internal_topics_are_created_with_the_rights_of_the_member() {
    let (_fixture, mut client) = start();
    join_until(&mut client, ("early", 0), "tasks Some([0, 1, 2])");
    join_until(&mut client, ("wide", 3), "Internal topics are missing: wide; Creation failed: wide (");
    let cluster = [(CLUSTER, "kafka-cluster", ALL, ALLOW), (CLUSTER, "kafka-cluster", CREATE, DENY)];
    add_acls(
        &mut client,
        &[&cluster[..], &[(TOPIC, "log", DESCRIBE, ALLOW), (TOPIC, "early", DESCRIBE, DENY)]].concat(),
    );
    // This also waits until the broker has the ACLs.
    join_until(&mut client, ("early", 0), "TOPIC_AUTHORIZATION_FAILED");
    assert_eq!(describe(&mut client, "early"), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    join_until(&mut client, ("log", 0), "Internal topics are missing: log; Unauthorized to CREATE on topics log.");
    add_acls(&mut client, &[(TOPIC, "log", CREATE, ALLOW)]);
    join_until(&mut client, ("log", 0), "tasks Some([0, 1, 2])");
}

#[test]
fn new_cluster_serves_streams_groups_until_the_feature_is_disabled() {
    let (_fixture, mut client) = start();
    join_until(&mut client, ("log", 0), "tasks");
    let update = FeatureUpdateKey { feature: "streams.version".into(), upgrade_type: 2, ..Default::default() };
    let request = UpdateFeaturesRequest { timeout_ms: 10_000, feature_updates: vec![update], validate_only: false };
    assert_eq!(call!(client, UpdateFeatures 1, request, UpdateFeaturesResponse).error_code, 0);
    join_until(&mut client, ("log", 0), "UNSUPPORTED_VERSION");
    assert_eq!(describe(&mut client, "log"), ErrorCode::UNSUPPORTED_VERSION);
}
