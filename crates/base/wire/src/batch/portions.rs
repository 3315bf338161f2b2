//! A compressed batch that is too large to decompress at once, read in portions of whole records.

use super::error::BatchError;
use super::header::HEADER_SIZE;
use super::records::Mark;
use super::shared::SharedBatch;
use super::walk::{What, skip, varint, varlong};
use crate::codec::{Codec, CodecError, Inflater};
use crate::ids::Offset;
use bytes::Bytes;
use std::fmt;

/// Most bytes of a record's length.
const LENGTH_BYTES_MAX: usize = 5;
/// Most bytes of a record's attributes, timestamp delta and offset delta.
const HEAD_BYTES_MAX: usize = 16;

/// Decompresses a batch step by step. Between two steps it holds only the window of the codec.
pub struct Portions {
    batch: SharedBatch,
    /// None before the first portion and after an error.
    stream: Option<Stream>,
}

/// Decompressed neighbouring records. `batch.records_in(&bytes).resume(start)` reads them, up to [`Mark::is_end`].
#[derive(Debug)]
pub struct Portion {
    /// The records. Empty if the batch has none from the requested offset on.
    pub bytes: Vec<u8>,
    /// Place of the first record.
    pub start: Mark,
}

struct Stream {
    source: Inflater<Bytes>,
    codec: Codec,
    base_offset: i64,
    /// Index of the next record.
    index: i32,
    /// Offset of the last record that was read or skipped.
    last: Option<Offset>,
}

impl Portions {
    /// Returns a reader at the start of `batch`.
    #[must_use]
    pub fn new(batch: SharedBatch) -> Portions {
        Portions { batch, stream: None }
    }

    /// Returns the records from offset `from` on, up to the one that reaches `size` bytes. Earlier records are skipped and take
    /// no memory. A portion ends before a record that is damaged or larger than `record_max`; the next call fails there.
    pub fn read(&mut self, from: Offset, size: usize, record_max: usize) -> Result<Portion, BatchError> {
        let mut stream = match self.stream.take() {
            Some(stream) if stream.last < Some(from) => stream,
            Some(_) | None => Stream::open(&self.batch),
        };
        let count = self.batch.get().header().record_count();
        let (mut bytes, mut index) = (Vec::new(), stream.index);
        while stream.index < count && bytes.len() < size {
            let whole = bytes.len();
            match stream.record(from, record_max, &mut bytes) {
                Ok(()) if bytes.is_empty() => index = stream.index,
                Ok(()) => {}
                Err(error) if whole == 0 => return Err(error),
                Err(_) => {
                    bytes.truncate(whole);
                    return Ok(Portion { bytes, start: Mark { left: whole, index } });
                }
            }
        }
        self.stream = Some(stream);
        Ok(Portion { start: Mark { left: bytes.len(), index }, bytes })
    }
}

impl fmt::Debug for Portions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Portions").finish_non_exhaustive()
    }
}

impl Stream {
    fn open(batch: &SharedBatch) -> Stream {
        let (codec, base_offset) = (batch.get().codec(), batch.get().header().base_offset().0);
        let source = Inflater::new(codec, batch.bytes.slice(HEADER_SIZE..));
        Stream { source, codec, base_offset, index: 0, last: None }
    }

    /// Appends the next record to `out`, or skips it if it lies before `from`.
    fn record(&mut self, from: Offset, record_max: usize, out: &mut Vec<u8>) -> Result<(), BatchError> {
        let start = out.len();
        let size = self.length(out)?;
        let head = size.min(HEAD_BYTES_MAX);
        self.append(head, out)?;
        let delta = offset_delta(&out[out.len() - head..]).map_err(|what| self.malformed(what))?;
        let offset = Offset(self.base_offset.wrapping_add(delta.into()));
        if Some(offset) <= self.last {
            return Err(self.malformed("its offset is not above that of the record before"));
        }
        if offset < from {
            out.truncate(start);
            self.skip(size - head)?;
        } else if size > record_max {
            return Err(BatchError::RecordTooLarge { size, limit: record_max });
        } else {
            self.append(size - head, out)?;
        }
        (self.index, self.last) = (self.index + 1, Some(offset));
        Ok(())
    }

    /// Appends the length of the next record to `out` and returns it.
    fn length(&mut self, out: &mut Vec<u8>) -> Result<usize, BatchError> {
        let start = out.len();
        for _ in 0..LENGTH_BYTES_MAX {
            self.append(1, out)?;
            if let Ok(length) = varint(&mut &out[start..]) {
                return usize::try_from(length).map_err(|_| self.malformed("its length is negative"));
            }
        }
        Err(self.malformed("a varint is too long"))
    }

    fn append(&mut self, count: usize, out: &mut Vec<u8>) -> Result<(), CodecError> {
        let read = self.source.read(count, |bytes| out.extend_from_slice(bytes))?;
        if read == count { Ok(()) } else { Err(CodecError::Damaged(self.codec)) }
    }

    fn skip(&mut self, count: usize) -> Result<(), CodecError> {
        let read = self.source.read(count, |_| ())?;
        if read == count { Ok(()) } else { Err(CodecError::Damaged(self.codec)) }
    }

    fn malformed(&self, what: What) -> BatchError {
        BatchError::Malformed { index: self.index, what }
    }
}

fn offset_delta(mut head: &[u8]) -> Result<i32, What> {
    skip(&mut head, 1).map_err(|_| "it is empty")?;
    varlong(&mut head)?;
    varint(&mut head)
}

#[cfg(test)]
mod tests {
    use super::Portions;
    use crate::batch::{BatchBuilder, BatchError, NewRecord, SharedBatch, ValidBatch};
    use crate::codec::{Codec, Compression};
    use crate::ids::Offset;
    use bytes::Bytes;

    /// Returns a batch from offset 10 on with values of these sizes.
    fn batch(codec: Codec, sizes: &[usize]) -> Portions {
        let mut builder = BatchBuilder::new(Offset(10)).compression(Compression::of(codec));
        for size in sizes {
            builder.append(&NewRecord { timestamp: 1, key: None, value: Some(&vec![7; *size]), headers: &[] }).unwrap();
        }
        let frame = Bytes::from(builder.finish());
        Portions::new(SharedBatch::new(&frame, &ValidBatch::trusted(&frame).unwrap()))
    }

    fn offsets(portions: &mut Portions, from: i64) -> Result<Vec<i64>, BatchError> {
        let portion = portions.read(Offset(from), 40_000, 50_000)?;
        let records = portions.batch.get().records_in(&portion.bytes).resume(portion.start);
        Ok(records.map_while(Result::ok).map(|record| record.offset.0).collect())
    }

    #[test]
    fn portions_of_each_codec_hold_whole_records_and_can_be_read_again() {
        for codec in &Codec::ALL[1..] {
            let mut portions = batch(*codec, &[30_000, 0, 30_000, 45_000, 1]);
            let read = [10, 13, 14, 15, 11].map(|from| offsets(&mut portions, from).unwrap());
            assert_eq!(read, [&[10, 11, 12][..], &[13], &[14], &[], &[11, 12, 13]], "{codec}");
        }
    }

    #[test]
    fn records_around_an_oversized_one_are_read() {
        let mut portions = batch(Codec::Zstd, &[5, 60_000, 5]);
        assert_eq!(offsets(&mut portions, 10), Ok(vec![10]));
        assert!(matches!(offsets(&mut portions, 11), Err(BatchError::RecordTooLarge { limit: 50_000, .. })));
        assert_eq!(offsets(&mut portions, 12), Ok(vec![12]));
    }
}
