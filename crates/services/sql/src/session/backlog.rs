//! Refuses a new join that would stop in its backlog, because a stored table lacks its rows of that time.

use super::dispatch::SqlSession;
use super::records::ClusterRecords;
use crate::error::Checked;
use crate::finite::{EarlyEnd, ReadEvent, RecordBounds, TopicRecords};
use crate::plan::{GapRule, JoinMethod, PlannedSource};
use crate::settings::OFFSET_RESET;
use crate::stored::{QueryChains, StoredQuery};
use crate::syntax::tree::JoinKind;
use crate::topology::SqlRow;
use crate::types::time::timestamp_text;
use ottla_client::Wait;
use ottla_streams::Decision;
use std::ops::Range;

impl SqlSession {
    /// Checks the joins that each row of the first source reaches. The task checks all rows and joins, also if this check cannot.
    pub(super) fn check_backlog(&self, query: &StoredQuery, chains: &QueryChains<'_>) -> Checked<()> {
        let skips = query.on_error() != Decision::Fail;
        if query.gap_rule() != GapRule::Fail || skips || query.settings.is(&OFFSET_RESET, "latest") {
            return Ok(());
        }
        let plan = query.plan()?;
        let joins = plan.joins.iter().zip(&plan.sources[1..]);
        for (join, table) in joins.take_while(|(join, _)| join.method == JoinMethod::StreamTable) {
            let origins = chains.origins(table.relation.topic.clone(), &self.topics.schemas)?;
            let histories = (!table.is_present).then(|| origins.gaps(&self.topics.client).wait().ok()).flatten();
            let gaps = Vec::from_iter(histories.into_iter().flat_map(|(all, _)| all).map(|history| history.gap));
            if let Some(time) = self.first_time_within(&plan.sources[0], &gaps) {
                return Err(query.select.span.error(format!(
                    "{} has not written every change, so its row of {} is unknown, which a row of {} needs. To join its present rows, write AS OF NOW behind the table",
                    table.relation.name,
                    timestamp_text(time),
                    plan.sources[0].relation.name
                )));
            }
            if join.kind == JoinKind::Inner {
                break;
            }
        }
        Ok(())
    }

    fn first_time_within(&self, stream: &PlannedSource, gaps: &[Range<i64>]) -> Option<i64> {
        let times = gaps.iter().map(|gap| gap.start).min()?..=gaps.iter().map(|gap| gap.end).max()?;
        let all = RecordBounds::default();
        let bounds = if stream.relation.time.is_some() { all } else { RecordBounds { times, ..all } };
        let mut reader = self.surroundings().reader(stream);
        let budget = self.budget();
        let mut found = None;
        let mut take = |event: ReadEvent<'_>| {
            if let ReadEvent::Record(record) = event {
                let time = reader.read(record).ok().filter(|it| it.row != SqlRow::Null).map(|it| it.timestamp);
                found = time.filter(|time| gaps.iter().any(|gap| gap.contains(time)));
            }
            if found.is_some() || budget.admit(0).is_err() { Err(EarlyEnd::Enough) } else { Ok(()) }
        };
        drop(ClusterRecords::new(&self.topics).read(&[&stream.relation.topic], &bounds, None, &mut take));
        found
    }
}
