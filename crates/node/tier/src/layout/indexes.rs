//! The five small files of a segment, and the `.indexes` object that joins them.
//!
//! None of the indexes has a checksum, and a wrong aborted transaction would show aborted records. So Ottla appends a
//! trailer with the CRC of each file. The plug-in reads only the ranges in the manifest, and never sees it.

use super::segment::Malformed;
use bytes::Bytes;
use ottla_objects::cipher::DataKey;
use ottla_wire::batch::crc;
use std::ops::Range;

/// Largest index that is read or written.
pub const INDEX_BYTES_MAX: u64 = 128 << 20;
/// Bytes of the trailer: its mark and five CRCs.
pub const TRAILER_BYTES: u64 = 24;
const TRAILER_MARK: &[u8; 4] = b"OTL1";
/// The IVs of indexes follow those of all possible chunks.
const FIRST_IV: u64 = 1 << 32;

/// One of the files, in the order of the object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IndexKind {
    /// The offset index.
    Offset,
    /// The time index.
    Time,
    /// The state of the producers at the end of the segment.
    ProducerSnapshot,
    /// The leader epochs up to the end of the segment.
    LeaderEpochs,
    /// The transaction index.
    Aborted,
}

/// The files in Kafka's formats.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Indexes {
    /// The offset index.
    pub offset: Bytes,
    /// The time index.
    pub time: Bytes,
    /// The state of the producers at the end of the segment.
    pub producer_snapshot: Bytes,
    /// The text of a `leader-epoch-checkpoint`.
    pub leader_epochs: Bytes,
    /// The transaction index; empty if no transaction was aborted.
    pub aborted: Bytes,
}

/// Where each file lies in the object, in the order of [`IndexKind::ALL`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Spans(pub [Range<u64>; 5]);

impl IndexKind {
    /// All kinds, in the order of the object.
    pub const ALL: [IndexKind; 5] =
        [IndexKind::Offset, IndexKind::Time, IndexKind::ProducerSnapshot, IndexKind::LeaderEpochs, IndexKind::Aborted];
}

impl Indexes {
    /// Returns one file.
    #[must_use]
    pub fn get(&self, kind: IndexKind) -> &Bytes {
        [&self.offset, &self.time, &self.producer_snapshot, &self.leader_epochs, &self.aborted][kind as usize]
    }

    /// Replaces one file.
    pub fn set(&mut self, kind: IndexKind, bytes: Bytes) {
        let Indexes { offset, time, producer_snapshot, leader_epochs, aborted } = self;
        *[offset, time, producer_snapshot, leader_epochs, aborted][kind as usize] = bytes;
    }

    /// Returns the object and the places of the files. An empty file is not encrypted.
    #[must_use]
    pub fn join(&self, key: Option<&DataKey>) -> (Bytes, Spans) {
        let mut object = Vec::new();
        let spans = IndexKind::ALL.map(|kind| {
            let start = object.len();
            match key {
                Some(key) if !self.get(kind).is_empty() => {
                    key.seal(FIRST_IV + kind as u64, self.get(kind), &mut object)
                }
                Some(_) | None => object.extend_from_slice(self.get(kind)),
            }
            start..object.len()
        });
        let checksums = spans.clone().map(|span| crc(&object[span]).to_be_bytes());
        object.extend(TRAILER_MARK.iter().chain(checksums.as_flattened()));
        (object.into(), Spans(spans.map(|span| span.start as u64..span.end as u64)))
    }
}

impl Spans {
    /// Returns where a file lies.
    #[must_use]
    pub fn of(&self, kind: IndexKind) -> Range<u64> {
        self.0[kind as usize].clone()
    }

    /// Returns the position behind the last file.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.of(IndexKind::Aborted).end
    }

    /// Returns one file. `tail` holds the object from the position `from` to its end.
    pub fn extract(&self, kind: IndexKind, tail: &Bytes, from: u64, key: Option<&DataKey>) -> Result<Bytes, Malformed> {
        let within = |position: u64| position.checked_sub(from).map(|at| at as usize).filter(|at| *at <= tail.len());
        let (Some(start), Some(end), Some(last)) =
            (within(self.of(kind).start), within(self.of(kind).end), within(self.end()))
        else {
            return Err("the indexes are shorter than the manifest states".into());
        };
        let stored = tail.slice(start..end);
        let checksum =
            tail[last..].strip_prefix(TRAILER_MARK).and_then(|sums| sums.as_chunks::<4>().0.get(kind as usize));
        if checksum.is_some_and(|checksum| *checksum != crc(&stored).to_be_bytes()) {
            return Err("an index does not match its CRC".into());
        }
        match key {
            Some(key) if !stored.is_empty() => Ok(Bytes::copy_from_slice(key.open(&mut stored.to_vec())?)),
            Some(_) | None => Ok(stored),
        }
    }
}
