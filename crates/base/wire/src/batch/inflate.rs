//! Walks over compressed records, in the pieces in which their codec decompresses them.

use super::error::BatchError;
use super::walk::{Parts, RecordRules, Tally, What, record_parts, skip, varint, varlong};
use crate::codec::{Codec, CodecError, Inflater};

/// Most bytes that one number of a record takes.
const NUMBER_MAX: usize = 10;

/// Walks all records of the compressed `data` and returns their largest timestamp. A record of more than `record_max`
/// decompressed bytes is an error, as are more than `batch_max` in all. Memory stays within what the codec needs.
pub(super) fn walk(
    codec: Codec,
    data: &[u8],
    rules: RecordRules,
    record_max: usize,
    batch_max: usize,
) -> Result<i64, BatchError> {
    let mut stream = Stream::new(codec, data, record_max);
    let mut tally = Tally::new(rules);
    let mut index = 0;
    while index < rules.count {
        // Nearly all records lie within one piece and are valid. `Stream::record` reads the others and names their faults.
        let piece = stream.source.peek()?;
        let mut rest = piece;
        while index < rules.count
            && let Some((record, after)) = split_record(rest, record_max)
            && let Ok((timestamp_delta, key_length)) = record_parts(record, index, |_| ())
        {
            tally.record(index, timestamp_delta, key_length);
            rest = after;
            index += 1;
        }
        let walked = piece.len() - rest.len();
        stream.source.consume(walked);
        stream.position += walked;
        if index < rules.count {
            let parts = stream.record().map_err(|what| stream.error(index, what))?;
            if parts.offset_delta != index {
                return Err(stream.error(index, "its offset is not its place in the batch"));
            }
            tally.record(index, parts.timestamp_delta, parts.key_length);
            index += 1;
        }
    }
    if !stream.source.peek()?.is_empty() {
        return Err(stream.error(rules.count, "bytes follow the last record"));
    }
    if stream.position > batch_max {
        return Err(CodecError::TooLarge { codec, limit: batch_max }.into());
    }
    tally.finish()
}

/// Returns the first record without its length, and the bytes after it. Returns None if it is incomplete or too large.
#[inline]
fn split_record(mut bytes: &[u8], record_max: usize) -> Option<(&[u8], &[u8])> {
    let length = usize::try_from(varint(&mut bytes).ok()?).ok()?;
    bytes.split_at_checked(length).filter(|_| length <= record_max)
}

/// The first of `count` records for which `fits` is true. Later pieces are not decompressed, and memory stays as in `walk`.
pub(super) fn find(
    codec: Codec,
    data: &[u8],
    count: i32,
    fits: &mut dyn FnMut(&Parts) -> bool,
) -> Result<Option<Parts>, BatchError> {
    let mut stream = Stream::new(codec, data, usize::MAX);
    for index in 0..count {
        let parts = stream.record().map_err(|what| stream.error(index, what))?;
        if fits(&parts) {
            return Ok(Some(parts));
        }
    }
    Ok(None)
}

/// Reads records field by field, across the ends of pieces.
struct Stream<'d> {
    source: Inflater<&'d [u8]>,
    /// Bytes that a record may have.
    record_max: usize,
    /// Bytes read so far.
    position: usize,
    /// Why the walk ended, when a record is not malformed.
    fault: Option<BatchError>,
}

impl<'d> Stream<'d> {
    fn new(codec: Codec, data: &'d [u8], record_max: usize) -> Stream<'d> {
        Stream { source: Inflater::new(codec, data), record_max, position: 0, fault: None }
    }

    fn error(&mut self, index: i32, what: What) -> BatchError {
        self.fault.take().unwrap_or(BatchError::Malformed { index, what })
    }

    /// Passes the next `count` bytes to `sink`. Returns false if the data ends before them.
    fn read(&mut self, count: usize, sink: impl FnMut(&[u8])) -> Result<bool, What> {
        let read = self.source.read(count, sink).map_err(|error| {
            self.fault = Some(error.into());
            ""
        })?;
        self.position += read;
        Ok(read == count)
    }

    /// Reads a number with `parse`, which must fail for incomplete bytes.
    fn number<T>(&mut self, parse: impl Fn(&mut &[u8]) -> Result<T, What>) -> Result<T, What> {
        let piece = self.source.peek().unwrap_or_default();
        let mut rest = piece;
        let mut parsed = parse(&mut rest);
        if parsed.is_ok() {
            let count = piece.len() - rest.len();
            self.source.consume(count);
            self.position += count;
            return parsed;
        }
        // The number continues in the next piece, or is malformed.
        let mut bytes = [0; NUMBER_MAX];
        let mut count = 0;
        while parsed.is_err() && count < NUMBER_MAX && self.read(1, |byte| bytes[count] = byte[0])? {
            count += 1;
            parsed = parse(&mut &bytes[..count]);
        }
        parsed
    }

    /// Steps over `length` bytes; a negative length is a null.
    fn skip(&mut self, length: i32) -> Result<(), What> {
        let is_whole = self.read(usize::try_from(length).unwrap_or(0), |_| ())?;
        if is_whole { Ok(()) } else { Err("the records end inside of it") }
    }

    fn record(&mut self) -> Result<Parts, What> {
        let length = self.number(varint)?;
        let length = usize::try_from(length).map_err(|_| "its length is negative")?;
        if length > self.record_max {
            self.fault = Some(BatchError::RecordTooLarge { size: length, limit: self.record_max });
            return Err("");
        }
        let start = self.position;
        self.number(|rest| skip(rest, 1).map_err(|_| "it is empty"))?;
        let timestamp_delta = self.number(varlong)?;
        let offset_delta = self.number(varint)?;
        let key_length = self.number(varint)?;
        self.skip(key_length)?;
        let value_length = self.number(varint)?;
        self.skip(value_length)?;
        self.headers()?;
        if self.position - start != length {
            return Err("its parts do not add up to its length");
        }
        Ok(Parts { timestamp_delta, offset_delta, key_length })
    }

    fn headers(&mut self) -> Result<(), What> {
        let count = self.number(varint)?;
        if count < 0 {
            return Err("it has a negative number of headers");
        }
        // Each header takes at least two bytes, so that the loop ends with the bytes whatever the count says.
        for _ in 0..count {
            let key_length = self.number(varint)?;
            if key_length < 0 {
                return Err("a header has no key");
            }
            self.skip(key_length)?;
            let value_length = self.number(varint)?;
            self.skip(value_length)?;
        }
        Ok(())
    }
}
