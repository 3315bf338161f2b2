//! What an operator can do about a query that has stopped.

use super::query::StoredQuery;
use crate::settings::{SUM_TYPE, TOLERANCE};
use ottla_streams::{IntegrityError, progress_topic};

const ANEW: &str = "DROP the query, and create it anew";

impl StoredQuery {
    /// Returns the remedies for a record that fails.
    pub(super) fn failure_remedy(&self) -> String {
        let has_sum = self.plan().is_ok_and(|plan| plan.outputs.iter().any(|output| plan.has_sum(output)));
        let may_widen = has_sum && !self.settings.is(&SUM_TYPE, "wide");
        format!(
            "To go on, SET {}'errors.tolerance'='all' or 'errors.deadletterqueue.topic.name', and repeat the statement of the query with OR REPLACE",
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
