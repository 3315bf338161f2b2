//! What the function of a route gets and returns.

use super::body::Parsed;
use super::fields::Fields;
use crate::error::RestError;
use crate::state::Service;
use ottla_client::Admin;
use ottla_net::http::{Query, Request, Response};
use ottla_web::Parameters;
use ottla_web::login::User;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// Time between two checks of the login of a stream.
const LOGIN_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A request that has passed the login and has found its route.
pub(crate) struct Call {
    pub(crate) service: Arc<Service>,
    pub(crate) user: Arc<User>,
    pub(crate) request: Request,
    pub(crate) parameters: Parameters,
    pub(crate) query: Query,
    /// Null if the body is empty.
    pub(crate) body: Arc<Parsed>,
    /// Scheme, host and prefix with which the links of the response begin.
    pub(crate) base: String,
}

/// A success. The route has the status, and the version has the media type.
pub(crate) enum Answer {
    Empty,
    Json(Value),
    Raw(Response),
}

pub(crate) type Outcome = Result<Answer, RestError>;

impl Call {
    /// Returns a parameter of the path, or None if the route lacks it.
    pub(crate) fn optional(&self, name: &str) -> Option<&str> {
        self.parameters.get(name)
    }

    pub(crate) fn name(&self, name: &str) -> &str {
        self.optional(name).expect("a function reads only the parameters of its routes")
    }

    /// Returns a numeric parameter of the path. Any other text names nothing.
    pub(crate) fn number(&self, name: &str) -> Result<i32, RestError> {
        self.name(name).parse().map_err(|_| RestError::missing(format_args!("{name} {}", self.name(name))))
    }

    /// Returns a numeric parameter of the query.
    pub(crate) fn query_number(&self, name: &str) -> Result<Option<i64>, RestError> {
        self.query
            .get(name)
            .map(str::parse)
            .transpose()
            .map_err(|_| RestError::bad(format_args!("{name} must be a number.")))
    }

    /// Returns the body, which must be there.
    pub(crate) fn fields(&self) -> Result<Fields<'_>, RestError> {
        if self.body.is_null() { Err(RestError::empty_body()) } else { Fields::of(&self.body) }
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.request.headers().get(name)?.to_str().ok()
    }

    /// Returns the media types of `Accept`, without their parameters.
    pub(crate) fn accepted(&self) -> impl Iterator<Item = &str> {
        let lines = self.request.headers().get_all("accept").into_iter().filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| line.split(',')).filter_map(|entry| entry.split(';').next()).map(str::trim)
    }

    /// Returns the URL of the request.
    pub(crate) fn url(&self) -> String {
        let target = self.request.uri().path_and_query().map_or("", |target| target.as_str());
        format!("{}{}", self.base, target.strip_prefix("/kafka").unwrap_or(target))
    }

    pub(crate) fn admin(&self) -> Admin {
        self.user.client.admin()
    }

    /// Returns a future that ends when the login no longer holds, as after a change of the password.
    pub(crate) fn logged_out(&self) -> impl Future<Output = ()> + Send + use<> {
        let (service, user) = (self.service.clone(), self.user.clone());
        async move {
            service.host.sleep(LOGIN_CHECK_INTERVAL).await;
            while service.logins.holds(&user).await {
                service.host.sleep(LOGIN_CHECK_INTERVAL).await;
            }
        }
    }
}
