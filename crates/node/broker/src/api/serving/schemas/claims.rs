//! The schemas that the records of a batch name.

use ottla_client::data::Part;
use ottla_metadata::settings::topic_config::{SchemaValidation, SubjectStrategy};
use ottla_schema::client::{Naming, SchemaId};
use ottla_wire::Uuid;
use ottla_wire::batch::{Headers, RecordContent};

/// Different schemas that one batch may name.
pub(crate) const CLAIMS_MAX: usize = 1_000;

/// A record's statement that a schema belongs to the subject of its key or its value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Claim {
    /// None if the bytes name no schema. Such a claim sorts first, so its batch is refused without a lookup.
    pub(super) id: Option<SchemaId>,
    pub(super) topic: Uuid,
    pub(super) is_key: bool,
    pub(super) strategy: SubjectStrategy,
}

/// Collects the different claims of one batch.
pub(crate) struct Claims {
    topic: Uuid,
    validation: SchemaValidation,
    /// Sorted. It has one more than [`CLAIMS_MAX`] if the batch names too many.
    pub(crate) found: Vec<Claim>,
    /// The numeric ids of the previous key and value, which the next record most likely repeats.
    previous: [Option<i32>; 2],
}

impl Claim {
    pub(crate) fn part(&self) -> Part {
        if self.is_key { Part::Key } else { Part::Value }
    }

    pub(crate) fn is_made_by(&self, record: &RecordContent<'_>) -> bool {
        naming_bytes(record, self.part()).is_some_and(|mut bytes| SchemaId::read(&mut bytes).ok() == self.id)
    }

    pub(super) fn naming(&self) -> Naming {
        match self.strategy {
            SubjectStrategy::Topic => Naming::ByTopic,
            SubjectStrategy::Record => Naming::ByRecord,
            SubjectStrategy::TopicAndRecord => Naming::ByTopicAndRecord,
        }
    }
}

impl Claims {
    pub(crate) fn new(topic: Uuid, validation: SchemaValidation) -> Claims {
        Claims { topic, validation, found: Vec::new(), previous: [None; 2] }
    }

    #[inline]
    pub(crate) fn add(&mut self, record: &RecordContent<'_>) {
        if let Some(strategy) = self.validation.key {
            self.add_part(record, Part::Key, strategy);
        }
        if let Some(strategy) = self.validation.value {
            self.add_part(record, Part::Value, strategy);
        }
    }

    #[inline]
    fn add_part(&mut self, record: &RecordContent<'_>, part: Part, strategy: SubjectStrategy) {
        let Some(mut bytes) = naming_bytes(record, part) else { return };
        let id = SchemaId::read(&mut bytes).ok();
        if let Some(SchemaId::Number(number)) = id
            && self.previous[part as usize].replace(number) == Some(number)
        {
            return;
        }
        self.insert(Claim { id, topic: self.topic, is_key: part == Part::Key, strategy });
    }

    #[inline(never)]
    fn insert(&mut self, claim: Claim) {
        if self.found.len() <= CLAIMS_MAX
            && let Err(at) = self.found.binary_search(&claim)
        {
            self.found.insert(at, claim);
        }
    }
}

/// Returns the bytes that must begin with a schema id, or None for a null. As in Confluent's deserializers, a header wins.
#[inline]
fn naming_bytes<'a>(record: &RecordContent<'a>, part: Part) -> Option<&'a [u8]> {
    let payload = if part == Part::Key { record.key } else { record.value }?;
    let headers = record.headers();
    Some(if headers.is_empty() { payload } else { id_header(headers, part).unwrap_or(payload) })
}

fn id_header(headers: Headers<'_>, part: Part) -> Option<&[u8]> {
    let name: &[u8] = if part == Part::Key { b"__key_schema_id" } else { b"__value_schema_id" };
    headers.iter().filter(|header| header.key == name).last()?.value
}
