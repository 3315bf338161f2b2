//! The settings of `kafka-rest.properties`. One that would restrict or extend Confluent's proxy, and that is not
//! implemented here, stops the start.

use ottla_client::config::{self, consumer, producer};
use ottla_host::CollectTree;
use ottla_host::setting::{Kind, Setting, Settings, Valid};
use ottla_net::http::Origin;
use ottla_web::ALLOWED_HOSTS;
use ottla_web::confluent::{Listener, MISSING_PROTECTIONS, check_client_certificates, check_protections};
use ottla_web::login::{LoginOptions, is_free_setting};
use std::collections::BTreeMap;
use std::time::Duration;

type Texts = BTreeMap<String, String>;

/// The setting with the address for the clients of PostgreSQL. It has the same name in a broker's file.
pub const POSTGRES_LISTENER: &str = "ottla.postgresql.listener";

/// Prefixes of the settings of Kafka clients.
const CLIENTS: [&str; 4] = ["client.", "producer.", "consumer.", "admin."];
/// Beginnings of the client settings that decide where a connection goes, and as whom.
const CONNECTION: [&str; 4] = ["bootstrap.servers", "security.", "ssl.", "sasl."];
/// Beginnings of other settings that have no row here.
const PASSED_ON: [&str; 6] =
    ["ssl.", "ottla.connect.ssl.", "listener.name.", "schema.registry.", "config.providers", "confluent.telemetry."];
const NO_JAVA: &str = "Java classes cannot run here; remove the setting";
const NO_RATE_LIMITS: &str = "there are no rate limits; set Kafka's quotas for the users";
const NO_ROUTE_LISTS: &str = "single routes cannot be closed; use Kafka's ACLs, api.v2.enable or api.v3.enable";
const NO_THREADS: &str = "requests need no threads of their own";

ottla_host::settings! { #[derive(Clone)] pub(crate) struct Options {
    listeners: Vec<String> = Setting::new("listeners", Kind::List, "").doc("URLs to serve, such as `http://localhost:8082` or `https://:8443`."),
    port: u16 = Setting::new("port", Kind::Int, "8082").valid(Valid::Between(0, 65535)).doc("Port on `localhost` if `listeners` is empty."),
    protocols: Vec<String> = Setting::new("listener.protocol.map", Kind::List, "").doc("Schemes of named listeners, such as `external:https`."),
    pub(crate) advertised: Vec<String> = Setting::new("advertised.listeners", Kind::List, "").doc("Base URL of the links in responses, such as `base_uri`. Defaults to the `Host` of the request."),
    pub(crate) host_name: String = Setting::new("host.name", Kind::String, "").doc("Host of the links in responses if `advertised.listeners` is empty."),
    pub(crate) id: String = Setting::new("id", Kind::String, "").doc("Id of this proxy, which becomes part of the generated names of consumer instances."),
    pub(crate) authority: String = Setting::new("confluent.resource.name.authority", Kind::String, "").doc("Authority part of each `resource_name` in v3 responses."),
    pub(crate) has_v2: bool = Setting::new("api.v2.enable", Kind::Boolean, "true").doc("Whether the routes of v2 are served."),
    pub(crate) has_v3: bool = Setting::new("api.v3.enable", Kind::Boolean, "true").doc("Whether the routes of v3 are served."),
    pub(crate) batch_entries_max: usize = Setting::new("api.v3.produce.batch.maximum.entries", Kind::Int, "10").valid(Valid::AtLeast(1)).doc("Maximum number of entries in a `records:batch` request."),
    pub(crate) record_bytes_max: usize = Setting::new("api.v3.produce.request.size.limit.max.bytes", Kind::Long, "0").valid(Valid::AtLeast(0))
        .doc("Maximum size of the JSON of one record in a streaming request; 0 selects the limit of a request body, 16 MiB."),
    pub(crate) keeps_nulls: bool = Setting::new("null.request.body.always.publishes.empty.record", Kind::Boolean, "false")
        .doc("Whether null with a schema is written as a record without a value. Otherwise the schema encodes it."),
    pub(crate) read_wait: Duration = Setting::new("consumer.request.timeout.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Time for which a read of a consumer instance collects records."),
    pub(crate) read_bytes_min: i32 = Setting::new("fetch.min.bytes", Kind::Int, "-1").valid(Valid::AtLeast(-1)).doc("A consumer instance's read returns early when it has collected this many bytes; -1 disables this."),
    pub(crate) read_bytes_max: usize = Setting::new("consumer.request.max.bytes", Kind::Long, "67108864").valid(Valid::AtLeast(1)).doc("Maximum size of the keys and values that one read of a consumer instance returns."),
    pub(crate) idle_max: Duration = Setting::new("consumer.instance.timeout.ms", Kind::Int, "300000").valid(Valid::AtLeast(1)).doc("A consumer instance is closed if it gets no request for this time."),
    pub(crate) instances_max: usize = Setting::new("ottla.consumer.instances.max", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Maximum number of consumer instances."),
    pub(crate) connections_max: usize = Setting::new("ottla.connections.max", Kind::Int, "1000").valid(Valid::AtLeast(1)).doc("Maximum number of connections of a listener."),
    pub(crate) serves_anonymous: bool = Setting::new("ottla.anonymous.enable", Kind::Boolean, "false")
        .doc("Whether addresses beyond loopback need no login, unless the brokers, editors or an identity provider demand one."),
    postgres: String = Setting::new(POSTGRES_LISTENER, Kind::String, "")
        .doc("`HOST:PORT` for the clients of PostgreSQL. It has the same name in a broker's file, where it needs no listener for HTTP."),
    pub(crate) worker_urls: Vec<String> = Setting::new("ottla.connect.url", Kind::List, "")
        .doc("Connect workers that run views and stored tables. Without them, a `SELECT` by key scans a partition. Inside a broker, it defaults to the broker's worker. `ottla.connect.ssl.*` are the `ssl.*` settings for them."),
    pub(crate) has_audit_topic: bool = ottla_web::audit::AUDIT_TOPIC,
    pub(crate) hosts: Vec<String> = ALLOWED_HOSTS,
    pub(crate) origins: Vec<String> = Setting::new("access.control.allow.origin", Kind::List, "").doc("Origins that may make cross-origin requests, or `*`."),
    pub(crate) methods: String = Setting::new("access.control.allow.methods", Kind::String, "").doc("HTTP methods that are allowed in cross-origin requests. If empty: `GET,POST,HEAD`."),
    pub(crate) headers: String = Setting::new("access.control.allow.headers", Kind::String, "").doc("HTTP headers that are allowed in cross-origin requests. If empty: the headers that the routes read."),
    ;
    Setting::new("bootstrap.servers", Kind::List, "").doc("Brokers, as `host:port` or `PROTOCOL://host:port`."),
    Setting::new("schema.registry.url", Kind::List, "http://localhost:8081").doc("Nodes of the schema registry. If empty, the formats with a schema are refused."),
    Setting::new("ottla.connect.basic.auth.user.info", Kind::Password, "").null().doc("`user:password` for the workers of `ottla.connect.url`."),
    Setting::new("authentication.method", Kind::String, "NONE").refused("Basic and Bearer logins are checked as Kafka users; remove the setting"),
    Setting::new("kafka.rest.resource.extension.class", Kind::List, "").refused(NO_JAVA),
    Setting::new("resource.extension.class", Kind::List, "").refused(NO_JAVA),
    Setting::new("resource.extension.classes", Kind::List, "").refused(NO_JAVA),
    Setting::new("rest.servlet.initializor.classes", Kind::List, "").refused(NO_JAVA),
    Setting::new("api.endpoints.allowlist", Kind::List, "").refused(NO_ROUTE_LISTS),
    Setting::new("api.endpoints.blocklist", Kind::List, "").refused(NO_ROUTE_LISTS),
    Setting::new("rate.limit.enable", Kind::Boolean, "false").refused(NO_RATE_LIMITS),
    Setting::new("api.v3.produce.rate.limit.enabled", Kind::Boolean, "false").refused(NO_RATE_LIMITS),
    Setting::new("csrf.prevention.enable", Kind::Boolean, "false").refused("requests of other sites are always refused, without tokens; remove the setting"),
    Setting::new("enable.fips", Kind::Boolean, "false").refused("the cryptography is not certified for FIPS"),
    Setting::new("zookeeper.connect", Kind::String, "").without_effect("ZooKeeper is not used"),
    Setting::new("consumer.threads", Kind::Int, "50").without_effect(NO_THREADS),
    Setting::new("producer.threads", Kind::Int, "5").without_effect(NO_THREADS),
    Setting::new("consumer.iterator.backoff.ms", Kind::Int, "50").without_effect("a read wakes when records arrive"),
    Setting::new("debug", Kind::Boolean, "false").without_effect("errors have no stack traces"),
} }

/// The checked settings of a REST proxy.
#[derive(Clone)]
pub struct RestConfig {
    pub(crate) options: Options,
    pub(crate) listeners: Vec<Listener>,
    pub(crate) postgres: Option<Origin>,
    /// Settings of the connections to brokers.
    pub(crate) client: Texts,
    pub(crate) producer: Texts,
    pub(crate) consumer: Texts,
    /// Settings of the registry's client, or None without a registry.
    pub(crate) registry: Option<Texts>,
    pub(crate) given: Texts,
}

impl RestConfig {
    /// Checks settings with Confluent's names.
    ///
    /// # Errors
    /// A setting is wrong, or demands something that is not implemented. The text names it.
    pub fn parse(given: &Texts) -> Result<RestConfig, String> {
        check_protections(given).map_err(|fault| fault.0)?;
        let options = Options::read(given).map_err(|fault| fault.0)?;
        let default = [format!("http://localhost:{}", options.port)];
        let urls = if options.listeners.is_empty() { &default[..] } else { &options.listeners };
        let postgres = Some(options.postgres.trim()).filter(|address| !address.is_empty()).map(|address| {
            Origin::parse(&format!("http://{address}")).ok_or(format!("{POSTGRES_LISTENER}={address} is no HOST:PORT"))
        });
        let config = RestConfig {
            postgres: postgres.transpose()?,
            listeners: urls.iter().map(|url| Listener::parse(url, &options.protocols)).collect::<Result<_, _>>()?,
            client: client(given)?,
            producer: of_client(given, "producer.", producer::ROWS)?,
            consumer: of_client(given, "consumer.", consumer::ROWS)?,
            registry: registry(given),
            given: given.clone(),
            options,
        };
        check_client_certificates(given, &config.listeners).map_err(|fault| fault.0)?;
        if config.producer.get("acks").or(config.client.get("acks")).is_some_and(|acks| acks.trim() == "0") {
            return Err("acks=0 would report records as written that no broker has confirmed; use 1 or all".to_owned());
        }
        Ok(config)
    }

    /// Returns the settings that have a description.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        Options::ROWS.iter().chain(MISSING_PROTECTIONS)
    }

    /// Returns a warning for each setting that nothing reads.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let is_read = |name: &str| {
            RestConfig::rows().chain(LoginOptions::ROWS).chain(ottla_schema::client::ROWS).any(|row| row.name == name)
                || CLIENTS.iter().chain(&PASSED_ON).any(|prefix| name.starts_with(prefix))
                || is_free_setting(name)
        };
        let unknown = self.given.keys().filter(|name| !is_read(name));
        unknown.map(|name| format!("unknown setting {name} of the REST proxy is ignored")).collect()
    }
}

/// Returns the settings that begin with `prefix`, without it.
fn below<'a>(given: &'a Texts, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a String)> {
    let foreign = given.iter().filter(|(name, _)| Options::ROWS.iter().all(|row| row.name != *name));
    foreign.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
}

fn is_of_connection(name: &str) -> bool {
    CONNECTION.iter().any(|start| name.starts_with(start))
}

/// Returns the settings of the one client that writes, reads and administers.
fn client(given: &Texts) -> Result<Texts, String> {
    let mut client = Texts::from([("client.id".to_owned(), "kafka-rest".to_owned())]);
    for prefix in CLIENTS {
        for (name, value) in below(given, prefix) {
            if !is_of_connection(name) && !matches!(prefix, "client." | "admin.") {
                continue;
            }
            let name = if name == "id" { "client.id" } else { name };
            if client
                .insert(name.to_owned(), value.clone())
                .is_some_and(|other| is_of_connection(name) && other != *value)
            {
                return Err(format!(
                    "{prefix}{name} differs from that of another client, and all share their connections; set client.{name} alone"
                ));
            }
        }
    }
    let servers =
        client.get("bootstrap.servers").or(given.get("bootstrap.servers")).filter(|text| !text.trim().is_empty());
    let servers = servers.ok_or("bootstrap.servers is missing; name a broker, such as localhost:9092")?;
    ottla_client::check_bootstrap(servers).map_err(|error| error.to_string())?;
    for prefix in ["client.", "admin."] {
        of_client(given, prefix, &[])?;
    }
    let addresses: Vec<&str> = servers.split(',').map(|url| url.rsplit("://").next().unwrap_or(url).trim()).collect();
    client.insert("bootstrap.servers".to_owned(), addresses.join(","));
    Ok(client)
}

/// Returns and checks the settings of producers or of consumers.
fn of_client(given: &Texts, prefix: &str, rows: &[Setting]) -> Result<Texts, String> {
    let own = below(given, prefix).filter(|(name, _)| !is_of_connection(name));
    let own: Texts = own.map(|(name, value)| (name.to_owned(), value.clone())).collect_tree();
    for row in rows.iter().chain(config::client::ROWS).filter(|row| own.contains_key(row.name)) {
        row.read(&own).map_err(|fault| format!("{prefix}*: {fault}"))?;
    }
    Ok(own)
}

fn registry(given: &Texts) -> Option<Texts> {
    let mut registry = given.clone();
    for prefix in ["client.", "schema.registry."] {
        registry.extend(below(given, prefix).map(|(name, value)| (name.to_owned(), value.clone())));
    }
    let urls = registry.entry("schema.registry.url".to_owned()).or_insert_with(|| "http://localhost:8081".to_owned());
    (!urls.trim().is_empty()).then_some(registry)
}

#[cfg(test)]
mod tests {
    use super::RestConfig;

    fn parse(lines: &str) -> Result<RestConfig, String> {
        let pairs = ["bootstrap.servers=PLAINTEXT://a:1, b:2"]
            .into_iter()
            .chain(lines.split(' '))
            .filter_map(|line| line.split_once('='));
        RestConfig::parse(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    #[test]
    fn prefixes_reach_their_clients() {
        let config =
            parse("producer.ssl.protocol=TLSv1.3 producer.linger.ms=7 consumer.request.timeout.ms=9 prot=1").unwrap();
        assert_eq!([&config.client["bootstrap.servers"], &config.client["ssl.protocol"]], ["a:1,b:2", "TLSv1.3"]);
        assert_eq!((config.producer.len(), config.consumer.len()), (1, 0));
        assert_eq!(config.listeners[0].origin.to_string(), "http://localhost:8082");
        assert_eq!(config.warnings(), ["unknown setting prot of the REST proxy is ignored"]);
    }

    #[test]
    fn missing_protection_or_a_wrong_value_stops_the_start() {
        for lines in [
            "authentication.method=BASIC",
            "api.endpoints.blocklist=api.v3.topics.delete",
            "rate.limit.enable=true",
            "dos.filter.enabled=true",
            "listener.name.a.sni.check.enabled=true",
            "listener.name.a.authentication.method=BASIC",
            "kafka.rest.resource.extension.class=com.example.Security",
            "resource.extension.class=com.example.Security",
            "ssl.client.authentication=REQUIRED",
            "producer.acks=0",
            "producer.linger.ms=soon",
            "client.request.timeout.ms=soon",
            "bootstrap.servers=\"a:1\"",
            "producer.security.protocol=SSL consumer.security.protocol=PLAINTEXT",
        ] {
            assert!(parse(lines).is_err(), "{lines}");
        }
    }
}
