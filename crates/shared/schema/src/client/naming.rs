//! The subject of a key or a value.

use super::settings::{BY_BOTH, BY_RECORD};
use ottla_client::data::Part;

/// How a subject is named.
#[derive(Clone, Debug)]
pub enum Naming {
    /// It has this name.
    Subject(String),
    /// `TopicNameStrategy`: the topic, and `-key` or `-value`.
    ByTopic,
    /// `RecordNameStrategy`: the full name of the record.
    ByRecord,
    /// `TopicRecordNameStrategy`: the topic and the full name of the record.
    ByTopicAndRecord,
}

impl Naming {
    /// Returns the naming of a strategy's Java class.
    pub(super) fn of_class(class: &str) -> Naming {
        match class {
            BY_RECORD => Naming::ByRecord,
            BY_BOTH => Naming::ByTopicAndRecord,
            _ => Naming::ByTopic,
        }
    }

    /// Returns the subject, or None if it is named after a record and the schema has no name.
    pub fn subject(&self, topic: &str, part: Part, record: Option<&str>) -> Option<String> {
        Some(match self {
            Naming::Subject(subject) => subject.clone(),
            Naming::ByTopic => format!("{topic}-{part}"),
            Naming::ByRecord => record?.to_owned(),
            Naming::ByTopicAndRecord => format!("{topic}-{}", record?),
        })
    }
}

/// Splits `:.hr:staff-value` into `:.hr:` and `staff-value`. The first part is empty if the subject names no context.
pub(super) fn split_context(subject: &str) -> (&str, &str) {
    let name = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':')).map_or(subject, |(_, name)| name);
    subject.split_at(subject.len() - name.len())
}
