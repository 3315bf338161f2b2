//! The admin client, against a real broker.

use ottla_client::admin::{
    Acl, AclFilter, Brokers, ClusterId, ConfigKind, ConfigResources, Configs, Coordinator, Election, Feature, Features,
    Group, LogDirs, LogOffsets, Operation, Producers, Quorum, Quota, QuotaFilter, Reassignments, Records, Registration,
    Rehearsal, ResourceKind, SettingSource, Topics, Transactions, User, Users, Versions,
};
use ottla_client::{Admin, At, Client, Groups, Lag, Offsets, RequestError, Topic, TopicPartition};
use ottla_testing::{ApiKey, Broker, ErrorCode};
use ottla_wire::ids::BrokerId;
use ottla_wire::sasl::scram::ScramMechanism;
use std::time::Duration;

/// A broker and the admin client of a cluster with the topic `t` of two partitions.
async fn cluster(settings: &[(&str, &str)]) -> (Broker, Admin) {
    let broker = Broker::with(settings).await;
    let admin = connect(&broker).await;
    admin.create(Topic::named("t").partitions(2).set("retention.ms", 5000)).await.expect("a new topic");
    (broker, admin)
}

async fn connect(broker: &Broker) -> Admin {
    Client::connect(broker.address()).await.expect("the broker runs").admin()
}

fn place(partition: i32) -> TopicPartition {
    TopicPartition::new("t", partition)
}

fn code<T>(result: Result<T, RequestError>) -> Option<ErrorCode> {
    result.err().and_then(|error| error.code())
}

#[tokio::test]
async fn topics_are_created_grown_described_and_deleted() {
    let (_broker, admin) = cluster(&[]).await;
    let created = admin.create(vec![Topic::named("a"), Topic::named("t"), Topic::named("b").placed([BrokerId(1)])]);
    let results: Vec<_> = created.await.unwrap().into_iter().map(code).collect();
    assert_eq!(results, [None, Some(ErrorCode::TOPIC_ALREADY_EXISTS), None]);

    admin.alter(Topic::named("t").partitions(3).set("cleanup.policy", "compact").unset("retention.ms")).await.unwrap();
    let topic = admin.describe(Topic::named("t")).await.unwrap();
    assert_eq!((topic.partitions.len(), topic.partitions[2].leader), (3, Some(BrokerId(1))));
    let fewer = admin.alter(Topic::named("t").partitions(1).set("retention.ms", 1)).await;
    assert_eq!(code(fewer), Some(ErrorCode::INVALID_PARTITIONS));
    let settings = admin.describe(Configs::topic("t")).await.unwrap();
    let value = |name: &str| settings.iter().find(|setting| setting.name == name).unwrap();
    assert_eq!(value("cleanup.policy").value.as_deref(), Some("compact"));
    assert_eq!(value("retention.ms").source, SettingSource::Default, "a refused topic keeps its settings");

    admin.delete(vec![Topic::named("a"), Topic::named("b")]).await.unwrap().into_iter().for_each(|one| one.unwrap());
    let left = admin.list(Topics::all().without_internal()).await.unwrap();
    assert_eq!(left.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["t"]);
    assert_eq!(code(admin.delete(Topic::named("a")).await), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
}

#[tokio::test]
async fn settings_of_brokers_and_groups_are_altered() {
    let (_broker, admin) = cluster(&[]).await;
    let broker = Configs::broker(BrokerId(1)).set("log.retention.ms", 1_000_000);
    let results = admin.alter(vec![Configs::topic("none").set("retention.ms", 1), broker]).await.unwrap();
    let results: Vec<_> = results.into_iter().map(code).collect();
    assert_eq!(results, [Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION), None]);
    admin.alter(Configs::group("g").set("consumer.session.timeout.ms", 50_000)).await.unwrap();
    assert_eq!(admin.list(ConfigResources::of(ConfigKind::Group)).await.unwrap(), ["g"]);
}

#[tokio::test]
async fn offsets_of_a_group_are_set_and_forgotten() {
    let (_broker, admin) = cluster(&[]).await;
    admin.alter(Offsets::of("g").topic("t", At::Latest).partition(place(1), At::Offset(7))).await.unwrap();
    let offsets = admin.describe(Offsets::of("g")).await.unwrap();
    assert_eq!(offsets.values().map(|committed| committed.offset).collect::<Vec<_>>(), [0, 7]);
    let lag = admin.describe(Lag::of("g")).await.unwrap();
    assert_eq!(lag.iter().map(|lag| (lag.partition, lag.end, lag.records)).collect::<Vec<_>>(), [(0, 0, 0), (1, 0, 0)]);

    let groups = admin.list(Groups::all()).await.unwrap();
    assert_eq!((groups[0].name.as_str(), groups[0].state.as_str()), ("g", "Empty"));
    assert!(admin.describe(Group::named("g")).await.unwrap().members.is_empty());
    let deleted = admin.delete(Offsets::of("g").partitions([place(1)])).await.unwrap();
    assert!(deleted[&place(1)].is_ok());
    admin.delete(Group::named("g")).await.unwrap();
    assert_eq!(code(admin.describe(Group::named("g")).await), Some(ErrorCode::GROUP_ID_NOT_FOUND));
}

#[tokio::test]
async fn each_partition_has_its_own_result() {
    let (_broker, admin) = cluster(&[]).await;
    let ends = admin.describe(LogOffsets::of([place(0), place(9)], At::Latest)).await.unwrap();
    assert_eq!(ends[&place(0)].as_ref().unwrap().unwrap().offset, 0);
    assert_eq!(code(ends[&place(9)].clone()), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
    let deleted = admin.delete(Records::before(place(0), 5).and_before(place(1), 0)).await.unwrap();
    assert_eq!(code(deleted[&place(0)].clone()), Some(ErrorCode::OFFSET_OUT_OF_RANGE));
    assert_eq!(deleted[&place(1)].as_ref().ok(), Some(&0));
    let elected = admin.create(Election::preferred().of([place(0)])).await.unwrap();
    assert_eq!(code(elected[&place(0)].clone()), Some(ErrorCode::ELECTION_NOT_NEEDED));
    assert!(admin.describe(Producers::of([place(0)])).await.unwrap()[&place(0)].as_ref().unwrap().is_empty());
}

#[tokio::test]
async fn known_leaders_neither_await_nor_create_a_missing_topic() {
    let (broker, admin) = cluster(&[]).await;
    let missing = TopicPartition::new("missing", 0);
    let lookups = broker.delay(ApiKey::Metadata, Duration::ZERO);
    let ends = admin.describe(LogOffsets::of([place(0), missing.clone()], At::Latest).via_known_leaders());
    let ends = ends.await.unwrap();
    assert_eq!(ends[&place(0)].as_ref().unwrap().unwrap().offset, 0);
    assert_eq!(code(ends[&missing].clone()), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
    assert!(lookups.met() <= 4, "{}", lookups.met());
    assert_eq!(code(admin.describe(Topic::named("missing")).await), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
}

#[tokio::test]
async fn leader_that_has_moved_is_asked_again() {
    let (broker, admin) = cluster(&[]).await;
    let moved = broker.answer(ApiKey::ListOffsets, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    moved.times(2);
    let cut = broker.disconnect(ApiKey::ListOffsets);
    let ends = admin.describe(LogOffsets::of([place(0), place(1)], At::Earliest)).await.unwrap();
    assert!(ends.values().all(Result::is_ok), "{ends:?}");
    assert_eq!((moved.met(), cut.met()), (2, 1));
}

#[tokio::test]
async fn leader_that_loads_its_remote_metadata_is_asked_again() {
    let (broker, admin) = cluster(&[]).await;
    let loading = broker.answer(ApiKey::ListOffsets, ErrorCode::REPLICA_NOT_AVAILABLE);
    let ends = admin.describe(LogOffsets::of([place(0)], At::LatestTiered)).await.unwrap();
    assert!(ends[&place(0)].is_ok(), "{ends:?}");
    assert_eq!(loading.met(), 1);
}

#[tokio::test]
async fn cluster_shows_its_brokers_features_and_directories() {
    let (_broker, admin) = cluster(&[]).await;
    assert_eq!(admin.list(Brokers::all()).await.unwrap()[0].id, BrokerId(1));
    let features = admin.describe(Features).await.unwrap();
    assert!(features["metadata.version"].finalized > 0);
    let dirs = admin.describe(LogDirs::all()).await.unwrap();
    let replicas = &dirs[&BrokerId(1)].as_ref().unwrap()[0].replicas;
    assert!(replicas.iter().any(|replica| replica.place == place(1)));
    assert!(admin.list(Reassignments::all()).await.unwrap().is_empty());
    assert!(admin.list(Transactions::all().older_than(Duration::from_secs(1))).await.unwrap().is_empty());
}

#[tokio::test]
async fn broker_that_is_not_in_the_cluster_is_not_waited_for() {
    let (_broker, admin) = cluster(&[]).await;
    let described = async {
        let settings = admin.describe(Configs::broker(BrokerId(7))).await;
        [code(settings), code(admin.describe(Versions::of(BrokerId(7))).await)]
    };
    let described = tokio::time::timeout(Duration::from_secs(30), described).await;
    let codes = described.expect("that is half of default.api.timeout.ms");
    assert_eq!(codes, [Some(ErrorCode::BROKER_NOT_AVAILABLE); 2]);
    let gone = admin.delete(Registration::of_broker(BrokerId(7))).await;
    assert_eq!(code(gone), Some(ErrorCode::BROKER_ID_NOT_REGISTERED));
}

#[tokio::test]
async fn controllers_of_the_cluster_are_seen() {
    let (_broker, admin) = cluster(&[]).await;
    assert_eq!(admin.describe(ClusterId).await.unwrap().len(), 22);
    let quorum = admin.describe(Quorum).await.unwrap();
    assert_eq!((quorum.leader, quorum.voters.len()), (BrokerId(1), 1));
    assert!(quorum.high_watermark > 0 && quorum.voters[0].end >= quorum.high_watermark);
    assert_eq!(admin.describe(Coordinator::of_group("g")).await.unwrap().id, BrokerId(1));
    assert_eq!(admin.describe(Coordinator::of_transaction("t")).await.unwrap().id, BrokerId(1));
    let known = admin.describe(Features).await.unwrap()["group.version"].max;
    let rehearsed = admin.alter(Rehearsal(vec![Feature::raise("group.version", known + 1)])).await.unwrap();
    assert!(rehearsed[0].is_err(), "no broker supports the level");
}

#[tokio::test]
async fn passwords_and_quotas_of_users_are_set_and_removed() {
    let (_broker, admin) = cluster(&[]).await;
    let mechanism = ScramMechanism::Sha256;
    admin.alter(User::named("ann").hashed_password(mechanism, "secret", 8192)).await.unwrap();
    let users = admin.list(Users::all()).await.unwrap();
    let credentials = users["ann"].as_ref().unwrap();
    assert_eq!((credentials[0].mechanism, credentials[0].iterations), (Some(mechanism), 8192));
    admin.alter(User::named("ann").without(mechanism)).await.unwrap();
    let nobody = admin.list(Users::all().named("ann")).await.unwrap();
    assert_eq!(code(nobody["ann"].clone()), Some(ErrorCode::RESOURCE_NOT_FOUND));

    admin.alter(Quota::user(Some("ann")).set("producer_byte_rate", 1024.0)).await.unwrap();
    let quotas = admin.list(QuotaFilter::all().of("user", Some("ann")).strict()).await.unwrap();
    assert_eq!(quotas[0].1["producer_byte_rate"].to_bits(), 1024.0_f64.to_bits());
}

#[tokio::test]
async fn rules_without_an_authorizer_are_refused() {
    let (_broker, admin) = cluster(&[]).await;
    let rule = Acl::allow("User:ann").to(Operation::Read).on(ResourceKind::Topic, "t");
    assert_eq!(code(admin.create(rule).await), Some(ErrorCode::SECURITY_DISABLED));
    assert_eq!(code(admin.list(AclFilter::all()).await), Some(ErrorCode::SECURITY_DISABLED));
}

#[tokio::test]
async fn older_releases_are_served_as_well() {
    for release in ["3.0", "3.9"] {
        let broker = Broker::speaking(release).await;
        let admin = connect(&broker).await;
        admin.create(Topic::named("t").partitions(2)).await.unwrap();
        assert_eq!(admin.describe(Topic::named("t")).await.unwrap().partitions.len(), 2, "{release}");
        admin.alter(Offsets::of("g").topic("t", At::Earliest)).await.unwrap();
        assert_eq!(admin.describe(Lag::of("g")).await.unwrap().len(), 2, "{release}");
        assert_eq!(admin.describe(Group::named("g")).await.unwrap().state, "Empty", "{release}");
        assert_eq!(admin.list(Groups::all()).await.unwrap().len(), 1, "{release}");
    }
}
