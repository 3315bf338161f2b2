//! Finds the changes that the database refuses, by applying a batch in ever smaller parts.
//!
//! - The savepoint for a part is set by the request before it. PostgreSQL refuses a request with a foreign character
//!   before its first statement, so a savepoint in the same request would not exist.
//! - A change can come before the changes that make it valid: a source checks a foreign key at the end of a statement,
//!   a snapshot has the order of its keys, and other partitions lag. Such a change is postponed, but never behind a
//!   change that depends on it. It is dropped if a later change of its row replaces it.
//! - The deletes of rows that refer to each other would wait for ever. So after a while, such a row loses its references.

use super::change::{Action, Change, replaced_offsets};
use super::literal::Literals;
use super::patience::WriterPatience;
use super::settings::Mode;
use super::statements::{KeyUpdate, Script};
use super::ties::Tie;
use super::transaction::{BlockedChange, Leftovers, Rejection, Setback, apply};
use crate::connection::{Cause, Dialect, Failure, Session, Violation};
use ottla_connector::refusals::Refusals;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// The search stops at so many bad rows, so that a call stays short. The next call finds the others.
const REJECTED_MAX: usize = 100;
const POSTPONED_MAX: usize = 1000;
const OTHER_KEY: &str = "a row with another key has the same values in a unique index";
const NULL_KEY: &str =
    ". The key has a null, which needs a unique index on nullable columns in place of the primary key";

pub(super) struct RowSieve<'a> {
    session: &'a mut Session,
    literals: Literals<'a>,
    refusals: &'a mut Refusals,
    changes: &'a [Change],
    replaced: BTreeSet<i64>,
    /// Whether a change has been waiting for long.
    is_stalled: bool,
    /// Whether the last part has failed, so that the next request must undo it.
    has_failed: bool,
    /// The changes that other rows block, in their order.
    postponed: Vec<(&'a Change, Failure)>,
    /// The tables and keys of the postponed changes.
    blocked_rows: BTreeSet<(&'a str, &'a str)>,
    /// So many postponed changes have had a second attempt.
    retried: usize,
    rejected: Vec<Rejection>,
    /// The most changes of the next part. MySQL runs a statement for each row that may be postponed, also behind the first refusal.
    /// So its parts begin at one change after a postponement, and double with each success.
    part_len_max: usize,
    /// The versions of ties that an applied part has checked. Its locks keep them until the commit.
    checked_ties: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> RowSieve<'a> {
    pub(super) fn new(
        session: &'a mut Session,
        literals: Literals<'a>,
        refusals: &'a mut Refusals,
        changes: &'a [Change],
        patience: &WriterPatience,
    ) -> RowSieve<'a> {
        RowSieve {
            session,
            literals,
            refusals,
            changes,
            replaced: if literals.options.mode == Mode::Insert { BTreeSet::new() } else { replaced_offsets(changes) },
            is_stalled: patience.is_stalled(),
            has_failed: false,
            postponed: Vec::new(),
            blocked_rows: BTreeSet::new(),
            retried: 0,
            rejected: Vec::new(),
            part_len_max: usize::MAX,
            checked_ties: BTreeSet::new(),
        }
    }

    /// Applies the changes in the open transaction, and halves each part that fails. A change is bad only if it fails alone.
    pub(super) async fn sift(mut self) -> Result<Leftovers, Setback> {
        self.session.execute("SAVEPOINT part").await?;
        let mut parts = vec![self.changes];
        while let Some(part) = parts.pop().filter(|_| self.rejected.len() < REJECTED_MAX) {
            match self.first_retry(part) {
                Some(0) if self.retried < self.postponed.len() => {
                    self.settle(self.retried).await?;
                    parts.push(part);
                }
                Some(0) => {
                    self.settle(0).await?;
                    parts.push(part);
                    if self.first_retry(&part[..1]).is_some() {
                        return self.finish(&parts).await;
                    }
                }
                Some(at) => parts.extend([&part[at..], &part[..at]]),
                None if part.len() > self.part_len_max => {
                    parts.extend([&part[self.part_len_max..], &part[..self.part_len_max]]);
                }
                None => match (self.attempt(part).await?, part) {
                    (None, _) => self.part_len_max = self.part_len_max.saturating_mul(2),
                    (Some(failure), [change]) => {
                        let others = self.handle_refusal(change, failure).await?;
                        parts.extend(others.into_iter().rev().map(std::slice::from_ref));
                    }
                    (Some(_), _) => parts.extend([&part[middle(part)..], &part[..middle(part)]]),
                },
            }
        }
        if self.rejected.is_empty() {
            self.settle(0).await?;
        }
        self.finish(&[]).await
    }

    async fn finish(self, untried: &[&[Change]]) -> Result<Leftovers, Setback> {
        if !self.rejected.is_empty() {
            return Err(Setback::Rejected(self.rejected));
        }
        if self.has_failed {
            self.session.execute("ROLLBACK TO SAVEPOINT part").await?;
        }
        let waiting = self.postponed.iter().map(|(change, _)| *change).chain(untried.iter().copied().flatten());
        let blocked = self.postponed.iter().map(|(change, failure)| BlockedChange {
            rejection: rejection(change, failure),
            would_cascade: failure.violation == Some(Violation::Cascade),
            awaits_relative: failure.violation == Some(Violation::ForeignKey) && change.has_complete_log,
        });
        Ok(Leftovers {
            offsets: waiting.flat_map(Change::with_old).map(|change| change.offset).collect_tree(),
            blocked: blocked.collect(),
        })
    }

    /// Returns the failure if the database refuses a row of the part.
    async fn attempt(&mut self, part: &'a [Change]) -> Result<Option<Failure>, Setback> {
        let mut script = self.script();
        script.add_changes(part);
        let mut failure = self.run(script).await?;
        match &mut failure {
            None => part.iter().for_each(|change| self.refusals.note_accepted(change.offset, change.effect())),
            // MySQL reports a collision with another key as the overflow of the sum with `~0` that guards its upserts.
            Some(failure) if ["in '~0 +", "in '(~(0) +"].iter().any(|sum| failure.message.contains(sum)) => {
                failure.violation = Some(Violation::Unique);
                OTHER_KEY.clone_into(&mut failure.message);
            }
            Some(_) => {}
        }
        Ok(failure)
    }

    fn script(&self) -> Script<'a> {
        let mut script = Script::new(self.literals);
        script.checked_ties.clone_from(&self.checked_ties);
        script.expects_refusal = true;
        if self.has_failed {
            script.push("ROLLBACK TO SAVEPOINT part".to_owned());
        }
        script
    }

    async fn run(&mut self, mut script: Script<'a>) -> Result<Option<Failure>, Setback> {
        if self.literals.dialect == Dialect::Postgres {
            script.push("SET CONSTRAINTS ALL IMMEDIATE".to_owned());
        }
        script.push_after_checks("RELEASE SAVEPOINT part; SAVEPOINT part".to_owned());
        let result = apply(self.session, &script).await;
        self.has_failed = result.is_err();
        match result {
            Ok(()) => {
                self.checked_ties = script.checked_ties;
                Ok(None)
            }
            Err(Setback::Failed(failure)) if failure.cause == Cause::Row => Ok(Some(failure)),
            Err(setback @ (Setback::Failed(_) | Setback::Fenced | Setback::Outdated)) => Err(setback),
            Err(Setback::Rejected(moves)) => Err(Setback::Rejected(self.rejected.drain(..).chain(moves).collect())),
        }
    }

    /// Returns the changes that take the place of a refused change.
    async fn handle_refusal(&mut self, change: &'a Change, failure: Failure) -> Result<Vec<&'a Change>, Setback> {
        if let (Some(old), Some(new)) = (change.old.as_deref(), change.new.as_deref())
            && let Some(others) = self.replace_rekey(change, [old, new], &failure).await?
        {
            return Ok(others);
        }
        // MySQL's catalogue does not show cycles through other tables.
        let may_be_in_cycle = self.literals.dialect == Dialect::MySql || change.shape.ties.has(Tie::SelfReference);
        let is_spared = change.action == Action::Delete && failure.violation == Some(Violation::Cascade);
        if self.is_stalled && may_be_in_cycle && is_spared && change.has_complete_log {
            let mut script = self.script();
            script.add_detach(change);
            self.run(script).await?;
        }
        let may_pass_later = match failure.violation {
            Some(Violation::ForeignKey | Violation::Cascade) => true,
            Some(Violation::Unique) => {
                change.shape.ties.has(Tie::DeferrableUnique)
                    || (change.has_complete_log && self.literals.options.mode != Mode::Insert)
            }
            Some(Violation::MissingRow) | None => false,
        };
        if !may_pass_later {
            let rejection = rejection(change, &failure);
            rejection.note(self.refusals);
            self.rejected.push(rejection);
        } else if change.action != Action::Truncate || !self.truncate_unwritten(change).await? {
            self.blocked_rows.extend(change.with_old().map(Change::row));
            self.postponed.push((change, failure));
            // PostgreSQL accepts rows that refer to each other only within one statement, so its parts stay whole.
            if self.literals.dialect == Dialect::MySql {
                self.part_len_max = 1;
            }
        }
        Ok(Vec::new())
    }

    /// Returns the changes that take the place of a refused rekey, or None if it cannot be divided.
    async fn replace_rekey(
        &mut self,
        rekey: &'a Change,
        [old, new]: [&'a Change; 2],
        failure: &Failure,
    ) -> Result<Option<Vec<&'a Change>>, Setback> {
        match failure.violation {
            Some(Violation::MissingRow) => return Ok(Some(vec![new])),
            // The row may name a parent that comes later.
            Some(Violation::ForeignKey) if self.update_key(rekey, KeyUpdate::KeyAlone).await? => {
                return Ok(Some(vec![new]));
            }
            // The children get the new key from their own records, and the old row waits for that.
            Some(Violation::Cascade) => {
                let Some(refusal) = self.attempt(std::slice::from_ref(new)).await? else { return Ok(Some(vec![old])) };
                // A second unique index allows only one of the two rows, so the children have to follow by the cascade.
                if refusal.violation == Some(Violation::Unique)
                    && !self.replaced.contains(&old.offset)
                    && self.update_key(rekey, KeyUpdate::Cascading).await?
                {
                    return Ok(Some(Vec::new()));
                }
            }
            Some(Violation::ForeignKey | Violation::Unique) | None => {}
        }
        Ok((!rekey.shape.ties.hides_cascades()).then(|| vec![old, new]))
    }

    async fn update_key(&mut self, rekey: &'a Change, update: KeyUpdate) -> Result<bool, Setback> {
        let mut script = self.script();
        script.add_rekey(rekey, update);
        Ok(self.run(script).await?.is_none())
    }

    /// Leaves the rows that later changes write again, because children of another partition may refer to them already.
    async fn truncate_unwritten(&mut self, truncate: &'a Change) -> Result<bool, Setback> {
        let later = self.changes.iter().filter(|it| it.offset > truncate.offset && it.row().0 == truncate.row().0);
        let written = Vec::from_iter(later.filter(|it| it.action == Action::Write));
        if written.is_empty() || !truncate.has_complete_log || self.literals.options.mode != Mode::Upsert {
            return Ok(false);
        }
        let mut script = self.script();
        script.add_truncate(truncate, &written);
        Ok(self.run(script).await?.is_none())
    }

    /// Returns the index of the first change before which postponed changes get another attempt.
    /// The newest get it at the end of their statement. The others get it before a change that must not overtake them.
    fn first_retry(&self, part: &[Change]) -> Option<usize> {
        let (last, failure) = self.postponed.last()?;
        // The log has all deletes of a statement before the changes of their children.
        let is_limited = !self.is_stalled || failure.violation != Some(Violation::Cascade);
        if (is_limited && self.postponed.len() >= POSTPONED_MAX) || last.action == Action::Truncate {
            return Some(0);
        }
        let is_new = self.retried < self.postponed.len();
        let has_write = self.postponed.iter().any(|(change, _)| change.action != Action::Delete);
        part.iter().position(|change| {
            (is_new && (change.action, change.transaction) != (last.action, last.transaction))
                || change.with_old().any(|it| it.shape.keys > 0 && self.blocked_rows.contains(&it.row()))
                || change.action == Action::Truncate
                || (has_write && change.deletes_blindly())
        })
    }

    /// Applies the postponed changes from an index on, as long as any succeeds. Drops those that a later change replaces.
    async fn settle(&mut self, start: usize) -> Result<(), Setback> {
        let mut left = self.postponed.split_off(start);
        let mut count = usize::MAX;
        while left.len() < count {
            count = left.len();
            // Each pass has the opposite direction, so a chain of references takes two passes at most.
            for (change, _) in std::mem::take(&mut left).into_iter().rev() {
                left.extend(self.attempt(std::slice::from_ref(change)).await?.map(|failure| (change, failure)));
            }
        }
        left.retain(|(change, _)| change.old.is_some() || !self.replaced.contains(&change.offset));
        left.sort_by_key(|(change, _)| change.offset);
        self.postponed.extend(left);
        self.retried = self.postponed.len();
        let rows = self.postponed.iter().flat_map(|&(change, _)| change.with_old().map(Change::row));
        self.blocked_rows = rows.collect_tree();
        Ok(())
    }
}

/// Returns where a part is halved: between two transactions of the source if it has several.
fn middle(part: &[Change]) -> usize {
    let borders = (1..part.len()).filter(|at| part[at - 1].transaction != part[*at].transaction);
    borders.min_by_key(|at| at.abs_diff(part.len() / 2)).unwrap_or(part.len() / 2)
}

fn rejection(change: &Change, failure: &Failure) -> Rejection {
    let remedy = if change.has_null_key && failure.violation.is_none() { NULL_KEY } else { "" };
    Rejection {
        offset: change.offset,
        why: format!("table {}: {}{remedy}", change.shape.table, failure.message),
        refused: (failure.violation != Some(Violation::Unique)).then(|| change.effect()),
    }
}
