//! Performs the effects of a share partition: replies, its timer, state writes and dead letters.

use super::{Active, LedShare};
use crate::shares::error::{self, ShareError};
use crate::shares::letters;
use crate::shares::services::Warning;
use ottla_coordinator::share::{StateBatch, StateError, StateWrite};
use ottla_host::Monotonic;
use ottla_share::{AcknowledgeError, Effect, Event, StateUpdate, StoredRange, Ticket};
use ottla_wire::ErrorCode;
use ottla_wire::ids::LeaderEpoch;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl LedShare {
    pub(super) fn perform(self: &Arc<Self>, active: &mut Active, effects: Vec<Effect>) {
        let tasks = &self.services.host.tasks;
        for effect in effects {
            match effect {
                Effect::Reply(ticket, result) => active.reply(ticket, result),
                Effect::WakeFetch => self.waiting.announce(),
                Effect::SetTimer(time) => self.set_timer(active, time),
                Effect::WriteState(update) => {
                    let write = self.clone().write(update, active.stored.state_epoch);
                    active.write = Some(tasks.spawn_brief("share state write", Box::pin(write)));
                }
                Effect::WriteDeadLetters(letters) => {
                    if active.letters.is_empty() {
                        tasks.spawn("dead letters", Box::pin(self.clone().post_letters()));
                    }
                    active.letters.push_back(letters);
                }
            }
        }
    }

    fn set_timer(self: &Arc<Self>, active: &mut Active, time: Monotonic) {
        let tasks = &self.services.host.tasks;
        let (sleep, share) = (tasks.sleep_until(time), Arc::downgrade(self));
        let timer = async move {
            sleep.await;
            LedShare::tick(&share);
        };
        if let Some(former) = active.timer.replace(tasks.spawn("share locks", Box::pin(timer))) {
            former.abort();
        }
    }

    async fn write(self: Arc<Self>, update: StateUpdate, state_epoch: i32) {
        // The check comes second, so that the epoch cannot be that of a successor.
        let epoch = self.partition().leader_epoch();
        if let Err(error) = self.check_leadership() {
            return self.end(&error);
        }
        match self.store(state_write(&update, state_epoch, epoch)).await {
            Ok(()) => self.commit_write(update.start.0),
            Err(error) if error::is_final(&error) => self.end(&error.into()),
            Err(error) => self.undo_write(error),
        }
    }

    /// A reassignment raises the leader epoch under the same leader. The next leader takes records of a later epoch than the
    /// stored one for replacements of lost ones, and delivers them again. Only a read stores an epoch, so it comes first.
    async fn store(&self, write: StateWrite) -> Result<(), StateError> {
        if write.leader_epoch > self.epoch().0 {
            Box::pin(self.services.states.read(&self.key, write.leader_epoch)).await?;
            self.epoch.store(write.leader_epoch, Ordering::SeqCst);
        }
        self.services.states.write(&self.key, write).await
    }

    fn commit_write(self: &Arc<Self>, start: i64) {
        drop(self.run(&self.services.settings(&self.key.group), |active, cx, out| {
            active.stored.start = start;
            active.machine.step(cx, Event::StateWritten, out);
        }));
    }

    fn undo_write(self: &Arc<Self>, error: StateError) {
        let (settings, error) = (self.services.settings(&self.key.group), ShareError::from(error));
        self.warn_of_state(&error);
        drop(self.run(&settings, |active, cx, out| {
            active.write_error = Some(error);
            active.machine.step(cx, Event::WriteFailed, out);
        }));
    }

    pub(super) fn warn_of_state(&self, error: &ShareError) {
        let is_fenced = error.code == ErrorCode::NOT_LEADER_OR_FOLLOWER;
        if !is_fenced && self.services.may_warn(Warning::StateUnavailable, &self.key.group) {
            tracing::warn!(
                group = &*self.key.group,
                partition = %self.partition().view().name(),
                reason = error.message.as_deref().unwrap_or_default(),
                "the state of a share partition cannot be read or written, so its members get errors: check that the \
                 group exists and that __share_group_state has leaders"
            );
        }
    }

    /// Writes dead letters until none is left, the share partition has ended, or the broker has stopped. The next leader
    /// resumes the rest.
    async fn post_letters(self: Arc<Self>) {
        let mut sender = letters::Sender::new(&self.services, &self.key, self.partition());
        let mut done = Vec::new();
        while self.owner.strong_count() > 0 {
            let settings = self.services.settings(&self.key.group);
            let pending = self.run(&settings, |active, cx, out| {
                for offsets in &done {
                    active.machine.step(cx, Event::DeadLettersWritten(Clone::clone(offsets)), out);
                }
                letters::remove_written(&mut active.letters, &done);
                active.letters.iter().take(letters::RECORDS_MAX).cloned().collect::<Vec<_>>()
            });
            let Some(pending) = pending.ok().flatten().filter(|pending| !pending.is_empty()) else { return };
            done = sender.send(&settings, &pending).await;
        }
    }
}

impl Active {
    fn reply(&mut self, ticket: Ticket, result: Result<(), AcknowledgeError>) {
        let result = result.map_err(|error| match &self.write_error {
            Some(cause) if error == AcknowledgeError::NotStored => cause.clone(),
            Some(_) | None => error.into(),
        });
        if let Some(reply) = self.replies.remove(&ticket) {
            // The request's connection may have closed.
            drop(reply.send(result));
        }
    }
}

fn state_write(update: &StateUpdate, state_epoch: i32, leader_epoch: LeaderEpoch) -> StateWrite {
    let batch = |range: &StoredRange| StateBatch {
        first: range.first.0,
        last: range.last.0,
        state: range.state,
        deliveries: range.deliveries,
    };
    StateWrite {
        state_epoch,
        leader_epoch: leader_epoch.0,
        start: update.start.0,
        complete_count: update.complete_count,
        batches: update.ranges.iter().map(batch).collect(),
    }
}
