//! Cuts a stream of concatenated JSON objects into single ones, however the bytes arrive.

use crate::error::{RestError, TOO_LARGE};
use crate::state::UNIT_BYTES;

/// The bytes that have arrived, and how far they were scanned.
pub(crate) struct Splitter {
    bytes_max: usize,
    buffer: Vec<u8>,
    /// `start ≤ scanned ≤ buffer.len()`. The bytes before `start` are used up.
    start: usize,
    scanned: usize,
    depth: usize,
    within: Within,
}

#[derive(Clone, Copy)]
enum Within {
    Structure,
    Text,
    Escape,
}

impl Splitter {
    /// Returns a splitter for objects of up to `bytes_max` each.
    pub(crate) fn new(bytes_max: usize) -> Splitter {
        Splitter { bytes_max, buffer: Vec::new(), start: 0, scanned: 0, depth: 0, within: Within::Structure }
    }

    pub(crate) fn push(&mut self, piece: &[u8]) {
        self.release();
        self.buffer.extend_from_slice(piece);
    }

    /// Frees the bytes that are used up.
    pub(crate) fn release(&mut self) {
        self.buffer.drain(..self.start);
        if self.start > UNIT_BYTES {
            self.buffer.shrink_to_fit();
        }
        (self.start, self.scanned) = (0, self.scanned - self.start);
    }

    /// Returns whether the object that has begun is so large that it needs room.
    pub(crate) fn is_large(&self) -> bool {
        self.scanned - self.start > UNIT_BYTES
    }

    /// Returns the next whole object. After an error, the boundaries are unknown and the stream must end.
    pub(crate) fn next(&mut self) -> Result<Option<&[u8]>, RestError> {
        while let Some(&byte) = self.buffer.get(self.scanned) {
            self.scanned += 1;
            match (self.within, byte) {
                (Within::Escape, _) | (Within::Structure, b'"') if self.depth > 0 => self.within = Within::Text,
                (Within::Text, b'\\') => self.within = Within::Escape,
                (Within::Text, b'"') => self.within = Within::Structure,
                (Within::Structure, b'{') => self.depth += 1,
                (Within::Structure, b'}') if self.depth > 0 => self.depth -= 1,
                _ if self.depth > 0 => {}
                _ if byte.is_ascii_whitespace() => self.start = self.scanned,
                _ => return Err(RestError::bad("Error processing JSON: each record must be an object.")),
            }
            if self.scanned - self.start > self.bytes_max {
                return Err(RestError::new(
                    TOO_LARGE,
                    format_args!("The record's JSON is larger than {} bytes.", self.bytes_max),
                ));
            }
            if self.depth == 0 && self.start < self.scanned {
                let object = &self.buffer[std::mem::replace(&mut self.start, self.scanned)..self.scanned];
                return Ok(Some(object));
            }
        }
        Ok(None)
    }

    /// Checks that the stream has not ended inside an object.
    pub(crate) fn finish(&self) -> Result<(), RestError> {
        if self.depth == 0 {
            Ok(())
        } else {
            Err(RestError::bad("Error processing JSON: the last record is incomplete."))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Splitter;
    use proptest::prelude::proptest;
    use serde_json::{Value, json};

    proptest! {
        #[test]
        fn objects_are_the_same_wherever_the_stream_is_cut(text in r#"[{}"\\a ]{0,12}"#, gap in "[ \r\n]{0,2}", size in 1..40_usize) {
            let objects = [json!({"a": text, &text: {"b": [{}]}}), json!({}), json!({"c": text})];
            let stream: String = objects.iter().map(|object| format!("{gap}{object}{gap}")).collect();
            let (mut splitter, mut found) = (Splitter::new(100), Vec::new());
            for piece in stream.as_bytes().chunks(size) {
                splitter.push(piece);
                found.extend(std::iter::from_fn(|| splitter.next().unwrap().map(|text| serde_json::from_slice::<Value>(text).unwrap())));
            }
            splitter.finish().unwrap();
            assert_eq!(found, objects);
        }
    }
}
