use super::{Duration, Given, Role};
use crate::runtime::{Streams, StreamsError};
use crate::{Optimize, StreamsBuilder};

/// Returns settings from `name=value` pairs between spaces.
fn given(text: &str) -> Given {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    Given(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
}

fn application(text: &str) -> Streams {
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("in").group_by_key().count().named("counts").stored(crate::Store::in_memory());
    Streams { given: given(text), ..Streams::new("app", builder.build_optimized(Optimize::ALL).unwrap()) }
}

#[test]
fn the_most_specific_prefix_wins() {
    let given = given("client.id=all admin.client.id=admin consumer.client.id=any restore.consumer.client.id=restore");
    let roles = [Role::Producer, Role::Admin, Role::Consumer, Role::Restore, Role::Global];
    assert_eq!(
        roles.map(|role| given.of_client(role, "client.id").unwrap()),
        ["all", "admin", "any", "restore", "any"]
    );
}

#[test]
fn settings_without_effect_are_listed_once_and_reach_no_client() {
    let given =
        given("typo=1 consumer.typo=1 default.key.serde=x acks=all topic.segment.ms=1 state.dir=x application.id=x");
    assert_eq!(
        given.ignored().map(|(name, _)| name).collect::<Vec<_>>(),
        ["consumer.typo", "default.key.serde", "typo"]
    );
    assert_eq!(given.of_client(Role::Consumer, "typo"), None);
}

#[test]
fn each_worker_is_a_static_member_of_its_own() {
    assert_eq!(given("group.instance.id=x consumer.group.instance.id=y").member_name(1).as_deref(), Some("y-2"));
    assert_eq!(Given::default().member_name(0), None);
}

#[test]
fn a_setting_that_cannot_be_honoured_stops_the_start_with_the_remedy() {
    for (settings, remedy) in [
        ("num.stream.threads=0", "num.stream.threads"),
        ("processing.guarantee=exactly_once", "processing.guarantee"),
        (
            "processing.guarantee=exactly_once_v2 commit.interval.ms=30000",
            "commit.interval.ms=30000 is above producer.transaction.timeout.ms=10000",
        ),
        ("default.timestamp.extractor=com.example.OrderTime", "stream_with_time"),
        ("production.exception.handler=com.example.Lenient", "on_error"),
        ("topology.optimization=none", "build_optimized"),
        ("application.id=other", "Streams::new(\"other\""),
        ("producer.partitioner=random", "partitioned_by"),
        ("global.consumer.max.poll.records=many", "max.poll.records"),
    ] {
        let error = application(settings).start().map(drop).unwrap_err().to_string();
        assert!(error.contains(remedy), "{error}");
    }
    let error = application("").set_changelog("count", "segment.ms", 1).options().unwrap_err();
    assert!(matches!(&error, StreamsError::Setting(fault) if fault.0.contains("counts")), "{error}");
    application("topology.optimization=all application.id=app").options().unwrap();
}

#[test]
fn a_transaction_is_committed_well_before_its_timeout() {
    let given = given("processing.guarantee=exactly_once_v2 commit.interval.ms=30000 transaction.timeout.ms=30000");
    assert_eq!(given.check().unwrap().commit_interval, Duration::from_secs(15));
}

#[test]
fn the_newer_name_of_the_cache_size_wins() {
    assert_eq!(given("cache.max.bytes.buffering=0 statestore.cache.max.bytes=7").check().unwrap().cache_bytes_max, 7);
}
