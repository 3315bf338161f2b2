//! The transaction index: aborted transactions of a segment, 34 bytes each.
//!
//! Readers get only entries that are proven; `view/abort_proof.rs` says how.

use super::Segment;
use super::scan::is_unreadable;
use crate::dir::names::FileKind;
use crate::home::Home;
use ottla_host::disk::{Open, read_exact_at};
use ottla_wire::ids::{Offset, ProducerId};
use std::io;
use std::ops::Range;
use std::sync::{MutexGuard, PoisonError};

/// Bytes of an entry.
const SIZE: usize = 34;
/// Largest transaction index that is read: 2 million aborts in one segment.
const BYTES_MAX: u64 = 64 << 20;

/// A transaction that was aborted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedTransaction {
    /// Its producer.
    pub producer_id: ProducerId,
    /// Offset of its first record.
    pub first_offset: Offset,
    /// Offset of the abort marker.
    pub last_offset: Offset,
    /// Last stable offset when the marker was written.
    pub last_stable_offset: Offset,
}

/// What is known of the transaction index of a segment.
#[derive(Clone, Debug)]
pub(super) struct AbortedIndex {
    /// Entries in the file; None until the file is looked up.
    count: Option<u32>,
    /// Whether the segment has, or has had, a file or proven entries.
    exists: bool,
    proof: IndexProof,
}

#[derive(Clone, Debug)]
enum IndexProof {
    /// The whole file was not compared with the batches.
    Pending {
        /// A reader from this offset on needs no other entries.
        from: i64,
        /// The entries that a proof has confirmed from there on, and those that the writer has added.
        entries: Vec<AbortedTransaction>,
    },
    /// The file is right if it has this digest.
    Digest(u64),
    /// The file is wrong, and these entries are right.
    Rebuilt(Vec<AbortedTransaction>),
}

/// Continues a digest, which is 0 for no bytes. Each step is reversible, so a change within one word always changes the result.
fn digest(former: u64, bytes: &[u8]) -> u64 {
    let mix = |sum: u64, word: u64| (sum.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bytes.as_chunks::<SIZE>().0.iter().fold(former, |sum, [high, low, fields @ ..]| {
        let version = mix(sum, u16::from_le_bytes([*high, *low]).into());
        fields.as_chunks().0.iter().copied().map(u64::from_le_bytes).fold(version, mix)
    })
}

/// Returns the entries in the bytes of a file.
pub(crate) fn parse(bytes: &[u8]) -> Vec<AbortedTransaction> {
    bytes.as_chunks::<SIZE>().0.iter().map(AbortedTransaction::from_bytes).collect()
}

/// Returns the bytes of a file.
pub(crate) fn serialize(entries: &[AbortedTransaction]) -> Vec<u8> {
    entries.iter().flat_map(|entry| entry.to_bytes()).collect()
}

impl IndexProof {
    const NONE: IndexProof = IndexProof::Pending { from: i64::MAX, entries: Vec::new() };
}

impl AbortedIndex {
    pub(super) const EMPTY: AbortedIndex = AbortedIndex { count: Some(0), exists: false, proof: IndexProof::Digest(0) };
    pub(super) const UNREAD: AbortedIndex = AbortedIndex { count: None, exists: false, proof: IndexProof::NONE };
}

impl AbortedTransaction {
    fn to_bytes(self) -> [u8; SIZE] {
        let mut bytes = [0; SIZE];
        let fields = [self.producer_id.0, self.first_offset.0, self.last_offset.0, self.last_stable_offset.0];
        for (field, chunk) in fields.iter().zip(bytes[2..].as_chunks_mut().0) {
            *chunk = field.to_be_bytes();
        }
        bytes
    }

    fn from_bytes(bytes: &[u8; SIZE]) -> AbortedTransaction {
        let field = |at: usize| {
            let bytes = bytes[2 + 8 * at..].first_chunk::<8>();
            i64::from_be_bytes(*bytes.expect("an entry is read from as many bytes as it has"))
        };
        AbortedTransaction {
            producer_id: ProducerId(field(0)),
            first_offset: Offset(field(1)),
            last_offset: Offset(field(2)),
            last_stable_offset: Offset(field(3)),
        }
    }
}

impl Segment {
    pub(super) fn aborted_index(&self) -> MutexGuard<'_, AbortedIndex> {
        self.aborted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no other thread proves the index. The value is the position of a damaged batch that prevents the proof.
    pub(crate) fn lock_abort_proof(&self) -> MutexGuard<'_, Option<u64>> {
        self.abort_proof.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of entries in the file.
    fn aborted_count(&self, home: &Home) -> io::Result<u32> {
        if let Some(known) = self.aborted_index().count {
            return Ok(known);
        }
        let stat = home.disk().stat(&home.file_path(self.base(), FileKind::TransactionIndex))?;
        let mut index = self.aborted_index();
        index.exists |= stat.is_some();
        Ok(*index.count.get_or_insert(stat.map_or(0, |stat| (stat.len.min(BYTES_MAX) / SIZE as u64) as u32)))
    }

    /// Whether the transaction index has entries.
    pub(crate) fn has_aborted(&self, home: &Home) -> io::Result<bool> {
        Ok(self.aborted_count(home)? > 0)
    }

    /// Returns whether the segment has a transaction index, which may be empty.
    pub(crate) fn has_aborted_index(&self, home: &Home) -> io::Result<bool> {
        Ok(self.has_aborted(home)? || self.aborted_index().exists)
    }

    /// Returns whether the right entries are only in memory.
    pub(crate) fn has_rebuilt_aborted(&self) -> bool {
        matches!(self.aborted_index().proof, IndexProof::Rebuilt(_))
    }

    /// Appends an aborted transaction. Called by the writer when the marker has been written.
    pub(crate) fn add_aborted(&self, home: &Home, entry: AbortedTransaction) -> io::Result<()> {
        let count = self.aborted_count(home)?;
        let file = home.disk().open(&home.file_path(self.base(), FileKind::TransactionIndex), Open::Create)?;
        home.write_derived(&*file, &entry.to_bytes(), u64::from(count) * SIZE as u64)?;
        let mut index = self.aborted_index();
        index.count = Some(count + 1);
        index.exists = true;
        match &mut index.proof {
            IndexProof::Digest(sum) => *sum = digest(*sum, &entry.to_bytes()),
            // A proof may have read the marker already.
            IndexProof::Rebuilt(entries) if entries.last().is_some_and(|it| it.last_offset >= entry.last_offset) => {}
            IndexProof::Pending { entries, .. } | IndexProof::Rebuilt(entries) => entries.push(entry),
        }
        Ok(())
    }

    /// Returns the aborted transactions for a reader from `start` on, in the order of their markers, or None if they are not proven.
    pub(crate) fn proven_aborted(&self, home: &Home, start: i64) -> io::Result<Option<Vec<AbortedTransaction>>> {
        let (count, sum) = match &*self.aborted_index() {
            AbortedIndex { proof: IndexProof::Pending { from, entries }, .. } => {
                return Ok((*from <= start).then(|| entries.clone()));
            }
            AbortedIndex { proof: IndexProof::Rebuilt(entries), .. } => return Ok(Some(entries.clone())),
            AbortedIndex { proof: IndexProof::Digest(sum), count, .. } => (count.unwrap_or(0), *sum),
        };
        let bytes = self.read_aborted(home, count)?;
        if digest(0, &bytes) == sum {
            return Ok(Some(parse(&bytes)));
        }
        let mut index = self.aborted_index();
        if matches!(index.proof, IndexProof::Digest(_)) {
            index.proof = IndexProof::NONE;
        }
        Ok(None)
    }

    /// Ends a proof that has confirmed these entries for the markers among `offsets`. Returns all entries from there on.
    pub(crate) fn accept_recent_aborted(
        &self,
        mut confirmed: Vec<AbortedTransaction>,
        offsets: Range<i64>,
    ) -> Vec<AbortedTransaction> {
        if let IndexProof::Pending { from, entries } = &mut self.aborted_index().proof {
            confirmed.extend(entries.iter().filter(|entry| entry.last_offset.0 >= offsets.end));
            entries.clone_from(&confirmed);
            *from = offsets.start;
        }
        confirmed
    }

    /// Ends a proof, which has found these entries for the markers before `end`. Returns all entries.
    pub(crate) fn accept_aborted(
        &self,
        mut entries: Vec<AbortedTransaction>,
        end: i64,
        is_file_right: bool,
    ) -> Vec<AbortedTransaction> {
        let mut index = self.aborted_index();
        if let IndexProof::Pending { entries: added, .. } = &index.proof {
            entries.extend(added.iter().filter(|entry| entry.last_offset.0 >= end));
        }
        index.exists |= !entries.is_empty();
        index.proof = if is_file_right && index.count == Some(entries.len() as u32) {
            IndexProof::Digest(digest(0, &serialize(&entries)))
        } else {
            IndexProof::Rebuilt(entries.clone())
        };
        entries
    }

    /// Writes rebuilt entries to the file, and returns whether that has changed it. Only the writer calls this.
    pub(crate) fn store_aborted(&self, home: &Home) -> io::Result<bool> {
        let bytes = match &self.aborted_index().proof {
            IndexProof::Rebuilt(entries) => serialize(entries),
            IndexProof::Pending { .. } | IndexProof::Digest(_) => return Ok(false),
        };
        let is_wrong = self.stored_aborted(home)? != bytes;
        if is_wrong {
            home.disk().replace(&home.file_path(self.base(), FileKind::TransactionIndex), &bytes, true)?;
        }
        let (count, proof) = (Some((bytes.len() / SIZE) as u32), IndexProof::Digest(digest(0, &bytes)));
        *self.aborted_index() = AbortedIndex { count, exists: true, proof };
        Ok(is_wrong)
    }

    /// Returns the best known entries, for a file that is proven before its use. No reader may get them.
    pub(crate) fn unproven_aborted(&self, home: &Home) -> io::Result<Vec<AbortedTransaction>> {
        self.proven_aborted(home, self.base())?.map_or_else(|| self.stored_aborted(home).map(|bytes| parse(&bytes)), Ok)
    }

    /// Returns the bytes of the file, or none if it has lost any.
    pub(crate) fn stored_aborted(&self, home: &Home) -> io::Result<Vec<u8>> {
        self.read_aborted(home, self.aborted_count(home)?)
    }

    fn read_aborted(&self, home: &Home, count: u32) -> io::Result<Vec<u8>> {
        let of_retired = || self.retired.get().map(|retired| retired.aborted.clone());
        if count == 0 {
            return Ok(Vec::new());
        }
        let mut bytes = vec![0; count as usize * SIZE];
        let opened = home.disk().open(&home.file_path(self.base(), FileKind::TransactionIndex), Open::Read);
        match (opened.and_then(|file| read_exact_at(&*file, &mut bytes, 0)), of_retired()) {
            (_, Some(retired)) => Ok(retired),
            (Err(error), None) if error.kind() == io::ErrorKind::NotFound || is_unreadable(&error) => Ok(Vec::new()),
            (read, None) => read.map(|()| bytes),
        }
    }

    /// Removes the entries whose marker is at or after `end`, from a segment that was just loaded.
    pub(crate) fn truncate_aborted(&self, home: &Home, end: i64) -> io::Result<()> {
        let all = parse(&self.stored_aborted(home)?);
        let kept = all.iter().take_while(|entry| entry.last_offset.0 < end).count();
        if kept < all.len() {
            let file = home.disk().open(&home.file_path(self.base(), FileKind::TransactionIndex), Open::Write)?;
            file.set_len((kept * SIZE) as u64)?;
            // Sync the file now, because later flushes skip a transaction index without entries.
            home.log_dir().sync_file_now(file)?;
            self.aborted_index().count = Some(kept as u32);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::AbortedTransaction;
    use ottla_wire::ids::{Offset, ProducerId};

    #[test]
    fn an_entry_is_version_0_and_four_numbers() {
        let entry = AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(2),
            last_offset: Offset(3),
            last_stable_offset: Offset(4),
        };
        let bytes = entry.to_bytes();
        assert_eq!(&bytes[..10], &[0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(AbortedTransaction::from_bytes(&bytes), entry);
    }
}
