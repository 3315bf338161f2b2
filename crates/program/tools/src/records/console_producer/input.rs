//! The lines of standard input, as Kafka's tool reads them.

use crate::output;
use std::borrow::Cow;
use std::io::{self, BufReader, Read};

/// Lines that end in LF, CRLF or CR. Bytes that are no UTF-8 become U+FFFD, with one warning.
pub(super) struct Input<R> {
    source: BufReader<R>,
    /// Whether the last line has ended in CR, so that an LF behind it belongs to that line.
    is_after_return: bool,
    has_warned: bool,
}

impl<R: Read> Input<R> {
    pub(super) fn new(source: R) -> Input<R> {
        Input { source: BufReader::new(source), is_after_return: false, has_warned: false }
    }

    /// Returns the next line, None at the end of the input.
    pub(super) fn line(&mut self) -> io::Result<Option<String>> {
        let Some(bytes) = self.bytes()? else { return Ok(None) };
        let line = String::from_utf8_lossy(&bytes);
        if matches!(line, Cow::Owned(_)) && !std::mem::replace(&mut self.has_warned, true) {
            output::note(
                "WARN The input has bytes that are no UTF-8. They are sent as U+FFFD; convert the input with iconv to keep them.",
            );
        }
        Ok(Some(line.into_owned()))
    }

    fn bytes(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        for byte in self.source.by_ref().bytes() {
            let byte = byte?;
            let is_after_return = std::mem::replace(&mut self.is_after_return, byte == b'\r');
            match byte {
                b'\n' if is_after_return => {}
                b'\n' | b'\r' => return Ok(Some(line)),
                _ => line.push(byte),
            }
        }
        Ok(Some(line).filter(|line| !line.is_empty()))
    }
}
