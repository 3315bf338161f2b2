//! Writes the columns of a key or a value.

use super::connect::{check_export, connect_schema, export, import};
use super::encoding::{PartLayout, RecordFormat};
use super::fields::FieldMatch;
use super::objects::ObjectWriter;
use super::registry::{CodecError, SchemaStore, parsed};
use super::{delimited, kafka};
use crate::types::{SqlType, bad, cast, decimal};
use ottla_client::data::Part;
use ottla_connector::convert::payload::PayloadWriter;
use ottla_connector::data::json::{Format, in_field};
use ottla_connector::{Data, Schema, Value};
use ottla_schema::client::{SchemaId, write_id};
use std::borrow::Cow;
use std::sync::Arc;

pub(crate) struct PartWriter {
    layout: PartLayout,
    /// The type of the whole key or value.
    of: SqlType,
    has_decimals: bool,
    /// Whether it is plain JSON with numbers that may or may not have a fraction.
    has_open_scales: bool,
    /// The types of the columns, if some are written as others.
    unwritten: Option<Vec<SqlType>>,
    /// What stands before the payload in an envelope.
    envelope: Option<Vec<u8>>,
    /// The schema that the bytes follow.
    schema: Arc<Schema>,
    payload: Option<Box<dyn PayloadWriter>>,
    /// None unless the columns are fields of the payload.
    fields: Option<FieldMatch>,
    /// None unless they are members of plain JSON.
    members: Option<ObjectWriter>,
}

impl PartWriter {
    /// Fetches the schema of the layout, and checks that it holds all columns.
    pub(crate) fn new(
        at: (&str, Part),
        layout: &PartLayout,
        schemas: &dyn SchemaStore,
    ) -> Result<PartWriter, CodecError> {
        let written = layout.written();
        // A key may come from a finer time than its format holds.
        let given = layout.columns.iter().map(|(_, of)| if at.1 == Part::Key { of.fractional() } else { of.clone() });
        let unwritten =
            Some(Vec::from_iter(given)).filter(|all| !all.iter().eq(written.columns.iter().map(|(_, of)| of)));
        let layout = &written;
        let of = layout.whole_type();
        let encoding = &layout.encoding;
        let has_open_scales = encoding.format.has_fractions() && of.contains(has_open_scale);
        let as_decimal =
            |of: &SqlType| if has_open_scales && has_open_scale(of) { SqlType::decimal(0, 0) } else { of.clone() };
        let mut schema = Arc::new(connect_schema(&of.with_leaves(&as_decimal), None));
        let mut payload = None;
        if !layout.columns.is_empty() && (encoding.format.has_registry() || encoding.format.is_always_wrapped()) {
            let fetch = || match encoding.schema_id {
                Some(id) => schemas.by_id(at, SchemaId::Number(id)),
                None if encoding.format.has_registry() => Err(bad("no schema is registered for it").into()),
                None => parsed(&layout.definition()?),
            };
            let (format, name) = (encoding.writing_format()?, encoding.full_name.as_deref());
            schema = format.reader(fetch()?)?.schema(name)?.unwrap_or(schema);
            check_export(&of, &schema)?;
            payload = Some(format.writer(fetch()?, name)?);
        }
        let has_decimals = of.contains(|of| matches!(of, SqlType::Decimal { .. }));
        let fields = FieldMatch::of(&schema, &layout.columns).filter(|_| encoding.is_wrapped && payload.is_some());
        let members =
            (encoding.is_wrapped && encoding.format == RecordFormat::Json).then(|| ObjectWriter::new(&schema));
        let mut envelope = (encoding.format == RecordFormat::ConnectJson).then(|| br#"{"schema":"#.to_vec());
        if let Some(start) = &mut envelope {
            Format::PLAIN.write_schema(&schema, start)?;
            start.extend(br#","payload":"#);
        }
        Ok(PartWriter {
            layout: layout.clone(),
            of,
            has_decimals,
            has_open_scales,
            unwritten,
            envelope,
            schema,
            payload,
            fields,
            members,
        })
    }

    /// Returns the bytes of a value for each column, or None if they stand for null.
    pub(crate) fn write(&self, values: &[Value]) -> Result<Option<Vec<u8>>, CodecError> {
        self.write_in(values, Vec::new())
    }

    /// Like `write`, in the memory of `out`.
    pub(crate) fn write_in(&self, values: &[Value], mut out: Vec<u8>) -> Result<Option<Vec<u8>>, CodecError> {
        out.clear();
        let PartLayout { encoding, columns } = &self.layout;
        if columns.is_empty() || !encoding.is_wrapped && matches!(values, [] | [.., Value::Null]) {
            return Ok(None);
        }
        let mut values = Cow::Borrowed(values);
        for (at, from) in self.unwritten.iter().flatten().enumerate() {
            values.to_mut()[at] = cast(&values[at], from, &columns[at].1)?;
        }
        // A sum or a rounded number may have outgrown its type, and no reader would accept it.
        if self.has_decimals && !values.iter().zip(columns).all(|(value, (_, of))| is_in_type(value, of)) {
            for (value, (name, of)) in values.to_mut().iter_mut().zip(columns) {
                let named = |why| if encoding.is_wrapped { in_field(name, &why) } else { why };
                *value = import(std::mem::take(value), None, of).map_err(named)?;
            }
        }
        if self.has_open_scales {
            values.to_mut().iter_mut().zip(columns).for_each(|(value, (_, of))| make_decimals(value, of));
        }
        let last = values.last().unwrap_or(&Value::Null);
        if encoding.format == RecordFormat::Kafka {
            return Ok((*last != Value::Null).then(|| kafka::write(last, &mut out).map(|()| out)).transpose()?);
        }
        match (&self.payload, &self.members) {
            (Some(payload), _) => {
                let whole = match &self.fields {
                    Some(fields) => fields.export(&values, columns)?,
                    None if encoding.is_wrapped => export(Value::Struct(values.to_vec()), &self.of, &self.schema)?,
                    None => export(last.clone(), &self.of, &self.schema)?,
                };
                encoding.schema_id.into_iter().for_each(|id| write_id(id, &mut out));
                payload.encode(&Data::new(self.schema.clone(), whole), &mut out)?;
                out.drain(..usize::from(encoding.format == RecordFormat::PlainProtobuf));
            }
            (None, Some(members)) => members.write(&self.schema, &values, &mut out)?,
            (None, None) if let Some(start) = &self.envelope => {
                let whole = if encoding.is_wrapped { Value::Struct(values.to_vec()) } else { last.clone() };
                out.extend(start);
                Format::PLAIN.write(Some(&self.schema), &export(whole, &self.of, &self.schema)?, &mut out)?;
                out.push(b'}');
            }
            (None, None) if encoding.format == RecordFormat::Delimited => {
                out = delimited::line(&values, encoding.delimiter).into()
            }
            (None, None) => Format::PLAIN.write(Some(&self.schema), last, &mut out)?,
        }
        Ok(Some(out))
    }
}

/// Returns true only if [`import`] would leave a value as it is.
fn is_in_type(value: &Value, of: &SqlType) -> bool {
    match (value, of) {
        (Value::Decimal(number), SqlType::Decimal { precision, scale }) => {
            number.scale() == scale.cast_signed() && number.precision() <= *precision
        }
        (Value::Null, _) | (Value::Int64(_), SqlType::BigInt) | (Value::Int32(_), SqlType::Integer) => true,
        (Value::Timestamp(_), _) => of.is_timestamp(),
        (Value::String(_), _) => of.is_text(),
        _ => false,
    }
}

fn has_open_scale(of: &SqlType) -> bool {
    of.is_fractional() || of.has_any_scale()
}

/// Turns the whole values of such types into decimals, which plain JSON writes with their own digits. A schema has one kind of value.
fn make_decimals(value: &mut Value, of: &SqlType) {
    match (&mut *value, of) {
        (Value::Array(items), SqlType::Array(of)) => items.iter_mut().for_each(|item| make_decimals(item, of)),
        (Value::Struct(all), SqlType::Struct(fields)) => {
            all.iter_mut().zip(fields).for_each(|(it, (_, of))| make_decimals(it, of))
        }
        (Value::Map(entries), SqlType::Map(keys, values)) => {
            for (key, value) in entries {
                make_decimals(key, keys);
                make_decimals(value, values);
            }
        }
        _ if has_open_scale(of) => *value = decimal::of_value(value).map_or(Value::Null, Value::from),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::{SqlType, Value, import, is_in_type};
    use ottla_connector::data::Decimal;

    #[test]
    fn value_in_its_type_is_imported_as_it_is() {
        let decimals =
            [(999, 1), (9999, 1), (99, 0), (99, 2)].map(|(digits, scale)| Decimal::new(digits, scale).into());
        let others =
            [Value::Null, Value::Int32(1), Value::Int64(1), Value::Timestamp(1), Value::String("1".to_owned())];
        let types = [
            SqlType::decimal(2, 1),
            SqlType::Integer,
            SqlType::BigInt,
            SqlType::Timestamp,
            SqlType::Instant,
            SqlType::String,
        ];
        let pairs = decimals.iter().chain(&others).flat_map(|value| types.iter().map(move |of| (value, of)));

        let kept = Vec::from_iter(pairs.filter(|(value, of)| is_in_type(value, of)));

        assert_eq!(kept.len(), types.len() + 6);
        assert!(kept.into_iter().all(|(value, of)| import(value.clone(), None, of).as_ref() == Ok(value)));
    }
}
