//! Lines of JSON that are written with a schema, as Confluent's line readers do it.

use super::line::Line;
use crate::clients::registry::Registry;
use crate::connection::Properties;
use crate::failure::{Failure, While};
use ottla_client::data::Part;
use ottla_schema::Format;
use ottla_schema::client::{RULES_DISABLED, stored, write_id};
use ottla_schema::value::Codec;

/// The classes of the line readers.
pub(super) const READERS: [(&str, Format); 3] = [
    ("io.confluent.kafka.formatter.AvroMessageReader", Format::Avro),
    ("io.confluent.kafka.formatter.protobuf.ProtobufMessageReader", Format::Protobuf),
    ("io.confluent.kafka.formatter.json.JsonSchemaMessageReader", Format::Json),
];
/// The short names that the readers have for settings of the serializers.
const RENAMED: [(&str, &str); 2] = [("auto.register", "auto.register.schemas"), ("use.latest", "use.latest.version")];
/// The properties of the readers, each after `key.` or `value.`.
const OF_PART: [&str; 5] = ["schema", "schema.id", "schema.file", "refs", "serializer"];

/// The properties that name the schemas, before any is registered.
pub(super) struct Declared {
    format: Format,
    registry: Registry,
    properties: Properties,
    has_keys: bool,
}

/// How keys and values are written.
pub(super) struct Serializers {
    key: Serializer,
    value: Serializer,
}

enum Serializer {
    Text,
    Short,
    Integer,
    Long,
    Schema { id: i32, codec: Box<Codec> },
}

impl Declared {
    /// Takes its own properties out of those of a line reader.
    pub(super) fn take(format: Format, all: &mut Properties, of_client: &Properties) -> Result<Declared, Failure> {
        for (short, name) in RENAMED {
            if let Some(value) = all.remove(short) {
                all.insert(name.to_owned(), value);
            }
        }
        let is_own = |name: &str| {
            name.strip_prefix("key.").or(name.strip_prefix("value.")).is_some_and(|it| OF_PART.contains(&it))
        };
        let properties = all.extract_if(.., |name, _| is_own(name)).collect();
        let has_keys = all.get("parse.key").is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        Ok(Declared { format, registry: Registry::take(all, of_client)?, properties, has_keys })
    }

    /// Registers the schemas, or looks them up if the settings say so.
    pub(super) fn register(&self, topic: &str) -> Result<Serializers, Failure> {
        let class =
            self.properties.get("key.serializer").filter(|class| !class.starts_with("io.confluent.kafka.serializers."));
        let key = match class.map(|class| class.trim().trim_start_matches("org.apache.kafka.common.serialization.")) {
            None if self.has_keys => self.serializer(topic, Part::Key)?,
            None | Some("StringSerializer") => Serializer::Text,
            Some("ShortSerializer") => Serializer::Short,
            Some("IntegerSerializer") => Serializer::Integer,
            Some("LongSerializer") => Serializer::Long,
            Some(other) => {
                return Err(Failure::new(format!(
                    "the key.serializer {other} is not there; Kafka's for String, Short, Integer and Long are"
                )));
            }
        };
        Ok(Serializers { key, value: self.serializer(topic, Part::Value)? })
    }

    fn serializer(&self, topic: &str, part: Part) -> Result<Serializer, Failure> {
        let Registry { client, host, runtime } = &self.registry;
        let doing = || format!("use the {part} schema");
        let found =
            runtime.block_on(client.fetch_for_typed(host, topic, part, self.schema(topic, part)?)).during(doing)?;
        let refused = |rules| Failure::new(format!("{rules}; --property {RULES_DISABLED}=true writes without that"));
        found.contract.check_rules().map_err(refused)?;
        Ok(Serializer::Schema { id: found.id, codec: Box::new(Codec::new(found.schema).during(doing)?) })
    }

    fn schema(&self, topic: &str, part: Part) -> Result<stored::Schema, Failure> {
        let Registry { client, host, runtime } = &self.registry;
        let property = |name: &str| self.properties.get(&format!("{part}.{name}"));
        if let Some(id) = property("schema.id") {
            let doing = || format!("fetch the schema of {part}.schema.id={id}");
            return runtime
                .block_on(client.stored_in(host, (topic, part), id.trim().parse().during(doing)?))
                .during(doing);
        }
        let text = match (property("schema"), property("schema.file")) {
            (Some(text), _) => text.clone(),
            (None, Some(file)) => crate::text::read(file.as_ref())?,
            (None, None) => {
                return Err(Failure::new(format!(
                    "name the schema with --property {part}.schema, {part}.schema.id or {part}.schema.file"
                )));
            }
        };
        let references = serde_json::from_str(property("refs").map_or("[]", String::as_str));
        Ok(stored::Schema { format: self.format, text, references: references.during(|| format!("read {part}.refs"))? })
    }
}

impl Serializers {
    /// Replaces the typed key and value of a line by their bytes.
    pub(super) fn encode(&self, number: usize, line: Line) -> Result<Line, Failure> {
        let write = |serializer: &Serializer, part: Part, typed: Option<Vec<u8>>| {
            let written = typed.map_or(Ok(None), |typed| serializer.write(&String::from_utf8_lossy(&typed)));
            written.during(|| format!("write the {part} of line {number}"))
        };
        Ok(Line {
            key: write(&self.key, Part::Key, line.key)?,
            value: write(&self.value, Part::Value, line.value)?,
            ..line
        })
    }
}

impl Serializer {
    fn write(&self, typed: &str) -> Result<Option<Vec<u8>>, Box<dyn std::error::Error>> {
        Ok(Some(match self {
            Serializer::Text => typed.into(),
            Serializer::Short => typed.parse::<i16>()?.to_be_bytes().into(),
            Serializer::Integer => typed.parse::<i32>()?.to_be_bytes().into(),
            Serializer::Long => typed.parse::<i64>()?.to_be_bytes().into(),
            Serializer::Schema { id, codec } => {
                let value = serde_json::from_str(typed)?;
                let mut payload = Vec::new();
                codec.write(&value, &mut payload)?;
                let mut bytes = Vec::new();
                write_id(*id, &mut bytes);
                match codec.format() {
                    Format::Avro if value.is_null() => return Ok(None),
                    Format::Avro | Format::Protobuf => bytes.extend(payload),
                    // The codec has checked rounded numbers, so the typed digits are written instead.
                    Format::Json => {
                        bytes.extend(ottla_search::display::json_tokens(typed).flat_map(|at| typed[at].bytes()))
                    }
                }
                bytes
            }
        }))
    }
}
