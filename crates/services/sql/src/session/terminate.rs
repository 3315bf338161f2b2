//! Ends a stored query: deletes its connector, and then its group and its internal topics. Their names have the query's random one.

use super::catalog_topic::CatalogSnapshot;
use super::dispatch::SqlSession;
use crate::bare::ResultSink;
use crate::error::{Checked, SqlError};
use crate::stored::{StoredQuery, group_of};
use ottla_client::Wait;
use ottla_client::admin::{Group, Members, Operation};
use ottla_net::http::Method;
use ottla_wire::ErrorCode;
use std::time::Duration;

/// The wait for the other tasks of a query that has failed to leave their group.
const FAILED_WAIT_MAX: Duration = Duration::from_secs(2);

impl SqlSession {
    pub(super) fn terminate(
        &self,
        query: &StoredQuery,
        snapshot: &mut CatalogSnapshot,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let group = group_of(&query.name);
        // A login that may not describe these topics would not find them, and nobody would ever delete them.
        for topic in query.changelogs(self.topics.schemas.clone())? {
            if self.topics.describe(&topic)?.is_some() {
                self.topics.check_right(&topic, Operation::Delete)?;
            }
        }
        // A task that has failed does not leave its group.
        let has_failed = self.connect.state(&query.name)?.state == "FAILED";
        self.connect.call(Method::DELETE, &query.name, "", None)?;
        let emptied = self.empty_group(&group, has_failed);
        if query.view.is_none() {
            self.topics.keep_ended(snapshot, query, out)?;
        }
        if let Err(why) = emptied.and_then(|()| self.delete_state(&group)) {
            out.warn(&format!("The query has ended, but its group {group} and the topics that begin with that name may be left: {why}."));
        }
        Ok(())
    }

    fn empty_group(&self, group: &str, has_failed: bool) -> Checked<()> {
        let (admin, clock) = (self.topics.client.admin(), &self.topics.client.host().clock);
        let members = || match admin.describe(Group::named(group)).wait() {
            Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(Vec::new()),
            described => described.map(|group| group.members),
        };
        let deadline = clock.monotonic() + FAILED_WAIT_MAX;
        self.topics.wait_until(|| Ok(has_failed && clock.monotonic() >= deadline || members()?.is_empty()))?;
        if !members()?.is_empty() {
            admin.delete(members()?.iter().fold(Members::of(group), Members::with)).wait()?;
        }
        Ok(())
    }

    fn delete_state(&self, group: &str) -> Checked<()> {
        let is_internal = |topic: &&String| topic.strip_prefix(group).is_some_and(|rest| rest.starts_with('-'));
        self.topics.names()?.iter().filter(is_internal).try_for_each(|topic| self.topics.delete(topic))?;
        match self.topics.client.admin().delete(Group::named(group)).wait() {
            Err(error) if error.code() != Some(ErrorCode::GROUP_ID_NOT_FOUND) => Err(SqlError::from(error)),
            _ => Ok(()),
        }
    }
}
