//! Lets the rows of a stream fail for whose time a stored table lacks its rows.

use super::builder::QueryBuilder;
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, step};
use crate::settings::{HISTORY, HISTORY_CHECK};
use crate::types::bad;
use crate::types::time::timestamp_text;
use ottla_streams::Record;
use std::collections::BTreeMap;
use std::ops::Range;

/// The times in which tables have written some changes late or not at all, by their topics.
pub(crate) type HistoryGaps = BTreeMap<String, Vec<Range<i64>>>;

impl QueryBuilder<'_> {
    /// Checks the rows that join the table at a position.
    pub(super) fn outside_of_gaps(&self, records: RowStream, at: usize) -> RowStream {
        let source = &self.evaluator.plan.sources[at];
        let gaps = self.additions.gaps.get(&source.relation.topic).cloned().unwrap_or_default();
        if gaps.is_empty() || source.is_present {
            return records;
        }
        let (table, delay_ms) = (source.relation.name.clone(), self.added_grace_ms(at - 1));
        let check = move |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            let time = record.timestamp.clamp(out.stream_time().saturating_sub(delay_ms), out.stream_time());
            if gaps.iter().any(|gap| gap.contains(&time)) {
                return Err(bad(format!(
                    "{table} has not written every change in the order of time, so its row of {} is unknown. DROP this query, and join the table AS OF NOW. For the rows of each time, also DROP the table and the stored tables before it with DELETE TOPIC, and create them anew after SET '{}'='true'. SET '{}'='false' accepts an older row or none",
                    timestamp_text(time),
                    HISTORY.name,
                    HISTORY_CHECK.name
                )));
            }
            out.forward(record.key.clone(), record.value.clone());
            Ok(())
        };
        step(&records, &format!("join-{at}-gaps"), Box::new(check))
    }
}
