//! Lets the rows of a stream fail for whose time a stored table lacks its rows.

use super::builder::QueryBuilder;
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, step};
use crate::settings::{HISTORY, HISTORY_CHECK};
use crate::types::bad;
use crate::types::time::timestamp_text;
use ottla_streams::Record;
use std::ops::Range;

/// The times in which a table has written some changes late or not at all.
#[derive(Clone, Debug)]
pub(crate) struct HistoryGap {
    pub(crate) table: String,
    pub(crate) times: Range<i64>,
}

impl QueryBuilder<'_> {
    /// Checks the rows that join the table at a position.
    pub(super) fn outside_of_gaps(&self, records: RowStream, at: usize) -> RowStream {
        if self.additions.gaps.is_empty() || self.evaluator.plan.sources[at].is_present {
            return records;
        }
        let (gaps, delay_ms) = (self.additions.gaps.clone(), self.added_grace_ms(at - 1));
        let check = move |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            let time = record.timestamp.clamp(out.stream_time().saturating_sub(delay_ms), out.stream_time());
            if let Some(HistoryGap { table, times }) = gaps.iter().find(|gap| gap.times.contains(&time)) {
                return Err(bad(format!(
                    "{table} has not written every change before {}, so its row of this record's time is unknown. Create {table} and this query anew after SET '{}'='true', or join it AS OF NOW, or accept older rows with SET '{}'='false'",
                    timestamp_text(times.end),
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
