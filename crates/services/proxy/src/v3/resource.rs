//! The form of v3's responses: each resource has a kind, its own URL and name, and links to others.

use crate::error::{KAFKA_ERROR, RestError};
use crate::request::{Answer, Call, Outcome};
use ottla_client::Client;
use ottla_client::Route as Way;
use ottla_messages::api::{Api, Request};
use ottla_wire::ErrorCode;
use serde_json::{Map, Value};
use std::fmt::Display;

/// A resource while its fields are added.
pub(super) struct Resource {
    /// The URL of the cluster.
    cluster: String,
    fields: Map<String, Value>,
}

impl Resource {
    /// Begins a resource at `path` below the cluster. `name` is its resource name below the cluster, if it has one.
    pub(super) fn new(call: &Call, kind: &str, path: impl Display, name: Option<&dyn Display>) -> Resource {
        Resource::of_cluster(call, call.name("cluster_id"), kind, &path, name)
    }

    pub(super) fn of_cluster(
        call: &Call,
        id: &str,
        kind: &str,
        path: &dyn Display,
        name: Option<&dyn Display>,
    ) -> Resource {
        let cluster = format!("{}/v3/clusters/{id}", call.base);
        let mut metadata = Map::new();
        metadata.insert("self".to_owned(), format!("{cluster}{path}").into());
        if let Some(name) = name {
            let authority = &call.service.config.options.authority;
            metadata.insert("resource_name".to_owned(), format!("crn://{authority}/kafka={id}{name}").into());
        }
        Resource { cluster, fields: Map::new() }.with("kind", kind).with("metadata", metadata).with("cluster_id", id)
    }

    pub(super) fn with(mut self, name: &str, value: impl Into<Value>) -> Resource {
        self.fields.insert(name.to_owned(), value.into());
        self
    }

    /// Adds a link to `path` below the cluster.
    pub(super) fn link(self, name: &str, path: impl Display) -> Resource {
        let related = Map::from_iter([("related".to_owned(), format!("{}{path}", self.cluster).into())]);
        self.with(name, related)
    }

    pub(super) fn url(&self) -> &str {
        self.fields["metadata"]["self"].as_str().unwrap_or_default()
    }
}

impl From<Resource> for Value {
    fn from(resource: Resource) -> Value {
        Value::Object(resource.fields)
    }
}

impl From<Resource> for Answer {
    fn from(resource: Resource) -> Answer {
        Answer::Json(resource.into())
    }
}

/// Returns the list of resources of a kind. It is whole, so it has no next page.
pub(super) fn list(call: &Call, kind: &str, resources: Vec<Resource>) -> Outcome {
    let mut list = serde_json::json!({"kind": format!("{kind}List"), "metadata": {"self": call.url(), "next": null}});
    list["data"] = resources.into();
    Ok(Answer::Json(list))
}

/// Returns the one resource that the path names with `parameter`, or the list if the route has no such parameter.
pub(super) fn one_or_list(call: &Call, parameter: &str, kind: &str, mut resources: Vec<Resource>) -> Outcome {
    let Some(name) = call.optional(parameter) else { return list(call, kind, resources) };
    Ok(resources.pop().ok_or_else(|| RestError::missing(format_args!("{parameter} {name}")))?.into())
}

/// Returns whether the path names this value with `parameter`, or has no such parameter.
pub(super) fn is_meant(call: &Call, parameter: &str, value: impl Display) -> bool {
    call.optional(parameter).is_none_or(|name| name == value.to_string())
}

/// Returns a name of Kafka or of Rust as v3 spells it: `PreparingRebalance` is `PREPARING_REBALANCE`.
pub(super) fn constant(name: &str) -> String {
    let mut constant = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !constant.is_empty() {
            constant.push('_');
        }
        constant.push(letter.to_ascii_uppercase());
    }
    constant
}

/// Sends a request that the admin client has no verb for, and returns what `read` takes from the response.
pub(super) async fn ask<R: Request, T>(
    client: &Client,
    way: &Way,
    request: &R,
    read: impl FnOnce(<R::Api as Api>::Response<'_>) -> Result<T, RestError>,
) -> Result<T, RestError> {
    let reply = match Box::pin(client.call(way, request)).await {
        // The connection that has failed is gone, so another broker is asked.
        Err(error) if matches!(way, Way::Any) && error.may_pass() => Box::pin(client.call(way, request)).await?,
        reply => reply?,
    };
    read(reply.body().map_err(|error| RestError::new(KAFKA_ERROR, error))?)
}

/// Returns the error of an item in a response.
pub(super) fn check(code: i16, message: Option<&str>) -> Result<(), RestError> {
    let code = ErrorCode::from_code(code);
    if code.is_error() { Err(RestError::of_kafka(code, message)) } else { Ok(()) }
}
