//! Errors with Confluent's codes and texts, which clients and scripts match.

use crate::record::to_json;
use ottla_net::http::StatusCode;
use ottla_web::json::TooManyValues;
use ottla_web::login::LoginError;
use ottla_web::{NoRoute, Refusal};
use serde_json::json;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RestError {
    #[error("{0}")]
    BadRequest(String),
    #[error("Unauthorized")]
    Unauthorized,
    #[error(transparent)]
    Refused(Refusal),
    #[error("User is denied this operation: it takes {0}")]
    Denied(String),
    #[error("The brokers cannot tell the rights of the user: {0}")]
    NoRights(#[from] ottla_client::RequestError),
    #[error(transparent)]
    TooManyValues(#[from] TooManyValues),
    #[error("HTTP 404 Not Found")]
    NoRoute,
    #[error("HTTP 405 Method Not Allowed")]
    NoMethod,
    #[error("HTTP 415 Unsupported Media Type")]
    MediaType,
    #[error("Subject '{0}' not found.")]
    NoSubject(String),
    #[error("Version {0} not found.")]
    NoVersion(i32),
    #[error("Schema not found")]
    NoSchema,
    #[error("Schema {0} not found")]
    NoId(String),
    #[error("Subject '{0}' was soft deleted.Set permanent=true to delete permanently")]
    SubjectDeleted(String),
    #[error("Subject '{0}' was not deleted first before being permanently deleted")]
    SubjectLive(String),
    #[error("Subject '{0}' Version {1} was soft deleted.Set permanent=true to delete permanently")]
    VersionDeleted(String, i32),
    #[error("Subject '{0}' Version {1} was not deleted first before being permanently deleted")]
    VersionLive(String, i32),
    #[error("Subject '{0}' does not have subject-level compatibility configured")]
    NoConfig(String),
    #[error("Subject '{0}' does not have subject-level mode configured")]
    NoMode(String),
    #[error("Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}]", reasons.join(", "))]
    Incompatible { subject: String, reasons: Vec<String> },
    #[error("{0}")]
    InvalidSchema(String),
    #[error(
        "The specified version '{0}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string \"latest\""
    )]
    InvalidVersion(String),
    #[error(
        "Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive"
    )]
    InvalidLevel,
    #[error("{0}")]
    InvalidMode(&'static str),
    #[error("{0}")]
    NotPermitted(String),
    #[error("{0} is not supported by this registry")]
    Unsupported(&'static str),
    #[error("One or more references exist to the schema {{magic=1,keytype=SCHEMA,subject={0},version={1}}}.")]
    Referenced(String, i32),
    #[error("The specified subject '{0}' is not a valid.")]
    InvalidSubject(String),
    #[error(
        "Register operation failed because schema is too large: raise kafkastore.max.request.size and the topic's max.message.bytes"
    )]
    TooLarge,
    #[error("{0}")]
    InvalidRuleSet(String),
    #[error("The specified context '{0}' is not empty.")]
    ContextNotEmpty(String),
    #[error("Error in the backend Kafka store: {0}")]
    Store(String),
    #[error("Operation timed out after kafkastore.timeout.ms; it may still take effect")]
    Timeout,
    #[error("Error while forwarding the request to the leader {0}: {1}")]
    Forwarding(String, String),
    #[error("Leader not known.")]
    NoLeader,
}

impl RestError {
    /// Returns `error_code`, whose first three digits are the HTTP status.
    fn code(&self) -> u16 {
        match self {
            RestError::BadRequest(_) => 400,
            RestError::Unauthorized => 401,
            RestError::Refused(refusal) => refusal.status().as_u16(),
            RestError::Denied(_) => 40301,
            RestError::NoRights(_) => 503,
            RestError::TooManyValues(_) => 413,
            RestError::NoRoute => 404,
            RestError::NoMethod => 405,
            RestError::MediaType => 415,
            RestError::NoSubject(_) => 40401,
            RestError::NoVersion(_) => 40402,
            RestError::NoSchema | RestError::NoId(_) => 40403,
            RestError::SubjectDeleted(_) => 40404,
            RestError::SubjectLive(_) => 40405,
            RestError::VersionDeleted(..) => 40406,
            RestError::VersionLive(..) => 40407,
            RestError::NoConfig(_) => 40408,
            RestError::NoMode(_) => 40409,
            RestError::Incompatible { .. } => 40901,
            RestError::InvalidSchema(_) => 42201,
            RestError::InvalidVersion(_) => 42202,
            RestError::InvalidLevel => 42203,
            RestError::InvalidMode(_) => 42204,
            RestError::NotPermitted(_) | RestError::Unsupported(_) => 42205,
            RestError::Referenced(..) => 42206,
            RestError::InvalidSubject(_) => 42208,
            RestError::TooLarge => 42209,
            RestError::InvalidRuleSet(_) => 42210,
            RestError::ContextNotEmpty(_) => 42211,
            RestError::Store(_) => 50001,
            RestError::Timeout => 50002,
            RestError::Forwarding(..) => 50003,
            RestError::NoLeader => 50004,
        }
    }

    pub(crate) fn status(&self) -> StatusCode {
        let code = self.code();
        StatusCode::from_u16(if code < 1000 { code } else { code / 100 }).expect("each code begins with a status")
    }

    pub(crate) fn body(&self) -> Vec<u8> {
        to_json(&json!({ "error_code": self.code(), "message": self.to_string() }))
    }
}

impl From<Refusal> for RestError {
    fn from(refusal: Refusal) -> RestError {
        if refusal == LoginError::Missing.into() { RestError::Unauthorized } else { RestError::Refused(refusal) }
    }
}

impl From<NoRoute> for RestError {
    fn from(missing: NoRoute) -> RestError {
        match missing {
            NoRoute::Malformed => RestError::BadRequest("The path has a malformed percent escape".to_owned()),
            NoRoute::Path => RestError::NoRoute,
            NoRoute::Method(_) => RestError::NoMethod,
        }
    }
}

impl From<serde_json::Error> for RestError {
    fn from(error: serde_json::Error) -> RestError {
        RestError::BadRequest(format!("The request body cannot be read: {error}"))
    }
}
