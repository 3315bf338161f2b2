//! The newest offset of each key in a range of a log, in bounded memory (Kafka's `log.cleaner.dedupe.buffer.size`).

use twox_hash::XxHash3_128;

/// Bytes of an entry: the hash of a key and an offset, as in Kafka.
const ENTRY_BYTES: usize = 24;
/// Entries that are allocated together: 1.5 MB.
const CHUNK: usize = 1 << 16;
/// The table begins with one chunk and grows by this factor, so that few keys take little memory.
const GROWTH: usize = 4;

/// Two halves of a key's hash and the offset plus one; all zeros where there is none.
type Entry = [u64; 3];

/// A hash table from keys to offsets. A key is known by its hash of 128 bits alone: two keys share one with a probability
/// of about 2⁻⁸⁰ per pass. Somebody who looks for such keys gains nothing, because who may write one key of a topic may
/// write any other.
#[derive(Debug)]
pub(crate) struct NewestOffsets {
    chunks: Vec<Vec<Entry>>,
    slots: usize,
    slots_max: usize,
    /// Entries that a full table holds.
    keys_max: usize,
    keys: usize,
}

impl NewestOffsets {
    /// A table of at most `bytes`, of which the share `load_ppm` (in millionths) is used.
    pub(crate) fn new(bytes: usize, load_ppm: u32) -> NewestOffsets {
        let slots_max = (bytes / ENTRY_BYTES).max(2);
        let keys_max = (slots_max as u128 * u128::from(load_ppm) / 1_000_000) as usize;
        let slots = slots_max.min(CHUNK);
        // One slot stays free, because a search ends there.
        NewestOffsets { chunks: chunks(slots), slots, slots_max, keys_max: keys_max.min(slots_max - 1), keys: 0 }
    }

    /// Notes the newest offset of a key; offsets come in rising order. False if the table is full.
    pub(crate) fn put(&mut self, key: &[u8], offset: i64) -> bool {
        let hash = hash_of(key);
        // A table that may still grow does so early: searches are short in a sparse one.
        if self.slots < self.slots_max && self.keys >= self.slots / 2 {
            self.grow();
        }
        let at = self.find(hash);
        let is_new = self.entry(at)[2] == 0;
        if is_new && self.keys >= self.keys_max {
            return false;
        }
        *self.entry_mut(at) = [hash[0], hash[1], offset as u64 + 1];
        self.keys += usize::from(is_new);
        true
    }

    /// Newest offset of a key.
    pub(crate) fn get(&self, key: &[u8]) -> Option<i64> {
        self.entry(self.find(hash_of(key)))[2].checked_sub(1).map(|offset| offset as i64)
    }

    /// Share of the largest table that is used, in percent.
    pub(crate) fn used_percent(&self) -> u64 {
        (self.keys as u64 * 100) / self.slots_max as u64
    }

    /// The slot that holds a hash, or the free one where it belongs.
    fn find(&self, hash: [u64; 2]) -> usize {
        let mut at = self.home_of(hash);
        loop {
            let entry = self.entry(at);
            if entry[2] == 0 || (entry[0], entry[1]) == (hash[0], hash[1]) {
                return at;
            }
            at = if at + 1 == self.slots { 0 } else { at + 1 };
        }
    }

    /// Where the search for a hash begins. Larger hashes lie further back, whatever the size of the table is.
    fn home_of(&self, hash: [u64; 2]) -> usize {
        ((u128::from(hash[0]) * self.slots as u128) >> 64) as usize
    }

    fn entry(&self, at: usize) -> &Entry {
        &self.chunks[at / CHUNK][at % CHUNK]
    }

    fn entry_mut(&mut self, at: usize) -> &mut Entry {
        &mut self.chunks[at / CHUNK][at % CHUNK]
    }

    /// Moves all entries to a larger table. Both tables are in the order of the hashes, and memory that was never written
    /// takes no room: while old chunks are given back one by one, both together need little more than the new one.
    fn grow(&mut self) {
        self.slots = (self.slots * GROWTH).min(self.slots_max);
        let old = std::mem::replace(&mut self.chunks, chunks(self.slots));
        for chunk in old {
            for entry in chunk.into_iter().filter(|entry| entry[2] != 0) {
                let at = self.find([entry[0], entry[1]]);
                *self.entry_mut(at) = entry;
            }
        }
    }
}

fn hash_of(key: &[u8]) -> [u64; 2] {
    let hash = XxHash3_128::oneshot(key);
    [(hash >> 64) as u64, hash as u64]
}

fn chunks(slots: usize) -> Vec<Vec<Entry>> {
    (0..slots).step_by(CHUNK).map(|from| vec![[0; 3]; CHUNK.min(slots - from)]).collect()
}

#[cfg(test)]
mod tests {
    use super::{CHUNK, NewestOffsets};

    fn key(number: i64) -> [u8; 8] {
        number.to_be_bytes()
    }

    #[test]
    fn the_newest_offset_of_each_key_survives_growth() {
        let mut offsets = NewestOffsets::new(64 << 20, 900_000);
        let keys = 3 * CHUNK as i64;
        for offset in 0..2 * keys {
            assert!(offsets.put(&key(offset % keys), offset));
        }
        assert_eq!(offsets.keys as i64, keys);
        assert!((0..keys).all(|number| offsets.get(&key(number)) == Some(keys + number)));
        assert_eq!(offsets.get(b"another"), None);
    }

    #[test]
    fn a_full_table_takes_known_keys_alone() {
        let mut offsets = NewestOffsets::new(24 * 100, 900_000);
        for number in 0..90 {
            assert!(offsets.put(&key(number), number), "{number}");
        }
        assert!(!offsets.put(&key(90), 90));
        assert!(offsets.put(&key(5), 91));
        assert_eq!((offsets.get(&key(5)), offsets.get(&key(90))), (Some(91), None));
    }

    #[test]
    fn a_table_used_to_its_last_slot_still_ends_its_searches() {
        let mut offsets = NewestOffsets::new(0, 1_000_000);
        assert!(offsets.put(b"a", 0) && !offsets.put(b"b", 1));
        assert_eq!(offsets.get(b"b"), None);
    }
}
