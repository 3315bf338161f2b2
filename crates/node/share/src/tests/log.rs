//! A log in memory.

use super::{Words, number};
use crate::{BatchFacts, RecordFacts, Source};
use ottla_wire::ids::Offset;
use std::ops::Range;

/// Bytes of each batch.
const BATCH_BYTES: usize = 100;

#[derive(Default)]
pub(super) struct Log {
    pub(super) start: Offset,
    batches: Vec<(BatchFacts, Vec<RecordFacts>)>,
    current: usize,
    pub(super) kept: Vec<Range<Offset>>,
}

/// Reads `3` or `3-7`.
pub(super) fn offsets(text: &str) -> Range<Offset> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Offset(number(first))..Offset(number(last)).plus(1)
}

impl Log {
    /// `batch 0-3 keys=a,_,!,b times=0,5,0,0 aborted`: `_` has no key, and `!` is removed by compaction.
    /// `key=a` is the key of all further records.
    pub(super) fn append(&mut self, words: &Words<'_>) {
        let offsets = offsets(words.plain(0));
        let [keys, times] = ["keys", "times"].map(|name| words.number::<String>(name).unwrap_or_default());
        let (mut keys, mut times) = (keys.split_terminator(','), times.split_terminator(','));
        let further = words.number::<String>("key");
        let mut records = Vec::new();
        for offset in offsets.start.0..offsets.end.0 {
            let (key, time) =
                (keys.next().or(further.as_deref()).filter(|key| *key != "_"), times.next().map_or(0, number));
            if key != Some("!") {
                records.push(RecordFacts::new(Offset(offset), key.map(str::as_bytes), time));
            }
        }
        self.batches.push((
            BatchFacts { offsets, bytes: BATCH_BYTES, is_void: words.has("aborted"), is_control: words.has("marker") },
            records,
        ));
    }

    pub(super) fn remove(&mut self, offsets: &Range<Offset>) {
        self.batches.retain(|(batch, _)| batch.offsets != *offsets);
    }
}

impl Source for Log {
    fn start(&self) -> Offset {
        self.start
    }

    fn seek(&mut self, offset: Offset) -> Option<BatchFacts> {
        assert!(offset >= self.start, "deleted records are not read");
        self.current = self.batches.iter().position(|(batch, _)| batch.offsets.end > offset)?;
        Some(self.batches[self.current].0.clone())
    }

    fn read_records(&mut self, out: &mut Vec<RecordFacts>) -> bool {
        out.extend(&self.batches[self.current].1);
        true
    }

    fn keep(&mut self) {
        self.kept.push(self.batches[self.current].0.offsets.clone());
    }
}
