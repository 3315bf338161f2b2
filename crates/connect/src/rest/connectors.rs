//! Routes for connectors, their configs and their tasks.

use super::call::{Call, ok, with_json};
use super::status::{ConnectorStatus, type_of};
use crate::Properties;
use crate::herd::{Draft, Failing, Herd, Outcome, Refusal};
use crate::store::config::{Connector, TargetState};
use ottla_net::http::header::LOCATION;
use ottla_net::http::{self, Response, StatusCode, empty};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The body of `POST /connectors`. A standalone worker also reads it from a file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewConnector {
    pub(crate) name: Option<String>,
    pub(crate) config: Map<String, Json>,
    pub(crate) initial_state: Option<String>,
}

#[derive(Serialize)]
struct Info<'a> {
    name: &'a str,
    config: &'a Properties,
    tasks: Vec<TaskId<'a>>,
    r#type: &'static str,
}

#[derive(Serialize)]
struct TaskId<'a> {
    connector: &'a str,
    task: u32,
}

#[derive(Serialize)]
struct Expanded<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<ConnectorStatus<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    info: Option<Info<'a>>,
}

impl NewConnector {
    pub(crate) async fn create(self, herd: &Arc<Herd>) -> Outcome<(String, Connector)> {
        let target = match self.initial_state.map(|state| state.to_uppercase()).as_deref() {
            None => None,
            Some("RUNNING") => Some(TargetState::Started),
            Some("PAUSED") => Some(TargetState::Paused),
            Some("STOPPED") => Some(TargetState::Stopped),
            Some(other) => {
                return Err(Refusal::Malformed(format!("initial_state is RUNNING, PAUSED or STOPPED, not {other}")));
            }
        };
        let name = self.name.unwrap_or_default().trim().to_owned();
        let connector = herd.create(&name, draft(self.config)?, target).await?;
        Ok((name, connector))
    }
}

/// Numbers and booleans count as their texts, as in Kafka.
pub(super) fn draft(config: Map<String, Json>) -> Outcome<Draft> {
    let setting = |(name, value)| match value {
        Json::Null => Ok((name, None)),
        Json::String(text) => Ok((name, Some(text))),
        Json::Bool(_) | Json::Number(_) => Ok((name, Some(value.to_string()))),
        Json::Array(_) | Json::Object(_) => Err(Refusal::Malformed(format!(
            "\"{name}\" must be a string, because a config is a flat object of settings"
        ))),
    };
    config.into_iter().map(setting).collect()
}

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    let (herd, connectors) = (&call.herd, call.herd.configs.image().connectors.clone());
    if call.query.get("expand").is_none() {
        return ok(&connectors.keys().collect::<Vec<_>>());
    }
    let [has_status, has_info] = ["status", "info"].map(|part| call.query.all("expand").any(|asked| asked == part));
    let mut expanded = BTreeMap::new();
    for (name, connector) in &connectors {
        // As in Kafka, a connector is left out until it has a status.
        if let Ok(status) = has_status.then(|| ConnectorStatus::of(herd, name)).transpose() {
            expanded.insert(name, Expanded { status, info: has_info.then(|| info(herd, name, connector)) });
        }
    }
    ok(&expanded)
}

pub(super) async fn create(call: &Call) -> Outcome<Response> {
    let (name, connector) = call.body::<NewConnector>()?.create(&call.herd).await?;
    created(&info(&call.herd, &name, &connector))
}

pub(super) async fn describe(call: &Call) -> Outcome<Response> {
    ok(&info(&call.herd, call.name(), &call.herd.connector(call.name())?))
}

pub(super) async fn delete(call: &Call) -> Outcome<Response> {
    call.herd.delete(call.name()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(super) async fn config(call: &Call) -> Outcome<Response> {
    ok(&*call.herd.connector(call.name())?.config)
}

pub(super) async fn configure(call: &Call) -> Outcome<Response> {
    let (connector, is_new) = call.herd.configure(call.name(), draft(call.body()?)?).await?;
    let info = info(&call.herd, call.name(), &connector);
    if is_new { created(&info) } else { ok(&info) }
}

pub(super) async fn patch(call: &Call) -> Outcome<Response> {
    let connector = call.herd.patch(call.name(), draft(call.body()?)?).await?;
    ok(&info(&call.herd, call.name(), &connector))
}

pub(super) async fn tasks(call: &Call) -> Outcome<Response> {
    let tasks = (0..).zip(call.herd.connector(call.name())?.tasks.configs);
    let tasks = tasks.map(|(task, config)| {
        let mut config = Properties::clone(&config);
        config.remove(crate::store::config::CONNECTOR_HASH);
        json!({ "id": TaskId { connector: call.name(), task }, "config": config })
    });
    ok(&tasks.collect::<Json>())
}

pub(super) async fn store_tasks(call: &Call) -> Outcome<Response> {
    call.herd.store_tasks(call.name(), &call.body::<Vec<Properties>>()?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(super) async fn fence(call: &Call) -> Outcome<Response> {
    call.herd.fence(call.name()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

fn info<'a>(herd: &Herd, name: &'a str, connector: &'a Connector) -> Info<'a> {
    let tasks = (0..connector.tasks.count()).map(|task| TaskId { connector: name, task }).collect();
    Info { name, config: &connector.config, tasks, r#type: type_of(herd, connector) }
}

fn created(info: &Info<'_>) -> Outcome<Response> {
    let mut response = with_json(StatusCode::CREATED, info);
    let path = format!("/connectors/{}", http::escape(info.name));
    response.headers_mut().insert(LOCATION, path.parse().failed_to("write the location")?);
    Ok(response)
}
