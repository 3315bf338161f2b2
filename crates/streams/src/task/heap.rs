//! A queue by time. It orders equal times as Java's `PriorityQueue` does, because results of Kafka Streams depend on that.

/// A binary heap of items, each with a time.
pub(super) struct TimeHeap<T>(Vec<(i64, T)>);

impl<T> Default for TimeHeap<T> {
    fn default() -> Self {
        TimeHeap(Vec::new())
    }
}

impl<T> TimeHeap<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the earliest time.
    pub(super) fn first_time(&self) -> Option<i64> {
        self.0.first().map(|(time, _)| *time)
    }

    pub(super) fn push(&mut self, time: i64, item: T) {
        let heap = &mut self.0;
        heap.push((time, item));
        let mut at = heap.len() - 1;
        while at > 0 {
            let parent = (at - 1) / 2;
            if time >= heap[parent].0 {
                break;
            }
            heap.swap(at, parent);
            at = parent;
        }
    }

    /// Takes out the item with the earliest time.
    pub(super) fn pop(&mut self) -> Option<T> {
        let heap = &mut self.0;
        let last = heap.len().checked_sub(1)?;
        heap.swap(0, last);
        let first = heap.pop();
        let mut at = 0;
        loop {
            let (left, right) = (2 * at + 1, 2 * at + 2);
            let Some(child) = heap.get(left) else { break };
            let smaller = if heap.get(right).is_some_and(|other| child.0 > other.0) { right } else { left };
            if heap[at].0 <= heap[smaller].0 {
                break;
            }
            heap.swap(at, smaller);
            at = smaller;
        }
        first.map(|(_, item)| item)
    }
}
