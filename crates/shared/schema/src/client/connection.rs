//! The logins, the retries and the errors of requests to a registry.

use super::settings::ClientSettings;
use ottla_host::Host;
use ottla_host::setting::Fault;
use ottla_net::http::header::{ACCEPT, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, NodesError, Response, StatusCode, basic, bearer, request, unescape};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::time::Duration;

const JSON: HeaderValue = HeaderValue::from_static("application/vnd.schemaregistry.v1+json");

/// Why a schema cannot be registered or found.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// No node responds, or the login is refused. That is no fault of a record.
    #[error("the schema registry is not available: {0}")]
    Unavailable(String),
    /// The schema is unknown, invalid or incompatible.
    #[error("{0}")]
    Refused(String),
}

pub(super) struct Connection {
    pub(super) nodes: Nodes,
    timeout: Duration,
    retries: u32,
    retry_wait: Duration,
}

#[derive(Deserialize)]
struct Refusal {
    error_code: u32,
    message: String,
}

impl Connection {
    pub(super) fn new(settings: &ClientSettings, given: &BTreeMap<String, String>) -> Result<Connection, Fault> {
        let mut nodes = Nodes::rate_limited();
        for url in &settings.urls {
            let (front, address) = url.rsplit_once('@').unwrap_or(("", url));
            let (scheme, in_url) = front.split_at(front.find("://").map_or(0, |at| at + 3));
            let tls = |name: &str| given.get(&format!("schema.registry.{name}")).cloned();
            let added = nodes.add(&format!("{scheme}{address}"), &tls, authorization(settings, in_url)?);
            added.map_err(|error| Fault(format!("schema.registry.url: {error}")))?;
        }
        if settings.urls.is_empty() {
            return Err(Fault(
                "schema.registry.url is empty; name a registry, such as http://localhost:8081".to_owned(),
            ));
        }
        Ok(Connection { nodes, timeout: settings.timeout, retries: settings.retries, retry_wait: settings.retry_wait })
    }

    /// Sends GET, or POST if there is a body. A request may be repeated, because a schema always gets the same id.
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        host: &Host,
        target: &str,
        body: Option<String>,
    ) -> Result<T, ClientError> {
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let too_long = || ClientError::Refused("the name of the subject is too long for a URL".to_owned());
        let mut request = request(method, target, body.unwrap_or_default()).ok_or_else(too_long)?;
        request.headers_mut().extend([(ACCEPT, JSON), (CONTENT_TYPE, JSON)]);
        let mut retries = self.retries;
        loop {
            match self.nodes.call(host, &request, Failover::Always(self.timeout), |_, got| read(target, got)).await {
                Ok(result) => return result,
                Err(NodesError::Unavailable(_)) if retries > 0 => retries -= 1,
                Err(error) => return Err(ClientError::Unavailable(error.to_string())),
            }
            host.sleep(self.retry_wait).await;
        }
    }

    /// Requests a list of names once. It is empty if the registry lacks the route or the object, or hides it from this login.
    pub(super) async fn list(&self, host: &Host, target: &str) -> Result<Vec<String>, ClientError> {
        let Some(mut request) = request(Method::GET, target, String::new()) else { return Ok(Vec::new()) };
        request.headers_mut().insert(ACCEPT, JSON);
        let read = |_: &str, response: &Response| match response.status() {
            StatusCode::NOT_IMPLEMENTED => Ok(Vec::new()),
            status if status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT => {
                Err(format!("status {status}"))
            }
            _ => Ok(serde_json::from_slice(response.body()).unwrap_or_default()),
        };
        let listed = self.nodes.call(host, &request, Failover::Always(self.timeout), read).await;
        listed.map_err(|error| ClientError::Unavailable(error.to_string()))
    }
}

/// Returns the login of the settings, else the one in a URL, else the token.
fn authorization(settings: &ClientSettings, in_url: &str) -> Result<Option<HeaderValue>, Fault> {
    let in_url = unescape(in_url).and_then(|bytes| String::from_utf8(bytes).ok());
    let login =
        [&settings.login, &settings.old_login, &in_url].into_iter().find_map(|text| text.as_ref()?.split_once(':'));
    let token = settings.token.as_deref().map(bearer).transpose();
    let token = token.map_err(|_| Fault("bearer.auth.token has characters that a header cannot hold".to_owned()))?;
    Ok(login.map(|(user, password)| basic(user, password)).or(token))
}

/// Only the registry's own codes about a schema are a refusal. The 404 of a wrong URL must not blame good records.
/// The outer error is the reason to try another node.
fn read<T: DeserializeOwned>(target: &str, response: &Response) -> Result<Result<T, ClientError>, String> {
    let (status, body) = (response.status(), response.body());
    if status.is_success() {
        let found = serde_json::from_slice(body);
        return found.map(Ok).map_err(|error| format!("the response is not that of a registry: {error}"));
    }
    match serde_json::from_slice(body) {
        Ok(Refusal { error_code: code @ (409 | 40401..=40403 | 40901 | 42201 | 42208 | 42209), message }) => Ok(Err(
            ClientError::Refused(format!("the schema registry refuses {target}: {message}; error code: {code}")),
        )),
        Ok(Refusal { message, .. }) => Err(format!("status {status}: {message}")),
        Err(_) => Err(format!("status {status}")),
    }
}
