//! The requests to Connect.

use crate::error::{Checked, SqlError};
use crate::stored::{INDEXING_TASK, KeyLocation};
use data_encoding::BASE64URL_NOPAD;
use ottla_net::http::{Method, StatusCode, escape};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::time::Duration;

const PEEK_TIMEOUT: Duration = Duration::from_secs(1);

/// The REST interface of Connect, called with the login of the session's user.
pub trait ConnectApi: Send {
    /// Returns the status and the JSON of any response, or why there is none.
    fn send(&self, method: Method, target: &str, body: Option<&Json>) -> Result<(StatusCode, Json), String>;

    /// Returns the JSON of a `GET` that succeeds within a time. A `SELECT` does without it, so by default nothing is sent.
    fn peek(&self, _target: &str, _timeout: Duration) -> Option<Json> {
        None
    }
}

/// What a connector and its tasks do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ConnectorState {
    /// The worst state of its parts, or `MISSING` if Connect does not have it.
    pub(super) state: String,
    /// Why it has failed, or which records it has left out.
    pub(super) trace: String,
}

impl dyn ConnectApi {
    /// Returns the JSON of a success, or None if the connector does not exist.
    pub(super) fn call(
        &self,
        method: Method,
        connector: &str,
        action: &str,
        body: Option<&Json>,
    ) -> Checked<Option<Json>> {
        let target = format!("/connectors/{}{action}", escape(connector));
        match self.send(method, &target, body).map_err(SqlError::new)? {
            (status, json) if status.is_success() => Ok(Some(json)),
            (StatusCode::NOT_FOUND, json) if json["message"].as_str().is_some_and(|it| it.contains(connector)) => {
                Ok(None)
            }
            (status, json) => {
                let why = json["message"].as_str().map_or(format!("status {status}"), str::to_owned);
                let lacks_class = why.contains(crate::CONNECTOR_CLASS) && why.contains("Failed to find any class");
                let why = if lacks_class { "it is no worker of an Ottla release that has SQL" } else { &why };
                Err(SqlError::new(format!("Connect refuses: {why}")))
            }
        }
    }

    /// Returns None unless Connect responds at once, and has the connector.
    pub(super) fn peek_state(&self, connector: &str) -> Option<String> {
        let status = self.peek(&format!("/connectors/{}/status", escape(connector)), PEEK_TIMEOUT)?;
        Some(ConnectorState::of(Some(&status)).state)
    }

    /// Asks the worker that runs a query where a key is. Without its response, the topic is scanned, which gives the same rows.
    pub(super) fn locate(&self, connector: &str, key: &[u8]) -> Option<Vec<KeyLocation>> {
        let key = BASE64URL_NOPAD.encode(key);
        let target = format!("/connectors/{}/tasks/{INDEXING_TASK}/locations?key={key}", escape(connector));
        serde_json::from_value(self.peek(&target, PEEK_TIMEOUT)?).ok()
    }

    pub(super) fn state(&self, connector: &str) -> Checked<ConnectorState> {
        Ok(ConnectorState::of(self.call(Method::GET, connector, "/status", None)?.as_ref()))
    }
}

impl ConnectorState {
    pub(super) fn of(status: Option<&Json>) -> ConnectorState {
        let Some(status) = status else { return ConnectorState { state: "MISSING".to_owned(), trace: String::new() } };
        let tasks = status["tasks"].as_array().map_or(&[][..], Vec::as_slice);
        let parts = || tasks.iter().chain([&status["connector"]]);
        let has =
            |state: &&str| parts().any(|part| part["state"] == **state) || *state == "UNASSIGNED" && tasks.is_empty();
        let state =
            ["FAILED", "STOPPED", "PAUSED", "RESTARTING", "UNASSIGNED"].into_iter().find(has).unwrap_or("RUNNING");
        // Several tasks often have the same note.
        let mut seen = BTreeSet::new();
        let traces: Vec<&str> =
            parts().filter_map(|part| part["trace"].as_str()).filter(|it| seen.insert(*it)).collect();
        ConnectorState { state: state.to_owned(), trace: traces.join(" ") }
    }
}
