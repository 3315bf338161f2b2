//! One listener: admits a request, finds its user and its route, and makes the response.

use super::error::{FORBIDDEN, NOT_FOUND, RestError, WRONG_MEDIA_TYPE, WRONG_METHOD};
use super::format::{Format, V2_MEDIA_TYPE};
use super::request::{Answer, Call, Parsed, Route, media_type};
use super::state::Service;
use super::{openapi, sql, v2, v3};
use ottla_client::admin::ClusterId;
use ottla_net::http::header::{self, HeaderValue};
use ottla_net::http::{
    Handler, Head, HeaderMap, Method, Origin, Peer, Query, Request, Response, StatusCode, empty, response,
};
use ottla_web::audit::{Intent, Intents, Object};
use ottla_web::login::{LoginRequirement, User};
use ottla_web::{Matched, NoRoute, Origins, Route as _, Routes, Sites};
use std::sync::Arc;

const JSON: &str = "application/json";
const REQUEST_HEADERS: &str = "X-Requested-With,Content-Type,Accept,Origin,Authorization,Last-Event-ID";

/// The handler of a listener.
pub(super) struct Endpoint {
    service: Arc<Service>,
    requirement: LoginRequirement,
    sites: Sites,
    routes: Routes<Route>,
}

/// Returns the table of the routes that are enabled. Those of v3 are also served under `/kafka`.
pub(super) fn routes(is_enabled: impl Fn(&&Route) -> bool) -> Routes<Route> {
    let of_v3 = || v3::ROUTES.iter().filter(&is_enabled);
    Routes::new(of_v3().chain(v2::ROUTES.iter().chain(sql::ROUTES).filter(&is_enabled))).and_under("/kafka", of_v3())
}

impl Handler for Endpoint {
    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        Box::pin(self.admit(head)).await.unwrap_or_else(|error| Some(failure(head.uri.path(), &error)))
    }

    fn headers(&self, head: &Head) -> HeaderMap {
        let mut headers = self.sites.cors_headers(head);
        headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        headers
    }

    fn is_streamed(&self, head: &Head) -> bool {
        self.routes.find(&head.method, head.uri.path()).is_ok_and(|found| found.route.is_streamed)
    }

    async fn respond(&self, request: Request) -> Response {
        let uri = request.uri().clone();
        let found = match self.routes.find(request.method(), uri.path()) {
            Ok(found) if takes_records(found.route) && request.method() == Method::HEAD => {
                return wrong_method(uri.path(), &["GET"]);
            }
            Ok(found) => found,
            Err(NoRoute::Method(methods)) => return wrong_method(uri.path(), &methods),
            Err(NoRoute::Path | NoRoute::Malformed) => {
                return failure(uri.path(), &RestError::new(NOT_FOUND, "HTTP 404 Not Found"));
            }
        };
        Box::pin(self.serve(request, found)).await.unwrap_or_else(|error| failure(uri.path(), &error))
    }
}

impl Intents for Endpoint {
    /// Changes of the cluster, searches of records and SQL are recorded. Producing and consuming are left to the brokers.
    fn intent(&self, request: &Request) -> Option<Intent> {
        /// A larger body is parsed only within the proxy's budget of memory.
        const BODY_BYTES_MAX: usize = 16 << 10;
        let found = self.routes.find(request.method(), request.uri().path()).ok()?;
        let mut intent = Intent::of(&found, |name| match name {
            "cluster_id" => None,
            "name" => Some("setting"),
            "consumer_group_id" => Some("group"),
            other => Some(other.trim_end_matches("_name").trim_end_matches("_id")),
        });
        let last = found.route.segments().last().unwrap_or_default();
        intent.is_recorded = found.route.is_reading
            || found.route.is_v3() && (found.route.method() == "GET") == last.starts_with("records");
        if ["topics", "sql"].contains(&last) && request.body().len() <= BODY_BYTES_MAX {
            let body: serde_json::Value = serde_json::from_slice(request.body()).unwrap_or_default();
            intent.objects.extend(body["topic_name"].as_str().map(|name| Object::new("topic", name)));
            intent.objects.extend(body["query"].as_str().map(|text| Object::new("query", text)));
        }
        Some(intent)
    }
}

impl Endpoint {
    pub(super) fn new(service: Arc<Service>, requirement: LoginRequirement) -> Endpoint {
        let options = &service.config.options;
        let advertised = options.advertised.iter().filter_map(|url| url.split('/').nth(2));
        let bound = service.config.listeners.iter().map(|listener| listener.origin.host.as_str());
        let named = options.hosts.iter().chain([&options.host_name]).map(String::as_str);
        let sites = Sites {
            origins: Origins::Listed(options.origins.clone()),
            methods: options.methods.clone(),
            headers: if options.headers.is_empty() { REQUEST_HEADERS } else { &options.headers }.to_owned(),
            hosts: named.chain(advertised).chain(bound).map(str::to_owned).collect(),
            hosts_setting: "ottla.allowed.hosts (inside a broker: ottla.rest.ottla.allowed.hosts)",
        };
        let routes = routes(|route| if route.is_v3() || route.is_reading { options.has_v3 } else { options.has_v2 });
        Endpoint { service, requirement, sites, routes }
    }

    /// Finds the user before the body is read, so a stranger's body takes no memory. Returns a response that needs no user.
    async fn admit(&self, head: &mut Head) -> Result<Option<Response>, RestError> {
        self.sites.check(head, self.requirement)?;
        // A browser sends its preflight request without a login.
        if head.method == Method::OPTIONS {
            return Ok(Some(empty(StatusCode::NO_CONTENT)));
        }
        if head.uri.path() == openapi::PATH && head.method == Method::GET {
            return Ok(Some(response(StatusCode::OK, JSON, openapi::description())));
        }
        let peer = head.extensions.get::<Peer>().expect("the server adds the peer").address.ip();
        let user = self.service.user(self.requirement, head.headers.get(header::AUTHORIZATION), peer).await?;
        head.extensions.insert(user.actor());
        head.extensions.insert(user);
        Ok(None)
    }

    async fn serve(&self, request: Request, found: Matched<Route>) -> Result<Response, RestError> {
        let Matched { route, prefix, parameters } = found;
        let peer = *request.extensions().get::<Peer>().expect("the server adds the peer");
        let user = request.extensions().get::<Arc<User>>().expect("an admitted request has a user").clone();
        let query = Query::parse(request.uri().query());
        let base = self.base(&request, &peer) + prefix;
        let mut call =
            Call { service: self.service.clone(), user, request, parameters, query, body: Arc::default(), base };
        let outcome = run(route, &self.service, &mut call).await;
        let status = StatusCode::from_u16(route.status).expect("routes have valid statuses");
        Ok(match outcome? {
            Answer::Empty => empty(status),
            Answer::Json(json) => response(status, if route.is_v3() { JSON } else { V2_MEDIA_TYPE }, json.to_string()),
            Answer::Raw(response) => response,
        })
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
}

fn failure(path: &str, error: &RestError) -> Response {
    let is_v2 = !["/v3", "/sql"].iter().any(|start| path.trim_start_matches("/kafka").starts_with(start));
    let response = response(error.status(), if is_v2 { V2_MEDIA_TYPE } else { JSON }, error.to_json().to_string());
    ottla_web::challenge("Kafka", response)
}

fn wrong_method(path: &str, methods: &[&str]) -> Response {
    let mut response = failure(path, &RestError::new(WRONG_METHOD, "HTTP 405 Method Not Allowed"));
    response.headers_mut().extend(methods.join(", ").parse().ok().map(|methods| (header::ALLOW, methods)));
    response
}

/// Makes the checks that all routes share, parses the body, and runs the route.
async fn run(route: &Route, service: &Service, call: &mut Call) -> Result<Answer, RestError> {
    if route.method() != "GET" && !route.is_reading && !call.user.may_change {
        let text = format!("{} may only read, because ottla.console.editors does not name this user.", call.user.name);
        return Err(RestError::new(FORBIDDEN, text));
    }
    if route.body.is_some() {
        let is_of_v2 = |given: &str| given == V2_MEDIA_TYPE || Format::of_media_type(given).is_some();
        if media_type(call.request.headers()).is_some_and(|given| given != JSON && (route.is_v3() || !is_of_v2(&given)))
        {
            return Err(RestError::new(WRONG_MEDIA_TYPE, "HTTP 415 Unsupported Media Type"));
        }
        let bytes = std::mem::take(call.request.body_mut());
        if !bytes.trim_ascii().is_empty() {
            call.body = Parsed::new(&bytes, &service.memory).await?;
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
