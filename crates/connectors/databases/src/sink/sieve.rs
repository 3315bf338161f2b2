//! Finds the changes that the database refuses, by applying a batch in ever smaller parts.
//!
//! - The savepoint for a part is set by the request before it. PostgreSQL refuses a request with a foreign character
//!   before its first statement, so a savepoint in the same request would not exist.
//! - A source checks a foreign key at the end of a statement or a transaction, and a snapshot has the order of its keys.
//!   So a row can precede its parent. Such a change is postponed, but never behind a change that depends on it.

use super::change::{Action, Change};
use super::literal::Literals;
use super::settings::Mode;
use super::statements::Script;
use super::transaction::{Prospect, Rejection, Setback, apply};
use crate::connection::{Cause, Dialect, Failure, Session, Violation};
use ottla_connector::refusals::Refusals;
use std::collections::BTreeMap;

/// The search stops at so many bad rows, so that a call stays short. The next call finds the others.
const REJECTED_MAX: usize = 100;
const POSTPONED_MAX: usize = 1000;
const OTHER_KEY: &str = "a row with another key has the same values in a unique index";

pub(super) struct RowSieve<'a> {
    session: &'a mut Session,
    literals: Literals<'a>,
    refusals: &'a mut Refusals,
    changes: &'a [Change],
    /// Whether the last part has failed, so that the next request must undo it.
    has_failed: bool,
    /// The changes that a foreign key has refused, by table and key. All are of one transaction of the source.
    postponed: BTreeMap<(&'a str, &'a str), (&'a Change, Failure)>,
    rejected: Vec<Rejection>,
}

impl<'a> RowSieve<'a> {
    pub(super) fn new(
        session: &'a mut Session,
        literals: Literals<'a>,
        refusals: &'a mut Refusals,
        changes: &'a [Change],
    ) -> RowSieve<'a> {
        let postponed = BTreeMap::new();
        RowSieve { session, literals, refusals, changes, has_failed: false, postponed, rejected: Vec::new() }
    }

    /// Applies the changes in the open transaction, and halves each part that fails. A change is bad only if it fails alone.
    pub(super) async fn sift(mut self) -> Result<(), Setback> {
        self.session.execute("SAVEPOINT part").await?;
        let mut parts = vec![self.changes];
        while let Some(part) = parts.pop().filter(|_| self.rejected.len() < REJECTED_MAX) {
            match self.first_dependent(part) {
                Some(0) => {
                    self.settle_before(&part[0]).await?;
                    parts.push(part);
                }
                Some(at) => parts.extend([&part[at..], &part[..at]]),
                None => match (self.attempt(part).await?, part) {
                    (None, _) => {}
                    (Some(failure), [change]) if change.action == Action::Rekey => {
                        parts.extend(
                            self.replace_rekey(change, &failure).await?.into_iter().rev().map(std::slice::from_ref),
                        );
                    }
                    (Some(failure), [change]) => self.handle_refusal(change, failure),
                    (Some(_), _) => parts.extend([&part[middle(part)..], &part[..middle(part)]]),
                },
            }
        }
        self.settle().await?;
        if !self.rejected.is_empty() {
            return Err(Setback::Rejected(self.rejected));
        }
        if self.has_failed {
            self.session.execute("ROLLBACK TO SAVEPOINT part").await?;
        }
        Ok(())
    }

    /// Returns the failure if the database refuses a row of the part.
    async fn attempt(&mut self, part: &[Change]) -> Result<Option<Failure>, Setback> {
        let mut script = self.script();
        script.add_changes(part);
        let failure = self.run(script).await?;
        if failure.is_none() {
            part.iter().for_each(|change| self.refusals.note_accepted(change.offset, change.effect()));
        }
        Ok(failure)
    }

    fn script(&self) -> Script<'a> {
        let mut script = Script::new(self.literals);
        if self.has_failed {
            script.push("ROLLBACK TO SAVEPOINT part".to_owned());
        }
        script
    }

    async fn run(&mut self, mut script: Script<'_>) -> Result<Option<Failure>, Setback> {
        if self.literals.dialect == Dialect::Postgres {
            script.push("SET CONSTRAINTS ALL IMMEDIATE".to_owned());
        }
        script.push("RELEASE SAVEPOINT part; SAVEPOINT part".to_owned());
        let result = apply(self.session, &script).await;
        self.has_failed = result.is_err();
        match result {
            Ok(()) => Ok(None),
            Err(Setback::Failed(failure)) if failure.cause == Cause::Row => Ok(Some(failure)),
            Err(setback @ (Setback::Failed(_) | Setback::Fenced)) => Err(setback),
            Err(Setback::Rejected(moves)) => Err(Setback::Rejected(self.rejected.drain(..).chain(moves).collect())),
        }
    }

    /// Returns the changes that take the place of a refused rekey.
    async fn replace_rekey(&mut self, rekey: &'a Change, failure: &Failure) -> Result<Vec<&'a Change>, Setback> {
        let (old, new) = (rekey.old.as_deref(), rekey.new.as_deref());
        if failure.violation == Some(Violation::MissingRow) {
            return Ok(Vec::from_iter(new));
        }
        // The row may name a parent whose key the same statement has changed.
        if failure.violation == Some(Violation::ForeignKey) && rekey.may_pass_later(failure.violation) {
            let mut script = self.script();
            script.add_key_alone(rekey);
            if self.run(script).await?.is_none() {
                return Ok(Vec::from_iter(new));
            }
        }
        if rekey.shape.ties.may_cascade() {
            self.reject(rekey, failure);
            return Ok(Vec::new());
        }
        Ok(old.into_iter().chain(new).collect())
    }

    fn handle_refusal(&mut self, change: &'a Change, failure: Failure) {
        let may_pass = failure.violation == Some(Violation::ForeignKey) && change.may_pass_later(failure.violation);
        match change.action {
            Action::Write | Action::Patch | Action::Delete if may_pass && self.postponed.len() < POSTPONED_MAX => {
                self.postponed.insert(change.row(), (change, failure));
            }
            Action::Write | Action::Patch | Action::Delete | Action::Rekey | Action::Move | Action::Truncate => {
                self.reject(change, &failure);
            }
        }
    }

    /// Returns the index of the first change that must not overtake the postponed ones.
    /// A delete could cascade to a row that a postponed write takes away from it.
    fn first_dependent(&self, part: &[Change]) -> Option<usize> {
        let (first, _) = self.postponed.values().next()?;
        let has_write = self.postponed.values().any(|(change, _)| change.action != Action::Delete);
        part.iter().position(|change| {
            let has_row =
                [change].into_iter().chain(change.old.as_deref()).any(|it| self.postponed.contains_key(&it.row()));
            has_row
                || change.transaction != first.transaction
                || change.action == Action::Truncate
                || (change.action == Action::Delete && has_write)
        })
    }

    /// A postponed write is dropped if the next change of its row replaces all its values.
    async fn settle_before(&mut self, next: &'a Change) -> Result<(), Setback> {
        let is_replaced = self.postponed.get(&next.row()).is_some_and(|(earlier, _)| next.replaces(earlier));
        if is_replaced && self.literals.options.mode != Mode::Insert {
            self.postponed.remove(&next.row());
            return Ok(());
        }
        self.settle().await
    }

    /// Applies the postponed changes as long as any succeeds, and rejects the others.
    async fn settle(&mut self) -> Result<(), Setback> {
        let mut left = Vec::from_iter(std::mem::take(&mut self.postponed).into_values());
        left.sort_by_key(|(change, _)| change.offset);
        let mut count = usize::MAX;
        while left.len() < count {
            count = left.len();
            // Each pass has the opposite direction, so a chain of references takes two passes at most.
            for (change, _) in std::mem::take(&mut left).into_iter().rev() {
                left.extend(self.attempt(std::slice::from_ref(change)).await?.map(|failure| (change, failure)));
            }
        }
        left.iter().for_each(|(change, failure)| self.reject(change, failure));
        Ok(())
    }

    fn reject(&mut self, change: &Change, failure: &Failure) {
        let is_last_transaction = self.changes.last().is_some_and(|last| last.transaction == change.transaction);
        let prospect = match (change.may_pass_later(failure.violation), is_last_transaction) {
            (false, _) => Prospect::Final,
            (true, false) => Prospect::WithItsTransaction,
            (true, true) => Prospect::WithLaterRecords,
        };
        let refused = (failure.violation != Some(Violation::Unique)).then(|| change.effect());
        let rejection = Rejection { offset: change.offset, why: reason(change, failure), prospect, refused };
        // The writer notes the other rejections once they are final.
        if prospect == Prospect::Final {
            rejection.note(self.refusals);
        }
        self.rejected.push(rejection);
    }
}

/// Returns where a part is halved: between two transactions of the source if it has several.
fn middle(part: &[Change]) -> usize {
    let borders = (1..part.len()).filter(|at| part[at - 1].transaction != part[*at].transaction);
    borders.min_by_key(|at| at.abs_diff(part.len() / 2)).unwrap_or(part.len() / 2)
}

/// MySQL reports a collision with another key as the overflow of the sum with `~0` that guards its upserts.
fn reason(change: &Change, failure: &Failure) -> String {
    let is_guard =
        change.shape.guard().is_some() && ["in '~0 +", "in '(~(0) +"].iter().any(|sum| failure.message.contains(sum));
    format!("table {}: {}", change.shape.table, if is_guard { OTHER_KEY } else { &failure.message })
}
