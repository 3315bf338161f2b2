//! Batches as a topic's log or a Fetch response contains them: in format 2, or as messages in formats 0 and 1.
//!
//! As in Kafka, a broker stores, serves and replicates old messages unchanged. Code that needs their records converts
//! them with [`StoredHeader::to_current`].

use super::error::BatchError;
use super::header::{BatchHeader, MAGIC_AT};
use super::legacy::{LegacyHeader, MESSAGE_SIZE_MIN};
use super::valid::ValidBatch;
use crate::ids::{LeaderEpoch, Offset};
use std::borrow::Cow;

/// The header of a batch in any format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoredHeader<'a> {
    /// Format 2.
    Current(BatchHeader<'a>),
    /// Format 0 or 1: one message, which may wrap compressed ones.
    Legacy(LegacyHeader),
}

impl<'a> StoredHeader<'a> {
    /// Reads the header at the start of `bytes`, which may end before the records do.
    #[inline]
    pub fn read(bytes: &'a [u8]) -> Result<StoredHeader<'a>, BatchError> {
        match BatchHeader::read(bytes) {
            Err(BatchError::OldFormat { .. }) => LegacyHeader::read(bytes).map(StoredHeader::Legacy),
            // A length that is too small for format 2 can be judged only together with the magic.
            Err(BatchError::Length { .. }) if bytes.len() <= MAGIC_AT => {
                Err(BatchError::Short { needed: MESSAGE_SIZE_MIN, have: bytes.len() })
            }
            read => read.map(StoredHeader::Current),
        }
    }

    /// Returns the bytes of the whole batch.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            StoredHeader::Current(header) => header.size(),
            StoredHeader::Legacy(header) => header.size,
        }
    }

    /// Returns the offset in the first eight bytes. It is the base offset, except in a compressed message of format 0
    /// or 1, where it is the last offset. All records of earlier batches are below it.
    #[must_use]
    pub fn offset(&self) -> Offset {
        match self {
            StoredHeader::Current(header) => header.base_offset(),
            StoredHeader::Legacy(header) => header.offset,
        }
    }

    /// Returns the offset of the last record.
    #[must_use]
    pub fn last_offset(&self) -> Offset {
        match self {
            StoredHeader::Current(header) => header.last_offset(),
            StoredHeader::Legacy(header) => header.offset,
        }
    }

    /// Returns the offset after the batch.
    #[must_use]
    pub fn next_offset(&self) -> Offset {
        Offset(self.last_offset().0.wrapping_add(1))
    }

    /// Returns the largest timestamp in ms since 1970, or -1 if there is none.
    #[must_use]
    pub fn max_timestamp(&self) -> i64 {
        match self {
            StoredHeader::Current(header) => header.max_timestamp(),
            StoredHeader::Legacy(header) => header.timestamp,
        }
    }

    /// Returns the epoch of the leader that appended the batch. It is unknown in formats 0 and 1.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        match self {
            StoredHeader::Current(header) => header.leader_epoch(),
            StoredHeader::Legacy(_) => LeaderEpoch::UNKNOWN,
        }
    }

    /// Checks the CRC of the whole batch `bytes`, without decompressing it.
    pub fn verify(&self, bytes: &[u8]) -> Result<(), BatchError> {
        match self {
            StoredHeader::Current(_) => ValidBatch::trusted(bytes).map(drop),
            StoredHeader::Legacy(header) => header.verify(bytes),
        }
    }

    /// Returns the whole batch `bytes` in format 2, for [`ValidBatch::trusted`]. An old message is checked and
    /// converted: offsets, timestamps and codec stay. A batch in format 2 is returned as it is.
    pub fn to_current<'b>(&self, bytes: &'b [u8]) -> Result<Cow<'b, [u8]>, BatchError> {
        match self {
            StoredHeader::Current(_) => Ok(Cow::Borrowed(bytes)),
            StoredHeader::Legacy(header) => header.convert(bytes).map(Cow::Owned),
        }
    }
}

/// The whole batches at the front of some bytes. An incomplete batch at the end is no error, because Fetch responses
/// may end with one; it stays in [`StoredBatches::rest`]. The iteration ends after an error.
#[derive(Clone, Debug)]
pub struct StoredBatches<'a> {
    rest: &'a [u8],
    failed: bool,
}

impl<'a> StoredBatches<'a> {
    /// Iterates from the start of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> StoredBatches<'a> {
        StoredBatches { rest: bytes, failed: false }
    }

    /// Returns the bytes after the batches returned so far.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Returns the next batch. `read` returns its header and size.
    pub(super) fn next_with<H>(
        &mut self,
        read: impl FnOnce(&'a [u8]) -> Result<(H, usize), BatchError>,
    ) -> Option<Result<(H, &'a [u8]), BatchError>> {
        if self.failed || self.rest.is_empty() {
            return None;
        }
        match read(self.rest) {
            Ok((header, size)) => Some(Ok((header, self.rest.split_off(..size)?))),
            Err(BatchError::Short { .. }) => None,
            Err(error) => {
                self.failed = true;
                Some(Err(error))
            }
        }
    }
}

impl<'a> Iterator for StoredBatches<'a> {
    /// Header and all bytes of one batch.
    type Item = Result<(StoredHeader<'a>, &'a [u8]), BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_with(|bytes| StoredHeader::read(bytes).map(|header| (header, header.size())))
    }
}
