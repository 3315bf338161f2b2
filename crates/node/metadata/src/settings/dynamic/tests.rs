use super::{FIXED, OF_LISTENERS, RATES, broker, check, find};
use crate::settings::BrokerConfig;
use crate::settings::describe::Configs;
use ottla_host::setting::Reach;
use std::collections::BTreeSet;

fn configs(pairs: &[(&str, &str)]) -> Configs {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn refusal(name: &str, value: &str, is_cluster: bool) -> String {
    check(&configs(&[(name, value)]), is_cluster).map_or_else(|fault| fault.to_string(), |()| String::new())
}

#[test]
fn what_kafka_refuses_to_change_is_refused_in_its_words() {
    for (name, value, is_cluster, expected) in [
        ("node.id", "4", false, "Cannot update these configs dynamically: [node.id]"),
        ("log.retention.hours", "4", true, "Cannot update these configs dynamically: [log.retention.hours]"),
        ("listeners", "PLAINTEXT://:1", false, "Cannot update these configs dynamically: [listeners]"),
        (
            "listeners",
            "PLAINTEXT://:1",
            true,
            "Cannot update these configs at default cluster level, broker id must be specified: [listeners]",
        ),
        (
            "ssl.keystore.location",
            "/x",
            true,
            "These security configs can be dynamically updated only per-listener using the listener prefix: \
             [ssl.keystore.location]",
        ),
        (
            "log.retention.ms",
            "x",
            false,
            "Invalid value x for configuration log.retention.ms: Not a number of type LONG",
        ),
        ("max.connections", "0", false, "Invalid max.connections 0"),
        ("max.connections", "5", false, ""),
        (
            "leader.replication.throttled.rate",
            "-1",
            true,
            "Invalid value -1 for configuration leader.replication.throttled.rate: Value must be at least 0",
        ),
        ("num.io.threads", "9", true, ""),
        ("my.plugin.key", "x", true, ""),
        ("listener.name.plaintext.ssl.keystore.location", "/x", false, ""),
        ("listener.name.plaintext.max.connections", "5", false, ""),
        ("listener.name.plaintext.max.connections", "0", false, "Invalid max.connections 0"),
        (
            "listener.name.plaintext.ssl.keystore.location",
            "/x",
            true,
            "Cannot update these configs at default cluster level, broker id must be specified: \
             [listener.name.plaintext.ssl.keystore.location]",
        ),
    ] {
        assert_eq!(refusal(name, value, is_cluster), expected, "{name}={value}");
    }
}

fn started() -> BrokerConfig {
    let file = configs(&[
        ("process.roles", "broker,controller"),
        ("node.id", "1"),
        ("controller.listener.names", "CONTROLLER"),
        ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
        ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ("max.connections", "100"),
    ]);
    BrokerConfig::parse(&file).unwrap()
}

#[test]
fn the_broker_s_own_value_wins_over_the_cluster_s_and_the_file_s() {
    let started = started();
    let (cluster, own) =
        (configs(&[("max.connections", "50"), ("node.id", "7")]), configs(&[("max.connections", "20")]));
    let limit = |cluster, own| started.running(cluster, own).unwrap().network.connections_max;
    assert_eq!([limit(None, None), limit(Some(&cluster), None), limit(Some(&cluster), Some(&own))], [100, 50, 20]);
    assert_eq!(limit(None, Some(&configs(&[("max.connections", "many")]))), 100);
    assert_eq!(started.running(Some(&cluster), None).unwrap().node_id.0, 1);
    assert!(started.running(Some(&cluster), None).unwrap().warnings[0].contains("node.id has no effect"));
    let store = "ssl.keystore.location";
    let running = started.running(None, Some(&configs(&[("listener.name.plaintext.ssl.keystore.location", "/x")])));
    assert_eq!(running.unwrap().for_listener("PLAINTEXT", store).as_deref(), Some("/x"));
    assert_eq!(started.for_listener("PLAINTEXT", store), None);
}

fn dynamic_in_kafka() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("kafka-4.4.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split_once(' ').unwrap())
}

#[test]
fn catalogue_has_the_dynamic_settings_of_kafka() {
    let of_kafka = broker::all().filter(|setting| !setting.name.starts_with("ottla."));
    let ours = of_kafka.chain(RATES).filter_map(|setting| match setting.reach {
        Reach::ReadOnly => None,
        Reach::PerBroker => Some((setting.name, "per-broker")),
        Reach::ClusterWide => Some((setting.name, "cluster-wide")),
    });
    assert_eq!(&ours.collect::<BTreeSet<_>>() ^ &dynamic_in_kafka().collect(), BTreeSet::new());
}

#[test]
fn dynamic_settings_of_kafka_are_accepted_at_their_level() {
    for (name, mode) in dynamic_in_kafka().filter(|(name, _)| !FIXED.contains(name)) {
        let value = find(name).unwrap().default.text().unwrap_or("1");
        let prefix = if OF_LISTENERS.contains(&name) { "listener.name.a." } else { "" };
        let name = format!("{prefix}{name}");
        assert_eq!(refusal(&name, value, false), "");
        assert_eq!(refusal(&name, value, true).is_empty(), mode == "cluster-wide", "{name}");
    }
}

#[test]
fn protection_that_would_not_be_in_force_is_refused() {
    for name in [
        "listener.name.ssl.principal.builder.class",
        "security.providers",
        "ottla.console.editors",
        "schema.registry.authentication.method",
        "listener.name.SSL.ssl.truststore.location",
    ] {
        assert!(refusal(name, "a.B", false).contains(name), "{name}");
    }
}

#[test]
fn wrong_subnets_are_refused_and_stored_ones_block_no_other_setting() {
    let wrong = configs(&[("ottla.rack.subnets", "10.0.0.0:a"), ("max.connections", "7")]);
    assert!(check(&wrong, true).unwrap_err().0.contains("write SUBNET/LENGTH:RACK"));
    let running = started().running(Some(&wrong), None).unwrap();
    assert!(running.rack_subnets.is_empty() && running.warnings[0].contains("ottla.rack.subnets has no effect"));
    assert_eq!(running.network.connections_max, 7);
}
