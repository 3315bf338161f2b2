//! The settings of a worker. Those that are defaults for tasks are declared with the tasks.

use crate::config::rows::version;
use ottla_host::setting::{Kind, Setting, Valid};
use ottla_host::settings;
use ottla_web::{ALLOWED_HOSTS, KAFKA_LOGINS, NODE_SECRET};
use std::path::PathBuf;
use std::time::Duration;

const ALGORITHMS: &[&str] = &["HmacSHA1", "HmacSHA256", "HmacSHA384", "HmacSHA512"];
const BASIC_AUTH: &str = "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension";
const COUNT: Valid = Valid::BetweenOrMinusOne(1, i32::MAX as i64);
const NO_JAVA: &str = "Java classes cannot run in the REST interface; remove the setting";
const SCRAPED: &str = "metrics are read from `/metrics`";
const NEVER_BEHIND: &str = "a worker reads the config topic before it acts on an assignment";
pub(crate) const SESSION_TIMEOUT: Setting = Setting::new("session.timeout.ms", Kind::Int, "10000")
    .valid(Valid::AtLeast(1))
    .doc("A worker is removed from its group if it sends no heartbeat for this time.");

settings! {
    /// What both kinds of workers have.
    pub(crate) struct WorkerSettings {
        pub(crate) listeners: Vec<String> = Setting::new("listeners", Kind::List, "http://:8083")
            .doc("Addresses of the REST interface. HTTPS uses `listeners.https.ssl.*`, or `ssl.*` if none of those is set."),
        pub(crate) admin_listeners: Option<Vec<String>> = Setting::new("admin.listeners", Kind::List, "").null()
            .doc("Addresses that serve `/admin` in place of `listeners`. An empty list turns it off."),
        pub(crate) advertised_host: Option<String> = Setting::new("rest.advertised.host.name", Kind::String, "").null()
            .doc("Host at which other workers reach this one."),
        pub(crate) advertised_port: Option<u16> = Setting::new("rest.advertised.port", Kind::Int, "").null()
            .doc("Port at which other workers reach this one."),
        pub(crate) advertised_scheme: Option<String> = Setting::new("rest.advertised.listener", Kind::String, "").null()
            .valid(Valid::OneOfAnyCase(&["http", "https"])).doc("Protocol by which other workers reach this one: `http` or `https`."),
        pub(crate) origins: Vec<String> = Setting::new("access.control.allow.origin", Kind::List, "")
            .doc("Origins that may make cross-origin requests to the REST interface: `*`, or regular expressions."),
        pub(crate) methods: Vec<String> = Setting::new("access.control.allow.methods", Kind::List, "")
            .doc("HTTP methods that are allowed in cross-origin requests. If empty: GET, POST and HEAD."),
        pub(crate) headers: String = Setting::new("response.http.headers.config", Kind::String, "")
            .doc("Headers of every response: `set NAME: VALUE` or `add NAME: VALUE`, separated by commas."),
        pub(crate) extensions: Vec<String> = Setting::new("rest.extension.classes", Kind::List, "")
            .valid(Valid::Several(&[BASIC_AUTH])).doc("REST extensions. Only Kafka's `BasicAuthSecurityRestExtension` is accepted."),
        pub(crate) has_audit_topic: bool = ottla_web::audit::AUDIT_TOPIC,
        pub(crate) has_kafka_logins: bool = KAFKA_LOGINS,
        pub(crate) node_secret: String = NODE_SECRET,
        pub(crate) hosts: Vec<String> = ALLOWED_HOSTS,
        pub(crate) plugin_path: Vec<String> = Setting::new("plugin.path", Kind::List, "")
            .doc("Directories with Java plug-ins, and with connectors that are programs named `connect-*`."),
        pub(crate) tracks_topics: bool = Setting::new("topic.tracking.enable", Kind::Boolean, "true")
            .doc("Whether the topics that each connector uses are recorded."),
        pub(crate) may_reset_topics: bool = Setting::new("topic.tracking.allow.reset", Kind::Boolean, "true")
            .doc("Whether the list of the topics that a connector has used may be reset."),
        ;
        Setting::new("offset.flush.timeout.ms", Kind::Long, "5000").without_effect("the clients' timeouts bound a commit"),
        version("key.converter.plugin.version"),
        version("value.converter.plugin.version"),
        version("header.converter.plugin.version"),
        Setting::new("plugin.discovery", Kind::String, "hybrid_warn")
            .doc("How Java plug-ins are found, as in Kafka. `service_load` is fastest, but misses plug-ins without a manifest."),
        Setting::new("rest.servlet.initializor.classes", Kind::List, "").refused(NO_JAVA),
        Setting::new("metric.reporters", Kind::List, "").without_effect(SCRAPED),
        Setting::new("metrics.num.samples", Kind::Int, "2").without_effect(SCRAPED),
        Setting::new("metrics.recording.level", Kind::String, "INFO").without_effect(SCRAPED),
        Setting::new("metrics.sample.window.ms", Kind::Long, "30000").without_effect(SCRAPED),
    }
}

settings! {
    pub(crate) struct StandaloneSettings {
        pub(crate) offsets_file: PathBuf = Setting::new("offset.storage.file.filename", Kind::String, "").required()
            .valid(Valid::NotEmpty).doc("File with the offsets of a standalone worker's sources."),
    }
}

settings! {
    /// What a worker of a group has.
    pub(crate) struct GroupSettings {
        pub(crate) id: String = Setting::new("group.id", Kind::String, "").required().valid(Valid::NotEmpty)
            .doc("Name of the group of workers."),
        pub(crate) config_topic: String = Setting::new("config.storage.topic", Kind::String, "").required()
            .valid(Valid::NotEmpty).doc("Topic with the configs of connectors and tasks."),
        pub(crate) config_replicas: i16 = Setting::new("config.storage.replication.factor", Kind::Short, "3").valid(COUNT)
            .doc("Replication factor with which the config topic is created."),
        pub(crate) offset_topic: String = Setting::new("offset.storage.topic", Kind::String, "").required()
            .valid(Valid::NotEmpty).doc("Topic with the offsets of sources."),
        pub(crate) offset_partitions: i32 = Setting::new("offset.storage.partitions", Kind::Int, "25").valid(COUNT)
            .doc("Number of partitions with which the offsets topic is created."),
        pub(crate) offset_replicas: i16 = Setting::new("offset.storage.replication.factor", Kind::Short, "3").valid(COUNT)
            .doc("Replication factor with which the offsets topic is created."),
        pub(crate) status_topic: String = Setting::new("status.storage.topic", Kind::String, "").required()
            .valid(Valid::NotEmpty).doc("Topic with the states of connectors and tasks."),
        pub(crate) status_partitions: i32 = Setting::new("status.storage.partitions", Kind::Int, "5").valid(COUNT)
            .doc("Number of partitions with which the status topic is created."),
        pub(crate) status_replicas: i16 = Setting::new("status.storage.replication.factor", Kind::Short, "3").valid(COUNT)
            .doc("Replication factor with which the status topic is created."),
        pub(crate) creates_topics: bool = Setting::new("internal.topics.automatic.creation.enable", Kind::Boolean, "true")
            .doc("Whether the worker creates missing config, offset and status topics."),
        pub(crate) exactly_once: Option<String> = Setting::new("exactly.once.source.support", Kind::String, "").null()
            .valid(Valid::OneOfAnyCase(&["disabled", "preparing", "enabled"]))
            .doc("Whether source connectors write in transactions: `enabled`, `preparing` or `disabled`. If unset, they do if the broker allows it."),
        pub(crate) session_timeout: Duration = SESSION_TIMEOUT,
        pub(crate) heartbeat_interval: Duration = Setting::new("heartbeat.interval.ms", Kind::Int, "3000")
            .valid(Valid::AtLeast(1)).doc("Maximum time between heartbeats. A worker sends at least two each second."),
        pub(crate) rebalance_timeout: Duration = Setting::new("rebalance.timeout.ms", Kind::Int, "60000")
            .valid(Valid::AtLeast(1)).doc("Time that each worker has to join a rebalance."),
        pub(crate) rebalance_delay: Duration = Setting::new("scheduled.rebalance.max.delay.ms", Kind::Int, "0")
            .valid(Valid::AtLeast(0)).doc("Time for which the tasks of a lost worker wait for its return."),
        pub(crate) key_ttl_ms: i64 = Setting::new("inter.worker.key.ttl.ms", Kind::Int, "3600000").valid(Valid::AtLeast(0))
            .doc("Age at which the key for calls between workers is replaced; 0 for never."),
        pub(crate) key_algorithm: String = Setting::new("inter.worker.key.generation.algorithm", Kind::String, "HmacSHA256")
            .valid(Valid::OneOf(ALGORITHMS)).doc("Algorithm of the key that signs requests between workers."),
        pub(crate) key_bits: Option<usize> = Setting::new("inter.worker.key.size", Kind::Int, "").null()
            .valid(Valid::Between(40, 65536)).doc("Size in bits of the key that signs requests between workers. Defaults to the algorithm's size."),
        pub(crate) signature_algorithm: String = Setting::new("inter.worker.signature.algorithm", Kind::String, "HmacSHA256")
            .valid(Valid::OneOf(ALGORITHMS)).doc("Algorithm with which this worker signs its requests to other workers."),
        pub(crate) accepted_algorithms: Vec<String> =
            Setting::new("inter.worker.verification.algorithms", Kind::List, "HmacSHA256")
            .valid(Valid::Several(ALGORITHMS)).doc("Signature algorithms that this worker accepts from other workers."),
        ;
        Setting::new("connect.protocol", Kind::String, "sessioned")
            .without_effect("rebalances are always cooperative, and calls are always signed"),
        Setting::new("worker.sync.timeout.ms", Kind::Int, "3000").without_effect(NEVER_BEHIND),
        Setting::new("worker.unsync.backoff.ms", Kind::Int, "300000").without_effect(NEVER_BEHIND),
    }
}
