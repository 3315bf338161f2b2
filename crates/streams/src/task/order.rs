//! Which of a task's partitions goes next: the one whose first record is oldest.

use super::heap::TimeHeap;
use crate::chain::RawRecord;
use std::collections::VecDeque;

/// Records that wait, by partition. The task numbers its partitions from 0.
#[derive(Default)]
pub(crate) struct Queues {
    waiting: Vec<VecDeque<RawRecord>>,
    /// Partitions with records, by the time of their first one.
    heap: TimeHeap<usize>,
}

impl Queues {
    pub(crate) fn push(&mut self, partition: usize, record: RawRecord) {
        if self.waiting.len() <= partition {
            self.waiting.resize_with(partition + 1, VecDeque::new);
        }
        let queue = &mut self.waiting[partition];
        let timestamp = record.timestamp;
        queue.push_back(record);
        if queue.len() == 1 {
            self.heap.push(timestamp, partition);
        }
    }

    /// Whether no record waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.heap.is_empty()
    }

    /// Returns the time of the next record.
    pub(crate) fn next_time(&self) -> Option<i64> {
        self.waiting.iter().filter_map(|queue| Some(queue.front()?.timestamp)).min()
    }

    /// Returns the next record and its partition.
    pub(crate) fn pop(&mut self) -> Option<(usize, RawRecord)> {
        let partition = self.heap.pop()?;
        let queue = &mut self.waiting[partition];
        let record = queue.pop_front()?;
        if let Some(timestamp) = queue.front().map(|first| first.timestamp) {
            self.heap.push(timestamp, partition);
        }
        Some((partition, record))
    }
}
