//! The times for which the stored tables that a stream joins may lack their rows.

use super::{JoinMethod, QueryPlan};
use crate::settings::{HISTORY_CHECK, QuerySettings};
use std::collections::BTreeMap;
use std::ops::Range;

/// What happens to a row of a stream whose time is in a gap of its table.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) enum GapRule {
    #[default]
    Ignore,
    Count,
    Fail,
}

#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct HistoryGaps {
    pub(crate) rule: GapRule,
    /// The times in which tables have written some changes late or not at all, by their topics.
    pub(crate) times: BTreeMap<String, Vec<Range<i64>>>,
}

impl HistoryGaps {
    /// Returns what a query without an end says at its start, because it reports its counts only when it stops.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let gapped = self.times.iter().filter(|(_, times)| self.rule == GapRule::Count && !times.is_empty());
        gapped.map(|(topic, _)| {
            format!(
                "The topic {topic} may lack some changes of its table, so rows can meet an outdated partner or none."
            )
        })
    }
}

impl GapRule {
    /// Returns the rule that `table.history.check` gives, or this one if it is not set.
    pub(crate) fn unless_set(self, settings: &QuerySettings) -> GapRule {
        match (settings.is_set(&HISTORY_CHECK), settings.is(&HISTORY_CHECK, "true")) {
            (false, _) => self,
            (true, true) => GapRule::Fail,
            (true, false) => GapRule::Ignore,
        }
    }
}

impl QueryPlan {
    /// Returns the topics of the tables in which the rows of a stream look up the row of their time.
    pub(crate) fn joined_tables(&self) -> Vec<String> {
        let joins = self.joins.iter().zip(&self.sources[1..]);
        let by_time = joins.filter(|(join, table)| join.method == JoinMethod::StreamTable && !table.is_present);
        by_time.map(|(_, table)| table.relation.topic.clone()).collect()
    }
}
