//! Which client ids may be labels of metrics. A monitoring system keeps each series long after its client has left.
//!
//! So short-lived ids have a budget. Beyond it, a connected id takes the place of an idle one. If such ids turn out to be
//! short-lived too, the next ones first have to outlive them.

use ottla_host::Monotonic;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A client id that is in use for this time is not short-lived. One that is unused for this time is forgotten.
const LASTING: Duration = Duration::from_secs(300);
/// Short-lived ids that get series. After them, one more does in each `REFILL`.
const SHORT_LIVED_MAX: usize = 100;
const REFILL: Duration = Duration::from_secs(600);
/// The first step of [`SeriesGate::probation`], which then doubles.
const PROBATION_MIN: Duration = Duration::from_secs(1);
/// Ids that are tracked. Further ones count as new.
const IDS_MAX: usize = 10_000;

/// The client ids of the last minutes.
#[derive(Default)]
pub(crate) struct SeriesGate {
    ids: BTreeMap<String, ClientIdUse>,
    /// The short-lived ids that have had series, less the refills.
    spent: usize,
    /// The ids that have series and count in `spent`, by their first use.
    idle: BTreeSet<(Monotonic, String)>,
    /// The age from which a connected id gets series beyond the budget.
    probation: Duration,
    refills_at: Monotonic,
}

struct ClientIdUse {
    since: Monotonic,
    seen: Monotonic,
    has_series: bool,
    /// Whether it has got its series beyond the budget, and has not prolonged the probation yet.
    is_on_trial: bool,
    /// Whether it counts in [`SeriesGate::spent`].
    is_spent: bool,
}

impl SeriesGate {
    /// Notes that a connection, which began at `since`, uses the id.
    pub(super) fn note_use(&mut self, id: &str, since: Monotonic, now: Monotonic) {
        if let Some(known) = self.ids.get_mut(id) {
            known.seen = now;
            known.has_series |= now.since(known.since) >= LASTING;
        } else if self.ids.len() < IDS_MAX {
            let has_series = self.spent < SHORT_LIVED_MAX;
            let new = ClientIdUse { since, seen: now, has_series, is_on_trial: false, is_spent: false };
            self.ids.insert(id.to_owned(), new);
        }
    }

    /// Notes that a connection with the id has closed. A young id counts as short-lived until it is found connected.
    pub(super) fn note_closed(&mut self, id: &str, now: Monotonic) {
        let is_young = |it: &&mut ClientIdUse| it.has_series && !it.is_spent && now.since(it.since) < LASTING;
        if let Some(known) = self.ids.get_mut(id).filter(is_young) {
            known.is_spent = true;
            self.spent += 1;
            self.idle.insert((known.since, id.to_owned()));
        }
    }

    /// Notes that a connection with the id is open, after [`SeriesGate::note_use`].
    pub(super) fn note_open(&mut self, id: &str, now: Monotonic) {
        let Some(known) = self.ids.get_mut(id) else { return };
        if std::mem::take(&mut known.is_spent) {
            self.spent = self.spent.saturating_sub(1);
            self.idle.remove(&(known.since, id.to_owned()));
        }
        if !known.has_series && now.since(known.since) >= self.probation {
            known.has_series = true;
            known.is_on_trial = true;
            if let Some(displaced) = self.idle.pop_first().and_then(|(_, idle)| self.ids.get_mut(&idle)) {
                displaced.has_series = false;
            }
        }
    }

    pub(crate) fn has_series(&self, id: &str) -> bool {
        self.ids.get(id).map_or(self.spent < SHORT_LIVED_MAX, |known| known.has_series)
    }

    /// Forgets unused ids. In a crowded map, the ids without series make room unless they were seen since `period`. The caller has
    /// just noted all open connections.
    pub(super) fn expire(&mut self, period: Monotonic, now: Monotonic) {
        if now >= self.refills_at {
            self.spent = self.spent.saturating_sub(1);
            self.probation /= 2;
            self.refills_at = now + REFILL;
        }
        self.prolong_probation();
        let is_crowded = self.ids.len() > IDS_MAX / 2;
        self.ids.retain(|_, it| now.since(it.seen) < LASTING && (it.has_series || !is_crowded || it.seen > period));
        self.idle.retain(|(_, id)| self.ids.contains_key(id));
    }

    /// Doubles the probation if ids on trial have left, up to twice their age. So a single one delays nobody for long.
    fn prolong_probation(&mut self) {
        let mut longest = None;
        for left in self.ids.values_mut().filter(|it| it.is_on_trial && it.is_spent) {
            left.is_on_trial = false;
            longest = longest.max(Some(left.seen.since(left.since)));
        }
        if let Some(age) = longest {
            self.probation = (2 * self.probation.min(age)).max(self.probation).clamp(PROBATION_MIN, LASTING);
        }
    }
}
