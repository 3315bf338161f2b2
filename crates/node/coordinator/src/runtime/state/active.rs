//! A loaded machine with its pending batches and answers.

use super::{Effect, Effects, RuntimeSettings};
use crate::machine::{Answers, Awaits, Decision, Machine, Now, Origin, Refused, Stored, Ticket};
use crate::runtime::batch::{Fit, Making, Marker};
use crate::runtime::replica::{Append, WriteLimits};
use ottla_host::planted::{self, Bug};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::collections::VecDeque;
use std::time::Duration;

/// Most timers that one tick decides, so that commands can run in between.
const DUE_MAX: usize = 1000;
/// Delay of a timer whose decision changes nothing or cannot be written.
const AGAIN: Duration = Duration::from_secs(1);

/// The [`Machine::subject`]s of the records in one batch.
type Subjects = Vec<Box<str>>;

/// Answers that wait until the high watermark reaches `offset`. The list is never empty.
struct Held<M: Machine> {
    offset: Offset,
    deadline: Monotonic,
    answers: Answers<M>,
}

/// What happens to the state once a batch is in the log.
enum Then<M: Machine> {
    /// Nothing: its records are replayed already.
    Nothing,
    /// The changes of a decision whose records belong to a transaction.
    Replay(Vec<M::Change>),
    /// The transaction of the producer is committed or not.
    End(ProducerId, bool),
}

/// A batch that is sealed, and what waits for it.
struct Batch<M: Machine> {
    /// None once it is handed out to be appended.
    append: Option<Append>,
    then: Then<M>,
    subjects: Subjects,
    answers: Answers<M>,
}

/// A machine that is loaded, with all that was decided and not committed.
pub(super) struct Active<M: Machine> {
    pub(super) machine: M,
    making: Making,
    making_answers: Answers<M>,
    making_subjects: Subjects,
    /// The latest time at which the open batch is sealed, if `linger` is set.
    pub(super) linger_until: Option<Monotonic>,
    /// Batches in order; the first is being appended.
    ready: VecDeque<Batch<M>>,
    /// By offset. Each `offset ≤ written`.
    waiting: VecDeque<Held<M>>,
    /// End of the log as far as this leader has written it.
    pub(super) written: Offset,
    /// End offset and subjects of the batches that are written but not committed, in log order.
    uncommitted: VecDeque<(Offset, Subjects)>,
    lacks_replicas: bool,
}

impl<M: Machine> Active<M> {
    pub(super) fn new(machine: M, end: Offset, making: Making) -> Active<M> {
        Active {
            machine,
            making,
            making_answers: Vec::new(),
            making_subjects: Vec::new(),
            linger_until: None,
            ready: VecDeque::new(),
            waiting: VecDeque::new(),
            written: end,
            uncommitted: VecDeque::new(),
            lacks_replicas: false,
        }
    }

    pub(super) fn set_limits(&mut self, limits: WriteLimits) {
        self.making.set_bytes_max(limits.batch_bytes_max);
        self.lacks_replicas = limits.lacks_replicas;
    }

    /// Returns whether a read may overtake the answers that wait, because the records that it depends on are committed.
    pub(super) fn has_committed(&self, awaits: Awaits<'_>) -> bool {
        match awaits {
            Awaits::Everything => false,
            Awaits::Nothing => true,
            Awaits::Subject(name) => {
                let written = self.uncommitted.iter().flat_map(|(_, subjects)| subjects);
                let sealed = self.ready.iter().flat_map(|batch| &batch.subjects);
                written.chain(sealed).chain(&self.making_subjects).all(|subject| **subject != *name)
            }
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        self.making.is_empty() && self.ready.is_empty() && self.waiting.is_empty()
    }

    /// Forgets what waits to be written or committed.
    pub(super) fn forget_waiting(&mut self) {
        self.ready.clear();
        self.waiting.clear();
    }

    pub(super) fn deadline(&self) -> Option<Monotonic> {
        let patience = self.waiting.front().map(|held| held.deadline);
        [self.machine.deadline(), patience, self.linger_until].into_iter().flatten().min()
    }

    /// Adds the records of a decision to a batch, and holds back its answers.
    ///
    /// # Errors
    /// The records cannot be written. The state is unchanged, and the caller is refused.
    pub(super) fn take(
        &mut self,
        decision: Decision<M>,
        asker: Ticket,
        now: Now,
        settings: &RuntimeSettings,
        (watermark, out): (Offset, &mut Effects<M>),
    ) -> Result<(), Refused> {
        debug_assert!(
            self.ready.iter().all(|batch| matches!(batch.then, Then::Nothing)),
            "the state is that of the log"
        );
        if self.lacks_replicas && self.encode(&decision).is_ok_and(|records| !records.is_empty()) {
            Self::refuse_write(asker, out);
            return Err(Refused::Unavailable);
        }
        let mut origins = decision.changes.iter().map(|change| self.machine.origin(change));
        if let Some(Origin::Transaction(id, epoch)) = origins.find(|origin| *origin != Origin::Plain) {
            let taken = self.take_transactional(decision, (id, epoch), now.wall, out);
            if let Err(refused) = taken {
                self.hold(vec![(asker, Err(refused.into()))], now, settings, (watermark, out));
            }
            return taken;
        }
        let fit = self.encode(&decision).and_then(|records| {
            let fit = self.making.fit(&records)?;
            Ok((fit, records))
        });
        let records = match fit {
            Ok((Fit::Now, records)) => records,
            Ok((Fit::Compressed, records)) => {
                self.seal(out);
                self.making.compress();
                records
            }
            Ok((Fit::Next | Fit::Several, records)) => {
                self.seal(out);
                records
            }
            Err(refused) => {
                self.hold(vec![(asker, Err(refused.into()))], now, settings, (watermark, out));
                return Err(refused);
            }
        };
        for record in &records {
            if !self.making.has_room(record) {
                self.seal(out);
            }
            self.making.push(record, now.wall);
        }
        add_subjects(&self.machine, &decision.changes, &mut self.making_subjects);
        for change in decision.changes {
            self.machine.replay(change);
        }
        if !self.making.is_empty() && self.linger_until.is_none() {
            self.linger_until = settings.linger.map(|linger| now.monotonic + linger);
        }
        self.hold(decision.answers, now, settings, (watermark, out));
        if settings.linger == Some(Duration::ZERO) {
            self.seal(out);
        }
        Ok(())
    }

    /// Refuses a write without waiting for a commit: the refusal reveals nothing of the state.
    fn refuse_write(asker: Ticket, out: &mut Effects<M>) {
        if asker != Ticket::NOBODY {
            out.push(Effect::Answer(asker, Err(Refused::Unavailable.into())));
        }
    }

    fn encode(&self, decision: &Decision<M>) -> Result<Vec<Stored>, Refused> {
        decision.changes.iter().filter_map(|change| self.machine.encode(change).transpose()).collect()
    }

    /// Writes records of a transaction. They are replayed once they are in the log, which may refuse them.
    fn take_transactional(
        &mut self,
        decision: Decision<M>,
        producer: (ProducerId, ProducerEpoch),
        now: WallClock,
        out: &mut Effects<M>,
    ) -> Result<(), Refused> {
        let records = self.encode(&decision)?;
        let append = self.making.transactional(&records, producer, now)?;
        self.put_alone(append, Then::Replay(decision.changes), decision.answers, out);
        Ok(())
    }

    /// Writes the marker of a transaction.
    pub(super) fn end_transaction(&mut self, asker: Ticket, marker: &Marker, now: WallClock, out: &mut Effects<M>) {
        if self.lacks_replicas {
            return Self::refuse_write(asker, out);
        }
        let then = Then::End(marker.producer_id, marker.commit);
        self.put_alone(marker.batch(now), then, vec![(asker, Ok(M::done()))], out);
    }

    /// Queues a batch behind all that was decided so far.
    fn put_alone(&mut self, append: Append, then: Then<M>, answers: Answers<M>, out: &mut Effects<M>) {
        self.seal(out);
        let mut subjects = Vec::new();
        if let Then::Replay(changes) = &then {
            add_subjects(&self.machine, changes, &mut subjects);
        }
        self.queue(Batch { append: Some(append), then, subjects, answers }, out);
    }

    fn queue(&mut self, batch: Batch<M>, out: &mut Effects<M>) {
        self.ready.push_back(batch);
        if self.ready.len() == 1 {
            self.hand_out(out);
        }
    }

    /// Holds answers back until all records decided so far are committed.
    fn hold(
        &mut self,
        mut answers: Answers<M>,
        now: Now,
        settings: &RuntimeSettings,
        (watermark, out): (Offset, &mut Effects<M>),
    ) {
        answers.retain(|(ticket, _)| *ticket != Ticket::NOBODY);
        if answers.is_empty() {
            return;
        }
        if planted::active(Bug::EarlyAnswer) {
            out.extend(answers.into_iter().map(|(ticket, answer)| Effect::Answer(ticket, answer)));
        } else if !self.making.is_empty() {
            self.making_answers.append(&mut answers);
        } else if let Some(batch) = self.ready.back_mut() {
            batch.answers.append(&mut answers);
        } else if self.written > watermark {
            let deadline = now.monotonic + settings.commit_timeout;
            self.waiting.push_back(Held { offset: self.written, deadline, answers });
        } else {
            out.extend(answers.into_iter().map(|(ticket, answer)| Effect::Answer(ticket, answer)));
        }
    }

    /// Seals the open batch.
    pub(super) fn seal(&mut self, out: &mut Effects<M>) {
        self.linger_until = None;
        if self.making.is_empty() {
            return;
        }
        let append = Some(self.making.seal());
        let answers = std::mem::take(&mut self.making_answers);
        let subjects = std::mem::take(&mut self.making_subjects);
        self.queue(Batch { append, then: Then::Nothing, subjects, answers }, out);
    }

    /// Starts the append of the first batch. Only one append runs at a time, so no batch is written after a failed one.
    fn hand_out(&mut self, out: &mut Effects<M>) {
        out.extend(self.ready.front_mut().and_then(|batch| batch.append.take()).map(Effect::Append));
    }

    pub(super) fn appended(&mut self, end: Offset, deadline: Monotonic, out: &mut Effects<M>) {
        let Some(Batch { then, subjects, answers, .. }) = self.ready.pop_front() else { return };
        match then {
            Then::Nothing => {}
            Then::Replay(changes) => changes.into_iter().for_each(|change| self.machine.replay(change)),
            Then::End(producer, committed) => self.machine.end_transaction(producer, committed),
        }
        self.written = end;
        if !subjects.is_empty() {
            self.uncommitted.push_back((end, subjects));
        }
        if !answers.is_empty() {
            self.waiting.push_back(Held { offset: end, deadline, answers });
        }
        self.hand_out(out);
    }

    /// Drops the batch that the log has refused, and refuses its callers. Returns false if its records were already
    /// replayed.
    pub(super) fn refused(
        &mut self,
        refused: Refused,
        now: Now,
        settings: &RuntimeSettings,
        (watermark, out): (Offset, &mut Effects<M>),
    ) -> bool {
        if self.ready.front().is_none_or(|batch| matches!(batch.then, Then::Nothing)) {
            return false;
        }
        let answers = self.ready.pop_front().map_or(Vec::new(), |batch| batch.answers);
        let answers = answers.into_iter().map(|(ticket, _)| (ticket, Err(refused.into()))).collect();
        self.hold(answers, now, settings, (watermark, out));
        self.hand_out(out);
        true
    }

    /// Sends the answers whose records are committed at `watermark`.
    pub(super) fn settle(&mut self, watermark: Offset, out: &mut Effects<M>) {
        while self.uncommitted.pop_front_if(|(end, _)| *end <= watermark).is_some() {}
        while let Some(held) = self.waiting.pop_front_if(|held| held.offset <= watermark) {
            out.extend(held.answers.into_iter().map(|(ticket, answer)| Effect::Answer(ticket, answer)));
        }
    }

    /// Refuses the callers that have timed out. Their changes stay, because the records may still be committed.
    pub(super) fn give_up(&mut self, now: Monotonic, out: &mut Effects<M>) {
        while let Some(held) = self.waiting.pop_front_if(|held| held.deadline <= now) {
            out.extend(
                held.answers.into_iter().map(|(ticket, _)| Effect::Answer(ticket, Err(Refused::Unavailable.into()))),
            );
        }
    }

    pub(super) fn decide_due(
        &mut self,
        now: Now,
        settings: &RuntimeSettings,
        (watermark, out): (Offset, &mut Effects<M>),
    ) {
        for _ in 0..DUE_MAX {
            let Some(command) = self.machine.due(now) else { return };
            let decision = self.machine.decide(command, Ticket::NOBODY, now);
            let is_stuck = decision.changes.is_empty();
            let taken = self.take(decision, Ticket::NOBODY, now, settings, (watermark, out));
            if is_stuck || taken.is_err() {
                // Without a delay this timer would fire endlessly and starve the later timers.
                self.machine.put_off(now.monotonic + AGAIN);
            }
        }
    }

    pub(super) fn check(&self, watermark: Offset) {
        assert!(self.waiting.iter().is_sorted_by_key(|held| held.offset), "answers wait in the order of the log");
        assert!(self.waiting.iter().is_sorted_by_key(|held| held.deadline), "who waits longer is refused first");
        let in_log =
            |held: &Held<M>| held.offset > watermark && held.offset <= self.written && !held.answers.is_empty();
        assert!(self.waiting.iter().all(in_log), "answers wait for what is written and not committed");
        assert!(!self.making.is_empty() || self.making_answers.is_empty(), "answers wait for records");
        let handed_out = self.ready.iter().map(|batch| batch.append.is_none());
        assert!(handed_out.eq((0..self.ready.len()).map(|at| at == 0)), "one batch is appended at a time");
    }
}

fn add_subjects<M: Machine>(machine: &M, changes: &[M::Change], subjects: &mut Subjects) {
    for subject in changes.iter().filter_map(|change| machine.subject(change)) {
        if subjects.last().is_none_or(|last| **last != *subject) {
            subjects.push(subject.into());
        }
    }
}
