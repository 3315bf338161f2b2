//! The settings of an application, by Kafka's names.

mod clients;
mod java;
mod memory;

pub(super) use clients::{Clients, Role};

use super::engine::{Extractor, Idling};
use super::error::StreamsError;
use super::progress::ProgressRule;
use super::time::TimeModel;
use super::topics::integrity::CheckLevel;
use super::topics::{TaskId, TopicSettings};
use ottla_client::config::consumer::MAX_POLL_INTERVAL_MS;
use ottla_client::config::producer::TRANSACTION_TIMEOUT_MS;
use ottla_host::CollectTree;
use ottla_host::properties;
use ottla_host::setting::{Fault, Kind, Setting, Valid, Value};
use ottla_host::text::decode_properties;
use ottla_net::http::ALLOWED_HOSTS;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

const NUM_STREAM_THREADS: Setting = Setting::new("num.stream.threads", Kind::Int, "1")
    .valid(Valid::AtLeast(1))
    .doc("Threads that process records. Each is a member of the group and has tasks of its own.");
const COMMIT_INTERVAL_MS: Setting = Setting::new("commit.interval.ms", Kind::Long, "30000")
    .valid(Valid::AtLeast(0))
    .doc("Time between two commits. With exactly_once_v2, it is 100 if it is not set.");
const COMMIT_BACKLOG_MS: Setting = Setting::new("ottla.commit.backlog.ms", Kind::Long, "0").valid(Valid::AtLeast(0)).doc(
    "Time between two commits while a thread is more than 10,000 records behind, if that is longer than commit.interval.ms. The caches then save more writes.",
);
const PROCESSING_GUARANTEE: Setting = Setting::new("processing.guarantee", Kind::String, "at_least_once")
    .valid(Valid::OneOf(&["at_least_once", EXACTLY_ONCE]))
    .doc("How often a record counts after a failure: at least once or exactly once.");
const CACHE_MAX_BYTES: Setting = Setting::new("statestore.cache.max.bytes", Kind::Long, "10485760")
    .valid(Valid::AtLeast(0))
    .doc(
        "Memory of all threads for changed rows that wait for a commit, and for rows that were used lately. Changes beyond it are handed on early; with 0, each one is.",
    );
const REPLICATION_FACTOR: Setting = Setting::new("replication.factor", Kind::Int, "-1")
    .doc("Replicas of the application's own topics; -1 is the default of the brokers.");
const DEAD_LETTERS: Setting = Setting::new("errors.dead.letter.queue.topic.name", Kind::String, "")
    .doc("Topic for records that cannot be processed (KIP-1034).");
const BUFFERED_RECORDS: Setting = Setting::new("buffered.records.per.partition", Kind::Int, "1000")
    .valid(Valid::AtLeast(1))
    .doc("Records of a partition that may wait before it is paused.");

const STATE_DIR: Setting = Setting::new("state.dir", Kind::String, "/tmp/kafka-streams").doc(
    "Directory for state. Each application has a folder in it. Instances on one machine need different directories.",
);
const UNCOMMITTED_MAX_BYTES: Setting = Setting::new("statestore.uncommitted.max.bytes", Kind::Long, "67108864")
    .valid(Valid::AtLeast(1))
    .doc("Changes of state that may wait in memory for a commit, for all threads together. More of them commit early.");

const HTTP_LISTENER: Setting = Setting::new("ottla.http.listener", Kind::String, "")
    .doc("Address of /topology.svg, /tasks, /stores, /metrics and /ready, such as 127.0.0.1:7070; empty for none.");
const HTTP_TOKEN: Setting = Setting::new("ottla.http.token", Kind::Password, "")
    .doc("What requests to the HTTP port have to know. Addresses that other machines reach need it.");
const APPLICATION_SERVER: Setting = Setting::new("application.server", Kind::String, "").doc(
    "Host and port at which other programs reach this instance. All instances know it, and with it who has a key. Without it, it is the address of the HTTP port.",
);

const PURGE_INTERVAL_MS: Setting = Setting::new("repartition.purge.interval.ms", Kind::Long, "30000")
    .valid(Valid::AtLeast(0))
    .doc("Time between two deletions of processed records in repartition topics.");
const CLEANUP_DELAY_MS: Setting = Setting::new("state.cleanup.delay.ms", Kind::Long, "600000")
    .valid(Valid::AtLeast(0))
    .doc("Time after which the state of a task that has moved to another instance is deleted.");

const NUM_STANDBY_REPLICAS: Setting = Setting::new("num.standby.replicas", Kind::Int, "0")
    .valid(Valid::AtLeast(0))
    .doc("Instances that keep a copy of the state of each task, so that one of them can go on with it at once.");

const TOPOLOGY_CHANGED: Setting = Setting::new("topology.changed", Kind::String, REFUSE)
    .valid(Valid::OneOf(&[REFUSE, ACCEPT]))
    .doc("Whether a new store may begin empty although there is the state of a store that the topology no longer has.");
const REFUSE: &str = "refuse";
const ACCEPT: &str = "accept";

const ACCEPTABLE_RECOVERY_LAG: Setting = Setting::new("acceptable.recovery.lag", Kind::Long, "10000")
    .valid(Valid::AtLeast(0))
    .doc("Records that the state of an instance may be behind the changelog topics when a task moves to it.");
const MAX_WARMUP_REPLICAS: Setting = Setting::new("max.warmup.replicas", Kind::Int, "2")
    .valid(Valid::AtLeast(1))
    .doc("Tasks whose state is built up on another instance at the same time, so that they can move there.");
const PROBING_INTERVAL_MS: Setting = Setting::new("probing.rebalance.interval.ms", Kind::Long, "600000")
    .valid(Valid::AtLeast(1))
    .doc("Time between two looks at whether tasks can move to instances that build up their state.");

const GROUP_PROTOCOL: Setting = Setting::new("group.protocol", Kind::String, "classic")
    .doc("Who assigns the tasks: a member with classic, the broker with streams (KIP-1071).");
/// Prefix of the tags by which the broker spreads standby tasks.
const TAG: &str = "client.tag.";

const MAX_TASK_IDLE_MS: Setting = Setting::new("max.task.idle.ms", Kind::Long, "0").valid(Valid::AtLeast(-1)).doc(
    "Time that a task with several inputs waits for records of one that is read to its end. With 0 it waits only for records that the broker has, with -1 not even for these.",
);

const TASK_SKEW_MAX_MS: Setting = Setting::new("ottla.task.skew.max.ms", Kind::Long, "-1").valid(Valid::AtLeast(-1)).doc(
    "Time by which the records of one task may be ahead of those that wait for another task of its thread. With -1, tasks run independently.",
);
const TIME_MODEL: Setting = Setting::new("ottla.time.model", Kind::String, "kafka")
    .valid(Valid::OneOf(&["kafka", "watermarks", "ordered"]))
    .doc("With watermarks, windows and joins do not depend on the timing of tasks. With ordered, no store does.");
const TIME_IDLE_MS: Setting = Setting::new("ottla.time.idle.ms", Kind::Long, "2000")
    .valid(Valid::Between(0, i32::MAX as i64))
    .doc("Time after which a partition that is read to its end, and whose time does not rise, no longer holds watermarks back.");
const EMIT_INTERVAL_MS: Setting = Setting::new("ottla.emit.interval.ms", Kind::Long, "1000").valid(Valid::AtLeast(0)).doc(
    "Least time between two searches of a task for closed windows and for records without a partner. Only a new record starts a search.",
);
const TOPICS_CHECK: Setting = Setting::new("ottla.topics.check", Kind::String, "auto").valid(Valid::OneOf(CheckLevel::NAMES)).doc(
    "Which losses stop the application. With state, those of its internal topics and of the sources that they depend on. With topics, also those of any source or result. With records, also unread records that retention has deleted. The value auto means state with exactly_once_v2, and otherwise off.",
);
const PROGRESS_TOPIC: Setting = Setting::new("ottla.progress.topic", Kind::String, "off").valid(Valid::OneOf(ProgressRule::NAMES)).doc(
    "Whether each commit also goes to a compacted topic, from which tasks go on when the group's offsets have expired. With optional, the application also runs if that topic cannot be created. It needs ottla.topics.check.",
);
const TABLE_LEAD_MS: Setting = Setting::new("ottla.time.table.lead.ms", Kind::Long, "0").valid(Valid::AtLeast(0)).doc(
    "With watermarks, the rows of tables are processed so much earlier than the rows of streams with the same stamp. Reset the application to change it.",
);
const TASK_TIMEOUT_MS: Setting = Setting::new("task.timeout.ms", Kind::Long, "300000").valid(Valid::AtLeast(0)).doc(
    "Time that tasks keep trying after a request has timed out. With exactly_once_v2, they try without end if it is not set.",
);
const START_TIMEOUT_MS: Setting = Setting::new("ottla.start.timeout.ms", Kind::Long, "-1")
    .valid(Valid::AtLeast(-1))
    .doc("Time that the start waits for brokers that are not up; -1 waits without end.");
const CACHE_MAX_BYTES_BUFFERING: Setting = Setting::new("cache.max.bytes.buffering", Kind::Long, "10485760")
    .valid(Valid::AtLeast(0))
    .doc("Older name of statestore.cache.max.bytes, which wins if both are set.");
const ADDITIONAL_RETENTION_MS: Setting =
    Setting::new("windowstore.changelog.additional.retention.ms", Kind::Long, "86400000")
        .doc("Time for which a changelog topic keeps windows longer than their store does.");
const GROUP_WRITE_ACCESS: Setting = Setting::new("allow.os.group.write.access", Kind::Boolean, "false")
    .doc("Whether the group of the state directory may write to it.");
const QUERY_ISOLATION: Setting =
    Setting::new("default.interactive.query.isolation.level", Kind::String, "READ_UNCOMMITTED")
        .valid(Valid::OneOf(&["READ_UNCOMMITTED", "READ_COMMITTED", "read_uncommitted", "read_committed"]))
        .doc("Whether Running::store returns the newest rows or those of the last commit.");

/// Value of `processing.guarantee`.
pub(super) const EXACTLY_ONCE: &str = "exactly_once_v2";
const EXACTLY_ONCE_COMMIT_MS: i64 = 100;

/// Settings that only the application itself has.
const OWN: &[Setting] = &[
    GROUP_PROTOCOL,
    TASK_TIMEOUT_MS,
    START_TIMEOUT_MS,
    CACHE_MAX_BYTES_BUFFERING,
    ADDITIONAL_RETENTION_MS,
    GROUP_WRITE_ACCESS,
    QUERY_ISOLATION,
    TOPOLOGY_CHANGED,
    TOPICS_CHECK,
    PROGRESS_TOPIC,
    ACCEPTABLE_RECOVERY_LAG,
    MAX_WARMUP_REPLICAS,
    PROBING_INTERVAL_MS,
    MAX_TASK_IDLE_MS,
    TASK_SKEW_MAX_MS,
    TIME_MODEL,
    TIME_IDLE_MS,
    TABLE_LEAD_MS,
    EMIT_INTERVAL_MS,
    NUM_STANDBY_REPLICAS,
    PURGE_INTERVAL_MS,
    CLEANUP_DELAY_MS,
    HTTP_LISTENER,
    HTTP_TOKEN,
    ALLOWED_HOSTS,
    APPLICATION_SERVER,
    NUM_STREAM_THREADS,
    COMMIT_INTERVAL_MS,
    COMMIT_BACKLOG_MS,
    PROCESSING_GUARANTEE,
    CACHE_MAX_BYTES,
    REPLICATION_FACTOR,
    DEAD_LETTERS,
    BUFFERED_RECORDS,
    STATE_DIR,
    UNCOMMITTED_MAX_BYTES,
    memory::MEMORY_BYTES,
];

/// Names and values as they were given.
#[derive(Clone, Default)]
pub(super) struct Given(pub(super) BTreeMap<String, String>);

/// `group.protocol`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    Classic,
    Streams,
}

/// Checked settings.
#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) threads: i64,
    pub(super) protocol: Protocol,
    pub(super) tags: BTreeMap<String, String>,
    pub(super) is_exactly_once: bool,
    pub(super) commit_interval: Duration,
    pub(super) backlog_interval: Duration,
    /// Time without a commit or a poll after which a worker loses its transaction or its membership.
    pub(super) stall_max: Duration,
    /// `Duration::MAX` if tasks wait for brokers without end.
    pub(super) task_timeout: Duration,
    /// `Duration::MAX` if the start waits for brokers without end.
    pub(super) start_timeout: Duration,
    pub(super) extractor: Extractor,
    pub(super) topics: TopicSettings,
    pub(super) is_group_writable: bool,
    pub(super) queries_committed: bool,
    /// Memory of the caches of one worker.
    pub(super) cache_bytes_max: usize,
    pub(super) idling: Idling,
    /// None if tasks run independently of each other.
    pub(super) skew_max_ms: Option<i64>,
    pub(super) time_model: TimeModel,
    pub(super) time_idle_ms: i64,
    pub(super) table_lead_ms: i64,
    pub(super) emit_interval_ms: i64,
    pub(super) replication: i16,
    /// Whether a new store may begin empty beside the state of an unknown one.
    pub(super) accepts_change: bool,
    pub(super) dead_letters: Option<String>,
    pub(super) buffered: usize,
    pub(super) standbys: usize,
    /// Records that an instance may lack to get a task at once.
    pub(super) acceptable_lag: i64,
    pub(super) warmups: usize,
    pub(super) probing_interval: Duration,
    pub(super) purge_interval: Duration,
    pub(super) cleanup_delay: Duration,
    /// Address of the HTTP port.
    pub(super) http: Option<String>,
    pub(super) http_token: String,
    /// `ottla.allowed.hosts`, with commas between them.
    pub(super) http_hosts: String,
    pub(super) state_dir: PathBuf,
    pub(super) server: String,
    /// Bytes of changed rows at which a worker commits early.
    pub(super) uncommitted_max: usize,
}

impl Options {
    /// Returns which of the threads that follow changelogs has a task.
    pub(super) fn follower_of(&self, task: TaskId) -> i64 {
        i64::from(task.partition) % self.threads
    }
}

impl Given {
    /// Reads a Java properties file.
    pub(super) fn read(&mut self, path: &Path) -> Result<(), StreamsError> {
        let fault = |reason: String| StreamsError::File { path: path.to_owned(), reason };
        let bytes = std::fs::read(path).map_err(|error| fault(error.to_string()))?;
        let text = decode_properties(&bytes).map_err(|error| fault(error.to_string()))?;
        self.0.extend(properties::parse(&text).map_err(|error| fault(error.to_string()))?);
        Ok(())
    }

    pub(super) fn check(&self) -> Result<Options, StreamsError> {
        let is_exactly_once = self.text(&PROCESSING_GUARANTEE)? == EXACTLY_ONCE;
        let transaction_timeout = self.client_ms(Role::Producer, &TRANSACTION_TIMEOUT_MS)?;
        let poll_interval = self.client_ms(Role::Consumer, &MAX_POLL_INTERVAL_MS)?;
        let cache = if self.has(&CACHE_MAX_BYTES) { &CACHE_MAX_BYTES } else { &CACHE_MAX_BYTES_BUFFERING };
        let is_endless = is_exactly_once && !self.has(&TASK_TIMEOUT_MS);
        let threads = self.number(&NUM_STREAM_THREADS)?;
        let time_model = self.time_model()?;
        let millis = |setting| Ok::<_, StreamsError>(Duration::from_millis(self.number(setting)?.unsigned_abs()));
        Ok(Options {
            standbys: usize::try_from(self.number(&NUM_STANDBY_REPLICAS)?).unwrap_or_default(),
            acceptable_lag: self.number(&ACCEPTABLE_RECOVERY_LAG)?,
            warmups: usize::try_from(self.number(&MAX_WARMUP_REPLICAS)?).unwrap_or_default(),
            probing_interval: millis(&PROBING_INTERVAL_MS)?,
            purge_interval: millis(&PURGE_INTERVAL_MS)?,
            cleanup_delay: millis(&CLEANUP_DELAY_MS)?,
            threads,
            protocol: self.protocol(),
            tags: self
                .0
                .iter()
                .filter_map(|(name, tag)| Some((name.strip_prefix(TAG)?.into(), tag.clone())))
                .collect_tree(),
            server: self.text(&APPLICATION_SERVER)?,
            state_dir: PathBuf::from(self.text(&STATE_DIR)?),
            uncommitted_max: usize::try_from(self.number(&UNCOMMITTED_MAX_BYTES)? / threads).unwrap_or(usize::MAX),
            is_exactly_once,
            commit_interval: if is_exactly_once {
                self.transaction_interval(transaction_timeout)?
            } else {
                millis(&COMMIT_INTERVAL_MS)?
            },
            backlog_interval: millis(&COMMIT_BACKLOG_MS)?,
            stall_max: if is_exactly_once { poll_interval.min(transaction_timeout) } else { poll_interval },
            task_timeout: if is_endless { Duration::MAX } else { millis(&TASK_TIMEOUT_MS)? },
            start_timeout: u64::try_from(self.number(&START_TIMEOUT_MS)?).map_or(Duration::MAX, Duration::from_millis),
            extractor: self.extractor()?,
            topics: self.topics()?,
            is_group_writable: self.value(&GROUP_WRITE_ACCESS)? == Some(Value::Boolean(true)),
            queries_committed: self.text(&QUERY_ISOLATION)?.eq_ignore_ascii_case("read_committed"),
            cache_bytes_max: usize::try_from(self.number(cache)? / threads).unwrap_or(usize::MAX),
            skew_max_ms: Some(self.number(&TASK_SKEW_MAX_MS)?).filter(|ms| *ms >= 0 && time_model == TimeModel::Kafka),
            time_model,
            time_idle_ms: self.number(&TIME_IDLE_MS)?,
            table_lead_ms: self.number(&TABLE_LEAD_MS)?,
            emit_interval_ms: self.number(&EMIT_INTERVAL_MS)?,
            idling: Idling::of_setting(self.number(&MAX_TASK_IDLE_MS)?),
            replication: i16::try_from(self.number(&REPLICATION_FACTOR)?).unwrap_or(-1),
            accepts_change: self.text(&TOPOLOGY_CHANGED)? == ACCEPT,
            dead_letters: Some(self.text(&DEAD_LETTERS)?).filter(|topic| !topic.is_empty()),
            http: Some(self.text(&HTTP_LISTENER)?).filter(|address| !address.is_empty()),
            http_token: self.text(&HTTP_TOKEN)?,
            http_hosts: self.text(&ALLOWED_HOSTS)?,
            buffered: usize::try_from(self.number(&BUFFERED_RECORDS)?).unwrap_or(usize::MAX),
        })
    }

    fn time_model(&self) -> Result<TimeModel, StreamsError> {
        Ok(match self.text(&TIME_MODEL)?.as_str() {
            "watermarks" => TimeModel::Watermarks,
            "ordered" => TimeModel::Ordered,
            _ => TimeModel::Kafka,
        })
    }

    fn protocol(&self) -> Protocol {
        let is_streams =
            self.0.get(GROUP_PROTOCOL.name).is_some_and(|name| name.trim().eq_ignore_ascii_case("streams"));
        if is_streams { Protocol::Streams } else { Protocol::Classic }
    }

    /// Returns the time between two commits with exactly once.
    fn transaction_interval(&self, timeout: Duration) -> Result<Duration, StreamsError> {
        let interval_ms =
            if self.has(&COMMIT_INTERVAL_MS) { self.number(&COMMIT_INTERVAL_MS)? } else { EXACTLY_ONCE_COMMIT_MS };
        let (interval, timeout_ms) = (Duration::from_millis(interval_ms.unsigned_abs()), timeout.as_millis());
        if interval > timeout {
            let text = format!(
                "commit.interval.ms={interval_ms} is above producer.transaction.timeout.ms={timeout_ms}, so each transaction would time out before its commit: lower the first setting, or raise the second"
            );
            return Err(Fault(text).into());
        }
        // The last record and the commit itself need time too.
        Ok(interval.min(timeout / 2))
    }

    fn topics(&self) -> Result<TopicSettings, StreamsError> {
        let all = self.0.iter().filter_map(|(name, value)| Some((of_topics(name)?.to_owned(), value.clone())));
        let is_exactly_once = self.text(&PROCESSING_GUARANTEE)? == EXACTLY_ONCE;
        let check_level = CheckLevel::of_setting(&self.text(&TOPICS_CHECK)?, is_exactly_once);
        let progress = ProgressRule::of_setting(&self.text(&PROGRESS_TOPIC)?);
        if progress != ProgressRule::Off && check_level == CheckLevel::Off {
            return Err(Fault(format!("{} needs {}=state or more", PROGRESS_TOPIC.name, TOPICS_CHECK.name)).into());
        }
        Ok(TopicSettings {
            progress,
            all: all.collect_tree(),
            has_retention: self.time_model()? == TimeModel::Kafka,
            additional_retention_ms: self.number(&ADDITIONAL_RETENTION_MS)?,
            check_level,
            by_store: BTreeMap::new(),
            added_stores: Vec::new(),
        })
    }

    /// Returns the settings without effect, each with the reason. No client gets them, so each causes one warning.
    pub(super) fn ignored(&self) -> impl Iterator<Item = (&str, &'static str)> {
        let is_streams = self.protocol() == Protocol::Streams;
        let is_read = move |name: &str| {
            is_streams && name.starts_with(TAG)
                || OWN.iter().any(|row| row.name == name)
                || java::is_read(name)
                || of_topics(name).is_some()
                || clients::is_read(name)
        };
        let ignored = self.0.keys().filter(move |name| !is_read(name));
        ignored.map(|name| (name.as_str(), java::why_ignored(name)))
    }

    fn has(&self, setting: &Setting) -> bool {
        self.0.contains_key(setting.name)
    }

    fn value(&self, setting: &Setting) -> Result<Option<Value>, StreamsError> {
        let text = self.0.get(setting.name).map(String::as_str).or(setting.default.text());
        Ok(text.map(|text| setting.check(text)).transpose()?)
    }

    fn number(&self, setting: &Setting) -> Result<i64, StreamsError> {
        match self.value(setting)? {
            Some(Value::Number(number)) => Ok(number),
            other => unreachable!("{} is a number, not {other:?}", setting.name),
        }
    }

    fn text(&self, setting: &Setting) -> Result<String, StreamsError> {
        Ok(self.value(setting)?.map(|value| value.to_string()).unwrap_or_default())
    }
}

/// Returns the name of a setting for all internal topics, without its prefix. One of librdkafka's client settings begins alike.
fn of_topics(name: &str) -> Option<&str> {
    name.strip_prefix("topic.").filter(|_| !clients::is_read(name))
}

#[cfg(test)]
mod tests;
