//! A broker's configuration: from the texts of its file to typed values, or every reason why it must not start.

mod build;
pub mod cleaner;
pub mod cordon;
pub mod delays;
pub mod groups;
pub(super) mod protections;
mod provided;
mod quorum;
mod quotas;
pub mod shares;
pub mod strimzi;
pub mod subnets;
pub mod tiering;
mod tokens;
pub mod transactions;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ottla_host::setting::{Default as SettingDefault, Effect, Fault, Kind, Setting, Value};
use ottla_wire::ids::BrokerId;

use super::broker;
use super::describe::Configs;
use super::listener::{Endpoint, Listener, SecurityProtocol};
use super::topic_config::TopicConfig;
use crate::acl::Authorizer;
pub use quorum::{QuorumConfig, Roles};
pub use quotas::Windows;
pub use tokens::TokensConfig;

/// One reason why a configuration is not accepted.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConfigFault {
    /// A setting without default is missing.
    #[error("Missing required configuration \"{0}\" which has no default value.")]
    Missing(&'static str),
    /// A value is wrong, alone or beside others.
    #[error("{0}")]
    Invalid(#[from] Fault),
    /// A setting of Kafka that this program does not honour has a value other than the default.
    #[error("{name}={value} is not honoured: {remedy}")]
    Refused {
        /// Name as the user wrote it.
        name: String,
        /// Value as the user wrote it.
        value: String,
        /// What to do instead.
        remedy: &'static str,
    },
}

/// Every reason why a configuration is not accepted, at least one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigErrors(pub Vec<ConfigFault>);

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, fault) in self.0.iter().enumerate() {
            write!(f, "{}{fault}", if at == 0 { "" } else { "\n" })?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigErrors {}

/// A configuration that was accepted. Names and units are those of the settings they come from.
#[derive(Clone, PartialEq, Debug)]
pub struct BrokerConfig {
    /// `node.id`.
    pub node_id: BrokerId,
    /// `process.roles`.
    pub roles: Roles,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Consumers are sent to a replica in their own rack (`replica.selector.class`).
    pub reads_by_rack: bool,
    /// `ottla.rack.subnets`.
    pub rack_subnets: subnets::RackSubnets,
    /// `ottla.health.group.delays`.
    pub group_delays: delays::GroupDelays,
    /// `listeners` with what belongs to them.
    pub listeners: Vec<Listener>,
    /// The host that a listener without one announces. It is `localhost` until the program sets the name of the machine.
    pub machine_name: String,
    /// `inter.broker.listener.name`.
    pub inter_broker_listener: String,
    /// `log.dirs`, at least one.
    pub log_dirs: Vec<String>,
    /// `metadata.log.dir`, or the first of `log_dirs`.
    pub metadata_log_dir: String,
    /// What connections and requests may take.
    pub network: NetworkLimits,
    /// What topics get that do not say.
    pub topics: TopicDefaults,
    /// Times of what runs beside the requests.
    pub tasks: TaskTimes,
    /// The metadata quorum and its log.
    pub quorum: QuorumConfig,
    /// Who decides about rights; None if all may do everything (`authorizer.class.name`).
    pub authorizer: Option<Authorizer>,
    /// `ottla.groups.file`.
    pub groups_file: Option<String>,
    /// `ottla.audit.enable`.
    pub has_audit_topic: bool,
    /// Delegation tokens.
    pub tokens: TokensConfig,
    /// The time over which the rates of client quotas are taken.
    pub quota_windows: Windows,
    /// The settings of Strimzi's quota plug-in, if `client.quota.callback.class` names it.
    pub static_quotas: Option<strimzi::StaticQuotas>,
    /// The same for throttled replicas.
    pub replication_windows: Windows,
    /// The same for changes of partitions.
    pub mutation_windows: Windows,
    /// Groups and their offsets.
    pub groups: groups::GroupsConfig,
    /// Share groups.
    pub shares: shares::SharesConfig,
    /// Transactions.
    pub transactions: transactions::TransactionsConfig,
    /// Log compaction.
    pub cleaner: cleaner::CleanerConfig,
    /// Tiered storage; None without `remote.log.storage.system.enable`.
    pub tiering: Option<tiering::TieringConfig>,
    /// Topic settings as they are without overrides.
    pub log: TopicConfig,
    /// `ottla.durable.acks`.
    pub durable_acks: bool,
    /// `ottla.http.listener`.
    pub http: HttpListener,
    /// The values as the user gave them, unknown names left out.
    pub given: Configs,
    /// Names of those whose value a config provider gave. Texts among them are not shown.
    pub provided: BTreeSet<String>,
    /// What the user should hear, one sentence each.
    pub warnings: Vec<String>,
}

/// Where `/metrics` is served.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpListener {
    /// None for nowhere.
    pub address: Option<Endpoint>,
    /// The user named it: a taken port is an error then, else a warning.
    pub configured: bool,
}

/// What connections and requests may take.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NetworkLimits {
    /// `socket.request.max.bytes`.
    pub request_bytes_max: usize,
    /// `socket.listen.backlog.size`.
    pub backlog: u32,
    /// `queued.max.request.bytes`; None for a share of the memory of the process.
    pub in_flight_bytes_max: Option<usize>,
    /// `max.connections`.
    pub connections_max: usize,
    /// `max.connections.per.ip`.
    pub connections_per_ip_max: usize,
    /// `max.connections.per.ip.overrides`.
    pub connections_per_ip_overrides: BTreeMap<String, usize>,
    /// `max.connection.creation.rate`, a second.
    pub connection_rate_max: u32,
    /// `connections.max.idle.ms`; None for ever.
    pub idle_ms_max: Option<u64>,
    /// `fetch.max.bytes`.
    pub fetch_bytes_max: i32,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_sessions_max: usize,
    /// `max.request.partition.size.limit`.
    pub describe_partitions_max: usize,
}

/// What topics get that do not say.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicDefaults {
    /// `num.partitions`.
    pub partitions: i32,
    /// `default.replication.factor`.
    pub replication_factor: i16,
    /// `auto.create.topics.enable`.
    pub auto_create: bool,
    /// `delete.topic.enable`.
    pub delete_enabled: bool,
}

/// Times of what runs beside the requests, in milliseconds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TaskTimes {
    /// `log.retention.check.interval.ms`.
    pub retention_check_ms: u64,
    /// `log.flush.scheduler.interval.ms`; `i64::MAX` for never.
    pub flush_scheduler_ms: u64,
    /// `log.flush.offset.checkpoint.interval.ms`.
    pub recovery_point_checkpoint_ms: u64,
    /// `log.flush.start.offset.checkpoint.interval.ms`.
    pub log_start_checkpoint_ms: u64,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_ms: u64,
    /// `producer.id.expiration.ms`.
    pub producer_expiration_ms: i64,
    /// `producer.id.expiration.check.interval.ms`.
    pub producer_expiration_check_ms: u64,
    /// `num.recovery.threads.per.data.dir`.
    pub recovery_threads: usize,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_ms_max: i64,
}

impl BrokerConfig {
    /// Reads a configuration.
    ///
    /// # Errors
    /// Everything that is wrong with it, so that one start shows all.
    pub fn parse(texts: &Configs) -> Result<BrokerConfig, ConfigErrors> {
        BrokerConfig::parse_provided(texts, &BTreeSet::new())
    }

    /// Reads a configuration in which config providers gave the values of `provided`. No error or warning shows their text.
    ///
    /// # Errors
    /// Everything that is wrong with it, so that one start shows all.
    pub fn parse_provided(texts: &Configs, provided: &BTreeSet<String>) -> Result<BrokerConfig, ConfigErrors> {
        let mut faults = Vec::new();
        let mut warnings = Vec::new();
        let mut given = Configs::new();
        let plugins = tiering::plugin_settings(texts);
        for (name, text) in texts {
            match known(name) {
                Some(setting) if provided.contains(name) => {
                    faults.extend(provided::check(setting, name, text).err());
                    given.insert(name.clone(), text.clone());
                }
                Some(setting) => {
                    faults.extend(check_given(setting, name, text).err());
                    warnings.extend(lost_plugin(setting, text));
                    given.insert(name.clone(), text.clone());
                }
                None if is_plugin_config(name) || plugins.contains_key(name) => {}
                None => {
                    faults.extend(protections::check(name, name, text).err());
                    warnings.push(format!("unknown setting {name} is ignored"));
                }
            }
        }
        require_present(&mut given, &mut faults);
        if !faults.is_empty() {
            return Err(ConfigErrors(faults));
        }
        let conceal = |text: &String| provided::conceal(text, texts, provided);
        let built = build::build(&given, &plugins, warnings).and_then(|mut config| {
            config.check_cordoned()?;
            broker::rules::check(texts)?;
            let unread =
                given.keys().filter(|name| !config.roles.controller && name.starts_with(broker::rules::PREFIX));
            config.warnings.extend(unread.map(|name| format!("{name} has an effect only in the file of a controller")));
            config.warnings.extend(protections::check_prefixes(&config)?);
            Ok(config)
        });
        match built {
            Ok(config) => {
                let warnings = config.warnings.iter().map(conceal).collect();
                Ok(BrokerConfig { warnings, provided: provided.clone(), ..config })
            }
            Err(Fault(text)) => Err(ConfigErrors(vec![ConfigFault::Invalid(Fault(conceal(&text)))])),
        }
    }

    /// Returns the text that a setting has for a listener: the listener's own, the broker's, or the default. Settings of a SASL
    /// mechanism have its name in front, as in `plain.sasl.jaas.config`, and only listeners have them.
    #[must_use]
    pub fn for_listener(&self, listener: &str, name: &str) -> Option<String> {
        let given = self.own_of_listener(listener, name).or_else(|| self.given.get(name).map(String::as_str));
        let text = given.or_else(|| broker::find(name)?.default.text())?;
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// Returns the text that was given for a listener alone, as it was given.
    #[must_use]
    pub fn own_of_listener(&self, listener: &str, name: &str) -> Option<&str> {
        let own = format!("listener.name.{}.{name}", listener.to_ascii_lowercase());
        self.given.get(&own).map(String::as_str)
    }

    /// Returns how brokers are connected among each other.
    #[must_use]
    pub fn inter_broker_protocol(&self) -> SecurityProtocol {
        let own = self.listeners.iter().find(|listener| listener.name == self.inter_broker_listener);
        // A controller without the broker's role connects to no broker.
        own.map_or(SecurityProtocol::Plaintext, |listener| listener.protocol)
    }

    /// Returns the value of a numeric broker setting, or its default.
    #[must_use]
    pub fn number(&self, name: &'static str) -> i64 {
        build::number(&self.given, name)
    }
}

/// The configuration that texts make which were checked one by one.
pub(super) fn rebuild(former: &BrokerConfig, given: &Configs) -> Result<BrokerConfig, Fault> {
    let plugins = former.tiering.as_ref().map(|tiering| tiering.plugin_settings.clone());
    build::build(given, &plugins.unwrap_or_default(), Vec::new())
}

/// The setting that a name stands for: itself, or the one after `listener.name.<listener>.`.
fn known(name: &str) -> Option<&'static Setting> {
    broker::find(name).or_else(|| {
        let rest = name.strip_prefix("listener.name.")?;
        let (_, base) = rest.split_once('.')?;
        broker::find(base).or_else(|| broker::find(base.split_once('.')?.1))
    })
}

/// Settings handed to plugins under a prefix mean nothing without the plugin. Those of config providers were followed before.
fn is_plugin_config(name: &str) -> bool {
    ["rsm.config.", "rlmm.config.", "config.providers.", strimzi::QUOTA_CLIENT]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

fn check_given(setting: &'static Setting, name: &str, text: &str) -> Result<(), ConfigFault> {
    let value = setting.check(text)?;
    protections::check(setting.name, name, text)?;
    match setting.effect {
        Effect::Refused(remedy) if !is_default(setting, &value) && !strimzi::is_built_in(setting.name, text) => {
            let shown = if setting.kind == Kind::Password { "[hidden]" } else { text };
            Err(ConfigFault::Refused { name: name.to_owned(), value: shown.to_owned(), remedy })
        }
        Effect::Honoured if name != setting.name && !setting.by_listener => Err(ConfigFault::Refused {
            name: name.to_owned(),
            value: text.to_owned(),
            remedy: "limits hold for the whole broker in this release; give it without the listener prefix",
        }),
        Effect::Honoured | Effect::None(_) | Effect::Refused(_) => Ok(()),
    }
}

/// A warning if the value names a Java class that does something useful in Kafka and is not loaded here.
fn lost_plugin(setting: &'static Setting, text: &str) -> Option<String> {
    let Effect::None(why) = setting.effect else { return None };
    let names_a_class =
        setting.kind == Kind::Class || setting.name.ends_with(".class") || setting.name.ends_with(".reporters");
    let asks =
        names_a_class && !strimzi::is_built_in(setting.name, text) && !is_default(setting, &setting.check(text).ok()?);
    asks.then(|| format!("{}={text} has no effect: {why}", setting.name))
}

/// Whether the value asks for nothing: the default, or nothing at all.
fn is_default(setting: &Setting, value: &Value) -> bool {
    let text = value.to_string();
    match setting.default {
        SettingDefault::Text(default) => {
            text.is_empty() || setting.check(default).is_ok_and(|default| default == *value)
        }
        SettingDefault::Null | SettingDefault::Required => text.is_empty(),
    }
}

fn require_present(given: &mut Configs, faults: &mut Vec<ConfigFault>) {
    match (given.get("node.id").cloned(), given.get("broker.id").cloned()) {
        (None, Some(id)) => drop(given.insert("node.id".to_owned(), id)),
        (Some(node), None) => drop(given.insert("broker.id".to_owned(), node)),
        (Some(node), Some(id)) if node.trim() != id.trim() => faults.push(ConfigFault::Invalid(Fault(
            "`node.id` and `broker.id` must be set to the same value. `broker.id` is deprecated, please use `node.id` \
             instead."
                .to_owned(),
        ))),
        (Some(_), Some(_)) | (None, None) => {}
    }
    for setting in broker::all() {
        if setting.default == SettingDefault::Required && !given.contains_key(setting.name) {
            faults.push(ConfigFault::Missing(setting.name));
        }
    }
}

#[cfg(test)]
mod tests;
