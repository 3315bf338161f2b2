use super::{BrokerConfig, Configs};
use crate::acl::Authorizer;
use crate::settings::describe::{Layers, Source};
use crate::settings::{TimestampType, broker, topic, topic_config};

const STOCK: &str = "process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000";

fn stock(extra: &[(&str, &str)]) -> Configs {
    let pairs = STOCK.lines().filter_map(|line| line.split_once('='));
    pairs.chain(extra.iter().copied()).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn refusal(extra: &[(&str, &str)]) -> String {
    BrokerConfig::parse(&stock(extra)).expect_err("the configuration is wrong").to_string()
}

#[test]
fn protection_that_would_be_missing_stops_the_start() {
    let validator = "sasl.oauthbearer.jwt.validator.class";
    for (name, value) in [
        (validator, "com.example.OnlyOurTenant"),
        ("listener.name.a.oauthbearer.sasl.oauthbearer.jwt.validator.class", "com.example.OnlyOurTenant"),
        ("security.providers", "com.example.Provider"),
        ("enable.fips", "true"),
        ("security.inter.broker.protocol", "SSL"),
    ] {
        assert!(refusal(&[(name, value)]).contains(name), "{name}");
    }
    let kafkas = stock(&[(validator, "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator")]);
    assert!(BrokerConfig::parse(&kafkas).unwrap().warnings.is_empty());
}

#[test]
fn stock_server_properties_start_unchanged_and_silently() {
    let config = BrokerConfig::parse(&stock(&[])).unwrap();
    assert_eq!(config.warnings, Vec::<String>::new());
    assert_eq!(config.node_id.0, 1);
    assert_eq!(config.log_dirs, ["/tmp/kraft-combined-logs"]);
    assert_eq!(config.metadata_log_dir, "/tmp/kraft-combined-logs");
    let names: Vec<_> = config.listeners.iter().map(|one| (one.name.as_str(), one.bind.port, one.controller)).collect();
    assert_eq!(names, [("PLAINTEXT", 9092, false), ("CONTROLLER", 9093, true)]);
    assert_eq!(config.listeners[0].advertised.as_ref().map(|one| one.host.as_str()), Some("localhost"));
    assert_eq!(config.log.retention_ms, 604_800_000);
    assert_eq!(config.network.request_bytes_max, 104_857_600);
}

#[test]
fn clients_are_told_the_name_in_listeners_unless_another_is_advertised() {
    let told = |settings: &[(&str, &str)]| {
        let mut texts = stock(settings);
        if !settings.iter().any(|(name, _)| *name == "advertised.listeners") {
            texts.remove("advertised.listeners");
        }
        let listeners = BrokerConfig::parse(&texts).unwrap().listeners;
        listeners.into_iter().map(|one| one.advertised.map(|told| told.to_string())).collect::<Vec<_>>()
    };
    let named = ("listeners", "PLAINTEXT://broker:29092,CONTROLLER://[::1]:9093");
    assert_eq!(told(&[named]), [Some("broker:29092".to_owned()), Some("[::1]:9093".to_owned())]);
    let advertised = ("advertised.listeners", "PLAINTEXT://outside:9092");
    assert_eq!(told(&[named, advertised]), [Some("outside:9092".to_owned()), Some("[::1]:9093".to_owned())]);
    let anywhere = ("listeners", "PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093");
    assert_eq!(told(&[anywhere]), [None, None], "the address of the client's own connection");
    let voters = ("controller.quorum.voters", "1@kafka:9093");
    assert_eq!(told(&[anywhere, voters]), [None, Some("kafka:9093".to_owned())]);
}

#[test]
fn the_http_address_may_be_written_as_a_url() {
    let address = |text: &str| {
        let config = BrokerConfig::parse(&stock(&[("ottla.http.listener", text)])).unwrap();
        config.http.address.map(|address| address.to_string())
    };
    for text in ["127.0.0.1:9404", "http://127.0.0.1:9404", "http://127.0.0.1:9404/metrics"] {
        assert_eq!(address(text).as_deref(), Some("127.0.0.1:9404"));
    }
    assert_eq!(address(":9404").as_deref(), Some(":9404"));
    assert_eq!(address(""), None);
    assert!(refusal(&[("ottla.http.listener", "9404")]).contains("such as 127.0.0.1:9404"));
}

#[test]
fn unknown_settings_warn_by_name() {
    let config = BrokerConfig::parse(&stock(&[("my.own.thing", "1")])).unwrap();
    assert_eq!(config.warnings, ["unknown setting my.own.thing is ignored"]);
    assert!(!config.given.contains_key("my.own.thing"));
}

#[test]
fn settings_not_honoured_stop_the_start_with_key_value_and_remedy() {
    let text = refusal(&[("principal.builder.class", "com.example.Builder")]);
    assert!(text.starts_with("principal.builder.class=com.example.Builder is not honoured: "), "{text}");
    assert!(refusal(&[("listener.name.plaintext.max.connections.per.ip", "9")]).contains("listener.name.plaintext"));
}

#[test]
fn a_node_of_several_has_the_voters_and_bootstrap_servers_of_its_quorum() {
    let voters = "1@a:9093,2@b:9093,3@[::1]:9094";
    let config = BrokerConfig::parse(&stock(&[("controller.quorum.voters", voters)])).unwrap();
    let addresses: Vec<_> = config.quorum.voters.iter().map(|(id, at)| format!("{id}@{at}")).collect();
    assert_eq!(addresses.join(","), voters);
    let config = BrokerConfig::parse(&stock(&[("controller.quorum.bootstrap.servers", "a:1, b:2")])).unwrap();
    assert_eq!(config.quorum.bootstrap_servers.iter().map(ToString::to_string).collect::<Vec<_>>(), ["a:1", "b:2"]);
    assert!(refusal(&[("controller.quorum.voters", "1@a:9093,b:9093")]).contains("{id}@{host}:{port}"));
    assert!(refusal(&[("controller.quorum.voters", "1@0.0.0.0:9093")]).contains("is not routeable"));
    assert!(refusal(&[("controller.quorum.bootstrap.servers", "a")]).contains("\"{host}:{port}\""));
}

#[test]
fn each_role_has_the_listeners_that_kafka_wants_of_it() {
    let broker = ("process.roles", "broker");
    let controller = ("process.roles", "controller");
    let (clients, quorum) = (("listeners", "PLAINTEXT://:9092"), ("listeners", "CONTROLLER://:9093"));
    let others = ("controller.quorum.voters", "2@b:9093,3@c:9093");

    let config = BrokerConfig::parse(&stock(&[broker, clients, others])).unwrap();
    assert_eq!((config.roles.broker, config.roles.controller), (true, false));
    assert_eq!((config.quorum.listener.as_str(), config.listeners.len()), ("CONTROLLER", 1));
    assert!(refusal(&[broker, others]).contains("must not contain a value appearing in the 'listeners'"));
    let own = ("controller.quorum.voters", "1@a:9093,2@b:9093");
    let text = refusal(&[broker, clients, own]);
    assert!(text.ends_with("must not be included in the set of voters controller.quorum.voters=Set(1, 2)"), "{text}");

    let mut texts = stock(&[controller, quorum, own]);
    texts.remove("inter.broker.listener.name");
    texts.remove("advertised.listeners");
    let config = BrokerConfig::parse(&texts).unwrap();
    assert_eq!((config.roles.broker, config.roles.controller), (false, true));
    assert_eq!(config.listeners[0].advertised.as_ref().map(ToString::to_string).as_deref(), Some("a:9093"));
    assert!(refusal(&[controller]).contains("must only contain KRaft controller listeners"));
}

#[test]
fn the_standard_authorizer_is_built_in_and_no_other() {
    let class = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let users = ("super.users", "User:admin;User:broker");
    let config = BrokerConfig::parse(&stock(&[class, users, ("allow.everyone.if.no.acl.found", "true")])).unwrap();
    assert_eq!(config.authorizer, Some(Authorizer::new("User:broker;User:admin", true).unwrap()));
    assert!(config.warnings.is_empty(), "{:?}", config.warnings);
    assert_eq!(BrokerConfig::parse(&stock(&[users])).unwrap().authorizer, None);
    assert!(refusal(&[class, ("super.users", "admin")]).contains("principalType:principalName but got admin"));
    let text = refusal(&[("authorizer.class.name", "io.confluent.ConfluentServerAuthorizer")]);
    assert!(text.contains("io.confluent.ConfluentServerAuthorizer") && text.contains("StandardAuthorizer"), "{text}");
}

#[test]
fn defaults_of_settings_not_honoured_are_accepted() {
    BrokerConfig::parse(&stock(&[("ssl.client.auth", "none"), ("authorizer.class.name", "")])).unwrap();
}

#[test]
fn settings_that_mean_nothing_here_do_not_stop_the_start() {
    let settings = [
        ("ssl.keystore.location", "/etc/kafka/secrets/kafka.keystore.jks"),
        ("ssl.keystore.password", "geheim"),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
        ("listener.name.plaintext.ssl.client.auth", "required"),
        ("metric.reporters", "io.confluent.metrics.reporter.ConfluentMetricsReporter"),
    ];
    let warnings = BrokerConfig::parse(&stock(&settings)).unwrap().warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].starts_with("metric.reporters=io.confluent"), "{warnings:?}");
}

#[test]
fn the_rack_aware_selector_is_built_in_and_no_other() {
    let selects =
        |class| BrokerConfig::parse(&stock(&[("replica.selector.class", class)])).map(|read| read.reads_by_rack);
    assert!(selects("org.apache.kafka.common.replica.RackAwareReplicaSelector").unwrap());
    assert!(!selects("").unwrap());
    assert!(refusal(&[("replica.selector.class", "com.example.Nearest")]).contains("RackAwareReplicaSelector"));
}

/// The settings that the usual container images make of their environment, for one node without security.
#[test]
fn configurations_of_container_images_start() {
    let apache = "node.id=1
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
advertised.listeners=PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092
process.roles=broker,controller
controller.quorum.voters=1@broker:29093
listeners=CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
group.initial.rebalance.delay.ms=0
log.dirs=/tmp/kraft-combined-logs";
    let confluent = "node.id=1
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
advertised.listeners=PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
process.roles=broker,controller
controller.quorum.voters=1@broker:29093
listeners=PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
confluent.license.topic.replication.factor=1
metric.reporters=io.confluent.metrics.reporter.ConfluentMetricsReporter
log.dirs=/var/lib/kafka/data";
    let bitnami = "node.id=0
process.roles=controller,broker
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://:9092
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
controller.quorum.voters=0@kafka:9093
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
log.dir=/bitnami/kafka/data";
    for text in [apache, confluent, bitnami] {
        let pairs = text.lines().filter_map(|line| line.split_once('='));
        let settings = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        BrokerConfig::parse(&settings).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    }
}

#[test]
fn each_listener_has_the_protocol_of_the_map() {
    let map = "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SSL,OUT:SASL_SSL";
    let listeners = ("listeners", "PLAINTEXT://a:9092,OUT://a:9094,CONTROLLER://a:9093");
    let settings = [listeners, ("advertised.listeners", "PLAINTEXT://a:9092"), ("listener.security.protocol.map", map)];
    let config = BrokerConfig::parse(&stock(&settings)).unwrap();
    let protocols: Vec<&str> = config.listeners.iter().map(|listener| listener.protocol.name()).collect();
    assert_eq!(protocols, ["SSL", "SASL_SSL", "SASL_PLAINTEXT"]);
    assert_eq!(config.inter_broker_protocol().name(), "SSL");
    assert_eq!(config.quorum.protocol.name(), "SASL_PLAINTEXT");
    let text = refusal(&[("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:TLS")]);
    assert!(text.contains("No security protocol defined for listener PLAINTEXT"), "{text}");
}

#[test]
fn wrong_values_are_told_in_kafkas_words() {
    assert_eq!(
        refusal(&[("num.partitions", "0")]),
        "Invalid value 0 for configuration num.partitions: Value must be at least 1"
    );
    assert_eq!(
        refusal(&[("num.partitions", "x")]),
        "Invalid value x for configuration num.partitions: Not a number of type INT"
    );
    assert!(refusal(&[("advertised.listeners", "PLAINTEXT://0.0.0.0:9092")]).contains("nonroutable"));
    assert!(refusal(&[("controller.quorum.voters", "2@localhost:9093")]).contains("must be included"));
}

#[test]
fn shorter_units_win() {
    let config = BrokerConfig::parse(&stock(&[("log.retention.minutes", "5"), ("log.roll.hours", "2")])).unwrap();
    assert_eq!((config.log.retention_ms, config.log.segment_ms), (300_000, 7_200_000));
    let config = BrokerConfig::parse(&stock(&[("log.retention.minutes", "5"), ("log.retention.ms", "-1")])).unwrap();
    assert_eq!(config.log.retention_ms, -1);
}

#[test]
fn every_default_passes_its_own_check_and_every_name_is_given_once() {
    let topics = topic::ROWS.iter().map(|row| &row.setting);
    for setting in broker::all().chain(topics) {
        if let Some(text) = setting.default.text() {
            setting.check(text).unwrap_or_else(|fault| panic!("{fault}"));
        }
        assert!(!setting.help().is_empty(), "{} has no doc", setting.name);
    }
    let mut names: Vec<_> = broker::all().map(|setting| setting.name).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), broker::all().count());
    for row in topic::ROWS {
        assert!(row.synonyms.iter().all(|(name, _)| broker::find(name).is_some()), "{}", row.setting.name);
    }
}

#[test]
fn topic_overrides_are_checked_as_kafka_checks_them() {
    let check = |name: &str, value: &str| {
        let overrides = Configs::from([(name.to_owned(), value.to_owned())]);
        topic_config::check_overrides(&Layers::default(), &overrides).map_err(|fault| fault.to_string())
    };
    assert_eq!(check("retention.ms", "-1"), Ok(()));
    assert_eq!(check("no.such", "1"), Err("Unknown topic config name: no.such".to_owned()));
    let text = "Invalid value -2 for configuration retention.ms: Value must be at least -1";
    assert_eq!(check("retention.ms", "-2"), Err(text.to_owned()));
    assert!(check("remote.storage.enable", "true").unwrap_err().contains("Tiered Storage"));
    assert!(check("cleanup.policy", "shred").unwrap_err().ends_with("String must be one of: compact, delete"));
    assert!(check("min.compaction.lag.ms", "9223372036854775807").is_ok());
}

#[test]
fn layers_are_asked_best_first_and_shown_in_order() {
    let file = Configs::from([
        ("log.retention.hours".to_owned(), "1".to_owned()),
        ("log.segment.bytes".to_owned(), "2097152".to_owned()),
    ]);
    let overrides = Configs::from([("segment.bytes".to_owned(), "1048576".to_owned())]);
    let layers = Layers { topic: Some(&overrides), file: Some(&file), ..Layers::default() };
    let described = |name: &str| layers.describe_topic(topic_config::find(name).unwrap());
    let segment = described("segment.bytes");
    assert_eq!((segment.value.as_deref(), segment.source), (Some("1048576"), Source::Topic));
    let sources: Vec<_> = segment.synonyms.iter().map(|one| (&*one.name, one.source)).collect();
    let broker = "log.segment.bytes";
    assert_eq!(sources, [("segment.bytes", Source::Topic), (broker, Source::StaticBroker), (broker, Source::Default)]);
    let retention = described("retention.ms");
    assert_eq!((retention.value.as_deref(), retention.source), (Some("3600000"), Source::Default));
    assert_eq!(retention.synonyms, []);
}

#[test]
fn topics_without_overrides_have_kafkas_defaults() {
    let config = super::TopicConfig::default();
    assert_eq!((config.segment_bytes, config.segment_ms), (1_073_741_824, 604_800_000));
    assert_eq!((config.flush_messages, config.flush_ms), (i64::MAX, i64::MAX));
    assert_eq!((config.delete, config.compact), (true, false));
    assert_eq!((config.max_message_bytes, config.min_insync_replicas), (1_048_588, 1));
    assert_eq!((config.timestamp_type, config.timestamp_after_max_ms), (TimestampType::CreateTime, 3_600_000));
}

#[test]
fn values_of_config_providers_are_never_shown() {
    let parse = |extra: &[(&str, &str)]| {
        let provided = extra.iter().map(|(name, _)| (*name).to_owned()).collect();
        BrokerConfig::parse_provided(&stock(extra), &provided)
    };
    for (name, value) in [
        ("num.partitions", "s3cret"),
        ("log.cleanup.policy", "s3cret"),
        ("principal.builder.class", "s3cret"),
        ("listener.name.plaintext.max.connections.per.ip", "77"),
        ("advertised.listeners", "PLAINTEXT://localhost:9092,s3cret"),
        ("listener.name.plaintext.plain.sasl.jaas.config", "Module required password=\"a\" s3cret 77;"),
    ] {
        let text = parse(&[(name, value)]).expect_err(name).to_string();
        assert!(!text.contains("s3cret") && !text.contains("77"), "{text}");
    }

    let config = parse(&[("broker.rack", "s3cret"), ("num.partitions", "7"), ("metric.reporters", "s3cret")]).unwrap();
    assert!(config.warnings.iter().all(|warning| !warning.contains("s3cret")), "{:?}", config.warnings);
    let layers = Layers { file: Some(&config.given), provided: Some(&config.provided), ..Layers::default() };
    let shown = |name| layers.describe_broker(broker::find(name).unwrap());
    let rack = shown("broker.rack");
    assert_eq!((rack.value, rack.sensitive, rack.synonyms[0].value.as_ref()), (None, true, None));
    assert_eq!(shown("num.partitions").value.as_deref(), Some("7"), "tools count with numbers");
    assert_eq!(shown("log.dirs").value.as_deref(), Some("/tmp/kraft-combined-logs"));
}

#[test]
fn setting_with_the_prefix_of_no_listener_is_named() {
    assert!(refusal(&[("listener.name.SSL.ssl.client.auth", "required")]).contains("in lower case"));
    let config = BrokerConfig::parse(&stock(&[("listener.name.typo.ssl.client.auth", "required")])).unwrap();
    assert!(config.warnings.iter().any(|warning| warning.contains("typo is not the name of a listener")));
}
