//! The only list of routes.

use super::call::Call;
use super::{connectors, locations, offsets, plugins, status, worker};
use crate::herd::Outcome;
use ottla_host::BoxFuture;
use ottla_net::http::Response;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// A Kafka user needs no right.
    Anyone,
    /// A Kafka user needs Read on the config topic for a GET, and Write for other methods. So it is for `Admins`.
    Users,
    /// Requests must be signed with the session key.
    Workers,
    /// Served on `admin.listeners` if that is set.
    Admins,
}

pub(super) struct Route {
    pub(super) audience: Audience,
    pub(super) method: &'static str,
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
    Anyone  GET    "/"                                         worker::version;
    Anyone  GET    "/health"                                   worker::health;
    Users   GET    "/metrics"                                  worker::metrics;
    Users   GET    "/connectors"                               connectors::list;
    Users   POST   "/connectors"                               connectors::create;
    Users   GET    "/connectors/{name}"                        connectors::describe;
    Users   DELETE "/connectors/{name}"                        connectors::delete;
    Users   GET    "/connectors/{name}/config"                 connectors::config;
    Users   PUT    "/connectors/{name}/config"                 connectors::configure;
    Users   PATCH  "/connectors/{name}/config"                 connectors::patch;
    Users   GET    "/connectors/{name}/tasks"                  connectors::tasks;
    Workers POST   "/connectors/{name}/tasks"                  connectors::store_tasks;
    Workers PUT    "/connectors/{name}/fence"                  connectors::fence;
    Users   GET    "/connectors/{name}/status"                 status::of_connector;
    Users   PUT    "/connectors/{name}/pause"                  status::pause;
    Users   PUT    "/connectors/{name}/resume"                 status::resume;
    Users   PUT    "/connectors/{name}/stop"                   status::stop;
    Users   POST   "/connectors/{name}/restart"                status::restart;
    Users   GET    "/connectors/{name}/tasks/{task}/status"    status::of_task;
    Users   POST   "/connectors/{name}/tasks/{task}/restart"   status::restart_task;
    Users   GET    "/connectors/{name}/tasks/{task}/locations" locations::of_key;
    Users   GET    "/connectors/{name}/tasks/{task}/flow" status::flow;
    Users   GET    "/connectors/{name}/topics"                 status::topics;
    Users   PUT    "/connectors/{name}/topics/reset"           status::reset_topics;
    Users   GET    "/connectors/{name}/offsets"                offsets::list;
    Users   PATCH  "/connectors/{name}/offsets"                offsets::alter;
    Users   DELETE "/connectors/{name}/offsets"                offsets::reset;
    Users   GET    "/connector-plugins"                        plugins::list;
    Users   GET    "/connector-plugins/{name}/config"          plugins::definitions;
    Users   PUT    "/connector-plugins/{name}/config/validate" plugins::validate;
    Admins  GET    "/admin/loggers"                            worker::loggers;
    Admins  GET    "/admin/loggers/{name}"                     worker::logger;
    Admins  PUT    "/admin/loggers/{name}"                     worker::set_level;
};

impl ottla_web::Route for Route {
    fn method(&self) -> &'static str {
        self.method
    }

    fn path(&self) -> String {
        self.path.to_owned()
    }
}
