//! Requests to whichever node of a service is available.

use super::endpoint::Repetition;
use super::throttle::{RateLimit, ThrottledCall, retry_after};
use super::{EndpointError, HttpEndpoint, HttpError, Request, Response, StatusCode};
use crate::tls::Lookup;
use hyper::header::{AUTHORIZATION, HeaderValue};
use ottla_host::Host;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The nodes of one service, in the order in which they are tried.
#[derive(Default)]
pub struct Nodes {
    all: Vec<Node>,
    /// The node that is tried first. It follows the last one without a response, so a frozen node delays only one request.
    first: AtomicUsize,
    /// Whether calls wait after status 429. Otherwise that is a response like any other.
    awaits_limit: bool,
    /// Lock order: a leaf.
    limit: Mutex<RateLimit>,
}

struct Node {
    url: String,
    endpoint: HttpEndpoint,
    authorization: Option<HeaderValue>,
}

/// How long a request waits for one node, and when it goes to the next.
#[derive(Clone, Copy, Debug)]
pub enum Failover {
    /// After any failure, because the request may be repeated.
    Always(Duration),
    /// Only if nothing was sent.
    IfUnsent(Duration),
}

/// Why no node has given a usable response. The texts name the nodes.
#[derive(Debug, thiserror::Error)]
pub enum NodesError {
    /// Each node was tried.
    #[error("{}", .0.join("; "))]
    Unavailable(Vec<String>),
    /// A node may have carried out a request that must not be repeated.
    #[error("{0}")]
    Unanswered(String),
    /// The service has refused the request with status 429 for as long as the call could wait.
    #[error("{0}")]
    Throttled(String),
}

/// How one pass over the nodes has ended without a result.
enum PassFailure {
    Final(NodesError),
    /// A node has responded with status 429, so it has not carried out the request.
    Throttled {
        reason: String,
        demanded: Duration,
    },
}

impl Failover {
    fn timeout(self) -> Duration {
        let (Failover::Always(timeout) | Failover::IfUnsent(timeout)) = self;
        timeout
    }
}

impl Nodes {
    /// Returns no nodes yet, for a service that may limit the rate of requests. After status 429, a call waits and is sent again.
    #[must_use]
    pub fn rate_limited() -> Nodes {
        Nodes { awaits_limit: true, ..Nodes::default() }
    }

    /// Adds a node with its `ssl.*` settings and its login.
    ///
    /// # Errors
    /// The URL or a setting cannot be used.
    pub fn add(&mut self, url: &str, tls: Lookup<'_>, authorization: Option<HeaderValue>) -> Result<(), EndpointError> {
        let endpoint = HttpEndpoint::new(url, tls)?;
        self.all.push(Node { url: url.trim_end_matches('/').to_owned(), endpoint, authorization });
        Ok(())
    }

    /// Returns the URL of the first node, or None without nodes.
    #[must_use]
    pub fn url(&self) -> Option<&str> {
        self.all.first().map(|node| node.url.as_str())
    }

    /// Returns what `read` makes of the first usable response and its node's URL. An error of `read` tries the next node.
    ///
    /// # Errors
    /// There is no usable response.
    pub async fn call<T>(
        &self,
        host: &Host,
        request: &Request,
        failover: Failover,
        read: impl Fn(&str, &Response) -> Result<T, String>,
    ) -> Result<T, NodesError> {
        let mut call = ThrottledCall::new(host.clock.monotonic(), failover.timeout());
        let mut pause = call.first_pause(&self.limit.lock());
        loop {
            if !pause.is_zero() {
                host.sleep(pause).await;
            }
            let (reason, demanded) = match self.call_each(host, request, failover, &read).await {
                Ok(found) => {
                    self.limit.lock().note_served(host.clock.monotonic());
                    return Ok(found);
                }
                Err(PassFailure::Final(error)) => return Err(error),
                Err(PassFailure::Throttled { reason, demanded }) => (reason, demanded),
            };
            let now = host.clock.monotonic();
            let limit = &mut *self.limit.lock();
            if !limit.is_reached(now) {
                tracing::info!("requests wait for a rate limit: {reason}");
            }
            pause = call.next_pause(limit, now, demanded, &*host.chance).ok_or(NodesError::Throttled(reason))?;
        }
    }

    /// Returns whether calls wait because the service limits the rate of requests.
    #[must_use]
    pub fn is_throttled(&self, host: &Host) -> bool {
        self.limit.lock().is_reached(host.clock.monotonic())
    }

    async fn call_each<T>(
        &self,
        host: &Host,
        request: &Request,
        failover: Failover,
        read: &impl Fn(&str, &Response) -> Result<T, String>,
    ) -> Result<T, PassFailure> {
        let timeout = failover.timeout();
        let mut reasons = Vec::new();
        let mut throttled = None;
        let first = self.first.load(Ordering::Relaxed);
        for index in (first..self.all.len()).chain(0..first) {
            let Node { url, endpoint, authorization } = &self.all[index];
            let mut request = request.clone();
            request.headers_mut().extend(authorization.clone().map(|value| (AUTHORIZATION, value)));
            let called = match failover {
                Failover::Always(_) => endpoint.call_with(host, request, timeout, Repetition::Harmless).await,
                Failover::IfUnsent(_) => endpoint.call(host, request, timeout).await,
            };
            if called.is_err() {
                self.first.store(index + 1, Ordering::Relaxed);
            }
            if let Some(refusal) =
                called.as_ref().ok().filter(|it| self.awaits_limit && it.status() == StatusCode::TOO_MANY_REQUESTS)
            {
                let reason = format!("{url}: status {}", refusal.status());
                throttled = Some(PassFailure::Throttled { reason, demanded: retry_after(refusal) });
                continue;
            }
            let was_sent = !matches!(called, Err(HttpError::Connect(_)));
            let reason = match called.map_err(|error| error.to_string()).and_then(|response| read(url, &response)) {
                Ok(found) => return Ok(found),
                Err(reason) => format!("{url}: {reason}"),
            };
            if was_sent && matches!(failover, Failover::IfUnsent(_)) {
                return Err(PassFailure::Final(NodesError::Unanswered(reason)));
            }
            reasons.push(reason);
        }
        Err(throttled.unwrap_or(PassFailure::Final(NodesError::Unavailable(reasons))))
    }
}
