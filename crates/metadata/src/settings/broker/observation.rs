//! Settings of metrics, telemetry and quotas.

use ottla_host::setting::{Kind, Setting, Valid};

const COMPUTED: &str = "metrics are computed when they are scraped";
const NO_REPORTERS: &str = "Java reporters cannot be loaded; scrape /metrics of ottla.http.listener";
const NO_QUOTAS: &str = "this quota is not enforced in this release";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("metrics.num.samples", Kind::Int, "2").valid(Valid::AtLeast(1)).low().without_effect(COMPUTED),
    Setting::new("metrics.sample.window.ms", Kind::Long, "30000").valid(Valid::AtLeast(1)).low().without_effect(COMPUTED),
    Setting::new("metric.reporters", Kind::List, "org.apache.kafka.common.metrics.JmxReporter").low().cluster_wide().without_effect(NO_REPORTERS),
    Setting::new("metrics.recording.level", Kind::String, "INFO").low().without_effect(COMPUTED),
    Setting::new("kafka.metrics.reporters", Kind::List, "").low().without_effect(NO_REPORTERS),
    Setting::new("kafka.metrics.polling.interval.secs", Kind::Int, "10").valid(Valid::AtLeast(1)).low().without_effect(COMPUTED),
    Setting::new("telemetry.max.bytes", Kind::Int, "1048576").valid(Valid::AtLeast(1)).low().without_effect(COMPUTED),
    Setting::new("ottla.traces.endpoint", Kind::String, "").low().doc("URL to which traces of sampled requests are sent by OTLP over HTTP, such as http://localhost:4318/v1/traces; empty for none."),
    Setting::new("ottla.traces.per.second", Kind::Int, "10").valid(Valid::Between(1, 1000)).low().doc("Most requests that are traced in a second."),
    Setting::new("ottla.traces.min.duration.ms", Kind::Int, "0").valid(Valid::AtLeast(0)).low().doc("Faster requests are not traced. The time for which a fetch waits for records does not count."),
    Setting::new("ottla.traces.headers", Kind::Password, "").null().low().doc("HTTP headers for the collector, as name=value with commas between them."),
    Setting::new("ottla.traces.ssl.truststore.location", Kind::String, "").null().low().doc("PEM file with the authorities that sign an https:// collector's certificate. Without it, those of the system count."),
    Setting::new("quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Samples over which the rates of client quotas are taken."),
    Setting::new("replication.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Samples over which the rates of throttled replicas are taken."),
    Setting::new("alter.log.dirs.replication.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().without_effect(NO_QUOTAS),
    Setting::new("controller.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Samples of the quota for changes of partitions: so many at once are a burst."),
    Setting::new("quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each of these samples."),
    Setting::new("replication.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each of these samples."),
    Setting::new("alter.log.dirs.replication.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().without_effect(NO_QUOTAS),
    Setting::new("controller.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each of these samples."),
    Setting::new("client.quota.callback.class", Kind::Class, "").null().low().refused("Java callbacks cannot be loaded; remove it"),
];
