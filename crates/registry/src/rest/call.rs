//! What a handler takes and returns.

use super::options::Listing;
use super::{RestError, Site};
use crate::record::{Record, subject, to_json};
use crate::store::{LATEST, Selection, Store};
use bytes::Bytes;
use ottla_net::http::Query;
use ottla_web::{Parameters, Right, Rights, json, topic_of_subject};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

pub(super) type Decided = Result<Outcome, RestError>;

/// A successful response, which is sent after its records are in the topic.
#[derive(Default)]
pub(crate) struct Outcome {
    /// Empty for the status 204.
    pub(crate) body: Vec<u8>,
    pub(crate) records: Vec<Record>,
}

/// A decoded request.
pub(super) struct Parts {
    /// That of a path that begins with `/contexts/NAME`, else the default one.
    pub(super) context: String,
    pub(super) parameters: Parameters,
    pub(super) query: Query,
    pub(super) body: Bytes,
}

pub(super) struct Call<'a> {
    pub(super) store: &'a Store,
    pub(super) site: &'a Site,
    pub(super) parts: &'a Parts,
    pub(super) rights: &'a Rights,
}

impl Outcome {
    pub(super) fn json(body: &impl Serialize) -> Outcome {
        Outcome { body: to_json(body), records: Vec::new() }
    }

    pub(super) fn text(body: &str) -> Outcome {
        Outcome { body: body.into(), records: Vec::new() }
    }

    pub(super) fn after(self, records: Vec<Record>) -> Outcome {
        Outcome { records, ..self }
    }
}

impl Call<'_> {
    /// Returns a parameter of the path, or an empty text.
    pub(super) fn argument(&self, name: &str) -> &str {
        self.parts.parameters.get(name).unwrap_or_default()
    }

    /// Returns whether the caller has a right on a subject. It has the rights of its topic, and those of the topic of the
    /// schemas. All may read a subject without a topic, and a context.
    pub(super) fn may(&self, subject: &str, right: Right) -> bool {
        let on_all = if right == Right::Read { Right::Read } else { Right::Write };
        match topic_of_subject(subject) {
            Some(topic) => self.rights.has(&self.site.topic, on_all) || self.rights.has(topic, right),
            None => right == Right::Read || self.rights.has(&self.site.topic, on_all),
        }
    }

    pub(super) fn may_read(&self, subject: &str) -> bool {
        self.may(subject, Right::Read)
    }

    pub(super) fn require(&self, subject: &str, right: Right) -> Result<(), RestError> {
        if self.may(subject, right) {
            return Ok(());
        }
        Err(RestError::Denied(match topic_of_subject(subject) {
            Some(_) => format!("the right {} on the topic of the subject", right.name()),
            None => format!("the right Write on the topic {}", self.site.topic),
        }))
    }

    /// Returns a query parameter, or an empty text.
    pub(super) fn parameter(&self, name: &str) -> &str {
        self.parts.query.get(name).unwrap_or_default()
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.parts.query.flag(name)
    }

    /// Returns the subject or context of the path, without following an alias.
    pub(super) fn scope(&self) -> String {
        subject::within(&self.parts.context, self.argument("subject"))
    }

    pub(super) fn valid_scope(&self) -> Result<String, RestError> {
        let scope = self.scope();
        if subject::is_valid(&scope) { Ok(scope) } else { Err(RestError::InvalidSubject(scope)) }
    }

    pub(super) fn subject(&self) -> String {
        self.resolve(self.argument("subject"))
    }

    /// Puts a subject into the context of the path, and follows its alias.
    pub(super) fn resolve(&self, given: &str) -> String {
        let name = subject::within(&self.parts.context, given);
        self.alias_target(&name).unwrap_or(name)
    }

    pub(super) fn alias_target(&self, name: &str) -> Option<String> {
        let alias = self.store.configs.get(name)?.alias.as_deref()?;
        (!alias.is_empty() && !name.is_empty()).then(|| subject::within(subject::context(name), alias))
    }

    /// Returns `subjectPrefix`. `default` holds for a path without a context.
    pub(super) fn prefix(&self, default: &str) -> String {
        let given = self
            .parts
            .query
            .get("subjectPrefix")
            .unwrap_or(if self.parts.parameters.get("context").is_some() { "" } else { default });
        if given.starts_with(subject::ANY_CONTEXT) {
            given.to_owned()
        } else {
            subject::within(&self.parts.context, given)
        }
    }

    /// Returns the version number of the path.
    pub(super) fn number(&self) -> Result<i32, RestError> {
        let given = self.argument("version").trim();
        let number = if given.eq_ignore_ascii_case("latest") { Some(LATEST) } else { given.parse().ok() };
        number
            .filter(|number| *number > 0 || *number == LATEST)
            .ok_or_else(|| RestError::InvalidVersion(given.to_owned()))
    }

    /// Returns the versions that the parameter `deleted` selects.
    pub(super) fn selection(&self) -> Selection {
        if self.flag("deleted") { Selection::All } else { Selection::Live }
    }

    /// Returns the part of a list that `offset` and `limit` select.
    pub(super) fn page<T: Serialize>(&self, listing: Listing, items: impl IntoIterator<Item = T>) -> Outcome {
        let limit = self.site.options.limit(listing, self.parameter("limit").parse().ok());
        let offset = self.parameter("offset").parse().unwrap_or(0);
        Outcome::json(&items.into_iter().skip(offset).take(limit).collect::<Vec<T>>())
    }

    pub(super) fn body(&self) -> Result<Map<String, Value>, RestError> {
        let bytes = &self.parts.body;
        json::measure(bytes)?;
        Ok(serde_json::from_slice(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes))?)
    }

    /// Returns `error`, or that of a missing subject if the subject has no selected version at all.
    pub(super) fn missing(&self, subject: &str, selection: Selection, error: RestError) -> RestError {
        if self.store.versions.has(subject, selection) { error } else { RestError::NoSubject(subject.to_owned()) }
    }

    pub(super) fn check_writable(&self, scope: &str) -> Result<(), RestError> {
        if self.store.mode(scope).is_read_only() { Err(wrong_mode(scope, "in read-only")) } else { Ok(()) }
    }
}

pub(super) fn wrong_mode(scope: &str, state: &str) -> RestError {
    let context = subject::join(subject::context(scope), "");
    RestError::NotPermitted(format!("Subject {scope} in context {context} is {state} mode"))
}

/// Converts the fields of a request. A field with `null` counts as absent, at any depth.
pub(super) fn typed<T: DeserializeOwned>(fields: Map<String, Value>) -> Result<T, RestError> {
    Ok(T::deserialize(without_nulls(Value::Object(fields)))?)
}

fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let present = fields.into_iter().filter(|(_, value)| !value.is_null());
            present.map(|(name, value)| (name, without_nulls(value))).collect()
        }
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        scalar => scalar,
    }
}
