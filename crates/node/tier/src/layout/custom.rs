//! The plug-in's custom metadata: a section of tagged fields.

use super::segment::Malformed;
use bytes::Bytes;
use ottla_wire::cursor::{Cursor, DecodeError};
use ottla_wire::encoder::Encoder;

const SIZE: u32 = 0;
const PREFIX: u32 = 1;
const PATH: u32 = 2;

/// The fields that `custom.metadata.fields.include` selects.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Custom {
    /// REMOTE_SIZE: bytes of all objects.
    pub size: Option<i64>,
    /// OBJECT_PREFIX: `key.prefix` at the time of the upload.
    pub prefix: Option<String>,
    /// OBJECT_KEY: the key without prefix and suffix.
    pub path: Option<String>,
}

impl Custom {
    /// Reads the fields, and skips unknown ones.
    pub fn read(bytes: &[u8]) -> Result<Custom, Malformed> {
        if bytes.is_empty() {
            return Ok(Custom::default());
        }
        Custom::read_tags(Cursor::new(bytes)).map_err(|error| Malformed(format!("custom metadata: {error}")))
    }

    fn read_tags(mut cursor: Cursor<'_>) -> Result<Custom, DecodeError> {
        let mut custom = Custom::default();
        let mut last = None;
        for _ in 0..cursor.tag_count()? {
            let (tag, mut field) = cursor.tag(&mut last)?;
            match tag {
                SIZE => custom.size = Some(field.varlong()?),
                PREFIX => custom.prefix = Some(field.string(true, "object prefix")?.to_owned()),
                PATH => custom.path = Some(field.string(true, "object key")?.to_owned()),
                _ => {}
            }
        }
        Ok(custom)
    }

    /// Returns the bytes, or None if there is no field.
    #[must_use]
    pub fn to_bytes(&self) -> Option<Bytes> {
        const SHORT: &str = "a part of a key is shorter than the longest string";
        let count = [self.size.is_some(), self.prefix.is_some(), self.path.is_some()].map(u32::from).iter().sum();
        let mut out = Encoder::new();
        out.uvarint(count);
        if let Some(size) = self.size {
            let write = |field: &mut Encoder| {
                field.varlong(size);
                Ok(())
            };
            out.tagged(SIZE, write).expect("a number can be encoded");
        }
        for (tag, text) in [(PREFIX, &self.prefix), (PATH, &self.path)] {
            if let Some(text) = text {
                out.tagged(tag, |field| field.string(true, text)).expect(SHORT);
            }
        }
        (count > 0).then(|| Bytes::copy_from_slice(out.bytes()))
    }
}
