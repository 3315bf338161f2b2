//! Messages in formats 0 and 1, which producers wrote before Kafka 0.11 and which logs may still contain.
//!
//! ```text
//! offset  0       8       12      16     17          18
//!         offset  length  CRC-32  magic  attributes  timestamp (format 1 only), key, value
//! ```
//! The CRC covers everything from the magic on. A compressed message is a wrapper: its value contains further messages,
//! and its offset is that of the last one. Inner offsets are absolute in format 0 and relative in format 1 (KIP-31).

use super::build::{BatchBuilder, NewRecord};
use super::error::BatchError;
use super::header::{APPEND_TIME_BIT, CODEC_MASK, LOG_OVERHEAD, MAGIC_AT, NO_TIMESTAMP, TimestampType};
use super::records::{Headers, Record};
use super::valid::INFLATED_BYTES_MAX;
use crate::codec::{Codec, Compression, decompress, with_lz4_header_checksum};
use crate::ids::Offset;

/// Bytes of the smallest message: format 0 without key and value.
pub const MESSAGE_SIZE_MIN: usize = 26;
/// Bytes of the lengths of key and value.
const LENGTHS_SIZE: usize = 8;

/// The fields before the key of a message. Only magic and length are checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LegacyHeader {
    /// Offset of the message; in a wrapper, that of the last inner message.
    pub offset: Offset,
    /// Bytes of the message, including offset and length.
    pub size: usize,
    /// The CRC-32 as stored.
    pub crc: u32,
    /// The format, 0 or 1.
    pub magic: i8,
    /// Timestamp in ms since 1970, -1 in format 0. A wrapper has the largest timestamp of its messages.
    pub timestamp: i64,
    attributes: i16,
}

/// A record in format 0 or 1. Unlike in format 2, each record has a checksum.
#[derive(Clone, Copy, Debug)]
pub struct LegacyRecord<'a> {
    /// The record with its absolute offset.
    pub record: Record<'a>,
    /// The CRC-32 as stored.
    pub crc: u32,
    /// Whether the CRC matches.
    pub is_valid: bool,
}

impl LegacyHeader {
    /// Reads the header at the start of `bytes`, which may end before the message does.
    pub(super) fn read(bytes: &[u8]) -> Result<LegacyHeader, BatchError> {
        let short = || BatchError::Short { needed: MESSAGE_SIZE_MIN, have: bytes.len() };
        let mut rest = bytes;
        let offset = Offset(i64::from_be_bytes(take(&mut rest).ok_or_else(short)?));
        let length = i32::from_be_bytes(take(&mut rest).ok_or_else(short)?);
        let crc = u32::from_be_bytes(take(&mut rest).ok_or_else(short)?);
        let [magic, attributes] = take(&mut rest).ok_or_else(short)?;
        let timestamp = match magic {
            0 => NO_TIMESTAMP,
            1 => i64::from_be_bytes(take(&mut rest).ok_or_else(short)?),
            _ => return Err(BatchError::Magic { magic: magic as i8 }),
        };
        let size = usize::try_from(length).unwrap_or(0) + LOG_OVERHEAD;
        let header = LegacyHeader { offset, size, crc, magic: magic as i8, timestamp, attributes: attributes.into() };
        if size < header.key_at() + LENGTHS_SIZE {
            return Err(BatchError::Length { length });
        }
        Ok(header)
    }

    fn key_at(&self) -> usize {
        MESSAGE_SIZE_MIN - LENGTHS_SIZE + if self.magic == 0 { 0 } else { size_of::<i64>() }
    }

    /// Returns the codec of the value, or None if these formats have no codec with its number.
    #[must_use]
    pub fn codec(&self) -> Option<Codec> {
        Codec::from_id((self.attributes & CODEC_MASK) as u8).filter(|codec| *codec != Codec::Zstd)
    }

    /// Returns the timestamp type, or None in format 0.
    #[must_use]
    pub fn timestamp_type(&self) -> Option<TimestampType> {
        match (self.magic, self.attributes & APPEND_TIME_BIT) {
            (0, _) => None,
            (_, 0) => Some(TimestampType::CreateTime),
            _ => Some(TimestampType::LogAppendTime),
        }
    }

    /// Checks the CRC of the whole message `bytes`. The CRC of a wrapper covers its inner messages.
    pub(super) fn verify(&self, bytes: &[u8]) -> Result<(), BatchError> {
        let computed = crc_fast::crc32_iso_hdlc(bytes.get(MAGIC_AT..).unwrap_or_default());
        if computed == self.crc { Ok(()) } else { Err(BatchError::Crc { stored: self.crc, computed }) }
    }

    /// Returns the records of the whole message `bytes`: at least one, with rising offsets. A wrapper is decompressed
    /// into `scratch`, at most `limit` bytes.
    pub fn records<'r>(
        &self,
        bytes: &'r [u8],
        scratch: &'r mut Vec<u8>,
        limit: usize,
    ) -> Result<Vec<LegacyRecord<'r>>, BatchError> {
        let outer = self.record(bytes).ok_or(malformed(0, "its parts do not add up to its length"))?;
        let codec = self.codec().ok_or(BatchError::UnknownCodec((self.attributes & CODEC_MASK) as u8))?;
        if codec == Codec::None {
            return Ok(vec![outer]);
        }
        let value = outer.record.value.ok_or(malformed(0, "it is compressed and has no value"))?;
        // In format 0, Kafka computes the checksum of the LZ4 frame header over the wrong bytes (KIP-57).
        let corrected = (codec == Codec::Lz4 && self.magic == 0).then(|| with_lz4_header_checksum(value));
        scratch.clear();
        decompress(codec, corrected.as_deref().unwrap_or(value), limit, scratch)?;
        let mut records = inner_records(scratch)?;
        self.apply_wrapper(&mut records)?;
        Ok(records)
    }

    fn record<'r>(&self, bytes: &'r [u8]) -> Option<LegacyRecord<'r>> {
        let mut rest = bytes.get(self.key_at()..)?;
        let mut parts = [None; 2];
        for part in &mut parts {
            if let Ok(length) = usize::try_from(i32::from_be_bytes(take(&mut rest)?)) {
                *part = Some(rest.split_off(..length)?);
            }
        }
        let ([key, value], LegacyHeader { offset, timestamp, crc, .. }) = (parts, *self);
        let record = Record { offset, timestamp, sequence: -1, key, value, headers: Headers::NONE };
        Some(LegacyRecord { record, crc, is_valid: self.verify(bytes).is_ok() })
    }

    /// Gives the inner records their absolute offsets, and the wrapper's timestamp if it is LogAppendTime.
    fn apply_wrapper(&self, records: &mut [LegacyRecord<'_>]) -> Result<(), BatchError> {
        let last = records.last().ok_or(malformed(0, "it is compressed and contains no record"))?.record.offset;
        if last > self.offset {
            return Err(malformed(records.len() - 1, "its offset is above that of its wrapper"));
        }
        let base = if self.magic == 0 { 0 } else { self.offset.0 - last.0 };
        for LegacyRecord { record, .. } in records {
            record.offset = Offset(base + record.offset.0);
            if self.timestamp_type() == Some(TimestampType::LogAppendTime) {
                record.timestamp = self.timestamp;
            }
        }
        Ok(())
    }

    /// Checks the whole message `bytes` and returns its records as one batch in format 2, with the same codec.
    pub(super) fn convert(&self, bytes: &[u8]) -> Result<Vec<u8>, BatchError> {
        self.verify(bytes)?;
        let mut scratch = Vec::new();
        let records = self.records(bytes, &mut scratch, INFLATED_BYTES_MAX)?;
        let base = records.first().map_or(self.offset, |first| first.record.offset);
        let mut builder = BatchBuilder::new(base).compression(Compression::of(self.codec().unwrap_or_default()));
        if self.timestamp_type() == Some(TimestampType::LogAppendTime) {
            builder = builder.append_time(self.timestamp);
        }
        for (index, LegacyRecord { record, .. }) in records.iter().enumerate() {
            let copy = NewRecord { timestamp: record.timestamp, key: record.key, value: record.value, headers: &[] };
            let appended = builder.append_at(record.offset, &copy);
            appended.map_err(|_| malformed(index, "its offset is too far from the first one"))?;
        }
        builder.cover(self.offset);
        Ok(builder.finish())
    }
}

/// Reads the decompressed value of a wrapper. The offsets are returned as stored; they rise and are not negative.
fn inner_records(mut rest: &[u8]) -> Result<Vec<LegacyRecord<'_>>, BatchError> {
    let mut records: Vec<LegacyRecord<'_>> = Vec::new();
    while !rest.is_empty() {
        let index = records.len();
        let header = LegacyHeader::read(rest).map_err(|_| malformed(index, "it has no valid header"))?;
        if header.codec() != Some(Codec::None) {
            return Err(malformed(index, "it is compressed inside of a compressed message"));
        }
        if header.offset <= records.last().map_or(Offset(-1), |last| last.record.offset) {
            return Err(malformed(index, "its offset is not above the previous one"));
        }
        let record = rest.split_off(..header.size).and_then(|bytes| header.record(bytes));
        records.push(record.ok_or(malformed(index, "its parts do not add up to its length"))?);
    }
    Ok(records)
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn malformed(index: usize, what: &'static str) -> BatchError {
    BatchError::Malformed { index: index as i32, what }
}
