//! The converters for one type each: bytes as they are, booleans, and big-endian numbers.

use super::{CONVERTER_TYPE, Class, ConvertError, Converter, ConverterClass, Encoded, Invalid, Origin};
use crate::Properties;
use crate::data::{BadRecord, Data, Schema, Type, Value};
use std::sync::Arc;

struct Primitive(Arc<Schema>);

pub(super) const fn class(
    name: &'static str,
    make: fn(&Properties) -> Result<Box<dyn Converter>, Invalid>,
) -> ConverterClass {
    Class { name, rows: &[CONVERTER_TYPE], make }
}

pub(super) fn of(kind: Type) -> Box<dyn Converter> {
    Box::new(Primitive(Schema::of(kind).optional().into()))
}

impl Converter for Primitive {
    fn encode(&mut self, _: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        match (&self.0.kind, &data.value) {
            (_, Value::Null) => return Ok(Encoded::Null),
            (Type::Bytes, Value::Bytes(bytes)) => out.extend_from_slice(bytes),
            (Type::Boolean, Value::Boolean(flag)) => out.push(u8::from(*flag)),
            (Type::Int16, Value::Int16(number)) => out.extend(number.to_be_bytes()),
            (Type::Int32, Value::Int32(number)) => out.extend(number.to_be_bytes()),
            (Type::Int64, Value::Int64(number)) => out.extend(number.to_be_bytes()),
            (Type::Float32, Value::Float32(number)) => out.extend(number.to_be_bytes()),
            (Type::Float64, Value::Float64(number)) => out.extend(number.to_be_bytes()),
            (kind, value) => {
                return Err(BadRecord(format!("the converter takes {}, not {}", kind.name(), value.type_name())).into());
            }
        }
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, _: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        let value = match (&self.0.kind, bytes) {
            (_, None) => Value::Null,
            (Type::Boolean, Some([flag @ (0 | 1)])) => Value::Boolean(*flag == 1),
            (Type::Boolean, Some(_)) => return Err(BadRecord("a boolean is one byte, 0 or 1".into()).into()),
            (Type::Int16, Some(bytes)) => Value::Int16(i16::from_be_bytes(sized(bytes)?)),
            (Type::Int32, Some(bytes)) => Value::Int32(i32::from_be_bytes(sized(bytes)?)),
            (Type::Int64, Some(bytes)) => Value::Int64(i64::from_be_bytes(sized(bytes)?)),
            (Type::Float32, Some(bytes)) => Value::Float32(f32::from_be_bytes(sized(bytes)?)),
            (Type::Float64, Some(bytes)) => Value::Float64(f64::from_be_bytes(sized(bytes)?)),
            (_, Some(bytes)) => Value::Bytes(bytes.to_vec()),
        };
        Ok(Data::new(self.0.clone(), value))
    }
}

fn sized<const N: usize>(bytes: &[u8]) -> Result<[u8; N], BadRecord> {
    bytes.try_into().map_err(|_| BadRecord(format!("the number must have {N} bytes, not {}", bytes.len())))
}
