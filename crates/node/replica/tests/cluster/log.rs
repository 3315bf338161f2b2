//! A log as numbers: each record is its leader epoch and an id.

use ottla_log::epochs::Epochs;
use ottla_replica::fetch::Position;
use ottla_wire::ids::{LeaderEpoch, Offset};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    pub(super) epoch: LeaderEpoch,
    pub(super) id: u64,
}

/// The records from offset `start` on.
#[derive(Clone, Default, Debug)]
pub(super) struct Log {
    start: i64,
    entries: Vec<Entry>,
    epochs: Epochs,
}

impl Log {
    pub(super) fn start(&self) -> Offset {
        Offset(self.start)
    }

    pub(super) fn end(&self) -> Offset {
        Offset(self.start + self.entries.len() as i64)
    }

    pub(super) fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    pub(super) fn position(&self) -> Position {
        Position { start: self.start(), end: self.end(), last_epoch: self.epochs.latest().map(|entry| entry.epoch) }
    }

    pub(super) fn get(&self, offset: Offset) -> Option<Entry> {
        let at = usize::try_from(offset.0 - self.start).ok()?;
        self.entries.get(at).copied()
    }

    /// Up to `count` records from `from` on.
    pub(super) fn read(&self, from: Offset, count: usize) -> Vec<Entry> {
        let at = usize::try_from(from.0 - self.start).unwrap_or(0);
        self.entries.iter().skip(at).take(count).copied().collect()
    }

    pub(super) fn begin_epoch(&mut self, epoch: LeaderEpoch) {
        self.epochs.assign(epoch, self.end());
    }

    pub(super) fn append(&mut self, entry: Entry) {
        if self.position().last_epoch != Some(entry.epoch) {
            self.begin_epoch(entry.epoch);
        }
        self.entries.push(entry);
    }

    pub(super) fn truncate(&mut self, to: Offset) {
        self.entries.truncate(usize::try_from(to.0 - self.start).unwrap_or(0));
        self.epochs.truncate_end(self.end());
    }

    pub(super) fn restart(&mut self, at: Offset) {
        *self = Log { start: at.0, ..Log::default() };
    }

    pub(super) fn raise_start(&mut self, to: Offset) {
        if to.0 > self.start {
            self.entries.drain(..usize::try_from(to.0 - self.start).unwrap_or(0).min(self.entries.len()));
            self.start = to.0;
            self.epochs.truncate_start(to);
        }
    }
}
