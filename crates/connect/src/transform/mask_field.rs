//! `MaskField`: replaces fields by the zero of their type, or by a given value.

use super::fields::{Fields, Nulls, USE_DEFAULTS, require_items};
use super::{Build, Side, Transform, cast, replacing};
use crate::data::{BadRecord, Data, Decimal, Type, Value};
use crate::{Kind, Setting, Valid, settings};
use ottla_connector::class::Invalid;

settings! { pub(super) struct MaskField {
    fields: Vec<String> = Setting::new("fields", Kind::List, "").required().high().doc("Fields to mask."),
    replacement: Option<String> = Setting::new("replacement", Kind::String, "").null().valid(Valid::NotEmpty).low()
        .doc("New value of the fields, which must then be strings or numbers."),
    nulls: Nulls = USE_DEFAULTS,
} }

impl Build for MaskField {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        require_items("fields", &self.fields)?;
        Ok(replacing(side, move |data| {
            let schema = data.schema.clone();
            let mut fields = Fields::open(data, self.nulls, "mask fields")?;
            for name in &self.fields {
                fields
                    .change(name, |data| Ok(Data { value: mask(&data.value, self.replacement.as_deref())?, ..data }))?;
            }
            Ok(Data { schema, ..fields.close() })
        }))
    }
}

fn mask(value: &Value, replacement: Option<&str>) -> Result<Value, BadRecord> {
    let number = replacement.unwrap_or("0");
    let masked = match (value, replacement) {
        (Value::Null, _) => Some(Value::Null),
        (Value::String(_), _) => Some(Value::String(replacement.unwrap_or_default().to_owned())),
        (Value::Decimal(_), _) => number.parse::<Decimal>().ok().map(Value::from),
        (Value::Array(_), None) => Some(Value::Array(Vec::new())),
        (Value::Map(_), None) => Some(Value::Map(Vec::new())),
        (Value::Date(_), None) => Some(Value::Date(0)),
        (Value::Time(_), None) => Some(Value::Time(0)),
        (Value::Timestamp(_), None) => Some(Value::Timestamp(0)),
        (Value::Boolean(_), Some(_)) => None,
        _ => Type::primitive(value.type_name()).and_then(|kind| cast::parse(number, &kind)),
    };
    let how = if replacement.is_some() { " with custom replacement" } else { "" };
    masked.ok_or_else(|| BadRecord(format!("Cannot mask value of type {}{how}", value.type_name())))
}
