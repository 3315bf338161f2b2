//! The settings of a node, by Confluent's names.

use super::RegistryError;
use super::access::AccessSettings;
use crate::rest::Options;
use ottla_host::CollectTree;
use ottla_host::setting::{Kind, Setting, Settings, Valid};
use ottla_web::confluent::{MISSING_PROTECTIONS, check_protections};
use std::collections::BTreeMap;
use std::time::Duration;

/// Begins the settings of the Kafka client.
const CLIENT_PREFIX: &str = "kafkastore.";
/// Begins the settings of the topic, for its creation.
const TOPIC_PREFIX: &str = "kafkastore.topic.config.";
/// Settings with these prefixes have no row here, because the client, TLS, the logins or the config providers check them.
const PASSED_ON: [&str; 6] =
    [CLIENT_PREFIX, "ssl.", "listener.name.", "config.providers", "ottla.console.login.", "ottla.console.oidc."];
/// Older names, which win over the current ones.
const RENAMED: [(&str, &str); 4] = [
    ("master.eligibility", "leader.eligibility"),
    ("avro.compatibility.level", "schema.compatibility.level"),
    ("schema.registry.inter.instance.protocol", "inter.instance.protocol"),
    ("schema.registry.resource.extension.class", "resource.extension.class"),
];
/// The extension in Confluent's sample file. It only adds routes, so that its absence weakens nothing.
const KEY_REGISTRY: &str = "io.confluent.dekregistry.DekRegistryResourceExtension";
const NO_JAVA: &str = "Java classes cannot run here; remove the setting";
const NO_CACHE: &str = "all schemas are in memory, and are parsed when needed";

const fn millis(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Int, default).valid(Valid::AtLeast(1))
}

ottla_host::settings! { #[derive(Clone)] pub(super) struct NodeSettings {
    pub(super) listeners: Vec<String> = Setting::new("listeners", Kind::List, "").doc("URLs to serve, such as `http://0.0.0.0:8081` or `https://:8443`."),
    pub(super) port: u16 = Setting::new("port", Kind::Int, "8081").valid(Valid::Between(0, 65535)).doc("Port on all addresses if `listeners` is empty."),
    pub(super) protocols: Vec<String> = Setting::new("listener.protocol.map", Kind::List, "").doc("Schemes of named listeners, such as `internal:https`."),
    pub(super) host_name: String = Setting::new("host.name", Kind::String, "")
        .doc("Host at which other nodes reach this one. Defaults to the listener's host, or else to the machine's name."),
    pub(super) host_port: Option<u16> = Setting::new("host.port", Kind::Int, "").null().valid(Valid::Between(1, 65535))
        .doc("Port at which other nodes reach this one. Defaults to the listener's port."),
    pub(super) inner_scheme: String = Setting::new("inter.instance.protocol", Kind::String, "")
        .doc("Scheme of the listener for other nodes. If empty: `http` if there is such a listener."),
    pub(super) inner_listener: String = Setting::new("inter.instance.listener.name", Kind::String, "").doc("Name of the listener for other nodes."),
    bootstrap: Vec<String> = Setting::new("kafkastore.bootstrap.servers", Kind::List, "").required().doc("Brokers, as `host:port` or `PROTOCOL://host:port`."),
    pub(super) topic: String = Setting::new("kafkastore.topic", Kind::String, "_schemas").valid(Valid::NotEmpty).doc("Topic that stores the schemas."),
    pub(super) replicas: i16 = Setting::new("kafkastore.topic.replication.factor", Kind::Short, "3").valid(Valid::AtLeast(1))
        .doc("Replication factor with which the schemas topic is created. It is lowered to the number of brokers."),
    pub(super) replicas_min: i16 = Setting::new("ottla.topic.replication.factor.min", Kind::Short, "1").valid(Valid::AtLeast(1))
        .doc("Number of brokers that must be running before the schemas topic is created. Inside a broker, the default is `offsets.topic.replication.factor`."),
    pub(super) skips_validation: bool = Setting::new("kafkastore.topic.skip.validation", Kind::Boolean, "false")
        .doc("Whether the registry starts without checking the `cleanup.policy` of the schemas topic."),
    pub(super) record_bytes_max: usize = Setting::new("kafkastore.max.request.size", Kind::Int, "1048576").valid(Valid::AtLeast(1))
        .doc("Maximum size of a record in the schemas topic. A schema that exceeds it even without white space is refused before it is parsed."),
    pub(super) write_timeout: Duration = millis("kafkastore.timeout.ms", "15000").doc("Timeout for writing one record to the schemas topic."),
    pub(super) init_timeout: Duration = millis("kafkastore.init.timeout.ms", "60000").doc("Timeout for reading the schemas topic at startup."),
    pub(super) group: String = Setting::new("schema.registry.group.id", Kind::String, "schema-registry").valid(Valid::NotEmpty)
        .doc("Group in which the nodes elect their leader."),
    pub(super) session: Duration = millis("kafkagroup.session.timeout.ms", "10000").doc("The leader is replaced if it sends no heartbeat for this time."),
    pub(super) heartbeat: Duration = millis("kafkagroup.heartbeat.interval.ms", "500").doc("Interval between a node's heartbeats to the group. It determines how soon a node notices an election."),
    pub(super) rebalance: Duration = millis("kafkagroup.rebalance.timeout.ms", "300000").doc("Maximum time for which an election waits for a live node to join."),
    pub(super) is_eligible: bool = Setting::new("leader.eligibility", Kind::Boolean, "true").doc("Whether this node may become the leader."),
    pub(super) is_sticky: bool = Setting::new("leader.election.sticky", Kind::Boolean, "false").doc("Whether the leader stays when a node with a smaller URL joins."),
    pub(super) forward_timeout: Duration = millis("leader.read.timeout.ms", "60000").doc("Timeout of a write request that is forwarded to the leader."),
    pub(super) limits_bodies: bool = Setting::new("size.limit.filter.enabled", Kind::Boolean, "false").doc("Whether `size.limit.filter.max.request.body.size` replaces the default limit of 16 MiB for request bodies."),
    pub(super) body_bytes_max: usize = Setting::new("size.limit.filter.max.request.body.size", Kind::Int, "1048576").valid(Valid::AtLeast(1))
        .doc("Maximum size of a request body if `size.limit.filter.enabled` is true."),
    extensions: Vec<String> = Setting::new("resource.extension.class", Kind::List, "")
        .doc("Java extensions cannot be loaded. Confluent's `DekRegistryResourceExtension` causes a warning, and any other class stops the start."),
    ;
    Setting::new("init.resource.extension.class", Kind::List, "").refused(NO_JAVA),
    Setting::new("resource.extension.classes", Kind::List, "").refused(NO_JAVA),
    Setting::new("rest.servlet.initializor.classes", Kind::List, "").refused(NO_JAVA),
    Setting::new("kafkastore.update.handlers", Kind::List, "").refused(NO_JAVA),
    Setting::new("enable.fips", Kind::Boolean, "false").refused("the cryptography is not certified for FIPS"),
    Setting::new("kafkastore.connection.url", Kind::String, "").without_effect("ZooKeeper is not used"),
    Setting::new("kafkastore.group.id", Kind::String, "").without_effect("the topic is read without a group"),
    Setting::new("kafkastore.write.max.retries", Kind::Int, "5").without_effect("the next id is always free"),
    Setting::new("kafkastore.init.wait.for.reader", Kind::Boolean, "true").without_effect("a start always reads the whole topic"),
    Setting::new("leader.connect.timeout.ms", Kind::Int, "60000").without_effect("`leader.read.timeout.ms` includes the connection"),
    Setting::new("leader.election.delay", Kind::Boolean, "false").without_effect("a node joins the election when it is ready"),
    Setting::new("inter.instance.headers.whitelist", Kind::List, "").without_effect("all headers are forwarded"),
    Setting::new("schema.cache.size", Kind::Int, "1000").without_effect(NO_CACHE),
    Setting::new("schema.cache.expiry.secs", Kind::Int, "300").without_effect(NO_CACHE),
    Setting::new("debug", Kind::Boolean, "false").without_effect("errors have no stack traces"),
} }

/// The checked content of a `schema-registry.properties`.
#[derive(Clone)]
pub struct RegistryConfig {
    pub(super) node: NodeSettings,
    pub(super) access: AccessSettings,
    pub(super) options: Options,
    pub(super) given: BTreeMap<String, String>,
}

impl RegistryConfig {
    /// Checks settings whose config providers are resolved.
    ///
    /// # Errors
    /// A value is missing or wrong, or demands something that this registry lacks.
    pub fn parse(given: &BTreeMap<String, String>) -> Result<RegistryConfig, RegistryError> {
        check_protections(given).map_err(RegistryError::setting)?;
        let mut given = given.clone();
        for (old, new) in RENAMED {
            if let Some(value) = given.remove(old).filter(|value| !value.trim().is_empty()) {
                given.insert(new.to_owned(), value);
            }
        }
        let config = RegistryConfig {
            node: NodeSettings::read(&given).map_err(RegistryError::setting)?,
            access: AccessSettings::read(&given).map_err(RegistryError::setting)?,
            options: Options::read(&given).map_err(RegistryError::setting)?,
            given,
        };
        config.conflict().map_or(Ok(config), |conflict| Err(RegistryError::Setting(conflict)))
    }

    /// Returns the declarations of all settings.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        NodeSettings::ROWS.iter().chain(AccessSettings::ROWS).chain(Options::ROWS).chain(MISSING_PROTECTIONS)
    }

    /// Returns a sentence for each setting that is ignored.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let unknown =
            self.given.keys().filter(|name| !has_row(name) && !PASSED_ON.iter().any(|prefix| name.starts_with(prefix)));
        let unknown = unknown.map(|name| format!("unknown setting {name} of the schema registry is ignored"));
        let extensions =
            self.node.extensions.iter().map(|class| format!("{class} is not loaded: /dek-registry is not served"));
        unknown.chain(extensions).collect()
    }

    fn conflict(&self) -> Option<String> {
        if let Some(class) = self.node.extensions.iter().find(|class| *class != KEY_REGISTRY) {
            return Some(format!("resource.extension.class={class}: {NO_JAVA}"));
        }
        if self.node.heartbeat >= self.node.session {
            return Some(
                "kafkagroup.heartbeat.interval.ms must be lower than kafkagroup.session.timeout.ms".to_owned(),
            );
        }
        let text = "kafkastore.bootstrap.servers must have at least one endpoint matching kafkastore.security.protocol";
        self.brokers().is_empty().then(|| text.to_owned())
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.given.get(name).map(|text| text.trim())
    }

    /// Returns the bootstrap servers without those of another security protocol.
    fn brokers(&self) -> Vec<&str> {
        let protocol = self.text("kafkastore.security.protocol").unwrap_or("PLAINTEXT");
        let endpoints = self.node.bootstrap.iter().map(|given| given.split_once("://").unwrap_or((protocol, given)));
        endpoints.filter(|(named, _)| named.eq_ignore_ascii_case(protocol)).map(|(_, address)| address).collect()
    }

    /// Returns the settings of the Kafka client.
    pub(super) fn client(&self) -> BTreeMap<String, String> {
        let passed = self.given.iter().filter(|(name, _)| !has_row(name) && !name.starts_with(TOPIC_PREFIX));
        let passed = passed.filter_map(|(name, value)| Some((name.strip_prefix(CLIENT_PREFIX)?, value.as_str())));
        let brokers = self.brokers().join(",");
        let bytes_max = self.node.record_bytes_max.to_string();
        // The order and the durability of writes depend on these, so that the file cannot change them.
        let fixed = [("acks", "all"), ("enable.idempotence", "true"), ("allow.auto.create.topics", "false")];
        let all = [("client.id", "schema-registry"), ("linger.ms", "0")].into_iter().chain(passed).chain(fixed);
        let all = all.chain([("bootstrap.servers", &*brokers), ("max.request.size", &bytes_max)]);
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree()
    }

    pub(super) fn topic_settings(&self) -> impl Iterator<Item = (&str, &String)> {
        self.given.iter().filter_map(|(name, value)| Some((name.strip_prefix(TOPIC_PREFIX)?, value)))
    }
}

fn has_row(name: &str) -> bool {
    RegistryConfig::rows().any(|row| row.name == name)
}
