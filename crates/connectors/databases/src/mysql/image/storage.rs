//! The binary form of each column type in a row image.

use super::{Damaged, Reader};
use crate::mysql::types::{Cell, Civil};
use std::fmt::Write;
use std::ops::RangeInclusive;

/// The bytes that hold 0 to 9 decimal digits.
const DIGIT_BYTES: [usize; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];
const OLD_TEMPORAL: &str = "a column has the time format of MySQL 5.5; rebuild its table with ALTER TABLE … FORCE";
const COMPRESSED: &str = "a column has MariaDB's attribute COMPRESSED; remove it, or exclude the table";
const WIDTH: Damaged = Damaged("a column has a width that its type cannot have");
const CLOCK: Damaged = Damaged("a date or a time has a part that is out of its range");

/// How a column is stored. A number is a length in bytes, unless it is named.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Storage {
    Integer(u8),
    Year,
    Float,
    Double,
    Decimal { precision: u8, scale: u8 },
    Bit { bits: u16 },
    Date,
    Time { digits: u8 },
    DateTime { digits: u8 },
    Timestamp { digits: u8 },
    Enum(u8),
    Set(u8),
    Char(u16),
    VarChar(u16),
    Blob { prefix: u8 },
    Json { prefix: u8 },
    Geometry { prefix: u8 },
    Vector { prefix: u8 },
}

impl Storage {
    /// Returns the storage of a type code, and reads the metadata that the type has in a table map.
    pub(super) fn of(code: u8, metadata: &mut Reader<'_>) -> Result<Storage, Damaged> {
        let mut within =
            |range: RangeInclusive<u8>| Some(metadata.byte()?).filter(|number| range.contains(number)).ok_or(WIDTH);
        Ok(match code {
            1 => Storage::Integer(1),
            2 => Storage::Integer(2),
            9 => Storage::Integer(3),
            3 => Storage::Integer(4),
            8 => Storage::Integer(8),
            13 => Storage::Year,
            4 => within(4..=4).map(|_| Storage::Float)?,
            5 => within(8..=8).map(|_| Storage::Double)?,
            246 => {
                let precision = within(1..=65)?;
                Storage::Decimal { precision, scale: within(0..=precision)? }
            }
            16 => match within(0..=7)? + 8 * within(0..=8)? {
                bits @ 1..=64 => Storage::Bit { bits: bits.into() },
                _ => return Err(WIDTH),
            },
            10 | 14 => Storage::Date,
            19 => Storage::Time { digits: within(0..=6)? },
            18 => Storage::DateTime { digits: within(0..=6)? },
            17 => Storage::Timestamp { digits: within(0..=6)? },
            15 => Storage::VarChar(metadata.little(2)? as u16),
            252 => Storage::Blob { prefix: within(1..=4)? },
            245 => Storage::Json { prefix: within(1..=4)? },
            255 => Storage::Geometry { prefix: within(1..=4)? },
            242 => Storage::Vector { prefix: within(1..=4)? },
            254 => match (metadata.byte()?, metadata.byte()?) {
                (247, length @ 1..=2) => Storage::Enum(length),
                (248, length @ (1..=4 | 8)) => Storage::Set(length),
                // The high bits of the length are stored inverted in the type code.
                (code, length) if code | 0x30 == 254 => Storage::Char(u16::from(length) | u16::from(!code & 0x30) << 4),
                _ => return Err(WIDTH),
            },
            7 | 11 | 12 => return Err(Damaged(OLD_TEMPORAL)),
            140 | 141 => return Err(Damaged(COMPRESSED)),
            _ => return Err(Damaged("a column has an unknown type")),
        })
    }

    /// Reads a value that is not null.
    pub(crate) fn read<'a>(self, is_unsigned: bool, bytes: &mut Reader<'a>) -> Result<Cell<'a>, Damaged> {
        Ok(match self {
            Storage::Integer(length) if is_unsigned => Cell::Integer(bytes.little(length.into())?.into()),
            Storage::Integer(length) => {
                let unused = 64 - 8 * length;
                Cell::Integer(((bytes.little(length.into())? << unused).cast_signed() >> unused).into())
            }
            Storage::Year => {
                Cell::Integer(Some(bytes.byte()?).filter(|year| *year > 0).map_or(0, |year| 1900 + i128::from(year)))
            }
            Storage::Float => Cell::Real(f32::from_bits(bytes.little(4)? as u32).into()),
            Storage::Double => Cell::Real(f64::from_bits(bytes.little(8)?)),
            Storage::Decimal { precision, scale } => Cell::Text(decimal(precision, scale, bytes)?.into()),
            Storage::Bit { bits } => Cell::Integer(bytes.big(bits.div_ceil(8).into())?.into()),
            Storage::Date => {
                let date = bytes.little(3)?;
                let civil = Civil {
                    year: (date >> 9) as u16,
                    month: (date >> 5 & 15) as u8,
                    day: (date & 31) as u8,
                    micros: 0,
                };
                Cell::Civil(Some(civil).filter(|civil| civil.year <= 9999 && civil.month <= 12).ok_or(CLOCK)?)
            }
            Storage::Time { digits } => Cell::Micros(time(digits, bytes)?),
            Storage::DateTime { digits } => Cell::Civil(date_time(digits, bytes)?),
            Storage::Timestamp { digits } => {
                Cell::Micros(bytes.big(4)?.cast_signed() * 1_000_000 + fraction(digits, bytes)?)
            }
            Storage::Enum(length) | Storage::Set(length) => Cell::Integer(bytes.little(length.into())?.into()),
            Storage::Char(length) | Storage::VarChar(length) => {
                Cell::Bytes(bytes.prefixed(1 + usize::from(length > 255))?.into())
            }
            Storage::Blob { prefix }
            | Storage::Json { prefix }
            | Storage::Geometry { prefix }
            | Storage::Vector { prefix } => Cell::Bytes(bytes.prefixed(prefix.into())?.into()),
        })
    }
}

/// Returns the microseconds of one unit of a fraction with this many bytes.
fn unit(length: u8) -> i64 {
    100_i64.pow(3 - u32::from(length))
}

fn fraction(digits: u8, bytes: &mut Reader<'_>) -> Result<i64, Damaged> {
    let length = digits.div_ceil(2);
    Some(bytes.big(length.into())?.cast_signed() * unit(length)).filter(|micros| *micros < 1_000_000).ok_or(CLOCK)
}

/// Returns whether the lowest 12 bits are minutes and seconds.
fn is_clock(packed: u64) -> bool {
    packed >> 6 & 63 < 60 && packed & 63 < 60
}

/// Reads a DATETIME, whose highest bit is always set.
fn date_time(digits: u8, bytes: &mut Reader<'_>) -> Result<Civil, Damaged> {
    let packed = bytes.big(5)?.checked_sub(1 << 39).ok_or(CLOCK)?;
    let civil = Civil::unpack(packed, fraction(digits, bytes)?);
    if civil.year <= 9999 && packed >> 12 & 31 < 24 && is_clock(packed) { Ok(civil) } else { Err(CLOCK) }
}

/// Reads a TIME as microseconds. The clock and its fraction are one signed number with an offset of half its range.
fn time(digits: u8, bytes: &mut Reader<'_>) -> Result<i64, Damaged> {
    let length = digits.div_ceil(2);
    let shift = 8 * length;
    let signed = bytes.big(usize::from(3 + length))?.cast_signed() - (0x80_0000 << shift);
    let (clock, fraction) = (signed.abs() >> shift, signed.abs() & ((1 << shift) - 1));
    if clock >> 12 > 838 || !is_clock(clock.cast_unsigned()) || fraction * unit(length) >= 1_000_000 {
        return Err(CLOCK);
    }
    let seconds = (clock >> 12) * 3600 + (clock >> 6 & 63) * 60 + (clock & 63);
    Ok(signed.signum() * (seconds * 1_000_000 + fraction * unit(length)))
}

/// Reads a DECIMAL as text. It has groups of nine digits, and all bits of a negative number are inverted.
pub(super) fn decimal(precision: u8, scale: u8, bytes: &mut Reader<'_>) -> Result<String, Damaged> {
    let whole = usize::from(precision.checked_sub(scale).ok_or(Damaged("a scale exceeds its precision"))?);
    let scale = usize::from(scale);
    let is_negative = bytes.0.first().is_some_and(|first| first & 0x80 == 0);
    let mut is_first = true;
    let mut group = |digits: usize, text: &mut String| {
        let bits = 8 * DIGIT_BYTES[digits];
        if bits > 0 {
            let sign = u64::from(std::mem::take(&mut is_first)) << (bits - 1);
            let number = bytes.big(bits / 8)? ^ sign ^ if is_negative { (1 << bits) - 1 } else { 0 };
            if number >= 10_u64.pow(digits as u32) {
                return Err(Damaged("a decimal number has more digits than its column"));
            }
            write!(text, "{number:0digits$}").expect("a String takes all text");
        }
        Ok::<(), Damaged>(())
    };
    let (mut left, mut right) = (String::with_capacity(whole), String::with_capacity(scale));
    group(whole % 9, &mut left)?;
    (0..whole / 9).try_for_each(|_| group(9, &mut left))?;
    (0..scale / 9).try_for_each(|_| group(9, &mut right))?;
    group(scale % 9, &mut right)?;
    let left = Some(left.trim_start_matches('0')).filter(|digits| !digits.is_empty()).unwrap_or("0");
    Ok([if is_negative { "-" } else { "" }, left, if scale > 0 { "." } else { "" }, &right].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(storage: Storage, bytes: &[u8]) -> Cell<'_> {
        let mut bytes = Reader(bytes);
        let cell = storage.read(false, &mut bytes).unwrap();
        assert!(bytes.0.is_empty());
        cell
    }

    #[test]
    fn negative_decimal_has_inverted_groups() {
        let storage = Storage::Decimal { precision: 14, scale: 4 };
        assert_eq!(read(storage, &[0x81, 0x0D, 0xFB, 0x38, 0xD2, 0x04, 0xD2]), Cell::Text("1234567890.1234".into()));
        assert_eq!(read(storage, &[0x7E, 0xF2, 0x04, 0xC7, 0x2D, 0xFB, 0x2D]), Cell::Text("-1234567890.1234".into()));
        assert_eq!(read(Storage::Decimal { precision: 2, scale: 2 }, &[0x85]), Cell::Text("0.05".into()));
    }

    #[test]
    fn negative_time_borrows_from_its_seconds() {
        assert_eq!(read(Storage::Time { digits: 2 }, &[0x7F, 0xFF, 0xFF, 0xFF]), Cell::Micros(-10_000));
        assert_eq!(read(Storage::Time { digits: 2 }, &[0x7F, 0xFF, 0xFE, 0xF6]), Cell::Micros(-1_100_000));
    }

    #[test]
    fn integer_of_three_bytes_keeps_its_sign() {
        assert_eq!(read(Storage::Integer(3), &[0, 0, 0x80]), Cell::Integer(-8_388_608));
        assert_eq!(Storage::Integer(3).read(true, &mut Reader(&[0, 0, 0x80])), Ok(Cell::Integer(8_388_608)));
    }

    #[test]
    fn width_that_a_type_cannot_have_is_refused() {
        for [code, first, second] in [[4, 3, 0], [16, 1, 8], [246, 0, 0], [252, 0, 0], [254, 247, 3], [254, 253, 1]] {
            assert_eq!(Storage::of(code, &mut Reader(&[first, second])), Err(WIDTH), "{code} {first} {second}");
        }
    }

    #[test]
    fn value_that_its_type_cannot_have_is_refused() {
        for (storage, bytes) in [
            (Storage::Decimal { precision: 2, scale: 0 }, [0x80 + 100].as_slice()),
            (Storage::Date, &[0xA0, 0x01, 0]),
            (Storage::Time { digits: 0 }, &[0x80, 0, 60]),
            (Storage::DateTime { digits: 0 }, &[0; 5]),
            (Storage::DateTime { digits: 0 }, &[0x80, 0, 0x01, 0x80, 0]),
            (Storage::Timestamp { digits: 2 }, &[0, 0, 0, 1, 100]),
        ] {
            assert!(storage.read(false, &mut Reader(bytes)).is_err(), "{storage:?}");
        }
    }

    #[test]
    fn no_type_or_value_panics() {
        for (code, metadata, fill) in
            (0..=255).flat_map(|code| (0..=255).flat_map(move |meta| [0, 255].map(|fill| (code, meta, fill))))
        {
            if let Ok(storage) = Storage::of(code, &mut Reader(&[metadata, metadata / 2])) {
                let _ = storage.read(false, &mut Reader(&[fill; 40]));
            }
        }
    }
}
