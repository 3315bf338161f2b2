//! A list that grows without moving its items. A `Vec` would hold its items twice while it doubles, which no budget counts.

use std::ops::{Index, IndexMut};

const CHUNK_ITEMS: usize = 256;

pub(super) struct ChunkedList<T>(Vec<Vec<T>>);

impl<T> Default for ChunkedList<T> {
    fn default() -> Self {
        ChunkedList(Vec::new())
    }
}

impl<T> ChunkedList<T> {
    pub(super) fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * CHUNK_ITEMS + last.len())
    }

    pub(super) fn push(&mut self, item: T) {
        match self.0.last_mut().filter(|last| last.len() < CHUNK_ITEMS) {
            Some(last) => last.push(item),
            None => {
                // Most views are small, so the first chunk grows as it fills.
                let mut chunk = Vec::with_capacity(if self.0.is_empty() { 0 } else { CHUNK_ITEMS });
                chunk.push(item);
                self.0.push(chunk);
            }
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().flatten()
    }
}

impl<T> Index<usize> for ChunkedList<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.0[at / CHUNK_ITEMS][at % CHUNK_ITEMS]
    }
}

impl<T> IndexMut<usize> for ChunkedList<T> {
    fn index_mut(&mut self, at: usize) -> &mut T {
        &mut self.0[at / CHUNK_ITEMS][at % CHUNK_ITEMS]
    }
}

#[cfg(test)]
mod tests {
    use super::ChunkedList;

    #[test]
    fn items_keep_their_positions_across_chunks() {
        let mut list = ChunkedList::default();
        for item in 0..1000 {
            assert_eq!(list.len(), item);
            list.push(item);
        }
        assert!((0..1000).all(|at| list[at] == at) && list.iter().copied().eq(0..1000));
    }
}
