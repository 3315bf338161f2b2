//! Tells a target that refuses some records from one that refuses all.

use std::collections::BTreeSet;

/// The records of a partition that the target has refused since it last accepted one.
///
/// A writer notes what the target itself returns. A record that the writer cannot convert, or that the target has
/// already, is no sign of the target's state. Once [`Refusals::barrier`] has an offset, the writer skips no further record
/// and returns from `put`. The runtime then drops the writer, and a later one begins at the barrier.
#[derive(Debug, Default)]
pub struct Refusals {
    /// The most refusals in a row that count as bad records. None for no limit.
    limit: Option<usize>,
    /// Whether an earlier writer has exceeded the limit, and no record was accepted since. One refusal is too many then.
    is_suspect: bool,
    accepted: Option<i64>,
    /// All lie behind `accepted`.
    offsets: BTreeSet<i64>,
    reason: String,
}

impl Refusals {
    #[must_use]
    pub fn up_to(limit: Option<usize>) -> Refusals {
        Refusals { limit, ..Refusals::default() }
    }

    /// Returns the state for the writer that tries again at the barrier.
    #[must_use]
    pub fn for_retry(&self) -> Refusals {
        Refusals { is_suspect: true, ..Refusals::up_to(self.limit) }
    }

    /// Notes that the target takes this record, which shows that the refused ones before it were bad.
    pub fn note_accepted(&mut self, offset: i64) {
        self.accepted = self.accepted.max(Some(offset));
        self.offsets.retain(|refused| *refused > offset);
        self.is_suspect = false;
    }

    pub fn note_refused(&mut self, offset: i64, why: &str) {
        if self.limit.is_some() && Some(offset) > self.accepted {
            self.offsets.insert(offset);
            why.clone_into(&mut self.reason);
        }
    }

    /// Returns `next`, or the first refused offset if that is lower. A target that stores offsets stores no higher one.
    #[must_use]
    pub fn cap(&self, next: i64) -> i64 {
        self.offsets.first().map_or(next, |first| next.min(*first))
    }

    /// Returns the first refused offset if the refusals are so many that the target is at fault.
    #[must_use]
    pub fn barrier(&self) -> Option<i64> {
        let is_exceeded = self.is_suspect || self.offsets.len() > self.limit?;
        self.offsets.first().copied().filter(|_| is_exceeded)
    }

    #[must_use]
    pub fn is_suspect(&self) -> bool {
        self.is_suspect
    }

    /// Returns the reason of the last refusal.
    #[must_use]
    pub fn reason(&self) -> &str {
        &self.reason
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a record: `x` is refused, `o` is accepted, and `-` does not reach the target.
    fn barrier(mut refusals: Refusals, story: &str) -> Option<i64> {
        for (offset, letter) in (0..).zip(story.chars()) {
            match letter {
                'x' => refusals.note_refused(offset, "no"),
                'o' => refusals.note_accepted(offset),
                _ => {}
            }
        }
        refusals.barrier()
    }

    #[test]
    fn only_an_accepted_record_ends_a_row_of_refusals() {
        let barriers = ["xxoxx", "xox-x-x", "xxxxo"].map(|story| barrier(Refusals::up_to(Some(2)), story));
        assert_eq!(barriers, [None, Some(2), None]);
        assert_eq!(barrier(Refusals::up_to(None), "xxxx"), None);
    }

    #[test]
    fn retry_skips_no_record_before_one_is_accepted() {
        assert_eq!(["x", "oxx"].map(|story| barrier(Refusals::up_to(Some(2)).for_retry(), story)), [Some(0), None]);
    }
}
