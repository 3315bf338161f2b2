//! The table of routes.

use super::call::{Call, Decided, Outcome, Parts};
use super::resources::{compatibility, config, contexts, delete, mode, register, schemas, server, subjects};
use super::{RestError, Site};
use crate::record::subject::DEFAULT_CONTEXT;
use crate::store::Store;
use Access::{Read, Register, Search, Write};
use ottla_net::http::{Method, Query, Request, segments};

/// What a route needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Access {
    /// A short look at the store.
    Read,
    /// Longer work: it parses schemas or walks the whole store.
    Search,
    /// The leader, unless [`Routed::registered`] has the response.
    Register,
    /// The leader.
    Write,
}

/// Method, path with `*` for each argument, access and handler.
type Route = (&'static str, &'static [&'static str], Access, fn(&Call<'_>) -> Decided);

const ROUTES: &[Route] = &[
    ("GET", &["schemas", "ids", "*"], Read, schemas::by_id),
    ("GET", &["schemas", "ids", "*", "schema"], Read, schemas::text),
    ("GET", &["schemas", "ids", "*", "subjects"], Read, schemas::subjects),
    ("GET", &["schemas", "ids", "*", "versions"], Read, schemas::versions),
    ("GET", &["schemas", "guids", "*"], Read, schemas::by_guid),
    ("GET", &["schemas", "guids", "*", "ids"], Read, schemas::ids),
    ("GET", &["schemas", "types"], Read, schemas::types),
    ("GET", &["schemas"], Search, schemas::list),
    ("GET", &["subjects"], Search, subjects::list),
    ("POST", &["subjects", "*"], Search, subjects::look_up),
    ("DELETE", &["subjects", "*"], Write, delete::subject),
    ("GET", &["subjects", "*", "metadata"], Read, subjects::by_metadata),
    ("GET", &["subjects", "*", "versions"], Read, subjects::versions),
    ("POST", &["subjects", "*", "versions"], Register, register::register),
    ("GET", &["subjects", "*", "versions", "*"], Read, subjects::version),
    ("DELETE", &["subjects", "*", "versions", "*"], Write, delete::version),
    ("GET", &["subjects", "*", "versions", "*", "schema"], Read, subjects::text),
    ("GET", &["subjects", "*", "versions", "*", "referencedby"], Read, subjects::referrers),
    ("POST", &["subjects", "*", "versions", "*", "tags"], Read, |_| Err(RestError::Unsupported("Editing tags"))),
    ("POST", &["compatibility", "subjects", "*", "versions"], Search, compatibility::with_subject),
    ("POST", &["compatibility", "subjects", "*", "versions", "*"], Search, compatibility::with_version),
    ("GET", &["config"], Read, config::get),
    ("PUT", &["config"], Write, config::put),
    ("DELETE", &["config"], Write, config::delete),
    ("GET", &["config", "*"], Read, config::get),
    ("PUT", &["config", "*"], Write, config::put),
    ("DELETE", &["config", "*"], Write, config::delete),
    ("GET", &["mode"], Read, mode::get),
    ("PUT", &["mode"], Write, mode::put),
    ("DELETE", &["mode"], Write, mode::delete),
    ("GET", &["mode", "*"], Read, mode::get),
    ("PUT", &["mode", "*"], Write, mode::put),
    ("DELETE", &["mode", "*"], Write, mode::delete),
    ("GET", &["contexts"], Read, contexts::list),
    ("DELETE", &["contexts", "*"], Write, contexts::delete),
    ("GET", &["v1", "metadata", "id"], Read, server::id),
    ("GET", &["v1", "metadata", "version"], Read, server::version),
    ("GET", &[], Read, server::root),
    ("POST", &[], Read, server::root),
];

/// A request with its route.
pub(crate) struct Routed {
    pub(crate) access: Access,
    handler: fn(&Call<'_>) -> Decided,
    parts: Parts,
}

impl Routed {
    /// Finds the route. Every path may begin with `/contexts/NAME`.
    pub(crate) fn of(request: &Request) -> Result<Routed, RestError> {
        let bad_path = || RestError::BadRequest("The path has a malformed percent escape".to_owned());
        let mut path = segments(request.uri().path()).ok_or_else(bad_path)?;
        let mut context = None;
        if path.len() > 2 && path[0] == "contexts" {
            context = Some(contexts::name(&path[1])?);
            path.drain(..2);
        }
        let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
        let mut fitting = ROUTES.iter().filter(|route| fits(route.1, &path)).peekable();
        fitting.peek().ok_or(RestError::NoRoute)?;
        let &(_, pattern, access, handler) = fitting.find(|route| route.0 == method).ok_or(RestError::NoMethod)?;
        let parts = Parts {
            is_in_context: context.is_some(),
            context: context.unwrap_or_else(|| DEFAULT_CONTEXT.to_owned()),
            arguments: path
                .into_iter()
                .zip(pattern)
                .filter(|(_, part)| **part == "*")
                .map(|(given, _)| given)
                .collect(),
            query: Query::parse(request.uri().query()),
            body: request.body().clone(),
        };
        let access = if access == Read && parts.query.get("format").is_some() { Search } else { access };
        Ok(Routed { access, handler, parts })
    }

    pub(crate) fn decide(&self, store: &Store, site: &Site) -> Decided {
        (self.handler)(&Call { store, site, parts: &self.parts })
    }

    /// Returns the response to a registration of a schema that the subject has already. It needs neither leader nor broker.
    pub(crate) fn registered(&self, store: &Store, site: &Site) -> Option<Outcome> {
        register::registered(&Call { store, site, parts: &self.parts })
    }
}

fn fits(pattern: &[&str], path: &[String]) -> bool {
    pattern.len() == path.len() && pattern.iter().zip(path).all(|(part, given)| *part == "*" || part == given)
}
