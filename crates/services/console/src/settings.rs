//! The settings of a console and of its clusters.

use crate::services::{Neighbour, Service, Services};
use ottla_client::config::Given;
use ottla_health::facts::StateTopics;
use ottla_host::setting::{Kind, Setting, Settings, nearest};
use ottla_net::http::Origin;
use ottla_search::display::Masks;
use ottla_web::login::{LoginOptions, StoredUsers, is_free_setting};
use std::collections::BTreeMap;
use std::sync::Arc;

const LISTENERS: &str = "ottla.console.listeners";
pub(crate) const ALLOWED_HOSTS: &str = "ottla.console.allowed.hosts";
pub(crate) const BASE_PATH: &str = "ottla.console.base.path";
/// Begins the settings of a cluster with a name.
const CLUSTER_PREFIX: &str = "ottla.console.cluster.";
const BOOTSTRAP: &str = "bootstrap.servers";
/// A page waits at most 15 s for a broker. A request gets less, so that the same page can still ask another broker.
const CLIENT_DEFAULTS: [(&str, &str); 3] =
    [("client.id", "ottla-console"), ("default.api.timeout.ms", "15000"), ("request.timeout.ms", "10000")];

ottla_host::settings! { #[derive(Clone)] pub(crate) struct Options {
    listeners: Vec<String> = Setting::new(LISTENERS, Kind::List, "http://localhost:8080")
        .doc("URLs of the console; empty for none. If the default port is taken, the next free one is used. A server that starts from a file has a console only if the file sets this. An address that other machines reach demands a login, by a link in the output if there is no other way."),
    hosts: Vec<String> = Setting { name: ALLOWED_HOSTS, ..ottla_web::ALLOWED_HOSTS },
    base_path: String = Setting::new(BASE_PATH, Kind::String, "")
        .doc("The path below which a reverse proxy serves the console, such as /kafka. The proxy may pass that path on or remove it."),
    pub(crate) title: String = Setting::new("ottla.console.title", Kind::String, "").doc("Name of the cluster at the top of each page."),
    pub(crate) keeps_history: bool = Setting::new("ottla.console.history.enable", Kind::Boolean, "true")
        .doc("Whether the console keeps the lag of groups in the topic `__ottla_console`, which it creates. A read-only console does not."),
    pub(crate) is_read_only: bool = Setting::new("ottla.console.read.only", Kind::Boolean, "false").doc("Whether the console refuses every change."),
    pub(crate) has_audit_topic: bool = Setting { name: "ottla.console.audit.enable", ..ottla_web::audit::AUDIT_TOPIC },
    pub(crate) audit_topic: String = Setting::new("ottla.console.audit.topic", Kind::String, "")
        .doc("An ordinary topic that gets a copy of the console's events as flat JSON, also on Apache Kafka."),
    pub(crate) masks: Vec<String> = Setting::new("ottla.console.mask", Kind::List, "")
        .doc("Fields of records that the console hides, each as TOPICS:FIELD, such as payments.*:value.card.number."),
    pub(crate) connect_topic: String = Setting::new("ottla.console.connect.topic", Kind::String, "connect-configs")
        .doc("The Connect workers' config.storage.topic. A user needs Read on it to see connectors, and Write to change them."),
    pub(crate) postgres_url: String = Setting::new("ottla.console.postgresql.url", Kind::String, "")
        .doc("URL at which PostgreSQL's clients read the views of the first cluster, which the page of each view shows. Inside a broker, the default is its own listener."),
    pub(crate) registry_topic: String = Setting::new("ottla.console.schema.registry.topic", Kind::String, "_schemas")
        .doc("The registry's kafkastore.topic. A user needs Read on it to see schemas, and Write to register them."),
    ;
    Setting::new("ottla.console.connect.url", Kind::List, "")
        .doc("URLs of the workers of one Connect cluster, which are tried in turn. ottla.console.connect.ssl.* are the ssl.* settings for them."),
    Setting::new("ottla.console.connect.basic.auth.user.info", Kind::Password, "").null().doc("user:password for the workers."),
    Setting::new("ottla.console.schema.registry.url", Kind::List, "")
        .doc("URLs of the schema registry's nodes, which are tried in turn. Inside a broker, the default is its own registry. ottla.console.schema.registry.ssl.* are the ssl.* settings for them."),
    Setting::new("ottla.console.schema.registry.basic.auth.user.info", Kind::Password, "").null().doc("user:password for the schema registry."),
} }

/// Why a console cannot start.
#[derive(Debug, thiserror::Error)]
#[error("console: {0}")]
pub struct ConsoleError(pub(crate) String);

/// The checked settings of a console.
#[derive(Clone)]
pub struct ConsoleConfig {
    pub(crate) listeners: Vec<Origin>,
    /// Whether the user has named the listeners, so that no other port may be taken.
    pub(crate) is_listener_set: bool,
    pub(crate) hosts: Vec<String>,
    /// Empty, or a path without a slash at its end.
    pub(crate) base_path: String,
    /// The cluster without a name comes first.
    pub(crate) clusters: Vec<ClusterConfig>,
    /// All settings as they were given.
    pub(crate) given: BTreeMap<String, String>,
    pub(crate) stored_users: Option<StoredUsers>,
}

/// The settings of one cluster.
#[derive(Clone)]
pub(crate) struct ClusterConfig {
    /// The first segment of its paths, or empty if its pages are at the root.
    pub(crate) name: String,
    /// The settings of the console's own Kafka client.
    pub(crate) client: BTreeMap<String, String>,
    /// The `ottla.console.*` settings as they hold for this cluster.
    pub(crate) settings: BTreeMap<String, String>,
    pub(crate) options: Options,
    pub(crate) services: Arc<Services>,
}

impl ConsoleConfig {
    /// Begins the name of each setting of the console.
    pub const PREFIX: &str = "ottla.console.";

    /// Checks settings whose config providers are resolved. Names without [`Self::PREFIX`] are settings of the Kafka client.
    /// `ottla.console.cluster.NAME.X` is the client setting `X`, or the setting `ottla.console.X`, of a further cluster.
    ///
    /// # Errors
    /// A value is wrong, a name is unknown, or no cluster is named.
    pub fn parse(given: &BTreeMap<String, String>) -> Result<ConsoleConfig, ConsoleError> {
        check_names(given)?;
        for (name, servers) in given.iter().filter(|(name, _)| name.ends_with(BOOTSTRAP)) {
            ottla_client::check_bootstrap(servers).map_err(|error| ConsoleError(format!("{name}: {error}")))?;
        }
        let options = read(given)?;
        let origin = |text: &String| {
            let wrong = || ConsoleError(format!("{LISTENERS} has {text:?}; write a URL such as http://localhost:8080"));
            Origin::parse(text).ok_or_else(wrong)
        };
        Ok(ConsoleConfig {
            listeners: options.listeners.iter().map(origin).collect::<Result<_, _>>()?,
            is_listener_set: given.contains_key(LISTENERS),
            hosts: options.hosts.clone(),
            base_path: base_path(&options.base_path)?,
            clusters: clusters(given, &options)?,
            given: given.clone(),
            stored_users: None,
        })
    }

    /// Lets the SCRAM users of the broker in this process log in where a cluster has no SASL.
    #[must_use]
    pub fn with_users(self, users: StoredUsers) -> ConsoleConfig {
        ConsoleConfig { stored_users: Some(users), ..self }
    }

    /// Declares that the schema registry of the cluster without a name runs in this process.
    pub fn set_own_registry(&self, registry: Neighbour) {
        self.set_neighbour(|services| services.registry.as_ref(), registry);
    }

    /// Declares that the Connect worker of the cluster without a name runs in this process.
    pub fn set_own_worker(&self, worker: Neighbour) {
        self.set_neighbour(|services| services.connect.as_ref(), worker);
    }

    /// Lets the console restore topics of the cluster without a name from the backup of this process.
    pub fn set_own_backup(&self, backup: &ottla_backup::settings::BackupConfig) {
        if let Some(own) = self.clusters.iter().find(|cluster| cluster.name.is_empty()) {
            own.services.backup.get_or_init(|| backup.clone());
        }
    }

    fn set_neighbour(&self, choose: fn(&Services) -> Option<&Service>, neighbour: Neighbour) {
        let own = self.clusters.iter().find(|cluster| cluster.name.is_empty());
        if let Some(service) = own.and_then(|cluster| choose(&cluster.services)) {
            service.neighbour.get_or_init(|| neighbour);
        }
    }

    /// Returns the declarations of all settings.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        Options::ROWS.iter().chain(LoginOptions::ROWS)
    }
}

impl Options {
    pub(crate) fn state_topics(&self) -> StateTopics {
        StateTopics { registry: self.registry_topic.clone(), connect: self.connect_topic.clone() }
    }
}

impl ClusterConfig {
    /// Returns the client settings with the console's defaults. They hold for the clients of its users too.
    pub(crate) fn client_settings(&self) -> BTreeMap<String, String> {
        let mut settings = self.client.clone();
        for (name, value) in CLIENT_DEFAULTS {
            settings.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
        settings.insert("allow.auto.create.topics".to_owned(), "false".to_owned());
        settings
    }

    /// Returns `bootstrap.servers`.
    pub(crate) fn bootstrap(&self) -> &str {
        self.client.get(BOOTSTRAP).map_or("", String::as_str)
    }
}

fn read(given: &BTreeMap<String, String>) -> Result<Options, ConsoleError> {
    let options = Options::read(given).map_err(|fault| ConsoleError(fault.0))?;
    Masks::parse(&options.masks).map_err(|error| ConsoleError(error.to_string()))?;
    Ok(options)
}

fn base_path(given: &str) -> Result<String, ConsoleError> {
    let path = given.trim_end_matches('/');
    let is_plain = |segment: &str| {
        !segment.trim_matches('.').is_empty()
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
    };
    if path.is_empty() || path.strip_prefix('/').is_some_and(|path| path.split('/').all(is_plain)) {
        return Ok(path.to_owned());
    }
    Err(ConsoleError(format!(
        "{BASE_PATH} has {given:?}; write a path of letters, digits, '-', '_' and '.', such as /kafka"
    )))
}

fn has_row(name: &str) -> bool {
    ConsoleConfig::rows().any(|row| row.name == name)
}

/// Refuses an unknown name, because a misspelled restriction would otherwise be off without notice.
fn check_names(given: &BTreeMap<String, String>) -> Result<(), ConsoleError> {
    let is_passed_on = |name: &str| name.starts_with(CLUSTER_PREFIX) || name.contains(".ssl.") || is_free_setting(name);
    let is_unknown = |name: &&String| name.starts_with(ConsoleConfig::PREFIX) && !has_row(name) && !is_passed_on(name);
    let Some(name) = given.keys().find(is_unknown) else { return Ok(()) };
    let similar = nearest(name, ConsoleConfig::rows().map(|row| row.name));
    let remedy = similar.map_or_else(|| "remove it".to_owned(), |similar| format!("did you mean {similar}?"));
    Err(ConsoleError(format!("the setting {name} is unknown; {remedy}")))
}

fn clusters(given: &BTreeMap<String, String>, options: &Options) -> Result<Vec<ClusterConfig>, ConsoleError> {
    let mut clusters = Vec::new();
    if given.contains_key(BOOTSTRAP) {
        let mut client = given.clone();
        client.retain(|name, _| !name.starts_with(ConsoleConfig::PREFIX));
        let services = Arc::new(Services::new(given).map_err(ConsoleError)?);
        clusters.push(ClusterConfig {
            name: String::new(),
            client,
            settings: given.clone(),
            options: options.clone(),
            services,
        });
    }
    for setting in given.keys().filter_map(|name| name.strip_prefix(CLUSTER_PREFIX)) {
        let name = setting.split('.').next().unwrap_or_default();
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            let rule = "the name of a cluster has letters, digits, '-' and '_'";
            return Err(ConsoleError(format!("{CLUSTER_PREFIX}{setting}: {rule}")));
        }
        if clusters.iter().all(|cluster| cluster.name != name) {
            clusters.push(named(name, given)?);
        }
    }
    if clusters.is_empty() {
        return Err(ConsoleError(format!("no cluster is named; give --bootstrap-server or set {BOOTSTRAP}")));
    }
    Ok(clusters)
}

fn named(name: &str, given: &BTreeMap<String, String>) -> Result<ClusterConfig, ConsoleError> {
    let (prefix, mut client, mut own) = (format!("{CLUSTER_PREFIX}{name}."), BTreeMap::new(), given.clone());
    // The rights of one cluster must not open the workers or the registry of another.
    own.retain(|name, _| !Services::has_setting(name));
    // Passwords for this cluster must not go to the brokers of another.
    own.retain(|name, _| !name.starts_with("ottla.console.login.client."));
    own.insert("ottla.console.title".to_owned(), name.to_owned());
    for (setting, value) in given {
        let Some(setting) = setting.strip_prefix(&prefix) else { continue };
        let row = format!("{}{setting}", ConsoleConfig::PREFIX);
        if has_row(&row) || Services::has_setting(&row) || is_free_setting(&row) {
            own.insert(row, value.clone())
        } else if !Given::is_known(setting)
            && let Some(similar) = nearest(&row, ConsoleConfig::rows().map(|row| row.name))
        {
            let similar = similar.trim_start_matches(ConsoleConfig::PREFIX);
            return Err(ConsoleError(format!(
                "the setting {prefix}{setting} is unknown; did you mean {prefix}{similar}?"
            )));
        } else {
            client.insert(setting.to_owned(), value.clone())
        };
    }
    if !client.contains_key(BOOTSTRAP) {
        return Err(ConsoleError(format!("the cluster {name} has no brokers; set {prefix}{BOOTSTRAP}")));
    }
    let services = Arc::new(Services::new(&own).map_err(ConsoleError)?);
    Ok(ClusterConfig { name: name.to_owned(), client, options: read(&own)?, services, settings: own })
}

#[cfg(test)]
mod tests {
    use super::ConsoleConfig;

    fn parse(text: &str) -> Result<ConsoleConfig, String> {
        ConsoleConfig::parse(&ottla_host::properties::parse(text).unwrap()).map_err(|error| error.0)
    }

    #[test]
    fn named_cluster_has_its_own_client_and_overrides_the_console_settings() {
        let text = "bootstrap.servers=a:1\nsasl.mechanism=PLAIN\nottla.console.cluster.eu.bootstrap.servers=b:1\n\
                    ottla.console.cluster.eu.read.only=true";
        let [own, eu] = &parse(text).unwrap().clusters[..] else { panic!("two clusters") };
        assert_eq!((own.name.as_str(), own.client.len(), own.options.is_read_only), ("", 2, false));
        assert_eq!((eu.bootstrap(), eu.client.len(), eu.options.is_read_only), ("b:1", 1, true));
    }

    #[test]
    fn named_cluster_has_only_its_own_workers() {
        let text = "bootstrap.servers=a:1\nottla.console.connect.url=http://a:2\nottla.console.cluster.eu.bootstrap.servers=b:1";
        let clusters = parse(text).unwrap().clusters;
        assert!(clusters[0].services.connect.is_some() && clusters[1].services.connect.is_none());
    }

    #[test]
    fn wrong_settings_name_their_remedy() {
        for (text, remedy) in [
            ("", "give --bootstrap-server"),
            ("bootstrap.servers=\"a:1\"", "host:port"),
            ("ottla.console.readonly=true", "did you mean ottla.console.read.only?"),
            ("ottla.console.cluster.eu.readonly=true", "did you mean ottla.console.cluster.eu.read.only?"),
            ("ottla.console.cluster.eu.masks=a:key", "did you mean ottla.console.cluster.eu.mask?"),
            ("ottla.console.base.path=https://example.com/kafka", "such as /kafka"),
            ("ottla.console.base.path=//example.com", "such as /kafka"),
            ("ottla.console.listeners=8080", "such as http://localhost:8080"),
            ("ottla.console.cluster.eu.read.only=true", "set ottla.console.cluster.eu.bootstrap.servers"),
            ("ottla.console.cluster.e/u.bootstrap.servers=a:1", "letters, digits"),
        ] {
            assert!(parse(text).err().unwrap().contains(remedy), "{text}");
        }
    }
}
