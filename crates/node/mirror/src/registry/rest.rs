//! The REST calls that read one schema registry and fill another.

use super::facts::Version;
use crate::settings::RegistryAccess;
use crate::status::Trouble;
use ottla_host::Host;
use ottla_metadata::settings::describe::Configs;
use ottla_net::http::header::{CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, Response, StatusCode, basic, escape, request};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::time::Duration;

/// How long one node may take for a response.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The characters of a refusal that its trouble repeats.
const EXCERPT_CHARS: usize = 300;

/// The nodes of a schema registry.
pub struct Registry {
    host: Host,
    nodes: Nodes,
    urls: String,
}

/// A response. A refusal has the registry's words.
pub(crate) type Answer = Result<Value, Refusal>;

/// A response with a status from 400 to 499.
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl Registry {
    /// Returns a client. `settings` have its TLS settings, after the prefix of `access`.
    ///
    /// # Errors
    /// A URL or a TLS setting cannot be used.
    pub fn new(host: &Host, settings: &Configs, access: &RegistryAccess) -> Result<Registry, Trouble> {
        let tls = |name: &str| settings.get(&format!("{}{name}", access.prefix)).cloned();
        let login = access.login.as_deref().map(|login| login.split_once(':').unwrap_or((login, "")));
        let mut nodes = Nodes::rate_limited();
        for url in access.urls.split(',').map(str::trim).filter(|url| !url.is_empty()) {
            nodes.add(url, &tls, login.map(|(name, password)| basic(name, password))).map_err(|error| {
                Trouble::new(format!("{}url cannot be used: {error}.", access.prefix), "Correct the mirror's settings.")
            })?;
        }
        Ok(Registry { host: host.clone(), nodes, urls: access.urls.clone() })
    }

    /// Returns what a path has, or None if the registry lacks the path or its object.
    pub(super) async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<Option<T>, Trouble> {
        let failed = |error: &dyn std::fmt::Display| self.trouble(&format_args!("GET {target}: {error}"));
        match self.call(Method::GET, target, None).await? {
            Ok(value) => serde_json::from_value(value).map(Some).map_err(|error| failed(&error)),
            Err(refusal) if [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED].contains(&refusal.status) => {
                Ok(None)
            }
            Err(refusal) => Err(failed(&refusal.text)),
        }
    }

    /// Returns a version, unless it is unknown or deleted.
    pub(crate) async fn version(&self, subject: &str, number: i32) -> Result<Option<Version>, Trouble> {
        self.get(&format!("/subjects/{}/versions/{number}", escape(subject))).await
    }

    /// Returns the mode of a scope. It is empty for a registry without modes, which refuses the request in various ways.
    ///
    /// # Errors
    /// The registry fails the request.
    pub async fn mode(&self, scope: &str) -> Result<String, Trouble> {
        let answer = self.call(Method::GET, &scoped("/mode", scope), None).await?;
        Ok(answer.ok().and_then(|body| Some(body["mode"].as_str()?.to_owned())).unwrap_or_default())
    }

    /// Sets the mode of a context.
    pub(crate) async fn set_mode(&self, context: &str, mode: &str) -> Result<(), Trouble> {
        let path = format!("{}?force=true", scoped("/mode", context));
        self.must(Method::PUT, &path, Some(json!({ "mode": mode }))).await.map(drop)
    }

    pub(crate) async fn import(&self, version: &Version) -> Result<Answer, Trouble> {
        let mut body = json!(version);
        if let Some(fields) = body.as_object_mut() {
            fields.retain(|name, _| name != "subject" && name != "isDeleted");
        }
        self.call(Method::POST, &format!("/subjects/{}/versions", escape(&version.subject)), Some(body)).await
    }

    pub(crate) async fn soft_delete(&self, version: &Version) -> Result<Answer, Trouble> {
        self.call(Method::DELETE, &format!("/subjects/{}/versions/{}", escape(&version.subject), version.version), None)
            .await
    }

    /// Changes one setting of a scope. Null removes it.
    pub(crate) async fn set_config(&self, scope: &str, name: &str, value: &Value) -> Result<Answer, Trouble> {
        let name = if name == "compatibilityLevel" { "compatibility" } else { name };
        self.call(Method::PUT, &scoped("/config", scope), Some(json!({ name: value }))).await
    }

    pub(crate) async fn delete_config(&self, scope: &str) -> Result<Answer, Trouble> {
        self.call(Method::DELETE, &scoped("/config", scope), None).await
    }

    async fn must(&self, method: Method, target: &str, body: Option<Value>) -> Result<Value, Trouble> {
        let call = format!("{method} {}", target.split('?').next().unwrap_or_default());
        self.call(method, target, body)
            .await?
            .map_err(|refusal| self.trouble(&format_args!("{call}: {}", refusal.text)))
    }

    async fn call(&self, method: Method, target: &str, body: Option<Value>) -> Result<Answer, Trouble> {
        let request = request(method, target, body.map(|body| body.to_string()).unwrap_or_default());
        let mut request = request.ok_or_else(|| self.trouble(&format_args!("{target} is no path")))?;
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/vnd.schemaregistry.v1+json"));
        let called = Box::pin(self.nodes.call(&self.host, &request, Failover::Always(TIMEOUT), read)).await;
        called.map_err(|error| self.trouble(&error))
    }

    pub(super) fn trouble(&self, error: &dyn std::fmt::Display) -> Trouble {
        let cause = format!("The registry {} fails: {error}.", self.urls);
        Trouble::new(cause, "Check that every broker here reaches it, and the mirror's login for it.")
    }
}

pub(super) fn scoped(path: &str, scope: &str) -> String {
    if scope.is_empty() { path.to_owned() } else { format!("{path}/{}", escape(scope)) }
}

/// Reads a response. An error has the next node tried.
fn read(_: &str, response: &Response) -> Result<Answer, String> {
    let status = response.status();
    let body = serde_json::from_slice::<Value>(response.body());
    if status.is_success() {
        return body.map(Ok).map_err(|error| format!("its response is no JSON: {error}"));
    }
    let message = body.ok().and_then(|body| Some(body.get("message")?.as_str()?.to_owned())).unwrap_or_default();
    let message: String = message.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect();
    let text = format!("status {} {}", status.as_u16(), message.trim_end_matches('.')).trim_end().to_owned();
    if status.is_client_error() { Ok(Err(Refusal { status, text })) } else { Err(text) }
}
