//! Finds the rows of a stream for whose time a stored table may lack its rows.

use super::builder::QueryBuilder;
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, step};
use crate::plan::GapRule;
use crate::settings::{HISTORY, HISTORY_CHECK};
use crate::types::bad;
use crate::types::time::timestamp_text;
use ottla_streams::Record;

impl QueryBuilder {
    /// Checks the rows that join the table at a position.
    pub(super) fn outside_of_gaps(&self, records: RowStream, at: usize) -> RowStream {
        let plan = &self.evaluator.plan;
        let (source, rule, doubts) = (&plan.sources[at], plan.gaps.rule, self.additions.early_rows.clone());
        let gaps = plan.gaps.times.get(&source.relation.topic).cloned().unwrap_or_default();
        if gaps.is_empty() || source.is_present {
            return records;
        }
        let (table, delay_ms) = (source.relation.name.clone(), self.join_delay_ms(at));
        let check = move |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            let time = record.timestamp.clamp(out.stream_time().saturating_sub(delay_ms), out.stream_time());
            let is_in_gap = *record.key != SqlRow::Null && gaps.iter().any(|gap| gap.contains(&time));
            if is_in_gap && rule == GapRule::Fail {
                return Err(bad(format!(
                    "{table} has not written every change in the order of time, so its row of {} is unknown. A new query can join the table AS OF NOW. For the rows of each time, DROP the table and the stored tables before it with DELETE TOPIC, and create them anew after SET '{}'='true'. SET '{}'='false' accepts an older row or none",
                    timestamp_text(time),
                    HISTORY.name,
                    HISTORY_CHECK.name
                )));
            }
            if is_in_gap {
                doubts.note_row_in_gap();
            }
            out.forward(record.key.clone(), record.value.clone());
            Ok(())
        };
        step(&records, &format!("join-{at}-gaps"), Box::new(check))
    }
}
