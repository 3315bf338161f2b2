//! Settings that are changed while the broker runs have their effect at once, and after a restart.

use crate::raw::{Client, Fixture, alter};
use ottla_host::Host;
use ottla_host::loggers::{LogLevel, Loggers};
use ottla_messages::api::ApiKey;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResponse};
use ottla_messages::list_config_resources::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const BROKER: i8 = 4;
const LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;

/// Value and source of a setting.
fn described(client: &mut Client, (kind, resource): (i8, &str), name: &str) -> (Option<String>, i8) {
    let resource = DescribeConfigsResource {
        resource_type: kind,
        resource_name: resource.to_owned().into(),
        configuration_keys: Some(vec![name.to_owned().into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let answer = call!(client, DescribeConfigs 4, request, DescribeConfigsResponse);
    assert_eq!((answer.results[0].error_code, answer.results[0].error_message.as_deref()), (0, Some("")));
    let config = answer.results[0].configs.first().expect("the setting exists");
    (config.value.as_deref().map(str::to_owned), config.config_source)
}

/// Whether a further connection is served rather than closed.
fn is_served(fixture: &Fixture) -> bool {
    let mut client = Client::connect(fixture.address);
    client.send(ApiKey::ApiVersions, 0, 1, |_, _| Ok(()));
    client.receive().is_some()
}

#[test]
fn limits_of_connections_change_while_the_broker_runs_and_outlive_it() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    assert!(is_served(&fixture));
    assert_eq!(alter(&mut client, (BROKER, "1"), "max.connections.per.ip", Some("1")), (0, String::new()));
    assert!(!is_served(&fixture));
    assert_eq!(described(&mut client, (BROKER, "1"), "max.connections.per.ip"), (Some("1".to_owned()), 2));
    drop(client);
    let fixture = Fixture::start_in(fixture.stop(), &[]);
    let mut client = Client::connect(fixture.address);
    assert_eq!(described(&mut client, (BROKER, "1"), "max.connections.per.ip"), (Some("1".to_owned()), 2));
    assert!(!is_served(&fixture));
    assert_eq!(alter(&mut client, (BROKER, "1"), "max.connections.per.ip", None), (0, String::new()));
    assert!(is_served(&fixture));
}

#[test]
fn what_only_a_restart_changes_is_refused_and_what_a_plug_in_knows_is_stored() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let text = "Cannot update these configs dynamically: [fetch.max.bytes]".to_owned();
    let refused = alter(&mut client, (BROKER, ""), "fetch.max.bytes", Some("5000"));
    assert_eq!(refused, (ErrorCode::INVALID_REQUEST.code(), text));
    assert_eq!(alter(&mut client, (BROKER, "1"), "my.plugin.secret", Some("x")), (0, String::new()));
    assert_eq!(described(&mut client, (BROKER, "1"), "my.plugin.secret"), (None, 2));
}

#[test]
fn rates_of_throttles_are_checked_and_shown() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    for (broker, name, source) in [
        ("1", "leader.replication.throttled.rate", 2),
        ("", "follower.replication.throttled.rate", 3),
        ("1", "replica.alter.log.dirs.io.max.bytes.per.second", 2),
    ] {
        assert!(alter(&mut client, (BROKER, broker), name, Some("10M")).1.ends_with("Not a number of type LONG"));
        assert_eq!(alter(&mut client, (BROKER, broker), name, Some("1000")), (0, String::new()));
        assert_eq!(described(&mut client, (BROKER, broker), name), (Some("1000".to_owned()), source));
    }
}

#[test]
fn change_that_the_broker_could_not_run_with_is_refused() {
    let fixture = Fixture::start(&[("log.cleaner.threads", "1")]);
    let mut client = Client::connect(fixture.address);
    for (broker, name, value, reason) in [
        ("", "log.retention.ms", "0", "must be unlimited (-1) or"),
        ("1", "max.connections.per.ip.overrides", "many", "host:count pairs"),
        ("1", "log.cleaner.threads", "3", "more than double the current value 1"),
        ("", "log.cleaner.threads", "0", "at least 1"),
    ] {
        let (code, text) = alter(&mut client, (BROKER, broker), name, Some(value));
        assert!(code == ErrorCode::INVALID_REQUEST.code() && text.contains(reason), "{text}");
    }
}

#[test]
fn controller_without_a_broker_takes_settings_under_its_id() {
    let fixture = Fixture::start(&[("process.roles", "controller"), ("listeners", "CONTROLLER://127.0.0.1:0")]);
    let mut client = Client::connect(fixture.address);
    let name = "max.connections.per.ip";
    assert_eq!(alter(&mut client, (BROKER, "2"), name, Some("1")).0, ErrorCode::BROKER_ID_NOT_REGISTERED.code());
    assert_eq!(alter(&mut client, (BROKER, "1"), name, Some("1")), (0, String::new()));
    assert_eq!(described(&mut client, (BROKER, "1"), name), (Some("1".to_owned()), 2));
    assert_eq!(Client::connect(fixture.address).receive(), None, "a second connection is closed");
}

/// Loggers of a test.
struct Remembered(Mutex<BTreeMap<String, LogLevel>>);

impl Loggers for Remembered {
    fn levels(&self) -> Vec<(String, LogLevel)> {
        self.0.lock().expect("no test panics with it").clone().into_iter().collect()
    }

    fn set(&self, name: &str, level: Option<LogLevel>) {
        self.0.lock().expect("no test panics with it").insert(name.to_owned(), level.unwrap_or(LogLevel::Info));
    }
}

#[test]
fn levels_of_loggers_change_by_kafka_s_rules() {
    let levels = ["ottla_log", "root"].map(|name| (name.to_owned(), LogLevel::Info));
    let loggers = Arc::new(Remembered(Mutex::new(BTreeMap::from(levels))));
    let given = loggers.clone();
    let dir = tempfile::tempdir().expect("a directory");
    let fixture = Fixture::start_on(dir, &[], |host| Host { loggers: given, ..host });
    let mut client = Client::connect(fixture.address);
    let own = (LOGGER, "1");
    assert_eq!(described(&mut client, own, "ottla_log"), (Some("INFO".to_owned()), 6));
    assert_eq!(alter(&mut client, own, "ottla_log", Some("DEBUG")), (0, String::new()));
    assert_eq!(described(&mut client, own, "ottla_log"), (Some("DEBUG".to_owned()), 6));
    let invalid = (ErrorCode::INVALID_CONFIG.code(), ErrorCode::INVALID_REQUEST.code());
    assert_eq!(
        alter(&mut client, own, "nobody", Some("DEBUG")),
        (invalid.0, "Logger nobody does not exist!".to_owned())
    );
    assert_eq!(alter(&mut client, own, "root", Some("debug")).0, invalid.0);
    assert_eq!(alter(&mut client, own, "root", None).0, invalid.1);
    assert_eq!(alter(&mut client, (LOGGER, "2"), "root", Some("WARN")).0, invalid.1);
    assert_eq!(alter(&mut client, own, "ottla_log", None), (0, String::new()));
    assert_eq!(loggers.levels()[0].1, LogLevel::Info);
}

#[test]
fn subscriptions_to_client_metrics_are_stored_checked_and_listed() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let own = (CLIENT_METRICS, "slow");
    assert_eq!(alter(&mut client, own, "interval.ms", Some("5")).0, ErrorCode::INVALID_REQUEST.code());
    assert_eq!(alter(&mut client, own, "match", Some("client_id=[")).0, ErrorCode::INVALID_CONFIG.code());
    assert_eq!(alter(&mut client, own, "match", Some("client_id=a.*")), (0, String::new()));
    assert_eq!(described(&mut client, own, "match"), (Some("client_id=a.*".to_owned()), 7));
    assert_eq!(described(&mut client, own, "interval.ms"), (Some("300000".to_owned()), 5));
    let request = ListConfigResourcesRequest { resource_types: vec![CLIENT_METRICS] };
    let listed = call!(client, ListConfigResources 1, request, ListConfigResourcesResponse);
    assert_eq!(listed.config_resources.iter().map(|one| &*one.resource_name).collect::<Vec<_>>(), ["slow"]);
}
