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
    Setting::new("telemetry.max.bytes", Kind::Int, "1048576").valid(Valid::AtLeast(1)).low().doc("Maximum size of the metrics that a client sends at once, before and after decompression."),
    Setting::new("ottla.telemetry.endpoint", Kind::String, "").low().doc("URL to which the metrics of clients are sent by OTLP over HTTP, such as http://localhost:4318/v1/metrics. If it is empty, clients are not asked for metrics."),
    Setting::new("ottla.telemetry.headers", Kind::Password, "").null().low().doc("HTTP headers for requests to ottla.telemetry.endpoint, as name=value pairs separated by commas."),
    Setting::new("ottla.telemetry.ssl.truststore.location", Kind::String, "").null().low().doc("PEM file with the CA certificates for an https:// URL in ottla.telemetry.endpoint. Defaults to those of the system."),
    Setting::new("ottla.health.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(0)).low().doc("Least time between two surveys of the cluster for the metric ottla_health_findings. They run only while the metrics are scraped; 0 turns them off."),
    Setting::new("ottla.health.group.delays", Kind::List, "").cluster_wide().doc("Time for which records may wait for groups without an ottla.health.delay.max.ms, as `billing-*:60000,*:900000`. The first pattern that matches the name of a group decides; -1 leaves the group to the usual rules. Patterns leave out the groups of connectors, tables and backups."),
    Setting::new("ottla.traces.endpoint", Kind::String, "").low().doc("URL to which traces of sampled requests are sent by OTLP over HTTP, such as http://localhost:4318/v1/traces; empty for none."),
    Setting::new("ottla.traces.per.second", Kind::Int, "10").valid(Valid::Between(1, 1000)).low().doc("Maximum number of requests that are traced per second."),
    Setting::new("ottla.traces.min.duration.ms", Kind::Int, "0").valid(Valid::AtLeast(0)).low().doc("Only requests that take at least this time are traced. The time for which a fetch waits for records is not counted."),
    Setting::new("ottla.traces.headers", Kind::Password, "").null().low().doc("HTTP headers for requests to the trace collector, as name=value pairs separated by commas."),
    Setting::new("ottla.traces.ssl.truststore.location", Kind::String, "").null().low().doc("PEM file with the CA certificates for an https:// trace collector. Defaults to those of the system."),
    Setting::new("quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Number of samples over which client quotas are measured."),
    Setting::new("replication.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Number of samples over which replication throttles are measured."),
    Setting::new("alter.log.dirs.replication.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().without_effect(NO_QUOTAS),
    Setting::new("controller.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).low().doc("Number of samples over which the quota for partition changes is measured. More samples allow a larger burst."),
    Setting::new("quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each sample of client quotas."),
    Setting::new("replication.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each sample of replication throttles."),
    Setting::new("alter.log.dirs.replication.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().without_effect(NO_QUOTAS),
    Setting::new("controller.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).low().doc("Length of each sample of the quota for partition changes."),
    Setting::new("client.quota.callback.class", Kind::Class, "").null().low().refused("Java callbacks cannot be loaded; only io.strimzi.kafka.quotas.StaticQuotaCallback is built in"),
    // Kafka does not describe the settings of a plug-in, so those of Strimzi's callback are internal.
    Setting::new("client.quota.callback.static.produce", Kind::Double, "").null().internal().doc("Bytes per second that all producers of a broker share."),
    Setting::new("client.quota.callback.static.fetch", Kind::Double, "").null().internal().doc("Bytes per second that all consumers of a broker share."),
    Setting::new("client.quota.callback.static.request", Kind::Double, "").null().internal().doc("Percent of one thread that all clients of a broker share."),
    Setting::new("client.quota.callback.static.excluded.principal.name.list", Kind::String, "").internal().doc("Principals without a quota, such as User:a;User:b."),
    Setting::new("client.quota.callback.static.storage.check-interval", Kind::Int, "60").valid(Valid::AtLeast(0)).internal().doc("Seconds between two checks of the free space; 0 for none."),
    Setting::new("client.quota.callback.static.storage.per.volume.limit.min.available.bytes", Kind::Long, "").null().valid(Valid::AtLeast(0)).internal().doc("Producers are held while any volume of the cluster has at most this free space."),
    Setting::new("client.quota.callback.static.storage.per.volume.limit.min.available.ratio", Kind::Double, "").null().valid(Valid::Fraction(0.0, 1.0)).internal().doc("Producers are held while at most this part of any volume of the cluster is free."),
    Setting::new("client.quota.callback.static.throttle.factor.fallback", Kind::Double, "1.0").valid(Valid::Fraction(0.0, 1.0)).internal().doc("The part of their quota that producers get while the free space is unknown."),
    Setting::new("client.quota.callback.static.throttle.factor.validity.duration", Kind::String, "PT5M").internal().doc("How long a check of the free space counts if later ones fail."),
];
