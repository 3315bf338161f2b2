//! The well-known messages for Connect's logical types.

use crate::convert::registry::exact::{MICRO_INSTANT, MICRO_TIME};
use crate::data::{Decimal, Logical, Value};
use jiff::Span;
use jiff::civil::Date;
use prost_reflect::{DynamicMessage, MessageDescriptor, Value as Field};

const EPOCH: Date = Date::constant(1970, 1, 1);
const NANOS_PER_MS: i32 = 1_000_000;

/// Returns the file and the name of the message for a logical type.
pub(super) fn message_for(logical: Logical) -> (&'static str, &'static str) {
    match logical {
        Logical::Decimal(_) => ("confluent/type/decimal.proto", "confluent.type.Decimal"),
        Logical::Date => ("google/type/date.proto", "google.type.Date"),
        Logical::Time => ("google/type/timeofday.proto", "google.type.TimeOfDay"),
        Logical::Timestamp => ("google/protobuf/timestamp.proto", "google.protobuf.Timestamp"),
    }
}

/// Returns the logical type of a message. A decimal gets `scale`.
pub(super) fn logical_of(message: &MessageDescriptor, scale: i32) -> Option<Logical> {
    let all = [Logical::Decimal(scale), Logical::Date, Logical::Time, Logical::Timestamp];
    all.into_iter().find(|logical| message_for(*logical).1 == message.full_name())
}

/// Returns the name under which a message is a number of microseconds.
pub(super) fn exact_name(message: &MessageDescriptor) -> Option<&'static str> {
    match logical_of(message, 0)? {
        Logical::Timestamp => Some(MICRO_INSTANT),
        Logical::Time => Some(MICRO_TIME),
        Logical::Decimal(_) | Logical::Date => None,
    }
}

/// Returns whether a message is one like `google.protobuf.Int32Value`.
pub(super) fn is_wrapper(message: &MessageDescriptor) -> bool {
    message.package_name() == "google.protobuf"
        && message.name().ends_with("Value")
        && message.get_field_by_name("value").is_some()
}

/// Returns the fields 1, 2 and so on of the message for a value.
pub(super) fn fields(logical: Logical, value: &Value) -> Option<Vec<Field>> {
    let small = || i32::try_from(value.as_i64()?).ok();
    Some(match logical {
        Logical::Decimal(_) => {
            let Value::Decimal(number) = value else { return None };
            vec![Field::Bytes(number.to_bytes().into()), Field::U32(number.precision()), Field::I32(number.scale())]
        }
        Logical::Date => {
            let date = EPOCH.checked_add(Span::new().try_days(small()?).ok()?).ok()?;
            [date.year().into(), date.month().into(), date.day().into()].map(Field::I32).into()
        }
        Logical::Time => {
            let ms = small()?;
            [ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000 * NANOS_PER_MS].map(Field::I32).into()
        }
        Logical::Timestamp => {
            let ms = value.as_i64()?;
            vec![Field::I64(ms.div_euclid(1000)), Field::I32(ms.rem_euclid(1000) as i32 * NANOS_PER_MS)]
        }
    })
}

/// Returns the value of such a message, unless it is out of range.
pub(super) fn value(logical: Logical, message: &DynamicMessage) -> Option<Value> {
    let small = |number| message.get_field_by_number(number)?.as_i32();
    let first = message.get_field_by_number(1)?;
    Some(match logical {
        Logical::Decimal(_) if first.as_bytes()?.is_empty() => Decimal::new(0, small(3)?).into(),
        Logical::Decimal(_) => Decimal::from_bytes(first.as_bytes()?, small(3)?).ok()?.into(),
        Logical::Date => {
            let date = Date::new(small(1)?.try_into().ok()?, small(2)?.try_into().ok()?, small(3)?.try_into().ok()?);
            Value::Date((date.ok()? - EPOCH).get_days())
        }
        Logical::Time => Value::Time(time(message, 1000)?.try_into().ok()?),
        Logical::Timestamp => Value::Timestamp(time(message, 1000)?),
    })
}

/// Returns a `Timestamp` or a `TimeOfDay` in fractions of a second, unless it is out of range.
pub(super) fn time(message: &DynamicMessage, per_second: i32) -> Option<i64> {
    let small = |number| message.get_field_by_number(number)?.as_i32();
    let joined = |seconds: i64, nanos: i32| {
        seconds.checked_mul(per_second.into())?.checked_add((nanos / (1000 * NANOS_PER_MS / per_second)).into())
    };
    match message.get_field_by_number(1)?.as_i64() {
        Some(seconds) => joined(seconds, small(2)?),
        None => {
            let seconds = [small(1)?, small(2)?, small(3)?].into_iter().fold(0, |sum, part| sum * 60 + i64::from(part));
            joined(seconds, small(4)?)
        }
    }
}
