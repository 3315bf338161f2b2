//! What a record means for its table.

mod change;
mod choice;
mod decode;
mod keys;
mod late;
mod registry;

pub(crate) use change::{Action, placeholders};
pub(crate) use choice::Choice;
pub(crate) use decode::{Decoder, Key};
pub(crate) use keys::{KEY_FIELDS, KeyFields};
pub(crate) use late::LateSchemas;

use crate::columns::{HEADERS, Item, KEY, OFFSET, PARTITION, TIMESTAMP, TYPE, Tape, VALUE};
use crate::format::fields::Primitive;
use ottla_wire::batch::Headers;

/// A record of the table's topic.
#[derive(Clone, Copy, Default)]
pub(crate) struct Input<'a> {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) epoch: i32,
    /// In ms since 1970, or -1.
    pub(crate) timestamp: i64,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: Option<Headers<'a>>,
}

/// Why a record does not become a row.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Refusal {
    /// The record is at fault.
    Bad(String),
    /// The registry is, so the table waits.
    Unavailable(String),
}

impl<'a> From<ottla_client::Record<'a>> for Input<'a> {
    fn from(record: ottla_client::Record<'a>) -> Input<'a> {
        let ottla_client::Record { partition, offset, leader_epoch, timestamp, key, value, headers, .. } = record;
        Input { partition, offset, epoch: leader_epoch, timestamp, key, value, headers: Some(headers) }
    }
}

impl Input<'_> {
    /// Returns whether a Connect worker has stored its signing key or the settings of a connector in this record.
    pub(crate) fn has_worker_secrets(&self) -> bool {
        let key = self.key.unwrap_or_default();
        let has = |pointer: &str| {
            let value = serde_json::from_slice::<serde_json::Value>(self.value.unwrap_or_default());
            value.is_ok_and(|value| value.pointer(pointer).is_some())
        };
        (key == b"session-key" && has("/creation-timestamp"))
            || (key.starts_with(b"connector-") && has("/properties/connector.class"))
            || (key.starts_with(b"task-") && has("/properties/task.class"))
    }

    /// Adds a struct with the `_kafka` columns, and returns its index.
    pub(crate) fn add_to(&self, tape: &mut Tape, key: Option<&[u8]>, type_name: Option<&str>) -> usize {
        let root = tape.add(b"", Item::Struct);
        tape.add(PARTITION, Item::Whole(Primitive::Int, self.partition.into()));
        tape.add(OFFSET, Item::Whole(Primitive::Long, self.offset));
        let micros = self.timestamp.checked_mul(1000).filter(|_| self.timestamp != -1);
        tape.add(TIMESTAMP, micros.map_or(Item::Null, |micros| Item::Whole(Primitive::TimestampTz, micros)));
        match key {
            Some(key) => tape.add_bytes(KEY, Primitive::Binary, key),
            None => tape.add(KEY, Item::Null),
        };
        let list = tape.add(HEADERS, Item::List);
        for header in self.headers.iter().flat_map(|headers| headers.iter()) {
            let entry = tape.add(b"", Item::Struct);
            tape.add_bytes(b"name", Primitive::String, String::from_utf8_lossy(header.key).as_bytes());
            if let Some(value) = header.value {
                tape.add_bytes(VALUE, Primitive::Binary, value);
            }
            tape.close(entry);
        }
        tape.close(list);
        if let Some(name) = type_name {
            tape.add_bytes(TYPE, Primitive::String, name.as_bytes());
        }
        tape.close(root);
        root
    }
}
