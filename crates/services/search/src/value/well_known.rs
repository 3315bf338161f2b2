//! The messages of Protobuf that stand for a timestamp, a date, a time of day or a decimal.

use super::logical::{Clock, Decimal, Dial, SCALE_MAX, SECOND};
use super::number::Number;
use super::tree::Tree;
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::civil::{Date, Time};
use prost_reflect::MessageDescriptor;
use serde_json::{Value, json};

/// A message with a logical type.
#[derive(Clone, Copy)]
pub(crate) enum WellKnown {
    Timestamp,
    Date,
    TimeOfDay,
    Decimal,
}

impl WellKnown {
    pub(crate) fn of(message: &MessageDescriptor) -> Option<WellKnown> {
        match message.full_name() {
            "google.protobuf.Timestamp" => Some(WellKnown::Timestamp),
            "google.type.Date" => Some(WellKnown::Date),
            "google.type.TimeOfDay" => Some(WellKnown::TimeOfDay),
            "confluent.type.Decimal" => Some(WellKnown::Decimal),
            _ => None,
        }
    }

    /// Returns None for a decimal.
    pub(crate) fn clock(self) -> Option<Clock> {
        match self {
            WellKnown::Timestamp => Some(Clock::exact(Dial::Instant)),
            WellKnown::Date => Some(Clock::exact(Dial::Date)),
            WellKnown::TimeOfDay => Some(Clock::exact(Dial::Time)),
            WellKnown::Decimal => None,
        }
    }

    /// Returns what the fields of such a message mean, or None if they are out of range.
    pub(super) fn meant(self, fields: &Tree) -> Option<Tree> {
        let field = |name| fields.get(name)?.as_number()?.whole::<i128>();
        let below = |name, limit| field(name).filter(|number| (0..limit).contains(number));
        let seconds = match self {
            WellKnown::Timestamp => field("seconds")?,
            WellKnown::TimeOfDay => below("hours", 24)? * 3600 + below("minutes", 60)? * 60 + below("seconds", 60)?,
            WellKnown::Date => {
                let text = format!("{:04}-{:02}-{:02}", field("year")?, field("month")?, field("day")?);
                return self.clock()?.units(&text).map(|_| text.into());
            }
            WellKnown::Decimal => {
                let scale = usize::try_from(field("scale")?).ok().filter(|scale| *scale <= SCALE_MAX)?;
                let bytes = BASE64_STANDARD.decode(fields.get("value")?.as_str()?).ok()?;
                return Decimal { precision: usize::MAX, scale }.number(&bytes).map(Tree::Number);
            }
        };
        self.clock()?.text(seconds.checked_mul(SECOND)? + below("nanos", SECOND)?).map(Tree::from)
    }

    /// Returns the message for what a person has typed, in Protobuf's JSON mapping.
    pub(crate) fn mapped(self, typed: &Tree) -> Option<Value> {
        let text = || typed.as_str().filter(|text| self.clock().and_then(|clock| clock.units(text)).is_some());
        Some(match self {
            WellKnown::Timestamp => self.clock().and_then(|clock| clock.text(clock.units(typed.as_str()?)?))?.into(),
            WellKnown::Date => {
                let date: Date = text()?.parse().ok()?;
                json!({"year": date.year(), "month": date.month(), "day": date.day()})
            }
            WellKnown::TimeOfDay => {
                let at: Time = text()?.parse().ok()?;
                json!({"hours": at.hour(), "minutes": at.minute(), "seconds": at.second(), "nanos": at.subsec_nanosecond()})
            }
            WellKnown::Decimal => decimal(typed.as_number()?)?,
        })
    }
}

/// The scale is the number of digits that were typed behind the point.
fn decimal(number: &Number) -> Option<Value> {
    let text = number.to_string();
    let typed = text.split_once('.').map_or(0, |(_, rest)| rest.bytes().take_while(u8::is_ascii_digit).count());
    let scale = (typed..=SCALE_MAX).find(|scale| number.unscaled(*scale).is_some())?;
    let precision = number.unscaled(scale)?.trim_start_matches('-').len();
    let bytes = Decimal { precision, scale }.bytes(number)?;
    Some(json!({"value": BASE64_STANDARD.encode(bytes), "precision": precision, "scale": scale}))
}
