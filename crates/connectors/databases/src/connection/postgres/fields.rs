//! Reads the fields of PostgreSQL's messages. Every length is checked against the rest of its message.

/// A message does not have the layout of its type.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("PostgreSQL has sent a malformed message: {0}")]
pub(crate) struct Malformed(pub(crate) &'static str);

/// The unread rest of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    pub(crate) fn bytes(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        self.0.split_off(..length).ok_or(Malformed("it ends inside a field"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        Ok(self.bytes(N)?.try_into().expect("the slice has N bytes"))
    }

    pub(crate) fn u8(&mut self) -> Result<u8, Malformed> {
        self.array().map(u8::from_be_bytes)
    }

    pub(crate) fn u16(&mut self) -> Result<u16, Malformed> {
        self.array().map(u16::from_be_bytes)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Malformed> {
        self.array().map(u32::from_be_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, Malformed> {
        self.array().map(u64::from_be_bytes)
    }

    /// Reads text that ends with a zero byte.
    pub(crate) fn name(&mut self) -> Result<&'a str, Malformed> {
        let length = self.0.iter().position(|byte| *byte == 0).ok_or(Malformed("a name has no end"))?;
        let name = self.text(length)?;
        self.u8()?;
        Ok(name)
    }

    /// Reads a value behind its length, which is -1 for NULL.
    pub(crate) fn value(&mut self) -> Result<Option<&'a str>, Malformed> {
        match self.u32()? {
            u32::MAX => Ok(None),
            length => self.text(length as usize).map(Some),
        }
    }

    fn text(&mut self, length: usize) -> Result<&'a str, Malformed> {
        str::from_utf8(self.bytes(length)?).map_err(|_| Malformed("a text is not UTF-8"))
    }
}
