//! Reads a range of the state in pages.

use super::rows::ViewState;
use super::store::StateRow;
use ottla_connector::Done;

/// The rows that a cursor reads at first, and at most. Most ranges are short.
const PAGE_ROWS_MIN: usize = 4;
const PAGE_ROWS_MAX: usize = 256;

/// Reads the rows with a prefix in their order. Rows before its position may change meanwhile, and other maps too.
pub(in crate::view) struct StateCursor {
    prefix: Vec<u8>,
    /// None at the end.
    next: Option<Vec<u8>>,
    page: std::vec::IntoIter<StateRow>,
    count: usize,
}

impl StateCursor {
    /// The prefix begins with that of a map.
    pub(in crate::view) fn within(prefix: &[u8]) -> StateCursor {
        let prefix = prefix.to_vec();
        StateCursor { next: Some(prefix.clone()), prefix, page: Vec::new().into_iter(), count: PAGE_ROWS_MIN }
    }

    /// Leaves out the keys before one.
    pub(in crate::view) fn skip_to(self, first: Vec<u8>) -> StateCursor {
        StateCursor { next: Some(first), ..self }
    }

    pub(in crate::view) fn next(&mut self, state: &mut ViewState) -> Done<Option<StateRow>> {
        loop {
            if let Some(row) = self.page.next() {
                return Ok(Some(row));
            }
            let Some(from) = self.next.take() else { return Ok(None) };
            let (rows, next) = state.page(&self.prefix, &from, self.count)?;
            self.page = rows.into_iter();
            self.next = next;
            self.count = (2 * self.count).min(PAGE_ROWS_MAX);
        }
    }
}
