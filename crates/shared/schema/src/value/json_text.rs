//! JSON as text, within a limit of bytes and without a tree.

use super::budget::too_long;
use serde::Serialize;
use serde::de::IgnoredAny;
use std::io::{self, Write};

/// Counts what is written to it, and fails beyond a limit.
struct Counter {
    bytes: usize,
    bytes_max: usize,
}

/// Returns the bytes as text if they are JSON. The text stays as it was written, so that no number changes.
pub fn checked_json(bytes: &[u8]) -> Result<&str, String> {
    let text = str::from_utf8(bytes).map_err(|error| error.to_string())?;
    serde_json::from_str(text).map(|IgnoredAny| text).map_err(|error| error.to_string())
}

/// Appends the text of `value`. Its length is checked before `out` grows.
pub(super) fn append(value: &impl Serialize, bytes_max: usize, out: &mut Vec<u8>) -> Result<(), String> {
    let mut counter = Counter { bytes: 0, bytes_max };
    serde_json::to_writer(&mut counter, value).map_err(|error| error.to_string())?;
    out.reserve(counter.bytes);
    serde_json::to_writer(out, value).map_err(|error| error.to_string())
}

impl Write for Counter {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        self.bytes += piece.len();
        if self.bytes > self.bytes_max { Err(io::Error::other(too_long(self.bytes_max))) } else { Ok(piece.len()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
