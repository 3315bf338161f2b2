//! A row of the routes: a page or an action.

use super::{Outcome, PageContext};
use ottla_host::BoxFuture;

/// The function behind a row.
pub(crate) type Handler = for<'a> fn(&'a PageContext) -> BoxFuture<'a, Outcome>;

/// A path with its handler. The server checks origin, session and read-only mode, and writes the audit.
pub(crate) struct Route {
    pub(crate) path: &'static str,
    /// Whether it is a POST. A GET changes nothing.
    pub(crate) is_action: bool,
    /// Whether it needs no session and is allowed in read-only mode.
    pub(crate) is_open: bool,
    /// What the audit calls it. Every action has that.
    pub(crate) audit: Option<&'static str>,
    pub(crate) handler: Handler,
}

impl Route {
    pub(crate) const fn page(path: &'static str, handler: Handler) -> Route {
        Route { path, is_action: false, is_open: false, audit: None, handler }
    }

    /// Returns a page that the audit records, because it shows records.
    pub(crate) const fn reading(path: &'static str, audit: &'static str, handler: Handler) -> Route {
        Route { audit: Some(audit), ..Route::page(path, handler) }
    }

    pub(crate) const fn action(path: &'static str, audit: &'static str, handler: Handler) -> Route {
        Route { is_action: true, ..Route::reading(path, audit, handler) }
    }

    pub(crate) const fn open_page(path: &'static str, handler: Handler) -> Route {
        Route { is_open: true, ..Route::page(path, handler) }
    }

    pub(crate) const fn open_action(path: &'static str, audit: &'static str, handler: Handler) -> Route {
        Route { is_open: true, ..Route::action(path, audit, handler) }
    }
}

impl ottla_web::Route for Route {
    fn method(&self) -> &'static str {
        if self.is_action { "POST" } else { "GET" }
    }

    fn path(&self) -> String {
        self.path.to_owned()
    }
}
