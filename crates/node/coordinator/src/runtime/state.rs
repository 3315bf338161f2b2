//! The pure core of one partition's runtime: events in, effects out.
//!
//! ```text
//!          decided         written            committed
//!   making ───────▶ ready ─────────▶ waiting ───────────▶ answered
//!   (one batch)     (batches)        (answers by offset)
//! ```
//! Changes are replayed when they are decided. Records of a transaction and markers go into batches of their own, which the
//! log may refuse because of their producer; they are replayed when they are in the log. No command is decided in between, so
//! that the order in memory is that of the log.
//!
//! An answer waits until all earlier records are committed, so clients never act on state that the next leader might lack.
//! Reads wait only for the records that [`Machine::awaits`] names.
//!
//! A replayed change cannot be undone. So a decision that exceeds the [`WriteLimits`] is refused before it is replayed, and
//! the machine keeps serving. If an append fails all the same, every waiting caller is refused and the machine is reloaded.

mod active;

use super::batch::{Making, Marker};
use super::replica::{Append, WriteLimits};
use crate::machine::{Decision, Machine, Now, Refused, Ticket};
use active::Active;
use ottla_host::planted::{self, Bug};
use ottla_host::{Backoff, Monotonic};
use ottla_wire::codec::Compression;
use ottla_wire::ids::Offset;
use std::time::Duration;

/// Shortest and longest time from a failed append, or a failed load, to the next load.
const BACKOFF: Backoff = Backoff::up_to(Duration::from_millis(50), Duration::from_secs(5));

/// Settings of the runtime.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct RuntimeSettings {
    /// `group.coordinator.append.linger.ms`: how long a batch waits for more records; None (-1) until no command waits.
    pub linger: Option<Duration>,
    /// `offsets.commit.timeout.ms`: how long an answer waits for its records to be committed.
    pub commit_timeout: Duration,
    /// `offsets.topic.compression.codec`.
    pub compression: Compression,
}

impl Default for RuntimeSettings {
    fn default() -> RuntimeSettings {
        RuntimeSettings { linger: None, commit_timeout: Duration::from_secs(5), compression: Compression::NONE }
    }
}

/// Something has happened.
#[derive(Clone, PartialEq, Debug)]
pub enum Event<C> {
    /// A command has arrived. No append is in progress.
    Asked(Ticket, C),
    /// A transaction coordinator ends a transaction; as with `Asked`, no batch is being appended.
    Ended(Ticket, Marker),
    /// No command waits.
    Idle,
    /// Time has passed.
    Tick,
    /// The batch is in the log, which ends here now.
    Appended(Offset),
    /// The append has failed. The batch may be in the log or not.
    NotAppended,
    /// The log has refused the batch, which is not in it.
    Refused(Refused),
    /// Everything before this offset is committed.
    Committed(Offset),
    /// The log was replayed up to its end, which is here.
    Loaded(Offset),
    /// The log could not be replayed.
    NotLoaded,
    /// Another broker leads the partition.
    Unloaded,
}

/// Something is to be done.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect<A, R> {
    /// The log is to be replayed into [`State::loading`] from its start; `Loaded` or `NotLoaded` follows.
    Load,
    /// The batch is to be appended; `Appended`, `Refused` or `NotAppended` follows.
    Append(Append),
    /// Sends an answer to a caller.
    Answer(Ticket, Result<A, R>),
    /// Refuses all waiting callers.
    RefuseAll(Refused),
}

/// A command that was answered at once.
#[derive(Clone, PartialEq, Debug)]
pub struct AtOnce<A, R> {
    /// The caller's answer.
    pub answer: Result<A, R>,
    /// Whether a `Tick` is due sooner than before.
    pub is_sooner: bool,
}

/// The effects of an event.
pub type Effects<M> = Vec<Effect<<M as Machine>::Answer, <M as Machine>::Refusal>>;

enum Phase<M: Machine> {
    /// The log is being replayed. Once `end` is set, the machine waits for the high watermark to reach it.
    Loading { machine: Box<M>, end: Option<Offset> },
    /// Commands are decided.
    Active(Box<Active<M>>),
    /// An append or a load has failed. The machine is reloaded at this time.
    Failed { again: Monotonic },
    /// Another broker leads.
    Unloaded,
}

/// The runtime of one partition.
pub struct State<M: Machine> {
    settings: RuntimeSettings,
    limits: WriteLimits,
    fresh: Box<dyn Fn() -> M + Send>,
    phase: Phase<M>,
    /// Everything before it is committed.
    watermark: Offset,
    /// Failures since a batch was last committed.
    failures: u32,
}

impl<M: Machine> State<M> {
    /// Begins to load; `fresh` makes an empty machine.
    pub fn new(settings: RuntimeSettings, fresh: Box<dyn Fn() -> M + Send>, out: &mut Effects<M>) -> State<M> {
        out.push(Effect::Load);
        let phase = Phase::Loading { machine: Box::new(fresh()), end: None };
        State { settings, limits: WriteLimits::default(), fresh, phase, watermark: Offset(0), failures: 0 }
    }

    /// Sets the limits for the following decisions, and returns the previous limits.
    pub fn replace_limits(&mut self, limits: WriteLimits) -> WriteLimits {
        if let Phase::Active(active) = &mut self.phase {
            active.set_limits(limits);
        }
        std::mem::replace(&mut self.limits, limits)
    }

    /// The machine that records of the log go into, while it is loading.
    pub fn loading(&mut self) -> Option<&mut M> {
        match &mut self.phase {
            Phase::Loading { machine, end: None } => Some(machine),
            Phase::Loading { .. } | Phase::Active(_) | Phase::Failed { .. } | Phase::Unloaded => None,
        }
    }

    /// The machine, while commands are decided.
    #[must_use]
    pub fn machine(&self) -> Option<&M> {
        match &self.phase {
            Phase::Active(active) => Some(&active.machine),
            Phase::Loading { .. } | Phase::Failed { .. } | Phase::Unloaded => None,
        }
    }

    /// Whether nothing waits to be written or committed.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        match &self.phase {
            Phase::Active(active) => active.is_settled(),
            Phase::Loading { .. } | Phase::Failed { .. } | Phase::Unloaded => true,
        }
    }

    /// Whether another broker leads: nothing will happen any more.
    #[must_use]
    pub fn is_unloaded(&self) -> bool {
        matches!(self.phase, Phase::Unloaded)
    }

    /// When a `Tick` is due.
    #[must_use]
    pub fn deadline(&self) -> Option<Monotonic> {
        match &self.phase {
            Phase::Active(active) => active.deadline(),
            Phase::Failed { again } => Some(*again),
            Phase::Loading { .. } | Phase::Unloaded => None,
        }
    }

    /// Decides a light command if all records are committed, it writes no record, and it affects no other caller.
    /// Returns None, without side effects, if the command must go through the queue.
    pub fn answer_at_once(&mut self, command: &M::Command, now: Now) -> Option<AtOnce<M::Answer, M::Refusal>>
    where
        M::Command: Clone,
    {
        let Phase::Active(active) = &mut self.phase else { return None };
        let is_committed = active.is_settled() && active.written <= self.watermark;
        if !is_committed || !active.machine.is_light(command) {
            return None;
        }
        let Decision { changes, mut answers } = active.machine.decide(command.clone(), Ticket::AT_ONCE, now);
        let is_written = |change: &M::Change| !matches!(active.machine.encode(change), Ok(None));
        if changes.iter().any(is_written) || !matches!(answers[..], [(Ticket::AT_ONCE, _)]) {
            return None;
        }
        let (_, answer) = answers.pop()?;
        let before = active.deadline();
        changes.into_iter().for_each(|change| active.machine.replay(change));
        let is_sooner = active.deadline().is_some_and(|after| before.is_none_or(|before| after < before));
        self.check();
        Some(AtOnce { answer, is_sooner })
    }

    /// Takes an event in.
    pub fn step(&mut self, now: Now, event: Event<M::Command>, out: &mut Effects<M>) {
        match event {
            Event::Asked(ticket, command) => self.ask(ticket, command, now, out),
            Event::Ended(ticket, marker) => {
                if let Some(active) = self.active(ticket, out) {
                    active.end_transaction(ticket, &marker, now.wall, out);
                }
            }
            Event::Committed(offset) => self.commit(offset, now, out),
            Event::Loaded(end) => self.loaded(end, now, out),
            Event::NotLoaded | Event::NotAppended => self.fail(now, out),
            Event::Tick => self.tick(now, out),
            Event::Idle => {
                if let (Phase::Active(active), None) = (&mut self.phase, self.settings.linger) {
                    active.seal(out);
                }
            }
            Event::Appended(end) => {
                if let Phase::Active(active) = &mut self.phase {
                    active.appended(end, now.monotonic + self.settings.commit_timeout, out);
                    active.settle(self.watermark, out);
                }
            }
            Event::Refused(refused) => self.refuse(refused, now, out),
            Event::Unloaded => {
                self.phase = Phase::Unloaded;
                out.push(Effect::RefuseAll(Refused::NotCoordinator));
            }
        }
        self.check();
    }

    fn ask(&mut self, ticket: Ticket, command: M::Command, now: Now, out: &mut Effects<M>) {
        let (settings, watermark) = (self.settings, self.watermark);
        if let Some(active) = self.active(ticket, out) {
            let is_committed = active.has_committed(active.machine.awaits(&command));
            let decision = active.machine.decide(command, ticket, now);
            if is_committed && decision.changes.is_empty() {
                return out.extend(decision.answers.into_iter().map(|(ticket, answer)| Effect::Answer(ticket, answer)));
            }
            // On an error, `take` has already refused the caller.
            let _ = active.take(decision, ticket, now, &settings, (watermark, out));
        }
    }

    /// Returns the machine if it is active. Otherwise refuses the caller.
    fn active(&mut self, ticket: Ticket, out: &mut Effects<M>) -> Option<&mut Active<M>> {
        let why = match &mut self.phase {
            Phase::Active(active) => return Some(active),
            Phase::Loading { .. } => Refused::Loading,
            Phase::Failed { .. } => Refused::Unavailable,
            Phase::Unloaded => Refused::NotCoordinator,
        };
        if ticket != Ticket::NOBODY {
            out.push(Effect::Answer(ticket, Err(why.into())));
        }
        None
    }

    /// Passes the log's refusal of a batch to the caller. If the records were already replayed, the machine is
    /// reloaded.
    fn refuse(&mut self, refused: Refused, now: Now, out: &mut Effects<M>) {
        let is_undone = match &mut self.phase {
            Phase::Active(active) => active.refused(refused, now, &self.settings, (self.watermark, out)),
            Phase::Loading { .. } | Phase::Failed { .. } | Phase::Unloaded => true,
        };
        if !is_undone {
            self.fail(now, out);
        }
    }

    fn commit(&mut self, offset: Offset, now: Now, out: &mut Effects<M>) {
        let moved = offset > self.watermark;
        self.watermark = self.watermark.max(offset);
        if let Phase::Active(active) = &mut self.phase {
            active.settle(self.watermark, out);
            if moved {
                self.failures = 0;
            }
        } else {
            self.begin_if_committed(now, out);
        }
    }

    fn loaded(&mut self, log_end: Offset, now: Now, out: &mut Effects<M>) {
        if let Phase::Loading { end, .. } = &mut self.phase {
            *end = Some(log_end);
        }
        self.begin_if_committed(now, out);
    }

    /// Becomes active once all that was loaded is committed.
    fn begin_if_committed(&mut self, now: Now, out: &mut Effects<M>) {
        match std::mem::replace(&mut self.phase, Phase::Unloaded) {
            Phase::Loading { machine, end: Some(end) } if self.watermark >= end => {
                let is_lost = planted::active(Bug::LostSessions);
                let decision = if is_lost { Decision::default() } else { machine.begin(now) };
                let making = Making::new(self.limits.batch_bytes_max, self.settings.compression);
                let mut active = Box::new(Active::new(*machine, end, making));
                if let Err(refused) = active.take(decision, Ticket::NOBODY, now, &self.settings, (self.watermark, out))
                {
                    tracing::error!(%refused, "what follows from loading cannot be written");
                }
                active.seal(out);
                // The first decision starts the timers, so it is not refused for a lack of replicas.
                active.set_limits(self.limits);
                self.phase = Phase::Active(active);
            }
            other => self.phase = other,
        }
    }

    /// Refuses all waiting callers and schedules a reload, because the state may differ from the log.
    fn fail(&mut self, now: Now, out: &mut Effects<M>) {
        if self.is_unloaded() {
            return;
        }
        if let (Phase::Active(active), true) = (&mut self.phase, planted::active(Bug::KeptState)) {
            active.forget_waiting();
            return out.push(Effect::RefuseAll(Refused::Unavailable));
        }
        self.failures = self.failures.saturating_add(1);
        self.phase = Phase::Failed { again: now.monotonic + BACKOFF.after(self.failures) };
        out.push(Effect::RefuseAll(Refused::Unavailable));
    }

    fn tick(&mut self, now: Now, out: &mut Effects<M>) {
        match &mut self.phase {
            Phase::Active(active) => {
                active.give_up(now.monotonic, out);
                active.decide_due(now, &self.settings, (self.watermark, out));
                if active.linger_until.is_some_and(|until| until <= now.monotonic) || self.settings.linger.is_none() {
                    active.seal(out);
                }
            }
            Phase::Failed { again } if *again <= now.monotonic => {
                self.phase = Phase::Loading { machine: Box::new((self.fresh)()), end: None };
                out.push(Effect::Load);
            }
            Phase::Failed { .. } | Phase::Loading { .. } | Phase::Unloaded => {}
        }
    }

    fn check(&self) {
        if cfg!(debug_assertions)
            && let Phase::Active(active) = &self.phase
        {
            active.check(self.watermark);
        }
    }
}

#[cfg(test)]
mod tests;
