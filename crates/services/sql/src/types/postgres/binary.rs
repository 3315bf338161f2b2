//! The values of PostgreSQL's protocol: the cells of a result, and the parameters of a statement.

use super::table::{PgKind, PgType};
use super::text::{DAY, clock_text, float_text, quoted_item, text_of, timestamp_text};
use crate::types::{SqlType, time};
use data_encoding::HEXLOWER;
use ottla_connector::Value;
use ottla_connector::data::Decimal;

/// The days from 1970 to 2000, from which PostgreSQL counts.
const EPOCH_DAYS: i32 = 10_957;
const EPOCH_MICROS: i128 = EPOCH_DAYS as i128 * DAY;
const JSONB_VERSION: u8 = 1;
const NEGATIVE: u16 = 0x4000;
/// A `numeric` has digits of the base 10,000.
const GROUP_DIGITS: usize = 4;
const NUMERIC_GROUPS_MAX: u16 = 500;

impl PgType {
    /// Appends a value of the type `of` as a text, behind its length. Returns None if PostgreSQL has no such value.
    pub fn write_text(self, value: &Value, of: &SqlType, out: &mut Vec<u8>) -> Option<()> {
        with_length(value, out, |out| {
            match value {
                Value::Int64(number) if !of.counts_ms() => out.extend(itoa::Buffer::new().format(*number).as_bytes()),
                _ => out.extend(Some(text_of(value, of, self)).filter(|text| !text.contains('\0'))?.as_bytes()),
            }
            Some(())
        })
    }

    /// Like [`PgType::write_text`], in the binary format.
    pub fn write_binary(self, value: &Value, of: &SqlType, out: &mut Vec<u8>) -> Option<()> {
        with_length(value, out, |out| match (value, of) {
            (Value::Array(all), SqlType::Array(of)) if self.is_array => {
                let header = [(!all.is_empty()).into(), all.contains(&Value::Null).into(), self.item().oid()];
                let bounds = [u32::try_from(all.len()).ok()?, 1].into_iter().filter(|_| !all.is_empty());
                out.extend(header.into_iter().chain(bounds).flat_map(u32::to_be_bytes));
                all.iter().try_for_each(|item| self.item().write_binary(item, of, out))
            }
            _ => self.write_single(value, of, out),
        })
    }

    fn write_single(self, value: &Value, of: &SqlType, out: &mut Vec<u8>) -> Option<()> {
        let eight = |number: i128| i64::try_from(number).ok().map(i64::to_be_bytes);
        match (self.row.kind, value) {
            (_, Value::Boolean(flag)) => out.push((*flag).into()),
            (_, Value::Bytes(bytes)) => out.extend(bytes),
            (_, Value::Float64(number)) => out.extend(number.to_be_bytes()),
            (_, Value::Date(days)) => out.extend(days.checked_sub(EPOCH_DAYS)?.to_be_bytes()),
            (PgKind::Int4, _) => out.extend(i32::try_from(value.as_i64()?).ok()?.to_be_bytes()),
            (PgKind::Int8, _) => out.extend(value.as_i64()?.to_be_bytes()),
            (PgKind::Numeric, _) => write_numeric(&of.text(value), out)?,
            (PgKind::Time, _) => out.extend(eight(time::micros(value)?)?),
            (PgKind::Timestamp | PgKind::Timestamptz, _) => out.extend(eight(time::micros(value)? - EPOCH_MICROS)?),
            (PgKind::Interval, _) => {
                let (months, micros) = time::interval_parts(value);
                out.extend(eight(micros % DAY)?);
                out.extend(
                    [i32::try_from(micros / DAY).ok()?, months.try_into().ok()?].map(i32::to_be_bytes).as_flattened(),
                );
            }
            (kind, _) => {
                out.extend((kind == PgKind::Jsonb).then_some(JSONB_VERSION));
                out.extend(Some(text_of(value, of, self)).filter(|text| !text.contains('\0'))?.as_bytes());
            }
        }
        Some(())
    }

    /// Returns the text of a parameter in the binary format, or None if the bytes are no value of this type.
    pub fn read_binary(self, mut bytes: &[u8]) -> Option<String> {
        let rest = &mut bytes;
        let text = match self.row.kind {
            _ if self.is_array => self.read_array(rest)?,
            PgKind::Bool => (take::<1>(rest)? != [0]).to_string(),
            PgKind::Int2 => i16::from_be_bytes(take(rest)?).to_string(),
            PgKind::Int4 => i32::from_be_bytes(take(rest)?).to_string(),
            PgKind::Int8 => i64::from_be_bytes(take(rest)?).to_string(),
            PgKind::Float4 => float_text(f32::from_be_bytes(take(rest)?).into()),
            PgKind::Float8 => float_text(f64::from_be_bytes(take(rest)?)),
            PgKind::Numeric => read_numeric(rest)?,
            PgKind::Bytea => format!("\\x{}", HEXLOWER.encode(std::mem::take(rest))),
            PgKind::Text => str::from_utf8(std::mem::take(rest)).ok()?.to_owned(),
            PgKind::Jsonb => str::from_utf8(std::mem::take(rest).strip_prefix(&[JSONB_VERSION])?).ok()?.to_owned(),
            PgKind::Uuid => {
                let digits = HEXLOWER.encode(&take::<16>(rest)?);
                [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
            }
            PgKind::Date => time::date_text(i32::from_be_bytes(take(rest)?).checked_add(EPOCH_DAYS)?),
            PgKind::Time => clock_text(i64::from_be_bytes(take(rest)?).into()),
            PgKind::Timestamp | PgKind::Timestamptz => {
                timestamp_text(i128::from(i64::from_be_bytes(take(rest)?)) + EPOCH_MICROS)
            }
            PgKind::Interval => {
                let seconds = SqlType::Numeric.text(&Decimal::new(i64::from_be_bytes(take(rest)?).into(), 6).into());
                let [days, months] = [take(rest)?, take(rest)?].map(i32::from_be_bytes);
                format!("{months} months {days} days {seconds} seconds")
            }
        };
        rest.is_empty().then_some(text)
    }

    fn read_array(self, rest: &mut &[u8]) -> Option<String> {
        let [dimensions, _, oid] = [take(rest)?, take(rest)?, take(rest)?].map(u32::from_be_bytes);
        let count = match dimensions {
            0 => 0,
            1 if let [count, 1] = [take(rest)?, take(rest)?].map(u32::from_be_bytes) => count,
            _ => return None,
        };
        let of = PgType::of_oid(oid).filter(|of| *of == self.item())?;
        let mut items = Vec::new();
        for _ in 0..count {
            items.push(match i32::from_be_bytes(take(rest)?) {
                -1 => "NULL".to_owned(),
                length => quoted_item(&of.read_binary(rest.split_off(..usize::try_from(length).ok()?)?)?),
            });
        }
        Some(format!("{{{}}}", items.join(",")))
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn with_length(value: &Value, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> Option<()>) -> Option<()> {
    out.extend((-1_i32).to_be_bytes());
    if matches!(value, Value::Null) {
        return Some(());
    }
    let start = out.len();
    write(out)?;
    let length = i32::try_from(out.len() - start).ok()?;
    out[start - size_of::<i32>()..start].copy_from_slice(&length.to_be_bytes());
    Some(())
}

/// Appends a number that is given as digits with a sign and a point.
fn write_numeric(text: &str, out: &mut Vec<u8>) -> Option<()> {
    let digits = text.trim_start_matches('-');
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let [before, behind] = [whole, fraction].map(|part| part.len().next_multiple_of(GROUP_DIGITS));
    let padded = format!("{whole:0>before$}{fraction:0<behind$}");
    let group = |at: usize| padded.get(at..at + GROUP_DIGITS)?.parse().ok();
    let groups = (0..padded.len()).step_by(GROUP_DIGITS).map(group).collect::<Option<Vec<u16>>>()?;
    let first = groups.iter().position(|group| *group != 0).unwrap_or(0);
    let used = &groups[first..groups.iter().rposition(|group| *group != 0).map_or(0, |last| last + 1)];
    let weight = i16::try_from(before / GROUP_DIGITS).ok()? - 1 - i16::try_from(first).ok()?;
    let sign = if text.starts_with('-') { NEGATIVE } else { 0 };
    let header = [used.len().try_into().ok()?, weight.cast_unsigned(), sign, fraction.len().try_into().ok()?];
    out.extend(header.iter().chain(used).flat_map(|part| part.to_be_bytes()));
    Some(())
}

fn read_numeric(rest: &mut &[u8]) -> Option<String> {
    let [count, weight, sign, _] = [take(rest)?, take(rest)?, take(rest)?, take(rest)?].map(u16::from_be_bytes);
    if count > NUMERIC_GROUPS_MAX || sign & !NEGATIVE != 0 {
        return None;
    }
    let mut text = if sign == NEGATIVE { "-0" } else { "0" }.to_owned();
    for _ in 0..count {
        text += &format!("{:04}", Some(u16::from_be_bytes(take(rest)?)).filter(|group| *group < 10_000)?);
    }
    Some(format!("{text}e{}", (i32::from(weight.cast_signed()) + 1 - i32::from(count)) * GROUP_DIGITS as i32))
}

#[cfg(test)]
mod tests {
    use super::{PgType, SqlType};
    use crate::types::parse_as;

    #[test]
    fn binary_value_is_read_as_it_was_written() {
        let numbers = ["0", "-1", "10000", "0.00001", "-12345.678", "100000000.5"].map(|text| (text, SqlType::Numeric));
        let times = [
            ("1969-12-31 23:59:59.000001", SqlType::Instant),
            ("2026-01-02", SqlType::Date),
            ("03:04:05.5", SqlType::MicroTime),
        ];
        for (text, of) in
            numbers.into_iter().chain(times).chain([("-36 hours", SqlType::Interval), ("1e-7", SqlType::Double)])
        {
            let (value, mut bytes) = (parse_as(text, &of).unwrap(), Vec::new());
            PgType::of(&of).write_binary(&value, &of, &mut bytes).unwrap();
            assert_eq!(parse_as(&PgType::of(&of).read_binary(&bytes[4..]).unwrap(), &of).unwrap(), value, "{text}");
            assert_eq!(PgType::of(&of).read_binary(&bytes[4..bytes.len() - 1]), None, "{text}");
        }
    }
}
