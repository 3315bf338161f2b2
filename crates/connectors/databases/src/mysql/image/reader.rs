//! Reads numbers and strings from the bytes of an event.

/// Why the bytes of an event cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Damaged(pub(crate) &'static str);

/// The bytes that are not read yet.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], Damaged> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(Damaged("it ends inside of a value"))?;
        self.0 = rest;
        Ok(taken)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, Damaged> {
        Ok(self.little(1)? as u8)
    }

    /// Reads a little-endian number of up to 8 bytes.
    pub(crate) fn little(&mut self, length: usize) -> Result<u64, Damaged> {
        Ok(self.take(length)?.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// Reads a big-endian number of up to 8 bytes.
    pub(crate) fn big(&mut self, length: usize) -> Result<u64, Damaged> {
        Ok(self.take(length)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// Reads a length-encoded integer of MySQL's protocol.
    pub(crate) fn packed(&mut self) -> Result<usize, Damaged> {
        let number = match self.byte()? {
            252 => self.little(2)?,
            253 => self.little(3)?,
            254 => self.little(8)?,
            251 | 255 => return Err(Damaged("a length has no valid form")),
            small => small.into(),
        };
        usize::try_from(number).map_err(|_| Damaged("a length is too large"))
    }

    /// Reads bytes behind their length-encoded length.
    pub(crate) fn packed_bytes(&mut self) -> Result<&'a [u8], Damaged> {
        let length = self.packed()?;
        self.take(length)
    }

    /// Reads bytes behind a little-endian length of `prefix` bytes.
    pub(crate) fn prefixed(&mut self, prefix: usize) -> Result<&'a [u8], Damaged> {
        let length = self.little(prefix)?;
        self.take(length as usize)
    }

    /// Reads items until no byte is left.
    pub(crate) fn all<T>(mut self, item: impl Fn(&mut Self) -> Result<T, Damaged>) -> Result<Vec<T>, Damaged> {
        let mut items = Vec::new();
        while !self.0.is_empty() {
            items.push(item(&mut self)?);
        }
        Ok(items)
    }
}
