//! Keeps a partition from being drained by a target that refuses every record.
//!
//! A few refusals in a row pass for bad records, and their offsets are committed. The commit names the first of them, so
//! the partition can return there if more follow, also in another task.

use crate::{TopicPartition, Wait, begin_wait};
use ottla_connector::refusals::{News, Refusals, Run};
use ottla_host::{Backoff, Monotonic};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const BACKOFF: Backoff = Backoff::up_to(Duration::from_secs(1), Duration::from_secs(10));
/// In the metadata of an offset, it follows the writer's own text.
const MARK: &str = "; refused in a row: ";

/// It lasts over the writers that try a partition again.
#[derive(Default)]
pub(super) struct Guard {
    limit: Option<usize>,
    /// The batch has them while the writer works.
    pub(super) refusals: Refusals,
    /// The run when the last batch returned.
    pub(super) run: Option<Run>,
    /// The records of the run that have dead letters, and get no further ones in a retry.
    lettered: BTreeSet<i64>,
    hold: Option<Hold>,
}

struct Hold {
    /// The offset at which the next writer begins.
    from: i64,
    /// None while a writer tries again.
    retry_at: Option<Monotonic>,
    tries: u32,
    _shown: Wait,
}

impl Guard {
    /// Takes its part out of the metadata of the committed offset.
    pub(super) fn new(limit: Option<usize>, committed: i64, metadata: &mut String) -> Guard {
        let own = metadata.rfind(MARK).map(|at| metadata.split_off(at));
        let run = own.and_then(|own| {
            let (count, first) = own.strip_prefix(MARK)?.split_once(" from ")?;
            Some(Run { first: first.parse().ok().filter(|first| *first >= 0)?, count: count.parse().ok()? })
        });
        let refusals = run.map_or(Refusals::up_to(limit), |run| Refusals::after(limit, run, committed));
        Guard { limit, refusals, run, ..Guard::default() }
    }

    /// Returns its part of the metadata.
    pub(super) fn metadata(&self) -> String {
        self.run.map(|Run { first, count }| format!("{MARK}{count} from {first}")).unwrap_or_default()
    }

    /// Takes the refusals back from a batch. Those of a retry are no news.
    pub(super) fn take_back(&mut self, refusals: Refusals) -> News {
        self.refusals = refusals;
        self.run = self.refusals.run().or(self.run.filter(|_| self.refusals.is_suspect()));
        let news = self.refusals.take_news();
        if news.has_accepted {
            self.release();
        }
        if self.hold.is_some() { News::default() } else { news }
    }

    /// Removes the records that have dead letters from those that are about to get them.
    pub(super) fn leave_out_lettered(&mut self, rejected: &mut BTreeMap<i64, String>) {
        rejected.retain(|offset, _| !self.lettered.contains(offset));
        self.lettered.extend(rejected.keys().filter(|offset| self.refusals.contains(**offset)));
    }

    /// Shows the wait, and schedules the next retry.
    pub(super) fn hold(&mut self, place: &TopicPartition, from: i64, now: Monotonic) {
        let hold = self.hold.get_or_insert_with(|| {
            let shown = begin_wait(&format!(
                "The task waits and tries again, because the target refuses every record of {place} from offset {from}: {}. \
                 Correct the target or the config. If these records are all bad, raise errors.consecutive.max to skip them.",
                self.refusals.reason()
            ));
            Hold { from, retry_at: None, tries: 0, _shown: shown }
        });
        hold.from = from;
        hold.tries = hold.tries.saturating_add(1);
        hold.retry_at = Some(now + BACKOFF.after(hold.tries));
    }

    /// Returns the offset of a retry that is due, and prepares for its writer.
    pub(super) fn begin_retry(&mut self, now: Monotonic) -> Option<i64> {
        let hold = self.hold.as_mut()?;
        hold.retry_at.take_if(|at| *at <= now)?;
        self.refusals = self.run.map_or(Refusals::up_to(self.limit), |run| Refusals::after(self.limit, run, hold.from));
        Some(hold.from)
    }

    /// Notes that a batch of records has passed without a new hold, and that all before `safe` are settled.
    pub(super) fn pass(&mut self, safe: i64) {
        self.lettered = self.lettered.split_off(&self.refusals.cap(safe));
        self.release();
    }

    fn release(&mut self) {
        if self.hold.take().is_some() {
            tracing::info!("a partition whose records were refused goes on");
        }
    }
}
