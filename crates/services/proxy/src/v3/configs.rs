//! The settings of topics, of brokers, and of all brokers together.

use super::clusters::meant_brokers;
use super::resource::{Resource, ask, check, is_meant, list, one_or_list};
use crate::error::{RestError, UNKNOWN};
use crate::request::{Answer, Call, Fields, Outcome};
use ottla_client::Route as Way;
use ottla_client::admin::{ConfigKind, Configs, Setting, SettingSource, Topics};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_net::http::{StatusCode, escape, response};
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};

/// What has settings.
enum Owner {
    Cluster,
    Broker(BrokerId),
    Topic(String),
}

/// A name with its new value, or None to go back to the default.
type Change = (String, Option<String>);

pub(super) async fn show(call: &Call) -> Outcome {
    let owner = Owner::of(call).await?;
    let mut settings = call.admin().describe(owner.configs()).await?;
    settings.retain(|setting| is_meant(call, "name", &setting.name));
    one_or_list(call, "name", owner.kind(), settings.into_iter().map(|setting| owner.resource(call, setting)).collect())
}

pub(super) async fn of_all_brokers(call: &Call) -> Outcome {
    let owners = meant_brokers(call).await?.into_iter().map(|broker| Owner::Broker(broker.id));
    list(call, "KafkaBrokerConfig", of_all(call, owners.collect()).await?)
}

pub(super) async fn of_all_topics(call: &Call) -> Outcome {
    let owners =
        call.admin().list(Topics::all().without_internal()).await?.into_iter().map(|topic| Owner::Topic(topic.name));
    list(call, "KafkaTopicConfig", of_all(call, owners.collect()).await?)
}

pub(super) async fn set(call: &Call) -> Outcome {
    let value = call.fields()?.get("value")?;
    let value = value.ok_or_else(|| RestError::bad("value is missing. DELETE sets a config back to its default."))?;
    Owner::of(call).await?.alter(call, &[(call.name("name").to_owned(), Some(value))], None).await
}

pub(super) async fn reset(call: &Call) -> Outcome {
    Owner::of(call).await?.alter(call, &[(call.name("name").to_owned(), None)], None).await
}

pub(super) async fn alter(call: &Call) -> Outcome {
    let fields = call.fields()?;
    let (changes, validate_only) = (changes(fields, "data")?, fields.get("validate_only")?);
    Owner::of(call).await?.alter(call, &changes, validate_only).await
}

/// Changes several topics. Those that fail are listed, with status 207.
pub(super) async fn alter_topics(call: &Call) -> Outcome {
    let fields = call.fields()?;
    let read = |topic: Fields<'_>| Ok((topic.need::<String>("topic_name")?, changes(topic, "configs")?));
    let topics: Vec<_> = fields.need_objects("data")?.into_iter().map(read).collect::<Result<_, RestError>>()?;
    let mut failures = Vec::new();
    for (name, changes) in topics {
        if let Err(error) = Owner::Topic(name.clone()).alter(call, &changes, fields.get("validate_only")?).await {
            let mut failure = error.to_result();
            failure["topic_name"] = name.into();
            failures.push(failure);
        }
    }
    if failures.is_empty() {
        return Ok(Answer::Empty);
    }
    Ok(Answer::Raw(response(StatusCode::MULTI_STATUS, "application/json", json!({"failures": failures}).to_string())))
}

async fn of_all(call: &Call, owners: Vec<Owner>) -> Result<Vec<Resource>, RestError> {
    let described = call.admin().describe(owners.iter().map(Owner::configs).collect::<Vec<_>>()).await?;
    let mut resources = Vec::new();
    for (owner, settings) in owners.iter().zip(described) {
        match settings.map_err(RestError::from) {
            Ok(settings) => resources.extend(settings.into_iter().map(|setting| owner.resource(call, setting))),
            // The topic was deleted after it was listed.
            Err(error) if error.code == UNKNOWN => {}
            Err(error) => return Err(error),
        }
    }
    Ok(resources)
}

fn changes(fields: Fields<'_>, name: &str) -> Result<Vec<Change>, RestError> {
    let change = |entry: Fields<'_>| match entry.get::<String>("operation")?.as_deref() {
        None | Some("SET") => Ok((entry.need("name")?, Some(entry.need("value")?))),
        Some("DELETE") => Ok((entry.need("name")?, None)),
        Some(other) => Err(RestError::bad(format_args!("operation must be SET or DELETE, not {other}"))),
    };
    fields.need_objects(name)?.into_iter().map(change).collect()
}

impl Owner {
    async fn of(call: &Call) -> Result<Owner, RestError> {
        if call.optional("broker_id").is_some() {
            meant_brokers(call).await?;
            return Ok(Owner::Broker(BrokerId(call.number("broker_id")?)));
        }
        Ok(call.optional("topic_name").map_or(Owner::Cluster, |name| Owner::Topic(name.to_owned())))
    }

    fn parts(&self) -> (ConfigKind, String) {
        match self {
            Owner::Cluster => (ConfigKind::Broker, String::new()),
            Owner::Broker(id) => (ConfigKind::Broker, id.to_string()),
            Owner::Topic(name) => (ConfigKind::Topic, name.clone()),
        }
    }

    fn configs(&self) -> Configs {
        let (kind, name) = self.parts();
        Configs::of(kind, name)
    }

    fn kind(&self) -> &'static str {
        match self {
            Owner::Cluster => "KafkaClusterConfig",
            Owner::Broker(_) => "KafkaBrokerConfig",
            Owner::Topic(_) => "KafkaTopicConfig",
        }
    }

    async fn alter(&self, call: &Call, changes: &[Change], validate_only: Option<bool>) -> Outcome {
        // The cluster lists only the settings that are set, so a name cannot be checked there.
        if !matches!(self, Owner::Cluster) {
            let known = call.admin().describe(self.configs()).await?;
            if let Some((name, _)) = changes.iter().find(|(name, _)| known.iter().all(|setting| setting.name != *name))
            {
                return Err(RestError::missing(format_args!("Config {name} of {}", self.configs())));
            }
        }
        if validate_only == Some(true) {
            self.validate(call, changes).await?;
        } else {
            let configs = changes.iter().fold(self.configs(), |configs, (name, value)| match value {
                Some(value) => configs.set(name, value),
                None => configs.unset(name),
            });
            call.admin().alter(configs).await?;
        }
        Ok(Answer::Empty)
    }

    async fn validate(&self, call: &Call, changes: &[Change]) -> Result<(), RestError> {
        let configs = changes.iter().map(|(name, value)| AlterableConfig {
            name: name.as_str().into(),
            config_operation: value.is_none().into(),
            value: value.as_deref().map(Into::into),
        });
        let (kind, name) = self.parts();
        let resource =
            AlterConfigsResource { resource_type: kind as i8, resource_name: name.into(), configs: configs.collect() };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: true };
        let way = if let Owner::Broker(id) = self { Way::Broker(*id) } else { Way::Controller };
        ask(&call.user.client, &way, &request, |response| {
            response.responses.iter().try_for_each(|result| check(result.error_code, result.error_message.as_deref()))
        })
        .await
    }

    fn resource(&self, call: &Call, setting: Setting) -> Resource {
        let name = escape(&setting.name);
        let (path, parent, field, owner): (_, _, _, Value) = match self {
            Owner::Cluster => ("/broker-configs".to_owned(), "/broker-".to_owned(), "config_type", "BROKER".into()),
            Owner::Broker(id) => (format!("/brokers/{id}/configs"), format!("/broker={id}/"), "broker_id", id.0.into()),
            Owner::Topic(topic) => {
                (format!("/topics/{topic}/configs"), format!("/topic={topic}/"), "topic_name", topic.as_str().into())
            }
        };
        let synonyms = setting
            .synonyms
            .iter()
            .map(|(name, value, from)| json!({"name": name, "value": value, "source": source(*from)}));
        Resource::new(call, self.kind(), format_args!("{path}/{name}"), Some(&format_args!("{parent}config={name}")))
            .with(field, owner)
            .with("name", setting.name)
            .with("value", setting.value)
            .with("is_default", setting.source == SettingSource::Default)
            .with("is_read_only", setting.is_read_only)
            .with("is_sensitive", setting.is_sensitive)
            .with("source", source(setting.source))
            .with("synonyms", synonyms.collect::<Value>())
    }
}

fn source(source: SettingSource) -> &'static str {
    match source {
        SettingSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        SettingSource::Broker => "DYNAMIC_BROKER_CONFIG",
        SettingSource::AllBrokers => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        SettingSource::File => "STATIC_BROKER_CONFIG",
        SettingSource::Default => "DEFAULT_CONFIG",
        SettingSource::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
        SettingSource::Unknown | SettingSource::ClientMetrics | SettingSource::Group => "UNKNOWN",
    }
}
