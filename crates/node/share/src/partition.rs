//! The machine of one share partition: events in, effects out.
//!
//! # What a confirmed acknowledgement stands on
//!
//! An acknowledgement is confirmed only after a write that contains it has succeeded. The share coordinator fences
//! older leaders once a new one has read the state, so every later leader reads that write. No later write undoes it,
//! because a finished record is never acquired again, and the coordinator lets only a higher count or state win.
//!
//! One write is in flight. Changes that arrive meanwhile form the next one.

mod acknowledge;
mod acquire;
mod examine;

pub use acknowledge::{AcknowledgeError, AcknowledgeType, Acknowledgement};
pub use acquire::{Acquired, AcquiredRange, FetchLimits, RecordLimit};

use crate::context::Context;
use crate::examined::Examined;
use crate::stored::{self, DamagedState, Provenance, StateUpdate, StoredState};
use crate::window::{Holder, Outcome, Reason, Run, Saved, State, Window};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::ops::Range;
use std::time::Duration;

/// Time after a failed write until it is repeated, unless an acknowledgement needs one earlier.
const WRITE_RETRY: Duration = Duration::from_secs(1);

/// Identifies a request that waits for the result of its acknowledgements.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ticket(pub u64);

/// How a session ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Departure {
    /// The member has closed it. Its records are available without a back-off.
    Closed,
    /// Its connection was lost.
    Lost,
}

/// What happens to a share partition, apart from fetches.
#[derive(Clone, Debug)]
pub enum Event<'a> {
    /// A member acknowledges records. Exactly one [`Effect::Reply`] follows.
    Acknowledge {
        /// Returned with the reply.
        ticket: Ticket,
        /// The member.
        holder: Holder,
        /// Sorted by offset. They succeed or fail together.
        acknowledgements: &'a [Acknowledgement],
    },
    /// A member's session has ended.
    Left(Holder, Departure),
    /// The write in flight is committed.
    StateWritten,
    /// The write in flight has failed. It may be stored nevertheless.
    WriteFailed,
    /// These records have their dead letters, or the settings forbid them.
    DeadLettersWritten(Range<Offset>),
    /// Time has passed.
    Tick,
}

/// What the driver has to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Completes the request with this ticket.
    Reply(Ticket, Result<(), AcknowledgeError>),
    /// Sends the update to the share coordinator, then reports [`Event::StateWritten`] or [`Event::WriteFailed`].
    WriteState(StateUpdate),
    /// Writes dead letters until that succeeds, then reports [`Event::DeadLettersWritten`].
    WriteDeadLetters(DeadLetters),
    /// Wakes the fetch that has waited longest, because records may be available.
    WakeFetch,
    /// Reports [`Event::Tick`] at this time. It replaces the former timer.
    SetTimer(Monotonic),
}

/// Neighbouring records that need dead letters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeadLetters {
    /// Their offsets.
    pub offsets: Range<Offset>,
    /// Their delivery count.
    pub deliveries: i16,
    /// Why they were given up.
    pub reason: Reason,
}

/// The records that members have accepted, and those that were given up.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct FinishedRecords {
    /// Those that were processed.
    pub accepted: u64,
    /// Those that were archived, with or without a dead letter.
    pub given_up: u64,
    /// The offset of the last of these, and why it was given up.
    pub last_given_up: Option<(Offset, Reason)>,
}

/// How far a share partition is, for metrics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Progress {
    /// From the first unfinished record to the end of the last batch that was read.
    pub window: Range<Offset>,
    /// Records of the window that are neither acknowledged nor archived.
    pub unfinished: u64,
    /// Entries that describe the window.
    pub runs: usize,
    /// Records whose lock has expired since the state was loaded.
    pub expired: u64,
}

/// Whether the share coordinator has the start offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Start {
    /// It has none. Nothing is delivered until it has one, because the next leader would choose a later start and skip
    /// records that are not finished.
    Unknown,
    Stored,
}

/// One share group on one partition, on the partition's leader.
#[derive(Debug)]
pub struct SharePartition {
    window: Window,
    examined: Examined,
    /// The log start at the last fetch.
    log_start: Offset,
    start: Start,
    /// The requests that wait for the write in flight; None if there is no such write.
    writing: Option<Vec<Ticket>>,
    /// The requests that wait for the next write.
    queued: Vec<Ticket>,
    /// No write begins before this time, unless a request waits for it.
    retry_write: Monotonic,
    /// When a record that a fetch had to leave is due.
    next_due: Option<Monotonic>,
    /// When the last wait for a retry ends; None if no record waits.
    last_due: Option<Monotonic>,
    /// When the driver's timer ends.
    timer: Option<Monotonic>,
    expired: u64,
    finished: FinishedRecords,
}

impl SharePartition {
    /// Returns the share partition that `stored` describes. It resumes dead letters that a former leader has left.
    ///
    /// # Errors
    /// The state contradicts itself.
    pub fn load(cx: &Context<'_>, stored: &StoredState, out: &mut Vec<Effect>) -> Result<SharePartition, DamagedState> {
        let (window, start) = match stored {
            StoredState::Fresh(start) => (stored::load(cx, *start, &[], Provenance::FormerLeader)?, Start::Unknown),
            StoredState::Written { start, ranges, provenance } => {
                (stored::load(cx, *start, ranges, *provenance)?, Start::Stored)
            }
        };
        let mut partition = SharePartition {
            window,
            examined: Examined::default(),
            log_start: Offset(0),
            start,
            writing: None,
            queued: Vec::new(),
            retry_write: Monotonic::default(),
            next_due: None,
            last_due: None,
            timer: None,
            expired: 0,
            finished: FinishedRecords::default(),
        };
        partition.settle(cx, out);
        Ok(partition)
    }

    /// Applies an event.
    pub fn step(&mut self, cx: &Context<'_>, event: Event<'_>, out: &mut Vec<Effect>) {
        self.pass_time(cx, out);
        match event {
            Event::Acknowledge { ticket, holder, acknowledgements } => {
                match self.acknowledge(cx, holder, acknowledgements) {
                    Ok(true) if !planted::active(Bug::EarlyConfirmation) => self.queued.push(ticket),
                    Ok(_) => out.push(Effect::Reply(ticket, Ok(()))),
                    Err(error) => out.push(Effect::Reply(ticket, Err(error))),
                }
            }
            Event::Left(holder, departure) => self.release_all(cx, holder, departure, out),
            Event::StateWritten => self.commit_write(cx, out),
            Event::WriteFailed => self.undo_write(cx, out),
            Event::DeadLettersWritten(offsets) => self.archive(offsets, out),
            Event::Tick => {}
        }
        self.settle(cx, out);
    }

    /// Returns whether nothing would be lost if this value were dropped: no record is held or waits for its retry, and
    /// everything is written.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        let is_busy = |run: &Run| matches!(run.state, State::Acquired { .. } | State::Archiving { .. });
        self.writing.is_none()
            && self.last_due.is_none()
            && !self.has_changes()
            && !self.window.runs().iter().any(is_busy)
    }

    /// Returns how far the group is.
    #[must_use]
    pub fn progress(&self) -> Progress {
        let (runs, end) = (self.window.runs(), self.window.end());
        let first = runs.iter().find(|run| !run.state.is_finished()).map_or(end, |run| run.first);
        Progress { window: first..end, unfinished: self.window.unfinished(), runs: runs.len(), expired: self.expired }
    }

    /// Returns the records that were finished since the last call.
    pub fn take_finished(&mut self) -> FinishedRecords {
        std::mem::take(&mut self.finished)
    }

    /// Ends the locks and waits whose time is over. Every call begins with this, so a late timer extends no lock.
    fn pass_time(&mut self, cx: &Context<'_>, out: &mut Vec<Effect>) {
        // The timer never ends later than the first lock or wait.
        if self.timer.take_if(|timer| *timer <= cx.now).is_none() {
            return;
        }
        let is_due = self.next_due.take_if(|due| *due <= cx.now).is_some();
        if self.expire_locks(cx) || is_due {
            out.push(Effect::WakeFetch);
        }
    }

    /// An expired lock takes effect at once and is written afterwards. Returns whether any has expired.
    fn expire_locks(&mut self, cx: &Context<'_>) -> bool {
        let before = self.expired;
        for run in self.window.runs_mut() {
            if matches!(run.state, State::Acquired { until, .. } if until <= cx.now) {
                self.expired += run.len();
                run.change(state_after(self.finished.give_back(cx, run), cx.retry_time(run.deliveries)));
            }
        }
        self.expired > before
    }

    fn release_all(&mut self, cx: &Context<'_>, member: Holder, departure: Departure, out: &mut Vec<Effect>) {
        if planted::active(Bug::OrphanedLock) {
            return;
        }
        let mut is_any = false;
        for run in self.window.runs_mut() {
            if matches!(run.state, State::Acquired { holder, .. } if holder == member) {
                let due = match departure {
                    Departure::Closed => Monotonic::default(),
                    Departure::Lost => cx.retry_time(run.deliveries),
                };
                run.change(state_after(self.finished.give_back(cx, run), due));
                is_any = true;
            } else if let State::Changing { holder, until, .. } = &mut run.state
                && *holder == member
            {
                // If the write fails, the record must not return to a member that is gone.
                *until = cx.now;
            }
        }
        out.extend(is_any.then_some(Effect::WakeFetch));
    }

    fn commit_write(&mut self, cx: &Context<'_>, out: &mut Vec<Effect>) {
        let tickets = self.writing.take().expect("the driver reports only the write in flight");
        for run in self.window.runs_mut().iter_mut().filter(|run| run.saved == Saved::Writing) {
            run.saved = Saved::Yes;
            if let State::Changing { outcome, .. } = run.state {
                run.state = state_after(outcome, cx.retry_time(run.deliveries));
            }
        }
        self.start = Start::Stored;
        self.retry_write = Monotonic::default();
        out.extend(tickets.into_iter().map(|ticket| Effect::Reply(ticket, Ok(()))));
        out.push(Effect::WakeFetch);
    }

    /// Returns acknowledged records to their holders. Changes that have taken effect are written again.
    fn undo_write(&mut self, cx: &Context<'_>, out: &mut Vec<Effect>) {
        let tickets = self.writing.take().expect("the driver reports only the write in flight");
        for run in self.window.runs_mut().iter_mut().filter(|run| run.saved == Saved::Writing) {
            run.saved = Saved::No;
            if let State::Changing { holder, until, .. } = run.state {
                run.state = State::Acquired { holder, until };
            }
        }
        self.retry_write = cx.now + WRITE_RETRY;
        out.extend(tickets.into_iter().map(|ticket| Effect::Reply(ticket, Err(AcknowledgeError::NotStored))));
        if self.expire_locks(cx) {
            out.push(Effect::WakeFetch);
        }
    }

    fn archive(&mut self, offsets: Range<Offset>, out: &mut Vec<Effect>) {
        for run in self.window.isolate(offsets) {
            if let State::Archiving { .. } = run.state {
                run.change(State::Archived);
            }
        }
        out.push(Effect::WakeFetch);
    }

    /// Draws the consequences of a call: moves the start, and requests letters, the next write and the timer.
    fn settle(&mut self, cx: &Context<'_>, out: &mut Vec<Effect>) {
        self.window.tidy();
        self.request_letters(out);
        let mut needs_write = self.writing.is_none() && self.has_changes();
        if needs_write && (self.retry_write <= cx.now || !self.queued.is_empty()) {
            out.push(Effect::WriteState(stored::begin_write(&mut self.window)));
            self.writing = Some(std::mem::take(&mut self.queued));
            needs_write = false;
        }
        let due = |run: &Run| if let State::Available { due } = run.state { Some(due) } else { None };
        self.last_due = self.window.runs().iter().filter_map(due).max().filter(|due| *due > cx.now);
        self.set_timer(needs_write.then_some(self.retry_write), out);
        if cfg!(debug_assertions) {
            self.window.check();
        }
    }

    fn has_changes(&self) -> bool {
        self.start != Start::Stored || self.window.runs().iter().any(|run| run.saved == Saved::No)
    }

    /// A letter is written only after its record is stored as archiving, so the record is never delivered afterwards.
    fn request_letters(&mut self, out: &mut Vec<Effect>) {
        for run in self.window.runs_mut().iter_mut().filter(|run| run.saved == Saved::Yes) {
            if let State::Archiving { reason, is_requested: false } = run.state {
                run.state = State::Archiving { reason, is_requested: true };
                let letters = DeadLetters { offsets: run.offsets(), deliveries: run.deliveries, reason };
                out.push(Effect::WriteDeadLetters(letters));
                if planted::active(Bug::EarlyArchive) {
                    run.change(State::Archived);
                }
            }
        }
    }

    /// Moves the timer only to earlier times. A tick that comes too early is cheaper than a new timer for each fetch.
    fn set_timer(&mut self, retry_write: Option<Monotonic>, out: &mut Vec<Effect>) {
        let lock_end = |run: &Run| if let State::Acquired { until, .. } = run.state { Some(until) } else { None };
        let waits = [self.next_due, self.last_due, retry_write].into_iter().flatten();
        let first = self.window.runs().iter().filter_map(lock_end).chain(waits).min();
        if let Some(first) = first.filter(|first| self.timer.is_none_or(|timer| *first < timer)) {
            self.timer = Some(first);
            out.push(Effect::SetTimer(first));
        }
    }
}

impl FinishedRecords {
    /// Returns the outcome for records that their holder has not finished. The delivery limit is checked here.
    fn give_back(&mut self, cx: &Context<'_>, run: &Run) -> Outcome {
        if run.deliveries < cx.settings.delivery_limit {
            Outcome::Available
        } else {
            self.give_up(cx, run, Reason::OutOfAttempts)
        }
    }

    fn give_up(&mut self, cx: &Context<'_>, run: &Run, reason: Reason) -> Outcome {
        self.given_up += run.len();
        self.last_given_up = Some((Offset(run.offsets().end.0 - 1), reason));
        if cx.settings.dead_letter_topic.is_some() { Outcome::Archiving(reason) } else { Outcome::Archived }
    }

    fn accept(&mut self, run: &Run) -> Outcome {
        self.accepted += run.len();
        Outcome::Acknowledged
    }
}

/// `due` is the time of the next delivery, if there is one.
fn state_after(outcome: Outcome, due: Monotonic) -> State {
    match outcome {
        Outcome::Available => State::Available { due },
        Outcome::Acknowledged => State::Acknowledged,
        Outcome::Archiving(reason) => State::Archiving { reason, is_requested: false },
        Outcome::Archived => State::Archived,
    }
}
