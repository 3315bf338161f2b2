//! Logical types: the dates, times, decimals and UUIDs that numbers and bytes stand for, in both directions.

use super::number::Number;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::Offset;
use num_bigint::BigInt;
use ottla_schema::avro::{Kind, Type};
use ottla_schema::value::calendar;
use serde_json::Value;

const MICRO: i128 = 1000;
const MILLI: i128 = 1_000_000;
pub(super) const SECOND: i128 = 1_000_000_000;
const DAY: i128 = 86_400 * SECOND;
/// The time to print a decimal grows with the square of its length, and each digit of its scale takes memory.
const DECIMAL_BYTES_MAX: usize = 256;
pub(crate) const SCALE_MAX: usize = 128;

/// The values of Avro's `logicalType`, and those of `connect.name` that Debezium writes instead.
const CLOCKS: [(&str, Dial, i128); 16] = [
    ("date", Dial::Date, DAY),
    ("time-millis", Dial::Time, MILLI),
    ("time-micros", Dial::Time, MICRO),
    ("timestamp-millis", Dial::Instant, MILLI),
    ("timestamp-micros", Dial::Instant, MICRO),
    ("timestamp-nanos", Dial::Instant, 1),
    ("local-timestamp-millis", Dial::Local, MILLI),
    ("local-timestamp-micros", Dial::Local, MICRO),
    ("local-timestamp-nanos", Dial::Local, 1),
    ("io.debezium.time.Date", Dial::Date, DAY),
    ("io.debezium.time.Time", Dial::Time, MILLI),
    ("io.debezium.time.MicroTime", Dial::Time, MICRO),
    ("io.debezium.time.NanoTime", Dial::Time, 1),
    ("io.debezium.time.Timestamp", Dial::Local, MILLI),
    ("io.debezium.time.MicroTimestamp", Dial::Local, MICRO),
    ("io.debezium.time.NanoTimestamp", Dial::Local, 1),
];

/// What a number of time units stands for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Dial {
    Date,
    /// A time of day.
    Time,
    Instant,
    /// A date and a time without a zone.
    Local,
}

/// A type that counts units of time since 1970, or since midnight.
#[derive(Clone, Copy)]
pub(crate) struct Clock {
    pub(crate) dial: Dial,
    unit_ns: i128,
}

/// A decimal type of Avro.
#[derive(Clone, Copy)]
pub(crate) struct Decimal {
    pub(crate) precision: usize,
    pub(crate) scale: usize,
}

impl Clock {
    /// Returns the clock that counts nanoseconds.
    pub(crate) const fn exact(dial: Dial) -> Clock {
        Clock { dial, unit_ns: 1 }
    }

    /// Returns the clock of an Avro type.
    pub(crate) fn of(of: &Type) -> Option<Clock> {
        let name = of.properties.get("logicalType").or_else(|| of.properties.get("connect.name"))?;
        let (_, dial, unit_ns) = CLOCKS.iter().find(|(own, ..)| name == own)?;
        matches!(of.kind, Kind::Int | Kind::Long).then_some(Clock { dial: *dial, unit_ns: *unit_ns })
    }

    /// Returns the text of ISO 8601, or None outside of the years 0 to 9999 or of a day.
    pub(crate) fn text(self, units: i128) -> Option<String> {
        let nanos = units.checked_mul(self.unit_ns)?;
        let whole_seconds = nanos.checked_sub(nanos.rem_euclid(SECOND))?;
        let at = calendar::clocks_at(whole_seconds, Offset::UTC).filter(|at| at.year() >= 0)?;
        let fraction = format!("{:09}", nanos.rem_euclid(SECOND));
        let fraction = &fraction[..fraction.trim_end_matches('0').len().next_multiple_of(3)];
        let time = format!("{}{}{fraction}", at.time(), if fraction.is_empty() { "" } else { "." });
        match self.dial {
            Dial::Date => Some(at.date().to_string()),
            Dial::Time => (0..DAY).contains(&nanos).then_some(time),
            Dial::Instant => Some(format!("{}T{time}Z", at.date())),
            Dial::Local => Some(format!("{}T{time}", at.date())),
        }
    }

    /// Returns the units that a text stands for. None if the text has more than the type can store.
    pub(crate) fn units(self, text: &str) -> Option<i128> {
        let instant = calendar::parse_instant(text);
        let local = match self.dial {
            Dial::Instant => return self.count(instant?),
            Dial::Date => text.parse::<Date>().ok().filter(|date| date.to_string() == text)?.into(),
            Dial::Time if text.contains(['-', '+']) => return None,
            Dial::Time => Date::constant(1970, 1, 1).to_datetime(text.parse::<Time>().ok()?),
            Dial::Local => text.parse::<DateTime>().ok().filter(|_| instant.is_none())?,
        };
        self.count(calendar::nanos_at(local, Offset::UTC))
    }

    /// Returns a value of this type near `now`, in ms since 1970.
    pub(crate) fn example(self, now_ms: i64) -> String {
        let nanos = i128::from(now_ms / 1000) * SECOND;
        let nanos = if self.dial == Dial::Time { nanos % DAY } else { nanos };
        self.text(nanos / self.unit_ns).unwrap_or_default()
    }

    /// Returns what a person has to type.
    pub(crate) fn expectation(self) -> String {
        let noun = match self.dial {
            Dial::Date => "a date",
            Dial::Time => "a time of day",
            Dial::Instant => "a timestamp with a zone",
            Dial::Local => "a timestamp without a zone",
        };
        let precision = match self.unit_ns {
            MILLI => ", exact to a millisecond at most",
            MICRO => ", exact to a microsecond at most",
            _ => "",
        };
        format!("{noun} such as \"{}\"{precision}", self.example(1_797_994_637_000))
    }

    fn count(self, nanos: i128) -> Option<i128> {
        (nanos % self.unit_ns == 0).then_some(nanos / self.unit_ns)
    }
}

/// Returns the nanoseconds of a date or a timestamp, in UTC if it has no zone, or those of a time of day.
pub(crate) fn moment(text: &str) -> Option<i128> {
    [Dial::Instant, Dial::Local, Dial::Time].into_iter().find_map(|dial| Clock::exact(dial).units(text))
}

impl Decimal {
    pub(crate) fn of(of: &Type) -> Option<Decimal> {
        let size = |name| of.properties.get(name).and_then(Value::as_u64).and_then(|size| size.try_into().ok());
        of.properties.get("logicalType").filter(|name| *name == "decimal")?;
        let scale = Some(size("scale").unwrap_or(0)).filter(|scale| *scale <= SCALE_MAX)?;
        Some(Decimal { precision: size("precision").unwrap_or(usize::MAX), scale })
    }

    /// Returns the number whose unscaled value is `bytes` in two's complement.
    pub(crate) fn number(self, bytes: &[u8]) -> Option<Number> {
        let unscaled = || BigInt::from_signed_bytes_be(bytes).to_string();
        (1..=DECIMAL_BYTES_MAX).contains(&bytes.len()).then(|| Number::decimal(&unscaled(), self.scale))
    }

    /// Returns the shortest bytes of a number, or None if it would have to be rounded.
    pub(crate) fn bytes(self, number: &Number) -> Option<Vec<u8>> {
        let unscaled = number.unscaled(self.scale).filter(|it| it.trim_start_matches('-').len() <= self.precision)?;
        Some(unscaled.parse::<BigInt>().ok()?.to_signed_bytes_be())
    }
}

pub(crate) fn is_uuid(of: &Type) -> bool {
    of.properties.get("logicalType").is_some_and(|name| name == "uuid")
}

/// Returns the text of 16 bytes.
pub(crate) fn uuid_text(bytes: &[u8]) -> Option<String> {
    let digits = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
    Some([0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-"))
}

pub(crate) fn uuid_bytes(text: &str) -> Option<[u8; 16]> {
    let bytes = u128::from_str_radix(&text.replace('-', ""), 16).ok()?.to_be_bytes();
    uuid_text(&bytes)?.eq_ignore_ascii_case(text).then_some(bytes)
}
