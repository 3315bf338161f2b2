//! What one request changes of one object, and how error codes become its outcome.

use crate::api::session::ClientSession;
use ottla_auth::audit::{Activity, Object, Outcome};
use ottla_messages::frame::Head;
use ottla_metadata::Image;
use ottla_wire::{Cursor, ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::fmt::Display;

/// Returns the changes in the body of a request, with the outcomes in that of its response; None if one is malformed.
type Describe = fn(&Exchange<'_>, Cursor<'_>, Option<Cursor<'_>>) -> Option<Vec<Change>>;

/// How the requests of an API are audited.
#[derive(Clone, Copy)]
pub(crate) struct Audited {
    pub(super) activity: Activity,
    /// Whether all its requests are changes. Otherwise most are the work of consumers or brokers.
    pub(crate) is_whole: bool,
    pub(super) describe: Describe,
}

/// What surrounds the bodies of a request and its response.
pub(super) struct Exchange<'a> {
    pub(super) peer: &'a ClientSession,
    pub(super) image: &'a Image,
    pub(super) head: Head<'a>,
    /// False before the request is served. The response is then an empty one.
    pub(super) has_response: bool,
}

pub(super) struct Change {
    pub(super) object: Object,
    /// A second object in whose history it belongs.
    pub(super) related: Option<Object>,
    pub(super) detail: String,
    pub(super) outcome: Outcome,
    /// Whether it is recorded only if it is denied, as when the request only validates it.
    pub(super) is_quiet: bool,
    /// Whether it would forge or remove events of the audit topic.
    pub(super) breaks_seal: bool,
}

/// The outcomes in a response, by the names of their objects.
pub(super) struct Outcomes<K> {
    by_name: BTreeMap<K, Outcome>,
}

impl Exchange<'_> {
    /// Returns the name of a topic that a request may give by its id.
    pub(super) fn topic_name(&self, name: &str, id: Uuid) -> String {
        match self.image.topic_by_id(&id) {
            _ if !name.is_empty() => name.to_owned(),
            Some(topic) => topic.name.to_string(),
            None => id.to_string(),
        }
    }
}

impl Change {
    pub(super) fn new(kind: &str, name: impl Display, detail: String, outcome: Outcome) -> Change {
        Change { object: Object::new(kind, name), related: None, detail, outcome, is_quiet: false, breaks_seal: false }
    }

    pub(super) fn quiet_if(self, is_quiet: bool) -> Change {
        Change { is_quiet, ..self }
    }
}

impl<K: Ord> FromIterator<(K, Outcome)> for Outcomes<K> {
    fn from_iter<I: IntoIterator<Item = (K, Outcome)>>(parts: I) -> Outcomes<K> {
        let mut by_name = BTreeMap::new();
        for (name, outcome) in parts {
            let all = combined(by_name.remove(&name).into_iter().chain([outcome]));
            by_name.insert(name, all);
        }
        Outcomes { by_name }
    }
}

impl<K: Ord> Outcomes<K> {
    pub(super) fn of(&self, name: &K) -> Outcome {
        self.by_name.get(name).cloned().unwrap_or_else(unanswered)
    }
}

/// Returns the outcome of an object that the response lacks.
pub(super) fn unanswered() -> Outcome {
    Outcome::Failed("the response has no result for it".to_owned())
}

pub(super) fn outcome(code: i16, message: Option<&str>) -> Outcome {
    let code = ErrorCode::from_code(code);
    let name = code.name();
    let text =
        || message.filter(|text| !text.is_empty()).map_or(name.to_owned(), |text| format!("{name}: {text:.1000}"));
    match code {
        ErrorCode::NONE | ErrorCode::ELECTION_NOT_NEEDED => Outcome::Done,
        ErrorCode::REQUEST_TIMED_OUT | ErrorCode::NOT_CONTROLLER | ErrorCode::UNKNOWN_SERVER_ERROR => {
            Outcome::Unknown(text())
        }
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::GROUP_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
        | ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED
        | ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        | ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH => Outcome::Denied(name.to_owned()),
        _ => Outcome::Failed(text()),
    }
}

/// Returns the outcome of a whole response if that has an error, and else `parts`.
pub(super) fn whole_or(code: i16, message: Option<&str>, parts: Outcome) -> Outcome {
    if code == ErrorCode::NONE.code() { parts } else { outcome(code, message) }
}

/// Returns the outcome of an object from the codes of its partitions.
pub(super) fn of_codes(codes: impl Iterator<Item = i16>) -> Outcome {
    combined(codes.map(|code| outcome(code, None)))
}

/// Returns the outcome of an object from those of its parts. One failed part never hides that another one was changed.
pub(super) fn combined(parts: impl Iterator<Item = Outcome>) -> Outcome {
    let both = |one: Outcome, other: Outcome| match (one, other) {
        (Outcome::Done, rest) | (rest, Outcome::Done) => {
            rest.reason().map_or(Outcome::Done, |text| Outcome::Partly(text.to_owned()))
        }
        (_, open @ (Outcome::Partly(_) | Outcome::Unknown(_))) => open,
        (first, Outcome::Denied(_) | Outcome::Failed(_)) => first,
    };
    parts.reduce(both).unwrap_or_else(unanswered)
}

pub(super) fn listed(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}
