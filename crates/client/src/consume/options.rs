//! The settings of a consumer, read once.

use super::positions::start;
use super::{Start, StartError};
use crate::config::{Settings, client, consumer};
use crate::group::{Assignor, MemberSettings, Protocol, Strategy};
use ottla_host::setting::Setting;
use ottla_wire::batch::INFLATED_BYTES_MAX;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How records are fetched and committed; each field is the setting of nearly the same name.
#[derive(Clone, Debug)]
pub(super) struct Options {
    /// `auto.offset.reset`; None for an error.
    pub(super) reset: Option<Start>,
    /// The same for single topics.
    pub(super) resets: BTreeMap<String, Option<Start>>,
    /// `isolation.level=read_committed`.
    pub(super) is_committed: bool,
    pub(super) records_max: usize,
    /// Largest decompressed record: `fetch.max.bytes`, but at least 64 MiB.
    pub(super) record_bytes_max: usize,
    pub(super) fetch_min_bytes: i32,
    pub(super) fetch_max_bytes: i32,
    pub(super) partition_bytes: i32,
    pub(super) fetch_wait: Duration,
    /// Replaces `fetch_wait` while no records come.
    pub(super) idle_wait: Option<Duration>,
    /// The pause after a fetch that has reached the ends of its partitions.
    pub(super) fetch_pause: Option<Duration>,
    /// The most fetched bytes that wait, in paused partitions too.
    pub(super) ahead_bytes: Option<usize>,
    pub(super) rack: String,
    pub(super) metadata_age_max: Duration,
    /// `auto.commit.interval.ms`; None without automatic commits.
    pub(super) commit_interval: Option<Duration>,
    pub(super) creates_topics: bool,
    pub(super) excludes_internal: bool,
}

impl Options {
    pub(super) fn read(settings: &Settings) -> Result<Options, StartError> {
        let bytes = |row: &Setting| i32::try_from(settings.number(row)).unwrap_or(i32::MAX);
        let commits = settings.flag(&consumer::ENABLE_AUTO_COMMIT);
        Ok(Options {
            reset: start::reset(&settings.text(&consumer::AUTO_OFFSET_RESET)).map_err(StartError::Conflict)?,
            resets: BTreeMap::new(),
            is_committed: settings.text(&consumer::ISOLATION_LEVEL) == "read_committed",
            records_max: settings.bytes(&consumer::MAX_POLL_RECORDS).max(1),
            record_bytes_max: settings.bytes(&consumer::FETCH_MAX_BYTES).max(INFLATED_BYTES_MAX),
            fetch_min_bytes: bytes(&consumer::FETCH_MIN_BYTES),
            fetch_max_bytes: bytes(&consumer::FETCH_MAX_BYTES),
            partition_bytes: bytes(&consumer::MAX_PARTITION_FETCH_BYTES),
            fetch_wait: settings.ms(&consumer::FETCH_MAX_WAIT_MS),
            idle_wait: None,
            fetch_pause: None,
            ahead_bytes: None,
            rack: settings.text(&client::CLIENT_RACK),
            metadata_age_max: settings.ms(&client::METADATA_MAX_AGE_MS),
            commit_interval: commits.then(|| settings.ms(&consumer::AUTO_COMMIT_INTERVAL_MS)),
            creates_topics: settings.flag(&consumer::ALLOW_AUTO_CREATE_TOPICS),
            excludes_internal: settings.flag(&consumer::EXCLUDE_INTERNAL_TOPICS),
        })
    }
}

/// Reads how a member of `group` takes part. An assignor of the caller's own replaces those of the settings.
pub(super) fn member(
    settings: &Settings,
    group: &str,
    own: Vec<Arc<dyn Assignor>>,
) -> Result<MemberSettings, StartError> {
    let text = |row: &Setting| Some(settings.text(row)).filter(|text| !text.is_empty());
    let classic_only =
        [&consumer::PARTITION_ASSIGNMENT_STRATEGY, &consumer::SESSION_TIMEOUT_MS, &consumer::HEARTBEAT_INTERVAL_MS];
    let classic = classic_only.into_iter().find(|row| settings.is_given(row));
    let is_consumer = settings.text(&consumer::GROUP_PROTOCOL).eq_ignore_ascii_case("consumer");
    let conflict = |name: &str, protocol: &str| {
        StartError::Conflict(format!("{name} cannot be set when group.protocol={protocol}"))
    };
    let protocol = match (settings.is_given(&consumer::GROUP_PROTOCOL), is_consumer) {
        (true, true) if !own.is_empty() => return Err(conflict("an assignor of one's own", "CONSUMER")),
        (true, true) => match classic {
            Some(row) => return Err(conflict(row.name, "CONSUMER")),
            None => Protocol::Consumer,
        },
        (true, false) if settings.is_given(&consumer::GROUP_REMOTE_ASSIGNOR) => {
            return Err(conflict(consumer::GROUP_REMOTE_ASSIGNOR.name, "CLASSIC"));
        }
        (true, false) => Protocol::Classic,
        // No setting is ignored, so that one of the classic protocol alone selects it.
        (false, _) if classic.is_some() || !own.is_empty() => Protocol::Classic,
        (false, _) => Protocol::Newest,
    };
    let session_timeout = settings.ms(&consumer::SESSION_TIMEOUT_MS);
    let heartbeat_interval = settings.ms(&consumer::HEARTBEAT_INTERVAL_MS);
    if protocol == Protocol::Classic && heartbeat_interval >= session_timeout {
        return Err(StartError::Conflict(format!(
            "heartbeat.interval.ms={} must be lower than session.timeout.ms={}: the coordinator would end the session first",
            heartbeat_interval.as_millis(),
            session_timeout.as_millis()
        )));
    }
    Ok(MemberSettings {
        group: group.to_owned(),
        instance: text(&consumer::GROUP_INSTANCE_ID),
        rack: text(&client::CLIENT_RACK),
        protocol,
        remote_assignor: text(&consumer::GROUP_REMOTE_ASSIGNOR),
        session_timeout,
        heartbeat_interval,
        poll_interval: settings.ms(&consumer::MAX_POLL_INTERVAL_MS),
        assignors: if own.is_empty() { assignors(settings)? } else { own },
        streams: None,
    })
}

fn assignors(settings: &Settings) -> Result<Vec<Arc<dyn Assignor>>, StartError> {
    let name = consumer::PARTITION_ASSIGNMENT_STRATEGY.name;
    let there = || Strategy::classes().join(", ");
    match Strategy::parse(&settings.list(&consumer::PARTITION_ASSIGNMENT_STRATEGY).join(",")) {
        Ok(strategies) if strategies.is_empty() => {
            Err(StartError::Conflict(format!("{name} names no class; there are {}", there())))
        }
        Ok(strategies) => Ok(strategies.into_iter().map(|one| Arc::new(one) as Arc<dyn Assignor>).collect()),
        Err(class) => Err(StartError::Conflict(format!(
            "{name}: the class {class} is not there; there are {}. group.protocol=consumer lets the broker share the partitions.",
            there()
        ))),
    }
}
