//! Kafka's deserializers by class name: how the bytes of keys, values and headers become text.

use ottla_java::float;

/// The package of the classes.
const PACKAGE: &str = "org.apache.kafka.common.serialization.";

/// Confluent's classes. Each reads all three languages here.
pub(super) const WITH_SCHEMAS: [&str; 3] = [
    "io.confluent.kafka.serializers.KafkaAvroDeserializer",
    "io.confluent.kafka.serializers.protobuf.KafkaProtobufDeserializer",
    "io.confluent.kafka.serializers.json.KafkaJsonSchemaDeserializer",
];

/// How bytes are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Deserializer {
    /// As they are.
    Text,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Boolean,
    /// Letters as they are, other bytes as `\x00`.
    Bytes,
    /// There must be none.
    Void,
    /// With the schema that a key or value names.
    Schema,
}

/// The classes, less `Deserializer` at the end.
const CLASSES: [(&str, Deserializer); 12] = [
    ("String", Deserializer::Text),
    ("ByteArray", Deserializer::Text),
    ("ByteBuffer", Deserializer::Text),
    ("UUID", Deserializer::Text),
    ("Short", Deserializer::Short),
    ("Integer", Deserializer::Integer),
    ("Long", Deserializer::Long),
    ("Float", Deserializer::Float),
    ("Double", Deserializer::Double),
    ("Boolean", Deserializer::Boolean),
    ("Bytes", Deserializer::Bytes),
    ("Void", Deserializer::Void),
];

impl Deserializer {
    /// The deserializer of a class name.
    pub(super) fn of(class: &str) -> Result<Deserializer, String> {
        let class = class.trim();
        if WITH_SCHEMAS.contains(&class) {
            return Ok(Deserializer::Schema);
        }
        let name = class.strip_prefix(PACKAGE).and_then(|name| name.strip_suffix("Deserializer"));
        let found = CLASSES.iter().find(|(known, _)| name == Some(known));
        found.map(|(_, deserializer)| *deserializer).ok_or_else(|| {
            let known: Vec<&str> = CLASSES.iter().map(|(name, _)| *name).collect();
            format!("the deserializer {class} is not there; {PACKAGE}…Deserializer is for {}", known.join(", "))
        })
    }

    /// The text of a value, as Java prints it.
    pub(super) fn show(self, bytes: &[u8]) -> Result<Vec<u8>, String> {
        let text = match self {
            Deserializer::Text => return Ok(bytes.to_vec()),
            Deserializer::Short => i16::from_be_bytes(sized(bytes, "Short")?).to_string(),
            Deserializer::Integer => i32::from_be_bytes(sized(bytes, "Integer")?).to_string(),
            Deserializer::Long => i64::from_be_bytes(sized(bytes, "Long")?).to_string(),
            Deserializer::Float => float::text(f32::from_be_bytes(sized(bytes, "Float")?)),
            Deserializer::Double => float::text(f64::from_be_bytes(sized(bytes, "Double")?)),
            Deserializer::Boolean => match sized::<1>(bytes, "Boolean")? {
                [0] => "false".to_owned(),
                [1] => "true".to_owned(),
                [other] => return Err(format!("Unexpected byte received by BooleanDeserializer: {other}")),
            },
            Deserializer::Bytes => bytes.iter().map(|byte| escaped(*byte)).collect(),
            Deserializer::Schema => return Err("only keys and values can be read with a schema".to_owned()),
            Deserializer::Void => return Err("Data should be null for a VoidDeserializer.".to_owned()),
        };
        Ok(text.into_bytes())
    }
}

fn sized<const N: usize>(bytes: &[u8], name: &str) -> Result<[u8; N], String> {
    bytes.try_into().map_err(|_| format!("Size of data received by {name}Deserializer is not {N}"))
}

fn escaped(byte: u8) -> String {
    if (b' '..=b'~').contains(&byte) && byte != b'\\' { char::from(byte).to_string() } else { format!("\\x{byte:02X}") }
}

#[cfg(test)]
mod tests {
    use super::Deserializer;

    fn shown(class: &str, bytes: &[u8]) -> Result<String, String> {
        let deserializer = Deserializer::of(&format!("org.apache.kafka.common.serialization.{class}Deserializer"))?;
        Ok(String::from_utf8(deserializer.show(bytes)?).unwrap())
    }

    #[test]
    fn numbers_are_read_from_their_bytes() {
        assert_eq!(shown("Long", &42_i64.to_be_bytes()).unwrap(), "42");
        assert_eq!(shown("Integer", &(-1_i32).to_be_bytes()).unwrap(), "-1");
        assert_eq!(shown("Double", &1.5_f64.to_be_bytes()).unwrap(), "1.5");
        assert_eq!(shown("Float", &0.1_f32.to_be_bytes()).unwrap(), "0.1");
        assert_eq!(shown("Bytes", b"a\0").unwrap(), "a\\x00");
    }

    #[test]
    fn a_value_of_another_size_and_an_unknown_class_are_refused() {
        assert_eq!(shown("Long", b"four").unwrap_err(), "Size of data received by LongDeserializer is not 8");
        assert!(shown("Avro", b"").unwrap_err().contains("is not there"));
    }
}
