//! Administrative requests that one node can answer, through a broker on a real socket.

use crate::raw::{Client, Fixture};
use ottla_messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition, ReassignableTopic,
};
use ottla_messages::api::ApiKey;
use ottla_messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
};
use ottla_messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, RequestPartitionData, RequestTopicData,
};
use ottla_messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, UserName,
};
use ottla_messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse, TopicPartitions};
use ottla_messages::metadata::{MetadataRequest, MetadataResponse};
use ottla_messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest, UpdateFeaturesResponse};
use ottla_wire::ErrorCode;

fn create(client: &mut Client, name: &str, partitions: i32) {
    let topic =
        CreatableTopic { name: name.into(), num_partitions: partitions, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    let created = call!(client, CreateTopics 7, request, CreateTopicsResponse);
    assert_eq!(created.topics[0].error_code, 0);
}

fn log_dirs(client: &mut Client, topics: Option<&[(&str, &[i32])]>) -> Vec<DescribeLogDirsResult<'static>> {
    let topic = |(name, partitions): &(&str, &[i32])| DescribableLogDirTopic {
        topic: (*name).to_owned().into(),
        partitions: partitions.to_vec(),
    };
    let request = DescribeLogDirsRequest { topics: topics.map(|topics| topics.iter().map(topic).collect()) };
    let answer = call!(client, DescribeLogDirs 5, request, DescribeLogDirsResponse);
    assert_eq!(answer.error_code, 0);
    answer.results
}

/// Topics and partitions in a directory.
fn held(dir: &DescribeLogDirsResult<'_>) -> Vec<(String, Vec<i32>)> {
    let topics = dir.topics.iter();
    topics.map(|one| (one.name.to_string(), one.partitions.iter().map(|part| part.partition_index).collect())).collect()
}

#[test]
fn log_dirs_show_their_replicas_their_room_and_which_of_them_fail() {
    let (good, bad) = (tempfile::tempdir().expect("a directory"), tempfile::NamedTempFile::new().expect("a file"));
    let root = tempfile::tempdir().expect("a directory");
    let paths = [root.path(), good.path(), bad.path()].map(|path| path.to_str().expect("text").to_owned());
    let fixture = Fixture::start_in(root, &[("log.dirs", &paths[..2].join(","))]);
    let mut client = Client::connect(fixture.address);
    create(&mut client, "spread", 4);
    let dirs = log_dirs(&mut client, None);
    assert_eq!(dirs.iter().map(|dir| &*dir.log_dir).collect::<Vec<_>>(), [&*paths[0], &*paths[1]]);
    for dir in &dirs {
        assert_eq!((dir.error_code, dir.topics[0].partitions.len()), (0, 2));
        assert!(dir.total_bytes > dir.usable_bytes && dir.usable_bytes > 0, "{dir:?}");
        let replica = &dir.topics[0].partitions[0];
        assert_eq!((replica.partition_size, replica.offset_lag, replica.is_future_key), (0, 0, false));
    }
    let one = log_dirs(&mut client, Some(&[("spread", &[1, 9]), ("absent", &[0])]));
    let found: Vec<_> = one.iter().flat_map(held).collect();
    assert_eq!(found, [("spread".to_owned(), vec![1])]);
    assert!(log_dirs(&mut client, Some(&[])).iter().all(|dir| dir.topics.is_empty()));

    // A file where a directory should be: the broker goes on without it and says so.
    let fixture = Fixture::start_in(fixture.stop(), &[("log.dirs", &paths.join(","))]);
    let dirs = log_dirs(&mut Client::connect(fixture.address), None);
    let offline = ErrorCode::KAFKA_STORAGE_ERROR.code();
    assert_eq!(dirs.iter().map(|dir| dir.error_code).collect::<Vec<_>>(), [0, 0, offline]);
    assert_eq!((&*dirs[2].log_dir, dirs[2].total_bytes), (&*paths[2], -1));
}

#[test]
fn the_quorum_is_described_in_every_version() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let request = |topic: &'static str| DescribeQuorumRequest {
        topics: vec![RequestTopicData {
            topic_name: topic.into(),
            partitions: vec![RequestPartitionData { partition_index: 0 }],
        }],
    };
    for version in 0..=2 {
        let answer = call!(client, DescribeQuorum version, request("__cluster_metadata"), DescribeQuorumResponse);
        let partition = &answer.topics[0].partitions[0];
        assert_eq!((partition.error_code, partition.leader_id, partition.current_voters.len()), (0, 1, 1));
        let voter = &partition.current_voters[0];
        assert!(voter.log_end_offset >= partition.high_watermark && partition.high_watermark > 0, "{partition:?}");
        let has_directories = version == 2;
        assert_eq!(!voter.replica_directory_id.is_zero(), has_directories);
        assert_eq!(answer.nodes.len(), usize::from(has_directories));
    }
    let answer = call!(client, DescribeQuorum 2, request("other"), DescribeQuorumResponse);
    assert_eq!(answer.topics[0].partitions[0].error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code());
}

#[test]
fn a_finalized_feature_shows_in_the_next_api_versions() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let mut update = |level, upgrade_type, validate_only| {
        let update = FeatureUpdateKey {
            feature: "group.version".into(),
            max_version_level: level,
            upgrade_type,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest { timeout_ms: 9_000, feature_updates: vec![update], validate_only };
        let code = call!(client, UpdateFeatures 1, request, UpdateFeaturesResponse).error_code;
        let request = ApiVersionsRequest {
            client_software_name: "test".into(),
            client_software_version: "1".into(),
            ..Default::default()
        };
        let versions = call!(client, ApiVersions 4, request, ApiVersionsResponse);
        let mut features = versions.finalized_features.into_iter();
        let found = features.find(|one| one.name == "group.version").map_or(0, |one| one.max_version_level);
        (code, found)
    };
    let invalid = ErrorCode::INVALID_UPDATE_VERSION.code();
    assert_eq!(update(0, 1, false), (invalid, 1), "down by an upgrade");
    assert_eq!(update(0, 2, true), (0, 1), "only checked");
    assert_eq!(update(0, 2, false), (0, 0));
    assert_eq!(update(1, 1, false), (0, 1));
    assert_eq!(update(2, 1, false), (invalid, 1), "nobody has that level");
}

#[test]
fn elections_and_reassignments_are_answered_for_each_partition() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    create(&mut client, "t", 1);
    let chosen = TopicPartitions { topic: "t".into(), partitions: vec![0, 1] };
    let request = ElectLeadersRequest { topic_partitions: Some(vec![chosen]), timeout_ms: 9_000, election_type: 0 };
    let answer = call!(client, ElectLeaders 2, request, ElectLeadersResponse);
    let codes: Vec<_> = answer.replica_election_results[0].partition_result.iter().map(|one| one.error_code).collect();
    assert_eq!(codes, [ErrorCode::ELECTION_NOT_NEEDED.code(), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code()]);
    let request = ElectLeadersRequest { topic_partitions: None, timeout_ms: 9_000, election_type: 0 };
    let answer = call!(client, ElectLeaders 2, request, ElectLeadersResponse);
    assert!(answer.replica_election_results.iter().all(|topic| topic.partition_result.is_empty()));

    let partition = |replicas| ReassignablePartition { partition_index: 0, replicas };
    let partitions = vec![partition(Some(vec![1])), partition(Some(vec![2])), partition(None)];
    let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
    let request = AlterPartitionReassignmentsRequest { topics, timeout_ms: 9_000, ..Default::default() };
    let answer = call!(client, AlterPartitionReassignments 1, request, AlterPartitionReassignmentsResponse);
    let codes: Vec<_> = answer.responses[0].partitions.iter().map(|one| one.error_code).collect();
    let expected = [ErrorCode::NONE, ErrorCode::INVALID_REPLICA_ASSIGNMENT, ErrorCode::NO_REASSIGNMENT_IN_PROGRESS];
    assert_eq!(codes, expected.map(ErrorCode::code));
}

#[test]
fn users_without_credentials_are_told_so() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let mut describe = |names: Option<&[&'static str]>| {
        let users = names.map(|names| names.iter().map(|name| UserName { name: (*name).into() }).collect());
        let request = DescribeUserScramCredentialsRequest { users };
        let answer = call!(client, DescribeUserScramCredentials 0, request, DescribeUserScramCredentialsResponse);
        assert_eq!(answer.error_code, 0);
        answer.results.iter().map(|one| (one.user.to_string(), one.error_code)).collect::<Vec<_>>()
    };
    assert_eq!(describe(None), []);
    let codes = [ErrorCode::DUPLICATE_RESOURCE, ErrorCode::RESOURCE_NOT_FOUND].map(ErrorCode::code);
    assert_eq!(describe(Some(&["a", "b", "a"])), [("a".to_owned(), codes[0]), ("b".to_owned(), codes[1])]);
}

#[test]
fn an_unregistered_broker_serves_again_after_a_restart() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    create(&mut client, "t", 1);
    let mut unregister = |broker_id| {
        call!(client, UnregisterBroker 0, UnregisterBrokerRequest { broker_id }, UnregisterBrokerResponse).error_code
    };
    assert_eq!(unregister(7), ErrorCode::BROKER_ID_NOT_REGISTERED.code());
    assert_eq!(unregister(1), 0);
    let leader = |address| {
        let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
        let answer = call!(Client::connect(address), Metadata 12, request, MetadataResponse);
        (answer.brokers.len(), answer.topics[0].partitions[0].leader_id)
    };
    assert_eq!(leader(fixture.address), (1, -1), "Metadata always names a broker, so that clients ask again");
    let fixture = Fixture::start_in(fixture.stop(), &[]);
    assert_eq!(leader(fixture.address), (1, 1));
}
