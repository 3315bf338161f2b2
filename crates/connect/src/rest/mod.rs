//! The REST interface, with the routes, status codes and texts of Apache Kafka 4.

mod access;
mod call;
mod connectors;
mod listeners;
mod locations;
mod offsets;
mod plugins;
mod routes;
mod status;
mod worker;

pub(crate) use connectors::NewConnector;
pub(crate) use listeners::Listeners;

use crate::herd::{Failing, Herd, Outcome, Refusal};
use call::{Call, error};
use ottla_client::admin::Operation;
use ottla_net::http::header::{ALLOW, HOST, HeaderValue, LOCATION};
use ottla_net::http::{self, Handler, Head, HeaderMap, Method, Query, Request, Response, StatusCode, empty};
use ottla_web::audit::{Intent, Intents, Object};
use ottla_web::{Access, Matched, NoRoute, Rights, Routes, challenge, forwarded, is_preflight};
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
    /// Those of `response.http.headers.config`.
    headers: HeaderMap,
    scheme: &'static str,
    routes: Routes<Route>,
}

/// Returns the method and the path of each route.
pub(crate) fn routes() -> Vec<(&'static str, String)> {
    Routes::new(ROUTES).lines()
}

impl Handler for Service {
    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        // Workers show a signature in place of a password. Their routes check it.
        let found = self.routes.find(&head.method, head.uri.path());
        let is_signed = found.is_ok_and(|found| found.route.audience == Audience::Workers);
        let admitted = if is_signed { self.access.admit_node(head) } else { self.access.admit(head).await };
        let response = match admitted {
            Ok(()) => return is_preflight(head).then(|| empty(StatusCode::OK)),
            Err(refusal) if refusal.status() == StatusCode::UNAUTHORIZED => {
                http::response(refusal.status(), "text/plain", "User cannot access the resource.")
            }
            Err(refusal) => error(refusal.status(), &refusal.to_string()),
        };
        Some(challenge(&self.access.realm, response))
    }

    fn headers(&self, head: &Head) -> HeaderMap {
        let mut headers = self.headers.clone();
        for (name, value) in &self.access.sites.cors_headers(head) {
            headers.append(name, value.clone());
        }
        headers
    }

    async fn respond(&self, request: Request) -> Response {
        let Matched { route, parameters, .. } = match self.routes.find(request.method(), request.uri().path()) {
            Ok(found) => found,
            Err(missing) => return without_route(request.method(), missing),
        };
        let call = Call { herd: self.herd.clone(), query: Query::parse(request.uri().query()), request, parameters };
        let outcome = self.herd.host.within(REQUEST_TIMEOUT, Box::pin(handle(route, &call))).await;
        let outcome = outcome.unwrap_or_else(|| Err(Refusal::Failed("Request timed out".to_owned())));
        let mut response = outcome.unwrap_or_else(|refusal| refused(&call, &refusal));
        // The worker that has forwarded a request completes the response.
        if call.query.get("forward").is_none()
            && let Some(location) = self.location(&call.request, &response)
        {
            response.headers_mut().insert(LOCATION, location);
        }
        response
    }
}

impl Intents for Service {
    /// No setting of a connector is recorded, because only its plugin knows which of them are secret.
    fn intent(&self, request: &Request) -> Option<Intent> {
        #[derive(serde::Deserialize, Default)]
        struct Body {
            name: Option<String>,
            level: Option<String>,
        }
        let found = self.routes.find(request.method(), request.uri().path()).ok()?;
        let Route { audience, method, path, .. } = *found.route;
        let kind = match audience {
            Audience::Admins => "logger",
            Audience::Users if path.starts_with("/connector-plugins") => "plugin",
            Audience::Anyone | Audience::Users | Audience::Workers => "connector",
        };
        let mut intent = Intent::of(&found, |name| Some(if name == "name" { kind } else { name }));
        intent.is_recorded = method != "GET" && kind != "plugin";
        let body = || serde_json::from_slice::<Body>(request.body()).unwrap_or_default();
        if path == "/connectors" {
            intent.objects.extend(body().name.map(|name| Object::new(kind, name.trim())));
        } else if audience == Audience::Admins {
            intent.detail = body().level.unwrap_or_default();
        }
        Some(intent)
    }
}

impl Service {
    /// Returns the `Location` of a response as a whole URL.
    fn location(&self, request: &Request, response: &Response) -> Option<HeaderValue> {
        let (host, path) = (request.headers().get(HOST)?, response.headers().get(LOCATION)?);
        HeaderValue::from_bytes(&[self.scheme.as_bytes(), b"://", host.as_bytes(), path.as_bytes()].concat()).ok()
    }
}

fn without_route(method: &Method, missing: NoRoute) -> Response {
    let NoRoute::Method(methods) = missing else { return error(StatusCode::NOT_FOUND, call::NO_ROUTE) };
    let mut response = match *method {
        Method::OPTIONS => empty(StatusCode::OK),
        _ => error(StatusCode::METHOD_NOT_ALLOWED, "HTTP 405 Method Not Allowed"),
    };
    response.headers_mut().extend(methods.join(",").parse().ok().map(|methods| (ALLOW, methods)));
    response
}

/// Checks the rights of a Kafka user. Each worker that a request passes does so.
async fn permit(route: &Route, call: &Call) -> Outcome {
    if route.audience == Audience::Anyone {
        return Ok(());
    }
    let topic = call.herd.options.group().map(|group| group.config_topic.as_str());
    let rights =
        Rights::of(&call.request).on_state(topic).await.map_err(|error| Refusal::UnknownRights(error.to_string()))?;
    let (operation, text) = match (topic, route.method) {
        (None, _) => (Operation::Alter, "A standalone worker takes the right Alter on the cluster."),
        (Some(_), "GET") => (Operation::Read, "This takes the right Read on the workers' config.storage.topic."),
        (Some(_), _) => (Operation::Write, "This takes the right Write on the workers' config.storage.topic."),
    };
    rights.allows(operation).then_some(()).ok_or(Refusal::Forbidden(text))
}

async fn handle(route: &Route, call: &Call) -> Outcome<Response> {
    permit(route, call).await?;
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
    let (mut request, uri) = (forwarded(&call.request), call.request.uri());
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
        Refusal::UnknownRights(_) => StatusCode::SERVICE_UNAVAILABLE,
        Refusal::NotFound(_) => StatusCode::NOT_FOUND,
        Refusal::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
        Refusal::NoJson => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        Refusal::Exists(_) | Refusal::ExpiredProducer | Refusal::NoLeader | Refusal::Stale | Refusal::Elsewhere(_) => {
            StatusCode::CONFLICT
        }
        Refusal::Malformed(_) => StatusCode::INTERNAL_SERVER_ERROR,
        Refusal::Failed(text) => {
            let text = call.parameters.get("name").map_or_else(|| text.clone(), |name| call.herd.conceal(name, text));
            tracing::warn!(error = text, "{} {} has failed", call.request.method(), call.request.uri().path());
            return error(StatusCode::INTERNAL_SERVER_ERROR, &text);
        }
    };
    error(status, &refusal.to_string())
}
