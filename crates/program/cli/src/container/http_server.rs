//! Containers that were set up for the image of a schema registry, a Connect worker or a REST proxy.

use super::apache::setting_name;
use super::settings::Plan;
use super::sources::Sources;
use super::variables::{Settings, Variables, items, pasted, set_default};
use super::zookeeper::own_address;
use crate::failure::Failure;

/// The conventions of one of these images.
pub(super) struct ServerImage {
    /// The command of this program that runs the server.
    pub(super) command: &'static str,
    /// Where Confluent's image writes the settings.
    pub(super) file: &'static str,
    /// Begins the variables that are settings.
    pub(super) prefix: &'static str,
    /// The starts of variables that only this server has. Its clients have others with the prefix, such as `SCHEMA_REGISTRY_URL`.
    marks: &'static [&'static str],
    bootstrap: &'static str,
    complete: fn(&Sources<'_>, &mut Plan),
}

static IMAGES: [ServerImage; 3] = [
    ServerImage {
        command: "connect-distributed",
        file: "/etc/kafka-connect/kafka-connect.properties",
        prefix: "CONNECT_",
        marks: &["CONNECT_BOOTSTRAP_SERVERS", "CONNECT_CONFIG_STORAGE_TOPIC", DEBEZIUM_MARK],
        bootstrap: "BOOTSTRAP_SERVERS",
        complete: complete_worker,
    },
    ServerImage {
        command: "schema-registry",
        file: "/etc/schema-registry/schema-registry.properties",
        prefix: "SCHEMA_REGISTRY_",
        marks: &["SCHEMA_REGISTRY_KAFKASTORE_", "SCHEMA_REGISTRY_HOST_NAME", "SCHEMA_REGISTRY_LISTENERS"],
        bootstrap: "KAFKASTORE_BOOTSTRAP_SERVERS",
        complete: |_, _| {},
    },
    ServerImage {
        command: "kafka-rest",
        file: "/etc/kafka-rest/kafka-rest.properties",
        prefix: "KAFKA_REST_",
        marks: &["KAFKA_REST_BOOTSTRAP_SERVERS", "KAFKA_REST_ZOOKEEPER_CONNECT"],
        bootstrap: "BOOTSTRAP_SERVERS",
        complete: complete_proxy,
    },
];

/// The starts of variables that only a broker has.
const BROKER_MARKS: [&str; 8] = [
    "KAFKA_PROCESS_ROLES",
    "KAFKA_LISTENERS",
    "KAFKA_ADVERTISED_",
    "KAFKA_NODE_ID",
    "KAFKA_BROKER_ID",
    "KAFKA_ZOOKEEPER_CONNECT",
    "KAFKA_CFG_",
    "KAFKA_SCHEMA_REGISTRY_LISTENERS",
];
/// The starts of variables for Java, the log and the start scripts, after the prefix.
const NO_SETTINGS: [&str; 6] = ["LOG4J_", "JMX_", "CUB_", "OPTS", "HEAP_OPTS", "JVM_PERFORMANCE_OPTS"];

const ANONYMOUS: &str = "ottla.anonymous.enable";
const DEBEZIUM_MARK: &str = "CONFIG_STORAGE_TOPIC";
const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
/// The variables of Debezium's image with their settings and defaults. As there, they replace the `CONNECT_*` of these settings.
const DEBEZIUM: [(&str, &str, Option<&str>); 12] = [
    ("BOOTSTRAP_SERVERS", "bootstrap.servers", None),
    ("GROUP_ID", "group.id", Some("1")),
    (DEBEZIUM_MARK, "config.storage.topic", None),
    ("OFFSET_STORAGE_TOPIC", "offset.storage.topic", None),
    ("STATUS_STORAGE_TOPIC", "status.storage.topic", None),
    ("KEY_CONVERTER", "key.converter", Some(JSON)),
    ("VALUE_CONVERTER", "value.converter", Some(JSON)),
    ("ADVERTISED_HOST_NAME", "rest.advertised.host.name", None),
    ("ADVERTISED_PORT", "rest.advertised.port", None),
    ("OFFSET_FLUSH_INTERVAL_MS", "offset.flush.interval.ms", None),
    ("OFFSET_FLUSH_TIMEOUT_MS", "offset.flush.timeout.ms", None),
    ("SHUTDOWN_TIMEOUT", "task.shutdown.graceful.timeout.ms", Some("10000")),
];
/// Its variables that turn on jars or agents which this image lacks.
const DEBEZIUM_EXTRAS: [&str; 6] = [
    "ENABLE_APICURIO_CONVERTERS",
    "ENABLE_DEBEZIUM_SCRIPTING",
    "ENABLE_DEBEZIUM_KC_REST_EXTENSION",
    "ENABLE_JMX_EXPORTER",
    "ENABLE_JOLOKIA",
    "ENABLE_OTEL",
];

fn has_any(variables: &Variables, starts: &[&str]) -> bool {
    starts.iter().any(|start| variables.below(start).any(|(_, value)| !value.trim().is_empty()))
}

/// Returns the server that the variables ask for, or None for a broker. Each further server gets a warning.
pub(super) fn choose(sources: &Sources<'_>) -> (Option<&'static ServerImage>, Vec<String>) {
    let is_broker = has_any(sources.variables, &BROKER_MARKS) || sources.files.exists(&sources.mounted_file);
    let mut marked = IMAGES.iter().filter(|image| has_any(sources.variables, image.marks));
    let chosen = if is_broker { None } else { marked.next() };
    let runs = chosen.map_or("a broker", |image| image.command);
    let ignored = |image: &ServerImage| {
        format!(
            "{}* are ignored, because this container runs {runs}. Give {} a container of its own",
            image.prefix, image.command
        )
    };
    (chosen, marked.map(ignored).collect())
}

impl ServerImage {
    /// Returns the settings. The server itself names those that it does not know or cannot honour.
    pub(super) fn plan(&self, sources: &Sources<'_>) -> Result<Plan, Failure> {
        let ServerImage { prefix, bootstrap, .. } = self;
        let mut plan = Plan { settings: Settings::new(), warnings: Vec::new() };
        for (rest, value) in sources.variables.below(prefix) {
            if !rest.is_empty() && !NO_SETTINGS.iter().any(|start| rest.starts_with(start)) {
                plan.settings.insert(setting_name(rest), pasted(&format!("{prefix}{rest}"), value)?);
            }
        }
        (self.complete)(sources, &mut plan);
        if plan.settings.get(&setting_name(bootstrap)).is_none_or(|brokers| brokers.trim().is_empty()) {
            return Err(Failure::new(format!(
                "set {prefix}{bootstrap} to the brokers, such as kafka:9092. They are not found through ZooKeeper or links"
            )));
        }
        Ok(plan)
    }
}

fn complete_worker(sources: &Sources<'_>, plan: &mut Plan) {
    if sources.variables.get(DEBEZIUM_MARK).is_some() {
        complete_debezium(sources, plan);
    }
    let Plan { settings, warnings } = plan;
    // Kafka 3.0 has removed these settings, which many files still have.
    settings
        .retain(|name, _| !name.starts_with("internal.key.converter") && !name.starts_with("internal.value.converter"));
    if let Some(port) = settings.remove("rest.port") {
        set_default(settings, "listeners", &format!("http://:{}", port.trim()));
    }
    // Confluent's image has the file connectors there.
    if let Some(path) = settings.get_mut("plugin.path").filter(|path| path.contains("/usr/share/filestream-connectors"))
    {
        path.push_str(",connect-file");
    }
    let is_monitor = |class: &str| class.starts_with("io.confluent.monitoring.clients.interceptor.");
    let has_only_monitors =
        |name: &String, classes: &mut String| name.ends_with(".interceptor.classes") && items(classes).all(is_monitor);
    for (name, _) in settings.extract_if(.., has_only_monitors) {
        warnings.push(format!("{name} is ignored, so Control Center gets no figures from this worker"));
    }
}

fn complete_debezium(sources: &Sources<'_>, Plan { settings, warnings }: &mut Plan) {
    let variables = sources.variables;
    for (variable, name, default) in DEBEZIUM {
        let Some(value) = variables.get(variable).or(default) else { continue };
        if settings.insert(name.to_owned(), value.to_owned()).is_some_and(|other| other != value) {
            warnings.push(format!("{name} is {value}, because Debezium's image takes it from {variable} alone"));
        }
    }
    if let Some(url) = variables.get("APICURIO_REGISTRY") {
        for part in ["key", "value"] {
            settings
                .insert(format!("{part}.converter"), "io.apicurio.registry.utils.converter.AvroConverter".to_owned());
            for (name, value) in [("url", url), ("auto.register", "true"), ("find.latest", "true")] {
                settings.insert(format!("{part}.converter.apicurio.registry.{name}"), value.to_owned());
            }
        }
    }
    settings.extend(variables.get("REST_PORT").map(|port| ("rest.port".to_owned(), port.to_owned())));
    set_default(settings, "rest.advertised.host.name", &own_address(sources));
    set_default(settings, "status.storage.topic", "connect-status");
    set_default(settings, "plugin.path", "/kafka/connect");
    for store in ["config", "offset", "status"] {
        set_default(settings, &format!("{store}.storage.replication.factor"), "1");
    }
    for name in DEBEZIUM_EXTRAS.into_iter().filter(|name| variables.get(name) == Some("true")) {
        warnings.push(format!(
            "{name} is ignored, because this image lacks those jars. The -java image runs plug-ins in /kafka/connect"
        ));
    }
}

fn complete_proxy(_: &Sources<'_>, Plan { settings, warnings }: &mut Plan) {
    set_default(settings, "listeners", "http://0.0.0.0:8082");
    if !settings.contains_key(ANONYMOUS) {
        settings.insert(ANONYMOUS.to_owned(), "true".to_owned());
        warnings.push(
            "as in Confluent's image, the proxy needs no login if the brokers need none. Publish its port only to trusted \
             networks, or set KAFKA_REST_OTTLA_ANONYMOUS_ENABLE=false"
                .to_owned(),
        );
    }
}
