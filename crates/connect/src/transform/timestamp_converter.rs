//! `TimestampConverter`: converts between text, Unix time and Connect's dates and times.

use super::fields::{Fields, Nulls, USE_DEFAULTS};
use super::{Build, Side, Transform, replacing};
use crate::data::date;
use crate::data::{BadRecord, Data, Logical, Schema, Type, Value};
use crate::{Kind, Setting, Valid, settings};
use ottla_connector::class::Invalid;
use ottla_java::date::DateFormat;
use std::sync::Arc;

const MS_NS: i128 = 1_000_000;

settings! { pub(super) struct TimestampConverter {
    field: String = Setting::new("field", Kind::String, "").high().doc("Field to convert; empty for the whole."),
    target: String = Setting::new("target.type", Kind::String, "").required().high()
        .valid(Valid::OneOf(&["string", "unix", "Date", "Time", "Timestamp"])).doc("Type of the result."),
    format: String = Setting::new("format", Kind::String, "").doc("Pattern of Java's SimpleDateFormat for strings."),
    precision: String = Setting::new("unix.precision", Kind::String, "milliseconds").low()
        .valid(Valid::OneOf(&["nanoseconds", "microseconds", "milliseconds", "seconds"])).doc("Unit of Unix time."),
    nulls: Nulls = USE_DEFAULTS,
} }

struct Conversion {
    settings: TimestampConverter,
    format: DateFormat,
    unit_ns: i128,
    required: Arc<Schema>,
    optional: Arc<Schema>,
}

impl Build for TimestampConverter {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        let format = DateFormat::new(&self.format).map_err(|why| Invalid::value("format", &self.format, why))?;
        let schema = match self.target.as_str() {
            "string" if self.format.is_empty() => return Err(Invalid::value("format", "", "A string needs a format")),
            "string" => Schema::of(Type::String),
            "unix" => Schema::of(Type::Int64),
            "Date" => Logical::Date.into(),
            "Time" => Logical::Time.into(),
            _ => Logical::Timestamp.into(),
        };
        let unit_ns = match self.precision.as_str() {
            "nanoseconds" => 1,
            "microseconds" => 1000,
            "milliseconds" => MS_NS,
            _ => 1000 * MS_NS,
        };
        let conversion = Conversion {
            settings: self,
            format,
            unit_ns,
            optional: schema.clone().optional().into(),
            required: schema.into(),
        };
        Ok(replacing(side, move |data| conversion.apply(data)))
    }
}

impl Conversion {
    fn apply(&self, data: Data) -> Result<Data, BadRecord> {
        if self.settings.field.is_empty() {
            return self.convert(&data);
        }
        let is_null = data.is_null();
        let mut fields = if is_null {
            Fields::of(data, Nulls::Keep)
        } else {
            Fields::open(data, self.settings.nulls, "converting timestamp formats")?
        };
        fields.change(&self.settings.field, |data| self.convert(&data))?;
        let data = fields.close_as_opened();
        Ok(if is_null { Data { value: Value::Null, ..data } } else { data })
    }

    fn convert(&self, data: &Data) -> Result<Data, BadRecord> {
        let schema =
            data.schema.as_ref().map(|old| if old.is_optional { &self.optional } else { &self.required }).cloned();
        let ms = match &data.value {
            Value::Null => return Ok(Data { schema, value: Value::Null }),
            Value::Int64(units) => Some(rescale(*units, self.unit_ns, MS_NS)),
            Value::String(text) if !self.settings.format.is_empty() => self.format.parse(text),
            other => date::instant(other),
        };
        let unreadable = || {
            BadRecord(format!(
                "Could not parse timestamp: the {} does not match pattern ({})",
                data.value.type_name(),
                self.settings.format
            ))
        };
        let ms = ms.ok_or_else(unreadable)?;
        let value = match self.required.logical() {
            Some(logical) => date::at(ms, logical),
            None if self.required.kind == Type::String => self.format.format(ms).map(Value::String),
            None => Some(Value::Int64(rescale(ms, MS_NS, self.unit_ns))),
        };
        let value = value.ok_or_else(|| BadRecord("the time is beyond the year 9999; check unix.precision".into()))?;
        Ok(Data { schema, value })
    }
}

fn rescale(time: i64, from_ns: i128, to_ns: i128) -> i64 {
    (i128::from(time) * from_ns / to_ns).clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
