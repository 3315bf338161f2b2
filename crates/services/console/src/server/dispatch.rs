//! What happens once around all handlers: the checks of a request, its audit, the layout, and the security headers.

use super::assets;
use super::notices::Notices;
use crate::access::{Access, BasePath, Denial, Entry, ListenerIndex, User};
use crate::cluster::Cluster;
use crate::pages::layout::{self, Around};
use crate::parts::{PageAddress, name_of_segment};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Route};
use ottla_host::Host;
use ottla_net::http::header::{self, HeaderName, HeaderValue};
use ottla_net::http::{
    Handler, Head, HeaderMap, Method, Query, Request, Response, StatusCode, escape, header_value, response,
};
use ottla_web::audit::{self, Object};
use ottla_web::{NoRoute, Routes};
use std::sync::Arc;

/// A page runs only our script, loads only our files, sends only to us, and is in nobody's frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; \
                      connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Headers of every response, unless it has its own.
const HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // With `no-referrer`, browsers would send `Origin: null` with our own forms.
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// All that the ports of a console share.
pub(super) struct Site {
    pub(super) host: Host,
    pub(super) access: Arc<Access>,
    /// Never empty.
    pub(super) clusters: Vec<Arc<Cluster>>,
    pub(super) notices: Notices,
    pub(super) routes: Routes<Route>,
    pub(super) base: BasePath,
}

/// One listener.
pub(super) struct Endpoint {
    pub(super) site: Arc<Site>,
    pub(super) index: ListenerIndex,
}

impl Handler for Endpoint {
    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        head.extensions.insert(self.index);
        self.site.remove_base(head);
        let cluster = self.site.named_cluster(head.uri.path()).unwrap_or(&self.site.clusters[0]);
        let denial = self.site.access.check(head, cluster).err()?;
        let mut cx = self.site.context(Request::from_parts(head.clone(), "".into()));
        let route = self.site.find(&mut cx).ok();
        Some(deny(&cx, route, denial))
    }

    fn headers(&self, _: &Head) -> HeaderMap {
        HEADERS.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
    }

    async fn respond(&self, request: Request) -> Response {
        match assets::find(&request) {
            Some(asset) => asset,
            None => Box::pin(self.site.visit(request)).await,
        }
    }
}

impl Site {
    /// Removes the base path from a request, unless a proxy has done that.
    fn remove_base(&self, head: &mut Head) {
        head.extensions.insert(self.base.clone());
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let shorter = match target.strip_prefix(&*self.base.0).filter(|_| !self.base.0.is_empty()) {
            Some(rest) if rest.starts_with('/') => rest.to_owned(),
            Some(rest) if rest.is_empty() || rest.starts_with('?') => format!("/{rest}"),
            Some(_) | None => return,
        };
        if let Ok(uri) = shorter.parse() {
            head.uri = uri;
        }
    }

    async fn visit(&self, request: Request) -> Response {
        let mut cx = self.context(request);
        if cx.request.uri().path() == "/" && !cx.cluster.prefix().is_empty() {
            return redirect(&cx.place.link("/"));
        }
        let route = self.find(&mut cx);
        match self.access.user(&cx.request, &cx.cluster).await {
            Ok(user) => cx.user = user,
            Err(_) if route.as_ref().is_ok_and(|route| route.is_open) => {}
            Err(denial) => return deny(&cx, route.ok(), denial),
        }
        cx.place.may_change = cx.user.may_change && !cx.options().is_read_only;
        let outcome = match route {
            Ok(route) => self.run(&cx, route).await,
            Err(problem) => Err(problem),
        };
        self.finish(&cx, outcome)
    }

    /// Returns the cluster whose name begins a path.
    fn named_cluster(&self, path: &str) -> Option<&Arc<Cluster>> {
        let first = path.split('/').nth(1).filter(|first| !first.is_empty())?;
        self.clusters.iter().find(|cluster| cluster.config.name == first)
    }

    /// Returns the row of a request, and puts the parameters of its path into `cx`.
    fn find(&self, cx: &mut PageContext) -> Result<&'static Route, Problem> {
        let found = self.routes.find(cx.request.method(), cx.place.path());
        let found = found.map_err(|missing| match missing {
            NoRoute::Malformed | NoRoute::Path => Problem::missing("The console has no page at this address."),
            NoRoute::Method(methods) => {
                let text = format!("This address takes {}.", methods.join(" and "));
                Problem { status: StatusCode::METHOD_NOT_ALLOWED, text }
            }
        })?;
        cx.parameters = found.parameters;
        Ok(found.route)
    }

    /// Returns the context of a request before its route and its user are known.
    fn context(&self, request: Request) -> PageContext {
        let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
        let named = self.named_cluster(request.uri().path());
        let cluster = named.unwrap_or(&self.clusters[0]).clone();
        let below = named.map_or(target, |named| &target[named.config.name.len() + 1..]);
        let place = PageAddress::new(&cluster.prefix(), below, self.host.clock.wall()).below(&self.base.0);
        let form = Query::parse(std::str::from_utf8(request.body()).ok());
        let (host, access, user) = (self.host.clone(), self.access.clone(), User::default());
        PageContext {
            place,
            host,
            user,
            request,
            form,
            cluster,
            access,
            parameters: Default::default(),
            details: Default::default(),
            viewed: Default::default(),
        }
    }

    async fn run(&self, cx: &PageContext, route: &Route) -> Outcome {
        let is_change = route.is_action && !route.is_open;
        let outcome = match is_change {
            true if cx.options().is_read_only => {
                Err(Problem::forbidden("This console is read-only (ottla.console.read.only)."))
            }
            true if !cx.user.may_change => {
                Err(Problem::forbidden("You are not among the users who may make changes (ottla.console.editors)."))
            }
            true | false => (route.handler)(cx).await,
        };
        if is_change && cx.place.may_change {
            // A failed action may have been done in part.
            cx.cluster.changed();
        }
        let result = match &outcome {
            Err(problem) => audit::outcome_of(problem.status, problem.text.clone()),
            // A login that could not be checked has certainly not happened.
            Ok(Answer::Page(page)) if route.is_open && !page.status.is_success() => {
                audit::Outcome::Denied("refused".to_owned())
            }
            Ok(Answer::Page(page)) => audit::outcome_of(page.status, "refused".to_owned()),
            Ok(_) => audit::Outcome::Done,
        };
        if route.audit.is_some() || matches!(result, audit::Outcome::Denied(_)) {
            // The response to a login carries the new user.
            let new_user = if let Ok(Answer::Raw(response)) = &outcome { response.extensions().get() } else { None };
            record(cx, Some(route), new_user.unwrap_or(&cx.user), result);
        }
        outcome
    }

    fn finish(&self, cx: &PageContext, outcome: Outcome) -> Response {
        let is_action = cx.request.method() == Method::POST;
        let page = match outcome.map(|answer| answer.or_its_list(&cx.place)) {
            // A refresh would send a GET to the address of the action.
            Ok(Answer::Page(page)) if is_action => page.still(),
            Ok(Answer::Page(page)) => page,
            Err(problem) => layout::problem(&cx.place, &problem, is_action),
            Ok(Answer::Go { to, notice: None }) => return redirect(&to),
            Ok(Answer::Go { to, notice: Some(notice) }) => {
                return redirect(&self.notices.keep(&self.host, cx.user.name.as_deref(), notice, &to));
            }
            Ok(Answer::Download { name, bytes }) => {
                let response = response(StatusCode::OK, "application/octet-stream", bytes);
                return with(
                    response,
                    header::CONTENT_DISPOSITION,
                    &format!("attachment; filename*=UTF-8''{}", escape(&name)),
                );
            }
            Ok(Answer::Raw(response)) => return response,
        };
        html(&cx.place, &self.around(cx), &page)
    }

    fn around(&self, cx: &PageContext) -> Around {
        let entry = |cluster: &Arc<Cluster>| {
            let config = &cluster.config;
            // A stranger at the login page learns no address.
            let first_broker = config.bootstrap().split(',').next().filter(|_| !cx.user.principal.is_empty());
            let first_broker = first_broker.unwrap_or(if self.clusters.len() > 1 { "main cluster" } else { "" });
            let title = if config.options.title.is_empty() { first_broker } else { &config.options.title };
            (title.to_owned(), cx.place.root(&(cluster.prefix() + "/")), Arc::ptr_eq(cluster, &cx.cluster))
        };
        Around {
            clusters: self.clusters.iter().map(entry).collect(),
            user: cx.user.name.clone(),
            is_read_only: cx.options().is_read_only,
            outdated: cx.outdated(),
            notice: self.notices.find(cx.query("notice"), cx.user.name.as_deref()),
        }
    }
}

/// Gives a request to the audit.
fn record(cx: &PageContext, route: Option<&Route>, user: &User, outcome: audit::Outcome) {
    let noun = match route.and_then(|route| route.path.split('/').nth(1)).unwrap_or_default() {
        "schemas" => "subject",
        "streams" => "group",
        plural => plural.trim_end_matches('s'),
    };
    let object = |(name, value)| Object::new(if name == "name" { noun } else { name }, name_of_segment(value));
    let objects = cx.parameters.named().map(object).collect();
    let action = route.and_then(|route| route.audit).unwrap_or("open page");
    let page = route.filter(|route| route.audit.is_none());
    let detail = page.map_or_else(|| cx.details.lock().join(", "), |page| page.path.to_owned());
    cx.access.audit(&cx.cluster, Entry { user, request: &cx.request, action, objects, detail, outcome });
}

/// Returns the response to a request that has no user. It names no cluster.
fn deny(cx: &PageContext, route: Option<&Route>, denial: Denial) -> Response {
    match denial {
        Denial::NoSession if cx.request.method() != Method::POST && !cx.is_refresh() => {
            redirect(&format!("{}?next={}", cx.place.link("/login"), escape(&cx.place.with(&[]))))
        }
        Denial::NoSession => {
            if cx.request.method() == Method::POST {
                record(cx, route, &cx.user, audit::Outcome::Denied("The request has no session.".to_owned()));
            }
            html(&cx.place, &Around::default(), &layout::session_ended(&cx.place))
        }
        Denial::Refused(text) => {
            record(cx, route, &cx.user, audit::Outcome::Denied(text.clone()));
            html(&cx.place, &Around::default(), &layout::problem(&cx.place, &Problem::forbidden(text), false).bare())
        }
    }
}

fn html(place: &PageAddress, around: &Around, page: &Page) -> Response {
    response(page.status, "text/html; charset=utf-8", layout::document(place, around, page).into_string())
}

fn redirect(to: &str) -> Response {
    with(response(StatusCode::SEE_OTHER, "text/plain", ""), header::LOCATION, to)
}

fn with(mut response: Response, name: HeaderName, value: &str) -> Response {
    response.headers_mut().extend(header_value(value).ok().map(|value| (name, value)));
    response
}
