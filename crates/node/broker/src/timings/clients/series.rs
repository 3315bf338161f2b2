//! Which client ids may be labels of metrics. A monitoring system keeps each series long after its client has left.

use ottla_host::Monotonic;
use std::collections::BTreeMap;
use std::time::Duration;

/// A client id that is in use for this time is not short-lived. One that is unused for this time is forgotten.
const LASTING: Duration = Duration::from_secs(300);
/// Short-lived ids that get series. After them, one more does in each `REFILL`.
const SHORT_LIVED_MAX: usize = 100;
const REFILL: Duration = Duration::from_secs(600);
/// Ids that are tracked. Further ones count as new.
const IDS_MAX: usize = 10_000;

/// The client ids of the last minutes.
#[derive(Default)]
pub(crate) struct SeriesGate {
    ids: BTreeMap<String, ClientIdUse>,
    /// The short-lived ids that have had series, less the refills.
    spent: usize,
    refills_at: Monotonic,
}

struct ClientIdUse {
    since: Monotonic,
    seen: Monotonic,
    has_series: bool,
    /// Whether it counts in [`SeriesGate::spent`].
    is_spent: bool,
}

impl SeriesGate {
    /// Notes that a connection uses the id.
    pub(super) fn note_use(&mut self, id: &str, now: Monotonic) {
        if let Some(known) = self.ids.get_mut(id) {
            known.seen = now;
            known.has_series |= now.since(known.since) >= LASTING;
        } else if self.ids.len() < IDS_MAX {
            let has_series = self.spent < SHORT_LIVED_MAX;
            self.ids.insert(id.to_owned(), ClientIdUse { since: now, seen: now, has_series, is_spent: false });
        }
    }

    /// Notes that a connection with the id has closed. A young id counts as short-lived until it is found connected.
    pub(super) fn note_closed(&mut self, id: &str, now: Monotonic) {
        if let Some(known) = self.ids.get_mut(id).filter(|it| it.has_series && now.since(it.since) < LASTING) {
            self.spent += usize::from(!std::mem::replace(&mut known.is_spent, true));
        }
    }

    /// Notes that a connection with the id is open.
    pub(super) fn note_open(&mut self, id: &str) {
        if let Some(known) = self.ids.get_mut(id) {
            self.spent = self.spent.saturating_sub(usize::from(std::mem::take(&mut known.is_spent)));
            known.has_series |= self.spent < SHORT_LIVED_MAX / 2;
        }
    }

    pub(crate) fn has_series(&self, id: &str) -> bool {
        self.ids.get(id).map_or(self.spent < SHORT_LIVED_MAX, |known| known.has_series)
    }

    /// Forgets unused ids. In a crowded map, the ids without series make room unless they were seen since `period`.
    pub(super) fn expire(&mut self, period: Monotonic, now: Monotonic) {
        let is_crowded = self.ids.len() > IDS_MAX / 2;
        self.ids.retain(|_, it| now.since(it.seen) < LASTING && (it.has_series || !is_crowded || it.seen > period));
        if now >= self.refills_at {
            self.spent = self.spent.saturating_sub(1);
            self.refills_at = now + REFILL;
        }
    }
}
