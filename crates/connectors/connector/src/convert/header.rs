//! Kafka's `SimpleHeaderConverter`: headers are text, and their type is inferred.

use super::{Class, ConvertError, Converter, ConverterClass, Encoded, Origin};
use crate::data::{Data, literal};

/// The default for headers. It converts no keys or values.
pub const SIMPLE_HEADER: ConverterClass =
    Class { name: "org.apache.kafka.connect.storage.SimpleHeaderConverter", rows: &[], make: |_| Ok(Box::new(Simple)) };

struct Simple;

impl Converter for Simple {
    fn encode(&mut self, _: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        if data.is_null() {
            return Ok(Encoded::Null);
        }
        match data.value.as_str() {
            Some(text) => out.extend_from_slice(text.as_bytes()),
            None => out.extend_from_slice(literal::write(data).as_bytes()),
        }
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, _: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        Ok(str::from_utf8(bytes).map_or_else(|_| bytes.to_vec().into(), literal::read))
    }
}
