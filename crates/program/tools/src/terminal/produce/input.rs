//! The lines of a file or of standard input, in any encoding and with the line ends of any system.

use crate::failure::{Failure, While};
use crate::output::progress::{Amount, Progress};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::fd::AsFd;
use std::path::Path;

const BUFFER_BYTES: usize = 256 << 10;
/// Lines between two looks at the clock. It is a prime, so that rows of several lines meet it too.
const PROGRESS_LINES: u64 = 127;
/// The longest line or row. Kafka's default limit for a record is 1 MiB.
pub(super) const LINE_BYTES_MAX: usize = 32 << 20;

/// An open file, pipe or terminal.
pub(super) struct Input {
    pub(super) name: String,
    file: File,
    /// The bytes of a regular file when it was opened. What is appended later was not checked, and is not sent.
    extent: Option<Range<u64>>,
    pub(super) encoding: Option<&'static Encoding>,
    /// What the numbers of its records count: lines, or the items of a list.
    pub(super) unit: Cell<&'static str>,
}

/// One pass over an input.
pub(super) struct Lines<'i> {
    input: &'i Input,
    reader: Box<dyn BufRead + 'i>,
    is_converted: bool,
    /// Whether the last line has ended in CR, so that an LF behind it belongs to that line.
    is_after_return: bool,
    /// The current line without its end.
    pub(super) line: Vec<u8>,
    /// Its number, from 1.
    pub(super) number: u64,
}

impl Input {
    /// Opens a file, or standard input for none or `-`.
    pub(super) fn open(path: Option<&Path>, encoding: Option<&'static Encoding>) -> Result<Input, Failure> {
        let path = path.filter(|path| *path != Path::new("-"));
        let name = path.map_or("standard input".to_owned(), |path| path.display().to_string());
        let open = || {
            let mut file = path.map_or_else(|| io::stdin().as_fd().try_clone_to_owned().map(File::from), File::open)?;
            let facts = file.metadata()?;
            let extent =
                if facts.is_file() && facts.len() > 0 { Some(file.stream_position()?..facts.len()) } else { None };
            io::Result::Ok(Input { name: name.clone(), file, extent, encoding, unit: Cell::new("line") })
        };
        open().during(|| format!("read {name}"))
    }

    /// Returns whether it can be read more than once.
    pub(super) fn is_file(&self) -> bool {
        self.extent.is_some()
    }

    /// Reads a pipe to its end, into a temporary file without a name.
    pub(super) fn make_file(&mut self) -> Result<(), Failure> {
        if !self.is_file() {
            let doing = || format!("copy {} to a file in {}", self.name, std::env::temp_dir().display());
            let mut copy = tempfile::tempfile().during(doing)?;
            self.extent = Some(0..io::copy(&mut self.file, &mut copy).during(doing)?);
            self.file = copy;
        }
        Ok(())
    }

    /// Shows how far the current pass is, now and then.
    pub(super) fn show(&self, progress: &Progress, line: u64) {
        if line.is_multiple_of(PROGRESS_LINES) {
            match self.amount() {
                Some(amount) => progress.show(amount),
                None => progress.show_text(|| format!("{} lines read", ottla_health::words::count(line.cast_signed()))),
            }
        }
    }

    /// Returns how much of a file the current pass has read.
    fn amount(&self) -> Option<Amount> {
        Some(Amount { total: self.extent.as_ref()?.end, done: (&self.file).stream_position().ok()? })
    }

    /// Begins a pass.
    pub(super) fn lines(&self) -> Result<Lines<'_>, Failure> {
        self.begin().during(|| format!("read {}", self.name))
    }

    fn begin(&self) -> io::Result<Lines<'_>> {
        let length = match &self.extent {
            Some(extent) => extent.end.saturating_sub((&self.file).seek(SeekFrom::Start(extent.start))?),
            None => u64::MAX,
        };
        let mut bytes = BufReader::with_capacity(BUFFER_BYTES, (&self.file).take(length));
        let start = bytes.fill_buf()?;
        let unmarked = self.encoding.or(detect(start).map_err(io::Error::other)?).unwrap_or(UTF_8);
        let (encoding, mark_bytes) = Encoding::for_bom(start).unwrap_or((unmarked, 0));
        bytes.consume(mark_bytes);
        let is_converted = encoding != UTF_8;
        let reader: Box<dyn BufRead> = match is_converted {
            true => Box::new(BufReader::new(DecodeReaderBytesBuilder::new().encoding(Some(encoding)).build(bytes))),
            false => Box::new(bytes),
        };
        Ok(Lines { input: self, reader, is_converted, is_after_return: false, line: Vec::new(), number: 0 })
    }
}

/// Finds UTF-16 by the zero bytes of its ASCII letters, and refuses files that have no lines of text.
fn detect(start: &[u8]) -> Result<Option<&'static Encoding>, &'static str> {
    match start {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            Err("it is a workbook or an archive; save the sheet as CSV")
        }
        [0x1f, 0x8b, ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => Err("it is compressed; unpack it into standard input"),
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err("its encoding is UTF-32; save it as UTF-8"),
        [1..=255, 0, 1..=255, 0, ..] => Ok(Some(UTF_16LE)),
        [0, 1..=255, 0, 1..=255, ..] => Ok(Some(UTF_16BE)),
        _ => Ok(None),
    }
}

impl Lines<'_> {
    /// Moves to the next line. Returns false at the end.
    pub(super) fn advance(&mut self) -> Result<bool, Failure> {
        self.number += 1;
        self.line.clear();
        let has_line = self.read().during(|| format!("read line {} of {}", self.number, self.input.name))?;
        if self.is_converted && memchr::memmem::find(&self.line, "\u{fffd}".as_bytes()).is_some() {
            return Err(self.failure("It has bytes that its encoding lacks. Name the right one with --encoding."));
        }
        Ok(has_line)
    }

    /// Returns the next byte that is no white space, as far as the input has arrived. It may wait for the next line.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, Failure> {
        let bytes = self.reader.fill_buf().during(|| format!("read {}", self.input.name))?;
        Ok(bytes.trim_ascii_start().first().copied())
    }

    /// Returns a failure that names the current line.
    pub(super) fn failure(&self, why: &str) -> Failure {
        Failure::new(format!("{}, line {}: {why}", self.input.name, self.number))
    }

    fn read(&mut self) -> io::Result<bool> {
        while self.line.len() <= LINE_BYTES_MAX {
            let bytes = self.reader.fill_buf()?;
            if bytes.is_empty() {
                let is_cut = self.input.amount().is_some_and(|amount| amount.done < amount.total);
                return if is_cut {
                    Err(io::Error::other("the file has become shorter"))
                } else {
                    Ok(!self.line.is_empty())
                };
            }
            let start = usize::from(self.is_after_return && bytes[0] == b'\n');
            let end = memchr::memchr2(b'\n', b'\r', &bytes[start..]).map(|length| start + length);
            self.line.extend_from_slice(&bytes[start..end.unwrap_or(bytes.len())]);
            self.is_after_return = end.is_some_and(|end| bytes[end] == b'\r');
            let used = end.map_or(bytes.len(), |end| end + 1);
            self.reader.consume(used);
            if end.is_some() {
                return Ok(true);
            }
        }
        Err(io::Error::other(format!("it has more than {} MiB", LINE_BYTES_MAX >> 20)))
    }
}
