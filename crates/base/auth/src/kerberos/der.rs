//! The part of DER that Kerberos uses. The reader borrows from its input and never recurses, so nesting costs nothing.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const GENERALIZED_TIME: u8 = 0x18;
const GENERAL_STRING: u8 = 0x1b;
const SEQUENCE: u8 = 0x30;
/// Tag of `[APPLICATION 0]`.
const APPLICATION: u8 = 0x60;
/// Tag of the field `[0]`.
const FIELD: u8 = 0xa0;

/// One element. Each method returns None if the element is not of the expected type.
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    tag: u8,
    content: &'a [u8],
    /// The element with its tag and length.
    pub(super) encoded: &'a [u8],
}

impl<'a> Element<'a> {
    /// Returns the element at the start of `bytes`. Some senders pad what they encrypt, so other bytes may follow.
    pub(super) fn first(bytes: &'a [u8]) -> Option<Element<'a>> {
        let (&[tag, short], rest) = bytes.split_first_chunk()?;
        let (length, rest) = match short {
            0..=0x7f => (usize::from(short), rest),
            0x81..=0x84 => {
                let (digits, rest) = rest.split_at_checked(usize::from(short - 0x80))?;
                (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
            }
            _ => return None,
        };
        let content = rest.get(..length)?;
        Some(Element { tag, content, encoded: &bytes[..bytes.len() - rest.len() + length] })
    }

    /// Returns the element inside of the `[APPLICATION number]` at the start of `bytes`.
    pub(super) fn message(bytes: &'a [u8], number: u8) -> Option<Element<'a>> {
        Element::first(Element::first(bytes)?.application(number)?)
    }

    pub(super) fn application(self, number: u8) -> Option<&'a [u8]> {
        self.of(APPLICATION + number)
    }

    /// Returns the items of a sequence, up to the first one that is malformed.
    pub(super) fn items(self) -> Option<impl Iterator<Item = Element<'a>>> {
        let mut rest = self.of(SEQUENCE)?;
        Some(std::iter::from_fn(move || Element::first(rest).inspect(|item| rest = &rest[item.encoded.len()..])))
    }

    /// Returns the value of a sequence's field `[number]`.
    pub(super) fn field(self, number: u8) -> Option<Element<'a>> {
        Element::first(self.items()?.find_map(|item| item.of(FIELD + number))?)
    }

    pub(super) fn integer(self) -> Option<i64> {
        let content = self.of(INTEGER).filter(|content| content.len() <= 8)?;
        let (first, rest) = content.split_first()?;
        Some(rest.iter().fold(i64::from(first.cast_signed()), |value, byte| value << 8 | i64::from(*byte)))
    }

    /// Returns a `UInt32`, which some implementations send as a negative number.
    pub(super) fn unsigned(self) -> Option<u32> {
        let value = self.integer()?;
        u32::try_from(value).ok().or_else(|| i32::try_from(value).ok().map(i32::cast_unsigned))
    }

    pub(super) fn octets(self) -> Option<&'a [u8]> {
        self.of(OCTET_STRING)
    }

    pub(super) fn text(self) -> Option<&'a str> {
        std::str::from_utf8(self.of(GENERAL_STRING)?).ok()
    }

    /// Returns the first 32 flags. Flag 0 is the highest bit.
    pub(super) fn flags(self) -> Option<u32> {
        Some(u32::from_be_bytes(*self.of(BIT_STRING)?.get(1..)?.first_chunk()?))
    }

    /// Returns a time of the form `20260131235959Z`, in seconds since the epoch.
    pub(super) fn time(self) -> Option<i64> {
        let digits = self.of(GENERALIZED_TIME)?.strip_suffix(b"Z")?;
        if digits.len() != 14 || !digits.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let pair = |at: usize| ((digits[at] - b'0') * 10 + digits[at + 1] - b'0').cast_signed();
        let year = i16::from(pair(0)) * 100 + i16::from(pair(2));
        let time = DateTime::new(year, pair(4), pair(6), pair(8), pair(10), pair(12), 0).ok()?;
        Some(Offset::UTC.to_timestamp(time).unwrap_or(Timestamp::MAX).as_second())
    }

    fn of(self, tag: u8) -> Option<&'a [u8]> {
        (self.tag == tag).then_some(self.content)
    }
}

fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut encoded = vec![tag];
    let length = content.len().to_be_bytes();
    let digits = &length[length.iter().take_while(|digit| **digit == 0).count().min(length.len() - 1)..];
    if content.len() >= 0x80 {
        encoded.push(0x80 + digits.len() as u8);
    }
    encoded.extend(digits);
    encoded.extend(content);
    encoded
}

pub(super) fn application(number: u8, content: &[u8]) -> Vec<u8> {
    element(APPLICATION + number, content)
}

pub(super) fn sequence(items: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    element(SEQUENCE, &items.into_iter().flatten().collect::<Vec<u8>>())
}

/// Encodes a sequence of numbered fields. An empty value stands for a field that is left out.
pub(super) fn fields(fields: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let present = fields.iter().filter(|(_, value)| !value.is_empty());
    sequence(present.map(|(number, value)| element(FIELD + number, value)))
}

pub(super) fn integer(value: impl Into<i64>) -> Vec<u8> {
    let bytes = value.into().to_be_bytes();
    let redundant = bytes.windows(2).take_while(|pair| matches!(pair, [0, 0..=0x7f] | [0xff, 0x80..=0xff])).count();
    element(INTEGER, &bytes[redundant..])
}

pub(super) fn octets(bytes: &[u8]) -> Vec<u8> {
    element(OCTET_STRING, bytes)
}

pub(super) fn text(text: &str) -> Vec<u8> {
    element(GENERAL_STRING, text.as_bytes())
}

pub(super) fn flags(flags: u32) -> Vec<u8> {
    element(BIT_STRING, &[&[0], &flags.to_be_bytes()[..]].concat())
}

pub(super) fn time(seconds: i64) -> Vec<u8> {
    let time = Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX);
    element(GENERALIZED_TIME, time.strftime("%Y%m%d%H%M%SZ").to_string().as_bytes())
}
