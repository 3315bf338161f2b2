//! The number of records in the next request.

/// It halves when a request was too much or has a bad record, and doubles after each success.
pub(crate) struct Limit {
    now: usize,
    most: usize,
}

impl Limit {
    pub(crate) fn new(most: usize) -> Limit {
        Limit { now: most.max(1), most: most.max(1) }
    }

    pub(crate) fn get(&self) -> usize {
        self.now
    }

    pub(crate) fn halve(&mut self, sent: usize) {
        self.now = (sent / 2).max(1);
    }

    pub(crate) fn double(&mut self) {
        self.now = self.now.saturating_mul(2).min(self.most);
    }
}
