//! Which punctuators run, and in which order.

use super::heap::TimeHeap;
use crate::chain::{Cx, Fault, Punctuator};
use std::cell::RefCell;

/// The punctuators of a task that follow the same time. They start in the order of their operators, so that one that feeds another
/// runs before it.
#[derive(Default)]
pub(super) struct Punctuation {
    due: RefCell<TimeHeap<Punctuator>>,
}

impl Punctuation {
    /// Adds a punctuator that was scheduled at a time of the wall clock.
    pub(super) fn add(&self, punctuator: Punctuator, clock: i64) {
        self.due.borrow_mut().push(punctuator.first(clock), punctuator);
    }

    /// Runs each punctuator whose time has come once.
    pub(super) fn run(&self, cx: &Cx, now: i64) -> Result<(), Fault> {
        while let Some((time, punctuator)) = self.next(now) {
            if punctuator.rhythm.timer.is_cancelled() {
                continue;
            }
            let result = punctuator.run(cx, now);
            let following = punctuator.following(time, now);
            // A record may have the last of all times, behind which nothing is due any more.
            if following > now && !punctuator.rhythm.timer.is_cancelled() {
                self.due.borrow_mut().push(following, punctuator);
            }
            result?;
        }
        Ok(())
    }

    fn next(&self, now: i64) -> Option<(i64, Punctuator)> {
        let mut due = self.due.borrow_mut();
        let time = due.first_time().filter(|time| *time <= now)?;
        due.pop().map(|punctuator| (time, punctuator))
    }
}
