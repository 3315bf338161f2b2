//! Runs a topology in the caller's thread, on any number of records that the caller reads.

use super::{Sent, TestSettings, build};
use crate::chain::{END_OF_INPUT, Fault, ProcessError, RawRecord};
use crate::plan::Topology;
use crate::task::Task;
use std::collections::VecDeque;

/// One task with all operators of a topology, and with its stores in memory. Unlike a [`TestDriver`](super::TestDriver), it keeps
/// no record that has passed, and its caches are flushed only on request.
pub struct InProcess {
    task: Task,
    sent: Sent,
    outputs: Vec<RawRecord>,
}

impl InProcess {
    /// Builds a topology that has no global tables.
    pub fn new(topology: &Topology, settings: &TestSettings) -> InProcess {
        let sent = Sent::default();
        let (globals, task) = build(topology, settings, &sent);
        assert!(globals.is_empty(), "the caller has no way to fill a global table");
        InProcess { task, sent, outputs: Vec::new() }
    }

    /// Processes a record, and the records that it sends through repartition topics. A record of another topic is ignored.
    pub fn process(&mut self, record: RawRecord) -> Result<(), Box<ProcessError>> {
        self.process_one(record).and_then(|()| self.route()).map_err(Fault::into_error)
    }

    /// Processes the changes that wait in caches, until no cache has any.
    pub fn flush(&mut self) -> Result<(), Box<ProcessError>> {
        while self.task.stores.iter().any(|store| store.waiting() > 0) {
            self.task.flush().and_then(|()| self.route()).map_err(Fault::into_error)?;
        }
        Ok(())
    }

    /// Ends the input. Joins of streams then emit the records that still wait for a partner.
    pub fn finish(&mut self) -> Result<(), Box<ProcessError>> {
        self.task.close_idle(END_OF_INPUT).and_then(|()| self.route()).map_err(Fault::into_error)?;
        self.flush()
    }

    /// Returns the records that sinks have written since the last call.
    pub fn take_outputs(&mut self) -> Vec<RawRecord> {
        std::mem::take(&mut self.outputs)
    }

    /// Returns how many records operators have dropped.
    pub fn dropped(&self) -> u64 {
        self.task.cx.dropped.get()
    }

    /// Returns the number of rows in all stores.
    pub fn stored_rows(&self) -> usize {
        self.task.stores.iter().map(|store| store.changed_rows()).sum()
    }

    /// Estimates the bytes that all stores take.
    pub fn memory(&self) -> usize {
        self.task.stores.iter().map(|store| store.uncommitted()).sum()
    }

    fn process_one(&self, record: RawRecord) -> Result<(), Fault> {
        if let Some(source) = self.task.source(&record.topic)
            && let Some(timestamp) = self.task.timestamp(source, &record, || Ok(record.timestamp))?
        {
            self.task.process(source, RawRecord { timestamp, ..record })?;
            self.task.punctuate(false)?;
        }
        Ok(())
    }

    /// Processes what the task has sent to itself, in the order of sending. Changelog records are dropped.
    fn route(&mut self) -> Result<(), Fault> {
        let mut waiting = VecDeque::from(self.sent.take());
        while let Some(record) = waiting.pop_front() {
            if self.task.source(&record.topic).is_some() {
                self.process_one(record)?;
                waiting.extend(self.sent.take());
            } else if self.task.stores.iter().all(|store| store.topic != *record.topic) {
                self.outputs.push(record);
            }
        }
        Ok(())
    }
}
