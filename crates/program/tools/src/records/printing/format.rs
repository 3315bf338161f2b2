//! A record as the console consumer prints it: Kafka's `DefaultMessageFormatter` properties.

use super::deserializer::Deserializer;
use super::schemas::Schemas;
use crate::clients::Record;
use ottla_client::data::Part;
use std::collections::BTreeMap;

/// What is printed of a record, and between its parts.
pub(crate) struct RecordFormat {
    timestamp: bool,
    partition: bool,
    offset: bool,
    epoch: bool,
    delivery: bool,
    headers: bool,
    key: bool,
    value: bool,
    key_separator: Vec<u8>,
    line_separator: Vec<u8>,
    headers_separator: Vec<u8>,
    null_literal: Vec<u8>,
    key_deserializer: Deserializer,
    value_deserializer: Deserializer,
    headers_deserializer: Deserializer,
    pub(super) schemas: Option<Box<Schemas>>,
}

const KNOWN: [&str; 15] = [
    "print.timestamp",
    "print.partition",
    "print.offset",
    "print.epoch",
    "print.delivery",
    "print.headers",
    "print.key",
    "print.value",
    "key.separator",
    "line.separator",
    "headers.separator",
    "null.literal",
    "key.deserializer",
    "value.deserializer",
    "headers.deserializer",
];

impl RecordFormat {
    /// Reads the properties; unknown ones are named.
    pub(super) fn new(properties: &BTreeMap<String, String>, schemas: Option<Schemas>) -> Result<RecordFormat, String> {
        // A deserializer's own settings begin with its name; those that are there have none.
        let known = |key: &str| KNOWN.contains(&key) || key.contains(".deserializer.");
        if let Some(unknown) = properties.keys().find(|key| !known(key)) {
            return Err(format!("unknown formatter property {unknown:?}; known are {}", KNOWN.join(", ")));
        }
        let text = |key: &str, default: &str| properties.get(key).map_or(default, String::as_str).as_bytes().to_vec();
        let flag = |key: &str, default: bool| {
            properties.get(key).map_or(default, |value| value.trim().eq_ignore_ascii_case("true"))
        };
        let deserializer =
            |key: &str| properties.get(key).map_or(Ok(Deserializer::Text), |name| Deserializer::of(name));
        Ok(RecordFormat {
            timestamp: flag("print.timestamp", false),
            partition: flag("print.partition", false),
            offset: flag("print.offset", false),
            epoch: flag("print.epoch", false),
            delivery: flag("print.delivery", false),
            headers: flag("print.headers", false),
            key: flag("print.key", false),
            value: flag("print.value", true),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key_deserializer: deserializer("key.deserializer")?,
            value_deserializer: deserializer("value.deserializer")?,
            headers_deserializer: deserializer("headers.deserializer")?,
            schemas: schemas.map(Box::new),
        })
    }

    /// Appends the record's line to `out`; an error if a deserializer cannot read the record.
    pub(crate) fn write(&self, record: &Record<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        let mut parts: Vec<Vec<u8>> = Vec::new();
        if self.timestamp {
            let (kind, time) = record.timestamp;
            parts.push(if time < 0 { b"NO_TIMESTAMP".to_vec() } else { format!("{kind}:{time}").into_bytes() });
        }
        if self.partition {
            parts.push(format!("Partition:{}", record.partition).into_bytes());
        }
        if self.offset {
            parts.push(format!("Offset:{}", record.offset).into_bytes());
        }
        if self.delivery {
            let count = record.delivery_count.map_or_else(|| "NOT_PRESENT".to_owned(), |count| count.to_string());
            parts.push(format!("Delivery:{count}").into_bytes());
        }
        if self.epoch {
            parts.push(
                record.epoch.map_or(b"Epoch:NOT_PRESENT".to_vec(), |epoch| format!("Epoch:{epoch}").into_bytes()),
            );
        }
        if self.headers {
            parts.push(self.headers(record)?);
        }
        if self.key {
            parts.push(self.part(record, Part::Key)?);
        }
        if self.value {
            parts.push(self.part(record, Part::Value)?);
        }
        out.extend_from_slice(&parts.join(&self.key_separator[..]));
        out.extend_from_slice(&self.line_separator);
        Ok(())
    }

    fn part(&self, record: &Record<'_>, part: Part) -> Result<Vec<u8>, String> {
        let deserializer = if part == Part::Key { self.key_deserializer } else { self.value_deserializer };
        let bytes = if part == Part::Key { record.key } else { record.value };
        match (deserializer, &self.schemas, bytes) {
            (Deserializer::Schema, Some(schemas), Some(bytes)) => schemas.show(record, part, bytes),
            _ => self.shown(deserializer, bytes),
        }
    }

    fn headers(&self, record: &Record<'_>) -> Result<Vec<u8>, String> {
        if record.headers.is_empty() {
            return Ok(b"NO_HEADERS".to_vec());
        }
        let mut pairs = Vec::new();
        for (key, value) in &record.headers {
            pairs.push([*key, b":", &self.shown(self.headers_deserializer, *value)?].concat());
        }
        Ok(pairs.join(&self.headers_separator[..]))
    }

    fn shown(&self, deserializer: Deserializer, bytes: Option<&[u8]>) -> Result<Vec<u8>, String> {
        bytes.map_or_else(|| Ok(self.null_literal.clone()), |bytes| deserializer.show(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::{Record, RecordFormat};

    fn printed(properties: &[(&str, &str)]) -> String {
        let properties = properties.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let record = Record {
            timestamp: ("CreateTime", 1_700_000_000_000),
            partition: 2,
            offset: 7,
            epoch: Some(4),
            delivery_count: None,
            topic: "t",
            headers: vec![(b"h", Some(b"1")), (b"h", None)],
            key: None,
            value: Some(b"hello"),
        };
        let mut out = Vec::new();
        RecordFormat::new(&properties, None).unwrap().write(&record, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn only_the_value_is_printed_by_default() {
        assert_eq!(printed(&[]), "hello\n");
    }

    #[test]
    fn a_value_is_shown_by_its_deserializer() {
        let long = "org.apache.kafka.common.serialization.LongDeserializer";
        let properties = [("print.key", "true"), ("key.deserializer", long)];
        assert_eq!(printed(&properties), "null\thello\n");
    }

    #[test]
    fn parts_stand_in_kafkas_order() {
        let all = ["timestamp", "partition", "offset", "headers", "key"].map(|part| format!("print.{part}"));
        let properties: Vec<(&str, &str)> = all.iter().map(|key| (key.as_str(), "true")).collect();
        assert_eq!(printed(&properties), "CreateTime:1700000000000\tPartition:2\tOffset:7\th:1,h:null\tnull\thello\n");
    }
}
