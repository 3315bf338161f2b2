//! A request as its handler sees it, and the forms of responses.

use crate::herd::{Herd, Outcome, Refusal};
use crate::store::Job;
use ottla_net::http::header::CONTENT_TYPE;
use ottla_net::http::{self, Query, Request, Response, StatusCode};
use ottla_web::{Parameters, json::measure};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::sync::Arc;

pub(super) const NO_ROUTE: &str = "HTTP 404 Not Found";
const JSON: &str = "application/json";

pub(super) struct Call {
    pub(super) herd: Arc<Herd>,
    pub(super) request: Request,
    pub(super) query: Query,
    pub(super) parameters: Parameters,
}

impl Call {
    pub(super) fn task_job(&self) -> Outcome<Job> {
        let task = self.task()?;
        let unknown = |_| Refusal::NotFound(format!("Unknown task: {}-{task}", self.name()));
        Ok(Job::task(self.name(), task.try_into().map_err(unknown)?))
    }

    /// Returns the name of the connector, plugin or logger in the path.
    pub(super) fn name(&self) -> &str {
        self.parameters.get("name").unwrap_or_default()
    }

    pub(super) fn task(&self) -> Outcome<i32> {
        self.parameters.get("task").unwrap_or_default().parse().map_err(|_| Refusal::NotFound(NO_ROUTE.to_owned()))
    }

    /// Reads the body, which may be a file with a byte-order mark.
    pub(super) fn body<T: DeserializeOwned>(&self) -> Outcome<T> {
        let declared =
            self.request.headers().get(CONTENT_TYPE).map_or(JSON, |value| value.to_str().unwrap_or_default());
        if !declared.split(';').next().is_some_and(|media| media.trim().eq_ignore_ascii_case(JSON)) {
            return Err(Refusal::NoJson);
        }
        let text =
            ottla_host::text::decode(self.request.body()).map_err(|error| Refusal::Malformed(error.to_string()))?;
        measure(text.as_bytes()).map_err(|error| Refusal::Malformed(error.to_string()))?;
        serde_json::from_str(&text).map_err(|error| Refusal::Malformed(error.to_string()))
    }
}

pub(super) fn ok(body: &impl Serialize) -> Outcome<Response> {
    Ok(with_json(StatusCode::OK, body))
}

pub(super) fn with_json(status: StatusCode, body: &impl Serialize) -> Response {
    http::response(status, JSON, serde_json::to_vec(body).expect("the maps in responses have texts as keys"))
}

pub(super) fn error(status: StatusCode, message: &str) -> Response {
    with_json(status, &json!({ "error_code": status.as_u16(), "message": message }))
}
