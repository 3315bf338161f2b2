//! Partition specs and their transforms.

use super::fields::Primitive;
use serde::{Deserialize, Serialize};
use std::fmt;

const MICROS_PER_HOUR: i64 = 3_600_000_000;

#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Spec {
    pub(crate) spec_id: i32,
    pub(crate) fields: Vec<SpecField>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct SpecField {
    pub(crate) name: String,
    pub(crate) transform: String,
    pub(crate) source_id: i32,
    pub(crate) field_id: i32,
}

/// A spec with the source of each field.
#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct Partitioning {
    pub(crate) spec: Spec,
    pub(crate) sources: Vec<Source>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Source {
    pub(crate) transform: Transform,
    pub(crate) primitive: Primitive,
}

/// The partition of a file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) struct Partition {
    pub(crate) spec: i32,
    pub(crate) values: Vec<Literal>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Literal {
    Null,
    Flag(bool),
    Whole(i64),
    Bytes(Vec<u8>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Transform {
    Identity,
    Year,
    Month,
    Day,
    Hour,
    Bucket(i32),
    Truncate(i32),
}

impl SpecField {
    /// Returns the name in a manifest. Readers find the field by its id.
    pub(super) fn avro_name(&self) -> String {
        let is_plain = self.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let is_name = is_plain && self.name.starts_with(|first: char| !first.is_ascii_digit());
        if is_name { self.name.clone() } else { format!("field_{}", self.field_id) }
    }
}

impl Literal {
    /// Returns Iceberg's binary form of a value of this type.
    pub(crate) fn serialize(&self, primitive: Primitive) -> Option<Vec<u8>> {
        match (self, primitive) {
            (Literal::Null, _) => None,
            (Literal::Flag(flag), _) => Some(vec![(*flag).into()]),
            (Literal::Whole(whole), Primitive::Int | Primitive::Date) => Some((*whole as i32).to_le_bytes().to_vec()),
            (Literal::Whole(whole), _) => Some(whole.to_le_bytes().to_vec()),
            (Literal::Bytes(bytes), _) => Some(bytes.clone()),
        }
    }
}

impl Transform {
    /// Reads the name in a spec, such as `bucket[8]`.
    pub(crate) fn parse(text: &str) -> Option<Transform> {
        let width = |name| text.strip_prefix(name)?.strip_suffix(']')?.parse().ok().filter(|width| *width > 0);
        let plain = [Transform::Identity, Transform::Year, Transform::Month, Transform::Day, Transform::Hour];
        let found = plain.into_iter().find(|transform| transform.to_string() == text);
        found
            .or_else(|| width("bucket[").map(Transform::Bucket))
            .or_else(|| width("truncate[").map(Transform::Truncate))
    }

    /// Returns whether Ottla applies the transform to a type.
    pub(crate) fn takes(self, primitive: Primitive) -> bool {
        use Primitive::{Binary, Boolean, Date, Decimal, Int, Long, String, Timestamp, TimestampTz, Uuid};
        let is_timestamp = matches!(primitive, Timestamp | TimestampTz);
        match self {
            Transform::Identity => is_timestamp || matches!(primitive, Boolean | Int | Long | Date | String),
            Transform::Year | Transform::Month | Transform::Day => is_timestamp || primitive == Date,
            Transform::Hour => is_timestamp,
            Transform::Bucket(_) => {
                is_timestamp || matches!(primitive, Int | Long | Date | Decimal { .. } | String | Uuid | Binary)
            }
            Transform::Truncate(_) => matches!(primitive, Int | Long | String),
        }
    }

    pub(crate) fn result(self, source: Primitive) -> Primitive {
        match self {
            Transform::Identity | Transform::Truncate(_) => source,
            Transform::Day => Primitive::Date,
            Transform::Year | Transform::Month | Transform::Hour | Transform::Bucket(_) => Primitive::Int,
        }
    }

    pub(crate) fn of_whole(self, whole: i64, source: Primitive) -> Literal {
        let days = if source == Primitive::Date { whole } else { whole.div_euclid(24 * MICROS_PER_HOUR) };
        Literal::Whole(match self {
            Transform::Identity if source == Primitive::Boolean => return Literal::Flag(whole != 0),
            Transform::Identity => whole,
            Transform::Year => months(days).div_euclid(12),
            Transform::Month => months(days),
            Transform::Day => days,
            Transform::Hour => (whole.div_euclid(MICROS_PER_HOUR) as i32).into(),
            Transform::Bucket(_) => return self.of_bytes(&whole.to_le_bytes(), source),
            Transform::Truncate(width) if source == Primitive::Int => {
                (whole.wrapping_sub(whole.rem_euclid(width.into())) as i32).into()
            }
            Transform::Truncate(width) => whole.wrapping_sub(whole.rem_euclid(width.into())),
        })
    }

    pub(crate) fn of_bytes(self, bytes: &[u8], source: Primitive) -> Literal {
        let bytes = if matches!(source, Primitive::Decimal { .. }) { shortest_decimal(bytes) } else { bytes };
        match self {
            Transform::Bucket(count) => Literal::Whole(((murmur3(bytes).cast_signed() & i32::MAX) % count).into()),
            Transform::Truncate(width) => {
                let mut starts = bytes.iter().enumerate().filter(|(_, byte)| **byte & 0xc0 != 0x80);
                Literal::Bytes(
                    bytes[..starts.nth(width.unsigned_abs() as usize).map_or(bytes.len(), |(at, _)| at)].to_vec(),
                )
            }
            Transform::Identity | Transform::Year | Transform::Month | Transform::Day | Transform::Hour => {
                Literal::Bytes(bytes.to_vec())
            }
        }
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Transform::Identity => f.write_str("identity"),
            Transform::Year => f.write_str("year"),
            Transform::Month => f.write_str("month"),
            Transform::Day => f.write_str("day"),
            Transform::Hour => f.write_str("hour"),
            Transform::Bucket(count) => write!(f, "bucket[{count}]"),
            Transform::Truncate(width) => write!(f, "truncate[{width}]"),
        }
    }
}

/// Returns a big-endian decimal without the bytes that only repeat its sign. Iceberg's hashes and bounds have this form.
pub(crate) fn shortest_decimal(mut bytes: &[u8]) -> &[u8] {
    while let [0, 0..0x80, ..] | [0xff, 0x80..=0xff, ..] = bytes {
        bytes = &bytes[1..];
    }
    bytes
}

/// Returns the months since 1970 of a day. The calendar repeats every 400 years, which `jiff` covers.
fn months(days: i64) -> i64 {
    const DAYS_OF_400_YEARS: i64 = 146_097;
    let time = jiff::Timestamp::from_second(days.rem_euclid(DAYS_OF_400_YEARS) * 86_400).unwrap_or_default();
    let date = jiff::tz::Offset::UTC.to_datetime(time);
    days.div_euclid(DAYS_OF_400_YEARS) * 4800 + (i64::from(date.year()) - 1970) * 12 + i64::from(date.month()) - 1
}

/// Returns the 32-bit MurmurHash3 for x86 with the seed 0.
fn murmur3(bytes: &[u8]) -> u32 {
    let scramble = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, tail) = bytes.as_chunks::<4>();
    let mix = |hash: u32, word: &[u8; 4]| {
        (hash ^ scramble(u32::from_le_bytes(*word))).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    };
    let tail = tail.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte));
    let hash = words.iter().fold(0, mix) ^ scramble(tail) ^ bytes.len() as u32;
    let hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
    hash ^ hash >> 16
}

#[cfg(test)]
mod tests {
    use super::{Literal, Primitive, Transform, murmur3};

    #[test]
    fn hashes_are_those_of_the_specification() {
        assert_eq!(murmur3(&34i64.to_le_bytes()), 2_017_239_379);
        assert_eq!(murmur3(b"iceberg"), 1_210_000_089);
        let bucket = Transform::Bucket(i32::MAX)
            .of_bytes(&1420i128.to_be_bytes(), Primitive::Decimal { precision: 4, scale: 2 });
        assert_eq!(bucket, Literal::Whole((-500_754_589 & i32::MAX).into()));
    }

    #[test]
    fn times_before_1970_round_down() {
        let transforms = [Transform::Year, Transform::Month, Transform::Day, Transform::Hour];
        assert_eq!(transforms.map(|one| one.of_whole(-1, Primitive::Timestamp)), [-1; 4].map(Literal::Whole));
        assert_eq!(Transform::Month.of_whole(17_486, Primitive::Date), Literal::Whole(574));
    }

    #[test]
    fn truncation_counts_characters_and_rounds_down() {
        assert_eq!(Transform::Truncate(2).of_bytes("äöü".as_bytes(), Primitive::String), Literal::Bytes("äö".into()));
        assert_eq!(Transform::Truncate(10).of_whole(-1, Primitive::Long), Literal::Whole(-10));
    }
}
