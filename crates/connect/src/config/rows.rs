//! The settings of all connectors. Ottla's own rows are internal, so that a form has the same fields as with Java.

use crate::Width::{Long, Medium, Short};
use crate::convert::SIMPLE_HEADER;
use crate::{Kind, Setting, Settings, Valid, settings};
use ottla_connector::plugin::{Connector, PluginType};
use std::time::Duration;

const COMMON: &str = "Common";
const ERRORS: &str = "Error Handling";
const EXACTLY_ONCE: &str = "Exactly Once Support";

pub(crate) const NAME: Setting = Setting::new("name", Kind::String, "")
    .required()
    .high()
    .form(COMMON, 1, Medium, "Connector name")
    .doc("Name of the connector, unique among the workers of a group.");
pub(crate) const CLASS: Setting = Setting::new("connector.class", Kind::String, "")
    .required()
    .high()
    .form(COMMON, 2, Long, "Connector class")
    .doc("The connector's plugin, by its full or short name.");
pub(crate) const VERSION: Setting = version("connector.plugin.version").form(COMMON, 3, Medium, "Connector version");
pub(crate) const RUNTIME: Setting = Setting::new("connector.runtime", Kind::String, "auto")
    .valid(Valid::OneOf(&["auto", "java"]))
    .internal()
    .doc("With `auto`, a class that is built in runs without Java. `java` selects the Java class from `plugin.path`.");
pub(crate) const SUPPORT: Setting = Setting::new("exactly.once.support", Kind::String, "requested")
    .valid(Valid::OneOfAnyCase(&["REQUIRED", "REQUESTED"]))
    .form(EXACTLY_ONCE, 2, Short, "Exactly once support")
    .doc("With `required`, the connector refuses to run if a record could arrive twice.");

pub(crate) const RELOAD: Setting = Setting::new("config.action.reload", Kind::String, "restart")
    .valid(Valid::OneOf(&["none", "restart"]))
    .low()
    .form(COMMON, 14, Medium, "Reload Action")
    .doc("Whether the connector and its tasks restart when a value of a Java config provider expires.");

pub(crate) const fn version(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "").null().without_effect("only Java connectors can have several versions")
}

const fn converter(name: &'static str, order: i16, label: &'static str) -> Setting {
    let doc = "Replaces the worker's converter together with all of its settings.";
    Setting::new(name, Kind::Class, "").null().low().form(COMMON, order, Short, label).doc(doc)
}

settings! {
    /// The settings of sources and sinks, in the order of Java's form.
    pub(crate) struct Common {
        pub(crate) name: String = NAME,
        pub(crate) class: String = CLASS,
        _version: Option<String> = VERSION,
        pub(crate) tasks_max: usize = Setting::new("tasks.max", Kind::Int, "1").valid(Valid::AtLeast(1)).high()
            .form(COMMON, 4, Short, "Tasks max").doc("Number of tasks of a sink, and maximum number of tasks of a source."),
        ;
        Setting::new("tasks.max.enforce", Kind::Boolean, "true").low().form(COMMON, 5, Short, "Enforce tasks max")
            .without_effect("the worker makes the tasks, and never more than tasks.max"),
        converter("key.converter", 6, "Key converter class"),
        version("key.converter.plugin.version").low().form(COMMON, 7, Short, "Key converter version"),
        converter("value.converter", 8, "Value converter class"),
        version("value.converter.plugin.version").low().form(COMMON, 9, Short, "Value converter version"),
        converter("header.converter", 10, "Header converter class"),
        version("header.converter.plugin.version").low().form(COMMON, 11, Short, "Header converter version"),
        Setting::new("transforms", Kind::List, "").low().form("Transforms", 12, Long, "Transforms")
            .doc("Aliases of the transforms, in the order in which they run."),
        Setting::new("predicates", Kind::List, "").low().form("Predicates", 13, Long, "Predicates")
            .doc("Aliases of the predicates that transforms refer to."),
        RELOAD,
        RUNTIME,
    }
}

settings! {
    /// What becomes of a bad record (KIP-298).
    pub(crate) struct Errors {
        pub(crate) retry_timeout_ms: i64 = Setting::new("errors.retry.timeout", Kind::Long, "0")
            .form(ERRORS, 1, Medium, "Retry Timeout for Errors")
            .doc("Milliseconds for which a converter retries a failed schema lookup before the task restarts; -1 for no limit."),
        pub(crate) retry_delay_max: Duration = Setting::new("errors.retry.delay.max.ms", Kind::Long, "60000")
            .form(ERRORS, 2, Medium, "Maximum Delay Between Retries for Errors")
            .doc("Maximum delay between a converter's attempts to look up a schema."),
        pub(crate) tolerance: String = Setting::new("errors.tolerance", Kind::String, "none")
            .valid(Valid::OneOf(&["none", "all"])).form(ERRORS, 3, Short, "Error Tolerance")
            .doc("With `none` a bad record fails the task; with `all` it is skipped."),
        pub(crate) is_logged: bool = Setting::new("errors.log.enable", Kind::Boolean, "false")
            .form(ERRORS, 4, Short, "Log Errors").doc("Whether each bad record is logged."),
        pub(crate) logs_records: bool = Setting::new("errors.log.include.messages", Kind::Boolean, "false")
            .form(ERRORS, 5, Short, "Log Error Details").doc("Whether the log line of a bad source record includes its key and value."),
    }
}

settings! {
    /// When a task counts as failed, and when it starts again.
    pub(crate) struct Limits {
        pub(crate) backoff: Duration = Setting::new("errors.restart.backoff.ms", Kind::Long, "1000")
            .valid(Valid::AtLeast(1)).internal().doc("Delay before the first restart of a failed task. It doubles with each fault."),
        pub(crate) backoff_max: Duration = Setting::new("errors.restart.backoff.max.ms", Kind::Long, "300000")
            .valid(Valid::AtLeast(1)).internal().doc("Maximum delay before a failed task restarts."),
        pub(crate) restarts_max: i64 = Setting::new("errors.restart.max", Kind::Long, "-1")
            .valid(Valid::AtLeast(-1)).internal().doc("Maximum number of consecutive restarts of a task; -1 for no limit. With 0, a failed task stays failed, as in Kafka."),
        pub(crate) progress_timeout: Duration = Setting::new("task.progress.timeout.ms", Kind::Long, "60000")
            .valid(Valid::AtLeast(1)).internal().doc("A task fails if a call into its connector takes this long, and none of its long calls has progressed meanwhile."),
        pub(crate) buffer_bytes: usize = Setting::new("task.buffer.bytes", Kind::Int, "33554432")
            .valid(Valid::AtLeast(2 << 20)).internal()
            .doc("Bounds a task's polled records, and is the default of `buffer.memory` and `fetch.max.bytes`."),
    }
}

settings! { pub(crate) struct SourceSettings {
    pub(crate) groups: Vec<String> = Setting::new("topic.creation.groups", Kind::List, "").low()
        .form("Topic Creation", 1, Long, "Topic Creation Groups").doc("Aliases of the rules for new topics."),
    _support: String = SUPPORT,
    pub(crate) boundary: String = Setting::new("transaction.boundary", Kind::String, "poll")
        .valid(Valid::OneOfAnyCase(&["INTERVAL", "POLL", "CONNECTOR"]))
        .form(EXACTLY_ONCE, 3, Short, "Transaction Boundary")
        .doc("`poll` commits when no further poll is ready, or after 100 ms. `interval` commits by time."),
    pub(crate) interval: Option<Duration> = Setting::new("transaction.boundary.interval.ms", Kind::Long, "").null()
        .valid(Valid::AtLeast(0)).low().form(EXACTLY_ONCE, 4, Short, "Transaction boundary interval")
        .doc("Interval between commits with `transaction.boundary=interval`. Defaults to the worker's `offset.flush.interval.ms`."),
    ;
    Setting::new("offsets.storage.topic", Kind::String, "").null().valid(Valid::NotEmpty).low()
        .form("offsets.topic", 1, Long, "Offsets topic").doc("An offsets topic for this connector alone."),
} }

settings! { pub(crate) struct SinkSettings {
    pub(crate) topics: Vec<String> = Setting::new("topics", Kind::List, "").high()
        .form(COMMON, 4, Long, "Topics").doc("Topics to read."),
    pub(crate) pattern: String = Setting::new("topics.regex", Kind::String, "").high()
        .form(COMMON, 4, Long, "Topics regex").doc("Regular expression for the topics to read, in place of `topics`."),
    pub(crate) dead_topic: String = Setting::new("errors.deadletterqueue.topic.name", Kind::String, "")
        .form(ERRORS, 6, Medium, "Dead Letter Queue Topic Name").doc("Dead letter topic for the records that a sink skips."),
    pub(crate) dead_replicas: i16 = Setting::new("errors.deadletterqueue.topic.replication.factor", Kind::Short, "3")
        .form(ERRORS, 7, Medium, "Dead Letter Queue Topic Replication Factor")
        .doc("Replication factor with which a task creates the dead letter topic."),
    pub(crate) has_context: bool = Setting::new("errors.deadletterqueue.context.headers.enable", Kind::Boolean, "false")
        .form(ERRORS, 8, Medium, "Enable Error Context Headers")
        .doc("Whether dead letters get the headers `__connect.errors.*` with origin and reason."),
    pub(crate) refusals_max: i64 = Setting::new("errors.consecutive.max", Kind::Long, "10").valid(Valid::Between(-1, 1_000_000)).internal()
        .doc("If the target of a built-in sink refuses more records of a partition or topic in a row, the task waits and does not skip them; -1 for no limit."),
    ;
    SUPPORT.internal(),
} }

settings! {
    /// The settings of a worker that its tasks read.
    pub struct TaskDefaults {
        pub(crate) flush_interval: Duration = Setting::new("offset.flush.interval.ms", Kind::Long, "60000").low()
            .doc("Maximum time between commits of offsets. Outside of transactions, tasks commit at least each second."),
        pub(crate) grace: Duration = Setting::new("task.shutdown.graceful.timeout.ms", Kind::Long, "5000").low()
            .doc("Time in which a stopping task may finish its writes and commit."),
        pub(crate) creates_topics: bool = Setting::new("topic.creation.enable", Kind::Boolean, "true").low()
            .doc("Whether sources create topics by their `topic.creation.*` settings."),
        pub(crate) policy: String = Setting::new("connector.client.config.override.policy", Kind::String, "All")
            .doc("Client settings that connectors may override: `All`, `None`, `Principal` or `Allowlist`."),
        pub(crate) allowlist: Vec<String> = Setting::new("connector.client.config.override.allowlist", Kind::List, "")
            .doc("Client settings that connectors may override if the override policy is `Allowlist`."),
        pub(crate) registry_url: String = Setting::new("ottla.schema.registry.url", Kind::String, "")
            .doc("Default `schema.registry.url` of converters."),
        pub(crate) state_dir: String = Setting::new("ottla.state.dir", Kind::String, "")
            .doc("Directory in which SQL queries keep their state across starts. If it is empty, the system's directory for temporary files is used."),
        pub(crate) state_memory_bytes: Option<usize> = Setting::new("ottla.state.memory.bytes", Kind::Long, "").null().valid(Valid::AtLeast(1 << 20))
            .doc("Memory that all SQL queries of the worker share for state, caches and records on their way. By default, it is an eighth of the process's limit, and at most 1 GiB."),
        ;
        Setting::new("key.converter", Kind::Class, "").required().high().doc("Default converter for record keys."),
        Setting::new("value.converter", Kind::Class, "").required().high().doc("Default converter for record values."),
        Setting::new("header.converter", Kind::Class, SIMPLE_HEADER.name).low().doc("Default converter for record headers."),
    }
}

/// Returns the rows that the runtime reads for a source or a sink.
pub fn shared(kind: PluginType) -> impl Iterator<Item = &'static Setting> {
    let special = if kind == PluginType::Source { SourceSettings::ROWS } else { SinkSettings::ROWS };
    [Common::ROWS, Errors::ROWS, special, Limits::ROWS].into_iter().flatten()
}

/// Returns all rows of a connector. Its own row replaces a shared one with the same name.
pub(crate) fn of(connector: &Connector) -> impl Iterator<Item = &'static Setting> {
    connector
        .rows
        .iter()
        .chain(shared(connector.kind).filter(|row| connector.rows.iter().all(|own| own.name != row.name)))
}
