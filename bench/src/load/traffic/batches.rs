//! Batches of any number of records, cut from one batch that is encoded once.

use ottla_wire::Codec;
use ottla_wire::batch::{BatchBuilder, HEADER_SIZE, LOG_OVERHEAD, NewRecord, Producer};
use ottla_wire::codec::Compression;
use ottla_wire::ids::Offset;

use crate::failure::{Result, said};
use crate::protocol::frame::noise;

const LENGTH_AT: usize = 8;
const CRC_AT: usize = 17;
const COVERED_AT: usize = 21;
const LAST_OFFSET_DELTA_AT: usize = 23;
const PRODUCER_AT: usize = 43;
/// Compressible values consist of words of this size. A share of them comes from a small vocabulary, like the names in JSON.
const WORD: usize = 16;
const VOCABULARY: u64 = 32;
const KNOWN_OF_256: u8 = 168;

/// A full batch, and the end of each record in it.
#[derive(Debug)]
pub(crate) struct Batches {
    full: Vec<u8>,
    ends: Vec<usize>,
    codec: Codec,
}

/// A batch in two parts.
pub(super) struct Batch<'a> {
    pub(super) header: [u8; HEADER_SIZE],
    pub(super) records: &'a [u8],
}

impl Batches {
    /// Encodes as many values of `size` bytes as fit in `batch_size` before compression, and at least one.
    ///
    /// Values are random. With a codec they compress to about half.
    pub(crate) fn new(size: usize, batch_size: usize, codec: Codec) -> Result<Batches> {
        let mut builder = BatchBuilder::new(Offset(0)).compression(Compression::of(codec));
        let timestamp = crate::wall_ms();
        let mut ends = Vec::new();
        // A record without key and headers has at most 12 bytes beside a value of these sizes.
        while ends.is_empty() || builder.size() + size + 12 <= batch_size {
            let seed = ends.len() as u64 + 1 + VOCABULARY;
            let value = if codec == Codec::None { noise(size, seed) } else { compressible(size, seed) };
            builder.append(&NewRecord { timestamp, key: None, value: Some(&value), headers: &[] })?;
            ends.push(builder.size());
        }
        Ok(Batches { full: builder.finish(), ends, codec })
    }

    /// Returns the number of records in a full batch.
    pub(crate) fn records(&self) -> u64 {
        self.ends.len() as u64
    }

    /// Returns the bytes that a record needs on the wire and on disk.
    pub(crate) fn stored_size(&self) -> f64 {
        self.full.len() as f64 / self.ends.len() as f64
    }

    /// Returns a batch of the first `count` records. A compressed batch cannot be cut.
    pub(super) fn cut(&self, count: u64, producer: Producer) -> Result<Batch<'_>> {
        let end = match self.ends.get((count as usize).wrapping_sub(1)) {
            Some(_) if count == self.records() => self.full.len(),
            Some(end) if self.codec == Codec::None => *end,
            Some(_) | None => return Err(said(format_args!("a batch of {count} records cannot be made"))),
        };
        let records = &self.full[HEADER_SIZE..end];
        let mut header = [0; HEADER_SIZE];
        header.copy_from_slice(&self.full[..HEADER_SIZE]);
        let mut put = |at: usize, bytes: &[u8]| header[at..at + bytes.len()].copy_from_slice(bytes);
        put(LENGTH_AT, &((end - LOG_OVERHEAD) as i32).to_be_bytes());
        put(LAST_OFFSET_DELTA_AT, &(count as i32 - 1).to_be_bytes());
        put(PRODUCER_AT, &producer.id.0.to_be_bytes());
        put(PRODUCER_AT + 8, &producer.epoch.0.to_be_bytes());
        put(PRODUCER_AT + 10, &producer.base_sequence.to_be_bytes());
        put(PRODUCER_AT + 14, &(count as i32).to_be_bytes());
        let mut crc = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
        crc.update(&header[COVERED_AT..]);
        crc.update(records);
        header[CRC_AT..COVERED_AT].copy_from_slice(&(crc.finalize() as u32).to_be_bytes());
        Ok(Batch { header, records })
    }
}

fn compressible(size: usize, seed: u64) -> Vec<u8> {
    let mut value = noise(size, seed);
    for word in value.chunks_mut(WORD).filter(|word| word[0] < KNOWN_OF_256) {
        word.copy_from_slice(&noise(word.len(), u64::from(word[0]) % VOCABULARY + 1));
    }
    value
}

#[cfg(test)]
mod tests {
    use ottla_wire::Codec;
    use ottla_wire::batch::{DoorRules, Producer, ValidBatch};
    use ottla_wire::ids::{ProducerEpoch, ProducerId};

    use super::Batches;

    const PRODUCER: Producer = Producer { id: ProducerId(7), epoch: ProducerEpoch(1), base_sequence: 300 };

    #[test]
    fn batch_of_any_length_is_valid() {
        let batches = Batches::new(100, 16 << 10, Codec::None).unwrap();
        for count in [1, 2, 70, batches.records()] {
            let batch = batches.cut(count, PRODUCER).unwrap();
            let bytes = [&batch.header, batch.records].concat();
            let valid = ValidBatch::check(&bytes, &DoorRules::default(), crate::wall_ms()).unwrap();
            assert_eq!((valid.header().record_count(), valid.header().base_sequence()), (count as i32, 300));
            assert!(bytes.len() <= 16 << 10);
        }
    }

    #[test]
    fn lz4_halves_a_batch_that_cannot_be_cut() {
        let batches = Batches::new(1024, 128 << 10, Codec::Lz4).unwrap();
        assert!((480.0..550.0).contains(&batches.stored_size()), "{}", batches.stored_size());
        assert!(batches.cut(batches.records(), PRODUCER).is_ok());
        assert!(batches.cut(1, PRODUCER).is_err());
    }
}
