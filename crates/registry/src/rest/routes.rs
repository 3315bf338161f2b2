//! The table of routes.

use super::call::{Call, Decided, Outcome, Parts};
use super::resources::{compatibility, config, contexts, delete, mode, register, schemas, server, subjects};
use super::{RestError, Site};
use crate::record::subject::DEFAULT_CONTEXT;
use crate::store::Store;
use Need::{Listed, Login, Registry, Scope, Subject};
use Work::{Metrics, Read, Register, Search, Write};
use ottla_net::http::{Query, Request};
use ottla_web::audit::Intent;
use ottla_web::{Matched, Right, Rights, Routes};
use std::sync::LazyLock;

/// Where a route runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Work {
    /// At once, with a short look at the store.
    Read,
    /// On the thread for long work: it parses schemas or walks the whole store.
    Search,
    /// At the leader, unless [`Routed::registered`] has the response.
    Register,
    /// At the leader.
    Write,
    /// In the node, which alone has the numbers.
    Metrics,
}

/// What a Kafka user needs for a route.
#[derive(Clone, Copy)]
enum Need {
    Login,
    /// Nothing more, because the handler leaves out what the user may not read.
    Listed,
    /// A right on the subject that the path names or is an alias of.
    Subject(Right),
    /// A right on the very subject or context of the path.
    Scope(Right),
    /// Write on the topic of the schemas.
    Registry,
}

/// Method, path, work, need and handler.
pub(crate) struct Route(&'static str, &'static str, Work, Need, fn(&Call<'_>) -> Decided);

#[rustfmt::skip]
const ROWS: &[Route] = &[
    Route("GET", "/schemas/ids/{id}", Read, Listed, schemas::by_id),
    Route("GET", "/schemas/ids/{id}/schema", Read, Listed, schemas::text),
    Route("GET", "/schemas/ids/{id}/subjects", Read, Listed, schemas::subjects),
    Route("GET", "/schemas/ids/{id}/versions", Read, Listed, schemas::versions),
    Route("GET", "/schemas/guids/{guid}", Read, Listed, schemas::by_guid),
    Route("GET", "/schemas/guids/{guid}/ids", Read, Listed, schemas::ids),
    Route("GET", "/schemas/types", Read, Login, schemas::types),
    Route("GET", "/schemas", Search, Listed, schemas::list),
    Route("GET", "/subjects", Search, Listed, subjects::list),
    Route("POST", "/subjects/{subject}", Search, Subject(Right::Read), subjects::look_up),
    Route("DELETE", "/subjects/{subject}", Write, Subject(Right::Delete), delete::subject),
    Route("GET", "/subjects/{subject}/metadata", Read, Subject(Right::Read), subjects::by_metadata),
    Route("GET", "/subjects/{subject}/versions", Read, Subject(Right::Read), subjects::versions),
    Route("POST", "/subjects/{subject}/versions", Register, Subject(Right::Write), register::register),
    Route("GET", "/subjects/{subject}/versions/{version}", Read, Subject(Right::Read), subjects::version),
    Route("DELETE", "/subjects/{subject}/versions/{version}", Write, Subject(Right::Delete), delete::version),
    Route("GET", "/subjects/{subject}/versions/{version}/schema", Read, Subject(Right::Read), subjects::text),
    Route("GET", "/subjects/{subject}/versions/{version}/referencedby", Read, Subject(Right::Read), subjects::referrers),
    Route("POST", "/subjects/{subject}/versions/{version}/tags", Read, Subject(Right::Write), |_| Err(RestError::Unsupported("Editing tags"))),
    Route("POST", "/compatibility/subjects/{subject}/versions", Search, Subject(Right::Read), compatibility::with_subject),
    Route("POST", "/compatibility/subjects/{subject}/versions/{version}", Search, Subject(Right::Read), compatibility::with_version),
    Route("GET", "/config", Read, Login, config::get),
    Route("PUT", "/config", Write, Registry, config::put),
    Route("DELETE", "/config", Write, Registry, config::delete),
    Route("GET", "/config/{subject}", Read, Scope(Right::Read), config::get),
    Route("PUT", "/config/{subject}", Write, Scope(Right::Configure), config::put),
    Route("DELETE", "/config/{subject}", Write, Scope(Right::Configure), config::delete),
    // An import chooses ids, which all subjects of a context share.
    Route("GET", "/mode", Read, Login, mode::get),
    Route("PUT", "/mode", Write, Registry, mode::put),
    Route("DELETE", "/mode", Write, Registry, mode::delete),
    Route("GET", "/mode/{subject}", Read, Scope(Right::Read), mode::get),
    Route("PUT", "/mode/{subject}", Write, Registry, mode::put),
    Route("DELETE", "/mode/{subject}", Write, Registry, mode::delete),
    Route("GET", "/contexts", Read, Login, contexts::list),
    Route("DELETE", "/contexts/{name}", Write, Registry, contexts::delete),
    Route("GET", "/v1/metadata/id", Read, Login, server::id),
    Route("GET", "/v1/metadata/version", Read, Login, server::version),
    Route("GET", "/metrics", Metrics, Login, |_| Err(RestError::NoRoute)),
    Route("GET", "/", Read, Login, server::root),
    Route("POST", "/", Read, Login, server::root),
];

pub(crate) static ROUTES: LazyLock<Routes<Route>> =
    LazyLock::new(|| Routes::new(ROWS).and_under("/contexts/{context}", ROWS.iter().filter(|route| route.1 != "/")));

impl ottla_web::Route for Route {
    fn method(&self) -> &'static str {
        self.0
    }

    fn path(&self) -> String {
        self.1.to_owned()
    }
}

/// Returns what the audit records of a request.
pub(crate) fn intent(request: &Request) -> Option<Intent> {
    /// A larger body has a schema or rules, which the audit leaves to the registry's topic.
    const SETTINGS_BYTES_MAX: usize = 4 << 10;
    let found = ROUTES.find(request.method(), request.uri().path()).ok()?;
    let intent = Intent::of(&found, |name| Some(if name == "name" { "context" } else { name }));
    let &Route(_, _, Register | Write, ..) = found.route else { return Some(intent) };
    let query = Query::parse(request.uri().query());
    let flags = ["permanent", "force"].into_iter().filter_map(|name| Some(format!("{name}={}", query.get(name)?)));
    let body = Some(request.body()).filter(|body| body.len() <= SETTINGS_BYTES_MAX);
    let body: serde_json::Value = body.and_then(|body| serde_json::from_slice(body).ok()).unwrap_or_default();
    let values = ["compatibility", "mode", "alias"]
        .into_iter()
        .filter_map(|name| Some(format!("{name}={}", body[name].as_str()?)));
    Some(Intent { is_recorded: true, detail: Vec::from_iter(flags.chain(values)).join(", "), ..intent })
}

/// A request with its route.
pub(crate) struct Routed {
    pub(crate) work: Work,
    pub(crate) rights: Rights,
    need: Need,
    handler: fn(&Call<'_>) -> Decided,
    parts: Parts,
}

impl Routed {
    pub(crate) fn of(request: &Request, rights: Rights) -> Result<Routed, RestError> {
        let Matched { route, parameters, .. } = ROUTES.find(request.method(), request.uri().path())?;
        let &Route(_, _, work, need, handler) = route;
        let context = parameters.get("context").map_or(Ok(DEFAULT_CONTEXT.to_owned()), contexts::name)?;
        let query = Query::parse(request.uri().query());
        let work = if work == Read && query.get("format").is_some() { Search } else { work };
        Ok(Routed {
            work,
            rights,
            need,
            handler,
            parts: Parts { context, parameters, query, body: request.body().clone() },
        })
    }

    /// Checks what the route needs.
    pub(crate) fn permit(&self, store: &Store, site: &Site) -> Result<(), RestError> {
        let call = self.call(store, site);
        match self.need {
            Login | Listed => Ok(()),
            // `force` passes over the compatibility level.
            Subject(Right::Write) if call.flag("force") => {
                call.require(&call.subject(), Right::Write).and(call.require(&call.subject(), Right::Configure))
            }
            Subject(right) => call.require(&call.subject(), right),
            Scope(right) => call.require(&call.scope(), right),
            Registry => call.require("", Right::Write),
        }
    }

    pub(crate) fn decide(&self, store: &Store, site: &Site) -> Decided {
        self.permit(store, site)?;
        (self.handler)(&self.call(store, site))
    }

    /// Returns the response to a registration of a schema that the subject has already. It needs no leader, and only the
    /// right to read, because producers also register the shared schemas that they import.
    pub(crate) fn registered(&self, store: &Store, site: &Site) -> Result<Option<Outcome>, RestError> {
        let call = self.call(store, site);
        if !call.may_read(&call.subject()) {
            call.require(&call.subject(), Right::Write)?;
        }
        Ok(register::registered(&call))
    }

    fn call<'a>(&'a self, store: &'a Store, site: &'a Site) -> Call<'a> {
        Call { store, site, parts: &self.parts, rights: &self.rights }
    }
}
