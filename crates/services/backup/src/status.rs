//! What a backup holds, and what its writers report to the cluster.

use crate::archive::Archive;
use crate::error::BackupError;
use crate::format::keys::KeyNeed;
use crate::format::state::{DeletedTopic, Incident, State};
use crate::settings::RETENTION_MS;
use ottla_client::{Client, TableError};
use ottla_host::BoxFuture;
use ottla_objects::Conditions;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// The compacted topic through which the writers report and share their work. A backup does not depend on its content.
pub const TOPIC: &str = "_ottla_backups";
/// The start of the groups in which writers keep their progress. A writer has rights on this name.
pub const GROUP_PREFIX: &str = "ottla-backup";
/// How the key of a report begins. The name of its writer follows.
pub(crate) const REPORT: &str = "report ";
/// The time between two reports of a writer.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// A writer that has not reported for so long is gone.
pub const SILENCE_MAX: Duration = Duration::from_secs(15);
/// What [`ConditionSupport::Ignored`] means for an operator.
pub const UNCONDITIONAL: &str = "The store ignores conditional writes (If-None-Match), so two writers could replace each \
    other's points. Run one writer only, or use a server that supports them.";
/// The items of each list that a report has.
const LISTED_MAX: usize = 50;

/// The state of one writer.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// Its name.
    pub writer: String,
    /// The location of its backup.
    pub location: String,
    /// When it has reported.
    pub time_ms: i64,
    /// Since when it runs without a failure. The writer with the lowest value takes the points.
    pub since_ms: i64,
    /// Its `ottla.backup.interval.ms`.
    pub interval_ms: i64,
    /// Its last failure, until it has completed a point.
    pub problem: Option<Problem>,
    /// The backup as this writer has last seen it.
    pub summary: Option<Summary>,
    /// The offsets that the point under way has to copy.
    pub offsets_due: u64,
    /// Those of them that are copied.
    pub offsets_done: u64,
    /// The bytes of the packs that it has filled since it started.
    pub copied_bytes: u64,
    /// Why objects that no point needs are still there.
    pub undeleted: Option<String>,
    /// Its `ottla.backup.retention.ms`.
    pub retention_ms: Option<i64>,
    /// Its `ottla.backup.topics`.
    pub selection: Option<String>,
    /// Why its reports do not reach the cluster.
    #[serde(skip)]
    pub unreported: Option<String>,
    /// Whether it saves the platform's topics for tiered storage.
    pub is_of_tier: bool,
    /// The pair for which it encrypts.
    pub key_pair: Option<String>,
    /// What its store does with a conditional put.
    pub conditions: ConditionSupport,
}

/// What a store does with the conditional put that commits a state.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConditionSupport {
    /// The writer has not probed the store.
    #[default]
    Unknown,
    /// Only one of two writers succeeds.
    Honoured,
    /// Both writers succeed.
    Ignored,
    /// No writer succeeds.
    Refused,
}

impl From<Conditions> for ConditionSupport {
    fn from(conditions: Conditions) -> ConditionSupport {
        match conditions {
            Conditions::Honoured => ConditionSupport::Honoured,
            Conditions::Ignored => ConditionSupport::Ignored,
            Conditions::Refused(_) => ConditionSupport::Refused,
        }
    }
}

/// A failure of a writer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Problem {
    /// The cause.
    pub text: String,
    /// Whether it can end without a person.
    pub is_retriable: bool,
}

/// The points of a backup.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// When the oldest point was complete.
    pub oldest_ms: i64,
    /// When the newest point was complete.
    pub newest_ms: i64,
    /// The newest point has all that was committed before this time. It advances without new points while nothing changes.
    pub current_ms: i64,
    /// How far back points are kept; negative for no limit.
    pub retention_ms: i64,
    /// The regular expressions of its topics; None for all.
    pub selection: Option<String>,
    /// The bytes of all packs.
    pub bytes: u64,
    /// The number of topics in the newest point.
    pub topics: usize,
    /// What the newest point lacks.
    pub lacks: Vec<String>,
    /// The topics that only earlier points have, oldest first.
    pub deleted: Vec<DeletedTopic>,
    /// The breaks in the copy, oldest first.
    pub incidents: Vec<Incident>,
    /// The key pairs that the backup has used.
    pub key_pairs: BTreeMap<String, KeyNeed>,
    /// Those that a kept point needs, and that the writer's settings lack.
    pub missing_key_pairs: Vec<String>,
}

/// A backup as `ottla backup --list` shows it.
pub struct Listing {
    /// Its points.
    pub summary: Summary,
    /// The topics of the newest point.
    pub topics: Vec<ListedTopic>,
    /// Why later states cannot be read.
    pub damage: Vec<BackupError>,
}

/// A topic of a point.
pub struct ListedTopic {
    /// Its name.
    pub name: String,
    /// The number of its partitions.
    pub partitions: usize,
    /// The offsets from their starts to their ends.
    pub offsets: i64,
}

impl Summary {
    pub(crate) fn of(state: &State) -> Option<Summary> {
        let point = state.point.as_ref()?;
        Some(Summary {
            oldest_ms: state.oldest_ms,
            newest_ms: point.completed_ms,
            current_ms: point.began_ms,
            retention_ms: state.retention_ms.unwrap_or(RETENTION_MS),
            selection: state.selection.clone(),
            bytes: state.packs.iter().map(|pack| pack.size).fold(0, u64::saturating_add),
            topics: point.topics.len(),
            lacks: point.lacks.clone(),
            deleted: state.deleted.clone(),
            incidents: state.incidents.clone(),
            key_pairs: state.key_needs(),
            missing_key_pairs: Vec::new(),
        })
    }

    /// Keeps the newest items of each list.
    pub(crate) fn shortened(mut self) -> Summary {
        self.lacks.truncate(LISTED_MAX);
        self.deleted.drain(..self.deleted.len().saturating_sub(LISTED_MAX));
        self.incidents.drain(..self.incidents.len().saturating_sub(LISTED_MAX));
        self
    }
}

/// Reads a backup from its store. Returns None until its first point is complete.
pub fn listing(archive: &Archive) -> BoxFuture<'_, Result<Option<Listing>, BackupError>> {
    Box::pin(async move {
        let loaded = archive.newest().await?;
        let topics = loaded.state.point.iter().flat_map(|point| &point.topics).map(|(name, topic)| ListedTopic {
            name: name.clone(),
            partitions: topic.spans.len(),
            offsets: topic.offsets(),
        });
        Ok(Summary::of(&loaded.state).map(|summary| Listing {
            summary,
            topics: topics.collect(),
            damage: loaded.damage,
        }))
    })
}

/// Reads the last report of each writer from [`TOPIC`], sorted by location.
pub fn reports(client: &Client) -> BoxFuture<'_, Result<Vec<Report>, TableError>> {
    Box::pin(async move {
        let rows = client.table(TOPIC).await?.rows::<Vec<u8>, Vec<u8>>().unwrap_or_default();
        let values = rows.iter().filter(|(key, _)| key.starts_with(REPORT.as_bytes())).map(|(_, value)| value);
        let mut reports: Vec<Report> = values.filter_map(|value| serde_json::from_slice(value).ok()).collect();
        reports.sort_unstable_by(|one, other| (&one.location, &one.writer).cmp(&(&other.location, &other.writer)));
        Ok(reports)
    })
}

/// Returns the newest summary among the reports of one location.
#[must_use]
pub fn newest_summary(reports: &[Report]) -> Option<&Summary> {
    reports.iter().filter_map(|report| report.summary.as_ref()).max_by_key(|summary| summary.current_ms)
}

/// Returns a time as `--until` takes it.
#[must_use]
pub fn time_text(time_ms: i64) -> String {
    jiff::Timestamp::from_millisecond(time_ms).map_or_else(|_| time_ms.to_string(), |time| format!("{time:.3}"))
}

/// Reads a time of RFC 3339, or one before `now_ms` such as `-2h` or `-1d12h`.
///
/// # Errors
/// It is neither. A time without its zone is refused, because a guess would restore another point.
pub fn parse_time(text: &str, now_ms: i64) -> Result<i64, String> {
    let text = text.trim();
    let relative = || {
        let span: jiff::Span = text.strip_prefix('-')?.parse().ok()?;
        let length = span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
        now_ms.checked_sub(i64::try_from(length.as_millis()).ok()?)
    };
    let absolute = text.parse().ok().map(jiff::Timestamp::as_millisecond);
    absolute
        .or_else(relative)
        .ok_or_else(|| format!("{text:?} is no time; write 2026-12-24T18:00:00Z with its zone, or -2h"))
}

#[cfg(test)]
mod tests {
    use super::{parse_time, time_text};

    #[test]
    fn time_needs_its_zone_or_a_minus() {
        let read = |text| parse_time(text, 200_000_000).ok();
        assert_eq!(
            ["-90s", "-1d1m", "1970-01-01 01:00:05+01:00"].map(read),
            [199_910_000, 113_540_000, 5000].map(Some)
        );
        assert_eq!(["2h", "2026-12-24T18:00:00", "-"].map(read), [None; 3]);
        assert_eq!(parse_time(&time_text(1_798_000_000_123), 0), Ok(1_798_000_000_123));
    }
}
