//! Requests with JSON to a schema registry or to Connect.

use crate::failure::Failure;
use crate::survey::printable;
use ottla_client::pipelined;
use ottla_host::real::Runtime;
use ottla_net::http::header::{ACCEPT, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, NodesError, Response, StatusCode, escape, request};
use serde_json::Value;
use std::time::Duration;

const JSON: HeaderValue = HeaderValue::from_static("application/json");
/// The longest wait for one node. A change of a connector may wait for a database and for a rebalance.
const READ_TIMEOUT: Duration = Duration::from_secs(15);
const WRITE_TIMEOUT: Duration = Duration::from_secs(100);

/// The nodes of a server.
pub(super) struct RestServer<'a> {
    /// Its name in a sentence.
    pub(super) title: &'static str,
    /// The option with its address.
    pub(super) option: &'static str,
    pub(super) nodes: &'a Nodes,
    pub(super) runtime: &'a Runtime,
}

/// What a server has responded.
pub(super) struct RestReply {
    pub(super) status: StatusCode,
    /// Null if the response has no JSON.
    pub(super) body: Value,
}

impl RestServer<'_> {
    /// Returns the JSON of a request that has succeeded.
    pub(super) fn call(&self, method: Method, target: &str, body: Option<&Value>) -> Result<Value, Failure> {
        self.accepted(self.send(method, target, body)?)
    }

    /// Returns any response. A change goes to the next node only if nothing was sent.
    pub(super) fn send(&self, method: Method, target: &str, body: Option<&Value>) -> Result<RestReply, Failure> {
        self.runtime.block_on(self.exchange(method, target, body))
    }

    /// Returns the JSON of a `GET` that succeeds within a time.
    pub(super) fn peek(&self, target: &str, timeout: Duration) -> Option<Value> {
        let host = self.runtime.host();
        let reply = self.runtime.block_on(host.within(timeout, self.exchange(Method::GET, target, None)))?;
        self.accepted(reply.ok()?).ok()
    }

    /// Reads many targets side by side, and returns the JSON of each.
    pub(super) fn get_each(&self, targets: &[String]) -> Vec<Result<Value, Failure>> {
        let replies =
            self.runtime.block_on(pipelined(targets.iter().map(|target| self.exchange(Method::GET, target, None))));
        replies.into_iter().map(|reply| self.accepted(reply?)).collect()
    }

    async fn exchange(&self, method: Method, target: &str, body: Option<&Value>) -> Result<RestReply, Failure> {
        let RestServer { title, option, nodes, runtime } = self;
        let is_read = method == Method::GET;
        let failover = if is_read { Failover::Always(READ_TIMEOUT) } else { Failover::IfUnsent(WRITE_TIMEOUT) };
        let too_long = || Failure::new("the name is too long for a URL");
        let mut request =
            request(method, target, body.map(Value::to_string).unwrap_or_default()).ok_or_else(too_long)?;
        request.headers_mut().extend([(ACCEPT, JSON), (CONTENT_TYPE, JSON)]);
        let read = |_: &str, response: &Response| {
            let status = response.status();
            match serde_json::from_slice::<Value>(response.body()) {
                Err(_) if status.is_success() && (is_read || !response.body().is_empty()) => {
                    Err("the response is not JSON".to_owned())
                }
                Ok(body) if is_read && status.is_server_error() => Err(RestReply { status, body }.why()),
                Err(_) if status.is_server_error() => Err(format!("status {status}")),
                body => Ok(RestReply { status, body: body.unwrap_or_default() }),
            }
        };
        nodes.call(&runtime.host(), &request, failover, read).await.map_err(|error| {
            Failure::new(printable(&match error {
                NodesError::Unavailable(_) => format!("{title} is not available: {error}; check {option}"),
                NodesError::Throttled(_) => format!("{title} limits the rate of requests: {error}; try again later"),
                NodesError::Unanswered(_) => format!("it is unknown whether {title} has done it: {error}"),
            }))
        })
    }

    /// Returns the JSON of a success, or else the server's own words.
    pub(super) fn accepted(&self, reply: RestReply) -> Result<Value, Failure> {
        if reply.status.is_success() {
            return Ok(reply.body);
        }
        let hint = match reply.status {
            StatusCode::UNAUTHORIZED => {
                "\nThe login is basic.auth.user.info in --command-config, or that of the brokers with \
                 basic.auth.credentials.source=SASL_INHERIT. For Connect, both names begin with `connect.`."
            }
            _ => "",
        };
        Err(Failure::new(format!("{} refuses: {}{hint}", self.title, printable_lines(&reply.why()))))
    }

    /// Returns the failure for a response that lacks what such a server sends.
    pub(super) fn unexpected(&self) -> Failure {
        Failure::new(format!("the response is not that of {}; check {}", self.title, self.option))
    }
}

impl RestReply {
    fn why(&self) -> String {
        let code = self.body["error_code"].as_u64().unwrap_or(self.status.as_u16().into());
        self.body["message"].as_str().map_or(format!("status {}", self.status), |text| format!("{text} (error {code})"))
    }
}

/// Returns a name as a segment of a path. Servers resolve dots and skip empty segments, which would change the route.
pub(super) fn segment(name: &str) -> Result<String, Failure> {
    if matches!(name, "" | "." | "..") {
        return Err(Failure::new(format!("the name \"{name}\" cannot be a part of a URL")));
    }
    Ok(escape(name))
}

/// Returns a member of a response as a cell.
pub(super) fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => printable(text),
        other => other.to_string(),
    }
}

/// Keeps the lines of a server's text, but nothing else that steers a terminal.
pub(super) fn printable_lines(text: &str) -> String {
    text.lines().map(|line| printable(&line.replace('\t', "    "))).collect::<Vec<_>>().join("\n")
}
