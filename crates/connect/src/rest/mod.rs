//! The REST interface, with the routes, status codes and texts of Apache Kafka 4.

mod access;
mod call;
mod connectors;
mod listeners;
mod offsets;
mod plugins;
mod routes;
mod status;
mod worker;

pub(crate) use access::Access;
pub(crate) use connectors::NewConnector;
pub(crate) use listeners::Listeners;

use crate::herd::{Failing, Herd, Outcome, Refusal};
use call::{Call, empty, error};
use ottla_net::http::header::{ALLOW, HOST, HeaderValue, LOCATION};
use ottla_net::http::{self, Handler, Head, Method, Query, Request, Response, StatusCode};
use routes::{Audience, ROUTES, Route};
use std::sync::Arc;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);
/// Time for a worker to read what the leader has written for a forwarded request.
const READ_BACK_MAX: Duration = Duration::from_secs(3);

/// What one port serves.
struct Service {
    herd: Arc<Herd>,
    access: Arc<Access>,
    scheme: &'static str,
    audiences: &'static [Audience],
}

impl Handler for Service {
    fn refusal(&self, head: &Head) -> Option<Response> {
        // Workers show a signature in place of a password. Their routes check it.
        let is_signed =
            self.route(&head.method, head.uri.path()).is_some_and(|(route, _)| route.audience == Audience::Workers);
        let refusal = || if is_signed { None } else { self.access.refusal(head) };
        Some(self.access.with_headers(&head.headers, self.access.preflight(head).or_else(refusal)?))
    }

    async fn respond(&self, request: Request) -> Response {
        let Some((route, arguments)) = self.route(request.method(), request.uri().path()) else {
            return self.access.with_headers(request.headers(), self.without_route(&request));
        };
        let call = Call { herd: self.herd.clone(), query: Query::parse(request.uri().query()), request, arguments };
        let outcome = self.herd.host.within(REQUEST_TIMEOUT, Box::pin(handle(route, &call))).await;
        let outcome = outcome.unwrap_or_else(|| Err(Refusal::Failed("Request timed out".to_owned())));
        let mut response = outcome.unwrap_or_else(|refusal| refused(&call, &refusal));
        // The worker that has forwarded a request completes the response.
        if call.query.get("forward").is_some() {
            return response;
        }
        if let Some(location) = self.location(&call.request, &response) {
            response.headers_mut().insert(LOCATION, location);
        }
        self.access.with_headers(call.request.headers(), response)
    }
}

impl Service {
    fn routes_of(&self, path: &str) -> impl Iterator<Item = (&'static Route, Vec<String>)> {
        let segments = http::segments(path);
        let served = ROUTES.iter().filter(|route| self.audiences.contains(&route.audience));
        served.filter_map(move |route| Some((route, route.arguments(segments.as_ref()?)?)))
    }

    fn route(&self, method: &Method, path: &str) -> Option<(&'static Route, Vec<String>)> {
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        self.routes_of(path).find(|(route, _)| route.method == method)
    }

    fn without_route(&self, request: &Request) -> Response {
        let methods: Vec<&str> = self.routes_of(request.uri().path()).map(|(route, _)| route.method).collect();
        let mut response = match *request.method() {
            _ if methods.is_empty() => return error(StatusCode::NOT_FOUND, call::NO_ROUTE),
            Method::OPTIONS => empty(StatusCode::OK),
            _ => error(StatusCode::METHOD_NOT_ALLOWED, "HTTP 405 Method Not Allowed"),
        };
        response.headers_mut().extend(methods.join(",").parse().ok().map(|methods| (ALLOW, methods)));
        response
    }

    /// Returns the `Location` of a response as a whole URL.
    fn location(&self, request: &Request, response: &Response) -> Option<HeaderValue> {
        let (host, path) = (request.headers().get(HOST)?, response.headers().get(LOCATION)?);
        HeaderValue::from_bytes(&[self.scheme.as_bytes(), b"://", host.as_bytes(), path.as_bytes()].concat()).ok()
    }
}

async fn handle(route: &Route, call: &Call) -> Outcome<Response> {
    if route.path.starts_with("/connectors") {
        call.herd.ready().await;
    }
    if route.audience == Audience::Workers {
        call.herd.verify(&call.request)?;
    }
    match (route.handler)(call).await {
        Err(Refusal::Elsewhere(url)) => forward(call, url).await,
        // Only a worker acts on the difference. Users get the status that Kafka sends.
        Err(Refusal::TooLarge(text)) if route.audience != Audience::Workers => Err(Refusal::Failed(text)),
        outcome => outcome,
    }
}

/// Passes a request on over at most two hops: to the leader, and from there to the worker that has a task.
async fn forward(call: &Call, url: String) -> Outcome<Response> {
    let is_first_hop = call.query.get("forward").is_none();
    if !is_first_hop && !call.query.flag("forward") {
        return Err(Refusal::Elsewhere(url));
    }
    let (mut request, uri) = (call.request.clone(), call.request.uri());
    let others =
        uri.query().into_iter().flat_map(|query| query.split('&')).filter(|pair| !pair.starts_with("forward="));
    let target = others.fold(format!("{}?forward={is_first_hop}", uri.path()), |target, pair| target + "&" + pair);
    *request.uri_mut() = target.parse().failed_to("forward the request")?;
    let response = call.herd.call(&url, request).await?;
    // The next request to this worker then sees the change.
    call.herd.host.within(READ_BACK_MAX, call.herd.configs.catch_up()).await;
    Ok(response)
}

fn refused(call: &Call, refusal: &Refusal) -> Response {
    let status = match refusal {
        Refusal::Invalid(_) => StatusCode::BAD_REQUEST,
        Refusal::Forbidden(_) => StatusCode::FORBIDDEN,
        Refusal::NotFound(_) => StatusCode::NOT_FOUND,
        Refusal::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
        Refusal::NoJson => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        Refusal::Exists(_) | Refusal::NoLeader | Refusal::Stale | Refusal::Elsewhere(_) => StatusCode::CONFLICT,
        Refusal::Malformed(_) => StatusCode::INTERNAL_SERVER_ERROR,
        Refusal::Failed(text) => {
            let text = call.arguments.first().map_or_else(|| text.clone(), |name| call.herd.conceal(name, text));
            tracing::warn!(error = text, "{} {} has failed", call.request.method(), call.request.uri().path());
            return error(StatusCode::INTERNAL_SERVER_ERROR, &text);
        }
    };
    error(status, &refusal.to_string())
}
