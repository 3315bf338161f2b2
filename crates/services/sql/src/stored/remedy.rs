//! What an operator can do about a query that has stopped.

use super::chain::QueryChains;
use super::query::StoredQuery;
use crate::catalog::Relation;
use crate::settings::{SUM_TYPE, TOLERANCE};
use ottla_streams::{IntegrityError, progress_topic};

const ANEW: &str = "DROP the query, and create it anew";

impl StoredQuery {
    /// Returns whether the query reads a result with narrower columns. A query keeps the columns that it was created with.
    pub(crate) fn reads_narrowed(&self, result: &Relation) -> bool {
        let mut sources = self.sources.iter().filter(|source| source.name == result.name);
        sources.any(|source| {
            source
                .value
                .columns
                .iter()
                .zip(&result.value.columns)
                .any(|(old, new)| old.0 != new.0 || old.1.declarable() != new.1.declarable())
        })
    }

    /// Returns the remedies for a record that fails.
    pub(super) fn failure_remedy(&self, chains: &QueryChains<'_>) -> String {
        let widened = chains.queries.iter().map(|writer| &writer.target).find(|result| self.reads_narrowed(result));
        let of_source = widened.map(|Relation { name, .. }| {
            format!("{name} has wider columns than the query reads. If a value has outgrown its column, {ANEW}, with expressions that take the wider type. ")
        });
        let has_sum = self.plan().is_ok_and(|plan| plan.outputs.iter().any(|output| plan.has_sum(output)));
        let may_widen = has_sum && !self.settings.is(&SUM_TYPE, "wide");
        format!(
            "{} SET {}'errors.tolerance'='all' or 'errors.deadletterqueue.topic.name', and repeat the statement of the query with OR REPLACE",
            of_source.map_or("To go on,".to_owned(), |first| first + "For any other cause,"),
            if may_widen { "'sum.type'='wide' if a sum has outgrown its column, or else " } else { "" }
        )
    }
}

/// Returns the cause with its remedies.
pub(super) fn of_lost_data(error: &IntegrityError, group: &str) -> String {
    match error {
        IntegrityError::Missing { topic } | IntegrityError::Recreated { topic } if *topic == progress_topic(group) => {
            format!("{error}. RESUME the query, which writes that topic anew from the offsets of its group")
        }
        IntegrityError::Missing { .. } => format!("{error}. Restore it from a backup, or {ANEW}"),
        IntegrityError::Unread { place, .. } if !place.topic.starts_with(group) => format!(
            "{error}. To go on without them, SET '{}'='all', and repeat the statement of the query with OR REPLACE",
            TOLERANCE.name
        ),
        _ => format!(
            "{error}. For exact results, {ANEW}. To go on with inexact ones, PAUSE it, run `ottla consumer-groups --group {group} {}`, and RESUME it",
            error.reset_options()
        ),
    }
}
