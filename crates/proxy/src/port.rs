//! One listener: admits a request, finds its user and its route, and makes the response.

use super::error::{FORBIDDEN, NOT_FOUND, RestError, WRONG_MEDIA_TYPE, WRONG_METHOD};
use super::format::{Format, V2_MEDIA_TYPE};
use super::request::{Answer, Call, Route, add_cors_headers, admit, media_type, read_json};
use super::state::Service;
use super::{openapi, v2, v3};
use bytes::Bytes;
use ottla_client::admin::ClusterId;
use ottla_net::http::header::{self, HeaderValue};
use ottla_net::http::{
    Handler, Head, Method, Origin, Peer, Query, Request, Response, StatusCode, Upload, response, segments,
};
use ottla_web::login::Demand;
use serde_json::Value;
use std::sync::Arc;

const JSON: &str = "application/json";

/// The handler of a listener.
pub(super) struct Port {
    pub(super) service: Arc<Service>,
    pub(super) demand: Demand,
}

/// The path of a request.
struct Target {
    /// `/kafka` if v3 was called under it.
    prefix: &'static str,
    path: Vec<String>,
}

impl Handler for Port {
    async fn respond(&self, request: Request) -> Response {
        let (headers, target) = (request.headers().clone(), Target::of(&request));
        let mut response =
            Box::pin(self.serve(request, &target)).await.unwrap_or_else(|error| self.failure(&target, &error));
        add_cors_headers(&self.service.config.options, &headers, response.headers_mut());
        response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response
    }

    fn is_streamed(&self, _: &Head) -> bool {
        true
    }
}

impl Port {
    async fn serve(&self, request: Request, target: &Target) -> Result<Response, RestError> {
        admit(&self.service.config.options, self.demand, request.headers())?;
        // A browser sends its preflight request without a login.
        if request.method() == Method::OPTIONS {
            return Ok(empty(StatusCode::NO_CONTENT));
        }
        if target.path == ["openapi.json"] && request.method() == Method::GET {
            return Ok(response(StatusCode::OK, JSON, openapi::description()));
        }
        let peer = *request.extensions().get::<Peer>().expect("the server adds the peer");
        let user =
            self.service.user(self.demand, request.headers().get(header::AUTHORIZATION), peer.address.ip()).await?;
        let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
        let mut routes = self.routes(target).peekable();
        routes.peek().ok_or_else(|| RestError::new(NOT_FOUND, "HTTP 404 Not Found"))?;
        let found = routes
            .find(|(route, _)| route.method() == method && !(takes_records(route) && request.method() == Method::HEAD));
        let (route, names) = found.ok_or_else(|| RestError::new(WRONG_METHOD, "HTTP 405 Method Not Allowed"))?;
        let (query, base) = (Query::parse(request.uri().query()), self.base(&request, &peer) + target.prefix);
        let mut call = Call { service: self.service.clone(), user, request, names, query, body: Value::Null, base };
        let outcome = run(route, &mut call).await;
        audit(route, &call, &peer, outcome.as_ref().err());
        let status = StatusCode::from_u16(route.status).expect("routes have valid statuses");
        Ok(match outcome? {
            Answer::Empty => empty(status),
            Answer::Json(json) => response(status, target.media_type(), json.to_string()),
            Answer::Raw(response) => response,
        })
    }

    /// Returns the enabled routes with this path, each with the values of its parameters.
    fn routes(&self, target: &Target) -> impl Iterator<Item = (&'static Route, Vec<(&'static str, String)>)> {
        let options = &self.service.config.options;
        let (routes, is_enabled) =
            if target.is_v3() { (v3::ROUTES, options.has_v3) } else { (v2::ROUTES, options.has_v2) };
        routes.iter().filter(move |_| is_enabled).filter_map(|route| Some((route, route.matched(&target.path)?)))
    }

    /// Returns the scheme and the host by which clients reach this node.
    fn base(&self, request: &Request, peer: &Peer) -> String {
        let options = &self.service.config.options;
        let own = |host: String| Origin { is_encrypted: peer.is_encrypted, host, port: peer.local.port() };
        let scheme = own(String::new()).scheme();
        let advertised =
            options.advertised.iter().find(|url| url.starts_with(&format!("{scheme}:"))).or(options.advertised.first());
        match (advertised, request.headers().get(header::HOST).and_then(|host| host.to_str().ok())) {
            (Some(url), _) => url.trim_end_matches('/').to_owned(),
            (None, _) if !options.host_name.is_empty() => own(options.host_name.clone()).to_string(),
            (None, Some(host)) => format!("{scheme}://{host}"),
            (None, None) => own(peer.local.ip().to_string()).to_string(),
        }
    }

    fn failure(&self, target: &Target, error: &RestError) -> Response {
        let mut response = response(error.status(), target.media_type(), error.to_json().to_string());
        let (name, value) = match error.status() {
            StatusCode::UNAUTHORIZED => (header::WWW_AUTHENTICATE, "Basic realm=\"Kafka\"".to_owned()),
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => (header::RETRY_AFTER, "1".to_owned()),
            StatusCode::METHOD_NOT_ALLOWED => {
                (header::ALLOW, self.routes(target).map(|(route, _)| route.method()).collect::<Vec<_>>().join(", "))
            }
            _ => return response,
        };
        response.headers_mut().insert(name, value.try_into().expect("these texts are valid in a header"));
        response
    }
}

impl Target {
    fn of(request: &Request) -> Target {
        // A path with a bad escape matches no route.
        let mut path = segments(request.uri().path()).unwrap_or_else(|| vec![String::new()]);
        if path.first_chunk().is_some_and(|[first, second]| first == "kafka" && second == "v3") {
            path.remove(0);
            return Target { prefix: "/kafka", path };
        }
        Target { prefix: "", path }
    }

    fn is_v3(&self) -> bool {
        self.path.first().is_some_and(|first| first == "v3")
    }

    fn media_type(&self) -> &'static str {
        if self.is_v3() { JSON } else { V2_MEDIA_TYPE }
    }
}

/// Makes the checks that all routes share, reads the body, and runs the route.
async fn run(route: &Route, call: &mut Call) -> Result<Answer, RestError> {
    if route.method() != "GET" && !call.user.may_change {
        let text = format!("{} may only read, because ottla.console.editors does not name this user.", call.user.name);
        return Err(RestError::new(FORBIDDEN, text));
    }
    if route.body.is_some() {
        let is_of_v2 = |given: &str| given == V2_MEDIA_TYPE || Format::of_media_type(given).is_some();
        if media_type(call.request.headers()).is_some_and(|given| given != JSON && (route.is_v3() || !is_of_v2(&given)))
        {
            return Err(RestError::new(WRONG_MEDIA_TYPE, "HTTP 415 Unsupported Media Type"));
        }
        if !route.is_streamed
            && let Some(upload) = Upload::take(&call.request)
        {
            call.body = read_json(&call.service.host, upload).await?;
        }
    }
    if let Some(cluster) = call.optional("cluster_id")
        && cluster != Box::pin(call.admin().describe(ClusterId)).await?
    {
        return Err(RestError::missing(format_args!("Cluster {cluster}")));
    }
    (route.run)(call).await
}

/// Returns whether a GET moves a consumer. With HEAD, its records would count as returned.
fn takes_records(route: &Route) -> bool {
    !route.is_v3() && route.segments().last() == Some("records")
}

/// Logs who has changed the cluster or has searched its records. Producing and consuming are left to the brokers.
fn audit(route: &Route, call: &Call, peer: &Peer, error: Option<&RestError>) {
    let is_of_records = route.segments().last().is_some_and(|last| last.starts_with("records"));
    if route.is_v3() && (route.method() == "GET") == is_of_records {
        let (who, path, error_code) = (&call.user.principal, call.request.uri().path(), error.map(|error| error.code));
        tracing::info!(who, from = %peer.address.ip(), method = route.method(), path, error_code, "REST request");
    }
}

fn empty(status: StatusCode) -> Response {
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = status;
    response
}
