//! Chooses the rules of time for a new or a replaced query.

use super::definer::Definer;
use super::entries::CatalogEntry;
use crate::error::Checked;
use crate::types::TimeRules;

impl<'a> Definer<'a> {
    /// Returns what `define` gives with exact times, or else with coarse ones. An existing result or state may fit only those.
    pub(super) fn or_coarse<T>(
        self,
        old: Option<&CatalogEntry>,
        define: impl Fn(Definer<'a>) -> Checked<T>,
    ) -> Checked<T> {
        let coarse = Definer { times: TimeRules::Coarse, ..self };
        match old.and_then(|old| old.query.as_ref()) {
            Some(old) if !old.admits_exact_times() => define(coarse),
            Some(old) if old.times() == TimeRules::Exact => define(self),
            Some(_) | None => define(self).or_else(|error| define(coarse).map_err(|_| error)),
        }
    }
}
