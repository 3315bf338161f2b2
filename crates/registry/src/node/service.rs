//! The way of a request: every node serves reads from its store, and writes go to the leader.

use super::election::{Election, Leader};
use super::log::Log;
use super::metrics::Meters;
use super::{RegistryConfig, listeners};
use crate::rest::{Outcome, RestError, Routed, Site, Work};
use crate::store::Store;
use ottla_host::{Host, metric};
use ottla_net::http::header::{ACCEPT, HeaderValue};
use ottla_net::http::{
    Handler, Head, HeaderMap, HttpError, Method, Request, Response, StatusCode, disconnected, response,
};
use ottla_web::audit::{Audit, Intent, Intents, Unchanged};
use ottla_web::{Access, ParseError, Parsers, Rights, challenge, forwarded};
use std::sync::Arc;
use std::time::Duration;

/// The first is the default.
const MEDIA_TYPES: [&str; 3] =
    ["application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json"];
/// Marks a request from another node, which is not forwarded again.
const FORWARDED: &str = "x-forward";
/// Longest wait for the newest records before a node responds with what it has.
const REFRESH_MAX: Duration = Duration::from_secs(5);
/// Time for an election, beyond the session of the lost leader.
const ELECTION_MAX: Duration = Duration::from_secs(5);
/// Pause between two connections to a leader that is unreachable.
const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

pub(super) struct Service {
    pub(super) host: Host,
    pub(super) config: RegistryConfig,
    pub(super) site: Arc<Site>,
    pub(super) access: Access,
    pub(super) audit: Audit,
    pub(super) log: Log,
    pub(super) election: Election,
    pub(super) parsers: Parsers,
    pub(super) meters: Meters,
}

/// A pure step of a request.
type Step<T> = fn(&Routed, &Store, &Site) -> Result<T, RestError>;

/// The result of one try at a write.
enum Attempt {
    Done(Response),
    /// Nothing was written, and another leader may do it.
    Again(RestError),
}

impl Handler for Service {
    async fn respond(&self, request: Request) -> Response {
        let response = self.handle(&request).await.unwrap_or_else(|error| failure(request.headers(), &error));
        self.meters.count(response.status());
        response
    }

    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        let response = match self.config.access.admit(&self.access, head).await {
            Err(error) => challenge(&self.access.realm, failure(&head.headers, &error)),
            // A preflight request needs no login, so its body must take no memory.
            Ok(()) if head.method == Method::OPTIONS => success(&head.headers, Outcome::default()),
            Ok(()) => return None,
        };
        self.meters.count(response.status());
        Some(response)
    }

    fn headers(&self, head: &Head) -> HeaderMap {
        self.access.sites.cors_headers(head)
    }
}

impl Intents for Service {
    fn intent(&self, request: &Request) -> Option<Intent> {
        crate::rest::intent(request)
    }
}

impl Service {
    /// Follows the elections until the group or the topic refuses this node, and returns the reason.
    pub(super) async fn run(&self) -> String {
        loop {
            tokio::select! {
                biased;
                error = self.log.following.failed() => return error.to_string(),
                changed = self.election.next() => if let Err(error) = changed {
                    return error.to_string();
                },
                () = self.log.state.disputed.notified() => {}
            }
            // The election waits here for the current write, so that the next leader begins after it.
            let mut writer = self.log.writer().await;
            if !self.election.leads() {
                writer.resign();
            } else if let Err(error) = writer.prepare().await {
                tracing::warn!(%error, "the leader cannot write to the topic of the schemas; each write tries again");
            }
        }
    }

    async fn handle(&self, request: &Request) -> Result<Response, RestError> {
        let routed = Arc::new(Routed::of(request, Rights::of(request))?);
        let outcome = match routed.work {
            Work::Read | Work::Search => Some(self.read(request, &routed).await?),
            Work::Register => self.at_length(request, &routed, Routed::registered).await?,
            Work::Write => None,
            Work::Metrics => return Ok(self.metrics()),
        };
        if let Some(outcome) = outcome {
            let mut response = success(request.headers(), outcome);
            response.extensions_mut().insert(Unchanged);
            return Ok(response);
        }
        // The leader checks the rights again, with the same login.
        self.at_once(&routed, Routed::permit).await?;
        Box::pin(self.write(request, &routed)).await
    }

    fn metrics(&self) -> Response {
        let is_known = *self.election.leader.borrow() != Leader::Unknown;
        let leads = is_known.then(|| self.election.leads());
        let text = self.meters.text(&self.log.state.store.read(), leads, self.host.clock.monotonic());
        response(StatusCode::OK, metric::CONTENT_TYPE, text)
    }

    /// A consumer may know an id before this node has read it, so a node catches up before it reports a miss.
    async fn read(&self, request: &Request, routed: &Arc<Routed>) -> Result<Outcome, RestError> {
        let decided = self.decide(request, routed).await;
        if !decided.as_ref().is_err_and(|error| error.status() == StatusCode::NOT_FOUND) {
            return decided;
        }
        let is_current = self.refresh().await;
        match self.decide(request, routed).await {
            // Consumers give a record up if its id is unknown, but retry after a server error.
            Err(RestError::NoId(id)) if !is_current => {
                Err(RestError::Store(format!("the topic cannot be read to its end, where schema {id} may be")))
            }
            decided => decided,
        }
    }

    /// Returns whether the store has reached the end of the topic in time.
    async fn refresh(&self) -> bool {
        matches!(self.host.within(REFRESH_MAX, Box::pin(self.log.following.catch_up())).await, Some(Ok(())))
    }

    async fn decide(&self, request: &Request, routed: &Arc<Routed>) -> Result<Outcome, RestError> {
        if routed.work == Work::Read {
            return self.at_once(routed, Routed::decide).await;
        }
        self.at_length(request, routed, Routed::decide).await
    }

    /// Runs a short step. It runs again if it has needed rights that were unknown.
    async fn at_once<T>(&self, routed: &Routed, step: Step<T>) -> Result<T, RestError> {
        loop {
            let result = step(routed, &self.log.state.store.read(), &self.site);
            if !routed.rights.learn().await? {
                return result;
            }
        }
    }

    /// Like [`Service::at_once`], on the thread for parsing.
    async fn at_length<T: Send + 'static>(
        &self,
        request: &Request,
        routed: &Arc<Routed>,
        step: Step<T>,
    ) -> Result<T, RestError> {
        loop {
            let (own, state, site) = (routed.clone(), self.log.state.clone(), self.site.clone());
            // The step only reads the store, so a panic in a parser leaves nothing half changed.
            let work = async move {
                let store = state.store.read().clone();
                step(&own, &store, &site)
            };
            let result = self.parsers.run(disconnected(request), work).await.map_err(|error| match error {
                ParseError::Abandoned => RestError::BadRequest(error.to_string()),
                ParseError::Panic(_) => RestError::Store(error.to_string()),
            })?;
            if !routed.rights.learn().await? {
                return result;
            }
        }
    }

    /// Writes here or at the leader. During an election the request waits, because few clients retry for that long.
    async fn write(&self, request: &Request, routed: &Arc<Routed>) -> Result<Response, RestError> {
        let deadline = self.host.clock.monotonic() + self.config.node.session + ELECTION_MAX;
        let mut leaders = self.election.leader.subscribe();
        loop {
            let leader = leaders.borrow_and_update().clone();
            let attempt = match leader {
                Leader::This => self.write_here(request, routed).await?,
                Leader::Other(url) => self.forward(request, &url).await?,
                Leader::Unknown => Attempt::Again(RestError::NoLeader),
            };
            match attempt {
                Attempt::Done(response) => return Ok(response),
                Attempt::Again(error) if self.host.clock.monotonic() >= deadline => return Err(error),
                Attempt::Again(_) => _ = self.host.within(RECONNECT_PAUSE, leaders.changed()).await,
            }
        }
    }

    async fn write_here(&self, request: &Request, routed: &Arc<Routed>) -> Result<Attempt, RestError> {
        let mut writer =
            self.host.within(self.config.node.forward_timeout, self.log.writer()).await.ok_or(RestError::Timeout)?;
        if !self.election.leads() {
            return Ok(Attempt::Again(RestError::NoLeader));
        }
        writer.prepare().await?;
        let outcome = self.decide(request, routed).await?;
        writer.write(&outcome.records).await?;
        Ok(Attempt::Done(success(request.headers(), outcome)))
    }

    async fn forward(&self, request: &Request, url: &str) -> Result<Attempt, RestError> {
        let mut forwarded = forwarded(request);
        if forwarded
            .headers_mut()
            .insert(FORWARDED, HeaderValue::from_static("true"))
            .is_some_and(|mark| mark == "true")
        {
            return Err(RestError::NoLeader);
        }
        let failed = |reason: String| RestError::Forwarding(url.to_owned(), reason);
        let leader = listeners::endpoint(&self.config, url).map_err(|error| failed(error.to_string()))?;
        match leader.call(&self.host, forwarded, self.config.node.forward_timeout).await {
            Ok(response) if *response.body() == RestError::NoLeader.body() => Ok(Attempt::Again(RestError::NoLeader)),
            Ok(response) => {
                // The client's next read at this node shows its write.
                self.refresh().await;
                Ok(Attempt::Done(response))
            }
            Err(error @ HttpError::Connect(_)) => Ok(Attempt::Again(failed(error.to_string()))),
            Err(error) => Err(failed(error.to_string())),
        }
    }
}

fn success(request: &HeaderMap, outcome: Outcome) -> Response {
    let status = if outcome.body.is_empty() { StatusCode::NO_CONTENT } else { StatusCode::OK };
    response(status, media_type(request), outcome.body)
}

fn failure(request: &HeaderMap, error: &RestError) -> Response {
    if error.status().is_server_error() {
        tracing::warn!(%error, "a request to the schema registry has failed");
    }
    response(error.status(), media_type(request), error.body())
}

fn media_type(request: &HeaderMap) -> &'static str {
    let accepted = request.get(ACCEPT).and_then(|accepted| accepted.to_str().ok()).unwrap_or_default();
    MEDIA_TYPES.into_iter().find(|kind| accepted.contains(kind)).unwrap_or(MEDIA_TYPES[0])
}
