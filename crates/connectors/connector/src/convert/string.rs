//! Kafka's `StringConverter`: any data is written as its text, and read as a string.

use super::{CONVERTER_TYPE, Class, ConvertError, Converter, ConverterClass, Encoded, Invalid, Origin};
use crate::data::{Data, Schema, Type, Value};
use crate::{Kind, Properties, Setting, Width};
use std::sync::Arc;

const ENCODING: Setting = Setting::new("converter.encoding", Kind::String, "UTF-8")
    .high()
    .form("", -1, Width::Medium, "Encoding")
    .doc("UTF-8, UTF-16, UTF-16BE, UTF-16LE, ISO-8859-1 or US-ASCII.");

pub(super) const CLASS: ConverterClass =
    Class { name: "org.apache.kafka.connect.storage.StringConverter", rows: &[CONVERTER_TYPE, ENCODING], make };

struct Strings {
    schema: Arc<Schema>,
    encoding: Encoding,
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    /// With a byte-order mark.
    Utf16,
    Utf16BigEndian,
    Utf16LittleEndian,
    /// One byte for each of the code points up to this one.
    UpTo(u8),
}

fn make(settings: &Properties) -> Result<Box<dyn Converter>, Invalid> {
    let name: String = ENCODING.field(settings)?;
    let encoding = match name.to_uppercase().replace(['-', '_'], "").as_str() {
        "UTF8" => Encoding::Utf8,
        "UTF16" => Encoding::Utf16,
        "UTF16BE" => Encoding::Utf16BigEndian,
        "UTF16LE" => Encoding::Utf16LittleEndian,
        "ISO88591" | "LATIN1" => Encoding::UpTo(0xff),
        "USASCII" | "ASCII" => Encoding::UpTo(0x7f),
        _ => return Err(Invalid::value(ENCODING.name, name, format!("Use {}", ENCODING.doc))),
    };
    Ok(Box::new(Strings { schema: Schema::of(Type::String).optional().into(), encoding }))
}

impl Converter for Strings {
    fn encode(&mut self, _: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        match &data.value {
            Value::Null => return Ok(Encoded::Null),
            Value::String(text) => self.encoding.write(text, out),
            _ => self.encoding.write(&data.to_string(), out),
        }
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, _: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        Ok(Data::new(self.schema.clone(), bytes.map_or(Value::Null, |bytes| Value::String(self.encoding.read(bytes)))))
    }
}

impl Encoding {
    fn write(self, text: &str, out: &mut Vec<u8>) {
        match self {
            Encoding::Utf8 => out.extend_from_slice(text.as_bytes()),
            Encoding::Utf16 if text.is_empty() => {}
            Encoding::Utf16 => out.extend([0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_be_bytes)),
            Encoding::Utf16BigEndian => out.extend(text.encode_utf16().flat_map(u16::to_be_bytes)),
            Encoding::Utf16LittleEndian => out.extend(text.encode_utf16().flat_map(u16::to_le_bytes)),
            Encoding::UpTo(max) => {
                out.extend(text.chars().map(|letter| if letter <= max.into() { letter as u8 } else { b'?' }))
            }
        }
    }

    /// Bytes that are no text become U+FFFD, as in Java.
    fn read(self, bytes: &[u8]) -> String {
        let wide = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
            let units: Vec<u16> = bytes.chunks(2).map(|pair| pair.try_into().map_or(0xfffd, unit)).collect();
            String::from_utf16_lossy(&units)
        };
        match (self, bytes) {
            (Encoding::Utf8, _) => crate::data::utf8_lossy(bytes),
            (Encoding::Utf16, [0xff, 0xfe, rest @ ..]) | (Encoding::Utf16LittleEndian, rest) => {
                wide(rest, u16::from_le_bytes)
            }
            (Encoding::Utf16, [0xfe, 0xff, rest @ ..] | rest) | (Encoding::Utf16BigEndian, rest) => {
                wide(rest, u16::from_be_bytes)
            }
            (Encoding::UpTo(max), _) => {
                bytes.iter().map(|byte| if *byte <= max { char::from(*byte) } else { '\u{fffd}' }).collect()
            }
        }
    }
}
