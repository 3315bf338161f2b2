//! Requests to whichever node of a registry is available.

use super::settings::ClientSettings;
use ottla_host::Host;
use ottla_host::setting::Fault;
use ottla_net::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{HttpEndpoint, Method, Response, basic, request, unescape};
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
    nodes: Vec<Node>,
    timeout: Duration,
    retries: u32,
    retry_wait: Duration,
}

struct Node {
    /// The URL without a password.
    url: String,
    endpoint: HttpEndpoint,
    authorization: Option<HeaderValue>,
}

#[derive(Deserialize)]
struct Refusal {
    error_code: u32,
    message: String,
}

impl Connection {
    pub(super) fn new(settings: &ClientSettings, given: &BTreeMap<String, String>) -> Result<Connection, Fault> {
        let nodes = settings.urls.iter().map(|url| Node::new(url, settings, given)).collect::<Result<Vec<_>, _>>()?;
        if nodes.is_empty() {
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
        let mut reasons = Vec::new();
        for round in 0..=self.retries {
            if round > 0 {
                reasons.clear();
                host.tasks.sleep_until(host.clock.monotonic() + self.retry_wait).await;
            }
            for node in &self.nodes {
                match node
                    .send(host, target, body.clone(), self.timeout)
                    .await
                    .and_then(|response| read(target, &response))
                {
                    Err(ClientError::Unavailable(reason)) => reasons.push(format!("{}: {reason}", node.url)),
                    result => return result,
                }
            }
        }
        Err(ClientError::Unavailable(reasons.join("; ")))
    }
}

impl Node {
    fn new(url: &str, settings: &ClientSettings, given: &BTreeMap<String, String>) -> Result<Node, Fault> {
        let (front, address) = url.rsplit_once('@').unwrap_or(("", url));
        let (scheme, in_url) = front.split_at(front.find("://").map_or(0, |at| at + 3));
        let url = format!("{scheme}{address}");
        let endpoint = HttpEndpoint::new(&url, &|name| given.get(&format!("schema.registry.{name}")).cloned());
        let endpoint = endpoint.map_err(|error| Fault(format!("schema.registry.url: {error}")))?;
        let in_url = unescape(in_url).and_then(|bytes| String::from_utf8(bytes).ok());
        let login =
            [&settings.login, &settings.old_login, &in_url].into_iter().find_map(|text| text.as_ref()?.split_once(':'));
        let token = settings.token.as_ref().map(|token| HeaderValue::try_from(format!("Bearer {token}"))).transpose();
        let token =
            token.map_err(|_| Fault("bearer.auth.token has characters that a header cannot hold".to_owned()))?;
        Ok(Node { url, endpoint, authorization: login.map(|(user, password)| basic(user, password)).or(token) })
    }

    async fn send(
        &self,
        host: &Host,
        target: &str,
        body: Option<String>,
        timeout: Duration,
    ) -> Result<Response, ClientError> {
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let too_long = || ClientError::Refused("the name of the subject is too long for a URL".to_owned());
        let mut request = request(method, target, body.unwrap_or_default()).ok_or_else(too_long)?;
        request.headers_mut().extend([(ACCEPT, JSON), (CONTENT_TYPE, JSON)]);
        request.headers_mut().extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        self.endpoint.call(host, request, timeout).await.map_err(|error| ClientError::Unavailable(error.to_string()))
    }
}

/// Only the registry's own codes about a schema are a refusal. The 404 of a wrong URL must not blame good records.
fn read<T: DeserializeOwned>(target: &str, response: &Response) -> Result<T, ClientError> {
    let (status, body) = (response.status(), response.body());
    if status.is_success() {
        return serde_json::from_slice(body)
            .map_err(|error| ClientError::Unavailable(format!("the response is not that of a registry: {error}")));
    }
    Err(match serde_json::from_slice(body) {
        Ok(Refusal { error_code: code @ (409 | 40401..=40403 | 40901 | 42201 | 42208 | 42209), message }) => {
            ClientError::Refused(format!("the schema registry refuses {target}: {message}; error code: {code}"))
        }
        Ok(Refusal { message, .. }) => ClientError::Unavailable(format!("status {status}: {message}")),
        Err(_) => ClientError::Unavailable(format!("status {status}")),
    })
}
