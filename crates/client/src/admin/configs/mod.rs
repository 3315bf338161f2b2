//! Settings that the cluster stores: those of topics, brokers, their loggers, groups and client metrics.

pub(super) mod documented;
pub(super) mod features;
pub(super) mod versions;

use crate::admin::boxed;
use crate::admin::{Admin, Alter, Describe, List, item, missing, only, read};
use crate::cluster::{RequestError, Route};
use crate::connection::Layouts;
use ottla_messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsSynonym,
};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_messages::list_config_resources::{self, ListConfigResourcesRequest};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::fmt::{self, Display};

/// Kinds of things that have settings, in the numbers of requests.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ConfigKind {
    /// A topic.
    Topic = 2,
    /// A broker, or all brokers if the name is empty.
    Broker = 4,
    /// The loggers of a broker.
    BrokerLogger = 8,
    /// A subscription to metrics of clients (KIP-714).
    ClientMetrics = 16,
    /// A group.
    Group = 32,
}

/// The settings of one thing, with changes to them.
#[derive(Clone, Debug)]
pub struct Configs {
    kind: ConfigKind,
    name: String,
    changes: Vec<Change>,
}

/// Things of a kind for which settings are stored.
#[derive(Clone, Copy, Debug)]
pub struct ConfigResources {
    kind: ConfigKind,
}

#[derive(Clone, Debug)]
struct Change {
    name: String,
    value: Option<String>,
    how: How,
}

/// What becomes of a value, in IncrementalAlterConfigs' numbers.
#[derive(Clone, Copy, Debug)]
enum How {
    Set = 0,
    Delete = 1,
    Append = 2,
    Subtract = 3,
}

/// A setting with its value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setting {
    /// Kafka's name.
    pub name: String,
    /// Its value, None if it has none or is secret.
    pub value: Option<String>,
    /// Where the value comes from.
    pub source: SettingSource,
    /// Whether it cannot be changed while the cluster runs.
    pub is_read_only: bool,
    /// Whether its value is kept secret.
    pub is_sensitive: bool,
    /// All places that give a value, the one that holds first: name, value and source.
    pub synonyms: Vec<(String, Option<String>, SettingSource)>,
}

/// Where a value comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SettingSource {
    /// A place that this client does not know.
    Unknown,
    /// The topic's own settings.
    Topic,
    /// Settings of one broker that the cluster stores.
    Broker,
    /// Settings of all brokers that the cluster stores.
    AllBrokers,
    /// `server.properties`.
    File,
    /// Nobody has set it.
    Default,
    /// Settings of a broker's loggers.
    BrokerLogger,
    /// A subscription to metrics of clients.
    ClientMetrics,
    /// The group's own settings.
    Group,
}

impl SettingSource {
    fn of(number: i8) -> SettingSource {
        match number {
            1 => SettingSource::Topic,
            2 => SettingSource::Broker,
            3 => SettingSource::AllBrokers,
            4 => SettingSource::File,
            5 => SettingSource::Default,
            6 => SettingSource::BrokerLogger,
            7 => SettingSource::ClientMetrics,
            8 => SettingSource::Group,
            _ => SettingSource::Unknown,
        }
    }
}

impl ConfigResources {
    /// Things of this kind.
    #[must_use]
    pub fn of(kind: ConfigKind) -> ConfigResources {
        ConfigResources { kind }
    }
}

impl Configs {
    /// The settings of a thing of this kind.
    pub fn of(kind: ConfigKind, name: impl Into<String>) -> Configs {
        Configs { kind, name: name.into(), changes: Vec::new() }
    }

    /// The settings of a topic.
    pub fn topic(name: impl Into<String>) -> Configs {
        Configs::of(ConfigKind::Topic, name)
    }

    /// The settings of one broker.
    #[must_use]
    pub fn broker(id: BrokerId) -> Configs {
        Configs::of(ConfigKind::Broker, id.to_string())
    }

    /// The settings that the cluster stores for all brokers.
    #[must_use]
    pub fn all_brokers() -> Configs {
        Configs::of(ConfigKind::Broker, "")
    }

    /// The settings of a group.
    pub fn group(name: impl Into<String>) -> Configs {
        Configs::of(ConfigKind::Group, name)
    }

    /// Sets a value by Kafka's name.
    #[must_use]
    pub fn set(self, name: &str, value: impl Display) -> Configs {
        self.change(name, Some(value.to_string()), How::Set)
    }

    /// Takes a value back, so that the default holds.
    #[must_use]
    pub fn unset(self, name: &str) -> Configs {
        self.change(name, None, How::Delete)
    }

    /// Adds to a list, `compact,delete`.
    #[must_use]
    pub fn append(self, name: &str, values: impl Display) -> Configs {
        self.change(name, Some(values.to_string()), How::Append)
    }

    /// Takes out of a list.
    #[must_use]
    pub fn subtract(self, name: &str, values: impl Display) -> Configs {
        self.change(name, Some(values.to_string()), How::Subtract)
    }

    /// Sets values, or takes them back where there is none.
    pub(in crate::admin) fn changed(self, settings: &[(String, Option<String>)]) -> Configs {
        settings.iter().fold(self, |configs, (name, value)| match value {
            Some(value) => configs.set(name, value),
            None => configs.unset(name),
        })
    }

    fn change(mut self, name: &str, value: Option<String>, how: How) -> Configs {
        self.changes.push(Change { name: name.to_owned(), value, how });
        self
    }

    /// Only a broker itself knows its file and its loggers.
    fn route(&self) -> Route {
        let is_broker = matches!(self.kind, ConfigKind::Broker | ConfigKind::BrokerLogger);
        match self.name.parse() {
            Ok(id) if is_broker => Route::Broker(BrokerId(id)),
            Ok(_) | Err(_) => Route::Controller,
        }
    }
}

impl Display for Configs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            ConfigKind::Topic => "topic",
            ConfigKind::Broker if self.name.is_empty() => return f.write_str("settings of all brokers"),
            ConfigKind::Broker => "broker",
            ConfigKind::BrokerLogger => "loggers of broker",
            ConfigKind::ClientMetrics => "client metrics",
            ConfigKind::Group => "group",
        };
        write!(f, "{kind} {}", self.name)
    }
}

/// Groups things by the broker that takes requests about them, with their places in the list.
fn by_route(configs: &[Configs]) -> BTreeMap<Route, Vec<usize>> {
    let mut routes: BTreeMap<Route, Vec<usize>> = BTreeMap::new();
    for (place, configs) in configs.iter().enumerate() {
        routes.entry(configs.route()).or_default().push(place);
    }
    routes
}

impl Describe for Vec<Configs> {
    type Description = Vec<Result<Vec<Setting>, RequestError>>;

    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let mut results: Self::Description = self.iter().map(|configs| Err(missing(configs))).collect();
        for (route, places) in by_route(&self) {
            let resource = |place: &usize| DescribeConfigsResource {
                resource_type: self[*place].kind as i8,
                resource_name: self[*place].name.as_str().into(),
                configuration_keys: None,
            };
            let resources = places.iter().map(resource).collect();
            let request =
                DescribeConfigsRequest { resources, include_synonyms: true, ..DescribeConfigsRequest::default() };
            let reply = admin.ask(&route, &request).await?;
            for result in read(&reply)?.results {
                let is_meant = |place: &&usize| {
                    self[**place].kind as i8 == result.resource_type && self[**place].name == result.resource_name
                };
                for place in places.iter().filter(is_meant) {
                    let answer = item(&self[*place], result.error_code, result.error_message.as_deref());
                    results[*place] = answer.map(|()| sorted(&result.configs));
                }
            }
        }
        Ok(results)
    }
}

impl Describe for Configs {
    type Description = Vec<Setting>;

    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Vec<Setting>, RequestError>> + Send {
        boxed(async move { only(vec![self].describe(admin).await?) })
    }
}

impl Alter for Vec<Configs> {
    type Altered = Vec<Result<(), RequestError>>;

    async fn alter(self, admin: &Admin) -> Result<Self::Altered, RequestError> {
        let mut results: Self::Altered = self.iter().map(|configs| Err(missing(configs))).collect();
        for (route, places) in by_route(&self) {
            let resource = |place: &usize| AlterConfigsResource {
                resource_type: self[*place].kind as i8,
                resource_name: self[*place].name.as_str().into(),
                configs: self[*place].changes.iter().map(alterable).collect(),
            };
            let resources = places.iter().map(resource).collect();
            let reply = admin.ask(&route, &IncrementalAlterConfigsRequest { resources, validate_only: false }).await?;
            for result in read(&reply)?.responses {
                let is_meant = |place: &&usize| {
                    self[**place].kind as i8 == result.resource_type && self[**place].name == result.resource_name
                };
                for place in places.iter().filter(is_meant) {
                    results[*place] = item(&self[*place], result.error_code, result.error_message.as_deref());
                }
            }
        }
        Ok(results)
    }
}

impl Alter for Configs {
    type Altered = ();

    fn alter(self, admin: &Admin) -> impl Future<Output = Result<(), RequestError>> + Send {
        boxed(async move { only(vec![self].alter(admin).await?) })
    }
}

impl List for ConfigResources {
    type Found = Vec<String>;

    async fn list(self, admin: &Admin) -> Result<Vec<String>, RequestError> {
        let request = ListConfigResourcesRequest { resource_types: vec![self.kind as i8] };
        // Before Kafka 4.1, the request has no kinds and lists the subscriptions to metrics.
        let request = Layouts::of(list_config_resources::RESOURCE_TYPES, request, |older| {
            older.resource_types.retain(|kind| *kind != ConfigKind::ClientMetrics as i8);
        });
        let reply = admin.ask(&Route::Any, &request).await?;
        let response = read(&reply)?;
        item("the list of settings", response.error_code, None)?;
        Ok(response.config_resources.iter().map(|resource| resource.resource_name.to_string()).collect())
    }
}

fn alterable(change: &Change) -> AlterableConfig<'_> {
    AlterableConfig {
        name: change.name.as_str().into(),
        config_operation: change.how as i8,
        value: Some(change.value.as_deref().unwrap_or_default().into()),
    }
}

/// Reads settings, sorted by name.
fn sorted(settings: &[DescribeConfigsResourceResult<'_>]) -> Vec<Setting> {
    let mut settings: Vec<Setting> = settings.iter().map(setting).collect();
    settings.sort_by(|left, right| left.name.cmp(&right.name));
    settings
}

fn setting(setting: &DescribeConfigsResourceResult<'_>) -> Setting {
    let synonym = |synonym: &DescribeConfigsSynonym<'_>| {
        let value = synonym.value.as_deref().map(str::to_owned);
        (synonym.name.to_string(), value, SettingSource::of(synonym.source))
    };
    Setting {
        name: setting.name.to_string(),
        value: setting.value.as_deref().map(str::to_owned),
        source: SettingSource::of(setting.config_source),
        is_read_only: setting.read_only,
        is_sensitive: setting.is_sensitive,
        synonyms: setting.synonyms.iter().map(synonym).collect(),
    }
}
