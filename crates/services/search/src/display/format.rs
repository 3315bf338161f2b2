//! The formats that a person can choose for keys and values.

use crate::error::InputError;
use crate::value::{json, message_pack};
use serde::de::IgnoredAny;

/// How bytes are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Format {
    /// By the bytes themselves. Only this format reads schema ids and the records of Kafka's internal topics.
    #[default]
    Detect,
    /// A JSON document.
    Json,
    /// UTF-8 text.
    Text,
    /// 4 bytes, as Kafka's `IntegerSerializer` writes them.
    Int,
    /// 8 bytes, as Kafka's `LongSerializer` writes them.
    Long,
    /// 8 bytes, as Kafka's `DoubleSerializer` writes them.
    Double,
    /// Protobuf without a schema.
    Protobuf,
    /// MessagePack.
    MessagePack,
    /// Hexadecimal bytes.
    Bytes,
}

impl Format {
    /// Each format with its name in a URL and its label.
    pub const ALL: [(Format, &str, &str); 9] = [
        (Format::Detect, "", "detected"),
        (Format::Json, "json", "JSON"),
        (Format::Text, "text", "text"),
        (Format::Int, "int", "32-bit integer"),
        (Format::Long, "long", "64-bit integer"),
        (Format::Double, "double", "64-bit float"),
        (Format::Protobuf, "protobuf", "Protobuf without schema"),
        (Format::MessagePack, "msgpack", "MessagePack"),
        (Format::Bytes, "bytes", "bytes"),
    ];

    /// Returns the format with this name in a URL.
    pub fn named(name: &str) -> Result<Format, InputError> {
        let found = Format::ALL.iter().find(|(_, own, _)| *own == name).map(|(format, ..)| *format);
        found.ok_or_else(|| InputError::UnknownFormat(name.to_owned()))
    }

    /// Returns its name for people.
    pub fn label(self) -> &'static str {
        Format::ALL.iter().find(|(format, ..)| *format == self).map_or("", |(.., label)| label)
    }

    /// Returns the bytes of a key or value that a person has typed. Bytes and Protobuf are typed in hexadecimal,
    /// and MessagePack as JSON.
    pub fn encode(self, typed: &str) -> Result<Vec<u8>, InputError> {
        let word = typed.trim();
        let bytes = match self {
            Format::Detect | Format::Text => Some(typed.into()),
            Format::Json => {
                serde_json::from_str::<IgnoredAny>(typed).map_err(|error| InputError::NotJson(error.to_string()))?;
                Some(typed.into())
            }
            Format::MessagePack => {
                let tree = json::read(typed).map_err(InputError::NotJson)?;
                let too_large = |number| InputError::NotNumber { typed: format!("{number}"), kind: "64-bit number" };
                return message_pack::write(&tree).map_err(too_large);
            }
            Format::Int => word.parse().ok().map(|number: i32| number.to_be_bytes().into()),
            Format::Long => word.parse().ok().map(|number: i64| number.to_be_bytes().into()),
            Format::Double => {
                // A number that is too large would become infinite.
                let fits = |number: &f64| number.is_finite() || !word.contains(char::is_numeric);
                word.parse().ok().filter(fits).map(|number| number.to_be_bytes().into())
            }
            Format::Protobuf | Format::Bytes => {
                return from_hex(word).ok_or(InputError::NotHexadecimal);
            }
        };
        bytes.ok_or_else(|| InputError::NotNumber { typed: word.to_owned(), kind: self.label() })
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digits: Vec<u32> = text
        .chars()
        .filter(|letter| !letter.is_whitespace())
        .map(|letter| letter.to_digit(16))
        .collect::<Option<_>>()?;
    digits.chunks(2).map(|pair| u8::try_from(pair.first()? * 16 + pair.get(1)?).ok()).collect()
}
