//! Kafka's formatters by class name.

use super::format::RecordFormat;
use super::schemas::Schemas;
use crate::clients::Record;
use crate::output;
use ottla_messages::layout::{Kind, Layout};
use ottla_wire::ApiVersion;
use std::collections::BTreeMap;

/// What becomes of a record.
pub(crate) enum Formatter {
    /// Its parts are printed in a line.
    Line(RecordFormat),
    /// The same, and a line on standard error.
    Logged(RecordFormat),
    /// Nothing is printed.
    Nothing,
    /// It is a record of a coordinator, which is printed as JSON: those of a group of layouts, or only of some types.
    Coordinator { group: &'static str, types: &'static [i16] },
}

/// The class without which records are printed.
const DEFAULT: &str = "org.apache.kafka.tools.consumer.DefaultMessageFormatter";
/// Where the classes are or were.
const PACKAGES: [&str; 4] = [
    "org.apache.kafka.tools.consumer.group.share.",
    "org.apache.kafka.tools.consumer.",
    "kafka.coordinator.group.GroupMetadataManager$",
    "kafka.tools.",
];

/// Confluent's classes, which are the default one with its deserializers.
pub(super) const WITH_SCHEMAS: [&str; 3] = [
    "io.confluent.kafka.formatter.AvroMessageFormatter",
    "io.confluent.kafka.formatter.protobuf.ProtobufMessageFormatter",
    "io.confluent.kafka.formatter.json.JsonSchemaMessageFormatter",
];

impl Formatter {
    /// The formatter of a class name, or the default one.
    pub(super) fn new(
        class: Option<&str>,
        properties: &BTreeMap<String, String>,
        schemas: Option<Schemas>,
    ) -> Result<Formatter, String> {
        let class = class.filter(|class| !WITH_SCHEMAS.contains(class)).unwrap_or(DEFAULT);
        let name = PACKAGES.iter().find_map(|package| class.strip_prefix(package));
        let coordinator = |group, types| Ok(Formatter::Coordinator { group, types });
        match name.unwrap_or_default() {
            "DefaultMessageFormatter" => Ok(Formatter::Line(RecordFormat::new(properties, schemas)?)),
            "LoggingMessageFormatter" => Ok(Formatter::Logged(RecordFormat::new(properties, schemas)?)),
            "NoOpMessageFormatter" => Ok(Formatter::Nothing),
            "OffsetsMessageFormatter" => coordinator("group", &[0, 1]),
            "GroupMetadataMessageFormatter" => coordinator("group", &[2]),
            "TransactionLogMessageFormatter" => coordinator("transaction", &[]),
            "ShareGroupStateMessageFormatter" => coordinator("share", &[]),
            _ => Err(format!("the formatter {class} is not there; {DEFAULT} is")),
        }
    }

    /// Returns whether the last error was an outage of the registry, for which no record may be passed over.
    pub(crate) fn lacks_registry(&self) -> bool {
        let (Formatter::Line(format) | Formatter::Logged(format)) = self else { return false };
        format.schemas.as_ref().is_some_and(|schemas| schemas.is_unavailable.get())
    }

    /// Appends what is printed of the record to `out`; an error if it cannot be read.
    pub(crate) fn write(&self, record: &Record<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Formatter::Line(format) => format.write(record, out),
            Formatter::Logged(format) => {
                let text = |bytes: Option<&[u8]>| {
                    bytes.map_or_else(|| "null".to_owned(), |bytes| String::from_utf8_lossy(bytes).into_owned())
                };
                let (kind, time) = record.timestamp;
                output::note(format_args!("{kind}:{time}, key:{}, value:{}", text(record.key), text(record.value)));
                format.write(record, out)
            }
            Formatter::Nothing => Ok(()),
            Formatter::Coordinator { group, types } => {
                let shown = coordinator(group, types, record);
                let shown =
                    shown.map_err(|why| format!("Could not read record at offset {} due to: {why}", record.offset))?;
                out.extend_from_slice(shown.unwrap_or_default().as_bytes());
                Ok(())
            }
        }
    }
}

/// A record of a coordinator as JSON; None if it is of another type.
fn coordinator(group: &str, types: &[i16], record: &Record<'_>) -> Result<Option<String>, String> {
    let Some((kind, key)) = record.key.and_then(<[u8]>::split_first_chunk::<2>) else { return Ok(None) };
    let kind = i16::from_be_bytes(*kind);
    let layouts = (Layout::find(group, Kind::Key, kind), Layout::find(group, Kind::Value, kind));
    let (Some(key_layout), Some(value_layout)) = layouts else { return Ok(None) };
    if !types.is_empty() && !types.contains(&kind) {
        return Ok(None);
    }
    let key = key_layout.json(key, ApiVersion(0)).map_err(|error| error.to_string())?;
    let value = match record.value {
        None => "null".to_owned(),
        Some(value) => {
            let (version, value) = value.split_first_chunk::<2>().ok_or("the value has no version")?;
            let version = ApiVersion(i16::from_be_bytes(*version));
            if !value_layout.has(version) {
                return Err(format!("the value has the unknown version {}", version.0));
            }
            let data = value_layout.json(value, version).map_err(|error| error.to_string())?;
            format!("{{\"version\":{},\"data\":{data}}}", version.0)
        }
    };
    Ok(Some(format!("{{\"key\":{{\"type\":{kind},\"data\":{key}}},\"value\":{value}}}")))
}
