//! The errors of brokers as sentences with a remedy.

use ottla_client::RequestError;
use ottla_wire::ErrorCode;

const SEE_BROKERS: &str = "The page Brokers shows which brokers are down.";

/// Returns what has failed, why, and what to do. Kafka's name of the error ends the text, so that people can search for it.
pub(super) fn explain(error: &RequestError) -> String {
    let RequestError::Refused { subject, code, message } = error else {
        let remedy = if error.may_pass() {
            SEE_BROKERS
        } else {
            "Check the console's client settings and the broker's version."
        };
        return format!("A request to a broker has failed: {} {remedy}", sentence(&error.to_string()));
    };
    let reason = reason(*code).or(message.as_deref()).unwrap_or(code.text());
    format!("The request for {subject} has failed. {} {} ({code})", sentence(reason), remedy(*code))
}

fn sentence(text: &str) -> String {
    let text = text.trim_end();
    if text.ends_with(['.', '?', '!']) { text.to_owned() } else { format!("{text}.") }
}

/// Returns a reason in place of Kafka's text, where that misleads.
fn reason(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::LEADER_NOT_AVAILABLE => "The partition has no leader.",
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => "The topic or the partition does not exist.",
        ErrorCode::BROKER_NOT_AVAILABLE => "The broker is down.",
        ErrorCode::NOT_CONTROLLER => "The cluster has no active controller.",
        ErrorCode::NON_EMPTY_GROUP => "The group still has members.",
        ErrorCode::ELECTION_NOT_NEEDED => "The partition has a leader already.",
        ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE => "No broker with a replica of the partition is running.",
        _ => return None,
    })
}

fn remedy(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::LEADER_NOT_AVAILABLE | ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE => {
            "Start a broker that has a replica of it."
        }
        ErrorCode::BROKER_NOT_AVAILABLE => "Start it, and try again.",
        ErrorCode::NOT_CONTROLLER => "Start the controllers that are down.",
        ErrorCode::COORDINATOR_NOT_AVAILABLE | ErrorCode::NOT_ENOUGH_REPLICAS => SEE_BROKERS,
        ErrorCode::REQUEST_TIMED_OUT => {
            "A change may still take effect. The page Brokers shows whether brokers or controllers are down."
        }
        ErrorCode::KAFKA_STORAGE_ERROR => "The page Brokers shows which disk has failed.",
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::GROUP_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
        | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        | ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED => "Ask an administrator for an ACL that allows this.",
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::GROUP_ID_NOT_FOUND
        | ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => "Check the name; it may also have been deleted.",
        ErrorCode::NON_EMPTY_GROUP | ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC => "Stop its consumers first.",
        ErrorCode::TOPIC_ALREADY_EXISTS | ErrorCode::INVALID_TOPIC_EXCEPTION => "Choose another name.",
        ErrorCode::INVALID_REPLICATION_FACTOR => "Choose a number from 1 to that of the running brokers.",
        ErrorCode::TOPIC_DELETION_DISABLED => "Set delete.topic.enable=true on the controllers.",
        ErrorCode::SECURITY_DISABLED => "Set authorizer.class.name on all nodes.",
        ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED => "Set delegation.token.secret.key on all nodes.",
        ErrorCode::ELECTION_NOT_NEEDED => "Nothing has to be done.",
        ErrorCode::INVALID_CONFIG
        | ErrorCode::INVALID_PARTITIONS
        | ErrorCode::INVALID_REPLICA_ASSIGNMENT
        | ErrorCode::INVALID_REQUEST => "Correct the values, and try again.",
        ErrorCode::POLICY_VIOLATION => "Keep within this rule, or ask an administrator to change it.",
        code if code.retriable() => "Try again in a moment.",
        _ => "The broker's log may have details.",
    }
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, RequestError, explain};

    #[test]
    fn refusal_has_its_subject_a_reason_and_a_remedy() {
        let refused = |code, message: Option<&str>| {
            explain(&RequestError::Refused { subject: "partition a-0".into(), code, message: message.map(Into::into) })
        };
        assert_eq!(
            refused(ErrorCode::LEADER_NOT_AVAILABLE, None),
            "The request for partition a-0 has failed. The partition has no leader. Start a broker that has a replica of it. \
             (LEADER_NOT_AVAILABLE)"
        );
        assert!(refused(ErrorCode::INVALID_CONFIG, Some("x is no number")).contains(". x is no number. Correct the"));
    }
}
