//! Errors with the codes of Confluent's REST Proxy. This is the one place where Kafka's errors get such a code.

use ottla_client::group::MemberError;
use ottla_client::{CallError, CommitError, ConnectError, ConsumeError, RequestError, SendError};
use ottla_net::http::StatusCode;
use ottla_schema::client::ClientError;
use ottla_search::SearchError;
use ottla_web::json::TooManyValues;
use ottla_web::login::LoginError;
use ottla_web::{Foreign, ParseError};
use ottla_wire::ErrorCode;
use serde_json::{Value, json};
use std::fmt::Display;

/// Longest message. Messages repeat parts of requests, and a stream keeps many of them.
const MESSAGE_CHARS_MAX: usize = 600;

pub(crate) const BAD_REQUEST: u32 = 400;
pub(crate) const KAFKA_REFUSES: u32 = 40002;
pub(crate) const NO_LOGIN: u32 = 40101;
pub(crate) const FORBIDDEN: u32 = 40301;
pub(crate) const NOT_FOUND: u32 = 404;
pub(crate) const NO_TOPIC: u32 = 40401;
pub(crate) const NO_PARTITION: u32 = 40402;
/// Kafka does not know the topic or partition, or there is no such consumer instance.
pub(crate) const UNKNOWN: u32 = 40403;
pub(crate) const WRONG_METHOD: u32 = 405;
pub(crate) const WRONG_FORMAT: u32 = 40601;
pub(crate) const SERIALIZATION: u32 = 40801;
pub(crate) const INSTANCE_EXISTS: u32 = 40902;
pub(crate) const ILLEGAL_STATE: u32 = 40903;
pub(crate) const GONE: u32 = 410;
pub(crate) const TOO_LARGE: u32 = 413;
pub(crate) const WRONG_MEDIA_TYPE: u32 = 415;
pub(crate) const UNPROCESSABLE: u32 = 422;
pub(crate) const NO_KEY_SCHEMA: u32 = 42201;
pub(crate) const NO_VALUE_SCHEMA: u32 = 42202;
pub(crate) const BAD_CONSUMER: u32 = 42204;
pub(crate) const BAD_SCHEMA: u32 = 42205;
pub(crate) const BAD_PAYLOAD: u32 = 42206;
pub(crate) const SCHEMA_REFUSED: u32 = 42207;
pub(crate) const BAD_BATCH: u32 = 42208;
pub(crate) const TOO_MANY: u32 = 42901;
pub(crate) const KAFKA_ERROR: u32 = 50002;
pub(crate) const RETRIABLE: u32 = 50003;
pub(crate) const UNAVAILABLE: u32 = 50302;

/// Why a request, or one record of it, has failed.
#[derive(Clone, Debug)]
pub(crate) struct RestError {
    /// The HTTP status, or the status followed by two more digits.
    pub(crate) code: u32,
    pub(crate) message: String,
}

impl RestError {
    pub(crate) fn new(code: u32, message: impl Display) -> RestError {
        RestError { code, message: message.to_string().chars().take(MESSAGE_CHARS_MAX).collect() }
    }

    pub(crate) fn bad(message: impl Display) -> RestError {
        RestError::new(BAD_REQUEST, format_args!("Bad Request: {message}"))
    }

    /// Returns the 404 for a thing such as "Broker 3".
    pub(crate) fn missing(what: impl Display) -> RestError {
        RestError::new(NOT_FOUND, format_args!("{what} cannot be found."))
    }

    pub(crate) fn no_partition() -> RestError {
        RestError::new(NO_PARTITION, "Partition not found.")
    }

    pub(crate) fn empty_body() -> RestError {
        RestError::new(BAD_PAYLOAD, "Payload error. Request body is empty. Data is required.")
    }

    /// Returns the error for Kafka's code, with Kafka's text if the broker has sent none.
    pub(crate) fn of_kafka(code: ErrorCode, message: Option<&str>) -> RestError {
        let own = match code {
            ErrorCode::SASL_AUTHENTICATION_FAILED => NO_LOGIN,
            _ if code.name().ends_with("_AUTHORIZATION_FAILED") => FORBIDDEN,
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID => UNKNOWN,
            ErrorCode::GROUP_ID_NOT_FOUND => NOT_FOUND,
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => TOO_LARGE,
            ErrorCode::THROTTLING_QUOTA_EXCEEDED => TOO_MANY,
            ErrorCode::BROKER_NOT_AVAILABLE => UNAVAILABLE,
            _ if code.retriable() => RETRIABLE,
            _ => KAFKA_REFUSES,
        };
        RestError::new(own, message.filter(|message| !message.is_empty()).unwrap_or(code.text()))
    }

    pub(crate) fn status(&self) -> StatusCode {
        let status = if self.code >= 1000 { self.code / 100 } else { self.code };
        let status = u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
        status.expect("each code begins with a status")
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({"error_code": self.code, "message": self.message})
    }

    /// Returns the form that the error has among the results of a request, where 422xx is a part of the message.
    pub(crate) fn to_result(&self) -> Value {
        if self.code / 100 != UNPROCESSABLE {
            return self.to_json();
        }
        json!({"error_code": UNPROCESSABLE, "message": format!("Error: {} : {}", self.code, self.message)})
    }
}

impl From<RequestError> for RestError {
    fn from(error: RequestError) -> RestError {
        match &error {
            RequestError::Refused { code, message, .. } => RestError::of_kafka(*code, message.as_deref()),
            RequestError::NoAnswer(CallError::Unsupported { .. } | CallError::Encode(_)) => {
                RestError::new(KAFKA_REFUSES, error)
            }
            _ if error.is_login_refused() => RestError::new(NO_LOGIN, error),
            RequestError::Unreachable(_) | RequestError::Closed => RestError::new(UNAVAILABLE, error),
            RequestError::NoAnswer(_) => RestError::new(RETRIABLE, error),
            RequestError::Unreadable { .. } => RestError::new(KAFKA_ERROR, error),
        }
    }
}

impl From<SendError> for RestError {
    fn from(error: SendError) -> RestError {
        match error {
            SendError::Topic(error) | SendError::Transaction(error) => error.into(),
            SendError::Refused { code, message, .. } => RestError::of_kafka(code, message.as_deref()),
            SendError::NoPartition { .. } => RestError::new(NO_PARTITION, error),
            SendError::TooLarge { .. } => RestError::new(TOO_LARGE, error),
            SendError::Full { .. } => RestError::new(TOO_MANY, error),
            SendError::Data(_) => RestError::bad(error),
            SendError::TimedOut { .. } | SendError::Aborted | SendError::Closed => RestError::new(RETRIABLE, error),
        }
    }
}

impl From<ConnectError> for RestError {
    fn from(error: ConnectError) -> RestError {
        if let ConnectError::Cluster(error) = error { error.into() } else { RestError::new(KAFKA_ERROR, error) }
    }
}

impl From<ConsumeError> for RestError {
    fn from(error: ConsumeError) -> RestError {
        match error {
            ConsumeError::Refused { code, .. }
            | ConsumeError::Topic { code, .. }
            | ConsumeError::Group(MemberError::Refused { code, .. }) => {
                RestError::of_kafka(code, Some(&error.to_string()))
            }
            ConsumeError::Group(MemberError::Request(error)) => error.into(),
            ConsumeError::NoOffset(_)
            | ConsumeError::OutOfRange { .. }
            | ConsumeError::Corrupt { .. }
            | ConsumeError::Group(_)
            | ConsumeError::Unfinished(_)
            | ConsumeError::Closed => RestError::new(KAFKA_ERROR, error),
        }
    }
}

impl From<CommitError> for RestError {
    fn from(error: CommitError) -> RestError {
        match error {
            CommitError::Failed(error) => error.into(),
            CommitError::Moved | CommitError::NoGroup => RestError::new(KAFKA_ERROR, error),
        }
    }
}

impl From<ClientError> for RestError {
    fn from(error: ClientError) -> RestError {
        let code = match error {
            ClientError::Refused(_) => SCHEMA_REFUSED,
            ClientError::Unavailable(_) => SERIALIZATION,
        };
        RestError::new(code, format_args!("Error serializing message. {error}"))
    }
}

impl From<SearchError> for RestError {
    fn from(error: SearchError) -> RestError {
        match error {
            SearchError::Invalid(error) => RestError::bad(error),
            SearchError::Kafka(error) => error.into(),
        }
    }
}

impl From<Foreign> for RestError {
    fn from(error: Foreign) -> RestError {
        RestError::new(FORBIDDEN, error)
    }
}

impl From<TooManyValues> for RestError {
    fn from(error: TooManyValues) -> RestError {
        RestError::new(TOO_LARGE, error)
    }
}

impl From<ParseError> for RestError {
    fn from(error: ParseError) -> RestError {
        match error {
            ParseError::Abandoned => RestError::new(GONE, error),
            ParseError::Panic(_) => RestError::new(KAFKA_ERROR, error),
        }
    }
}

impl From<LoginError> for RestError {
    fn from(error: LoginError) -> RestError {
        let code = match error {
            LoginError::Missing | LoginError::Refused(_) => NO_LOGIN,
            LoginError::TooMany => TOO_MANY,
            LoginError::Unavailable(_) => UNAVAILABLE,
        };
        RestError::new(code, error)
    }
}
