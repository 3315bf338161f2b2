//! The requests of the pages to a schema registry, with the console's login.
//!
//! They list, check, register and delete. The schemas of records come from the client in `ottla_schema`, which only finds schemas.

use super::service::{Call, Kind, Presence, Service, ServiceError, items, text};
use ottla_host::Host;
use ottla_net::http::Method;
use ottla_schema::client::stored::{Schema, Version};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) const KIND: Kind = Kind {
    title: "The schema registry",
    prefix: "ottla.console.schema.registry.",
    probe: "/config",
    server: ottla_health::facts::Server::Registry,
    has_own_codes: true,
};

/// Returns the request that adds a schema to a subject.
pub(crate) fn registration(subject: &str, schema: &Schema) -> Call {
    Call::new(Method::POST, "/subjects/*/versions", &[subject]).with(json!(schema))
}

/// Returns the request for the soft deletion of a version, or of the whole subject.
pub(crate) fn deletion(subject: &str, version: Option<i32>) -> Call {
    match version {
        Some(number) => Call::new(Method::DELETE, "/subjects/*/versions/*", &[subject, &number.to_string()]),
        None => Call::new(Method::DELETE, "/subjects/*", &[subject]),
    }
}

/// The nodes of one registry.
#[derive(Clone, Copy)]
pub(crate) struct Registry<'a> {
    pub(crate) host: &'a Host,
    pub(crate) service: &'a Service,
}

impl Registry<'_> {
    async fn get<T: DeserializeOwned>(self, pattern: &str, names: &[&str]) -> Result<T, ServiceError> {
        let response = self.service.send(self.host, &Call::get(pattern, names)).await?;
        let foreign = |error| format!("The response is not that of a registry ({error}). Correct {}url.", KIND.prefix);
        serde_json::from_value(response).map_err(|error| ServiceError::Unavailable(foreign(error)))
    }

    pub(crate) async fn subjects(self) -> Result<Vec<String>, ServiceError> {
        if self.service.presence() == Presence::Unused {
            return Ok(Vec::new());
        }
        self.get("/subjects", &[]).await
    }

    /// Returns the numbers of a subject's versions, ascending.
    pub(crate) async fn numbers(self, subject: &str) -> Result<Vec<i32>, ServiceError> {
        self.get("/subjects/*/versions", &[subject]).await
    }

    pub(crate) async fn version(self, subject: &str, number: i32) -> Result<Version, ServiceError> {
        self.get("/subjects/*/versions/*", &[subject, &number.to_string()]).await
    }

    /// Returns None if the subject has no version.
    pub(crate) async fn latest(self, subject: &str) -> Result<Option<Version>, ServiceError> {
        if self.service.presence() == Presence::Unused {
            return Ok(None);
        }
        match self.get("/subjects/*/versions/latest", &[subject]).await {
            Err(ServiceError::Missing(_)) => Ok(None),
            latest => latest.map(Some),
        }
    }

    /// Returns the rule for a subject's next version: `BACKWARD`, `FULL_TRANSITIVE`, …
    pub(crate) async fn compatibility(self, subject: &str) -> Result<String, ServiceError> {
        let config: Value = match self.get("/config/*?defaultToGlobal=true", &[subject]).await {
            Err(ServiceError::Missing(_)) => self.get("/config", &[]).await?,
            config => config?,
        };
        Ok(text(&config["compatibilityLevel"]))
    }

    /// Returns why a subject would refuse a schema; nothing if it takes it.
    pub(crate) async fn conflicts(self, subject: &str, schema: &Schema) -> Result<Vec<String>, ServiceError> {
        let call = Call::new(Method::POST, "/compatibility/subjects/*/versions?verbose=true", &[subject]);
        let checked = match self.service.send(self.host, &call.with(json!(schema))).await {
            Err(ServiceError::Refused(reason)) => return Ok(vec![reason]),
            checked => checked?,
        };
        if checked["is_compatible"] == true {
            return Ok(Vec::new());
        }
        let reasons = ottla_schema::reasons_in_words(items(&checked["messages"]).filter_map(Value::as_str));
        Ok(if reasons.is_empty() { vec!["The registry names no reason.".to_owned()] } else { reasons })
    }
}
