//! The chunks of a `.log` object: where they lie, and how they are packed.

use super::segment::Malformed;
use ottla_objects::cipher::{DataKey, OVERHEAD};
use std::io;
use std::ops::Range;

/// Most chunks of different sizes in one segment. Their table must fit into a manifest.
pub const VARIABLE_CHUNKS_MAX: u32 = 1 << 21;
/// The level of the plug-in, which is zstd's default.
const LEVEL: i32 = 3;

/// Locates the chunks of a segment in its object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChunkIndex {
    /// Bytes of the segment in each chunk but the last; at least 1.
    chunk_size: u32,
    /// Bytes of the segment.
    size: u32,
    stored: Stored,
}

/// The sizes of the chunks in the object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Stored {
    /// Without compression, all chunks but the last are equally long.
    Fixed {
        /// Bytes of each chunk but the last.
        each: u32,
        /// Bytes of the last chunk.
        last: u32,
    },
    /// The position behind each chunk.
    Ends(Vec<u64>),
}

/// What is done to each chunk of one segment.
#[derive(Default)]
pub struct Packing {
    /// Whether chunks are compressed with zstd.
    pub is_compressed: bool,
    /// The key with which chunks and indexes are encrypted.
    pub key: Option<DataKey>,
}

impl ChunkIndex {
    /// Checks sizes that a manifest states. No chunk may be much larger than its content.
    pub fn new(chunk_size: u32, size: u32, stored: Stored) -> Result<ChunkIndex, Malformed> {
        if chunk_size == 0 {
            return Err("the chunk size is 0".into());
        }
        let index = ChunkIndex { chunk_size, size, stored };
        let largest = (zstd::zstd_safe::compress_bound(chunk_size as usize) + OVERHEAD) as u64;
        let fits = match &index.stored {
            Stored::Fixed { each, last } => u64::from(*each.max(last)) <= largest,
            Stored::Ends(ends) => {
                let starts = [0].iter().chain(ends);
                ends.len() == index.count() as usize
                    && ends
                        .iter()
                        .zip(starts)
                        .all(|(end, start)| end.checked_sub(*start).is_some_and(|size| size <= largest))
            }
        };
        if fits { Ok(index) } else { Err("the sizes of the chunks do not fit the segment".into()) }
    }

    /// Returns the index of chunks that are not compressed, and grow by `overhead` each.
    #[must_use]
    pub fn fixed(chunk_size: u32, size: u32, overhead: u32) -> ChunkIndex {
        let last = size - size.saturating_sub(1) / chunk_size * chunk_size;
        ChunkIndex { chunk_size, size, stored: Stored::Fixed { each: chunk_size + overhead, last: last + overhead } }
    }

    /// Returns the bytes of the segment in each chunk but the last.
    #[must_use]
    pub fn chunk_size(&self) -> u32 {
        self.chunk_size
    }

    /// Returns the bytes of the segment.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.size
    }

    /// Returns the sizes in the object.
    #[must_use]
    pub fn stored(&self) -> &Stored {
        &self.stored
    }

    /// Returns the number of chunks.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.size.div_ceil(self.chunk_size)
    }

    /// Returns the bytes of the segment that some chunks hold. Chunks behind the end are empty.
    #[must_use]
    pub fn original_range(&self, chunks: &Range<u32>) -> Range<u64> {
        let start_of = |chunk: u32| (u64::from(chunk) * u64::from(self.chunk_size)).min(self.size.into());
        start_of(chunks.start)..start_of(chunks.end)
    }

    /// Returns where some chunks lie in the object.
    #[must_use]
    pub fn stored_range(&self, chunks: &Range<u32>) -> Range<u64> {
        self.stored_start(chunks.start)..self.stored_start(chunks.end)
    }

    fn stored_start(&self, chunk: u32) -> u64 {
        let Some(before) = chunk.min(self.count()).checked_sub(1) else { return 0 };
        match &self.stored {
            Stored::Fixed { each, last } => {
                u64::from(before) * u64::from(*each) + u64::from(if chunk < self.count() { *each } else { *last })
            }
            Stored::Ends(ends) => ends[before as usize],
        }
    }
}

impl Packing {
    /// Returns whether the object holds the bytes of the segment unchanged.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        !self.is_compressed && self.key.is_none()
    }

    /// Appends the stored form of the chunk with this number.
    pub fn pack(&self, number: u32, chunk: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        // The frame states the size of its content, which the plug-in requires.
        let compressed = self.is_compressed.then(|| zstd::bulk::compress(chunk, LEVEL)).transpose()?;
        let chunk = compressed.as_deref().unwrap_or(chunk);
        match &self.key {
            Some(key) => key.seal(number.into(), chunk, out),
            None => out.extend_from_slice(chunk),
        }
        Ok(())
    }

    /// Returns the content of consecutive chunks. `stored` is their range of the object.
    pub fn unpack(&self, index: &ChunkIndex, chunks: &Range<u32>, stored: &mut [u8]) -> Result<Vec<u8>, Malformed> {
        let length = |range: Range<u64>| (range.end - range.start) as usize;
        let mut content = vec![0; length(index.original_range(chunks))];
        let mut targets = content.chunks_mut(index.chunk_size as usize);
        let mut rest = stored;
        for (number, target) in chunks.clone().zip(&mut targets) {
            let chunk = rest.split_off_mut(..length(index.stored_range(&(number..number + 1))));
            self.unpack_one(chunk.ok_or("the object is shorter than its manifest states")?, target)?;
        }
        Ok(content)
    }

    fn unpack_one(&self, stored: &mut [u8], target: &mut [u8]) -> Result<(), Malformed> {
        let chunk = match &self.key {
            Some(key) => key.open(stored)?,
            None => stored,
        };
        let length = if self.is_compressed {
            zstd::bulk::decompress_to_buffer(chunk, target).map_err(|error| Malformed(format!("a chunk: {error}")))?
        } else {
            target.get_mut(..chunk.len()).ok_or("a chunk is too long")?.copy_from_slice(chunk);
            chunk.len()
        };
        if length == target.len() { Ok(()) } else { Err("a chunk is too short".into()) }
    }
}

/// Encodes the sizes of chunks as a manifest holds them, in a zstd frame and with big-endian numbers:
/// ```text
/// count (4)   [smallest size (4)   width (1)   size - smallest (width), for all but the last]   last size (4)
/// ```
pub fn encode_sizes(ends: &[u64]) -> io::Result<Vec<u8>> {
    let sizes: Vec<u32> = ends.iter().zip([0].iter().chain(ends)).map(|(end, start)| (end - start) as u32).collect();
    let mut bytes = (sizes.len() as u32).to_be_bytes().to_vec();
    if let Some((last, others)) = sizes.split_last() {
        if let (Some(smallest), Some(largest)) = (others.iter().min(), others.iter().max()) {
            let width = (4 - (largest - smallest).leading_zeros() as usize / 8).max(1);
            bytes.extend(smallest.to_be_bytes());
            bytes.push(width as u8);
            for size in others {
                bytes.extend(&(size - smallest).to_be_bytes()[4 - width..]);
            }
        }
        bytes.extend(last.to_be_bytes());
    }
    zstd::bulk::compress(&bytes, LEVEL)
}

/// Decodes what [`encode_sizes`] returns, into the position behind each of `count` chunks.
pub fn decode_sizes(frame: &[u8], count: u32) -> Result<Vec<u64>, Malformed> {
    const WRONG: &str = "the table of chunk sizes is malformed";
    let number = |bytes: &[u8]| bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
    let bytes = zstd::bulk::decompress(frame, 13 + 4 * count.min(VARIABLE_CHUNKS_MAX) as usize).map_err(|_| WRONG)?;
    let mut rest = bytes.as_slice();
    let mut take = |length: u64| rest.split_off(..length as usize).map(number).ok_or(WRONG);
    if take(4)? != u64::from(count) || count > VARIABLE_CHUNKS_MAX {
        return Err(WRONG.into());
    }
    let mut ends = Vec::new();
    let mut end = 0;
    if count > 1 {
        let smallest = take(4)?;
        let width = Some(take(1)?).filter(|width| (1..=4).contains(width)).ok_or(WRONG)?;
        for _ in 1..count {
            end += smallest + take(width)?;
            ends.push(end);
        }
    }
    if count > 0 {
        ends.push(end + take(4)?);
    }
    Ok(ends)
}
