//! `Cast`: changes the type of fields or of the whole key or value, with Java's rules for narrowing.

use super::fields::{Fields, Nulls, USE_DEFAULTS, require_items};
use super::{Build, Side, Transform, replacing};
use crate::data::{BadRecord, Data, Schema, Type, Value, literal};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;

settings! { pub(super) struct Cast {
    spec: Vec<String> = Setting::new("spec", Kind::List, "").required().high()
        .doc("Pairs `field:type`, or one type for the whole: int8 to int64, float32, float64, boolean, string."),
    nulls: Nulls = USE_DEFAULTS,
} }

impl Build for Cast {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        require_items("spec", &self.spec)?;
        if let [name] = &self.spec[..]
            && !name.contains(':')
        {
            let kind = target(name)?;
            return Ok(replacing(side, move |data| {
                if data.is_null() { Ok(data) } else { cast(data, &kind, |schema| schema.retyped(kind.clone())) }
            }));
        }
        let mut casts = Vec::new();
        for pair in &self.spec {
            let (field, name) = pair
                .split_once(':')
                .ok_or_else(|| Invalid::value("spec", pair, "A type without a field must stand alone"))?;
            casts.push((field.trim().to_owned(), target(name)?));
        }
        Ok(replacing(side, move |data| {
            if data.is_null() {
                return Ok(data);
            }
            let mut fields = Fields::open(data, self.nulls, "cast types")?;
            for (name, kind) in &casts {
                fields.change(name, |data| cast(data, kind, |_| Schema::of(kind.clone())))?;
            }
            Ok(fields.close_as_opened())
        }))
    }
}

fn target(name: &str) -> Result<Type, Invalid> {
    let kind = Type::primitive(&name.trim().to_lowercase().replace("float32", "float").replace("float64", "double"));
    let remedy = "Use int8, int16, int32, int64, float32, float64, boolean or string";
    kind.filter(|kind| *kind != Type::Bytes).ok_or_else(|| Invalid::value("spec", name, remedy))
}

/// `base` returns the new schema, which then gets the old one's default and optionality.
fn cast(data: Data, kind: &Type, base: impl Fn(&Schema) -> Schema) -> Result<Data, BadRecord> {
    let value = convert(data.value, kind)?;
    let Some(old) = data.schema else { return Ok(value.into()) };
    let base = if old.logical().is_some() { Schema::of(kind.clone()) } else { base(&old) };
    Ok(Data::new(Schema { is_optional: old.is_optional, default: convert(old.default.clone(), kind)?, ..base }, value))
}

fn convert(value: Value, kind: &Type) -> Result<Value, BadRecord> {
    let from = value.type_name();
    let converted = match (value, kind) {
        (Value::Null, _) => Some(Value::Null),
        (Value::Array(_) | Value::Map(_) | Value::Struct(_), _) => None,
        (value, Type::String) => Some(Value::String(literal::write(&value.into()))),
        (Value::String(text), _) => parse(&text, kind),
        (value, _) => narrow(&value, kind),
    };
    converted.ok_or_else(|| BadRecord(format!("this {from} cannot be cast to {}", kind.name())))
}

/// Reads text as a number or a boolean.
pub(super) fn parse(text: &str, kind: &Type) -> Option<Value> {
    match kind {
        Type::Boolean => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
        Type::Int8 => text.parse().ok().map(Value::Int8),
        Type::Int16 => text.parse().ok().map(Value::Int16),
        Type::Int32 => text.parse().ok().map(Value::Int32),
        Type::Int64 => text.parse().ok().map(Value::Int64),
        Type::Float32 => text.trim().parse().ok().map(Value::Float32),
        Type::Float64 => text.trim().parse().ok().map(Value::Float64),
        Type::String | Type::Bytes | Type::Array(_) | Type::Map(..) | Type::Struct(_) => None,
    }
}

/// Integers lose their high bits. Fractions are first limited to 32 or 64 bits.
fn narrow(value: &Value, kind: &Type) -> Option<Value> {
    let fraction = |number: f64| (number as i32, number as i64, number);
    let (int, long, double) = match value {
        Value::Boolean(flag) => fraction(f64::from(*flag)),
        Value::Float32(number) => fraction(f64::from(*number)),
        Value::Float64(number) => fraction(*number),
        Value::Decimal(number) => (number.wrapped() as i32, number.wrapped(), number.to_string().parse().ok()?),
        _ => value.as_i64().map(|number| (number as i32, number, number as f64))?,
    };
    match kind {
        Type::Boolean => Some(Value::Boolean(long != 0)),
        Type::Int8 => Some(Value::Int8(int as i8)),
        Type::Int16 => Some(Value::Int16(int as i16)),
        Type::Int32 => Some(Value::Int32(int)),
        Type::Int64 => Some(Value::Int64(long)),
        Type::Float32 => Some(Value::Float32(double as f32)),
        Type::Float64 => Some(Value::Float64(double)),
        Type::String | Type::Bytes | Type::Array(_) | Type::Map(..) | Type::Struct(_) => None,
    }
}
