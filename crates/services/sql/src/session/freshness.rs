//! Tells the reader of a view or of a stored table what its rows lack, and how old they are.
//!
//! Connect knows at once whether a query has failed or is paused. But a reader may not reach Connect, and a killed worker leaves
//! the state `RUNNING` behind. So the query's offsets count too: its rows are old if an unread record or its clock has long waited.
//! Each request has a short timeout, so that the rows can be read during an outage.

use super::dispatch::SqlSession;
use crate::bare::ResultSink;
use crate::catalog::Relation;
use crate::define::{SqlCatalog, TopicCatalog};
use crate::error::{Checked, SqlError};
use crate::settings::{COMMIT_INTERVAL, STALE_ROWS};
use crate::stored::{StoredQuery, ViewStatus, group_of};
use crate::syntax::Statement;
use crate::syntax::tree::{RelationKind, StatementTree};
use ottla_client::admin::LogOffsets;
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, Committed, Offsets, RequestError, TopicPartition, Wait, pipelined};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// Rows are old after this time and one commit interval. An idle view needs five seconds to pass an aborted transaction.
const OLD_AFTER_MS: i64 = 8000;
/// A record may have an old timestamp although it is new. A running query commits such a record within these polls.
const POLLS_MAX: usize = 6;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The most partitions whose first unread record is fetched, and the bytes of each fetch.
const PARTITIONS_MAX: usize = 16;
const FETCH_BYTES: i32 = 16 << 10;
/// Stands for a time that is not known.
const LONG_AGO_MS: i64 = 0;

type GroupOffsets = BTreeMap<TopicPartition, Committed>;

/// Why the age of a query's rows is unknown.
#[derive(thiserror::Error, Debug)]
pub(super) enum ProgressError {
    #[error("{0}")]
    Request(#[from] RequestError),
    #[error("the brokers have not responded within {REQUEST_TIMEOUT:?}")]
    Timeout,
}

impl Statement<'_> {
    /// Returns whether it sets what a `SELECT` does with old rows.
    pub fn is_rule_for_stale_rows(&self) -> bool {
        matches!(&self.tree, StatementTree::Set { name, .. } if name == STALE_ROWS.name)
    }
}

impl ProgressError {
    fn is_denial(&self) -> bool {
        let denials = [ErrorCode::GROUP_AUTHORIZATION_FAILED, ErrorCode::TOPIC_AUTHORIZATION_FAILED].map(Some);
        matches!(self, ProgressError::Request(error) if denials.contains(&error.code()))
    }
}

impl SqlSession {
    /// Checks the views and tables among some sources, and all queries that feed those.
    pub(super) fn check_freshness(
        &self,
        sources: &[Relation],
        catalog: &SqlCatalog,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let is_strict = self.settings.is(&STALE_ROWS, "fail");
        for query in writers(sources, catalog).into_iter().filter(|query| !self.topics.was_healthy(&query.name)) {
            let mut gaps = Vec::new();
            let title = format!("{} {}", query.target.noun(), query.target.name);
            let staleness = self.group_offsets(query).and_then(|offsets| {
                let status = ViewStatus::of_offsets(&offsets).filter(|_| query.view.is_some());
                gaps.extend(status.iter().flat_map(omissions));
                self.staleness(query, &offsets)
            });
            gaps.iter().for_each(|gap| out.warn_of_flaw(&format!("The view {} {gap}.", query.target.name)));
            let complaint = match staleness {
                Ok(None) if gaps.is_empty() => {
                    self.topics.note_healthy(&query.name);
                    continue;
                }
                Ok(None) => continue,
                Ok(Some(complaint)) => complaint,
                // The right to read a table does not include the right to see its query.
                Err(why) if why.is_denial() && query.view.is_none() && !is_strict => continue,
                Err(why) => format!("may lack rows or have old rows, because its progress is unknown: {why}"),
            };
            if is_strict {
                let name = STALE_ROWS.name;
                return Err(SqlError::new(format!(
                    "the {title} {complaint}. To read its rows anyway, SET '{name}'='warn'"
                )));
            }
            out.warn(&format!("The {title} {complaint}."));
        }
        Ok(())
    }

    pub(super) fn group_offsets(&self, query: &StoredQuery) -> Result<GroupOffsets, ProgressError> {
        let client = &self.topics.client;
        self.in_time(async {
            match client.admin().describe(Offsets::of(group_of(&query.name))).await {
                Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(GroupOffsets::new()),
                offsets => offsets,
            }
        })
    }

    fn in_time<T>(&self, request: impl Future<Output = Result<T, RequestError>>) -> Result<T, ProgressError> {
        let response = self.topics.client.host().within(REQUEST_TIMEOUT, Box::pin(request)).wait();
        Ok(response.ok_or(ProgressError::Timeout)??)
    }

    /// Returns the rest of a sentence about a query, if its rows are not current.
    fn staleness(&self, query: &StoredQuery, offsets: &GroupOffsets) -> Result<Option<String>, ProgressError> {
        let halt = match self.connect.peek_state(&query.name).as_deref() {
            Some("FAILED") => Some("has failed"),
            Some("PAUSED" | "STOPPED") => Some("is paused"),
            Some("RUNNING") if query.view.is_none() => return Ok(None),
            Some(_) | None => None,
        };
        let (cause, since_ms) = match (halt, &query.view, ViewStatus::of_offsets(offsets)) {
            (Some(halt), ..) => (halt, self.incomplete_since_ms(query, offsets).unwrap_or(Some(LONG_AGO_MS))),
            (None, Some(_), None) => ("has not started yet, or has not run for a long time", Some(LONG_AGO_MS)),
            (None, Some(view), Some(status)) if status.computation != view.computation || !status.is_published => {
                return Ok(Some("is being computed, so its rows are earlier or incomplete ones".to_owned()));
            }
            (None, ..) => match self.behind_since_ms(query, offsets)? {
                None => return Ok(None),
                since_ms => ("has stopped or is behind", since_ms),
            },
        };
        let age = match since_ms {
            Some(..=LONG_AGO_MS) => "may be old".to_owned(),
            since_ms => format!("are {} old", age_text(since_ms.map_or(0, |it| self.topics.now_ms() - it))),
        };
        Ok(Some(format!("{cause}. Its rows {age}; SHOW QUERIES has its state")))
    }

    /// Returns since when a query's rows have been incomplete, if that is long ago.
    fn behind_since_ms(&self, query: &StoredQuery, first: &GroupOffsets) -> Result<Option<i64>, ProgressError> {
        let old_after_ms = OLD_AFTER_MS.saturating_add(query.settings.number(&COMMIT_INTERVAL));
        let old_ms = self.topics.now_ms().saturating_sub(old_after_ms);
        let since_ms = |offsets: &GroupOffsets| match ViewStatus::of_offsets(offsets) {
            Some(status) if status.current_ms > old_ms && status.due_ms.is_none_or(|due| due > old_ms) => Ok(None),
            Some(_) | None => self.incomplete_since_ms(query, offsets).map(|it| it.filter(|ms| *ms <= old_ms)),
        };
        let Some(first_ms) = since_ms(first)? else { return Ok(None) };
        for _ in 0..POLLS_MAX {
            self.topics.client.host().sleep(POLL_INTERVAL).wait();
            let offsets = self.group_offsets(query)?;
            if offsets != *first {
                // Only a view records when it was current. The timestamps of a table's sources may all be old.
                return if query.view.is_some() { since_ms(&offsets) } else { Ok(None) };
            }
        }
        Ok(Some(first_ms))
    }

    /// Returns the time of the first record or of the first move of the clock that a query's rows lack.
    fn incomplete_since_ms(&self, query: &StoredQuery, offsets: &GroupOffsets) -> Result<Option<i64>, ProgressError> {
        if offsets.is_empty() {
            let has_input = query.sources.iter().any(|source| self.topics.has_records(&source.topic).unwrap_or(true));
            return Ok(has_input.then_some(LONG_AGO_MS));
        }
        let ViewStatus { current_ms, due_ms, .. } = ViewStatus::of_offsets(offsets).unwrap_or_default();
        let unread_ms = self.in_time(first_unread_ms(&self.topics.client, offsets))?.map(|ms| ms.max(current_ms));
        Ok(unread_ms.into_iter().chain(due_ms.filter(|due| *due <= self.topics.now_ms())).min())
    }
}

/// Returns the queries that write the tables among some sources, and all queries before those in a chain.
fn writers<'a>(sources: &[Relation], catalog: &'a SqlCatalog) -> Vec<&'a StoredQuery> {
    let writing = |sources: &[Relation]| {
        let all = catalog.queries().map(|(_, query)| query);
        Vec::from_iter(all.filter(|query| sources.iter().any(|source| source.topic == query.target.topic)))
    };
    let mut open = writing(sources);
    open.retain(|query| query.target.kind == RelationKind::Table);
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    while let Some(query) = open.pop() {
        if seen.insert(&query.name) {
            open.extend(writing(&query.sources));
            found.push(query);
        }
    }
    found
}

fn omissions(ViewStatus { failed, skipped, is_published, .. }: &ViewStatus) -> Vec<String> {
    let of_rows = (failed.count > 0 && *is_published)
        .then(|| format!("leaves out rows that fail: {}. One of them: {}", failed.count, failed.reason));
    let of_records =
        (*skipped > 0 && *is_published).then(|| format!("has skipped records that it could not read: {skipped}"));
    of_rows.into_iter().chain(of_records).collect()
}

/// Returns the oldest timestamp of the records at a group's offsets. The records of open transactions count.
async fn first_unread_ms(client: &Client, offsets: &GroupOffsets) -> Result<Option<i64>, RequestError> {
    let mut unread = Vec::new();
    for (place, end) in client.admin().describe(LogOffsets::of(offsets.keys().cloned(), At::Latest)).await? {
        let range = offsets.get(&place).zip(end?).map(|(committed, end)| committed.offset..end.offset);
        unread.extend(range.filter(|range| !range.is_empty()).map(|range| (place, range)));
    }
    unread.truncate(PARTITIONS_MAX);
    let times = pipelined(unread.iter().map(|(place, range)| first_timestamp(client, place, range.clone()))).await;
    // The reader may lack the right to read the record, or retention may have deleted it.
    Ok(times.into_iter().filter_map(|time| time.unwrap_or(Some(LONG_AGO_MS))).min())
}

/// Returns None if the offsets have only markers of transactions.
async fn first_timestamp(
    client: &Client,
    place: &TopicPartition,
    mut offsets: Range<i64>,
) -> Result<Option<i64>, ottla_connector::Fault> {
    while !offsets.is_empty() {
        let range = ReadRange { offsets: offsets.clone(), bytes_max: FETCH_BYTES, is_committed: false };
        let batches = client.read_range(place, &range).await?;
        let reached = batches.reached;
        for batch in batches {
            if let Some(record) = batch?.records().find(|record| offsets.contains(&record.offset)) {
                return Ok(Some(record.timestamp));
            }
        }
        offsets.start = reached.max(offsets.start + 1);
    }
    Ok(None)
}

fn age_text(ms: i64) -> String {
    match ms.max(0) / 1000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
