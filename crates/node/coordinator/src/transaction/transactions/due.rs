//! Checks at intervals: transactions that exceed their timeout are aborted, and unused transactional ids are forgotten.

use super::{Change, Transactions};
use crate::machine::{Decision, Now, Ticket};
use crate::transaction::command::Answer;
use crate::transaction::state::Transaction;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use std::sync::Arc;

/// Most transactional ids that one decision forgets.
const FORGOTTEN_MAX: usize = 1000;

/// A search that is repeated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Check {
    /// For transactions that have exceeded their timeout.
    Timeouts,
    /// For transactional ids that nobody has used for long.
    Unused,
}

/// When the checks are next due.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct Checks {
    timeouts: Monotonic,
    unused: Monotonic,
}

impl Checks {
    pub(super) fn set(&mut self, check: Check, at: Monotonic) {
        match check {
            Check::Timeouts => self.timeouts = at,
            Check::Unused => self.unused = at,
        }
    }
}

impl Transactions {
    pub(super) fn first_checks(&self, now: Now) -> Vec<Change> {
        vec![self.next_check(Check::Timeouts, now), self.next_check(Check::Unused, now)]
    }

    fn next_check(&self, check: Check, now: Now) -> Change {
        let interval = match check {
            Check::Timeouts => self.settings.timeout_check_interval,
            Check::Unused => self.settings.expiration_check_interval,
        };
        Change::Check(check, now.monotonic + interval)
    }

    /// The check that is due first. A partition without transactions has none, so that its shard sleeps.
    pub(super) fn first_check(&self) -> Option<(Monotonic, Check)> {
        let timeouts = (!self.timeouts.is_empty()).then_some((self.checks.timeouts, Check::Timeouts));
        let unused = (!self.transactions.is_empty()).then_some((self.checks.unused, Check::Unused));
        timeouts.into_iter().chain(unused).min()
    }

    pub(super) fn check_due(&self, now: Now) -> Decision<Transactions> {
        match self.first_check() {
            Some((_, Check::Timeouts)) => self.abort_timed_out(now),
            Some((_, Check::Unused)) => self.forget_unused(now),
            None => Decision::default(),
        }
    }

    /// Aborts the transaction whose timeout ended first. The check stays due until none is left: each gets a decision of
    /// its own, because the records of one decision must fit into one batch.
    fn abort_timed_out(&self, now: Now) -> Decision<Transactions> {
        let first = self.timeouts.first().filter(|(at, _)| *at < now.wall.0);
        let first = first.filter(|_| !planted::active(Bug::EndlessTransaction));
        let found = first.and_then(|(_, id)| Some((id, self.transactions.get(id)?)));
        let Some((id, transaction)) = found else {
            return Decision { changes: vec![self.next_check(Check::Timeouts, now)], answers: Vec::new() };
        };
        tracing::info!(transactional_id = &**id, "the transaction exceeded its timeout and is aborted");
        let next = transaction.fenced(self.level, now.wall.0);
        self.decision(id, Ticket::NOBODY, Ok((Some(next), Ok(Answer::Done))))
    }

    fn forget_unused(&self, now: Now) -> Decision<Transactions> {
        let expiration_ms = i64::try_from(self.settings.id_expiration.as_millis()).unwrap_or(i64::MAX);
        let before_ms = now.expiry_time().0.saturating_sub(expiration_ms);
        let is_unused = |transaction: &Transaction| transaction.has_ended() && transaction.updated_ms <= before_ms;
        let unused = self.transactions.iter().filter(|(_, transaction)| is_unused(transaction));
        let forget = |(id, _): (&Arc<str>, &Transaction)| Change::Transaction(Arc::clone(id), None);
        let mut changes: Vec<Change> = unused.take(FORGOTTEN_MAX).map(forget).collect();
        if changes.len() < FORGOTTEN_MAX {
            changes.push(self.next_check(Check::Unused, now));
        }
        Decision { changes, answers: Vec::new() }
    }
}
