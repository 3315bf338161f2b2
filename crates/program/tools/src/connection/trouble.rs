//! Why a request failed, said as Kafka's tools say it: with the name of the exception.

use crate::failure::Failure;
use ottla_client::{CallError, RequestError};
use ottla_wire::error::ErrorCode;
use std::fmt;

/// The failure of a request.
#[derive(Debug)]
pub(crate) enum Trouble {
    /// A broker refused it.
    Refused {
        /// The answer's code.
        error: ErrorCode,
        /// The broker's words, or the error's own.
        text: String,
    },
    /// The group is no consumer group.
    NotConsumers {
        /// The group.
        group: String,
        /// The protocol type that it has.
        protocol: String,
    },
    /// No answer came.
    Broken(Failure),
}

impl Trouble {
    /// A refusal with the broker's words, where it had any.
    pub(crate) fn refused(error: ErrorCode, text: Option<&str>) -> Trouble {
        Trouble::Refused { error, text: text.unwrap_or_else(|| error.text()).to_owned() }
    }

    /// The text without the exception's name.
    pub(crate) fn text(&self) -> String {
        match self {
            Trouble::Refused { text, .. } => text.clone(),
            Trouble::NotConsumers { group, protocol } => {
                format!("GroupId {group} is not a consumer group ({protocol}).")
            }
            Trouble::Broken(failure) => failure.to_string(),
        }
    }

    /// The code of a refusal.
    pub(crate) fn code(&self) -> Option<ErrorCode> {
        match self {
            Trouble::Refused { error, .. } => Some(*error),
            Trouble::NotConsumers { .. } | Trouble::Broken(_) => None,
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.text();
        match self {
            Trouble::Refused { error, .. } => write!(f, "{}: {text}", exception(*error)),
            Trouble::NotConsumers { .. } => write!(f, "java.lang.IllegalArgumentException: {text}"),
            Trouble::Broken(_) => f.write_str(&text),
        }
    }
}

impl From<Failure> for Trouble {
    fn from(failure: Failure) -> Trouble {
        Trouble::Broken(failure)
    }
}

impl From<RequestError> for Trouble {
    fn from(error: RequestError) -> Trouble {
        match error {
            RequestError::Refused { code, message, .. } => Trouble::refused(code, message.as_deref()),
            RequestError::NoAnswer(CallError::Unsupported { api, .. }) => {
                let text = format!("The node does not support {api}");
                Trouble::refused(ErrorCode::UNSUPPORTED_VERSION, Some(&text))
            }
            RequestError::Unreachable(_)
            | RequestError::NoAnswer(_)
            | RequestError::Unreadable { .. }
            | RequestError::Closed => Trouble::Broken(Failure::new(error.to_string())),
        }
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Failure {
        Trouble::from(error).into()
    }
}

impl From<Trouble> for Failure {
    /// Most of Kafka's tools print the exception that wraps the refusal.
    fn from(trouble: Trouble) -> Failure {
        Failure::new(trouble.to_string())
    }
}

/// The classes whose name is not the error's name in another case.
const IRREGULAR: [(ErrorCode, &str); 28] = [
    (ErrorCode::UNKNOWN_SERVER_ERROR, "UnknownServerException"),
    (ErrorCode::CORRUPT_MESSAGE, "CorruptRecordException"),
    (ErrorCode::REQUEST_TIMED_OUT, "TimeoutException"),
    (ErrorCode::MESSAGE_TOO_LARGE, "RecordTooLargeException"),
    (ErrorCode::STALE_CONTROLLER_EPOCH, "ControllerMovedException"),
    (ErrorCode::OFFSET_METADATA_TOO_LARGE, "OffsetMetadataTooLarge"),
    (ErrorCode::NETWORK_EXCEPTION, "NetworkException"),
    (ErrorCode::INVALID_TOPIC_EXCEPTION, "InvalidTopicException"),
    (ErrorCode::RECORD_LIST_TOO_LARGE, "RecordBatchTooLargeException"),
    (ErrorCode::TOPIC_AUTHORIZATION_FAILED, "TopicAuthorizationException"),
    (ErrorCode::GROUP_AUTHORIZATION_FAILED, "GroupAuthorizationException"),
    (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "ClusterAuthorizationException"),
    (ErrorCode::TOPIC_ALREADY_EXISTS, "TopicExistsException"),
    (ErrorCode::INVALID_CONFIG, "InvalidConfigurationException"),
    (ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, "OutOfOrderSequenceException"),
    (ErrorCode::DUPLICATE_SEQUENCE_NUMBER, "DuplicateSequenceException"),
    (ErrorCode::INVALID_PRODUCER_ID_MAPPING, "InvalidPidMappingException"),
    (ErrorCode::INVALID_TRANSACTION_TIMEOUT, "InvalidTxnTimeoutException"),
    (ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "TransactionalIdAuthorizationException"),
    (ErrorCode::KAFKA_STORAGE_ERROR, "KafkaStorageException"),
    (ErrorCode::SASL_AUTHENTICATION_FAILED, "SaslAuthenticationException"),
    (ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED, "DelegationTokenDisabledException"),
    (ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "UnsupportedByAuthenticationException"),
    (ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED, "DelegationTokenAuthorizationException"),
    (ErrorCode::NON_EMPTY_GROUP, "GroupNotEmptyException"),
    (ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE, "PrincipalDeserializationException"),
    (ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR, "FetchSessionTopicIdException"),
    (ErrorCode::INVALID_REGULAR_EXPRESSION, "InvalidRegularExpression"),
];

/// The class that Kafka's clients raise for an error.
pub(crate) fn exception(error: ErrorCode) -> String {
    let irregular = IRREGULAR.iter().find(|(known, _)| *known == error).map(|(_, name)| (*name).to_owned());
    let words = || error.name().split('_').map(capitalized).chain(["Exception".to_owned()]).collect();
    let name: String = irregular.unwrap_or_else(words);
    format!("org.apache.kafka.common.errors.{name}")
}

fn capitalized(word: &str) -> String {
    let (first, rest) = word.split_at(word.len().min(1));
    format!("{first}{}", rest.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::exception;
    use ottla_wire::error::ErrorCode;

    #[test]
    fn exceptions_bear_the_names_of_kafkas_classes() {
        let named =
            [ErrorCode::GROUP_ID_NOT_FOUND, ErrorCode::NON_EMPTY_GROUP, ErrorCode::NOT_COORDINATOR].map(exception);
        let wanted = ["GroupIdNotFoundException", "GroupNotEmptyException", "NotCoordinatorException"];
        assert_eq!(named, wanted.map(|name| format!("org.apache.kafka.common.errors.{name}")));
        assert_eq!(
            exception(ErrorCode::INVALID_CONFIG),
            "org.apache.kafka.common.errors.InvalidConfigurationException"
        );
    }
}
