//! Closes the source's topics by `max.message.bytes`, and opens them again. Nothing else writes to the source.

use super::job::of_source;
use crate::failure::Failure;
use ottla_client::admin::{Brokers, ConfigKind};
use ottla_client::{Admin, RequestError, Route, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_messages::{alter_configs as whole, incremental_alter_configs as single};
use ottla_mirror::plan::switch::{FENCE_BYTES, FENCE_SETTING};
use ottla_mirror::query::{self, is_unsupported};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Topics in one request.
const TOPICS_MAX: usize = 500;
/// DescribeConfigs' number for a value that the topic itself has.
const OF_THE_TOPIC: i8 = 1;
/// IncrementalAlterConfigs' numbers.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The override of the setting in each topic, None for a topic that has the brokers' default.
pub(super) type Values = BTreeMap<String, Option<String>>;

/// Whether a request changes anything.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Change,
    Validate,
}

/// Returns the values that the topics have now.
pub(super) fn read(source: &Admin, topics: &[&str]) -> Result<Values, Failure> {
    let mut values = Values::new();
    for (name, settings) in query::topic_settings(source, topics).wait().map_err(|error| of_source(&error))? {
        values.insert(name, settings.map_err(|error| of_source(&error))?.overrides.remove(FENCE_SETTING));
    }
    Ok(values)
}

/// Returns the values that close these topics.
pub(super) fn closed(topics: &[&str]) -> Values {
    topics.iter().map(|&name| (name.to_owned(), Some(FENCE_BYTES.to_owned()))).collect_tree()
}

/// Checks that the source would let this login close the topics. It changes nothing.
pub(super) fn probe(source: &Admin, topics: &[&str]) -> Result<(), Failure> {
    alter(source, &closed(topics), Effect::Validate)
}

pub(super) fn write(source: &Admin, values: &Values) -> Result<(), Failure> {
    alter(source, values, Effect::Change)
}

fn alter(source: &Admin, values: &Values, effect: Effect) -> Result<(), Failure> {
    let values: Vec<(&str, Option<&str>)> =
        values.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
    for some in values.chunks(TOPICS_MAX) {
        let altered = match alter_single(source, some, effect) {
            Err(error) if is_unsupported(&error) => alter_whole(source, some, effect),
            altered => altered,
        };
        altered
            .map_err(|error| Failure::new(format!("the source does not let {FENCE_SETTING} be changed: {error}.")))?;
    }
    Ok(())
}

fn alter_single(source: &Admin, values: &[(&str, Option<&str>)], effect: Effect) -> Result<(), RequestError> {
    let resources = values.iter().map(|&(name, value)| single::AlterConfigsResource {
        resource_type: ConfigKind::Topic as i8,
        resource_name: name.into(),
        configs: vec![single::AlterableConfig {
            name: FENCE_SETTING.into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: Some(value.unwrap_or_default().into()),
        }],
    });
    let validate_only = effect == Effect::Validate;
    let request = single::IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only };
    let reply = source.ask_in(None, &Route::Controller, &request).wait()?;
    let response = reply.body().map_err(|_| unreadable())?;
    response.responses.iter().try_for_each(|it| result(&it.resource_name, it.error_code, it.error_message.as_deref()))
}

/// Kafka before 2.3 replaces all settings of a topic, so the others are sent again.
fn alter_whole(source: &Admin, values: &[(&str, Option<&str>)], effect: Effect) -> Result<(), RequestError> {
    let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
    let mut described = query::topic_settings(source, &names).wait()?;
    let mut resources = Vec::new();
    for &(name, value) in values {
        let mut overrides = described.remove(name).ok_or_else(unreadable)??.overrides;
        overrides.remove(FENCE_SETTING);
        overrides.extend(value.map(|value| (FENCE_SETTING.to_owned(), value.to_owned())));
        let configs = overrides
            .into_iter()
            .map(|(name, value)| whole::AlterableConfig { name: name.into(), value: Some(value.into()) });
        let resource_type = ConfigKind::Topic as i8;
        resources.push(whole::AlterConfigsResource {
            resource_type,
            resource_name: name.into(),
            configs: configs.collect(),
        });
    }
    let request = whole::AlterConfigsRequest { resources, validate_only: effect == Effect::Validate };
    let reply = source.ask_in(None, &Route::Controller, &request).wait()?;
    let response = reply.body().map_err(|_| unreadable())?;
    response.responses.iter().try_for_each(|it| result(&it.resource_name, it.error_code, it.error_message.as_deref()))
}

/// Returns whether every running broker of the source has these values.
pub(super) fn has_spread(source: &Admin, values: &Values) -> Result<bool, RequestError> {
    let resources = values.keys().map(|name| DescribeConfigsResource {
        resource_type: ConfigKind::Topic as i8,
        resource_name: name.as_str().into(),
        configuration_keys: Some(vec![FENCE_SETTING.into()]),
    });
    let request = DescribeConfigsRequest { resources: resources.collect(), ..DescribeConfigsRequest::default() };
    let routes = Vec::from_iter(source.list(Brokers::all()).wait()?.iter().map(|broker| Route::Broker(broker.id)));
    for reply in pipelined(routes.iter().map(|route| source.ask_in(None, route, &request))).wait() {
        let reply = reply?;
        let mut found = Values::new();
        for topic in reply.body().map_err(|_| unreadable())?.results {
            result(&topic.resource_name, topic.error_code, topic.error_message.as_deref())?;
            let own = topic.configs.into_iter().find(|it| it.name == FENCE_SETTING && it.config_source == OF_THE_TOPIC);
            found.insert(topic.resource_name.into_owned(), own.and_then(|own| own.value).map(Into::into));
        }
        if found != *values {
            return Ok(false);
        }
    }
    Ok(true)
}

fn result(topic: &str, code: i16, message: Option<&str>) -> Result<(), RequestError> {
    let code = ErrorCode::from_code(code);
    if !code.is_error() {
        return Ok(());
    }
    Err(RequestError::Refused { subject: format!("topic {topic}"), code, message: message.map(str::to_owned) })
}

fn unreadable() -> RequestError {
    let message = Some("The response cannot be read.".to_owned());
    RequestError::Refused {
        subject: "the settings of topics".to_owned(),
        code: ErrorCode::UNKNOWN_SERVER_ERROR,
        message,
    }
}
