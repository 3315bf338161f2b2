//! The records between the start of a share partition and the last batch that it has read, as runs: neighbouring
//! records in the same state are one entry.
//!
//! ```text
//!  finished │ acquired │ acknowledged │ available │ acquired │ not read yet
//!           ▲ start                                          ▲ end
//! ```

use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::ops::Range;

/// The member that holds a record. A member keeps its number for as long as it has a session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Holder(pub u32);

/// Why a record becomes a dead letter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// A member has rejected it.
    Rejected,
    /// It was given back at the delivery limit.
    OutOfAttempts,
}

/// What becomes of a record when its holder lets go of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Available,
    Acknowledged,
    Archiving(Reason),
    Archived,
}

/// The state of a run's records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// It may be delivered from `due` on.
    Available {
        due: Monotonic,
    },
    Acquired {
        holder: Holder,
        until: Monotonic,
    },
    /// Its holder has acknowledged it. The outcome takes effect when it is stored.
    Changing {
        holder: Holder,
        until: Monotonic,
        outcome: Outcome,
    },
    /// It needs a dead letter, which is requested once this state is stored.
    Archiving {
        reason: Reason,
        is_requested: bool,
    },
    Acknowledged,
    Archived,
    /// The log has nothing to deliver here. It is stored as archived, but blocks no key before that write,
    /// because the next leader finds the same in its log.
    Void,
}

impl State {
    /// Available without a wait.
    pub(crate) const READY: State = State::Available { due: Monotonic(0) };

    pub(crate) fn is_finished(self) -> bool {
        match self {
            State::Acknowledged | State::Archived | State::Void => true,
            State::Available { .. } | State::Acquired { .. } | State::Changing { .. } | State::Archiving { .. } => {
                false
            }
        }
    }
}

/// Whether the share coordinator has a run's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Saved {
    Yes,
    /// It goes into the next write.
    No,
    /// It is in the write in flight, and has not changed since.
    Writing,
}

/// Neighbouring records in the same state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Run {
    pub(crate) first: Offset,
    /// The offset after its last record.
    pub(crate) end: Offset,
    pub(crate) state: State,
    pub(crate) deliveries: i16,
    pub(crate) saved: Saved,
}

impl Run {
    pub(crate) fn offsets(&self) -> Range<Offset> {
        self.first..self.end
    }

    pub(crate) fn len(&self) -> u64 {
        length(&self.offsets())
    }

    /// Enters a state that has to be stored.
    pub(crate) fn change(&mut self, state: State) {
        self.state = state;
        self.saved = Saved::No;
    }

    /// Returns whether no leader will deliver its records again, so that they block no key. An end that is not stored
    /// does not count: the next leader would deliver the record after its successor.
    pub(crate) fn is_settled(&self) -> bool {
        match self.state {
            State::Void => true,
            State::Acknowledged | State::Archived | State::Archiving { .. } => self.saved == Saved::Yes,
            State::Available { .. } | State::Acquired { .. } | State::Changing { .. } => false,
        }
    }

    fn is_alike(&self, other: &Run) -> bool {
        (self.state, self.deliveries, self.saved) == (other.state, other.deliveries, other.saved)
    }
}

/// Returns the number of offsets in a range.
pub(crate) fn length(offsets: &Range<Offset>) -> u64 {
    u64::try_from(offsets.end.0.saturating_sub(offsets.start.0)).unwrap_or(0)
}

/// Looks up the runs of ascending offsets.
pub(crate) struct Cursor<'a>(&'a [Run]);

impl<'a> Cursor<'a> {
    /// Returns the run of a record, unless the record is settled.
    pub(crate) fn unsettled(&mut self, offset: Offset) -> Option<&'a Run> {
        if self.0.first()?.end <= offset {
            self.0 = &self.0[self.0.partition_point(|run| run.end <= offset)..];
        }
        self.0.first().filter(|run| run.first <= offset && !run.is_settled())
    }
}

/// The runs of a share partition. They cover `start..end` without holes.
#[derive(Debug)]
pub(crate) struct Window {
    start: Offset,
    runs: Vec<Run>,
}

impl Window {
    pub(crate) fn new(start: Offset) -> Window {
        Window { start, runs: Vec::new() }
    }

    /// Returns the offset below which all records are finished.
    pub(crate) fn start(&self) -> Offset {
        self.start
    }

    /// Returns the offset after the last run.
    pub(crate) fn end(&self) -> Offset {
        self.runs.last().map_or(self.start, |run| run.end)
    }

    pub(crate) fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// Returns the runs for changes of their states.
    pub(crate) fn runs_mut(&mut self) -> &mut [Run] {
        &mut self.runs
    }

    pub(crate) fn cursor(&self) -> Cursor<'_> {
        Cursor(&self.runs)
    }

    /// Returns the runs that end after `offset`.
    pub(crate) fn runs_from(&self, offset: Offset) -> &[Run] {
        &self.runs[self.index_of(offset)..]
    }

    /// Returns the number of records that are neither acknowledged nor archived.
    pub(crate) fn unfinished(&self) -> u64 {
        self.runs.iter().filter(|run| !run.state.is_finished()).map(Run::len).sum()
    }

    /// Appends a run, which begins at the end of the window.
    pub(crate) fn push(&mut self, run: Run) {
        assert!(run.first == self.end() && run.first < run.end, "runs follow each other without holes");
        match self.runs.last_mut() {
            Some(last) if last.is_alike(&run) => last.end = run.end,
            Some(_) | None => self.runs.push(run),
        }
    }

    /// Adds records that were never delivered, so that the window reaches `end`.
    pub(crate) fn extend_to(&mut self, end: Offset) {
        if end > self.end() {
            self.push(Run { first: self.end(), end, state: State::READY, deliveries: 0, saved: Saved::Yes });
        }
    }

    /// Splits runs at both ends of `offsets`, and returns those in between.
    pub(crate) fn isolate(&mut self, offsets: Range<Offset>) -> &mut [Run] {
        if offsets.is_empty() {
            return &mut [];
        }
        let first = self.split_at(offsets.start);
        let end = self.split_at(offsets.end);
        &mut self.runs[first..end]
    }

    /// Archives the available records among `offsets`, for which the log has nothing to deliver. Held records stay with
    /// their holders.
    pub(crate) fn void(&mut self, offsets: Range<Offset>) {
        self.extend_to(offsets.end);
        for run in self.isolate(offsets) {
            if let State::Available { .. } = run.state {
                run.change(State::Void);
            }
        }
    }

    /// Merges neighbours in the same state, and moves the start past finished records.
    ///
    /// The start passes an acknowledged or archived record only when that state is stored. Acknowledgements below the
    /// start are confirmed without a write, which is therefore safe.
    ///
    /// Of void records, the start waits only for the last unwritten one. So each write that moves the start has a range,
    /// without which [`crate::StoredState::newest_epoch`] could not tell the start from an offset that an operator has set.
    pub(crate) fn tidy(&mut self) {
        self.runs.dedup_by(|next, kept| {
            let is_alike = kept.is_alike(next);
            if is_alike {
                kept.end = next.end;
            }
            is_alike
        });
        let finished = self.runs.iter().take_while(|run| run.state == State::Void || is_passed(run)).count();
        let unwritten = self.runs[..finished].iter().rposition(|run| run.saved == Saved::No && !is_passed(run));
        let passed = unwritten.unwrap_or_else(|| self.runs.iter().take_while(|run| is_passed(run)).count());
        if let Some(last) = self.runs.drain(..passed).next_back() {
            self.start = last.end;
        }
        match self.runs.first_mut() {
            Some(run) if run.state == State::Void => {
                run.first = run.end.plus(-1);
                self.start = run.first;
            }
            Some(_) => {}
            None => self.runs.shrink_to(IDLE_RUNS),
        }
    }

    /// Panics if an invariant is broken.
    pub(crate) fn check(&self) {
        let mut end = self.start;
        for run in &self.runs {
            assert!(run.first == end && run.first < run.end, "runs follow each other without holes: {self:?}");
            let is_changing = matches!(run.state, State::Changing { .. });
            assert!(!is_changing || run.saved != Saved::Yes, "a stored change has taken effect: {run:?}");
            end = run.end;
        }
    }

    /// Returns the index of the first run that ends after `offset`.
    fn index_of(&self, offset: Offset) -> usize {
        self.runs.partition_point(|run| run.end <= offset)
    }

    /// Makes `offset` a border between runs. Returns the index of the run after the border.
    fn split_at(&mut self, offset: Offset) -> usize {
        let index = self.index_of(offset);
        let Some(run) = self.runs.get_mut(index).filter(|run| run.first < offset) else { return index };
        let rest = Run { first: offset, ..*run };
        run.end = offset;
        self.runs.insert(index + 1, rest);
        index + 1
    }
}

/// Runs for which an empty window keeps memory.
const IDLE_RUNS: usize = 4;

fn is_passed(run: &Run) -> bool {
    if planted::active(Bug::HastyStart) && run.state == State::READY && run.deliveries > 0 {
        return true;
    }
    run.state.is_finished() && run.saved == Saved::Yes
}
