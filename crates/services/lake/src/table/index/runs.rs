//! The part of an index that is on disk: sorted runs of entries with one size.
//!
//! A commit looks its keys up in order, so it reads each block at most once. A general store spends most of its time on
//! filters, caches and keys of any length. The files have no names, so they end with the process.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use twox_hash::XxHash3_64;

const KEY_BYTES: usize = 16;
pub(super) const VALUE_BYTES: usize = 20;
const ENTRY_BYTES: usize = KEY_BYTES + VALUE_BYTES;
/// A block fills about one page.
const BLOCK_ENTRIES: usize = 112;
const BLOCK_BYTES: usize = BLOCK_ENTRIES * ENTRY_BYTES;
const WRITE_BYTES: usize = 256 << 10;
/// A run is merged with its successor unless it has more than so many times its entries.
const GROWTH: usize = 2;

pub(super) type Value = [u8; VALUE_BYTES];
type Entry = [u8; ENTRY_BYTES];

/// The oldest run is the first. A key's entry in a later run hides the earlier ones.
#[derive(Default)]
pub(super) struct Runs(Vec<Run>);

struct Run {
    file: File,
    blocks: Vec<Block>,
    len: usize,
    /// The number of the block that is in `entries`.
    loaded: Option<usize>,
    entries: Vec<Entry>,
}

/// What stays in memory of a block.
struct Block {
    first_key: u128,
    checksum: u64,
}

/// A new run, which takes keys in ascending order.
pub(super) struct RunWriter {
    file: BufWriter<File>,
    blocks: Vec<Block>,
    len: usize,
    entries: Vec<Entry>,
}

/// The merge of two neighbours. The runs stay as they are until it is finished, so it may be dropped.
pub(super) struct Merge<'a> {
    runs: &'a mut Vec<Run>,
    older: usize,
    /// The entries of both runs that are merged.
    passed: [usize; 2],
    writer: RunWriter,
}

impl Runs {
    pub(super) fn get(&mut self, key: u128) -> io::Result<Option<Value>> {
        self.0.iter_mut().rev().find_map(|run| run.get(key).transpose()).transpose()
    }

    pub(super) fn push(&mut self, writer: RunWriter) -> io::Result<()> {
        writer.finish().map(|run| self.0.push(run))
    }

    /// Begins a merge that is due and has at most `entries_max` entries.
    pub(super) fn merge(
        &mut self,
        entries_max: usize,
        new_file: impl FnOnce() -> io::Result<File>,
    ) -> io::Result<Option<Merge<'_>>> {
        let is_due = |pair: &[Run]| pair[0].len <= GROWTH * pair[1].len && pair[0].len + pair[1].len <= entries_max;
        let Some(older) = self.0.windows(2).rposition(is_due) else { return Ok(None) };
        Ok(Some(Merge { runs: &mut self.0, older, passed: [0; 2], writer: RunWriter::new(new_file()?) }))
    }
}

impl Merge<'_> {
    /// Merges up to `count` keys, and leaves out those whose value is not live. Returns itself unless it is finished.
    pub(super) fn advance(mut self, count: usize, is_live: impl Fn(&Value) -> bool) -> io::Result<Option<Self>> {
        for _ in 0..count {
            let Some(entry) = self.next()? else {
                self.runs[self.older] = self.writer.finish()?;
                self.runs.remove(self.older + 1);
                return Ok(None);
            };
            if is_live(value_of(&entry)) {
                self.writer.push(key_of(&entry), value_of(&entry))?;
            }
        }
        Ok(Some(self))
    }

    fn next(&mut self) -> io::Result<Option<Entry>> {
        let older = self.runs[self.older].entry(self.passed[0])?;
        let newer = self.runs[self.older + 1].entry(self.passed[1])?;
        // Of equal keys, `min_by_key` returns the first.
        let next = newer.into_iter().chain(older).min_by_key(key_of);
        for (passed, entry) in self.passed.iter_mut().zip([older, newer]) {
            *passed += usize::from(entry.as_ref().map(key_of) == next.as_ref().map(key_of));
        }
        Ok(next)
    }
}

impl Run {
    fn get(&mut self, key: u128) -> io::Result<Option<Value>> {
        let behind = self.blocks.partition_point(|block| block.first_key <= key);
        let Some(number) = behind.checked_sub(1) else { return Ok(None) };
        let entries = self.block(number)?;
        Ok(entries.binary_search_by_key(&key, key_of).ok().map(|at| *value_of(&entries[at])))
    }

    fn entry(&mut self, at: usize) -> io::Result<Option<Entry>> {
        Ok(if at < self.len { Some(self.block(at / BLOCK_ENTRIES)?[at % BLOCK_ENTRIES]) } else { None })
    }

    /// The checksum keeps a faulty disk from deleting the wrong row of a table.
    fn block(&mut self, number: usize) -> io::Result<&[Entry]> {
        if self.loaded != Some(number) {
            self.loaded = None;
            self.entries.resize((self.len - number * BLOCK_ENTRIES).min(BLOCK_ENTRIES), [0; ENTRY_BYTES]);
            self.file.read_exact_at(self.entries.as_flattened_mut(), (number * BLOCK_BYTES) as u64)?;
            if XxHash3_64::oneshot(self.entries.as_flattened()) != self.blocks[number].checksum {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a block differs from what was written"));
            }
            self.loaded = Some(number);
        }
        Ok(&self.entries)
    }
}

impl RunWriter {
    pub(super) fn new(file: File) -> RunWriter {
        RunWriter { file: BufWriter::with_capacity(WRITE_BYTES, file), blocks: Vec::new(), len: 0, entries: Vec::new() }
    }

    pub(super) fn push(&mut self, key: u128, value: &Value) -> io::Result<()> {
        let mut entry = [0; ENTRY_BYTES];
        entry[..KEY_BYTES].copy_from_slice(&key.to_le_bytes());
        entry[KEY_BYTES..].copy_from_slice(value);
        self.entries.push(entry);
        self.len += 1;
        if self.entries.len() == BLOCK_ENTRIES { self.write_block() } else { Ok(()) }
    }

    fn write_block(&mut self) -> io::Result<()> {
        let Some(first_key) = self.entries.first().map(key_of) else { return Ok(()) };
        self.blocks.push(Block { first_key, checksum: XxHash3_64::oneshot(self.entries.as_flattened()) });
        self.file.write_all(self.entries.as_flattened())?;
        self.entries.clear();
        Ok(())
    }

    fn finish(mut self) -> io::Result<Run> {
        self.write_block()?;
        self.blocks.shrink_to_fit();
        let RunWriter { file, blocks, len, entries } = self;
        Ok(Run { file: file.into_inner()?, blocks, len, loaded: None, entries })
    }
}

fn key_of(entry: &Entry) -> u128 {
    u128::from_le_bytes(*entry.first_chunk().expect("an entry begins with its key"))
}

fn value_of(entry: &Entry) -> &Value {
    entry.last_chunk().expect("an entry ends with its value")
}

#[cfg(test)]
mod tests {
    use super::{RunWriter, Runs, VALUE_BYTES};
    use std::collections::BTreeMap;
    use std::os::unix::fs::FileExt;

    fn push(runs: &mut Runs, keys: impl Iterator<Item = u128>, value: u8) {
        let mut writer = RunWriter::new(tempfile::tempfile().unwrap());
        keys.for_each(|key| writer.push(key, &[value; VALUE_BYTES]).unwrap());
        runs.push(writer).unwrap();
    }

    #[test]
    fn newest_value_of_each_key_survives_finished_and_dropped_merges() {
        let mut runs = Runs::default();
        let mut model = BTreeMap::new();
        for round in 1..40_u8 {
            let keys = (u128::from(round)..2000).step_by(usize::from(round * 5 % 23) + 1);
            model.extend(keys.clone().map(|key| (key, [round; VALUE_BYTES])));
            push(&mut runs, keys, round);
            if let Some(dropped) = runs.merge(usize::MAX, tempfile::tempfile).unwrap() {
                assert!(dropped.advance(50, |_| true).unwrap().is_some());
            }
            while let Some(merge) = runs.merge(usize::MAX, tempfile::tempfile).unwrap() {
                assert!(merge.advance(usize::MAX, |_| true).unwrap().is_none());
            }
            assert!(runs.0.len() <= 5);
            (0..2001).for_each(|key| assert_eq!(runs.get(key).unwrap(), model.get(&key).copied(), "{round} {key}"));
        }
    }

    #[test]
    fn merge_drops_a_key_whose_newest_value_is_not_live() {
        let mut runs = Runs::default();
        push(&mut runs, 0..2, 1);
        push(&mut runs, 1..3, 2);
        runs.merge(4, tempfile::tempfile).unwrap().unwrap().advance(9, |value| value[0] == 1).unwrap();
        assert_eq!([0, 1, 2].map(|key| runs.get(key).unwrap().is_some()), [true, false, false]);
    }

    #[test]
    fn damaged_block_is_an_error_each_time() {
        let mut runs = Runs::default();
        push(&mut runs, 0..10, 1);
        runs.0[0].file.write_all_at(&[9], 20).unwrap();
        assert!(runs.get(0).is_err());
        assert!(runs.get(1).is_err());
    }
}
