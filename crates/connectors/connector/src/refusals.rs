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
    /// The refusals of an earlier task that `offsets` lacks.
    earlier: usize,
    /// The offset of the last refused write.
    last_write: Option<i64>,
    reason: String,
    news: News,
}

/// What a record does at the target.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    Write,
    /// A target that refuses every write may still accept it, because it finds nothing to delete.
    Delete,
}

/// Refusals in a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Run {
    pub first: i64,
    pub count: usize,
}

/// What has happened since the last [`Refusals::take_news`].
#[derive(Default, Debug)]
pub struct News {
    pub has_accepted: bool,
    /// The refusals after the last accepted record.
    pub refused: usize,
}

impl Refusals {
    #[must_use]
    pub fn up_to(limit: Option<usize>) -> Refusals {
        Refusals { limit, ..Refusals::default() }
    }

    /// Returns the state for a writer that begins at the offset `start`, after another one has met a run.
    #[must_use]
    pub fn after(limit: Option<usize>, run: Run, start: i64) -> Refusals {
        let mut refusals = Refusals::up_to(limit);
        let Some(limit) = limit else { return refusals };
        if run.first < start {
            refusals.offsets.insert(run.first);
            refusals.last_write = Some(run.first);
            refusals.earlier = run.count.min(limit).saturating_sub(1);
        } else {
            refusals.is_suspect = run.count > limit;
        }
        refusals
    }

    /// Notes that the target takes this record, which shows that the refused ones before it were bad.
    pub fn note_accepted(&mut self, offset: i64, effect: Effect) {
        if !self.is_ended_by(effect) {
            return;
        }
        if effect == Effect::Write || !self.offsets.is_empty() {
            self.news = News { has_accepted: true, refused: 0 };
        }
        self.accepted = self.accepted.max(Some(offset));
        self.offsets.retain(|refused| *refused > offset);
        self.earlier = 0;
        self.is_suspect = false;
    }

    /// Returns whether an accepted record with this effect ends the run.
    #[must_use]
    pub fn is_ended_by(&self, effect: Effect) -> bool {
        effect == Effect::Write || self.last_write <= self.accepted
    }

    pub fn note_refused(&mut self, offset: i64, effect: Effect, why: &str) {
        if self.limit.is_some() && Some(offset) > self.accepted && self.offsets.insert(offset) {
            self.last_write = self.last_write.max((effect == Effect::Write).then_some(offset));
            self.news.refused += 1;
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
        let run = self.run()?;
        (run.count > self.limit?).then_some(run.first)
    }

    /// Returns the refusals since the last accepted record, with those that have made the target suspect.
    #[must_use]
    pub fn run(&self) -> Option<Run> {
        let earlier = if self.is_suspect { self.limit? } else { self.earlier };
        Some(Run { first: *self.offsets.first()?, count: earlier + self.offsets.len() })
    }

    #[must_use]
    pub fn contains(&self, offset: i64) -> bool {
        self.offsets.contains(&offset)
    }

    pub fn take_news(&mut self) -> News {
        std::mem::take(&mut self.news)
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

    /// Each letter is a record: `x` is refused, `o` is accepted, and `-` does not reach the target. Capitals are deletes.
    fn barrier(mut refusals: Refusals, story: &str) -> Option<i64> {
        for (offset, letter) in (0..).zip(story.chars()) {
            match letter {
                'x' => refusals.note_refused(offset, Effect::Write, "no"),
                'X' => refusals.note_refused(offset, Effect::Delete, "no"),
                'o' => refusals.note_accepted(offset, Effect::Write),
                'O' => refusals.note_accepted(offset, Effect::Delete),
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
    fn accepted_delete_ends_only_a_row_of_refused_deletes() {
        assert_eq!(["xOxOx", "XOXOX"].map(|story| barrier(Refusals::up_to(Some(2)), story)), [Some(0), None]);
    }

    #[test]
    fn retry_skips_no_record_before_one_is_accepted_or_the_limit_is_raised() {
        let retry = |limit, story| barrier(Refusals::after(Some(limit), Run { first: 0, count: 3 }, 0), story);
        assert_eq!([retry(2, "x"), retry(2, "oxx"), retry(3, "xxx")], [Some(0), None, None]);
    }

    #[test]
    fn run_goes_on_in_the_next_task() {
        assert_eq!(barrier(Refusals::after(Some(2), Run { first: 0, count: 2 }, 2), "--x"), Some(0));
    }
}
