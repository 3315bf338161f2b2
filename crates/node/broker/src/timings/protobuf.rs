//! As much of Protobuf's encoding as OTLP needs.

/// A Protobuf message that is being written.
#[derive(Default)]
pub(crate) struct Message(pub(crate) Vec<u8>);

/// A field of a message that is being read.
pub(crate) struct Field<'a> {
    pub(crate) number: u64,
    /// The bytes of a string or a message; None for a number.
    pub(crate) content: Option<&'a [u8]>,
    /// The field as it is encoded.
    pub(crate) whole: &'a [u8],
}

impl Message {
    fn varint(&mut self, mut value: u64) -> &mut Message {
        while value >= 0x80 {
            self.0.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        self.0.push(value.to_le_bytes()[0]);
        self
    }

    pub(crate) fn number(&mut self, field: u64, value: u64) -> &mut Message {
        self.varint(field << 3).varint(value)
    }

    /// Writes a field of four or eight bytes.
    pub(crate) fn fixed(&mut self, field: u64, bytes: &[u8]) -> &mut Message {
        self.varint(field << 3 | if bytes.len() == 8 { 1 } else { 5 }).0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn bytes(&mut self, field: u64, bytes: &[u8]) -> &mut Message {
        self.varint(field << 3 | 2).varint(bytes.len() as u64).0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn text_attribute(&mut self, field: u64, key: &str, value: &str) {
        self.attribute(field, key, Message::default().bytes(1, value.as_bytes()));
    }

    pub(crate) fn number_attribute(&mut self, field: u64, key: &str, value: u64) {
        self.attribute(field, key, Message::default().number(3, value));
    }

    fn attribute(&mut self, field: u64, key: &str, value: &Message) {
        self.bytes(field, &Message::default().bytes(1, key.as_bytes()).bytes(2, &value.0).0);
    }
}

impl<'a> Field<'a> {
    /// Takes a field from the front of `rest`. Returns None if the bytes are no field.
    pub(crate) fn take(rest: &mut &'a [u8]) -> Option<Field<'a>> {
        let start = *rest;
        let tag = take_varint(rest)?;
        let length = match tag & 7 {
            0 => take_varint(rest).map(|_| 0)?,
            1 => 8,
            2 => usize::try_from(take_varint(rest)?).ok()?,
            5 => 4,
            _ => return None,
        };
        let content = rest.split_off(..length)?;
        Some(Field {
            number: tag >> 3,
            content: (tag & 7 == 2).then_some(content),
            whole: &start[..start.len() - rest.len()],
        })
    }

    /// Returns its value if it is a varint.
    pub(crate) fn as_number(&self) -> Option<u64> {
        let mut rest = self.whole;
        take_varint(&mut rest).filter(|tag| tag & 7 == 0).and_then(|_| take_varint(&mut rest))
    }
}

fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().take(10).position(|byte| byte & 0x80 == 0)?;
    Some(rest.split_off(..=last)?.iter().rev().fold(0, |value, byte| value << 7 | u64::from(byte & 0x7f)))
}
