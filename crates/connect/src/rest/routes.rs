//! The only list of routes.

use super::call::Call;
use super::{connectors, offsets, plugins, status, worker};
use crate::herd::Outcome;
use ottla_host::BoxFuture;
use ottla_net::http::Response;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    Users,
    /// Requests must be signed with the session key.
    Workers,
    /// Served on `admin.listeners` if that is set.
    Admins,
}

pub(super) struct Route {
    pub(super) audience: Audience,
    pub(super) method: &'static str,
    /// A `*` stands for one segment, which becomes an argument.
    pub(super) path: &'static str,
    pub(super) handler: fn(&Call) -> BoxFuture<'_, Outcome<Response>>,
}

macro_rules! routes {
    ($($audience:ident $method:ident $path:literal $handler:path;)*) => {
        &[$(Route {
            audience: Audience::$audience,
            method: stringify!($method),
            path: $path,
            handler: |call| Box::pin($handler(call)),
        },)*]
    };
}

pub(super) const ROUTES: &[Route] = routes! {
    Users   GET    "/"                                    worker::version;
    Users   GET    "/health"                              worker::health;
    Users   GET    "/metrics"                             worker::metrics;
    Users   GET    "/connectors"                          connectors::list;
    Users   POST   "/connectors"                          connectors::create;
    Users   GET    "/connectors/*"                        connectors::describe;
    Users   DELETE "/connectors/*"                        connectors::delete;
    Users   GET    "/connectors/*/config"                 connectors::config;
    Users   PUT    "/connectors/*/config"                 connectors::configure;
    Users   PATCH  "/connectors/*/config"                 connectors::patch;
    Users   GET    "/connectors/*/tasks"                  connectors::tasks;
    Workers POST   "/connectors/*/tasks"                  connectors::store_tasks;
    Workers PUT    "/connectors/*/fence"                  connectors::fence;
    Users   GET    "/connectors/*/status"                 status::of_connector;
    Users   PUT    "/connectors/*/pause"                  status::pause;
    Users   PUT    "/connectors/*/resume"                 status::resume;
    Users   PUT    "/connectors/*/stop"                   status::stop;
    Users   POST   "/connectors/*/restart"                status::restart;
    Users   GET    "/connectors/*/tasks/*/status"         status::of_task;
    Users   POST   "/connectors/*/tasks/*/restart"        status::restart_task;
    Users   GET    "/connectors/*/topics"                 status::topics;
    Users   PUT    "/connectors/*/topics/reset"           status::reset_topics;
    Users   GET    "/connectors/*/offsets"                offsets::list;
    Users   PATCH  "/connectors/*/offsets"                offsets::alter;
    Users   DELETE "/connectors/*/offsets"                offsets::reset;
    Users   GET    "/connector-plugins"                   plugins::list;
    Users   GET    "/connector-plugins/*/config"          plugins::definitions;
    Users   PUT    "/connector-plugins/*/config/validate" plugins::validate;
    Admins  GET    "/admin/loggers"                       worker::loggers;
    Admins  GET    "/admin/loggers/*"                     worker::logger;
    Admins  PUT    "/admin/loggers/*"                     worker::set_level;
};

impl Route {
    /// Returns None if the path is that of another route.
    pub(super) fn arguments(&self, segments: &[String]) -> Option<Vec<String>> {
        let (mut given, mut arguments) = (segments.iter(), Vec::new());
        for expected in self.path.split('/').filter(|expected| !expected.is_empty()) {
            match given.next()? {
                segment if expected == "*" => arguments.push(segment.clone()),
                segment if expected == segment => {}
                _ => return None,
            }
        }
        given.next().is_none().then_some(arguments)
    }
}
