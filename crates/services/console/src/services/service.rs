//! Requests with JSON to Connect or the registry, and their errors as sentences for people.

use ottla_host::Host;
use ottla_net::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, NodesError, Response, StatusCode, basic, escape, request};
use ottla_web::audit::LOGIN_CHECKED;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const JSON: HeaderValue = HeaderValue::from_static("application/json");
/// Longest time for a GET to one node.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for other requests. A validation may wait for a database, and a change for a rebalance.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for the question whether it has a login, for which a round of the survey waits.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A kind of service.
#[derive(Debug)]
pub(crate) struct Kind {
    /// Begins the sentences about it.
    pub(crate) title: &'static str,
    /// Begins the names of its settings.
    pub(crate) prefix: &'static str,
    /// A path that needs a login if the service has any.
    pub(crate) probe: &'static str,
    /// Its name among the facts.
    pub(crate) server: ottla_health::facts::Server,
    /// Whether a missing object has an `error_code` such as 40401. A plain 404 then means that the URL is wrong.
    pub(crate) has_own_codes: bool,
}

/// The state of a registry or a worker that a quick start runs in the console's process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Presence {
    /// It has neither topics nor content. A request would start it, and create its topics.
    Unused,
    /// It has its topics.
    Used,
    /// It has given its port to another process.
    Gone {
        /// The connectors that have stopped with a worker. None if it has not listed them.
        connectors: Option<Vec<String>>,
    },
}

/// Returns the present state of such a server.
pub type Neighbour = Arc<dyn Fn() -> Presence + Send + Sync>;

/// The nodes of a service, with the console's login to them.
pub(crate) struct Service {
    pub(crate) kind: &'static Kind,
    nodes: Nodes,
    authorization: Option<HeaderValue>,
    /// Is set if the service runs in this process.
    pub(crate) neighbour: OnceLock<Neighbour>,
}

/// Why a service has not done what was requested.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum ServiceError {
    /// No node responds as such a service does, or the console's login is refused.
    #[error("{0}")]
    Unavailable(String),
    /// It does not have the object.
    #[error("{0}")]
    Missing(String),
    /// It refuses the request, with its own words.
    #[error("{0}")]
    Refused(String),
}

impl ServiceError {
    /// Returns `instead` for a refusal, and other errors as they are.
    pub(crate) fn unless_refused<T>(self, instead: T) -> Result<T, ServiceError> {
        if matches!(self, ServiceError::Refused(_)) { Ok(instead) } else { Err(self) }
    }
}

/// One request.
pub(crate) struct Call {
    method: Method,
    /// Path and query, escaped.
    target: String,
    body: Option<Value>,
}

impl Call {
    /// Returns a request for `pattern`, in which each `*` stands for the next of `names`.
    pub(crate) fn new(method: Method, pattern: &str, names: &[&str]) -> Call {
        let mut names = names.iter();
        let mut target = String::new();
        for letter in pattern.chars() {
            match letter {
                '*' => target += &escape(names.next().expect("a pattern has a name for each star")),
                letter => target.push(letter),
            }
        }
        Call { method, target, body: None }
    }

    pub(crate) fn get(pattern: &str, names: &[&str]) -> Call {
        Call::new(Method::GET, pattern, names)
    }

    pub(crate) fn with(self, body: Value) -> Call {
        Call { body: Some(body), ..self }
    }

    /// A worker may have to start a JVM before it can describe its plugins or read the offsets of one.
    fn read_timeout(&self) -> Duration {
        let may_start_java = self.target.starts_with("/connector-plugins") || self.target.ends_with("/offsets");
        if may_start_java { WRITE_TIMEOUT } else { READ_TIMEOUT }
    }

    /// Whether a name would lead to another route, because servers resolve dots and skip empty segments.
    fn leaves_its_route(&self) -> bool {
        let path = self.target.split('?').next().unwrap_or_default();
        path.split('/').skip(1).any(|segment| matches!(segment, "" | "." | ".."))
    }
}

impl Service {
    /// Returns None if the settings name no URL.
    pub(super) fn new(kind: &'static Kind, settings: &BTreeMap<String, String>) -> Result<Option<Service>, String> {
        let find = |name: &str| settings.get(&format!("{}{name}", kind.prefix)).cloned();
        let is_registry = matches!(kind.server, ottla_health::facts::Server::Registry);
        let mut nodes = if is_registry { Nodes::rate_limited() } else { Nodes::default() };
        for url in find("url").unwrap_or_default().split(',').map(str::trim).filter(|url| !url.is_empty()) {
            nodes.add(url, &find, None).map_err(|error| format!("{}url: {error}", kind.prefix))?;
        }
        let login = find("basic.auth.user.info").filter(|login| !login.is_empty());
        let no_login = || format!("{}basic.auth.user.info must have the form user:password", kind.prefix);
        let login = login.as_deref().map(|login| login.split_once(':').ok_or_else(no_login)).transpose()?;
        let authorization = login.map(|(user, password)| basic(user, password));
        Ok(nodes.url().is_some().then_some(Service { kind, nodes, authorization, neighbour: OnceLock::new() }))
    }

    /// Returns `Used` for the service of another process.
    pub(crate) fn presence(&self) -> Presence {
        self.neighbour.get().map_or(Presence::Used, |presence| presence())
    }

    /// Returns the JSON of the response, or null if it has no body. A change goes to the next node only if nothing was sent.
    pub(crate) async fn send(&self, host: &Host, call: &Call) -> Result<Value, ServiceError> {
        let unusable = || ServiceError::Refused("This name cannot be a part of a URL.".to_owned());
        if call.leaves_its_route() {
            return Err(unusable());
        }
        let Kind { title, prefix, .. } = self.kind;
        if matches!(self.presence(), Presence::Gone { .. }) {
            return Err(ServiceError::Unavailable(format!(
                "{title} has given its port to another process. To see that one here, start again with --override \
                 {prefix}url={}.",
                self.nodes.url().unwrap_or_default()
            )));
        }
        let body = call.body.as_ref().map(Value::to_string).unwrap_or_default();
        let mut request = request(call.method.clone(), &call.target, body).ok_or_else(unusable)?;
        request.headers_mut().extend([(ACCEPT, JSON), (CONTENT_TYPE, JSON)]);
        request.headers_mut().extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        let failover = if call.method == Method::GET {
            Failover::Always(call.read_timeout())
        } else {
            Failover::IfUnsent(WRITE_TIMEOUT)
        };
        let called = self.nodes.call(host, &request, failover, |url, response| Ok(self.read(url, response))).await;
        called
            .map_err(|error| match error {
                NodesError::Unanswered(_) => format!("{title} at {error}. The change may have been made."),
                NodesError::Throttled(_) => format!("{title} limits the rate of requests ({error}). Try again later."),
                NodesError::Unavailable(_) => {
                    format!("{title} does not respond ({error}). Start it, or correct {prefix}url.")
                }
            })
            .map_err(ServiceError::Unavailable)?
    }

    /// Returns whether it serves a request without a login, or None if it does not respond.
    pub(crate) async fn is_open(&self, host: &Host) -> Option<bool> {
        let has_checked = |response: &Response| response.headers().contains_key(LOGIN_CHECKED);
        if self.authorization.is_some() && self.probe(host, self.authorization.clone(), has_checked).await? {
            return Some(false);
        }
        self.probe(host, None, |response| response.status().is_success()).await
    }

    async fn probe(&self, host: &Host, login: Option<HeaderValue>, test: fn(&Response) -> bool) -> Option<bool> {
        let mut request = request(Method::GET, self.kind.probe, "")?;
        request.headers_mut().extend(login.map(|value| (AUTHORIZATION, value)));
        self.nodes.call(host, &request, Failover::Always(PROBE_TIMEOUT), |_, response| Ok(test(response))).await.ok()
    }

    fn read(&self, url: &str, response: &Response) -> Result<Value, ServiceError> {
        let (Kind { title, prefix, .. }, status) = (self.kind, response.status());
        if status == StatusCode::UNAUTHORIZED {
            let text = format!("{title} at {url} refuses the console's login. Set {prefix}basic.auth.user.info.");
            return Err(ServiceError::Unavailable(text));
        }
        let body = if response.body().is_empty() { Ok(Value::Null) } else { serde_json::from_slice(response.body()) };
        let foreign = || {
            ServiceError::Unavailable(format!("{title} is not what responds at {url} ({status}). Correct {prefix}url."))
        };
        let body = body.map_err(|_| foreign())?;
        if status.is_success() {
            return Ok(body);
        }
        let message = body["message"].as_str().ok_or_else(foreign)?.to_owned();
        if status == StatusCode::NOT_FOUND && self.kind.has_own_codes && body["error_code"].as_u64() < Some(40400) {
            return Err(foreign());
        }
        Err(if status == StatusCode::NOT_FOUND {
            ServiceError::Missing(message)
        } else {
            ServiceError::Refused(message)
        })
    }

    /// Returns the words of the command that sends the same request: ours if it needs no file, and else `curl`. It leaves
    /// the login to the user.
    pub(crate) fn curl(&self, call: &Call) -> Vec<String> {
        let url = self.nodes.url().unwrap_or_default();
        if let Some(words) = super::own_command::words(call.method.as_str(), &call.target, call.body.as_ref(), url) {
            let login = self.authorization.iter().flat_map(|_| ["--command-config", "FILE"].map(str::to_owned));
            return words.into_iter().chain(login).collect();
        }
        let mut words = ["curl", "-X", call.method.as_str()].map(str::to_owned).to_vec();
        words.push(format!("{url}{}", call.target));
        if self.authorization.is_some() {
            words.extend(["-u", "USER"].map(str::to_owned));
        }
        if let Some(body) = &call.body {
            words.extend(["-H", "Content-Type: application/json", "-d", &body.to_string()].map(str::to_owned));
        }
        words
    }
}

/// Returns the text in a field, or nothing.
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Returns the items of a list, or none.
pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::{Call, Service};
    use crate::services::connect::KIND;

    #[test]
    fn a_name_stays_one_segment_of_its_route() {
        assert_eq!(Call::get("/connectors/*/status", &["../a?b#c"]).target, "/connectors/..%2Fa%3Fb%23c/status");
        assert!(["", ".", ".."].iter().all(|name| Call::get("/connectors/*?a", &[name]).leaves_its_route()));
        assert!(!Call::get("/connectors/*", &["..."]).leaves_its_route());
    }

    #[test]
    fn a_wrong_setting_is_named_without_its_secret() {
        let error = |name: &str, value: &str| {
            let settings = [("url", "http://127.0.0.1:1"), (name, value)];
            let settings = settings.map(|(name, value)| (format!("{}{name}", KIND.prefix), value.to_owned()));
            Service::new(&KIND, &settings.into_iter().collect()).err().unwrap()
        };
        for (name, value) in [("url", "http://me:hunter2@127.0.0.1:1"), ("basic.auth.user.info", "hunter2")] {
            let error = error(name, value);
            assert!(
                error.starts_with(&format!("ottla.console.connect.{name}")) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}
