//! What a session does for materialized views beyond other stored queries: it waits for their rows, and reports what those lack.

use super::dispatch::SqlSession;
use super::topics::WAIT_MAX;
use crate::bare::ResultSink;
use crate::catalog::Relation;
use crate::define::{Definition, SqlCatalog};
use crate::error::{Checked, SqlError, UnknownName};
use crate::expression::NameUses;
use crate::stored::{StoredQuery, ViewDefinition, ViewStatus, group_of};
use ottla_client::{Offsets, RequestError, Wait};
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;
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

    fn view_status(&self, query: &StoredQuery) -> Result<Option<ViewStatus>, RequestError> {
        match self.topics.client.admin().describe(Offsets::of(group_of(&query.name))).wait() {
            Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(None),
            offsets => Ok(ViewStatus::of_offsets(&offsets?)),
        }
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
            let status = self.view_status(query);
            if status
                .as_ref()
                .is_ok_and(|it| it.as_ref().is_some_and(|it| it.is_published && it.computation == view.computation))
            {
                return Ok(true);
            }
            let task = self.connect.state(&query.name)?;
            obstacle = match (&*task.state, status) {
                ("FAILED", _) if is_new => return Err(SqlError::new(format!("the view cannot run: {}", task.trace))),
                ("FAILED", _) if clock.monotonic() >= stale_until => {
                    Some(format!("The view has failed: {}", task.trace))
                }
                ("PAUSED" | "STOPPED", _) => {
                    Some("The view is paused. It keeps its rows until you RESUME it.".to_owned())
                }
                ("RUNNING", Err(why)) => Some(format!("It is unknown whether the view has its rows yet: {why}.")),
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

    /// Says what the views among some sources lack, and the views that those read.
    pub(super) fn warn_of_views(&self, mut sources: Vec<Relation>, catalog: &SqlCatalog, out: &mut dyn ResultSink) {
        let mut seen = BTreeSet::new();
        while let Some(Relation { name, is_view, .. }) = sources.pop() {
            let query = catalog.exact(&name).ok().flatten().and_then(|entry| entry.query.as_ref());
            let Some((query, view)) = query.and_then(|query| Some((query, query.view.as_ref()?))) else { continue };
            if is_view && seen.insert(name.clone()) {
                sources.extend(query.sources.iter().cloned());
                match self.view_status(query) {
                    Ok(status) => {
                        gaps(status, view).iter().for_each(|gap| out.warn(&format!("The view {name} {gap}.")))
                    }
                    Err(why) => out.warn(&format!("It is unknown whether the view {name} leaves out rows: {why}.")),
                }
            }
        }
    }
}

fn gaps(status: Option<ViewStatus>, view: &ViewDefinition) -> Vec<String> {
    let Some(ViewStatus { computation, is_published, failed, skipped }) = status else {
        return vec!["has not started yet, or has not run for a long time; SHOW QUERIES has its state".to_owned()];
    };
    if computation != view.computation || !is_published {
        return vec!["is being computed, and has its earlier rows until then".to_owned()];
    }
    let of_rows = (failed.count > 0).then(|| {
        format!("leaves out rows for which an expression fails: {}. One of them: {}", failed.count, failed.reason)
    });
    of_rows
        .into_iter()
        .chain((skipped > 0).then(|| format!("has skipped records that it could not read: {skipped}")))
        .collect()
}
