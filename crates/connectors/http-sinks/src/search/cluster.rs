//! A writer's connection to one node of the cluster. It moves to the next node after a failure.

use super::options::Options;
use crate::client::{CallError, Connection, Reply};
use crate::delivery::Setback;
use bytes::Bytes;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use hyper::{Method, StatusCode};
use ottla_net::http::{Request, request};
use std::io::Write;
use std::sync::Arc;

/// The longest response. The errors of a whole bulk request fit, and so does a large mapping.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// Without the filter, the response to a bulk request is often longer than the request.
const BULK: &str = "/_bulk?filter_path=error,items.*.status,items.*.error";
const JSON: HeaderValue = HeaderValue::from_static("application/json");
pub(super) const CHECK_LOGIN: &str = "Check connection.username, connection.password and the privileges of the user";
const CHECK_URL: &str = "Check connection.url: it must name OpenSearch or Elasticsearch, and have a path only for a proxy, not for an index";

pub(super) struct Cluster {
    options: Arc<Options>,
    node: usize,
    connection: Connection,
    /// Whether the last request has failed, so that the next one goes to another node.
    has_failed: bool,
}

impl Cluster {
    /// Begins at the node of this number, modulo their count.
    pub(super) fn new(options: Arc<Options>, node: usize) -> Cluster {
        let node = node % options.nodes.len();
        let connection = Connection::new(options.nodes[node].server.clone(), options.transport.clone());
        Cluster { options, node, connection, has_failed: false }
    }

    /// Tries each node until one responds. A user who may only write gets 403, which proves the login too.
    pub(super) async fn check_login(&mut self) -> Result<(), Setback> {
        let mut replied = self.call(Method::GET, "/", Bytes::new()).await;
        for _ in 1..self.options.nodes.len() {
            if replied.is_err() {
                replied = self.call(Method::GET, "/", Bytes::new()).await;
            }
        }
        match replied? {
            reply if reply.status == StatusCode::UNAUTHORIZED || reply.status.is_redirection() => {
                Err(self.setback(&reply))
            }
            reply => {
                if !reply.is_passing() && reply.status != StatusCode::FORBIDDEN && !tells_version(&reply) {
                    self.options.warnings.note(format!("{} does not tell its version. {CHECK_URL}", self.server()));
                }
                Ok(())
            }
        }
    }

    /// Sends JSON to a path whose names are escaped.
    pub(super) async fn call(&mut self, method: Method, path: &str, body: Bytes) -> Result<Reply, Setback> {
        let mut request = self.request(method, path, body);
        request.headers_mut().insert(CONTENT_TYPE, JSON);
        self.send(request).await.map_err(|error| self.unanswered(&error))
    }

    pub(super) async fn bulk(&mut self, lines: Vec<u8>) -> Result<Reply, CallError> {
        let compresses = self.options.compresses;
        let mut request = self.request(Method::POST, BULK, if compresses { gzip(&lines) } else { lines }.into());
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/x-ndjson"));
        request.headers_mut().extend(compresses.then(|| (CONTENT_ENCODING, HeaderValue::from_static("gzip"))));
        self.send(request).await
    }

    /// Returns the node of the last request.
    pub(super) fn server(&self) -> &crate::client::Server {
        &self.connection.server
    }

    pub(super) fn unanswered(&self, error: &CallError) -> Setback {
        Setback::of_call(self.server(), error)
    }

    /// Returns what follows from a response that is no success.
    pub(super) fn setback(&self, reply: &Reply) -> Setback {
        let remedy = if matches!(reply.status.as_u16(), 401 | 403) { CHECK_LOGIN } else { CHECK_URL };
        Setback::of_reply(self.server(), reply, &self.options.secrets, remedy)
    }

    fn request(&mut self, method: Method, path: &str, body: Bytes) -> Request {
        if self.has_failed {
            *self = Cluster::new(self.options.clone(), self.node + 1);
        }
        let target = format!("{}{path}", self.options.nodes[self.node].target.trim_end_matches('/'));
        let mut request = request(method, &target, body).expect("the URL is checked and the path is escaped");
        request.headers_mut().insert(ACCEPT, JSON);
        request.headers_mut().extend(self.options.authorization.clone().map(|value| (AUTHORIZATION, value)));
        request
    }

    async fn send(&mut self, request: Request) -> Result<Reply, CallError> {
        let replied = self.connection.call(request, RESPONSE_BYTES_MAX).await.and_then(Reply::intact);
        self.has_failed = !replied.as_ref().is_ok_and(|reply| !reply.status.is_server_error());
        replied
    }
}

fn tells_version(reply: &Reply) -> bool {
    serde_json::from_slice::<serde_json::Value>(&reply.body).is_ok_and(|root| root["version"]["number"].is_string())
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("a Vec takes all bytes")
}
