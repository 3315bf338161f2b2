//! Decides how far the copies of a partition are behind.
//!
//! No request shows where the active segment begins. So a backlog is a lower bound: what is not copied, less one whole
//! segment and the configured lag, or else a copy that has started and not finished.

use ottla_host::WallClock;

/// Copies keep up if they have moved as much as the backlog within this time.
const RECENT_MS: i64 = 120_000;
/// A copy that has not finished after this time lags.
const COPY_MS: i64 = 300_000;
/// The value of a local retention that stands for the total one.
const AS_TOTAL: i64 = -2;
/// The value of a lag that stands for the local retention.
const AS_LOCAL: i64 = -1;

/// When the segments of a tiered topic are due to be copied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    /// False with `remote.log.copy.disable`.
    pub copies: bool,
    /// The most bytes of a partition that may be uncopied although no copy is due. None if no size limits them.
    pub slack: Option<i64>,
    /// `segment.bytes`.
    pub segment_bytes: i64,
}

/// A partition on its leader.
#[derive(Clone, Copy, Default, Debug)]
pub struct Log {
    /// The first offset on the disk.
    pub local_start: i64,
    /// The offset after the last copied record, or 0.
    pub copied_end: i64,
    /// The first offset of the oldest open transaction, or the end.
    pub stable: i64,
    /// The offset after the last record.
    pub end: i64,
    /// Bytes on the disk, if the leader tells them.
    pub bytes: Option<i64>,
}

/// A copy of a segment, as the metadata topic describes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RemoteSegment {
    /// Its first offset.
    pub start: i64,
    /// The offset after its last record.
    pub end: i64,
    /// Its size before compression.
    pub bytes: i64,
    /// The largest timestamp of its records.
    pub max_timestamp: i64,
    /// Whether the copy has finished.
    pub is_finished: bool,
    /// When the copy finished, or else when it started.
    pub at: WallClock,
}

/// How the copies of a partition stand. None is unknown.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Standing {
    /// Bytes of the finished copies.
    pub remote_bytes: Option<i64>,
    /// When the newest copy finished. Also None if the store has none.
    pub last_copy: Option<WallClock>,
    /// At least so many bytes are due to be copied.
    pub backlog: Option<i64>,
    /// Whether the backlog is more than the copies of a healthy cluster leave.
    pub lags: bool,
}

impl Rules {
    /// The settings of a topic that [`Rules::of`] reads.
    pub const SETTINGS: [&str; 9] = [
        "remote.storage.enable",
        "remote.log.copy.disable",
        "segment.bytes",
        "remote.copy.lag.bytes",
        "remote.copy.lag.ms",
        "local.retention.bytes",
        "local.retention.ms",
        "retention.bytes",
        "retention.ms",
    ];

    /// Returns None if the topic is not tiered. Brokers without the settings of a lag (KIP-1241) copy at once.
    pub fn of<'a>(setting: impl Fn(&str) -> Option<&'a str>) -> Option<Rules> {
        let is_on = |name: &str| setting(name).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"));
        let number = |name: &str| setting(name).and_then(|text| text.trim().parse::<i64>().ok());
        let lag = |unit: &str| {
            let local = number(&format!("local.retention.{unit}")).filter(|local| *local != AS_TOTAL);
            match number(&format!("remote.copy.lag.{unit}")).unwrap_or(0) {
                AS_LOCAL => local.or_else(|| number(&format!("retention.{unit}"))).filter(|limit| *limit >= 0),
                lag => Some(lag),
            }
        };
        let segment_bytes = number("segment.bytes").unwrap_or(i32::MAX.into());
        let lag_bytes = if lag("ms") == Some(0) { Some(0) } else { lag("bytes") };
        let slack = lag_bytes.map(|lag| lag.saturating_add(segment_bytes));
        is_on("remote.storage.enable").then_some(Rules {
            copies: !is_on("remote.log.copy.disable"),
            slack,
            segment_bytes,
        })
    }
}

impl Standing {
    /// Assesses a partition. `segments` are sorted by start, and None if the metadata topic was not read.
    #[must_use]
    pub fn of(log: Option<Log>, rules: Rules, segments: Option<&[RemoteSegment]>, now: WallClock) -> Standing {
        let finished = || segments.unwrap_or_default().iter().filter(|segment| segment.is_finished);
        let age = |segment: &RemoteSegment| now.0.saturating_sub(segment.at.0);
        let stored = Standing {
            remote_bytes: segments.map(|_| finished().map(|segment| segment.bytes).sum()),
            last_copy: finished().map(|segment| segment.at).max(),
            backlog: (!rules.copies).then_some(0),
            lags: false,
        };
        let Some(log) = log.filter(|_| rules.copies) else { return stored };
        // The metadata may be newer than the offsets. A finished copy also outdates the attempts before it.
        let copied_end = finished().map(|segment| segment.end).fold(log.copied_end.max(log.local_start), i64::max);
        let started = || segments.unwrap_or_default().iter().filter(|it| it.end > copied_end && it.end <= log.end);
        let beyond_slack = uncopied(log, segments).map(|bytes| rules.slack.map_or(0, |slack| (bytes - slack).max(0)));
        let backlog = beyond_slack.max(started().map(|segment| segment.bytes).max());
        let recent: i64 = finished().filter(|segment| age(segment) < RECENT_MS).map(|segment| segment.bytes).sum();
        let is_piling = beyond_slack.is_some_and(|bytes| bytes >= rules.segment_bytes && bytes > recent);
        Standing { backlog, lags: is_piling || started().any(|segment| age(segment) >= COPY_MS), ..stored }
    }
}

/// Returns the local bytes before the first open transaction that no finished copy has.
fn uncopied(log: Log, segments: Option<&[RemoteSegment]>) -> Option<i64> {
    let from = log.copied_end.max(log.local_start);
    if from >= log.stable {
        return Some(0);
    }
    let mut bytes = log.bytes?.max(0);
    let mut reached = log.local_start;
    let segments = if from > reached { segments? } else { segments.unwrap_or_default() };
    for segment in segments.iter().filter(|segment| segment.is_finished) {
        if segment.end > reached {
            // Segments overlap if replicas have rolled at different offsets.
            bytes -= share(segment.bytes, segment.end - reached.max(segment.start), segment.end - segment.start);
            reached = segment.end;
        }
    }
    (reached >= from).then(|| share(bytes.max(0), log.stable - reached, log.end - reached))
}

/// Returns `part` of `whole` parts of an amount.
fn share(amount: i64, part: i64, whole: i64) -> i64 {
    let whole = whole.max(1);
    (i128::from(amount) * i128::from(part.clamp(0, whole)) / i128::from(whole)) as i64
}

/// Estimates the timestamp at a remote offset without a download. In the oldest segment, it is that of the newest record.
#[must_use]
pub fn time_at(segments: &[RemoteSegment], offset: i64) -> Option<i64> {
    let finished = || segments.iter().filter(|segment| segment.is_finished && segment.max_timestamp > 0);
    let holder = finished().find(|segment| (segment.start..segment.end).contains(&offset))?;
    let before = finished().rfind(|segment| segment.end <= holder.start).unwrap_or(holder).max_timestamp;
    Some(before + share(holder.max_timestamp - before, offset - holder.start + 1, holder.end - holder.start))
}

/// Returns the time until a disk is full, or None if it does not fill.
#[must_use]
pub fn seconds_until_full(free_bytes: i64, bytes_per_second: f64) -> Option<u64> {
    (bytes_per_second > 0.0).then(|| (free_bytes as f64 / bytes_per_second) as u64)
}
