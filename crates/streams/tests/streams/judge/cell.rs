//! The type of all keys and values of scenarios.

use ottla_streams::{DataError, Decode, Encode, Encoded, Place, Session, Windowed};

/// Text, the number of a `count`, or null, in the bytes of Kafka's own serializers. Texts of scenarios do not begin with a
/// zero byte, so that a count is recognized where it is read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Cell {
    Null,
    Text(String),
    Count(i64),
}

impl Encode for Cell {
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        match self {
            Cell::Null => Ok(Encoded::Null),
            Cell::Text(text) => text.encode(at, out),
            Cell::Count(count) => count.encode(at, out),
        }
    }

    fn is_null(&self) -> bool {
        *self == Cell::Null
    }
}

impl Decode<'_> for Cell {
    fn decode(_: &Place<'_>, bytes: Option<&[u8]>) -> Result<Self, DataError> {
        let Some(bytes) = bytes else { return Ok(Cell::Null) };
        Ok(match <[u8; 8]>::try_from(bytes) {
            Ok(number) if number[0] == 0 => Cell::Count(i64::from_be_bytes(number)),
            _ => Cell::Text(String::from_utf8_lossy(bytes).into_owned()),
        })
    }
}

/// What formulas read.
pub(crate) trait Shown {
    /// Returns the text of a key or value; null has none.
    fn shown(&self) -> Option<String>;
}

impl Shown for Cell {
    fn shown(&self) -> Option<String> {
        match self {
            Cell::Null => None,
            Cell::Text(text) => Some(text.clone()),
            Cell::Count(count) => Some(count.to_string()),
        }
    }
}

impl<K: Shown> Shown for Windowed<K> {
    fn shown(&self) -> Option<String> {
        Some(format!("{}@{}/{}", self.key.shown()?, self.start, self.end))
    }
}

impl<K: Shown> Shown for Session<K> {
    fn shown(&self) -> Option<String> {
        Some(format!("{}@{}/{}", self.key.shown()?, self.start, self.end))
    }
}

impl Shown for i64 {
    fn shown(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl<T: Shown> Shown for Option<T> {
    fn shown(&self) -> Option<String> {
        self.as_ref().and_then(Shown::shown)
    }
}
