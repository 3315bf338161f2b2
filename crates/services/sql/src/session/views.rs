//! What a session does for materialized views beyond other stored queries: it searches their sources, and waits for their rows.

use super::dispatch::SqlSession;
use super::freshness::ProgressError;
use super::topics::WAIT_MAX;
use crate::bare::ResultSink;
use crate::define::Definition;
use crate::error::{Checked, SqlError, UnknownName};
use crate::expression::NameUses;
use crate::stored::{StoredQuery, ViewDefinition, ViewStatus};
use std::fmt::Display;
use std::time::Duration;

/// For so long after a new config, the status of a task may still be that of the last one.
const STALE_STATUS_MAX: Duration = Duration::from_secs(5);

impl SqlSession {
    /// Defines a view after a search of its undeclared topics, because their columns then stay as they are.
    pub(super) fn searched(&self, define: impl Fn() -> Checked<Definition>) -> Checked<Definition> {
        let first = define();
        if self.topics.search(&NameUses::default(), Some(UnknownName::Other))? { define() } else { first }
            .map_err(|error| self.topics.with_remark(error))
    }

    /// Waits until the topic of a view has the rows of its computation. If a new view fails before that, its statement fails.
    pub(super) fn await_rows(
        &self,
        query: &StoredQuery,
        view: &ViewDefinition,
        is_new: bool,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let clock = &self.topics.client.host().clock;
        let stale_until = clock.monotonic() + if is_new { Duration::ZERO } else { STALE_STATUS_MAX };
        let mut obstacle = None;
        let has_ended = self.topics.wait_until(|| {
            let status = self.group_offsets(query).map(|offsets| ViewStatus::of_offsets(&offsets));
            if status
                .as_ref()
                .is_ok_and(|it| it.as_ref().is_some_and(|it| it.is_published && it.computation == view.computation))
            {
                return Ok(true);
            }
            // The connector has the new query, so the statement must not be taken back for an outage of Connect.
            let unknown = |why: &dyn Display| Some(format!("It is unknown whether the view has its rows yet: {why}."));
            let Ok(task) = self.connect.state(&query.name).map_err(|why| obstacle = unknown(&why)) else {
                return Ok(true);
            };
            obstacle = match (&*task.state, status) {
                ("FAILED", _) if is_new => return Err(SqlError::new(format!("the view cannot run: {}", task.trace))),
                ("FAILED", _) if clock.monotonic() >= stale_until => {
                    Some(format!("The view has failed: {}", task.trace))
                }
                ("PAUSED" | "STOPPED", _) => {
                    Some("The view is paused. It keeps its rows until you RESUME it.".to_owned())
                }
                ("RUNNING", Err(ProgressError::Request(why))) => unknown(&why),
                _ => None,
            };
            Ok(obstacle.is_some())
        })?;
        if !has_ended {
            out.warn(&format!("The view has not read its sources within {WAIT_MAX:?}, and goes on with that. SHOW QUERIES has its lag."));
        }
        obstacle.iter().for_each(|obstacle| out.warn(obstacle));
        Ok(())
    }
}
